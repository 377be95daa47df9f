using Primacy.Lab;
using Primacy.Postgres;
using Primacy.Tests.Cli;
using Primacy.Tests.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Runs <c>primacy guard --retry</c> and reads its reasons in <c>primacy status</c>.</summary>
public sealed class GuardRetryTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Retry_ReasonsPass_ShowsEachAndRejoins()
    {
        await using var failover = await LossyFailover.StartAsync();
        var (lab, server) = (failover.Lab, failover.Server);
        await lab.KillAsync(1, Cancellation);
        using var files = new TemporaryDirectory();
        using var service = await WatchAsync(lab, files);

        var guard = failover.GuardAsync(1, 0, "--rejoin", "--retry");
        await ShowsAsync(service, "refused to start db1: no client has committed on db2 yet", "send the clients there");
        await lab.StopAsync(2, Cancellation);
        await lab.StartAsync(2, Cancellation);
        Assert.False(guard.IsCompleted);
        await failover.ServeClientAsync();
        await guard;

        await lab.StartAsync(1, Cancellation);
        await server.AssertFollowsAsync(1, 2);
        await failover.AssertMergesAsync(Assert.Single(server.ListWorkspaces(1)));
        await service.HoldsAsync(
            async () => !(await StatusAsync(service)).Contains("guard", StringComparison.Ordinal),
            "the refusal is no longer shown"
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Retry_RejoinFails_IsNotRepeatedAndEndsWhenAPersonRejoins()
    {
        await using var failover = await LossyFailover.StartAsync();
        var (lab, server) = (failover.Lab, failover.Server);
        await lab.KillAsync(1, Cancellation);
        await failover.ServeClientAsync();
        using var files = new TemporaryDirectory();
        using var service = await WatchAsync(lab, files);
        var programs = await server.WrapRewindAsync("$REAL \"$@\"; exit 1");

        var guard = failover.GuardAsync(1, 1, "--rejoin", "--retry", "--bin", programs);
        await ShowsAsync(service, "refused to start db1: its rejoin has failed", "system log of db1");
        await server.RunAsync(1, 2, 0, "--no-copy");

        var output = await guard;
        Assert.Equal(2, output.Split("becomes its standby").Length);
        Assert.Contains("changed by another program", output, StringComparison.Ordinal);
        await server.AssertFollowsAsync(1, 2);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Retry_NewPrimaryIsClosedForAWhile_DoesNotStartASecondPrimary()
    {
        await using var failover = await LossyFailover.StartAsync();
        var (lab, server) = (failover.Lab, failover.Server);
        await lab.KillAsync(1, Cancellation);
        using var files = new TemporaryDirectory();
        using var service = await WatchAsync(lab, files);
        var guard = failover.GuardAsync(1, 0, "--rejoin", "--retry");
        await ShowsAsync(service, "no client has committed on db2 yet");

        await server.SqlAsync(
            2,
            "ALTER SYSTEM SET synchronous_standby_names = primacy_fence",
            "SELECT pg_reload_conf()"
        );
        await ShowsAsync(service, "the other primary is fenced or gone");
        await server.SqlAsync(2, "ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()");
        await failover.ServeClientAsync();
        await guard;

        await lab.StartAsync(1, Cancellation);
        await server.AssertFollowsAsync(1, 2);
    }

    [Fact]
    public async Task Retry_PrimaryBootsBeforeItsStandby_StartsWhenThatAnswers()
    {
        await using var failover = new LossyFailover(await RejoinedServer.StartLabAsync());
        var lab = failover.Lab;
        await lab.StopAsync(1, Cancellation);
        await lab.StopAsync(2, Cancellation);

        var guard = failover.GuardAsync(1, 0, "--if-alone", "refuse", "--retry");
        await failover.GuardAsync(1, 3, "--if-alone", "refuse");
        await LabPolling.StaysSilentAsync(guard);
        await lab.StartAsync(2, Cancellation);
        await guard;

        await lab.StartAsync(1, Cancellation);
        await failover.Server.AssertFollowsAsync(2, 1);
    }

    [Fact]
    public async Task Status_SessionsImitateTheGuard_ShowsOnlyAKnownReasonOfAPrivilegedRole()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        await lab.ExecuteAsync(1, $"CREATE ROLE shop LOGIN PASSWORD '{lab.Password}'", Cancellation);
        await lab.StopAsync(2, Cancellation);
        var port = lab.Instances[1].RealPort;
        var statement = GuardStatement.Of(GuardReason.Alone, port);
        await using var real = await RunAsync(LabCluster.SuperuserRole, statement);
        await using var unknown = await RunAsync(LabCluster.SuperuserRole, statement.Replace("Alone", "Later"));
        await using var client = await RunAsync("shop", GuardStatement.Of(GuardReason.OtherCluster, port));
        using var files = new TemporaryDirectory();
        using var service = await WatchAsync(lab, files);

        await ShowsAsync(service, "refused to start db2: no other member has responded to it");

        async Task<Npgsql.NpgsqlConnection> RunAsync(string user, string sql)
        {
            var session = new Npgsql.NpgsqlConnection(
                $"Host=127.0.0.1;Port={lab.Instances[0].RealPort};Username={user};Password={lab.Password};"
                    + "Database=postgres;Application Name=primacy;Pooling=false"
            );
            await session.OpenAsync(Cancellation);
            await using var command = new Npgsql.NpgsqlCommand(sql, session);
            await command.ExecuteNonQueryAsync(Cancellation);
            return session;
        }
    }

    static async Task<WatchProcess> WatchAsync(LabCluster lab, TemporaryDirectory files)
    {
        var members = lab.Instances.Select(one => $"{{ name: db{one.Number}, host: 127.0.0.1, port: {one.RealPort} }}");
        await File.WriteAllTextAsync(
            files["primacy.yaml"],
            $"state: state\nclusters: [{{ name: orders, user: primacy, timeout: 20s, instances: [{string.Join(", ", members)}] }}]",
            Cancellation
        );
        var service = TestService.StartProgram(lab.Password, "-c", files["primacy.yaml"], "--listen", "127.0.0.1:0");
        await service.ReadyAsync();
        return service;
    }

    /// <summary>Returns the output without its line breaks.</summary>
    static async Task<string> StatusAsync(WatchProcess service) =>
        string.Join(
            ' ',
            (await CliRun.Of($"status --url {service.Address}")).Out.Split(
                [' ', '\n'],
                StringSplitOptions.RemoveEmptyEntries
            )
        );

    static async Task ShowsAsync(WatchProcess service, params string[] texts)
    {
        var status = "";
        var isShown = await Eventually.IsMetAsync(async () =>
        {
            status = await StatusAsync(service);
            return texts.All(text => status.Contains(text, StringComparison.Ordinal));
        });
        TestContext.Current.TestOutputHelper!.WriteLine(status);
        Assert.True(isShown, status);
    }
}
