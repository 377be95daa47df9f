using Npgsql;
using Primacy.Merge;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Rescues servers and tables that a standby's queries cannot read.</summary>
public sealed class RescueFallbackTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Patroni starts a former primary as a standby before it rewinds it.</summary>
    [Theory]
    [InlineData("ALTER TABLE orders ADD paid bool; LOCK fresh", 1)]
    [InlineData("SAVEPOINT s; INSERT INTO fresh VALUES (2); RELEASE s;", 80)]
    [Trait("Category", "Long")]
    public async Task Rescue_RanAsAStandbyWithAnOpenTransaction_ExportsAllAndLeavesItRewindable(string sql, int count)
    {
        await using var failover = await LossyFailover.StartAsync();
        var (server, instance) = (failover.Server, failover.Lab.Instances[0]);
        await failover.ShopAsync(1, "CREATE TABLE fresh AS SELECT 1 AS id, 'true'::jsonpath AS path");
        await using var open = new NpgsqlConnection(
            $"Host={instance.SocketDirectory};Port={instance.RealPort};Username=postgres;Database=shop;Pooling=false"
        );
        await open.OpenAsync(Cancellation);
        await WalEvidenceLab.RunAsync(open, $"BEGIN; {string.Concat(Enumerable.Repeat(sql, count))}");
        await server.SqlAsync(1, "CHECKPOINT");
        var control = $"{server.Programs}/pg_ctl -D node-1";
        await server.ShellAsync(
            $"{control} stop -m immediate; touch node-1/standby.signal log; {control} start -W -l log"
        );
        await LabPolling.UntilAsync(async () =>
            (await server.ShellAsync("cat log")).Contains("consistent recovery", StringComparison.Ordinal)
        );
        await server.ShellAsync($"{control} stop");

        await failover.RescueAsync(1, 0, "rows");

        await server.ShellAsync($"{server.Programs}/pg_rewind -n -D node-1 --source-server '{failover.Primary()}'");
        await failover.AssertMergesAsync("rows");
    }

    /// <summary>Only a query can read the new table, only the decoder the orders, and neither the cache.</summary>
    [Fact]
    public async Task Rescue_IndexCallsAFunctionOfAnotherRole_DecodesThatTable()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.ShopAsync(
            1,
            "CREATE TABLE fresh AS SELECT 'true'::jsonpath AS path",
            "CREATE FUNCTION f(n int) RETURNS int IMMUTABLE RETURN n",
            "ALTER FUNCTION f OWNER TO primacy",
            "CREATE INDEX ON orders (f(id))",
            "CREATE UNLOGGED TABLE cache AS SELECT 1"
        );
        await failover.Lab.StopAsync(1, Cancellation);

        var output = await failover.RescueAsync(1, 0, "rows");

        Assert.Contains("rows of unlogged tables", output, StringComparison.Ordinal);
        await failover.AssertMergesAsync("rows");
    }

    [Fact]
    public async Task Rescue_DecodedTableHasGotAColumn_ExportsItForEarlierAndLaterRows()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.ShopAsync(
            1,
            "CREATE FUNCTION f(n int) RETURNS int IMMUTABLE RETURN n",
            "ALTER FUNCTION f OWNER TO primacy",
            "CREATE INDEX ON orders (f(id))",
            "ALTER TABLE orders ADD unit text DEFAULT 'piece'",
            "INSERT INTO orders VALUES (4, 'later', 'box')"
        );
        await failover.Lab.StopAsync(1, Cancellation);

        await failover.RescueAsync(1, 0, "rows");

        var export = $"{failover.Lab.Directory}/rows/shop/{MergeLab.NameExport("loser")}";
        var rows = string.Join('\n', MergeStatements.ForMerge(export, new()).SelectMany(one => one.Data ?? []));
        Assert.Contains("3\tlost\tpiece", rows, StringComparison.Ordinal);
        Assert.Contains("4\tlater\tbox", rows, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rescue_ServerDoesNotStart_DecodesItsWalWithTheRoleForRewinds()
    {
        await using var failover = await LossyFailover.StartAsync();
        var server = failover.Server;
        await server.SqlAsync(
            2,
            $"CREATE ROLE rewinder LOGIN PASSWORD '{failover.Lab.Password}'",
            "GRANT EXECUTE ON FUNCTION pg_read_binary_file(text) TO rewinder"
        );
        await server.SqlAsync(1, "ALTER SYSTEM SET shared_preload_libraries = missing");
        await failover.Lab.KillAsync(1, Cancellation);

        await server.PrimacyAsync(
            0,
            ["rescue", "-D", "node-1", "--primary", failover.Primary("rewinder"), "--export", "rows"]
        );

        await failover.AssertMergesAsync("rows");
    }
}
