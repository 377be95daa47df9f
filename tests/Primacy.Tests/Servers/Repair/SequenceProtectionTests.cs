using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Repair.Automation;
using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The keys that clients get after a failover under <c>protect</c>, with the roles of <c>init</c>.</summary>
public sealed class SequenceProtectionTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true, "node-2 needs no gap", 100)]
    [InlineData(false, "Moved 1 sequence of node-2 ahead", 10_100)]
    public async Task Promotion_AfterAShutdownOrACrash_LeavesAGapOnlyAfterTheCrash(bool isClean, string text, int last)
    {
        await using var servers = new ServiceLab();
        await servers.InitializeAsync();
        var lab = servers.Lab;
        await lab.RunInitAsync([TestedProgram.Path], LabCluster.RepairRole, Cancellation);
        await lab.ExecuteAsync(
            1,
            "CREATE TABLE keys (id int8); CREATE SEQUENCE orders OWNED BY keys.id; SELECT setval('orders', 100)",
            Cancellation
        );
        await lab.ExecuteAsync(1, $"GRANT USAGE ON orders TO {LabCluster.RepairRole}", Cancellation);
        await servers.CaughtUpAsync(2);
        await using var service = await StartAsync(lab, "auto");

        await (isClean ? lab.StopAsync(1, Cancellation) : lab.KillAsync(1, Cancellation));
        await service.PageShowsAsync("/api/v1/audit", "If node-2 is promoted");
        await lab.PromoteAsync(2, Cancellation);

        await service.PageShowsAsync("/api/v1/audit", text);
        await service.RestartAsync();
        var feed = service.Services.GetRequiredService<SnapshotFeed>();
        // The first check of the protection comes a second after the poll that would begin another gap.
        await Eventually.Holds(() => feed.Newest.GetValueOrDefault("orders") is { Protection: not null }, "a check");
        var workers = service.Services.GetRequiredService<RepairWorkers>();
        await Eventually.Holds(() => workers.Idle.IsCompleted, "a second gap would have been left");
        Assert.Equal(last + 1, await lab.QueryScalarAsync<long>(2, "SELECT nextval('orders')", Cancellation));
    }

    [Fact]
    public async Task Gap_ThatIsIncompleteAtARestart_IsCompleted_AndNoSequenceSkipsTwice()
    {
        await using var servers = new ServiceLab();
        await servers.InitializeAsync();
        var lab = servers.Lab;
        await lab.RunInitAsync([TestedProgram.Path], LabCluster.RepairRole, Cancellation);
        await lab.ExecuteAsync(
            1,
            "CREATE TABLE keys (used serial, unused serial); SELECT setval('keys_used_seq', 100); "
                + $"GRANT USAGE ON keys_used_seq, keys_unused_seq TO {LabCluster.RepairRole}; "
                + "CREATE ROLE later; CREATE SCHEMA AUTHORIZATION later; SET ROLE later; "
                + "CREATE TABLE later.orders (id serial); RESET ROLE",
            Cancellation
        );
        await servers.CaughtUpAsync(2);
        await using var service = await StartAsync(lab, "auto");
        await lab.KillAsync(1, Cancellation);
        await service.PageShowsAsync("/api/v1/audit", "If node-2 is promoted");
        await lab.PromoteAsync(2, Cancellation);
        await service.PageShowsAsync("/api/v1/audit", "Moved 2 sequences of node-2 ahead");

        await service.StopAsync();
        await lab.ExecuteAsync(2, $"GRANT USAGE ON later.orders_id_seq TO {LabCluster.RepairRole}", Cancellation);
        await service.RestartAsync();

        await service.PageShowsAsync("/api/v1/audit", "Moved 3 sequences of node-2 ahead");
        Assert.Equal(
            "10101 10002 10002",
            await lab.QueryScalarAsync<string>(
                2,
                "SELECT concat_ws(' ', nextval('keys_used_seq'), nextval('keys_unused_seq'), "
                    + "nextval('later.orders_id_seq'))",
                Cancellation
            )
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Gap_ThatLacksAGrant_IsReportedToAReceiver()
    {
        await using var servers = new ServiceLab();
        await servers.InitializeAsync();
        var lab = servers.Lab;
        await lab.RunInitAsync([TestedProgram.Path], LabCluster.RepairRole, Cancellation);
        await lab.ExecuteAsync(
            1,
            "CREATE ROLE later; CREATE SCHEMA AUTHORIZATION later; SET ROLE later; "
                + "CREATE TABLE later.orders (id serial); RESET ROLE",
            Cancellation
        );
        await servers.CaughtUpAsync(2);
        await using var service = await StartAsync(lab, "auto");
        await lab.StopAsync(3, Cancellation);
        await lab.StopAsync(2, Cancellation);
        await lab.ExecuteAsync(1, "INSERT INTO later.orders DEFAULT VALUES", Cancellation);
        var seen = service.Cycle;
        await Eventually.Holds(() => service.Cycle > seen + 2, "node-1 is probed again");
        await lab.KillAsync(1, Cancellation);
        await lab.StartAsync(2, Cancellation);

        await lab.PromoteAsync(2, Cancellation);

        await service.NotifiedAsync("The gap in the sequences of node-2 is incomplete");
    }

    static Task<ConfiguredRepairService> StartAsync(LabCluster lab, string gap) =>
        ConfiguredRepairService.StartAsync(
            lab.Instances.Select(one => one.Port),
            lab.Password,
            $"mode: protect, sequenceGap: {gap}, user: {LabCluster.RepairRole}, passwordFile: {LabInit.PasswordFileOf(lab)}",
            "managers: none"
        );

    [Theory]
    [InlineData(0, 1, 101)]
    [InlineData(5000, 5002, 5003)]
    [Trait("Category", "Long")]
    public async Task NewPrimary_AfterTheGapOrTheFence_SkipsTheLosersKeys(int gap, int afterPromotion, int afterFence)
    {
        await using var servers = new ServiceLab();
        await servers.InitializeAsync();
        var lab = servers.Lab;
        await lab.CreateShopAsync(1, Cancellation);
        await lab.RunInitAsync([TestedProgram.Path], LabCluster.RepairRole, Cancellation);
        await RunAsync(1, "CREATE TABLE orders (id serial PRIMARY KEY)");
        await servers.CaughtUpAsync(2);
        await using var service = await StartAsync(lab, $"{gap}");
        await lab.StopAsync(3, Cancellation);
        await lab.StopAsync(2, Cancellation);
        await OrderAsync(1, 100);
        await lab.StopAsync(1, Cancellation);
        await lab.StartAsync(2, Cancellation);

        await lab.PromoteAsync(2, Cancellation);

        if (gap > 0)
            await service.PageShowsAsync("/api/v1/audit", "Moved 1 sequence of node-2 ahead");
        Assert.Equal(afterPromotion, await OrderAsync(2, 1));
        await LabPolling.UntilAsync(() => service.RoutesAsync("primary/node-2"));
        var seen = service.Cycle;
        await Eventually.Holds(() => service.Cycle > seen + 3, "node-2 is probed again");

        await lab.StartAsync(1, Cancellation);

        await service.ExportsAsync("public.orders.node-1.jsonl", "100");
        if (gap == 0)
            await service.PageShowsAsync("/api/v1/audit", "Moved 1 sequence of node-2 beyond");
        Assert.Equal(afterFence, await OrderAsync(2, 1));

        Task<object?> OrderAsync(int number, int count) =>
            RunAsync(number, $"INSERT INTO orders SELECT FROM generate_series(1, {count}) RETURNING id");

        async Task<object?> RunAsync(int number, string sql)
        {
            await using var source = NpgsqlDataSource.Create(
                lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase)
            );
            await using var command = source.CreateCommand(sql);
            return await command.ExecuteScalarAsync(Cancellation);
        }
    }
}
