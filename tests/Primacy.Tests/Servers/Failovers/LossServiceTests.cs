using Primacy.Evidence;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>The incident of lost commits, on real servers.</summary>
public sealed class LossServiceTests
{
    const string Losses = "/api/v1/losses";
    const string Rescues = "/api/v1/rescues";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task LossyFailover_IsNotified_SurvivesARestart_AndEndsWithTheMerge()
    {
        using var files = new TemporaryDirectory();
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, "INSERT INTO t VALUES (20)", "INSERT INTO t VALUES (30)");
        var last = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        var expected = await servers.QueryAsync(1, "SELECT sum(x)::text FROM t");

        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.NotifiedAsync("transactions of node-1 are missing on node-2. The export in");
        await service.RestartAsync();

        await service.PageShowsAsync("/metrics", "primacy_losses{cluster=\"orders\"} 1");
        await service.PageShowsAsync("/api/v1/clusters", "primacy recover orders");
        await service.PageShowsAsync("/api/v1/incidents", "lost-commits");
        await Eventually.Holds(() => service.RoutesAsync("primary/node-2"), "clients are routed");
        var export = await service.CommandAsync("divergence", "--export", files["export"]);
        Assert.Contains($"port={servers.Lab.Instances[1].Port}'", export.Error, StringComparison.Ordinal);
        var script = FailoverRecordingTests.FindAdvisedScript(export);
        await RecoverRun.MergeAsync(servers.Lab, 2, script);
        await service.NotifiedAsync("The merge has brought back");
        await service.NotifiedAsync("Save the rows on the host of node-1");
        Assert.Equal(expected, await servers.QueryAsync(2, "SELECT sum(x)::text FROM t"));
    }

    [Fact]
    public async Task Crash_IsAnUnknownLoss_UntilARescueCountsIt_AndAPersonDismissesIt()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");
        await service.StopAsync();
        await servers.CatchUpAsync(1, 2);
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.RestartAsync();
        await service.PageShowsAsync(Losses, "the loss is unknown");
        var fork = await servers.ForkByHistoryAsync(2);
        Assert.False(
            await ShutdownEvidence.ReadWalAsync(
                new("node-2"),
                WalEvidenceLab.Settings(servers.Lab, 2),
                fork,
                TimeProvider.System,
                Cancellation
            )
        );

        var system = await servers.QueryAsync(2, "SELECT system_identifier::text FROM pg_control_system()");
        var report = $$"""{"system":"{{system}}","timeline":1,"fork":"{{fork}}","host":"h","path":"/x","commits":3}""";
        Assert.Equal(422, await service.PostAsync(Rescues, "{}"));
        Assert.Equal(422, await service.PostAsync(Rescues, $"{report[..^1]},\"tables\":[null]}}"));
        Assert.Equal(404, await service.PostAsync(Rescues, report.Replace(system, "1", StringComparison.Ordinal)));
        Assert.Equal(200, await service.PostAsync(Rescues, report));
        await service.NotifiedAsync("\"3 transactions of node-1 are missing on node-2. The export in /x on h");

        var stale = await service.RunAsync(["dismiss", "orders/lost-commits/20260101T000000.000Z"], "-m", "an old one");
        Assert.Equal(1, stale.Exit);
        var key = stale
            .Error.Split(' ')
            .First(word => word.StartsWith("orders/", StringComparison.Ordinal))
            .TrimEnd(':');
        Assert.Equal(0, (await service.RunAsync(["dismiss", key], "-m", "sent again", "--transactions", "3")).Exit);
        await service.NotifiedAsync("Dismissed by anna: sent again");
        await service.RestartAsync();
        Assert.Equal("[]", await service.GetAsync(Losses));
        Assert.Equal(1, (await service.CommandAsync("dismiss", "--comment", "twice")).Exit);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public Task Switchover_IsProvenByTheSuccessorsWal(int? major) => SwitchOverAsync(major, mayReadWal: true);

    [Fact]
    public Task Switchover_WithoutReplicationRight_IsProvenByTheFormerPrimary() =>
        SwitchOverAsync(null, mayReadWal: false);

    [Fact]
    public async Task Switchover_WatchedWithAnApplicationsLogin_IsNeitherALossNorADivergence()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");
        await service.StopAsync();
        await servers.RunAsync(1, "ALTER ROLE primacy NOREPLICATION", "REVOKE pg_monitor FROM primacy");
        await servers.CatchUpAsync(1, 2);
        await service.RestartAsync();
        await service.PageShowsAsync("/api/v1/clusters", "may not see replication");

        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.PageShowsAsync(Losses, "node-1");
        await servers.RunAsync(2, "INSERT INTO t VALUES (1)");
        await servers.Lab.FollowAsync(1, 2, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        await servers.CatchUpAsync(2, 1);

        await Eventually.Holds(async () => await service.GetAsync(Losses) == "[]", "the shutdown is proven");
        Assert.Contains("\"strays\":[]", await service.GetAsync("/api/v1/clusters"), StringComparison.Ordinal);
        Assert.Equal("1", await servers.QueryAsync(1, "SELECT count(*)::text FROM t"));
    }

    static async Task SwitchOverAsync(int? major, bool mayReadWal)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        if (!mayReadWal)
            await servers.RunAsync(1, "ALTER ROLE primacy NOREPLICATION");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: observe");

        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.PageShowsAsync("/api/v1/failovers", "took over");
        if (!mayReadWal)
        {
            await servers.Lab.FollowAsync(1, 2, Cancellation);
            await servers.Lab.StartAsync(1, Cancellation);
        }

        await Eventually.Holds(async () => await service.GetAsync(Losses) == "[]", "the shutdown is proven");
        if (mayReadWal)
            Assert.DoesNotContain(
                "lost-commits",
                await service.GetAsync("/api/v1/incidents?all=true"),
                StringComparison.Ordinal
            );
    }
}
