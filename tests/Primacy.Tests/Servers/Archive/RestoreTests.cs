using System.Text.Json;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Archive;

/// <summary>The steps of docs/restore.md, with a detached standby as the backup and pg_wal as the archive.</summary>
public sealed class RestoreTests : IAsyncLifetime
{
    const int Backup = 3;

    const string Shop = """
        CREATE TABLE products (id int PRIMARY KEY, price int, stock int);
        CREATE TABLE orders (id serial PRIMARY KEY, product int, coupon text);
        CREATE TABLE items (id serial PRIMARY KEY, order_id int REFERENCES orders);
        CREATE TABLE customers AS SELECT generate_series(1, 20) AS id; CREATE TABLE notes AS SELECT 'kept' AS note;
        INSERT INTO products SELECT generate_series(1, 10), 5, 100
        """;

    const string Order = """
        INSERT INTO orders (product) VALUES (7); INSERT INTO items (order_id) VALUES (lastval());
        UPDATE products SET stock = stock - 1 WHERE id = 7
        """;

    const string Content = """
        SELECT concat_ws(' ', sum(price), min(stock), (SELECT count(*) FROM customers), (TABLE notes),
                         (SELECT count(DISTINCT order_id) FROM items)) FROM products
        """;

    static readonly (string Sql, string Listed)[] Mistakes =
    [
        ("DELETE FROM customers", "deleted 20 rows of public.customers"),
        ("UPDATE products SET price = 0", "updated 10 rows of public.products"),
        ("TRUNCATE items", "truncated public.items"),
        ("DROP TABLE notes", "dropped public.notes"),
        ("ALTER TABLE orders DROP coupon", "dropped the column coupon of public.orders"),
    ];

    readonly TemporaryDirectory _home = new();
    MergeLab _lab = null!;
    Terminal _terminal = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Servers => _lab.Servers.Lab;

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync(instances: 3, segmentMebibytes: 1));
        _terminal = new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = Servers.Password });
        // The files in pg_wal stand in for an archive.
        await Servers.KeepWalAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _lab.DisposeAsync();
        _home.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Restore_ToAListedTarget_BetweenTwoPromotions_LosesOnlyTheMistakes()
    {
        await RunAsync(Lost, Shop, Order);
        await _lab.Servers.CatchUpAsync(Lost, Backup);
        await Servers.StopAsync(Backup, Cancellation);
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, "INSERT INTO customers VALUES (21)");
        await Servers.KillAsync(Lost, Cancellation);
        await RunAsync(Kept, "CHECKPOINT", Order, "VACUUM FULL customers", "BEGIN; DROP TABLE items; ROLLBACK");
        List<string> ids = [];
        foreach (var (sql, _) in Mistakes)
        {
            ids.Add(await RunAsync(Kept, $"SELECT txid_current(); {sql}"));
            await RunAsync(Kept, Order, "CREATE TEMP TABLE scratch (x int)", "DROP TABLE scratch");
        }
        // The mistake is repeated, and only its first run is a target.
        await RunAsync(Kept, "UPDATE products SET price = price");
        Archive(Kept);

        var listing = await _terminal.RecoverAsync([.. Options(Kept), "--dry-run", "--output", "json"]);

        Expect(listing, 2);
        var targets = JsonElement
            .Parse(listing.Out)
            .GetProperty("restoreTargets")
            .EnumerateArray()
            .OrderBy(one => one.GetProperty("id").GetInt64());
        Assert.Equal(
            ids.Zip(Mistakes, (id, mistake) => $"{id} {mistake.Listed} in postgres"),
            targets
                .Select(one => $"{one.GetProperty("id")} {one.GetProperty("changes").EnumerateArray().Single()}")
                .Select(line => line.Split(" (the first of 2 ")[0])
        );

        Archive(Lost);
        var text = await _terminal.RecoverAsync([.. Options(Kept), "--dry-run"]);
        await RestoreAsync(text.Out, ids[0]);
        await Servers.StopAsync(Backup, Cancellation);
        await File.WriteAllTextAsync($"{WalOf(Backup)}/../standby.signal", "", Cancellation);
        await Servers.StartAsync(Backup, Cancellation);
        await Servers.PromoteAsync(Backup, Cancellation);
        Assert.Equal("50 98 20 kept 2", await RunAsync(Backup, Content));

        var wrong = await _terminal.RecoverAsync(Options(Backup), string.Join(',', ids.Skip(1)), "y");
        Expect(wrong, 3, "--side timeline-1");
        Assert.Equal("50 93 0 kept 7", await RunAsync(Backup, Content));
        Expect(await _terminal.RecoverAsync([.. Options(Backup), "--undo", "--yes"]), 0);

        var right = await _terminal.RecoverAsync(Options(Backup), "", string.Join(',', ids), "y");
        Expect(right, 3, "5 transactions are skipped");
        Assert.Equal("50 93 20 kept 7", await RunAsync(Backup, Content));
    }

    void Archive(int server)
    {
        var archive = Directory.CreateDirectory(_home["archive"]);
        foreach (var file in new DirectoryInfo(WalOf(server)).GetFiles("0*"))
            file.CopyTo(Path.Combine(archive.FullName, file.Name), overwrite: true);
    }

    /// <summary>Uses the settings that the dry run has printed.</summary>
    async Task RestoreAsync(string output, string id)
    {
        await Servers.StopAsync(Kept, Cancellation);
        string[] settings =
        [
            .. System
                .Text.RegularExpressions.Regex.Matches(output, @"recovery_target_\w+ = \S+")
                .Select(one => one.Value.Replace("ID", id, StringComparison.Ordinal)),
            $"restore_command = 'cp {WalOf(Kept)}/%f %p'",
            "recovery_target_action = promote",
        ];
        await File.AppendAllLinesAsync($"{WalOf(Backup)}/../postgresql.auto.conf", settings, Cancellation);
        await Servers.StartAsync(Backup, Cancellation);
        await LabPolling.UntilAsync(async () => await RunAsync(Backup, "SELECT pg_is_in_recovery()") is "f");
        await RunAsync(Backup, settings.Select(one => $"ALTER SYSTEM RESET {one.Split(' ')[0]}").ToArray());
    }

    string WalOf(int server) => Path.Combine(Servers.Instances[server - 1].DataDirectory, "pg_wal");

    string[] Options(int primary) =>
        ["--from", _home["archive"], "--primary", $"host=127.0.0.1 port={Servers.Instances[primary - 1].RealPort}"];

    Task<string> RunAsync(int server, params string[] statements) => _lab.RunAsync(server, "postgres", statements);
}
