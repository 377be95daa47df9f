using Npgsql;
using Primacy.Lab;
using Primacy.Postgres;
using Primacy.Tests.Cli;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Xunit;

namespace Primacy.Tests.Guarding;

/// <summary>Runs <c>primacy guard --watch</c> beside a real primary. Its client is the judge.</summary>
public sealed class GuardWatchTests
{
    const string AutomaticValue = """
        SELECT max(setting) FROM pg_file_settings
         WHERE name = 'synchronous_standby_names' AND sourcefile LIKE '%auto.conf'
        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.WithRewind), MemberType = typeof(PostgresVersions))]
    public async Task Partition_WithAFailover_AcknowledgesNothingMore_AndTheMergeKnowsThat(int? major)
    {
        await using var guarded = await GuardedLab.StartAsync(major);
        var (lab, server) = (guarded.Lab, guarded.Server);
        await guarded.StartClientAsync();

        await server.SqlAsync(2, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()");
        await guarded.HoldsAsync("SELECT count(*) = 0 FROM pg_stat_replication");
        await guarded.CommitsAsync();
        await lab.PartitionAsync(2, Cancellation);
        var acknowledged = await guarded.WaitsAsync(seconds: 2);
        await lab.PromoteAsync(2, Cancellation);
        await lab.HealAsync(2, Cancellation);

        await guarded.LogsAsync("The server is fenced");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => guarded.Client);
        Assert.Equal(acknowledged, guarded.Acknowledged);
        Assert.Contains(
            "is fenced",
            await server.PrimacyAsync(1, "guard", "-D", server.DirectoryOf(1), "--release"),
            StringComparison.Ordinal
        );
        var merge = await MergeAsync(guarded);
        Assert.Contains("1 held back", merge, StringComparison.Ordinal);
        Assert.Contains("the guard made it wait", merge, StringComparison.Ordinal);
        await guarded.AssertHasOrdersAsync(2);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("FIRST 1 (backup, \"node-2\")")]
    public async Task Interruption_WithKillsOfTheGuard_CostsNoError_AndLeavesTheUsersValue(string? own)
    {
        await using var guarded = await GuardedLab.StartAsync();
        var (lab, server) = (guarded.Lab, guarded.Server);
        // A backup tool on the primary's side confirms commits, too.
        await server.ShellAsync("mkdir backup");
        var source =
            $"host=127.0.0.1 port={lab.Instances[0].RealPort} user=postgres password={lab.Password} application_name=backup";
        guarded.Start(
            $"{server.Programs}/pg_receivewal",
            ["-D", "backup", "--synchronous", "-d", source],
            $"{lab.Directory}/backup.log"
        );
        await guarded.HoldsAsync("SELECT count(*) = 2 FROM pg_stat_replication WHERE state = 'streaming'");
        if (own is not null)
            await server.SqlAsync(
                1,
                $"ALTER SYSTEM SET synchronous_standby_names = '{own}'",
                "SELECT pg_reload_conf()"
            );
        await guarded.StartClientAsync();

        await lab.PartitionAsync(2, Cancellation);
        var acknowledged = await guarded.WaitsAsync();
        await guarded.KillGuardAsync();
        await guarded.StartGuardAsync();
        Assert.Equal(acknowledged, await guarded.WaitsAsync(seconds: 5));
        await guarded.KillGuardAsync();
        await lab.HealAsync(2, Cancellation);

        // PostgreSQL needs no guard for this.
        await guarded.CommitsAsync();
        await guarded.StartGuardAsync();
        await guarded.LogsAsync("because a standby responded again");
        Assert.Equal(own, await lab.QueryScalarAsync<string>(1, AutomaticValue, Cancellation));
        await guarded.CommitsAsync();
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("application_name=''site a''", "site a")]
    [InlineData("", "site b")]
    public async Task Interruption_OfAStandbyWithASpaceInItsName_CostsNoError(string parameter, string name)
    {
        await using var guarded = await GuardedLab.StartAsync();
        var lab = guarded.Lab;
        var conninfo = await lab.QueryScalarAsync<string>(
            2,
            @"SELECT regexp_replace(current_setting('primary_conninfo'), 'application_name=\S+', '')",
            Cancellation
        );
        await guarded.Server.SqlAsync(
            2,
            $"ALTER SYSTEM SET primary_conninfo = '{conninfo!.Replace("'", "''", StringComparison.Ordinal)} {parameter}'",
            "ALTER SYSTEM SET cluster_name = 'site b'"
        );
        await lab.StopAsync(2, Cancellation);
        await lab.StartAsync(2, Cancellation);
        await guarded.HoldsAsync($"SELECT count(*) = 1 FROM pg_stat_replication WHERE application_name = '{name}'");
        await guarded.StartClientAsync();
        await guarded.AssertGoesOnAsync();

        await lab.PartitionAsync(2, Cancellation);
        await guarded.WaitsAsync();
        await lab.HealAsync(2, Cancellation);

        await guarded.LogsAsync("because a standby responded again");
        await guarded.CommitsAsync();
    }

    [Fact]
    public async Task Service_IsAVoice_AndReportsTheHoldAfterwards()
    {
        await using var guarded = await GuardedLab.StartAsync();
        var lab = guarded.Lab;
        using var files = new TemporaryDirectory();
        using var service = TestService.StartProgram(
            lab.Password,
            lab.Conninfo(),
            "--name",
            "orders",
            "--state",
            files.Path,
            "--listen",
            "127.0.0.1:0"
        );
        await service.ReadyAsync();
        await guarded.StartClientAsync();

        await lab.PartitionAsync(2, Cancellation);
        await service.LogsAsync("is pending");
        await guarded.AssertGoesOnAsync();
        service.Freeze();
        await guarded.WaitsAsync();
        service.Resume();
        await guarded.CommitsAsync();

        const string Cause = "because Primacy reached the server again";
        await guarded.LogsAsync(Cause);
        await service.LogsAsync(Cause);
        var status = string.Join(
            ' ',
            (await CliRun.Of($"status --url {service.Address}")).Out.Split(
                [' ', '\n'],
                StringSplitOptions.RemoveEmptyEntries
            )
        );
        Assert.Contains($"the guard runs on 127.0.0.1:{lab.Instances[0].Port}.", status, StringComparison.Ordinal);
        Assert.Contains(Cause, status, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Service_ReturnsAloneAfterAFailover_DoesNotEndTheHold()
    {
        await using var guarded = await GuardedLab.StartAsync();
        var lab = guarded.Lab;
        await guarded.StartClientAsync();
        await lab.PartitionAsync(2, Cancellation);
        var acknowledged = await guarded.WaitsAsync();
        await lab.PromoteAsync(2, Cancellation);
        // The service then probes the old primary for seconds before it knows the successor.
        await guarded.Server.SqlAsync(2, "ALTER SYSTEM SET pre_auth_delay = 3", "SELECT pg_reload_conf()");

        using var files = new TemporaryDirectory();
        var both =
            $"host=127.0.0.1,127.0.0.1 port={lab.Instances[0].RealPort},{lab.Instances[1].RealPort} user=primacy";
        using var service = TestService.StartProgram(
            lab.Password,
            both,
            "--state",
            files.Path,
            "--listen",
            "127.0.0.1:0"
        );
        await service.LogsAsync("multiple-primaries is firing");

        var waited = await lab.QueryScalarAsync<int?>(
            1,
            "SELECT extract(epoch FROM now() - query_start)::int FROM pg_stat_activity WHERE wait_event = 'SyncRep'",
            Cancellation
        );
        Assert.Equal(acknowledged, await guarded.WaitsAsync(seconds: Assert.NotNull(waited) + 5));
        // The successor may only be restarting.
        await lab.StopAsync(2, Cancellation);
        Assert.Equal(acknowledged, await guarded.WaitsAsync(seconds: Assert.NotNull(waited) + 12));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Service_PausesDuringASplitThatItLetsGoOn_CostsNoError()
    {
        await using var guarded = await GuardedLab.StartAsync();
        var lab = guarded.Lab;
        // A guard that sees the split before the service does sets a fence.
        await guarded.KillGuardAsync();
        await lab.PromoteAsync(2, Cancellation);
        using var files = new TemporaryDirectory();
        using var service = TestService.StartProgram(
            lab.Password,
            lab.Conninfo(),
            "--state",
            files.Path,
            "--listen",
            "127.0.0.1:0"
        );
        await guarded.StartClientAsync();
        await service.LogsAsync("both accept writes: since the fork");
        await guarded.StartGuardAsync();
        // The service reports the successor once it has noticed the guard.
        await guarded.HoldsAsync(
            $"SELECT count(*) > 0 FROM pg_stat_activity WHERE query = $${SessionQueries.SuccessorNotice}$$"
        );
        await guarded.HoldsAsync($"SELECT now() > '{TimeProvider.System.GetUtcNow().AddSeconds(13):O}'");

        service.Freeze();
        await guarded.WaitsAsync(seconds: 3);
        service.Resume();

        await guarded.CommitsAsync();
    }

    [Fact]
    public async Task CancelledWait_IsFenced_AndNoAcknowledgedCommitStaysMarked()
    {
        await using var guarded = await GuardedLab.StartAsync();
        var (lab, server) = (guarded.Lab, guarded.Server);
        await guarded.StartClientAsync();
        await server.SqlAsync(2, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()");
        await guarded.HoldsAsync("SELECT count(*) = 0 FROM pg_stat_replication");
        await lab.PartitionAsync(2, Cancellation);
        await guarded.WaitsAsync(seconds: 2);
        await server.PrimacyAsync(0, "guard", "-D", server.DirectoryOf(1), "--release");
        await guarded.CommitsAsync();
        File.Delete(Assert.Single(Directory.GetFiles(server.DirectoryOf(1), "*guard-release")));
        await guarded.WaitsAsync(seconds: 2);

        await server.SqlAsync(1, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");

        await guarded.LogsAsync("because clients committed without waiting");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => guarded.Client);
        await lab.PromoteAsync(2, Cancellation);
        await MergeAsync(guarded);
        await guarded.AssertHasOrdersAsync(2);
    }

    [Fact]
    public async Task ClientThatDoesNotWait_IsFenced_UntilTheStandbyIsBack()
    {
        await using var guarded = await GuardedLab.StartAsync();
        await guarded.StartClientAsync();
        await guarded.Lab.PartitionAsync(2, Cancellation);
        await guarded.WaitsAsync(seconds: 3);

        // Autovacuum and temporary tables commit without waiting, too, and nothing of them is lost.
        await guarded.ShopAsync(1, "SET synchronous_commit = local", "ANALYZE orders", "SELECT txid_current()");
        await guarded.WaitsAsync(seconds: 6);
        await guarded.ShopAsync(1, "SET synchronous_commit = off", "INSERT INTO orders VALUES (0)");

        await guarded.LogsAsync("because clients committed without waiting");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => guarded.Client);
        await Assert.ThrowsAsync<PostgresException>(() => guarded.StartClientAsync("-c synchronous_commit=off"));
        await guarded.KillGuardAsync();
        await guarded.StartGuardAsync();
        await guarded.Lab.HealAsync(2, Cancellation);
        await guarded.LogsAsync("The fence is lifted");
        await guarded.StartClientAsync();
        Assert.Null(await guarded.Lab.QueryScalarAsync<string>(1, AutomaticValue, Cancellation));
    }

    [Fact]
    public async Task Release_LetsCommitsGoOn_UntilTheStandbyHasBeenBack()
    {
        await using var guarded = await GuardedLab.StartAsync();
        var (lab, server) = (guarded.Lab, guarded.Server);
        await guarded.StartClientAsync();
        await lab.PartitionAsync(2, Cancellation);
        await guarded.WaitsAsync();

        await server.PrimacyAsync(0, "guard", "-D", server.DirectoryOf(1), "--release");

        await guarded.AssertGoesOnAsync();
        await lab.HealAsync(2, Cancellation);
        await LabPolling.UntilAsync(() =>
            Task.FromResult(Directory.GetFiles(server.DirectoryOf(1), "*guard-release") is [])
        );
        await lab.PartitionAsync(2, Cancellation);
        await guarded.WaitsAsync();
    }

    [Fact]
    public async Task StoppedStandby_CausesNoHold_AndASmartShutdownDoesNotWaitForTheGuard()
    {
        await using var guarded = await GuardedLab.StartAsync();
        var (lab, server) = (guarded.Lab, guarded.Server);
        await server.ShellAsync($"{server.Programs}/pg_ctl stop -m smart -w -D {server.DirectoryOf(1)}");
        await lab.StartAsync(1, Cancellation);
        await lab.StopAsync(2, Cancellation);

        await guarded.StartClientAsync();

        await guarded.AssertGoesOnAsync();
    }

    [Fact]
    public async Task CheckLogin_RoleOrMembersAreWrong_NamesTheRemedy()
    {
        await using var guarded = await GuardedLab.StartAsync();
        var (lab, server) = (guarded.Lab, guarded.Server);

        Assert.Contains("The login works", await CheckAsync(0, guarded.Members), StringComparison.Ordinal);
        Assert.Contains(
            "may not change synchronous_standby_names",
            await CheckAsync(1, $"{guarded.Members} user=shop"),
            StringComparison.Ordinal
        );
        var others = $"{guarded.Members} host=127.0.0.1 port={lab.Instances[1].Port}";
        Assert.Contains("add an address of this host", await CheckAsync(1, others), StringComparison.Ordinal);

        Task<string> CheckAsync(int expected, string members) =>
            server.PrimacyAsync(expected, "guard", "-D", server.DirectoryOf(1), members, "--watch", "--check-login");
    }

    /// <summary>Stops the old primary, and merges its commits on the new one.</summary>
    static async Task<string> MergeAsync(GuardedLab guarded)
    {
        var (lab, server) = (guarded.Lab, guarded.Server);
        await lab.StopAsync(1, Cancellation);
        var successor = $"host=127.0.0.1 port={lab.Instances[1].RealPort} user=postgres password={lab.Password}";
        await server.PrimacyAsync(0, "rescue", "-D", server.DirectoryOf(1), "--primary", successor, "--export", "lost");
        return await RecoverRun.MergeAsync(lab, 2, $"{lab.Directory}/lost");
    }
}
