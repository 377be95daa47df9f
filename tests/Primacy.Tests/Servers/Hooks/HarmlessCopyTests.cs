using Primacy.Lab;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The hook in Bitnami's pods deletes an earlier copy only with proof that it has no lost commit.</summary>
public sealed class HarmlessCopyTests : IAsyncLifetime
{
    const string Order = "the first order";
    const string Insert = $"INSERT INTO orders VALUES ('{Order}')";

    LabCluster _lab = null!;

    RejoinedServer Server => new(_lab);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _lab = await RejoinedServer.StartLabAsync(instances: 3);
        File.Copy($"{Repository.Root}/deploy/rescue/keep-wal", $"{_lab.Directory}/keep-wal");
        // An automatic ANALYZE would commit after the fork.
        await Server.SqlAsync(1, "ALTER SYSTEM SET autovacuum = off", "SELECT pg_reload_conf()");
        await Server.SqlAsync(1, "CREATE TABLE orders (note text)");
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Theory]
    [InlineData("follows", false)]
    [InlineData("lags", true)]
    [InlineData("is down", true)]
    [InlineData("is promoted", true)]
    [InlineData("follows a clone", true)]
    [Trait("Category", "Long")]
    public async Task CopyOfARestart_IsDeleted_OnlyIfEveryStandbyHasPassedIt(string standby, bool stays)
    {
        var data = Server.DirectoryOf(1);
        if (standby is "lags")
            await _lab.DetachAsync(3, Cancellation);
        await Server.SqlAsync(1, Insert);
        await CrashAndRunHookAsync();
        await _lab.StartAsync(1, Cancellation);
        await Server.SqlAsync(1, "SELECT pg_switch_wal()", "CREATE TABLE later ()");
        await Server.WaitForTableAsync(2, "later");
        if (standby is not "lags")
            await Server.WaitForTableAsync(3, "later");
        await (
            standby switch
            {
                "is down" => _lab.KillAsync(3, Cancellation),
                "is promoted" => _lab.PromoteAsync(3, Cancellation),
                "follows a clone" => Server.ShellAsync($"touch {data}/PG_VERSION"),
                _ => Task.CompletedTask,
            }
        );
        // As a checkpoint would, without the lab's wal_keep_size.
        await Server.ShellAsync($"rm $(grep -rl '{Order}' {data}/pg_wal)");

        await CrashAndRunHookAsync();

        Assert.Equal(stays, RejoinedServer.Keeps($"{data}.rescue", Order));
    }

    [Theory]
    [InlineData("never", 1)]
    [InlineData("before the crash", 2)]
    [InlineData("after a restart", 2)]
    [Trait("Category", "Long")]
    public async Task CopyOfAFailover_IsDeletedForTheNext_OnlyIfNothingWasLost(string commits, int copies)
    {
        await _lab.KillAsync(3, Cancellation);
        await Server.PromoteAsync(2, 1);
        if (commits is "after a restart")
        {
            await CrashAndRunHookAsync();
            await _lab.StartAsync(1, Cancellation);
        }
        if (commits is not "never")
            await Server.SqlAsync(1, Insert);
        await CrashAndRunHookAsync();
        var rescue = $"{Server.DirectoryOf(1)}.rescue";
        Assert.Single(Directory.GetDirectories(rescue, "rescue-*"));
        await _lab.RejoinAsync(1, 2, cancellationToken: Cancellation);
        await Server.SqlAsync(2, "CREATE TABLE later ()");
        await Server.PromoteAsync(1, 2);

        await CrashAndRunHookAsync();

        Assert.Equal(copies, Directory.GetDirectories(rescue, "rescue-*").Length);
        Assert.Equal(commits is not "never", RejoinedServer.Keeps(rescue, Order));
    }

    /// <summary>On a busy machine, the script's time limits would leave it without proof.</summary>
    async Task CrashAndRunHookAsync()
    {
        await _lab.KillAsync(1, Cancellation);
        var members = string.Join(',', _lab.Instances.Select(one => $"{one.SocketDirectory}:{one.RealPort}"));
        await Server.ShellAsync(
            $"""
            export PGDATA={Server.DirectoryOf(1)} TMPDIR=$PWD PATH={Server.Programs}:$PATH
            export REPMGR_USERNAME=postgres REPMGR_PARTNER_NODES={members}
            script=$(sed 's/timeout [0-9] /timeout 60 /; s/^restart_seconds=.*/restart_seconds=120/' keep-wal)
            bash -c "$script" keep-wal run true
            """
        );
    }
}
