using Npgsql;
using Primacy.Lab;
using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>An old primary whose start removes the segment of the fork, as PostgreSQL does by default.</summary>
public sealed class RemovedWalTests : IAsyncLifetime
{
    const string Marks = "SELECT string_agg(mark, ' ' ORDER BY mark) FROM sold";

    readonly ServiceLab _servers = new();

    /// <summary>The name of the segment with the fork.</summary>
    string _segment = "";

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
    public async Task ReturnedPrimary_WithSavedWal_IsFencedAndHasAPlan_AndItsRowsOfBothStartsComeBack()
    {
        await using var service = await StartServiceAsync("mode: propose");
        await LoseAcrossASegmentAsync();
        await Eventually.Holds(() => service.HasRecorded(_segment), "the segment of the fork is saved");
        await FailOverAndReturnAsync();
        await SellAsync(1, "returned");

        await service.PlanShowsAsync("3 client transactions");
        var repair = service.RepairAsync("node-2");

        await Eventually.Holds(() => service.Run is { IsVerifying: true }, "the repair waits for the rejoin");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        var kept = Lab.Instances[1];
        var primary = $"host={kept.Host} port={kept.RealPort} user=postgres password={Lab.Password} sslmode=disable";
        var run = await service.CommandAsync("recover", "--yes", "--primary", primary);
        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Equal("first kept returned second", await RunAsync(2, Marks));
        await Lab.RejoinAsync(1, 2, Cancellation);
        await repair;
    }

    [Fact]
    public async Task ReturnedPrimary_WithoutSavedWal_IsFenced_AndKeepsItsRows()
    {
        await using var service = await StartServiceAsync("mode: protect");
        await service.StopAsync();
        await LoseAcrossASegmentAsync();
        await FailOverAndReturnAsync();

        await service.RestartAsync();

        await service.NotifiedAsync("The transactions of node-1 are not counted.");
        await service.ReportShowsAsync("are incomplete");
        const string Rollbacks = "SELECT xact_rollback FROM pg_stat_database WHERE datname = 'shop'";
        // The exports must not look like clients that fail at the fence.
        Assert.Equal(0, await Lab.QueryScalarAsync<long>(1, Rollbacks, Cancellation));
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        await service.PlanShowsAsync("Back up its data directory");
        Assert.Equal("first second", await RunAsync(1, Marks));
        await SellAsync(2, "again");
    }

    Task<ConfiguredRepairService> StartServiceAsync(string repair) =>
        ConfiguredRepairService.StartAsync(
            Lab.Instances.Select(one => one.Port),
            Lab.Password,
            repair,
            "managers: none"
        );

    async Task LoseAcrossASegmentAsync()
    {
        await Lab.DetachAsync(2, Cancellation);
        await Lab.DetachAsync(3, Cancellation);
        await SellAsync(1, "first");
        _segment = (await Lab.QueryScalarAsync<string>(1, "SELECT pg_walfile_name(pg_switch_wal())", Cancellation))!;
        await SellAsync(1, "second");
    }

    async Task FailOverAndReturnAsync()
    {
        await Lab.KillAsync(1, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await Lab.FollowAsync(3, 2, Cancellation);
        await SellAsync(2, "kept");
        // The time of a promotion is known to a second.
        await RunAsync(2, "SELECT pg_sleep(1.5)");
        await Lab.StartAsync(1, Cancellation);
        var isRemoved = $"SELECT '{_segment}' NOT IN (SELECT name FROM pg_ls_waldir())";
        await LabPolling.UntilAsync(() => Lab.QueryScalarAsync<bool>(1, isRemoved, Cancellation));
    }

    Task<object?> SellAsync(int number, string mark) => RunAsync(number, $"INSERT INTO sold VALUES ('{mark}')");

    async Task<object?> RunAsync(int number, string sql)
    {
        await using var connection = new NpgsqlConnection(
            Lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase) + ";Pooling=false"
        );
        await connection.OpenAsync(Cancellation);
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync(Cancellation);
    }
}
