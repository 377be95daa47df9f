using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Tests.Lab;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Gets the commits of stopped servers back, by <c>primacy rescue</c> and the programs that use it.</summary>
public sealed class RescueTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.WithRewind), MemberType = typeof(PostgresVersions))]
    public async Task Rescue_FencedInBothWays_ExportsTheRowsAndChangesNoFile(int? major)
    {
        await using var failover = await LossyFailover.StartAsync(major: major);
        var server = failover.Server;
        await server.SqlAsync(
            1,
            "ALTER DATABASE shop ALLOW_CONNECTIONS false",
            "ALTER SYSTEM SET synchronous_standby_names = 'primacy_fence'",
            "ALTER SYSTEM SET default_transaction_read_only = on"
        );
        Assert.Contains("the server runs", await failover.RescueAsync(1, 1, "rows"), StringComparison.Ordinal);
        await failover.Lab.StopAsync(1, Cancellation);
        var files = server.HashFiles(1);

        Assert.Contains("must be outside", await failover.RescueAsync(1, 1, "node-1/rows"), StringComparison.Ordinal);
        await failover.RescueAsync(1, 0, "rows");

        Assert.Equal(files, server.HashFiles(1));
        await failover.AssertMergesAsync("rows");
    }

    [Fact]
    public async Task RescueAndRejoin_ServerStartedWithItsConfigurationDirectory_NeedNoOption()
    {
        await using var failover = await LossyFailover.StartAsync();
        var server = failover.Server;
        await failover.Lab.StopAsync(1, Cancellation);
        await server.ShellAsync(
            $"""
            mkdir etc && mv node-1/postgresql.conf node-1/pg_hba.conf node-1/pg_ident.conf node-1/upstream.conf etc
            echo "data_directory = '{server.DirectoryOf(1)}'" >>etc/postgresql.conf
            """
        );
        Assert.Contains("add --config-file", await failover.RescueAsync(1, 1, "none"), StringComparison.Ordinal);
        await server.ShellAsync(
            $"""
            {server.Programs}/pg_ctl start -w -D "$PWD/etc" -l etc/log
            {server.Programs}/pg_ctl stop -w -m immediate -D node-1
            """
        );

        await failover.RescueAsync(1, 0, "rows");
        await server.RunAsync(1, 2, 0, "--no-copy");

        await failover.AssertMergesAsync("rows");
        await server.AssertFollowsAsync(1, 2);
    }

    [Fact]
    public async Task Rescue_KilledWhileAStandbyReplays_HoldsOffStartsAndLeavesItRewindable()
    {
        await using var failover = await LossyFailover.StartAsync(3);
        var (server, data) = (failover.Server, failover.Server.DirectoryOf(3));
        await server.WaitForReplayAsync(3, 1);
        await failover.Lab.KillAsync(3, Cancellation);
        // This postgres tries a regular start beside the private server, and then kills the rescue.
        await server.ShellAsync($"mkdir killing && ln -s {server.Programs}/pg_controldata killing");
        ServerAccount
            .Choose()
            .WriteFile(
                $"{failover.Lab.Directory}/killing/postgres",
                $"""
                #!/bin/sh
                test "$1" = -C && exec {server.Programs}/postgres "$@"
                rescue=$(cut -d ' ' -f 4 /proc/$PPID/stat)
                kill -STOP $rescue
                interfere() (
                    until grep -qs ready /proc/$$/cwd/postmaster.pid || ! kill -0 $$; do sleep 0.05; done
                    timeout 60 {server.Programs}/postgres -D {data} 2>{data}.refusal
                    kill -KILL $rescue
                )
                (interfere &)
                exec {server.Programs}/postgres "$@"
                """
            );
        await server.ShellAsync("chmod +x killing/postgres");

        await failover.RescueAsync(3, 137, "killed", "--bin", "killing");

        Assert.Contains(
            "already exists",
            await File.ReadAllTextAsync($"{data}.refusal", Cancellation),
            StringComparison.Ordinal
        );
        await LabPolling.UntilAsync(() => Task.FromResult(!File.Exists($"{data}/postmaster.pid")));
        await server.ShellAsync($"{server.Programs}/pg_rewind -n -D {data} --source-server '{failover.Primary()}'");
        await failover.RescueAsync(3, 0, "rows");
        await failover.AssertMergesAsync("rows");
    }

    [Fact]
    public async Task Rescue_WalOfTheForkIsRemoved_NamesTheGapOrReadsTheArchive()
    {
        await using var failover = await LossyFailover.StartAsync();
        var server = failover.Server;
        var segment = await failover.Lab.QueryScalarAsync<string>(
            1,
            "SELECT pg_walfile_name(pg_switch_wal())",
            Cancellation
        );
        await failover.Lab.StopAsync(1, Cancellation);
        await server.ShellAsync($"mkdir archive && cd node-1/pg_wal && mv $(ls | sed '/{segment}/q') ../../archive");

        Assert.Contains("removed its WAL", await failover.RescueAsync(1, 3, "part"), StringComparison.Ordinal);

        await server.ShellAsync("echo \"restore_command = 'cp $PWD/archive/%f %p'\" >>node-1/postgresql.auto.conf");
        await failover.RescueAsync(1, 0, "rows");
        await failover.AssertMergesAsync("rows");
    }

    [Fact]
    public async Task StandIn_CrashedServerAndRoleForRewinds_RescuesAndRewinds()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.Server.SqlAsync(
            2,
            $"""
            CREATE ROLE rewinder LOGIN PASSWORD '{failover.Lab.Password}';
            GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean),
                pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) TO rewinder
            """
        );
        // pg_rewind's own recovery would remove the WAL of the fork.
        await failover.Server.SqlAsync(1, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_switch_wal()");
        await failover.Lab.KillAsync(1, Cancellation);

        var output = await failover.RewindAsync("PRIMACY_RESCUE_REQUIRED=true", "rewinder");

        Assert.True(output.EndsWith("Done!\nexit code 0\n", StringComparison.Ordinal), output);
        await failover.AssertMergesAsync("node-1.rescue");
    }

    [Fact]
    public async Task StandIn_WithUrlAndToken_ReportsAFailureAndThenTheExport()
    {
        await using var failover = await LossyFailover.StartAsync();
        var lab = failover.Lab;
        await lab.StopAsync(1, Cancellation);
        // This service has seen neither the failover nor the former primary.
        await using var service = await ConfiguredRepairService.StartAsync(
            [lab.Instances[1].Port],
            lab.Password,
            "mode: observe"
        );
        var variables = $"PRIMACY_URL={service.Address} PRIMACY_TOKEN={WatchProcess.Token}";

        var refused = await failover.RescueAsync(1, 0, "rows", "--url", $"{service.Address}");
        Assert.Contains("is not reported", refused, StringComparison.Ordinal);

        await failover.RewindAsync($"{variables} PRIMACY_RESCUE_REQUIRED=true", "unknown");
        await service.PageShowsAsync("/api/v1/losses", "cannot read the primary");

        await failover.RewindAsync(variables);
        await service.PageShowsAsync("/api/v1/losses", "public.orders");
        await service.NotifiedAsync("node-1.rescue");
        await failover.AssertMergesAsync("node-1.rescue");
    }

    [Theory]
    [InlineData("CREATE VIEW late AS SELECT 1", "No merge has run in postgres")]
    [InlineData("ALTER ROLE primacy VALID UNTIL 'infinity'", "The merge has brought back 3 transactions")]
    [Trait("Category", "Long")]
    public async Task Merge_OfOneDatabase_ClosesTheLossOnlyIfNoOtherWasChanged(string statement, string result)
    {
        await using var failover = await LossyFailover.StartAsync();
        var lab = failover.Lab;
        await failover.Server.SqlAsync(1, statement);
        await lab.StopAsync(1, Cancellation);
        await using var service = await ConfiguredRepairService.StartAsync(
            [lab.Instances[1].Port],
            lab.Password,
            "mode: observe"
        );
        await failover.RewindAsync($"PRIMACY_URL={service.Address} PRIMACY_TOKEN={WatchProcess.Token}");
        await service.NotifiedAsync("node-1.rescue");

        await failover.AssertMergesAsync("node-1.rescue");

        await service.PageShowsAsync("/api/v1/incidents?all=true", result);
    }

    [Fact]
    public async Task Rescue_PrimaryIsIdle_LeavesNoWalThatTheRewoundServerWouldWaitFor()
    {
        await using var failover = await LossyFailover.StartAsync();
        var lab = failover.Lab;
        await lab.StopAsync(1, Cancellation);
        // These two processes would cause a flush, within 15 s and a minute.
        await failover.Server.SqlAsync(2, "ALTER SYSTEM SET autovacuum = off", "SELECT pg_reload_conf()");
        const string Writer = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'";
        var writer = await lab.QueryScalarAsync<int>(2, Writer, Cancellation);
        await failover.Server.ShellAsync($"kill -STOP {writer}");
        try
        {
            const string End = "SELECT pg_current_wal_insert_lsn()";
            await failover.ShopAsync(2, End, "SELECT pg_logical_emit_message(false, 'test', 'not flushed')");

            await failover.RescueAsync(1, 0, "rows");

            // This is the position that pg_rewind requires. It can be just past the header of a new page.
            var end = (await failover.ShopAsync(2, $"{End} - 24")).Trim();
            await Eventually.Holds(
                () => lab.QueryScalarAsync<bool>(2, $"SELECT pg_current_wal_flush_lsn() >= '{end}'", Cancellation),
                "the WAL is flushed"
            );
        }
        finally
        {
            await failover.Server.ShellAsync($"kill -CONT {writer}");
        }
    }

    [Fact]
    public async Task StandIn_AsRoot_IsRefused()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");

        var result = await ExternalProgram
            .Command($"{Tidy.Repository.Root}/deploy/rescue/pg_rewind", ["-D", "data"])
            .ExecuteBufferedAsync(Cancellation);

        Assert.Equal(1, result.ExitCode);
        Assert.EndsWith("and not as root\n", result.StandardError, StringComparison.Ordinal);
    }

    [Fact]
    public async Task StandIn_DirectoryAndUrlAreWrong_StillRescues()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.Lab.StopAsync(1, Cancellation);

        var output = await failover.RewindAsync("PRIMACY_RESCUE_DIR=node-1/rows TMPDIR=$PWD/t PRIMACY_URL=watcher");

        Assert.Matches("(?s)set PRIMACY_RESCUE_DIR.*must start with http.*Done!\nexit code 0", output);
        await failover.AssertMergesAsync("t");
    }

    [Fact]
    public async Task StandIn_PackageIsRemoved_KeepsTheWalAndRewinds()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.Lab.StopAsync(1, Cancellation);

        var output = await failover.RewindAsync("PATH=/usr/bin:/bin");

        Assert.Matches("(?s)is not installed.*the WAL is kept in.*Done!\nexit code 0", output);
    }

    [Fact]
    public async Task StandIn_RescueIsTooSlow_KeepsTheWalOrRefusesTheRewind()
    {
        const string Hurried = "PRIMACY_RESCUE_SECONDS=0.001";
        await using var failover = await LossyFailover.StartAsync();
        var data = failover.Server.DirectoryOf(1);
        await failover.ShopAsync(1, "INSERT INTO orders VALUES (4, 'only in the WAL')");
        await failover.Lab.StopAsync(1, Cancellation);

        Assert.DoesNotContain("primacy:", await failover.RewindAsync(Hurried, options: "-n"), StringComparison.Ordinal);
        var refusal = await failover.RewindAsync($"{Hurried} PRIMACY_RESCUE_REQUIRED=true");
        Assert.EndsWith("exit code 1\n", refusal, StringComparison.Ordinal);
        Assert.False(File.Exists($"{data}/backup_label"));
        // Managers may delete the data directory after a refusal.
        Assert.True(RejoinedServer.Keeps($"{data}.rescue", "only in the WAL"));
        Directory.Delete($"{data}.rescue", recursive: true);

        var output = await failover.RewindAsync(Hurried);
        Assert.Matches("(?s)took longer.*the WAL is kept in.*Done!\nexit code 0", output);
        Assert.True(RejoinedServer.Keeps($"{data}.rescue", "only in the WAL"));
    }

    [Fact]
    public async Task Rejoin_RunningStandbyThatCannotFollow_IsRescuedWithoutWaiting()
    {
        await using var failover = await LossyFailover.StartAsync(3);
        var server = failover.Server;
        await server.WaitForReplayAsync(3, 1);
        await server.SqlAsync(
            3,
            $"ALTER SYSTEM SET primary_conninfo = '{failover.Primary()}'",
            "SELECT pg_reload_conf()"
        );
        // Only sessions without a database get the timeout, such as the one that holds the rejoin's slot.
        await server.SqlAsync(
            2,
            "ALTER ROLE postgres SET idle_session_timeout = 0",
            "ALTER SYSTEM SET idle_session_timeout = '1s'",
            "SELECT pg_reload_conf()"
        );
        const string Count = "SELECT count(*) FROM pg_replication_slots WHERE temporary";
        var slots =
            $"sleep 2; {server.Psql(2, Count, "ALTER SYSTEM RESET idle_session_timeout", "SELECT pg_reload_conf()")} >slots";

        var output = await server.RunAsync(3, 2, 0, "--no-copy", "--stop-command", server.StopAnd(3, slots));

        Assert.DoesNotContain("Starting again", output, StringComparison.Ordinal);
        Assert.StartsWith("1\n", await server.ShellAsync("cat slots"), StringComparison.Ordinal);
        await failover.AssertMergesAsync(Assert.Single(server.ListWorkspaces(3)));
        await server.AssertFollowsAsync(3, 2);
    }

    [Theory]
    [InlineData($"ALTER ROLE {LabCluster.SuperuserRole} NOLOGIN")]
    [InlineData("ALTER DATABASE shop SET session_preload_libraries = missing")]
    [Trait("Category", "Long")]
    public async Task Rejoin_RowsCannotBeExported_RewindsOnlyIfTheLossIsAccepted(string obstacle)
    {
        await using var failover = await LossyFailover.StartAsync();
        var server = failover.Server;
        // The decoder cannot read this type either.
        await failover.ShopAsync(1, "CREATE TABLE fresh AS SELECT 'true'::jsonpath AS path");
        await server.SqlAsync(1, obstacle);

        Assert.Contains("--accept-loss", await server.RunAsync(1, 2, 1, "--no-copy"), StringComparison.Ordinal);
        Assert.False(File.Exists($"{server.DirectoryOf(1)}/backup_label"));

        await server.RunAsync(1, 2, 0, "--no-copy", "--accept-loss");
        await server.AssertFollowsAsync(1, 2);
    }
}
