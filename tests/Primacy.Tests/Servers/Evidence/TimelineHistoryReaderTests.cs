using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Tests.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

public sealed class TimelineHistoryReaderTests
{
    const string Position = "SELECT pg_current_wal_lsn()::text";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task ReadHistory_AfterPromotion_ReturnsSwitch(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        var (old, standby) = (await servers.ReadHistoryAsync(1), await servers.ReadHistoryAsync(2));
        await servers.SplitAsync(2);

        var promoted = await servers.ReadHistoryAsync(2);

        Assert.Equal((new TimelineId(1), new TimelineId(1)), (old.Timeline, standby.Timeline));
        Assert.Equal(([], []), (old.Switches, standby.Switches));
        Assert.Null(old.HistoryWrittenAt);
        var one = Assert.Single(promoted.Switches!.Value);
        Assert.Equal(new TimelineId(2), promoted.Timeline);
        Assert.Equal((new TimelineId(1), await servers.ForkByHistoryAsync(2)), (one.Parent, one.At));
        Assert.Equal("no recovery target specified", one.Reason);
        // File times are shown in whole seconds.
        Assert.True(promoted.HistoryWrittenAt?.AddSeconds(1) > promoted.StartedAt);
        Assert.Equal(standby.StartedAt, promoted.StartedAt);
        Assert.Empty(promoted.MissingPrivileges);
        Assert.True(promoted.WalFiles!.OldestFileAt < promoted.WalFiles.ReadAt);
        Assert.True(promoted.WalFiles.ReadAt > promoted.StartedAt);
        Assert.True(promoted.WalFiles.FirstLsn <= one.At);
        Assert.True(
            one.At.BytesSince(promoted.WalFiles.FirstLsn) < 10 * 16 << 20,
            "it begins at most ten segments before"
        );
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task ReadHistory_WithoutReplication_ReturnsMissingPrivilege(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, $"ALTER ROLE {LabCluster.MonitorRole} NOREPLICATION");
        await servers.SplitAsync(2);

        var history = await servers.ReadHistoryAsync(2);
        var comparison = await servers.CompareAsync(1, 2);

        Assert.Null(history.Switches);
        Assert.Equal(new TimelineId(2), history.Timeline);
        Assert.NotNull(history.HistoryWrittenAt);
        Assert.NotNull(history.WalFiles);
        Assert.Equal("ALTER ROLE \"primacy\" REPLICATION", Assert.Single(history.MissingPrivileges).Grant);
        Assert.Equal(WalRelation.Unknown, comparison.Relation);
        Assert.Equal(history.StartedAt, comparison.OtherStartedAt);
        Assert.NotNull(comparison.UnknownReason);
        Assert.Equal(history.MissingPrivileges, comparison.MissingPrivileges);

        var refusals = CountRefusals();
        Assert.Equal(history.MissingPrivileges, (await servers.ReadHistoryAsync(2)).MissingPrivileges);
        Assert.Equal(refusals, CountRefusals());
        await servers.RunAsync(2, $"ALTER ROLE {LabCluster.MonitorRole} REPLICATION");
        Assert.NotNull((await servers.ReadHistoryAsync(2)).Switches);

        int CountRefusals() =>
            File.ReadLines(servers.Lab.Instances[1].LogFile)
                .Count(line => line.Contains(" to start ", StringComparison.Ordinal));
    }

    [Fact]
    public async Task ReadHistory_FreshCopy_HasNewerWalFiles()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        var before = (await servers.ReadHistoryAsync(2)).WalFiles!;
        var reached = Lsn.Parse(await servers.Lab.QueryScalarAsync<string>(1, Position, Cancellation));
        await LabPolling.UntilAsync(async () =>
            (await servers.ReadHistoryAsync(1)).WalFiles!.ReadAt > before.ReadAt.AddSeconds(1)
        );

        await servers.Lab.KillAsync(2, Cancellation);
        await servers.Lab.StartAsync(2, Cancellation);
        var started = (await servers.ReadHistoryAsync(2)).WalFiles!;
        await servers.Lab.RejoinAsync(2, 1, Cancellation);
        var copied = (await servers.ReadHistoryAsync(2)).WalFiles!;

        Assert.True(started.OldestFileAt <= before.ReadAt || started.FirstLsn <= reached, $"{before}\n{started}");
        Assert.True(copied.OldestFileAt > before.ReadAt && copied.FirstLsn > reached, $"{before}\n{copied}");
    }

    [Fact]
    public async Task ReadHistory_ServerDown_ReturnsError()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.Lab.KillAsync(2, Cancellation);

        var history = await servers.Examiner.ReadHistoryAsync(WalEvidenceLab.Id(2), Cancellation);
        var comparison = await servers.CompareAsync(1, 2);

        Assert.Null(history);
        Assert.Equal((WalRelation.Unknown, default), (comparison.Relation, comparison.OtherStartedAt));
        Assert.StartsWith("node-2 could not be read: ", comparison.UnknownReason, StringComparison.Ordinal);
    }
}
