using Npgsql;
using Primacy.Lab;
using Primacy.Tests.Cli;
using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Primacy.Tests.Repair;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>An operator acts during and after a fenced split, and clients judge the result.</summary>
public sealed class FollowedAdviceTests : IAsyncLifetime
{
    const string Marks = "SELECT string_agg(mark, ',' ORDER BY mark) FROM sold";

    readonly ServiceLab _servers = new();
    ConfiguredRepairService _service = null!;

    LabCluster Lab => _servers.Lab;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _servers.InitializeAsync();
        await Lab.CreateShopAsync(1, Cancellation);
        await Lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await QueryAsync(1, "CREATE TABLE sold (mark text PRIMARY KEY)");
        await _servers.CaughtUpAsync(2);
        await _servers.CaughtUpAsync(3);
        _service = await ConfiguredRepairService.StartAsync(Lab, "mode: propose");
        // In this order, the third member cannot get beyond the fork.
        await Lab.FollowAsync(3, 2, Cancellation);
        await LabPolling.UntilAsync(() =>
            Lab.QueryScalarAsync<bool>(2, "SELECT count(*) > 0 FROM pg_stat_replication", Cancellation)
        );
        await Lab.PromoteAsync(2, Cancellation);
        await SellAsync(2, "kept");
        await SellAsync(1, "stranded");
        await _service.PlanShowsAsync("clients have committed on both sides");
    }

    public async ValueTask DisposeAsync()
    {
        await _service.DisposeAsync();
        await _servers.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_InAFencedPartition_MergesOnce_AndTheResolutionMissesNothing()
    {
        Expect(await RunAsync(["recover", "--yes"]), 1, "end the split first");
        var repair = await FenceAsync();
        await _service.PageShowsAsync("/clusters/orders", "1 transaction did not reach node-2.");
        Expect(await _service.RunAsync(["status"]), 0, "1 transaction did not reach node-2.", "primacy recover orders");

        Expect(await RunAsync(["recover", "--yes"]), 0, "1 transaction is back on node-2", "The split is not over yet");
        Expect(await RunAsync(["recover", "--yes"]), 2);
        await _service.PageShowsAsync("/clusters/orders", ", 0 left to merge");
        Assert.DoesNotContain("primacy recover", (await _service.RunAsync(["status"])).Out, StringComparison.Ordinal);
        await Lab.RejoinAsync(1, 2, Cancellation);
        await repair;

        await _service.NotifiedAsync("One primary again. The merge has brought back 1 transaction of node-1.");
        Assert.DoesNotContain(_service.Receiver.Bodies, body => body.Contains("LostCommits", StringComparison.Ordinal));
        Assert.Equal("kept,stranded", await QueryAsync(2, Marks));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Reminder_AfterAMergeBehindTheFence_StatesThatNothingIsLeft()
    {
        _service.Configure(
            "mode: propose",
            $$"""

            receivers: [{ name: reminded, webhook: { url: "{{_service.Receiver.Url}}" } }]
            routes: [{ receivers: reminded, repeat: 10s }]
            """
        );
        var repair = await FenceAsync();

        Expect(await RunAsync(["recover", "--yes"]), 0);

        await _service.NotifiedAsync("None of them is left to merge.");
        Assert.Equal("kept,stranded", await QueryAsync(2, Marks));
        await Lab.RejoinAsync(1, 2, Cancellation);
        await repair;
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Status_AfterASecondSplitWithoutAPlan_OmitsTheOutcomeOfTheFirst()
    {
        const string State = "/api/v1/clusters/orders";
        const string Outcome = "brought back 1 transaction of node-1";
        var repair = await FenceAsync();
        Expect(await RunAsync(["recover", "--yes"]), 0);
        await Lab.RejoinAsync(1, 2, Cancellation);
        await repair;
        await _service.HealthyAsync();
        await _service.PageShowsAsync(State, Outcome);

        await Lab.PromoteAsync(3, Cancellation);
        await _service.PlanShowsAsync("stop node-3", "--keep", "node-2");
        await Lab.RejoinAsync(3, 2, Cancellation);
        await _service.HealthyAsync();

        Assert.DoesNotContain(Outcome, await _service.GetAsync(State), StringComparison.Ordinal);
        Assert.Equal("kept,stranded", await QueryAsync(2, Marks));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Dismissal_OfSavedCommits_IsConfirmed_AndIsTakenBack()
    {
        var repair = await FenceAsync();
        await Lab.RejoinAsync(1, 2, Cancellation);
        await repair;
        await _service.NotifiedAsync("1 transaction of node-1 is missing on node-2");

        Expect(await _service.CommandAsync("dismiss", "-m", "no", "--transactions", "0"), 1, "stays open");
        Expect(await RunAsync(["dismiss", "-m", "no"], ""), 1, "Accept the loss of 1 transaction?");
        Expect(await RunAsync(["dismiss", "-m", "sent again"], "y"), 0, "Dismissed by anna");
        Expect(await RunAsync(["recover", "--yes"]), 2, "no open loss", " --undo");
        Assert.Equal("kept", await QueryAsync(2, Marks));
        await _service.RestartAsync();
        await _service.HealthyAsync();

        Expect(await _service.CommandAsync("dismiss", "--undo"), 0, "primacy recover orders");
        Expect(await RunAsync(["recover", "--yes"]), 0, "back on node-2");
        Assert.Equal("kept,stranded", await QueryAsync(2, Marks));
        Expect(await _service.CommandAsync("dismiss", "--undo"), 1, "no dismissed loss");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Reopen_OfAnOutdatedPrimary_NamesTheBetterCopy_AndAsks()
    {
        var repair = await FenceAsync();
        await LabPolling.UntilAsync(async () => await QueryAsync(3, Marks) == "kept");
        await Lab.KillAsync(2, Cancellation);
        await _service.PlanShowsAsync("Start node-2, or else promote node-3");

        Expect(await RunAsync(["plan", "--reopen"], ""), 1, "promote node-3", "the fence stays");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        await _service.PageShowsAsync("/repair/reopen?cluster=orders", "would abandon those commits");

        Expect(await RunAsync(["plan", "--reopen"], "y"), 0, "has the better copy");
        await SellAsync(1, "again");
        await repair;
    }

    /// <summary>Approves the plan, and returns its run once that waits for the rejoin.</summary>
    async Task<Task<CliRun>> FenceAsync()
    {
        await _service.PlanShowsAsync("--execute");
        var shown = await _service.PlanAsync();
        var hash = shown.Out.Split("--execute ")[1].Split(' ')[0];
        var repair = _service.PlanAsync("--execute", hash, "--reason", "test");
        await Eventually.Holds(() => _service.Run is { IsVerifying: true }, "the repair waits for the rejoin");
        await _service.PlanShowsAsync("Next: A repair is already running");
        return repair;
    }

    Task<CliRun> RunAsync(string[] command, params string[] answers)
    {
        var token = $"{Path.GetDirectoryName(_service.ConfigFile)}/token";
        return new Terminal(new() { ["PGPASSWORD"] = Lab.Password }).RunAsync(
            [.. command, "orders", "--url", $"{_service.Address}", "--token-file", token],
            answers
        );
    }

    Task<string?> SellAsync(int number, string mark) => QueryAsync(number, $"INSERT INTO sold VALUES ('{mark}')");

    async Task<string?> QueryAsync(int number, string sql)
    {
        await using var client = new NpgsqlConnection(
            Lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase) + ";Pooling=false"
        );
        await client.OpenAsync(Cancellation);
        await using var command = new NpgsqlCommand(sql, client);
        return await command.ExecuteScalarAsync(Cancellation) as string;
    }
}
