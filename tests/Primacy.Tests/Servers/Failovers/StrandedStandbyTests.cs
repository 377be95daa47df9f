using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Failovers;

public sealed class StrandedStandbyTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Promotion_TakenBackWhileTheServiceIsDown_IsALoss_WhoseRowsComeBack()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await service.StopAsync();
        await servers.CatchUpAsync(1, 2);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "INSERT INTO t VALUES (20)");
        await servers.Lab.KillAsync(2, Cancellation);
        await servers.Lab.FollowAsync(2, 1, Cancellation);
        await servers.Lab.StartAsync(2, Cancellation);

        await service.RestartAsync();

        await service.NotifiedAsync("of node-2 is missing on node-1");
        await service.PageShowsAsync("/api/v1/losses", "merge.node-2.sql");
        var state = $"{Path.GetDirectoryName(service.ConfigFile)}/state";
        var script = Directory.GetFiles(state, "merge.node-2.sql", SearchOption.AllDirectories)[0];
        await LabPsql.RunAsync(servers.Lab, 1, "postgres", script, [], Cancellation);
        Assert.Equal("1", await servers.QueryAsync(1, "SELECT count(*)::text FROM t WHERE x = 20"));
    }
}
