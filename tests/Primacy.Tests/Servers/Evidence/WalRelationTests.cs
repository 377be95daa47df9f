using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

public sealed class WalRelationTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_PrimaryAndStandby_AreTheSame(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 50000)");
        await servers.CatchUpAsync(1, 2);

        var comparison = await servers.CompareAsync(1, 2);

        Assert.Null(comparison.UnknownReason);
        Assert.Equal((WalRelation.Same, null), (comparison.Relation, comparison.Fork));
        Assert.True(comparison.To > comparison.From);
        Assert.Empty(comparison.MissingPrivileges);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_SplitCluster_FindsForkOfHistoryFile(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 50000)");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (3)");

        var fork = await servers.ForkByHistoryAsync(2);
        foreach (var presumed in (Lsn?[])[fork, null])
        {
            var comparison = await servers.CompareAsync(1, 2, presumed);

            Assert.Null(comparison.UnknownReason);
            Assert.Equal((WalRelation.Forked, fork), (comparison.Relation, comparison.Fork));
            Assert.Equal(1, comparison.OneWrote?.ClientCommits);
            Assert.Equal(2, comparison.OtherWrote?.ClientCommits);
        }
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_TwinPromotions_HaveForked(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major, instances: 3);
        // A primary that shuts down has sent all of its WAL, so both standbys are promoted at the same position.
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.Lab.PromoteAsync(3, Cancellation);

        var (one, other) = (await servers.ReadHistoryAsync(2), await servers.ReadHistoryAsync(3));
        var fork = await servers.ForkByHistoryAsync(2);
        var comparison = await servers.CompareAsync(2, 3, fork);

        Assert.Equal((one.Timeline, one.Switches), (other.Timeline, other.Switches));
        Assert.Equal(
            (WalRelation.Forked, fork, null),
            (comparison.Relation, comparison.Fork, comparison.UnknownReason)
        );
        Assert.Equal((0, 0), (comparison.OneWrote!.ClientCommits, comparison.OtherWrote!.ClientCommits));
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_CopyStartedAsPrimary_HasForkedOnSameTimeline(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 1000)");
        await servers.CatchUpAsync(1, 2);
        await servers.Lab.StopAsync(2, Cancellation);
        File.Delete(Path.Combine(servers.Lab.Instances[1].DataDirectory, "standby.signal"));
        await servers.Lab.StartAsync(2, Cancellation);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");

        var comparison = await servers.CompareAsync(1, 2);

        var timelines = (await servers.ReadHistoryAsync(1)).Timeline == (await servers.ReadHistoryAsync(2)).Timeline;
        Assert.True(timelines, "both are on timeline 1");
        Assert.Null(comparison.UnknownReason);
        Assert.Equal(WalRelation.Forked, comparison.Relation);
        Assert.Equal((1, 0), (comparison.OneWrote!.ClientCommits, comparison.OtherWrote!.ClientCommits));
    }

    [Fact]
    public async Task Compare_SecondTime_ReadsOnlyNewWal()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        var first = await servers.CompareAsync(1, 2);

        await servers.LogRequestsAsync(1);
        await servers.RunAsync(1, "INSERT INTO t VALUES (2)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (3)");
        var second = await servers.CompareAsync(1, 2, null, first);
        var requests = await servers.RequestsAsync(1);
        var fromStart = await servers.CompareAsync(1, 2);

        Assert.True(Assert.Single(requests) > first.Fork, "WAL that was read before is not requested again");
        Assert.True((await servers.RequestsAsync(1))[^1] < first.Fork, "without an earlier comparison it is");

        Assert.Equal((1, 0), (first.OneWrote!.ClientCommits, first.OtherWrote!.ClientCommits));
        Assert.Equal((2, 1), (second.OneWrote!.ClientCommits, second.OtherWrote!.ClientCommits));
        Assert.Equal((second.Fork, second.From), (first.Fork, first.From));
        Assert.Equal((2, 1), (fromStart.OneWrote!.ClientCommits, fromStart.OtherWrote!.ClientCommits));
    }

    [Fact]
    public async Task Compare_ForkAfterFirstComparison_IsFound()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.CatchUpAsync(1, 2);
        var before = await servers.CompareAsync(1, 2);
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");

        var after = await servers.CompareAsync(1, 2, null, before);

        Assert.Equal(WalRelation.Same, before.Relation);
        Assert.Equal((WalRelation.Forked, await servers.ForkByHistoryAsync(2)), (after.Relation, after.Fork));
        Assert.Equal(1, after.OneWrote?.ClientCommits);
    }
}
