using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Primacy.Lab;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>A second failure while a loser is fenced, on real servers and judged by clients.</summary>
public sealed class SecondFailureTests : IAsyncLifetime
{
    readonly ServiceLab _servers = new();

    LabCluster Lab => _servers.Lab;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _servers.InitializeAsync();
        await Lab.CreateShopAsync(1, Cancellation);
        await Lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await RunAsync(1, "CREATE TABLE sold (mark text)");
        await _servers.CaughtUpAsync(2);
        await _servers.CaughtUpAsync(3);
    }

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    [Fact]
    [Trait("Category", "Long")]
    public async Task OperatorsChoice_OutlastsARestart_AndASecondReturnedPrimaryIsFenced()
    {
        await using var service = await StartAsync();
        await ChooseAsync(service);
        var run = service.Run!.Id;

        await service.RestartAsync();

        await service.PlanShowsAsync("Plan: keep node-2, stop node-1");
        await service.PageShowsAsync("/api/v1/clusters/orders", "Rejoin node-1.");
        Assert.Equal((run, RepairRunState.Running), (service.Run.Id, service.Run.State));
        Assert.True(await service.RoutesAsync("primary/node-2"));

        await Lab.FollowAsync(3, 2, Cancellation);
        await Lab.StartAsync(3, Cancellation);
        await LabPolling.UntilAsync(async () =>
            await Record.ExceptionAsync(() => RunAsync(3, "SELECT 1 / count(*) FROM sold WHERE mark = 'kept'")) is null
        );
        await Lab.StopAsync(3, Cancellation);
        await SellAsync(2, "stranded again");
        await Lab.KillAsync(2, Cancellation);
        await Lab.StartAsync(3, Cancellation);
        await Lab.PromoteAsync(3, Cancellation);
        await SellAsync(3, "kept again");
        await service.PageShowsAsync("/api/v1/clusters/orders", "Keep node-3");
        await Lab.StartAsync(2, Cancellation);

        await service.PlanShowsAsync("node-1 and node-2 are fenced.");
        await service.ExportsAsync("public.sold.node-2.jsonl", "stranded again");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(2, "late"));
        await SellAsync(3, "last");
    }

    [Fact]
    public async Task WaitingPlan_IsResumedWithoutANotification_AndVerifiedAfterTheRejoin()
    {
        await using var service = await StartAsync();
        await ChooseAsync(service);
        var run = service.Run!.Id;

        await service.RestartAsync();

        await service.PlanShowsAsync("Plan: keep node-2, stop node-1");
        await service.PageShowsAsync("/api/v1/clusters/orders", "Rejoin node-1.");
        await Lab.RejoinAsync(1, 2, Cancellation);
        await Eventually.Holds(() => service.Run.State is not RepairRunState.Running, "the repair has ended");
        Assert.Equal((run, RepairRunState.Verified), (service.Run.Id, service.Run.State));
        await service.NotifiedAsync("One primary again.");
        Assert.DoesNotContain(service.Receiver.Bodies, body => body.Contains("Interrupted", StringComparison.Ordinal));
        await SellAsync(2, "again");
    }

    [Fact]
    public async Task Fence_ThatAStandbyHasReplayed_IsReportedAfterTheLoserIsRejoined()
    {
        const string Revoke =
            "REVOKE ALTER SYSTEM ON PARAMETER default_transaction_read_only, synchronous_standby_names FROM primacy";
        await Lab.ExecuteAsync(1, Revoke, Cancellation);
        await using var service = await StartAsync();
        await ChooseAsync(service, stopsThird: false);
        await service.PageShowsAsync("/api/v1/clusters/orders", "The fence was replayed on node-3");

        // The lab would also copy a standby that runs.
        await Lab.StopAsync(3, Cancellation);
        await Lab.RejoinAsync(1, 2, Cancellation);
        await Lab.StartAsync(3, Cancellation);

        await service.PageShowsAsync("/api/v1/clusters/orders", "A fence was replayed on node-3: connections to shop");
        await Assert.ThrowsAsync<PostgresException>(() => RunAsync(3, "TABLE sold"));
        await Lab.RejoinAsync(3, 2, Cancellation);
        await service.HealthyAsync();
        await RunAsync(3, "TABLE sold");
    }

    [Fact]
    public async Task PrimaryWhoseCommitsWait_IsNotKept_ItsRowsAreSaved_AndTheAdviceEndsWithItsSuccessor()
    {
        foreach (var number in (int[])[1, 2])
        {
            await Lab.ExecuteAsync(number, "ALTER SYSTEM SET synchronous_standby_names = '*'", Cancellation);
            await Lab.ExecuteAsync(number, "SELECT pg_reload_conf()", Cancellation);
        }
        await Lab.FollowAsync(3, 2, Cancellation);
        await using var service = await StartAsync();
        await Lab.PromoteAsync(2, Cancellation);
        var hanging = SellAsync(1, "unacknowledged");

        await service.PageShowsAsync(
            "/api/v1/clusters/orders",
            "1 client transaction, node-2 0. Keep node-2: commits on node-1 wait"
        );
        Assert.True(await service.RoutesAsync("primary/node-2"));
        await SellAsync(2, "kept");
        Assert.False(hanging.IsCompleted);
        await ApproveAsync(service);
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => hanging);
        await service.ExportsAsync("public.sold.node-1.jsonl", "unacknowledged");

        await Lab.KillAsync(2, Cancellation);
        await service.NotifiedAsync("node-1 is fenced. node-2 ");
    }

    Task<ConfiguredRepairService> StartAsync() =>
        ConfiguredRepairService.StartAsync(
            Lab.Instances.Select(one => one.Port),
            Lab.Password,
            "mode: protect, routerTime: 1h",
            "managers: none"
        );

    /// <summary>Commits on both sides of a split, and keeps node-2 up to the wait for the rejoin.</summary>
    async Task ChooseAsync(ConfiguredRepairService service, bool stopsThird = true)
    {
        if (stopsThird)
            await Lab.StopAsync(3, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await SellAsync(1, "stranded");
        await SellAsync(2, "kept");
        await service.PlanShowsAsync("clients have committed on both sides", "--keep", "node-2");
        await ApproveAsync(service);
    }

    static async Task ApproveAsync(ConfiguredRepairService service)
    {
        var repairs = service.Services.GetRequiredService<RepairCoordinator>();
        await LabPolling.UntilAsync(async () =>
            await repairs.GetStatusAsync("orders", "node-2", Cancellation) is { Hash: { } hash }
            && await repairs.ApproveAsync(
                new("orders", hash, "node-2", "test", new("anna", "token", "::1")),
                Cancellation
            ) is OperationResult<RepairRun>.Succeeded
        );
        await Eventually.Holds(() => service.Run is { IsVerifying: true }, "the repair waits for the rejoin");
    }

    Task SellAsync(int number, string mark) => RunAsync(number, $"INSERT INTO sold VALUES ('{mark}')");

    async Task RunAsync(int number, string sql)
    {
        await using var client = new NpgsqlConnection(
            Lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase) + ";Pooling=false"
        );
        await client.OpenAsync(Cancellation);
        await WalEvidenceLab.RunAsync(client, sql);
    }
}
