using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Primacy.Lab;
using Primacy.Storage;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The rules of <c>protect</c> on two servers with default settings and the roles of <c>init</c>.</summary>
public sealed class ProtectionRuleTests : IAsyncLifetime
{
    const string None = "managers: none";

    LabCluster _lab = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _lab = await LabCluster.StartAsync(
            new LabOptions { Name = $"rules-{Guid.NewGuid().ToString("N")[..12]}", Instances = 2 }
        );
        await _lab.CreateShopAsync(1, Cancellation);
        await RunAsync(1, "CREATE TABLE sold (mark text PRIMARY KEY)");
        await _lab.ExecuteAsync(1, "CREATE TABLE notes (note text)", Cancellation);
        await _lab.RunInitAsync([TestedProgram.Path], LabCluster.RepairRole, Cancellation);
        var written = await _lab.QueryScalarAsync<string>(1, "SELECT pg_current_wal_flush_lsn()::text", Cancellation);
        await LabPolling.UntilAsync(() =>
            _lab.QueryScalarAsync<bool>(2, $"SELECT pg_last_wal_replay_lsn() >= '{written}'", Cancellation)
        );
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Repetition"])]
    public async Task Primary_ReturnsAfterItsSuccessorHasRecycledTheFork_IsFencedAndMerged(bool isPrimacyDown)
    {
        await using var service = await StartAsync("vetoTime: 30s");
        if (isPrimacyDown)
            await service.StopAsync();
        await FailOverAsync();
        var segment = await _lab.QueryScalarAsync<string>(
            2,
            "SELECT pg_walfile_name(pg_current_wal_lsn())",
            Cancellation
        );
        await LabPolling.UntilAsync(async () =>
        {
            await _lab.ExecuteAsync(2, "SELECT pg_switch_wal()", Cancellation);
            await _lab.ExecuteAsync(2, "CHECKPOINT", Cancellation);
            // The time of the history file has a resolution of one second.
            var isLate = $"""
                SELECT bool_and(name <> '{segment}' AND (name NOT LIKE '%.history' OR modification < now() - interval '2 s'))
                FROM pg_ls_waldir()
                """;
            return await _lab.QueryScalarAsync<bool>(2, isLate, Cancellation);
        });

        await _lab.StartAsync(1, Cancellation);
        if (isPrimacyDown)
            await service.RestartAsync();

        await service.NotifiedAsync("Primacy has fenced node-1.");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        Assert.True(await service.RoutesAsync("primary/node-2?unknown=last"));
        await service.ReportShowsAsync("| Rows | node-1: The rows are in ");
        using var laptop = new TemporaryDirectory();
        await service.CommandAsync("divergence", "--export", laptop["export"]);
        var scripts = Directory.GetFiles(
            laptop["export/rows"],
            MergeLab.NameExport("node-1"),
            SearchOption.AllDirectories
        );
        await RecoverRun.MergeAsync(_lab, 2, scripts[0]);
        await RunAsync(2, "SELECT 1 / (count(*) = 2)::int FROM sold WHERE mark IN ('stranded', 'kept')");
    }

    [Theory]
    [InlineData("on", PostgresErrorCodes.ReadOnlySqlTransaction)]
    [InlineData("local", PostgresErrorCodes.ObjectNotInPrerequisiteState, Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Clients_GoToTheFencedPrimary_IsAnOutageUntilTheyAreRouted(string commit, string refusal)
    {
        const string Step = "take node-1 out of the routing";
        // With local commits, the fence closes the database. Otherwise the client keeps one session.
        await _lab.ExecuteAsync(1, $"ALTER SYSTEM SET synchronous_commit = '{commit}'", Cancellation);
        await using var service = await StartAsync("vetoTime: 30s");
        await FailOverAsync();
        await _lab.StartAsync(1, Cancellation);
        await service.NotifiedAsync("Primacy has fenced node-1.");
        await service.PlanShowsAsync("No more writes are lost.");

        await using var client = new NpgsqlConnection(
            _lab.ConnectionString(1, LabCluster.ShopRole, LabCluster.ShopDatabase) + ";Pooling=false"
        );
        await FailUntilAsync(async () => (await StatusAsync()).Contains(Step, StringComparison.Ordinal));
        await FailUntilAsync(() => Task.FromResult(IsNotified(service, "WritesBlocked")));

        await service.NotifiedAsync($"none commits on node-2. First {Step}");
        Assert.DoesNotContain("No more writes", await StatusAsync(), StringComparison.Ordinal);
        await service.PlanShowsAsync($"Writes fail until you {Step}");
        await service.PageShowsAsync($"/clusters/{service.Cluster}", $"First {Step}");
        await service.PageShowsAsync($"/clusters/{service.Cluster}", "class=\"card critical  ");
        Assert.Contains("partly", await StatusAsync(), StringComparison.Ordinal);
        await SellAsync(2, "routed");
        await service.PlanShowsAsync("No more writes are lost.");

        async Task<string> StatusAsync() => (await service.RunAsync(["status"])).Out;

        Task FailUntilAsync(Func<Task<bool>> condition) =>
            LabPolling.UntilAsync(async () =>
            {
                var error = await Assert.ThrowsAnyAsync<NpgsqlException>(async () =>
                {
                    if (client.State is not System.Data.ConnectionState.Open)
                        await client.OpenAsync(Cancellation);
                    await WalEvidenceLab.RunAsync(client, "INSERT INTO sold VALUES ('refused')");
                });
                return error.SqlState == refusal && await condition();
            });
    }

    [Fact]
    public async Task Journal_RejectsTheFence_AlertStatusAndPlanGiveAFenceByHand()
    {
        await using var service = await StartAsync("vetoTime: 30s");
        await FailOverAsync();
        await LabPolling.UntilAsync(() => service.RoutesAsync("primary/node-2"));
        AlterJournal(service, "PRAGMA query_only = on");
        await File.AppendAllTextAsync(
            Path.Combine(_lab.Instances[0].DataDirectory, "postgresql.conf"),
            "synchronous_standby_names = 'managed'\n",
            Cancellation
        );

        await _lab.StartAsync(1, Cancellation);

        await service.NotifiedAsync("Primacy will not fence any server");
        await service.NotifiedAsync("Send all clients to node-2. To fence node-1 by hand");
        await service.PlanShowsAsync("Automation: disarmed");
        await service.PageShowsAsync("/metrics", "primacy_repair_disarmed{cluster=\"orders\"} 1");
        await service.PlanShowsAsync("To fence node-1 by hand");
        await RunAsync(1, "SET synchronous_commit = local; INSERT INTO sold VALUES ('unfenced')");
        Assert.DoesNotContain(
            "name=\"hash\"",
            await service.GetAsync("/plan?cluster=orders"),
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("--execute", (await service.PlanAsync()).Out, StringComparison.Ordinal);
        await service.PageShowsAsync("/plan?cluster=orders", "gexec</code>");
        var status = await service.RunAsync(["status"]);
        using var laptop = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            laptop["fence.sql"],
            Regex.Match(status.Out, @"SELECT[^\\]+\\gexec").Value,
            Cancellation
        );
        await LabPsql.RunAsync(_lab, 1, "postgres", laptop["fence.sql"], [], Cancellation);
        await service.PageShowsAsync("/clusters/orders", "node-1 is fenced");
        AlterJournal(service, "PRAGMA query_only = off");
        await service.NotifiedAsync("node-1 stays fenced");
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "late"));
        await SellAsync(2, "later");
        // Lifting it resets the setting, because its value is not from postgresql.auto.conf.
        Assert.Equal(
            "primacy_fence",
            await _lab.QueryScalarAsync<string>(1, "SHOW synchronous_standby_names", Cancellation)
        );
    }

    [Fact]
    public async Task Primary_WhoseOnlyCommitWaitsForItsPromotedStandby_LosesItsClients()
    {
        await using var service = await StartAsync("vetoTime: 1h");
        await _lab.ExecuteAsync(1, "ALTER SYSTEM SET synchronous_standby_names = 'standby'", Cancellation);
        await _lab.StopAsync(1, Cancellation);
        await _lab.StartAsync(1, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);

        var hanging = SellAsync(1, "waits");

        await service.PlanShowsAsync("Keep node-2: commits on node-1 wait");
        Assert.True(await service.RoutesAsync("primary/node-2"));
        await SellAsync(2, "served");
        await _lab.KillAsync(1, Cancellation);
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => hanging);
    }

    [Fact]
    public async Task Journal_TakesOnlyDecisions_AnnouncedFenceFollows()
    {
        await using var service = await StartAsync("vetoTime: 1s, routerTime: 1s");
        AlterJournal(
            service,
            "CREATE TEMP TRIGGER no_space BEFORE INSERT ON delivery BEGIN SELECT RAISE(FAIL, 'full'); END"
        );

        await _lab.PromoteAsync(2, Cancellation);

        await LabPolling.UntilAsync(async () =>
        {
            await SellAsync(1, $"{Guid.NewGuid()}");
            return await IsReadOnlyAsync();
        });
        await service.NotifiedAsync("Primacy will fence node-2");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => SellAsync(2, "late"));

        async Task<bool> IsReadOnlyAsync()
        {
            const string Setting = "SHOW default_transaction_read_only";
            try
            {
                return await _lab.QueryScalarAsync<string>(2, Setting, Cancellation) is "on";
            }
            // The fence ends this session, too.
            catch (NpgsqlException)
            {
                return false;
            }
        }
    }

    [Fact]
    public async Task Drill_WithATestRow_LeavesProductionInService_AlsoAfterARestartOfPrimacy()
    {
        await using var service = await StartAsync("vetoTime: 0s, routerTime: 0s");

        await _lab.PromoteAsync(2, Cancellation);
        await SellAsync(2, "test");

        await service.PlanShowsAsync("may be a drill");
        await service.NotifiedAsync("Primacy does not repair this split automatically.");
        Assert.True(await service.RoutesAsync("primary/node-1"));
        await service.RestartAsync();
        await LabPolling.UntilAsync(() => service.RoutesAsync("primary/node-1"));
        Assert.False(await service.RoutesAsync("primary/node-2"));
        await SellAsync(1, "order");
    }

    [Fact]
    public async Task Copy_RecoveredToATarget_IsNotRejoined()
    {
        await using var service = await StartAsync("vetoTime: 0s, routerTime: 0s, rejoinCommand: [echo, '{instance}']");
        await _lab.ExecuteAsync(2, "ALTER SYSTEM SET recovery_target_name = 'before'", Cancellation);
        await _lab.ExecuteAsync(2, "ALTER SYSTEM SET recovery_target_action = promote", Cancellation);
        await _lab.StopAsync(2, Cancellation);
        await _lab.ExecuteAsync(1, "SELECT pg_create_restore_point('before')", Cancellation);
        await _lab.ExecuteAsync(1, "DROP TABLE notes", Cancellation);

        await _lab.StartAsync(2, Cancellation);
        await LabPolling.UntilAsync(async () =>
        {
            await SellAsync(1, $"{Guid.NewGuid()}");
            return IsNotified(service, "node-2 was recovered to a target");
        });

        Assert.Null(service.Run);
        Assert.Equal(0, await _lab.QueryScalarAsync<long>(2, "SELECT count(*) FROM notes", Cancellation));
    }

    /// <summary>A superuser cannot be kept out of the database of the probe.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Fence_ThatLeaks_ShowsInTheState_AndItsServerIsStoppedUnlessVetoed()
    {
        const string Insist = "SET synchronous_commit = local; BEGIN READ WRITE; INSERT INTO notes VALUES (''); COMMIT";
        string[] stop =
        [
            "sh",
            "-c",
            "kill -INT $(head -n 1 \"$0\")",
            Path.Combine(_lab.Directory, "{instance}/postmaster.pid"),
        ];
        var command = $"stopCommand: {JsonSerializer.Serialize(stop)}";
        await using var service = await StartAsync($"vetoTime: 1h, {command}");
        await FailOverAsync();
        await _lab.StartAsync(1, Cancellation);
        await service.NotifiedAsync("Primacy has fenced node-1.");

        await InsistUntilAsync("Primacy will stop node-1 in 3600 s.");
        Assert.True(IsNotified(service, "The fence of node-1 leaks."));
        await service.PlanShowsAsync("anna vetoed", "--veto", "--reason", "it has to stay up");
        service.Configure(Settings($"vetoTime: 0s, {command}"), None);
        await InsistUntilAsync("anna vetoed it.");
        Assert.Null(service.Run);
        await service.PlanShowsAsync("anna re-armed", "--rearm", "--reason", "it may stop");
        await InsistUntilAsync("The server no longer responds.");

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => RunAsync(1, Insist, LabCluster.SuperuserRole, "postgres"));
        await SellAsync(2, "again");

        Task InsistUntilAsync(string text) =>
            LabPolling.UntilAsync(async () =>
            {
                await Record.ExceptionAsync(() => RunAsync(1, Insist, LabCluster.SuperuserRole, "postgres"));
                return IsNotified(service, text);
            });
    }

    static bool IsNotified(ConfiguredRepairService service, string text) =>
        service.Receiver.Bodies.Any(body => body.Contains(text, StringComparison.Ordinal));

    string Settings(string more) =>
        $"mode: protect, user: {LabCluster.RepairRole}, passwordFile: {LabInit.PasswordFileOf(_lab)}, {more}";

    Task<ConfiguredRepairService> StartAsync(string settings) =>
        ConfiguredRepairService.StartAsync(
            _lab.Instances.Select(one => one.Port),
            _lab.Password,
            Settings(settings),
            None
        );

    static void AlterJournal(ConfiguredRepairService service, string sql) =>
        service.Services.GetRequiredService<SqliteJournal>().File.Read(connection => connection.Execute(sql));

    /// <summary>Lets node-1 fail with a commit that its standby lacks, and a client use that standby.</summary>
    async Task FailOverAsync()
    {
        await _lab.StopAsync(2, Cancellation);
        await SellAsync(1, "stranded");
        await _lab.KillAsync(1, Cancellation);
        await _lab.StartAsync(2, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);
        await SellAsync(2, "kept");
    }

    Task SellAsync(int number, string mark) => RunAsync(number, $"INSERT INTO sold VALUES ('{mark}')");

    async Task RunAsync(
        int number,
        string sql,
        string role = LabCluster.ShopRole,
        string database = LabCluster.ShopDatabase
    )
    {
        await using var client = new NpgsqlConnection(_lab.ConnectionString(number, role, database) + ";Pooling=false");
        await client.OpenAsync(Cancellation);
        await WalEvidenceLab.RunAsync(client, sql);
    }
}
