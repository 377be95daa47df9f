using Npgsql;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary><c>repair: protect</c> and the life of a fence on real servers, judged by clients.</summary>
public sealed class ProtectionTests : IAsyncLifetime
{
    const string None = "managers: none";

    readonly ServiceLab _servers = new();

    LabCluster Lab => _servers.Lab;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _servers.InitializeAsync();
        await Lab.CreateShopAsync(1, Cancellation);
        await Lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await RunAsync(
            1,
            "CREATE TABLE sold (mark text); CREATE TABLE beat (id serial); CREATE SCHEMA repmgr; CREATE TABLE repmgr.events (event text)"
        );
        await _servers.CaughtUpAsync(2);
    }

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Category", "Repetition"])]
    public async Task ReturnedPrimary_IsFencedWithItsRowsSaved_AndReopenedWhenAllFollowIt(bool bySettings)
    {
        if (!bySettings)
            await Lab.ExecuteAsync(
                1,
                "REVOKE ALTER SYSTEM ON PARAMETER default_transaction_read_only, synchronous_standby_names FROM primacy",
                Cancellation
            );
        await using var service = await ReturnAsync();

        await service.NotifiedAsync("node-1 stays fenced");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        await service.PageShowsAsync("/metrics", "code=\"over-limit\"");
        await service.ExportsAsync("public.sold.node-1.jsonl", "stranded");
        await service.ReportShowsAsync("| Rows | node-1: The rows are in ");
        await AssertDownloadAsync(service);

        await Lab.KillAsync(2, Cancellation);
        await service.PlanShowsAsync("Only if those commits are lost for good, lift the fence:");
        Assert.False(await service.RoutesAsync("primary/node-1"));
        await service.RestartAsync();
        await Lab.RejoinAsync(2, 1, Cancellation);
        await Lab.RejoinAsync(3, 1, Cancellation);

        await service.HealthyAsync();
        await SellAsync(1, "again");
        await LabPolling.UntilAsync(async () =>
            await Lab.QueryScalarAsync<string>(2, "SHOW synchronous_standby_names", Cancellation) == ""
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task FrozenPrimary_WakesWhilePrimacyIsDown_IsFencedWithItsRowsSaved()
    {
        await _servers.CaughtUpAsync(3);
        var ports = Lab.Instances.Select(one => one.Port);
        await using var service = await ConfiguredRepairService.StartAsync(ports, Lab.Password, "mode: protect", None);
        Lab.Freeze(1);
        await Lab.PromoteAsync(2, Cancellation);
        await Lab.FollowAsync(3, 2, Cancellation);
        await SellAsync(2, "kept");
        await service.NotifiedAsync("it may still accept writes");
        await service.StopAsync();

        Lab.Thaw(1);
        await SellAsync(1, "stranded");
        // The outage has to be longer than the time by which a probe may be late.
        await RunAsync(1, "SELECT pg_sleep(4)");
        await service.RestartAsync();

        await service.NotifiedAsync("node-1 stays fenced");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        await service.ExportsAsync("public.sold.node-1.jsonl", "stranded");
        await SellAsync(2, "again");
    }

    [Fact]
    public async Task Export_AfterTheServerHasRemovedItsWal_UsesTheRecording()
    {
        await using var service = await ConfiguredRepairService.StartAsync(Lab, "mode: propose");
        await Lab.StopAsync(3, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await SellAsync(1, "stranded");
        var segment = await Lab.QueryScalarAsync<string>(1, "SELECT pg_walfile_name(pg_switch_wal())", Cancellation);
        await SellAsync(1, "later");
        await Eventually.Holds(() => service.HasRecorded(segment!), "the segment of the fork is recorded");
        await Lab.ExecuteAsync(1, "ALTER SYSTEM SET wal_keep_size = 0", Cancellation);
        await Lab.ExecuteAsync(1, "SELECT pg_reload_conf()", Cancellation);
        await LabPolling.UntilAsync(async () =>
        {
            await Lab.ExecuteAsync(1, "CHECKPOINT", Cancellation);
            var isRemoved = $"SELECT '{segment}' NOT IN (SELECT name FROM pg_ls_waldir())";
            return await Lab.QueryScalarAsync<bool>(1, isRemoved, Cancellation);
        });
        using var laptop = new TemporaryDirectory();

        await service.CommandAsync("divergence", "--export", laptop["export"]);

        var script = Assert.Single(
            Directory.GetFiles(laptop["export/current"], MergeLab.NameExport("node-1"), SearchOption.AllDirectories)
        );
        await RecoverRun.MergeAsync(Lab, 2, script);
        await RunAsync(2, "SELECT 1 / (count(*) = 2)::int FROM sold WHERE mark IN ('stranded', 'later')");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task ApprovedPlan_ExportsRows_AndTheReportNamesThem()
    {
        await using var service = await ConfiguredRepairService.StartAsync(Lab, "mode: propose");
        await Lab.PromoteAsync(2, Cancellation);
        await Lab.FollowAsync(3, 2, Cancellation);
        await SellAsync(2, "kept");
        await SellAsync(1, "stranded");
        await service.PlanShowsAsync("clients have committed on both sides");

        var repair = service.RepairAsync("node-2");

        // Until the step has verified the fence, a client may still override it.
        await service.PageShowsAsync("/api/v1/clusters/orders", "\"fenced\":true");
        Assert.NotEqual("", service.Run?.FenceOutcomes);
        await service.ReportShowsAsync("| Rows | node-1: The rows are in ");
        await service.ExportsAsync("public.sold.node-1.jsonl", "stranded");
        await Eventually.Holds(() => service.Run is { IsVerifying: true }, "the repair waits for the rejoin");
        await Lab.RejoinAsync(1, 2, Cancellation);
        await repair;
        await SellAsync(2, "again");
    }

    static async Task AssertDownloadAsync(ConfiguredRepairService service)
    {
        using var laptop = new TemporaryDirectory();

        var run = await service.CommandAsync("divergence", "--export", laptop["export"]);

        // The report is incomplete, because the third member is stopped.
        Assert.True(run.Exit == 3, run.ToString());
        foreach (var kind in new[] { "current", "rows" })
            Assert.Contains(
                Directory.GetFiles(laptop[$"export/{kind}"], "public.sold.node-1.jsonl", SearchOption.AllDirectories),
                file => File.ReadAllText(file).Contains("stranded", StringComparison.Ordinal)
            );
        Assert.NotEmpty(Directory.GetFiles(laptop["export/splits"], "0000000*", SearchOption.AllDirectories));
        Assert.Matches("\"actor\":\"anna\"[^}]*\"repair.export\"", await service.GetAsync("/api/v1/audit"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Fence_ThatAClientOverrides_IsTightened_AndLiftedByTheButton()
    {
        const string Insist =
            "SET synchronous_commit = local; BEGIN READ WRITE; INSERT INTO sold VALUES ('insisted'); COMMIT";
        await using var service = await ReturnAsync();
        await service.NotifiedAsync("Primacy has fenced node-1.");

        await LabPolling.UntilAsync(async () =>
            await Record.ExceptionAsync(() => RunAsync(1, Insist))
                is PostgresException { SqlState: PostgresErrorCodes.ObjectNotInPrerequisiteState }
        );
        await service.NotifiedAsync("Clients have overridden the fence of node-1.");

        await service.PageShowsAsync("/clusters/orders", "/repair/reopen?cluster=orders");
        await service.SubmitAsync("/repair/reopen?cluster=orders&instance=node-1", "it is the right one");
        await service.PlanShowsAsync("anna vetoed it.");
        await SellAsync(1, "again");
        await service.NotifiedAsync("The fence of node-1 is lifted.");
    }

    [Fact]
    public async Task Databases_ClosedWithoutAMark_AreAnOutageUntilReopened()
    {
        await using var service = await ConfiguredRepairService.StartAsync(Lab, "mode: propose");

        await Lab.ExecuteAsync(1, "ALTER DATABASE shop ALLOW_CONNECTIONS false", Cancellation);

        await service.PageShowsAsync("/api/v1/clusters/orders", "\"verdict\":\"writes-blocked\"");
        Assert.False(await service.RoutesAsync("primary/node-1?unknown=last"));
        await service.PlanShowsAsync("The fence of node-1 is lifted.", "--reopen");
        await SellAsync(1, "again");
        await service.HealthyAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Bookkeeping_IsNoClientWork_AndTheNewPrimaryIsFencedWhenClientsStay()
    {
        const string Settings = "mode: protect, vetoTime: 0s, bookkeeping: [shop.public.beat, shop.repmgr.events]";
        await using var service = await ConfiguredRepairService.StartAsync(Lab, $"{Settings}, routerTime: 1h");
        await service.PlanShowsAsync("The HA manager is not stated.", "--readiness");
        service.Configure($"{Settings}, routerTime: 1h", None);
        await service.PlanShowsAsync(
            "after a failover: Primacy stops the writes on the second primary at once.",
            "--readiness"
        );

        await Lab.PromoteAsync(2, Cancellation);
        await RunAsync(2, "INSERT INTO repmgr.events VALUES ('standby_promote'); INSERT INTO beat DEFAULT VALUES");
        await SellAsync(1, "first");

        await service.PlanShowsAsync("node-2 is a new primary without client work.");
        Assert.DoesNotContain(
            service.Receiver.Bodies,
            body => body.Contains("does not repair", StringComparison.Ordinal)
        );
        service.Configure($"{Settings}, routerTime: 0s", None);
        await LabPolling.UntilAsync(async () =>
        {
            await SellAsync(1, "more");
            return await Record.ExceptionAsync(() => RunAsync(2, "INSERT INTO beat DEFAULT VALUES"))
                is PostgresException { SqlState: PostgresErrorCodes.ReadOnlySqlTransaction };
        });
        // Its count of zero was known before the fence, so no export follows.
        await service.PageShowsAsync("/clusters/orders", "<li class=\"done\">data saved");
    }

    [Fact]
    public async Task Standbys_StayRoutedWithUnknownLast_WhileThePrimaryIsDown()
    {
        await using var service = await ConfiguredRepairService.StartAsync(Lab, "mode: observe");

        await Lab.StopAsync(1, Cancellation);

        await service.PageShowsAsync("/api/v1/clusters/orders", "\"verdict\":\"no-primary\"");
        Assert.True(await service.RoutesAsync("replica/node-2?unknown=last&lag=16 MB"));
        Assert.False(await service.RoutesAsync("replica/node-2"));
    }

    /// <summary>
    /// Lets node-1 fail with a commit that no standby has, and return after clients have used node-2.
    /// </summary>
    async Task<ConfiguredRepairService> ReturnAsync()
    {
        await _servers.CaughtUpAsync(2);
        var service = await ConfiguredRepairService.StartAsync(
            Lab.Instances.Select(one => one.Port),
            Lab.Password,
            "mode: protect",
            None
        );
        await Lab.StopAsync(3, Cancellation);
        await Lab.StopAsync(2, Cancellation);
        await SellAsync(1, "stranded");
        await Lab.KillAsync(1, Cancellation);
        await Lab.StartAsync(2, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await SellAsync(2, "kept");
        await LabPolling.UntilAsync(() => service.RoutesAsync("primary/node-2"));
        var seen = service.Cycle;
        await LabPolling.UntilAsync(() => Task.FromResult(service.Cycle > seen + 3));
        await Lab.StartAsync(1, Cancellation);
        return service;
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
