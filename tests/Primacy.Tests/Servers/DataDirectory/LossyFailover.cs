using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>A lab whose first server has orders that the second one lacked at its promotion.</summary>
sealed class LossyFailover(LabCluster lab) : IAsyncDisposable
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public LabCluster Lab => lab;

    public RejoinedServer Server { get; } = new(lab);

    public static async Task<LossyFailover> StartAsync(int instances = 2, int? major = null)
    {
        var failover = new LossyFailover(await RejoinedServer.StartLabAsync(instances, major));
        try
        {
            await failover.FailOverAsync();
            return failover;
        }
        catch
        {
            await failover.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns a connection string of the promoted server.</summary>
    public string Primary(string user = LabCluster.SuperuserRole) =>
        $"host=127.0.0.1 port={lab.Instances[1].RealPort} user={user} password={lab.Password} dbname=postgres sslmode=disable";

    public Task<string> ShopAsync(int number, params string[] statements) =>
        Server.ShellAsync($"{Server.Psql(number, statements)} -d shop");

    public Task ServeClientAsync() => ShopAsync(2, "INSERT INTO orders VALUES (9, 'kept')");

    public Task<string> RescueAsync(int number, int expected, string export, params string[] options) =>
        Server.PrimacyAsync(
            expected,
            ["rescue", "-D", Server.DirectoryOf(number), "--primary", Primary(), "--export", export, .. options]
        );

    public Task<string> GuardAsync(int number, int expected, params string[] options) =>
        Server.PrimacyAsync(
            expected,
            ["guard", "-D", Server.DirectoryOf(number), Primary(), "--timeout", "1m", .. options]
        );

    /// <summary>Has the promoted server remove the WAL of the fork, as it does by default within minutes.</summary>
    public async Task RecycleWalAsync()
    {
        await Server.SqlAsync(2, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()");
        var first = await lab.QueryScalarAsync<string>(2, "SELECT pg_walfile_name(pg_current_wal_lsn())", Cancellation);
        await LabPolling.UntilAsync(async () =>
        {
            await Server.SqlAsync(2, "SELECT pg_switch_wal()", "CHECKPOINT");
            return !File.Exists($"{Server.DirectoryOf(2)}/pg_wal/{first}");
        });
    }

    /// <summary>Runs the stand-in for pg_rewind on the first server. The output ends with its exit code.</summary>
    public async Task<string> RewindAsync(string variables, string user = LabCluster.SuperuserRole, string options = "")
    {
        var script = await File.ReadAllTextAsync($"{Repository.Root}/deploy/rescue/pg_rewind", Cancellation);
        await Server.ShellAsync("mkdir -p hooks");
        ServerAccount.Choose().WriteFile($"{lab.Directory}/hooks/wrap", script);
        return await Server.ShellAsync(
            $"""
            ln -sf {TestedProgram.Path} primacy
            set +e
            PATH=$PWD:$PATH {variables} sh hooks/wrap -D {Server.DirectoryOf(1)} --source-server '{Primary(
                user
            )}' -N {options} 2>&1
            echo "exit code $?"
            """
        );
    }

    /// <summary>Merges the only export below a directory, and checks that every lost commit is back.</summary>
    public async Task AssertMergesAsync(string directory)
    {
        var exports = Directory.GetFiles(
            Path.Combine(lab.Directory, directory),
            MergeLab.NameExport("loser"),
            SearchOption.AllDirectories
        );
        var export = Assert.Single(exports, path => Path.GetFileName(Path.GetDirectoryName(path)) is "shop");
        await RecoverRun.MergeAsync(lab, 2, export);
        Assert.Equal("1|paid\n3|lost\n", await ShopAsync(2, "SELECT * FROM orders WHERE id < 9 ORDER BY id"));
    }

    public ValueTask DisposeAsync() => lab.DisposeAsync();

    async Task FailOverAsync()
    {
        await Server.SqlAsync(1, "CREATE DATABASE shop");
        await ShopAsync(
            1,
            "CREATE TABLE orders (id int PRIMARY KEY, note text)",
            "INSERT INTO orders VALUES (1, 'open'), (2, 'open')",
            // The test then ends in the segment of the fork, unless it switches again.
            "SELECT pg_switch_wal()",
            "CHECKPOINT"
        );
        await Server.WaitForReplayAsync(2, 1);
        await Server.SqlAsync(2, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()");
        await LabPolling.UntilAsync(() =>
            lab.QueryScalarAsync<bool>(2, "SELECT count(*) = 0 FROM pg_stat_wal_receiver", Cancellation)
        );
        await ShopAsync(
            1,
            "UPDATE orders SET note = 'paid' WHERE id = 1",
            "DELETE FROM orders WHERE id = 2",
            "INSERT INTO orders VALUES (3, 'lost')"
        );
        await lab.PromoteAsync(2, Cancellation);
        await Server.SqlAsync(2, "CHECKPOINT");
    }
}
