using Npgsql;
using Primacy.Lab;
using Primacy.Repair;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The changed rows that are reported after a repair has stopped a real server.</summary>
public sealed class RowsAfterFenceTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Repair_RowsWrittenAfterTheLastReading_AreCountedBeforeTheServerStops()
    {
        using var state = new TemporaryDirectory();
        await using var servers = await WalEvidenceLab.StartAsync(instances: 3);
        await servers.RunAsync(1, "DROP TABLE t");
        await servers.Lab.CreateShopAsync(1, Cancellation);
        // With only these rights, the fence closes the database whose rows are counted.
        await servers.RunAsync(1, "GRANT shop, pg_signal_backend TO primacy");
        await SellAsync(1, "CREATE TABLE sold (x int, id serial)");
        await servers.CatchUpAsync(1, 2, 3);
        await using var service = await RepairTestService.StartAsync(servers.Lab, state.Path, Cancellation);
        await service.HealthyAsync();
        await servers.Lab.PromoteAsync(2, Cancellation);
        await SellAsync(1, "INSERT INTO sold VALUES (1)");
        await LabPolling.UntilAsync(() => Task.FromResult(service.Divergence is { }));
        await SellAsync(2, "INSERT INTO sold VALUES (2), (3)");

        await service.ApproveAsync();
        var run = await service.RunAsync(seen => seen.Steps[2].State is RepairStepState.Done);

        Assert.Contains("Connections to shop are rejected", run.Steps[1].Outcome, StringComparison.Ordinal);
        Assert.StartsWith(
            "Counted after the fence. shop, public.sold: node-1 1 inserted; node-2 2 inserted.",
            run.Steps[2].Outcome,
            StringComparison.Ordinal
        );
        Assert.Equal("node-2", run.Loser);
        Assert.Equal([1, 2], Assert.Single(service.Divergence!.Tables).Sides.Select(side => side.Inserted));
        Assert.Contains("Moved 1 sequence of node-1", run.Steps[2].Outcome, StringComparison.Ordinal);
        await SellAsync(1, "DO $$ BEGIN ASSERT nextval('sold_id_seq') = 3; END $$");

        async Task SellAsync(int number, string sql)
        {
            await using var client = new NpgsqlConnection(
                servers.Lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase) + ";Pooling=false"
            );
            await client.OpenAsync(Cancellation);
            await WalEvidenceLab.RunAsync(client, sql);
        }
    }
}
