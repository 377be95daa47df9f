using System.Text.Json;
using System.Text.Json.Nodes;
using Npgsql;
using Primacy.Lab;
using Primacy.Tests.Cli;
using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Readiness, automation and standing orders on real servers.</summary>
public sealed class AutomaticRepairTests : IAsyncLifetime
{
    const string Protect = "mode: protect, routerTime: 1s";
    const string NoManager = "managers: none";

    readonly ServiceLab _servers = new();

    LabCluster Lab => _servers.Lab;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _servers.InitializeAsync();
        await Lab.CreateShopAsync(1, Cancellation);
        await Lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await _servers.CaughtUpAsync(2);
    }

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Automation_AfterShadowAndVeto_RejoinsOnce()
    {
        string[] program = [TestedProgram.Path];
        Assert.SkipWhen(
            await LabRejoinCommand.FindObstacleAsync(Lab, program, Cancellation) is not null,
            "'primacy rejoin' cannot run here"
        );
        var rejoin = $"{Protect}, rejoinCommand: {JsonSerializer.Serialize(LabRejoinCommand.Create(Lab, program))}";
        await using var service = await ProtectAsync($"{rejoin}, shadow: true, vetoTime: 0s");
        await Lab.PromoteAsync(2, Cancellation);

        await WriteUntilAsync(() => service.GetAsync("/api/v1/audit"), "Primacy would now fence node-2.");
        Assert.DoesNotContain(service.Receiver.Bodies, body => body.Contains("fence node-2", StringComparison.Ordinal));

        service.Configure($"{rejoin}, vetoTime: 1h", NoManager);
        await WriteUntilNotifiedAsync(service, "Primacy will fence node-2 in 3600 s.");
        await service.PageShowsAsync("/clusters/orders", "/repair/veto?cluster=orders");
        await service.SubmitAsync("/repair/veto?cluster=orders", "a restore test");
        service.Configure($"{rejoin}, vetoTime: 1s", NoManager);
        await service.RestartAsync();
        await service.PlanShowsAsync("anna vetoed it.");
        await service.PageShowsAsync("/api/v1/clusters", "anna vetoed it.");
        Assert.Null(service.Run);

        await service.PlanShowsAsync("anna re-armed", "--rearm", "--reason", "the test is over");
        await WriteUntilNotifiedAsync(service, "Primacy will fence node-2 in 1 s.");
        await service.NotifiedAsync("One primary again. Nothing was lost with node-2.");
        await service.PlanShowsAsync("approved by Primacy: keep node-1, stop node-2 verified:");
        await service.PageShowsAsync("/clusters/orders", "One primary again. Nothing was lost with node-2.");
        await service.PlanShowsAsync("Automation: blocked");
        Assert.Single(Directory.GetDirectories(Lab.Directory, "node-2/base/pgsql_tmp.rejoin-*"));
        var timeline = await service.GetAsync(
            $"/api/v1/incidents/{Uri.EscapeDataString(service.Run!.Incident)}/report.md"
        );
        Assert.Matches(
            "(?s)would now.*anna vetoed.*re.?-armed.*Primacy will.*step 2, fence.*step 5, rejoin.*only primary",
            timeline
        );

        await Lab.StopAsync(1, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await Lab.RejoinAsync(1, 2, cancellationToken: Cancellation);
        await LabPolling.UntilAsync(async () =>
        {
            var cluster = JsonNode.Parse(await service.GetAsync("/api/v1/clusters/orders"))!;
            return $"{cluster["verdict"]}" is "healthy"
                && !$"{cluster["state"]!["headline"]}".Contains("One primary again", StringComparison.Ordinal);
        });
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Automation_Rejoin_NotifiesAtMostFourTimes_AndLastOfTheOutcome()
    {
        string[] program = [TestedProgram.Path];
        Assert.SkipWhen(
            await LabRejoinCommand.FindObstacleAsync(Lab, program, Cancellation) is not null,
            "'primacy rejoin' cannot run here"
        );
        var command = JsonSerializer.Serialize(LabRejoinCommand.Create(Lab, program));
        await using var service = await ProtectAsync($"{Protect}, vetoTime: 1s, rejoinCommand: {command}");
        await Lab.PromoteAsync(2, Cancellation);
        await WriteUntilNotifiedAsync(service, "Primacy will");

        await service.NotifiedAsync("One primary again.");
        await service.PlanShowsAsync("verified:");

        string[] sent =
        [
            .. service.Receiver.Bodies.Where(body => body.Contains("\"state\":", StringComparison.Ordinal)),
        ];
        Assert.True(sent.Length <= 4, string.Join('\n', sent));
        Assert.Contains(
            "\"summary\":\"One primary again. Nothing was lost with node-2.",
            sent[^1],
            StringComparison.Ordinal
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Automation_RejoinFails_KeepsLoserClosedAndTriesAgainAfterARestart()
    {
        await using var service = await ProtectAsync(
            Protect + ", vetoTime: 0s, rejoinCommand: [sh, -c, 'echo no route to {instance} >&2; exit 255']"
        );
        await Lab.PromoteAsync(2, Cancellation);

        await WriteUntilNotifiedAsync(service, "exit code 255: no route to node-2.");
        var failed = service.Run!;
        await service.RestartAsync();

        await service.PageShowsAsync("/clusters/orders", "node-2 is fenced. Rejoin failed.");
        await service.PageShowsAsync("/metrics", "primacy_repair_disarmed{cluster=\"orders\"} 0");
        await LabPolling.UntilAsync(async () =>
        {
            await WriteAsync(1);
            return service.Run!.StartedAt > failed.StartedAt;
        });
        await Assert.ThrowsAsync<PostgresException>(() => WriteAsync(2));
    }

    [Fact]
    public async Task StandingOrder_SurvivesRestart_ClosesReturningPrimary()
    {
        await using var service = await ConfiguredRepairService.StartAsync(
            Lab,
            "mode: propose, stopCommand: [echo, '{instance} is off']"
        );
        await service.PlanShowsAsync("node-1 responds.", "--close", "node-1", "--reason", "too early");
        await Lab.KillAsync(1, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await service.PlanShowsAsync(
            "node-1 is off. Primacy cannot verify",
            "--stop",
            "node-1",
            "--reason",
            "its rack is down"
        );
        await service.PlanShowsAsync("anna withdrew", "--withdraw", "--reason", "a mistake");
        await service.PageShowsAsync("/clusters/orders", "/repair/close?cluster=orders&amp;instance=node-1");
        await service.PlanShowsAsync(
            "node-1 is closed as soon as",
            "--close",
            "node-1",
            "--reason",
            "its rack is down"
        );
        await service.RestartAsync();

        await Lab.StartAsync(1, Cancellation);

        await service.NotifiedAsync("node-1 is closed by order of anna.");
        await Assert.ThrowsAsync<PostgresException>(() => WriteAsync(1));
        await WriteAsync(2);
        Assert.DoesNotContain("Standing order", (await service.PlanAsync()).Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Readiness_PrivilegesMissing_NamesRemedyEverywhere()
    {
        const string Remedy = "Run on the primary, in the database postgres: GRANT ALTER SYSTEM ON PARAMETER";
        await Lab.ExecuteAsync(1, "DROP OWNED BY primacy; ALTER ROLE primacy NOREPLICATION", Cancellation);
        await using var service = await ConfiguredRepairService.StartAsync(
            Lab,
            "mode: propose, checkCommand: [echo, '{instance} has room']"
        );

        await service.PageShowsAsync("/metrics", "primacy_repair_ready{cluster=\"orders\",server=\"node-1\"} 0");
        await service.PlanShowsAsync("The WAL of node-3 cannot be read.", "--readiness");
        await service.PageShowsAsync("/clusters/orders", Remedy);
        Assert.Equal(2, (await service.PlanAsync("--readiness")).Exit);
        await Eventually.Holds(
            async () => await CheckAsync() is { Exit: 1 } run && run.Out.Contains(Remedy, StringComparison.Ordinal),
            "the check names the remedy"
        );

        await Lab.ExecuteAsync(1, "GRANT shop TO primacy; ALTER ROLE primacy REPLICATION", Cancellation);
        await service.PlanShowsAsync("orders: ready for a repair", "--readiness");
        await service.PlanShowsAsync("node-2 has room.", "--readiness");
        await Eventually.Holds(async () => (await CheckAsync()).Exit == 0, "the check passes");

        Task<CliRun> CheckAsync() => CliRun.Of(["config", "check", "--connect", service.ConfigFile]);
    }

    Task<ConfiguredRepairService> ProtectAsync(string repair) =>
        ConfiguredRepairService.StartAsync(Lab.Instances.Select(one => one.Port), Lab.Password, repair, NoManager);

    Task WriteUntilNotifiedAsync(ConfiguredRepairService service, string text) =>
        WriteUntilAsync(() => Task.FromResult(string.Concat(service.Receiver.Bodies)), text);

    /// <summary>A new primary is fenced only if clients keep committing on the old one.</summary>
    Task WriteUntilAsync(Func<Task<string>> read, string text) =>
        LabPolling.UntilAsync(async () =>
        {
            await WriteAsync(1);
            return (await read()).Contains(text, StringComparison.Ordinal);
        });

    async Task WriteAsync(int number)
    {
        await using var source = NpgsqlDataSource.Create(
            Lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase)
        );
        await using var write = source.CreateCommand(
            "CREATE TABLE IF NOT EXISTS sold (); INSERT INTO sold DEFAULT VALUES"
        );
        await write.ExecuteNonQueryAsync(Cancellation);
    }
}
