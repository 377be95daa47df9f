using Primacy.Lab.Servers;
using Primacy.Tests.Cli;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Runs <c>primacy guard</c> on servers that have commits of their own.</summary>
public sealed class GuardChoiceTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Guard_SuccessorHasNoClientWork_KeepsTheServerUntilItHas()
    {
        await using var failover = await LossyFailover.StartAsync();
        var (lab, server) = (failover.Lab, failover.Server);
        await lab.KillAsync(1, Cancellation);
        var files = server.HashFiles(1);

        var refusal = await failover.GuardAsync(1, 2, "--rejoin");
        Assert.Matches("(?s)the better copy.*this server has 3 client transactions", refusal);
        await lab.StopAsync(2, Cancellation);
        Assert.Contains("an earlier start was refused", await failover.GuardAsync(1, 2), StringComparison.Ordinal);
        Assert.Equal(files, server.HashFiles(1));

        await lab.StartAsync(2, Cancellation);
        await failover.ServeClientAsync();
        await failover.GuardAsync(1, 0, "--rejoin");
        await lab.StartAsync(1, Cancellation);
        await server.AssertFollowsAsync(1, 2);
        await failover.AssertMergesAsync(Assert.Single(server.ListWorkspaces(1)));
    }

    [Fact]
    public async Task Guard_SuccessorHasRemovedTheWalOfTheFork_RescuesAndRejoins()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.Lab.KillAsync(1, Cancellation);
        await failover.ShopAsync(2, "INSERT INTO orders SELECT generate_series(9, 20000), 'kept'");
        await failover.RecycleWalAsync();

        await failover.GuardAsync(1, 0, "--rejoin");

        await failover.Lab.StartAsync(1, Cancellation);
        await failover.Server.AssertFollowsAsync(1, 2);
        await failover.AssertMergesAsync(Assert.Single(failover.Server.ListWorkspaces(1)));
    }

    [Fact]
    public async Task Guard_ServerHasServedClientsBesideItsSuccessor_LeavesTheChoiceToAPerson()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.ServeClientAsync();
        await failover.ShopAsync(1, "INSERT INTO orders VALUES (4, 'production')");
        await failover.Lab.StopAsync(1, Cancellation);

        Assert.Contains("the better copy", await failover.GuardAsync(1, 2, "--rejoin"), StringComparison.Ordinal);

        await failover.Server.SqlAsync(
            2,
            "ALTER DATABASE shop SET application_name = 'primacy_fence'",
            "ALTER DATABASE shop ALLOW_CONNECTIONS false"
        );
        Assert.Contains("is a fenced primary", await failover.GuardAsync(1, 0, "--rejoin"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Guard_DivergedStandby_IsRejoinedUnlessItIsKeptInThePast()
    {
        await using var failover = await LossyFailover.StartAsync(3);
        var (lab, server) = (failover.Lab, failover.Server);
        await server.WaitForReplayAsync(3, 1);
        await lab.StopAsync(3, Cancellation);
        await failover.ServeClientAsync();

        foreach (var setting in (string[])["recovery_min_apply_delay", "recovery_target_name"])
        {
            await server.ShellAsync($"echo \"{setting} = '1h'\" >>node-3/postgresql.auto.conf");
            var files = server.HashFiles(3);
            Assert.Contains(setting, await failover.GuardAsync(3, 0, "--rejoin"), StringComparison.Ordinal);
            Assert.Contains(setting, await failover.RescueAsync(3, 1, "rows"), StringComparison.Ordinal);
            Assert.Equal(files, server.HashFiles(3));
            await server.ShellAsync("sed -i '$d' node-3/postgresql.auto.conf");
        }

        await failover.GuardAsync(3, 0, "--rejoin");
        await lab.StartAsync(3, Cancellation);
        await server.AssertFollowsAsync(3, 2);
        await failover.AssertMergesAsync(Assert.Single(server.ListWorkspaces(3)));
    }

    [Fact]
    public async Task Guard_IdleServerRestartsAfterADrill_IsNotRejoined()
    {
        await using var failover = new LossyFailover(await RejoinedServer.StartLabAsync());
        await failover.Server.PromoteAsync(2, 1);
        // The guard compares two servers' clocks, so it cannot order events that are only milliseconds apart.
        await failover.Server.SqlAsync(2, "CREATE TABLE drill ()", "SELECT pg_sleep(1)");
        await failover.Lab.StopAsync(1, Cancellation);

        Assert.Contains("may be a drill", await failover.GuardAsync(1, 2, "--rejoin"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Guard_OtherPrimaryWasRecoveredToATarget_DoesNotFollowIt()
    {
        await using var failover = new LossyFailover(await RejoinedServer.StartLabAsync());
        var (lab, server) = (failover.Lab, failover.Server);
        await server.SqlAsync(
            2,
            "ALTER SYSTEM SET recovery_target_name = 'past'",
            "ALTER SYSTEM SET recovery_target_action = promote"
        );
        await lab.StopAsync(2, Cancellation);
        await lab.StartAsync(2, Cancellation);
        await server.SqlAsync(1, "SELECT pg_create_restore_point('past')", "CHECKPOINT");
        await LabPolling.UntilAsync(() =>
            lab.QueryScalarAsync<bool>(2, "SELECT NOT pg_is_in_recovery()", Cancellation)
        );
        await lab.StopAsync(1, Cancellation);

        Assert.Contains("recovered to a target", await failover.GuardAsync(1, 2, "--rejoin"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Guard_DirectoryIsNotWhatItSeems_IsNotDeceived()
    {
        await using var failover = await LossyFailover.StartAsync();
        var (lab, server) = (failover.Lab, failover.Server);
        await lab.StopAsync(1, Cancellation);

        // The directory that is named has an old standby, and the configuration leads to a new, empty primary.
        await server.ShellAsync(
            $"""
            touch node-1/standby.signal
            {server.Programs}/initdb -N -D empty
            echo "data_directory = '$PWD/empty'" >moved.conf
            """
        );
        var refusal = await failover.GuardAsync(1, 2, "--config-file", "moved.conf", "--bin", server.Programs);
        Assert.Contains("initialized again", refusal, StringComparison.Ordinal);

        // The owner names a program, and this process may be root's.
        await server.ShellAsync(
            """
            mkdir chosen
            printf '#!/bin/sh\nid -un >user\nexit 1\n' | tee chosen/postgres >chosen/pg_controldata
            chmod +x chosen/*
            echo "$PWD/chosen/postgres" >node-1/postmaster.opts
            """
        );
        await CliRun.Of(["guard", "-D", server.DirectoryOf(1), failover.Primary()]);
        Assert.Equal($"{ServerAccount.Choose().Name}\n", await server.ShellAsync("cat node-1/user"));
    }
}
