using System.Globalization;
using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Lab.Binaries;
using Xunit;

namespace Primacy.Tests.Promises;

/// <summary>"Healthy" and "ready" are promises, and advice is safe to follow: each is tried on real servers.</summary>
public sealed class PromiseTests
{
    static readonly string[] StandbyNames =
    [
        "",
        "",
        "*",
        "\"node-2\"",
        "\"NODE-3\", \"node-2\"",
        "FIRST 1 (\"node-2\", \"node-3\", \"node-1\")",
        "any 1 (\"node-1\", \"node-2\", \"node-3\")",
        "ANY 2 (\"node-1\", \"node-2\", \"node-3\")",
        "2 (*)",
    ];

    /// <summary>The first and the last seed of bench/promises, such as "1-300".</summary>
    static string? Campaign => Environment.GetEnvironmentVariable("PRIMACY_PROMISE_SEEDS");

    /// <summary>Only the benchmark depends on the speed of the machine.</summary>
    static TimeSpan CommitLimit => TimeSpan.FromSeconds(Campaign is null ? 60 : 5);

    public static TheoryData<int> Seeds()
    {
        var seeds = Campaign ?? (Repetitions.AreWanted ? "2-4" : "2");
        int[] range = [.. seeds.Split('-').Select(text => int.Parse(text, CultureInfo.InvariantCulture))];
        return [.. Enumerable.Range(range[0], range[^1] - range[0] + 1)];
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Category", "Long")]
    public async Task RandomCluster_KeepsEveryPromise(int seed)
    {
        var random = new Random(seed);
        int? major = Campaign is null ? null : Pick([13, 14, 15, 16, 17, 18]);
        await using var cluster = await PromiseCluster.StartAsync(major, Pick([2, 3, 3]));
        var keeper = new PromiseKeeper(cluster, CommitLimit);
        keeper.Note($"seed {seed}: {cluster.Members.Count} servers of PostgreSQL {cluster.Lab.PostgresMajor}");
        var (names, level) = (Pick(StandbyNames), Pick(["on", "on", "remote_write", "local"]));
        foreach (var member in cluster.Members)
        {
            await SetAsync(member, "synchronous_standby_names", random.Next(5) == 0 ? Pick(StandbyNames) : names);
            await SetAsync(member, "synchronous_commit", level);
            await SetAsync(member, "restore_command", Pick(["", "false"]));
        }
        var shape =
            cluster.Members.Count == 3 ? Pick(["star", "star", "star", "cascade", "impostor", "restored"]) : "star";
        keeper.Note(shape);
        await ArrangeAsync(cluster, shape, isSnapshot: seed % 2 == 0);
        foreach (
            var standby in cluster
                .Standbys.Except(cluster.Cascaded)
                .Where(_ => shape is not "restored" && random.Next(5) < 2)
        )
        {
            var (name, fault) = Pick([.. Faults.OfStandby]);
            keeper.Note($"node {standby}: {name}");
            await fault(cluster, standby);
        }
        if (random.Next(2) == 0)
            await cluster.CommitAsync(TimeSpan.FromSeconds(1));
        if (random.Next(6) == 0)
        {
            var (name, fault) = Pick([.. Faults.OfCluster]);
            keeper.Note(name);
            await fault(cluster);
            await SettleAsync(cluster);
        }

        await keeper.RunAsync();

        TItem Pick<TItem>(TItem[] items) => items[random.Next(items.Length)];

        Task SetAsync(int member, string name, string value)
        {
            if (value is not ("" or "on"))
                keeper.Note($"node {member}: {name} = {value}");
            return value is "" or "on" ? Task.CompletedTask : cluster.SetAsync(member, name, value);
        }
    }

    [Theory]
    [InlineData("paused", "replication-broken: * on request*did: commit*did: failover")]
    [InlineData("target-reached", "replication-broken: * recovery_target_name *did: commit*did: failover")]
    [InlineData("wal-removed", "replication-broken: *NotReady*")]
    [InlineData("frozen-receiver", "replication-broken: *NotReady*")]
    [InlineData("replay-blocked", "healthy: *AtRisk [replay-behind]*End the query*did: failover")]
    [InlineData("warm", "healthy: *")]
    [Trait("Category", "Long")]
    public async Task StandbyWithFault_IsReportedWithSafeAdvice(string fault, string expected)
    {
        await using var cluster = await PromiseCluster.StartAsync(null, 2);
        await cluster.SetAsync(2, "restore_command", "false");
        await Faults.OfStandby[fault](cluster, 2);

        await ExpectAsync(cluster, expected);
    }

    [Fact]
    public async Task StandbyPausedByLimit_IsNotResumed_AlsoIfPrimaryHasLoweredItAgain()
    {
        await using var cluster = await PromiseCluster.StartAsync(PostgresSource.DownloadedMajor, 2);
        await Faults.OfCluster["limit-raised"](cluster);
        await cluster.UntilAsync(2, "pg_is_wal_replay_paused()");
        await cluster.SetAsync(1, "max_connections", "100");
        await cluster.Servers.RestartAsync(1);

        Assert.Contains(
            "raise the one that its log names",
            (await cluster.CheckAsync()).Assessment.Headline.Summary,
            StringComparison.Ordinal
        );

        await Faults.OfCluster["limit-raised"](cluster);
        await ExpectAsync(cluster, "replication-broken: * set max_connections = 120, *did: failover");
    }

    [Theory]
    [InlineData(false, "standby-on-losing-branch: *NotReady*")]
    [InlineData(true, "replication-broken: * has replayed WAL that node-2 does not have*NotReady*")]
    [Trait("Category", "Long")]
    public async Task StandbyOfRestoredPrimary_IsNeitherHealthyNorCandidate(bool isSnapshot, string expected)
    {
        await using var cluster = await PromiseCluster.StartAsync(null, 3);
        await Faults.RestoreAsync(cluster, isSnapshot);

        await ExpectAsync(cluster, expected);
    }

    [Fact]
    public async Task StandbyThatSwitchesTimelineThroughArchive_HasNotDiverged()
    {
        await using var cluster = await PromiseCluster.StartAsync(PostgresSource.DownloadedMajor, 3);
        var release = await Faults.SwitchThroughArchiveAsync(cluster);
        await cluster.UntilAsync(3, "(SELECT status = 'waiting' AND received_tli = 1 FROM pg_stat_wal_receiver)");

        Assert.Empty((await cluster.CheckAsync()).View.DivergedMembers);

        await File.WriteAllTextAsync(release, "", TestContext.Current.CancellationToken);
        await cluster.UntilAsync(3, "(SELECT array_agg(id ORDER BY id) FROM reports) = '{1,2,3}'");
    }

    [Fact]
    public async Task ReadOnlyDatabase_IsObstacleOnStandbyToo()
    {
        await using var cluster = await PromiseCluster.StartAsync(null, 2);
        await Faults.OfCluster["database-read-only"](cluster);

        await ExpectAsync(cluster, "writes-blocked: *AtRisk [would-be-read-only]*");
    }

    [Fact]
    public async Task FailingArchive_IsMendedByTheAdvice()
    {
        await using var cluster = await PromiseCluster.StartAsync(null, 2);
        await Faults.OfCluster["archive-failing"](cluster);
        await cluster.ReplayedAsync(2);

        await ExpectAsync(cluster, "*did on node 1: Correct archive_command*did on node 2: Set archive_mode*");
        await cluster.UntilAsync(2, "current_setting('archive_mode') = 'on'");
    }

    [Fact]
    public async Task SlotThatBlocksItsSynchronizedCopy_IsDroppedOnTheStandbyOnly()
    {
        await using var cluster = await PromiseCluster.StartAsync(PostgresSource.DownloadedMajor, 2);
        foreach (var member in cluster.Members)
        {
            await cluster.SetAsync(member, "wal_level", "logical");
            await cluster.Servers.RestartAsync(member);
        }
        await cluster.Servers.RunAsync(
            1,
            "SELECT pg_create_logical_replication_slot('feed', 'pgoutput', failover => true)"
        );
        await cluster.ReplayedAsync(2);
        var own = cluster.Servers.RunAsync(2, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')");
        await Eventually.Holds(
            async () => await cluster.AskAsync(1, "pg_log_standby_snapshot() IS NOT NULL") is true && own.IsCompleted,
            "the standby has a slot of its own"
        );
        await own;

        await ExpectAsync(cluster, "*[slot-lost*did on node 2: SELECT pg_drop_replication_slot('feed')*");
    }

    [Fact]
    public async Task SynchronousStandbyNamesCopiedToAll_AreObstacle()
    {
        await using var cluster = await PromiseCluster.StartAsync(null, 3);
        foreach (var member in cluster.Members)
            await cluster.SetAsync(member, "synchronous_standby_names", "\"node-2\"");

        await ExpectAsync(cluster, "healthy: *AtRisk [commits-would-wait]*it is synchronous*did: failover");
    }

    [Fact]
    public async Task Primary_EachReasonToRefuseWrites_IsReported()
    {
        await using var cluster = await PromiseCluster.StartAsync(null, 1);
        await cluster.SetAsync(1, "synchronous_standby_names", "gone");
        await BlockedAsync("each would wait for synchronous standbys");
        await cluster.SetAsync(1, "synchronous_standby_names", "");

        await Faults.OfCluster["database-read-only"](cluster);
        await BlockedAsync("default_transaction_read_only in postgres");
        Assert.Null(await cluster.CommitAsync(CommitLimit));
        await cluster.Servers.RunAsync(1, "BEGIN READ WRITE; ALTER DATABASE postgres RESET ALL; COMMIT");

        await Faults.WrapAroundAsync(cluster);
        await BlockedAsync("wraparound in postgres. End old and prepared transactions, drop unused replication slots");
        Assert.Null(await cluster.CommitAsync(CommitLimit));
        await new PromiseKeeper(cluster, CommitLimit).FollowAdviceAsync(await cluster.CheckAsync());
        await Eventually.Holds(async () => await cluster.CommitAsync(CommitLimit) is { }, "a commit after the advice");

        async Task BlockedAsync(string reason)
        {
            var verdict = (await cluster.CheckAsync()).Assessment.Headline;
            Assert.Equal(VerdictCode.WritesBlocked, verdict.Code);
            Assert.Contains(reason, verdict.Summary, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task ArchiverThatDies_IsObstacle()
    {
        await using var cluster = await PromiseCluster.StartAsync(null, 1);
        await cluster.SetAsync(1, "archive_mode", "on");
        await cluster.SetAsync(1, "archive_command", "exit 127");
        await cluster.Servers.RestartAsync(1);
        await cluster.RunAsync(1, "INSERT INTO reports VALUES (1); SELECT pg_switch_wal()");
        await cluster.RunAsync(1, "COPY (SELECT) TO PROGRAM 'cat; touch -d -1min pg_wal/archive_status/*.ready'");

        var readiness = FailoverReadiness.Of((await cluster.CheckAsync()).View);

        Assert.Contains(readiness.Obstacles, obstacle => obstacle.Code == "archive-failing");
    }

    static async Task ArrangeAsync(PromiseCluster cluster, string shape, bool isSnapshot)
    {
        if (shape is "impostor")
            await Faults.ImpersonateAsync(cluster);
        else if (shape is "restored")
            await Faults.RestoreAsync(cluster, isSnapshot);
        else if (shape is "cascade")
        {
            await cluster.Lab.FollowAsync(3, 2);
            await cluster.UntilAsync(2, "EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming')");
            cluster.Cascaded.Add(3);
        }
    }

    /// <summary>An answer is about the present, so the fault first has to reach the standbys.</summary>
    static async Task SettleAsync(PromiseCluster cluster)
    {
        var position = await cluster.PositionAsync();
        foreach (var standby in cluster.Standbys.Except(cluster.Unread))
            await Primacy.Lab.Polling.UntilAsync(
                async () =>
                    await cluster.AskAsync(
                        standby,
                        $"pg_last_wal_replay_lsn() >= '{position}' OR pg_is_wal_replay_paused()"
                    )
                        is not false,
                TimeSpan.FromSeconds(2),
                TimeProvider.System,
                TestContext.Current.CancellationToken
            );
    }

    /// <param name="expected">The answers and actions, with * for any text.</param>
    static async Task ExpectAsync(PromiseCluster cluster, string expected)
    {
        var keeper = new PromiseKeeper(cluster, CommitLimit);
        await keeper.RunAsync();
        var pattern = System
            .Text.RegularExpressions.Regex.Escape(expected)
            .Replace(@"\*", ".*", StringComparison.Ordinal);
        Assert.Matches($"^{pattern}$", string.Join(" | ", keeper.Log));
    }
}
