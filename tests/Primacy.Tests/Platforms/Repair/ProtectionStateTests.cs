using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Primacy.Configuration;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Saving.Exporting;
using Primacy.Tests.Cli;
using Primacy.Tests.Configuration;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The protection of real clusters whose passwords and members change.</summary>
public sealed class ProtectionStateTests
{
    const string Page = "/clusters/orders";
    const string Protected = "<b>Protected.</b>";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(LabCluster.MonitorRole, false)]
    [InlineData("primacy_repair", true, Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Password_ChangedOnlyOnTheServers_WarnsOnceUntilItIsCorrected(string role, bool isStopped)
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), Instances = 2 },
            cancellationToken: Cancellation
        );
        await lab.CreateShopAsync(1, Cancellation);
        await lab.RunInitAsync([TestedProgram.Path], "primacy_repair", Cancellation);
        await using var service = await ConfiguredRepairService.StartAsync(
            lab.Instances.Select(one => one.Port),
            lab.Password,
            $"mode: protect, user: primacy_repair, passwordFile: {LabInit.PasswordFileOf(lab)}",
            "managers: none"
        );
        await service.PageShowsAsync(Page, Protected);
        Assert.Matches("orders +healthy +node-1 +2/2 +protected ", await StatusAsync());

        if (isStopped)
            await service.StopAsync();
        await lab.ExecuteAsync(1, $"ALTER ROLE {role} PASSWORD 'rotated'", Cancellation);
        if (isStopped)
            await service.RestartAsync();

        await service.NotifiedAsync($"Put the password of {role} in");
        Assert.Matches("(?s) 2/2 +partly .*A new login fails", await StatusAsync());
        await service.PageShowsAsync("/", "class=\"partly\"");

        // A restart neither resolves the warning nor sends it again.
        if (isStopped)
            await service.RestartAsync();
        await service.PageShowsAsync(Page, "<b>Partly protected.</b>");
        await lab.ExecuteAsync(1, $"ALTER ROLE {role} PASSWORD '{lab.Password}'", Cancellation);
        await service.PlanShowsAsync("orders: ready for a repair", "--readiness");
        await service.NotifiedAsync("\"resolved\"");
        await service.PageShowsAsync(Page, Protected);
        Assert.Matches(
            @"^(orders/protection-reduced/\S+) firing,\1 resolved$",
            string.Join(',', service.Receiver.Received)
        );

        async Task<string> StatusAsync() => (await CliRun.Of(["status", "--url", $"{service.Address}"])).Out;
    }

    [Fact]
    [Trait("Category", "Repetition")]
    public async Task Patroni_PromotesAMemberWhoseUrlIsNotListed_OldPrimaryIsFencedAndTheAdviceRejoinsIt()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(Cancellation);
        await patroni.ControlAsync(["edit-config", "--force", "-s", "ttl=20", "-s", "retry_timeout=8"], Cancellation);
        foreach (var sql in (string[])["ALTER ROLE primacy SUPERUSER", "CREATE DATABASE shop"])
            await PeerEnvironment.ScalarAsync<object>(patroni.Ports[0], sql, Cancellation);
        await QueryAsync(1, "CREATE TABLE sold AS SELECT 'before' AS mark");
        await using var service = await ConfiguredRepairService.StartAsync(
            patroni.Ports,
            patroni.Password,
            "mode: protect",
            $"managers: {{ patroni: ['{patroni.Urls[0]}'] }}"
        );
        // The page shows the first gap, and this is the last of all.
        await service.PageShowsAsync(Page, "The rewind hook is missing on node-1");

        await patroni.FreezeManagerAsync(1, Cancellation);
        await service.PageShowsAsync(Page, "Patroni on node-1 does not respond");
        var leader = await patroni.WaitForFailoverAsync(1, Cancellation);
        await QueryAsync(leader, "INSERT INTO sold VALUES ('kept')");

        await service.NotifiedAsync("Patroni on node-1 does not respond");
        await service.PageShowsAsync(Page, "<li class=\"done\">data saved");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => QueryAsync(1, "INSERT INTO sold VALUES ('late')"));
        await service.PageShowsAsync(Page, "are saved, so kill that Patroni with SIGKILL");
        await service.PlanShowsAsync("are saved, so kill that Patroni");
        var page = await service.GetAsync(Page);
        Assert.DoesNotContain("Once the rows", (await service.RunAsync(["status"])).Out, StringComparison.Ordinal);
        Assert.DoesNotContain(". fence (sql)", page, StringComparison.Ordinal);
        Assert.DoesNotContain(">See how to rejoin node-1<", page, StringComparison.Ordinal);
        Assert.DoesNotContain("network partition", page, StringComparison.Ordinal);

        await patroni.ReplaceManagerAsync(1, Cancellation);
        await patroni.WaitUntilFollowingAsync(1, leader, Cancellation);

        await QueryAsync(leader, "INSERT INTO sold VALUES ('later')");
        const string Marks = "SELECT string_agg(mark, ' ' ORDER BY mark) FROM sold";
        await LabPolling.UntilAsync(async () =>
        {
            try
            {
                return await QueryAsync(1, Marks) is "before kept later";
            }
            // Patroni runs the server briefly as a standby, and stops it again for the rewind.
            catch (NpgsqlException)
            {
                return false;
            }
        });
        Assert.DoesNotContain(service.Receiver.Received, one => one.Contains("protection", StringComparison.Ordinal));

        await AssertInitKeepsPatroniFromDeletingAsync(patroni, service);

        Task<string?> QueryAsync(int number, string sql) =>
            PeerEnvironment.ScalarAsync<string>(patroni.Ports[number - 1], sql, Cancellation, "shop");
    }

    static async Task AssertInitKeepsPatroniFromDeletingAsync(PatroniCluster patroni, ConfiguredRepairService service)
    {
        const string Setting = "remove_data_directory_on_rewind_failure";
        await patroni.ControlAsync(["edit-config", "--force", "-s", $"postgresql.{Setting}=true"], Cancellation);
        await service.PageShowsAsync(Page, $"-s postgresql.{Setting}=false");
        using var files = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            files["primacy.yaml"],
            $$"""
            clusters:
              - name: orders
                user: primacy
                password: '{{patroni.Password}}'
                timeout: 20s
                instances: [{{string.Join(", ", patroni.Ports.Select(port => $"'127.0.0.1:{port}'"))}}]
                managers: { patroni: [{{string.Join(", ", patroni.Urls.Select(url => $"'{url}'"))}}] }
                repair: protect
            """,
            Cancellation
        );
        var conninfo = $"{patroni.Conninfo} user=postgres password={patroni.Password}";
        Assert.Contains($"postgresql.{Setting}=false", await InitAsync(), StringComparison.Ordinal);
        Assert.Contains($"Turn off {Setting}", await InitAsync("--dry-run"), StringComparison.Ordinal);
        Assert.Contains($"{Setting}: true", await ShowAsync(), StringComparison.Ordinal);

        var applied = await InitAsync("--apply");

        Assert.Contains($"Turn off {Setting}", applied, StringComparison.Ordinal);
        Assert.DoesNotContain($"postgresql.{Setting}", applied, StringComparison.Ordinal);
        Assert.Matches($@"{Setting}: false\s+use_pg_rewind: true", await ShowAsync());

        Task<string> ShowAsync() => patroni.ControlAsync(["show-config"], Cancellation);

        async Task<string> InitAsync(params string[] options) =>
            $"{await CliRun.Of(["init", conninfo, "--dir", files.Path, "--yes", .. options])}";
    }

    [Fact]
    public async Task Init_SecondRun_AddsTheNewMemberOnce_AndItsSplitIsSeen()
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName() },
            cancellationToken: Cancellation
        );
        using var files = new TemporaryDirectory();
        var file = files["primacy.yaml"];
        var before = $"""
            clusters:
              - name: orders
                user: primacy
                password: '{lab.Password}'
                timeout: 20s
                instances:
                  - 127.0.0.1:{lab.Instances[0].Port}
                  - localhost:{lab.Instances[1].Port}  # init finds it under another address
            """;
        await File.WriteAllTextAsync(file, before, Cancellation);
        await Eventually.Holds(
            async () =>
                await CliRun.Of(["config", "check", "--connect", file]) is { Exit: 1 } check
                && check.Out.Contains("A standby that is not declared", StringComparison.Ordinal),
            "the check fails"
        );
        var conninfo = $"{lab.Conninfo(LabCluster.SuperuserRole)} password={lab.Password}";

        for (var i = 0; i < 2; i++)
        {
            var run = await CliRun.Of(["init", conninfo, "--dir", files.Path, "--yes", "--apply"]);
            Assert.True(run.Exit == 0, $"{run}");
        }

        Assert.Equal(
            $"{before}\n      - {{ name: node-3, host: 127.0.0.1, port: {lab.Instances[2].Port} }}",
            await File.ReadAllTextAsync(file, Cancellation)
        );
        await lab.PromoteAsync(3, Cancellation);
        var loaded = new ConfigurationSource(new() { ConfigFile = file }, TestEnvironment.Nothing).Load();
        var cluster = Assert.IsType<LoadedConfiguration.Valid>(loaded).Options.Clusters[0];
        var snapshot = await new SingleCheck().RunAsync(cluster, TimeProvider.System, Cancellation);
        Assert.NotNull(snapshot.Assessment.Split);
    }

    [Fact]
    public async Task Plan_ClientsHaveCommittedSinceTheLastCount_CountsTheRowsAgain()
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), Instances = 2 },
            cancellationToken: Cancellation
        );
        await lab.ExecuteAsync(1, "CREATE TABLE sold (n int); ALTER ROLE primacy SUPERUSER", Cancellation);
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: propose");
        service.Services.GetRequiredService<DivergenceMonitor>().PauseMin = TimeSpan.FromDays(1);
        await lab.PromoteAsync(2, Cancellation);
        await lab.ExecuteAsync(1, "INSERT INTO sold VALUES (1)", Cancellation);
        await service.PlanShowsAsync("node-1 1 inserted");

        await lab.ExecuteAsync(1, "INSERT INTO sold VALUES (2)", Cancellation);

        await service.PlanShowsAsync("node-1 2 inserted");
    }
}
