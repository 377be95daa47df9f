using System.Text.Json;
using Primacy.Peers;
using Primacy.Tests.Configuration;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Whole repairs in which a real HA manager rejoins the losing primary.</summary>
public sealed class ManagedRejoinTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Patroni_ClientsWroteOnLoser_ReinitializesOnlyWithConsent()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(Cancellation);
        var managers = $"managers: {{ patroni: {JsonSerializer.Serialize(patroni.Urls)} }}";
        await using var service = await StartAsync(patroni, "mode: propose", managers);
        await service.PlanShowsAsync("through Patroni. That deletes its data", "--readiness");
        // Otherwise Patroni demotes the second primary itself.
        await patroni.ControlAsync(["pause", "--wait"], Cancellation);
        await patroni.PromoteWithoutManagerAsync(2, Cancellation);
        await WriteAsync(patroni, 1);
        await WriteAsync(patroni, 2);
        await service.PlanShowsAsync("5. verify");

        service.Configure("mode: propose, rejoinWithoutCopy: true", managers);
        await service.RepairAsync($"{patroni.Urls[1]}reinitialize");

        await HasDataAsync(patroni, 2, of: 1);
    }

    [Fact]
    [Trait("Category", "Repetition")]
    public async Task Patroni_RequiresLoginAndLosesItsDatabase_IsCheckedBeforeAndRejoins()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        const string Repair = "mode: propose, rejoinWithoutCopy: true";
        await using var patroni = await PatroniCluster.StartAsync(
            Cancellation,
            restApi: "authentication: { username: admin, password: secret }"
        );
        using var files = new TemporaryDirectory();
        await File.WriteAllTextAsync(files["password"], "secret", Cancellation);
        await PeerEnvironment.ScalarAsync<object>(patroni.Ports[0], "CREATE DATABASE primacy", Cancellation);
        // With a database of its own, the fence may close the one that Patroni connects to.
        string Settings(string login) =>
            $"database: primacy\n    managers: {{ patroni: {{ urls: {JsonSerializer.Serialize(patroni.Urls)}{login} }} }}";
        await using var service = await StartAsync(patroni, Repair, Settings(""));
        await service.PlanShowsAsync($"Patroni ({patroni.Urls[1]}) denies changes with HTTP 401.", "--readiness");
        await patroni.ControlAsync(["pause", "--wait"], Cancellation);
        await patroni.PromoteWithoutManagerAsync(2, Cancellation);
        await WriteAsync(patroni, 1);
        await WriteAsync(patroni, 2);
        await service.PlanShowsAsync("fence (sql)");
        Assert.DoesNotContain("reinitialize", (await service.PlanAsync()).Out, StringComparison.Ordinal);

        service.Configure(Repair, Settings($", username: admin, passwordFile: {files["password"]}"));
        await service.RepairAsync($"{patroni.Urls[1]}reinitialize");

        await HasDataAsync(patroni, 2, of: 1);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Patroni_HostIsNotInAllowlist_ReadinessNamesIt()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(Cancellation, restApi: "allowlist: [127.0.0.2]");
        var managers = $"managers: {{ patroni: {JsonSerializer.Serialize(patroni.Urls)} }}";
        await using var service = await StartAsync(patroni, "mode: propose", managers);

        await service.PlanShowsAsync("HTTP 403. Add this host to restapi.allowlist", "--readiness");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Repmgr_FormerPrimaryReturns_IsStoppedAndRejoinedByCommands()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        await using var repmgr = await RepmgrCluster.StartAsync(Cancellation);
        var stop = repmgr.CommandTemplate("node", "service", "--action=stop");
        var rejoin = repmgr.CommandTemplate(
            "node",
            "rejoin",
            "--force-rewind",
            "-d",
            "postgresql://repmgr@{primaryHost}:{primaryPort}/repmgr"
        );
        await using var service = await StartAsync(
            repmgr,
            $"mode: propose, stopCommand: {JsonSerializer.Serialize(stop)}, rejoinCommand: {JsonSerializer.Serialize(rejoin)}",
            "managers: { repmgr: true }"
        );
        await service.PlanShowsAsync("repmgr checks no more while node-1 runs", "--readiness");
        await service.PlanShowsAsync("repmgr checks no more while node-2 runs", "--readiness");
        await repmgr.RepmgrAsync(1, ["service", "pause"], Cancellation);
        await SlowDownNextCheckpointAsync(repmgr);
        await repmgr.StopWithoutManagerAsync(1, Cancellation);
        await repmgr.RepmgrAsync(2, ["standby", "promote"], Cancellation);
        await repmgr.RepmgrAsync(3, ["standby", "follow", "--upstream-node-id=2"], Cancellation);
        await WriteAsync(repmgr, 2);
        await repmgr.StartWithoutManagerAsync(1, Cancellation);
        await WriteAsync(repmgr, 1);

        var repair = service.RepairAsync("node-1.conf node rejoin");
        await EndAwaitedCheckpointAsync(repmgr, text => service.PageShowsAsync("/api/v1/audit", text));
        await repair;

        Assert.Contains(service.Run!.Steps, step => step.Title == "fence (command)");
        await HasDataAsync(repmgr, 1, of: 2);
    }

    [Fact]
    [Trait("Category", "Repetition")]
    public async Task Repmgr_StopFailsOnceAndThePrimaryRefusesForAWhile_RejoinsWithoutAPerson()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        await using var repmgr = await RepmgrCluster.StartAsync(Cancellation);
        using var files = new TemporaryDirectory();
        string[] failsOnce = ["sh", "-c", "if mkdir \"$0\"; then exit 255; fi; exec \"$@\"", files["tried"]];
        string[] stop = [.. failsOnce, .. repmgr.CommandTemplate("node", "service", "--action=stop")];
        var rejoin = repmgr.CommandTemplate(
            "node",
            "rejoin",
            "--force-rewind",
            "-d",
            "postgresql://repmgr@{primaryHost}:{primaryPort}/repmgr"
        );
        await using var service = await StartAsync(
            repmgr,
            $"mode: protect, vetoTime: 0s, stopCommand: {JsonSerializer.Serialize(stop)}, rejoinCommand: {JsonSerializer.Serialize(rejoin)}",
            "managers: { repmgr: true }"
        );
        await SlowDownNextCheckpointAsync(repmgr);
        await repmgr.StopWithoutManagerAsync(1, Cancellation);
        const string IsFollowed =
            "SELECT NOT pg_is_in_recovery() AND EXISTS (SELECT FROM pg_stat_replication WHERE application_name = 'node-3')";
        await LabPolling.UntilAsync(() => PeerEnvironment.ScalarAsync<bool>(repmgr.Ports[1], IsFollowed, Cancellation));
        await WriteAsync(repmgr, 2);
        await PeerEnvironment.ScalarAsync<object>(repmgr.Ports[1], "ALTER ROLE repmgr NOLOGIN", Cancellation);
        await repmgr.StartWithoutManagerAsync(1, Cancellation);

        await EndAwaitedCheckpointAsync(
            repmgr,
            text => service.PageShowsAsync("/api/v1/clusters/orders", $"Wait. {text}")
        );
        await service.NotifiedAsync("exit code 255");
        await service.NotifiedAsync("node-1 cannot connect to node-2");
        await PeerEnvironment.ScalarAsync<object>(repmgr.Ports[1], "ALTER ROLE repmgr LOGIN", Cancellation);

        await service.HealthyAsync();
        await HasDataAsync(repmgr, 1, of: 2);
    }

    static async Task<ConfiguredRepairService> StartAsync(IManagedCluster cluster, string repair, string managers)
    {
        foreach (var sql in (string[])["ALTER ROLE primacy SUPERUSER", "CREATE DATABASE shop"])
            await PeerEnvironment.ScalarAsync<object>(cluster.Ports[0], sql, Cancellation);
        const string Replayed = "SELECT count(*) = 1 FROM pg_database WHERE datname = 'shop'";
        await LabPolling.UntilAsync(() => PeerEnvironment.ScalarAsync<bool>(cluster.Ports[1], Replayed, Cancellation));
        return await ConfiguredRepairService.StartAsync(cluster.Ports, cluster.Password, repair, managers);
    }

    /// <summary>With many changed pages, the checkpoint after a promotion takes minutes.</summary>
    static Task SlowDownNextCheckpointAsync(RepmgrCluster repmgr) =>
        repmgr.ExecuteAsync(1, "CREATE TABLE filler AS SELECT generate_series(1, 500000)", Cancellation);

    /// <summary>Requires that Primacy names the checkpoint of node-2 if pg_rewind needs it, and then ends it.</summary>
    static async Task EndAwaitedCheckpointAsync(RepmgrCluster repmgr, Func<string, Task> shows)
    {
        const string IsNeeded = "SELECT current_setting('server_version_num')::int < 160000";
        if (!await PeerEnvironment.ScalarAsync<bool>(repmgr.Ports[1], IsNeeded, Cancellation))
            return;
        await shows("The rejoin waits until node-2 has completed its first checkpoint");
        await PeerEnvironment.ScalarAsync<object>(repmgr.Ports[1], "CHECKPOINT", Cancellation);
    }

    static Task<object?> WriteAsync(IManagedCluster cluster, int number) =>
        PeerEnvironment.ScalarAsync<object>(
            cluster.Ports[number - 1],
            $"CREATE TABLE sold AS SELECT {number} AS side",
            Cancellation,
            "shop"
        );

    static async Task HasDataAsync(IManagedCluster cluster, int number, int of) =>
        Assert.Equal(
            of,
            await PeerEnvironment.ScalarAsync<int>(
                cluster.Ports[number - 1],
                "SELECT side FROM sold",
                Cancellation,
                "shop"
            )
        );
}
