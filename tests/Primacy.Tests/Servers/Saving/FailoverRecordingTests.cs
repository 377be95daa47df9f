using System.Globalization;
using Primacy.Evidence;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Repair;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>The commits that reach no standby before a failover, with nothing of Primacy on the servers.</summary>
public sealed class FailoverRecordingTests : IDisposable
{
    const string Readers = "FROM pg_stat_replication WHERE application_name = 'primacy examination'";
    const string Large = "(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 500))";

    readonly TemporaryDirectory _files = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _files.Dispose();

    /// <summary>The images of the pages are older than the fork, and the successor has removed them.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Failover_PrimaryDiesWithUnreplicatedCommits_ExportBringsThemBack(int? major)
    {
        const string Dump = "SELECT md5(string_agg(a::text, ',' ORDER BY id)) FROM accounts AS a";
        await using var servers = await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1);
        await servers.RunAsync(2, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()");
        await servers.RunAsync(
            1,
            "CREATE DATABASE closed",
            "REVOKE CONNECT ON DATABASE closed FROM PUBLIC",
            // One segment gets the images and the checkpoint, which shows where transactions began.
            "SELECT pg_switch_wal()",
            "CHECKPOINT",
            "CREATE TABLE accounts (id int PRIMARY KEY, balance int, filler char(84), note text) WITH (fillfactor = 30)",
            $"INSERT INTO accounts SELECT n, 0, '', {Large} FROM generate_series(1, 9) AS n"
        );
        var images = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 4);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await DetachAsync(servers);
        await servers.RunAsync(
            1,
            "UPDATE accounts SET balance = balance + 50 WHERE id < 5",
            $"UPDATE accounts SET note = {Large} WHERE id = 5",
            $"INSERT INTO accounts VALUES (10, 0, '', {Large})",
            "DELETE FROM accounts WHERE id = 6"
        );
        // A database that refuses Primacy costs only its own rows.
        await using (var closed = await servers.ConnectAsync(1, "closed"))
            await WalEvidenceLab.RunAsync(closed, "CREATE SCHEMA hidden");
        var last = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        var expected = await servers.QueryAsync(1, Dump);
        await Eventually.Holds(() => service.HasRecorded(images) && service.HasRecorded(last), "the WAL is recorded");

        await servers.Lab.KillAsync(1, Cancellation);
        await service.StopAsync();
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "CHECKPOINT");
        await service.RestartAsync();

        Assert.Contains(
            "gaps: If node-1 committed more after the end of its saved WAL",
            await MergeAsync(servers, service),
            StringComparison.Ordinal
        );
        Assert.Equal(expected, await servers.QueryAsync(2, Dump));
    }

    [Fact]
    public async Task SmartShutdown_ClientCommitsIntoASplit_ExportBringsAllBack()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await DetachAsync(servers);
        await using (var client = await servers.ConnectAsync(1))
        {
            var first = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
            await Eventually.Holds(() => service.HasRecorded(first), "the WAL is recorded");
            await WalEvidenceLab.RunAsync(
                client,
                "COPY (SELECT WHERE false) TO PROGRAM 'kill $(head -1 postmaster.pid)'"
            );
            await WalEvidenceLab.RunAsync(client, "INSERT INTO t VALUES (20)");
            await servers.Lab.PromoteAsync(2, Cancellation);
            await service.NotifiedAsync("multiple-primaries");
            await WalEvidenceLab.RunAsync(client, "INSERT INTO t VALUES (30)");
        }

        await MergeAsync(servers, service);

        Assert.Equal("{1,20,30}", await servers.QueryAsync(2, "SELECT array_agg(x ORDER BY x)::text FROM t"));
    }

    [Fact]
    public async Task FrozenStandby_IsStillListed_RecordingIsAsynchronousAndEndsWhenItHasCaughtUp()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(
            1,
            "ALTER ROLE postgres SET synchronous_commit = local",
            "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'",
            "SELECT pg_reload_conf()"
        );
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await service.RestartAsync(TestService.ForgetLagsAtOnce);
        await service.HealthyAsync();

        servers.Lab.Freeze(2);
        var segment = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(segment), "the WAL is recorded");
        await UntilAsync(servers, 1, $"SELECT bool_and(sync_state = 'async') {Readers} AND write_lsn IS NOT NULL");
        servers.Lab.Thaw(2);

        await Eventually.Holds(() => !service.HasRecorded(BranchManifest.FileName), "the recording is deleted");
        await UntilAsync(servers, 1, $"SELECT count(*) = 0 {Readers}");
    }

    [Fact]
    public async Task Recording_StandbyFollowsAtADistance_StaysWithinItsShare()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1, segmentMebibytes: 1);
        var (settings, time) = (WalEvidenceLab.Settings(servers.Lab, 1), TimeProvider.System);
        await using var server = new ComparedServer(new("db1"), settings, ProbeExtensions.GenerousTimeout, time);
        await server.IdentifyAsync(Cancellation);
        var info = Assert.IsType<WalServerInfo>(server.Info);
        var system = new SystemIdentifier(Convert.ToUInt64(info.System, CultureInfo.InvariantCulture));
        var target = new RepairTarget(
            "orders",
            new("db1"),
            settings.Host,
            settings.Port,
            system,
            new(1),
            info.StartedAt
        );
        using var recording = new WalRecording(target, new(info.FlushedLsn), _files["splits"], time)
        {
            Share = new(new(_files.Path, new(), time), 8 << 20),
        };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var run = Task.CompletedTask;

        for (var i = 0; i < 12; i++)
        {
            var segment = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
            await Eventually.Holds(() => IsRecorded(segment), $"{segment} is recorded");
            recording.Need = new(WalSegmentWriter.ParseFileName(segment, info.SegmentBytes) ?? default);
        }
        await stop.CancelAsync();
        await run.ConfigureAwait(
            ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing
        );

        Assert.InRange(Directory.GetFiles(_files.Path, "0*", SearchOption.AllDirectories).Length, 5, 8);

        bool IsRecorded(string segment)
        {
            run = run.IsCompleted ? recording.RecordAsync(settings, stop.Token) : run;
            return File.Exists($"{recording.Directory}/{segment}.zst");
        }
    }

    [Fact]
    public async Task Split_NewPrimaryStopsRightAfterItsFirstCommit_IsALoss()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, "CREATE TABLE orders (id int PRIMARY KEY)");
        await servers.CatchUpAsync(1, 2);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await servers.Lab.PromoteAsync(2, Cancellation);
        await Eventually.Holds(() => service.HasRecorded("00000002*.partial"), "the new primary is recorded");
        await Eventually.Holds(
            async () =>
                !(await service.GetAsync("/api/v1/clusters/orders")).Contains(
                    "being compared",
                    StringComparison.Ordinal
                ),
            "its commits are counted"
        );

        await servers.RunAsync(2, "INSERT INTO orders VALUES (1)");
        await servers.Lab.StopAsync(2, Cancellation);
        await servers.Lab.RejoinAsync(2, 1, Cancellation);

        await service.PageShowsAsync("/api/v1/losses", "1 transaction of node-2 is missing on node-1");
        await service.NotifiedAsync("1 transaction");
        Assert.Equal("0", await servers.QueryAsync(1, "SELECT count(*)::text FROM orders"));
    }

    [Fact]
    public async Task Failover_OnlyAnEarlierIncidentIsSaved_ExportNamesNoScript()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");
        var earlier = Directory.CreateDirectory($"{Path.GetDirectoryName(service.ConfigFile)}/state/rows/orders/db1-T");
        var script = $"{earlier.CreateSubdirectory("shop")}/merge.db1.sql";
        await File.WriteAllTextAsync(script, "-- Carries the transactions of db1", Cancellation);
        new ExportSummary(default, [new("db1", "0/10", 5, [])], []).Write(earlier.FullName);

        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await Eventually.Holds(() => service.Primaries is ["node-2"], "the failover is seen");
        var run = await service.CommandAsync("divergence", "--export", _files["export"]);

        Assert.Contains("stale: No open loss has these transactions", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("psql", run.Error, StringComparison.Ordinal);
    }

    internal static async Task DetachAsync(WalEvidenceLab servers)
    {
        await servers.CatchUpAsync(1, 2);
        await servers.RunAsync(2, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()");
        await UntilAsync(servers, 2, "SELECT count(*) = 0 FROM pg_stat_wal_receiver");
    }

    static Task UntilAsync(WalEvidenceLab servers, int number, string condition) =>
        LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(number, $"SELECT (({condition}) IS TRUE)::text") == "true"
        );

    /// <summary>Returns the script of node-1 in the export that a download advises to merge.</summary>
    internal static string FindAdvisedScript(Cli.CliRun download)
    {
        Assert.True(download.Error.Contains("recover --from ", StringComparison.Ordinal), download.ToString());
        return $"{download.Error.Split("recover --from ")[1].Split(' ')[0]}/postgres/{MergeLab.NameExport("node-1")}";
    }

    /// <summary>Merges the export that the first download after the failover names.</summary>
    async Task<string> MergeAsync(WalEvidenceLab servers, ConfiguredRepairService service)
    {
        await Eventually.Holds(() => service.Primaries is ["node-2"], "the failover is seen");
        var run = await service.CommandAsync("divergence", "--export", _files["export"]);
        var script = FindAdvisedScript(run);
        var merge = await RecoverRun.MergeAsync(servers.Lab, 2, script);
        Assert.True(merge.Contains(" 0 held back", StringComparison.Ordinal), $"{run}{merge}");
        return merge;
    }
}
