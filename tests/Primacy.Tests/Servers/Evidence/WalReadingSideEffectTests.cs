using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Primacy.Wal;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Reading WAL has no side effects on servers: no server waits for it or logs errors.</summary>
public sealed class WalReadingSideEffectTests
{
    const string Senders =
        "SELECT count(*)::text FROM pg_stat_replication WHERE application_name = 'primacy examination'";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Streaming_DoesNotReleaseSynchronousCommit(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major, instances: 1);
        var settings = WalEvidenceLab.Settings(servers.Lab, 1);
        await using var connection = await PostgresConnection.OpenForReplicationAsync(
            settings,
            ProbeExtensions.GenerousTimeout,
            Cancellation
        );
        var facts = await WalServerInfo.IdentifyAsync(connection);
        var reader = new WalReader(new Lsn(facts.FlushedLsn.Value / facts.SegmentBytes * facts.SegmentBytes));
        var stream = new WalStream(connection);
        await stream.StartAsync(new WalRange(facts.Timeline!.Value, reader.Start, new Lsn(ulong.MaxValue)));
        await servers.RunAsync(1, "ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()");
        await LabPolling.UntilAsync(async () => await servers.QueryAsync(1, "SHOW synchronous_standby_names") == "*");
        // Commits only wait once the checkpointer has read the setting.
        await servers.RunAsync(1, "CHECKPOINT");

        var commit = servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await LabPolling.UntilAsync(async () => await WaitingAsync(servers) == "1");
        var written = Lsn.Parse(await servers.QueryAsync(1, "SELECT pg_current_wal_lsn()::text"));
        while (reader.Position < written)
            await stream.ReadIntoAsync(reader, new Lsn(ulong.MaxValue));

        // The commit was received, and the server knows that it was sent: a standby would have released it by now.
        await LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(1, $"SELECT (sent_lsn >= '{written}')::text FROM pg_stat_replication") == "true"
        );
        await LabPolling.StaysSilentAsync(commit);
        Assert.Equal("1", await WaitingAsync(servers));
        var state = "SELECT sync_state || ' ' || sync_priority FROM pg_stat_replication";
        Assert.Equal("async 0", await servers.QueryAsync(1, state));

        await servers.RunAsync(1, "ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()");
        await commit;
    }

    [Fact]
    public async Task Probe_WhileWalIsRead_IgnoresTheReader()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        var settings = WalEvidenceLab.Settings(servers.Lab, 1);
        await using var probe = ProbeExtensions.Of(settings);
        // A connection that the lab has closed may still be visible for a moment.
        await Eventually.Holds(
            async () => (await probe.ObserveStateAsync()).Clients == 0,
            "the lab's connections have ended"
        );
        await using var connection = await PostgresConnection.OpenForReplicationAsync(
            settings,
            ProbeExtensions.GenerousTimeout,
            Cancellation
        );
        var facts = await WalServerInfo.IdentifyAsync(connection);
        var reader = new WalReader(new Lsn(facts.FlushedLsn.Value / facts.SegmentBytes * facts.SegmentBytes));
        var stream = new WalStream(connection);
        await stream.StartAsync(new WalRange(facts.Timeline!.Value, reader.Start, new Lsn(ulong.MaxValue)));
        await stream.ReadIntoAsync(reader, facts.FlushedLsn);

        var during = await probe.ObserveStateAsync();

        Assert.Equal("1", await servers.QueryAsync(1, Senders));
        Assert.Equal("node-2", Assert.Single(during.Standbys).ApplicationName);
        Assert.Equal(0, during.Clients);
    }

    [Fact]
    public async Task Compare_LeavesNoConnectionAndNoLogErrors()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 100000)");
        // The server also logs the disconnect of its standby, before that sender is gone.
        await LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_replication") == "0"
        );
        var logFile = servers.Lab.Instances[0].LogFile;
        var before = (await File.ReadAllTextAsync(logFile, Cancellation)).Length;
        WalComparison? earlier = null;
        for (var i = 0; i < 5; i++)
        {
            await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
            earlier = await servers.CompareAsync(1, 2, null, earlier);
        }

        await LabPolling.UntilAsync(async () => await servers.QueryAsync(1, Senders) == "0");
        var log = (await File.ReadAllTextAsync(logFile, Cancellation))[before..];
        Assert.DoesNotContain("ERROR", log, StringComparison.Ordinal);
        Assert.DoesNotContain("START_REPLICATION PHYSICAL", log, StringComparison.Ordinal);
        Assert.DoesNotContain("could not send data", log, StringComparison.Ordinal);
        Assert.DoesNotContain("unexpected EOF", log, StringComparison.Ordinal);
    }

    static Task<string> WaitingAsync(WalEvidenceLab servers) =>
        servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
}
