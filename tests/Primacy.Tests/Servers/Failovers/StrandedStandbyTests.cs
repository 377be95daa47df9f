using Primacy.Lab;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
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
        await service.PageShowsAsync("/api/v1/losses", MergeLab.NameExport("node-2"));
        var state = $"{Path.GetDirectoryName(service.ConfigFile)}/state";
        var script = Directory.GetFiles(state, MergeLab.NameExport("node-2"), SearchOption.AllDirectories)[0];
        await RecoverRun.MergeAsync(servers.Lab, 1, script);
        Assert.Equal("1", await servers.QueryAsync(1, "SELECT count(*)::text FROM t WHERE x = 20"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Category", "Long")]
    public async Task Promotion_RewoundWhileTheServiceIsDown_IsALoss(bool isWalKept)
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var host = new RejoinedServer(lab);
        var data = host.DirectoryOf(2);
        var primary =
            $"host=127.0.0.1 port={lab.Instances[0].RealPort} user=postgres password={lab.Password} sslmode=disable";
        await lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await host.SqlAsync(1, "CREATE TABLE orders (id int PRIMARY KEY)", "CHECKPOINT");
        await host.WaitForReplayAsync(2, 1);
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: protect");
        await service.StopAsync();
        await lab.PromoteAsync(2, Cancellation);
        await host.SqlAsync(2, "INSERT INTO orders VALUES (20)");
        await host.SqlAsync(1, "INSERT INTO orders VALUES (10)");
        await lab.StopAsync(2, Cancellation);
        if (isWalKept)
            await host.ShellAsync($"mkdir -p {data}.rescue/rescue-1 && cp -a {data}/pg_wal {data}.rescue/rescue-1");
        await host.ShellAsync(
            $"""
            mkdir settings && cp {data}/*.conf settings
            {host.Programs}/pg_rewind -D {data} --source-server '{primary}' -N
            cp settings/* {data}
            """
        );
        await lab.FollowAsync(2, 1, Cancellation);
        await lab.StartAsync(2, Cancellation);
        await host.AssertFollowsAsync(2, 1);

        await service.RestartAsync();

        await service.NotifiedAsync(isWalKept ? "1 transaction of node-2 is missing" : "was rewound after");
        var run = isWalKept
            ? await service.CommandAsync("recover", "--yes", "--primary", primary)
            : await service.CommandAsync("dismiss", "--comment", "a drill");
        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Equal(isWalKept ? "10\n20\n" : "10\n", await host.ShellAsync(host.Psql(1, "TABLE orders ORDER BY id")));
        var losses = await service.GetAsync("/api/v1/losses");
        Assert.Matches(isWalKept ? "All saved transactions of node-2 are back" : @"^\[\]$", losses);
    }
}
