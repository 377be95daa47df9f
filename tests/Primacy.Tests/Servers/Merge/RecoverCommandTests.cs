using System.Text;
using System.Text.Json;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Upgrades;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary><c>primacy recover</c> without a service, on the export of a real split.</summary>
public sealed class RecoverCommandTests : IAsyncLifetime
{
    const string Shop = """
        CREATE TABLE products (name text PRIMARY KEY, stock int);
        CREATE TABLE orders (id serial PRIMARY KEY, customer text UNIQUE, note text);
        CREATE TABLE invoices (order_id int REFERENCES orders);
        INSERT INTO products VALUES ('tea', 40)
        """;

    const string Answers = $"add products.stock\n{NewKeys}";
    const string Before = "35 bob";
    const string Merged = "33 ann bob";

    readonly TemporaryDirectory _home = new();
    MergeLab _lab = null!;
    Terminal _terminal = null!;

    string Export => _lab.FindFile("", "");

    string[] Target => ["--from", Export, "--primary", Address(Kept)];

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync());
        _terminal = new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = _lab.Servers.Lab.Password });
        await _lab.RunAsync(Lost, "postgres", "CREATE DATABASE store");
        await _lab.RunAsync(Lost, "store", Shop, "CHECKPOINT");
        await _lab.Servers.SplitAsync(Kept);
        await _lab.RunAsync(Lost, "store", Order("ann", 2));
        await _lab.RunAsync(Kept, "store", Order("bob", 5));
    }

    public async ValueTask DisposeAsync()
    {
        await _lab.DisposeAsync();
        _home.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Decisions_FromStandardInput_AreKeptOrApplied_ButNeverEmpty()
    {
        const string Decision = $"[store]\n{Answers}\n";
        await _lab.ExportAsync();

        Expect(await PipeAsync(Decision), 1, "add --yes to apply them");
        Expect(await PipeAsync("\n", "--yes"), 1, "standard input is empty");
        Expect(await RunAsync("--decisions", "-", "--yes"), 1, "standard input is a terminal");
        Assert.Equal(Before, await ReadShopAsync());
        Expect(await PipeAsync(Decision, "--yes"), 0);
        Assert.Equal(Merged, await ReadShopAsync());

        Expect(await PipeAsync(Decision, "--answers"), 0);
        Expect(await PipeAsync("", "--answers"), 1, "standard input is empty", "exec -i");
        Expect(await PipeAsync("plus products.stock", "--answers"), 1, "standard input, line 1");
        Expect(await RunAsync("--answers"), 0, "add products.stock");

        async Task<CliRun> PipeAsync(string input, params string[] options)
        {
            var result = await (input | new Command(TestedProgram.Path))
                .WithArguments(["recover", .. Target, "--decisions", "-", .. options])
                .WithEnvironmentVariables(variables =>
                    variables.Set("XDG_STATE_HOME", _home.Path).Set("PGPASSWORD", _lab.Servers.Lab.Password)
                )
                .WithValidation(CommandResultValidation.None)
                .ExecuteBufferedAsync(TestContext.Current.CancellationToken);
            return new(result.ExitCode, result.StandardOutput, result.StandardError);
        }
    }

    [Fact]
    public async Task Dialog_AsksOnce_AppliesOnlyAfterYes_AndCanBeUndone()
    {
        await _lab.ExportAsync();

        Expect(
            await _terminal.RecoverAsync(Target, "y", "", "", "y", "0", "s", "s"),
            3,
            "products.stock",
            "1 transaction is held back"
        );
        Expect(await _terminal.RecoverAsync(Target, [null]), 1, "stopped at a question");
        Expect(
            await _terminal.RecoverAsync(Target, "1-2y", "show", ""),
            1,
            "Apply 1 of 1",
            "ann",
            "Your decisions are not kept",
            "No rows were changed"
        );
        Assert.Equal(Before, await ReadShopAsync());
        Expect(await _terminal.RecoverAsync(Target, "1-2y", "y"), 0, "1 transaction is back", "--undo");
        Assert.Equal(Merged, await ReadShopAsync());
        Expect(await _terminal.RecoverAsync(Target), 0, "earlier decisions", "An earlier merge has applied 1");
        Expect(await _terminal.RecoverAsync([.. Target, "--undo"], "n"), 1, "Undo 1 of 1");
        Expect(await RunAsync("--undo", "--dry-run", "--yes"), 0, "would be undone");
        Assert.Equal(Merged, await ReadShopAsync());

        Expect(await _terminal.RecoverAsync([.. Target, "--undo"], "y"), 0, "1 transaction is undone");
        Expect(await RunAsync("--undo"), 2, "no merge");
        Expect(await RunAsync("--answers"), 0, "[store] add public.products.stock");
        Expect(await RunAsync("--forget", "products.stock"), 0);
        Expect(await RunAsync("--yes"), 3, "add public.products.stock");
        Assert.Equal(Before, await ReadShopAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Yes_TwoDatabases_AcceptsNoGuess_AndUndoSparesWhatWasBuiltOn()
    {
        await _lab.RunAsync(Lost, "postgres", "INSERT INTO t SELECT generate_series(1, 20000)");
        await _lab.ExportAsync();

        var partly = await RunAsync("--yes", "--output", "json");
        Expect(partly, 3, "\"line\": \"add public.products.stock\"");
        var json = JsonElement.Parse(partly.Out);
        Assert.Equal((1, 1), (json.GetProperty("applied").GetInt32(), json.GetProperty("held").GetInt32()));
        Assert.Equal(("20000", Before), (await CountAsync(), await ReadShopAsync()));
        Expect(await RunAsync("--yes", "--decisions", Decide($"[store]\r\nadd products.stock\r\n{NewKeys}\r\n")), 0);
        Assert.Equal(("20000", Merged), (await CountAsync(), await ReadShopAsync()));

        await _lab.RunAsync(Kept, "store", "INSERT INTO invoices SELECT id FROM orders WHERE customer = 'ann'");
        Expect(await RunAsync("--undo", "--yes"), 3, "invoices", "1 transaction is not undone");
        Assert.Equal(("0", Merged), (await CountAsync(), await ReadShopAsync()));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Confirmation_CoversOnlyWhatWasShown()
    {
        await _lab.RunAsync(Lost, "store", "INSERT INTO orders (customer, note) VALUES ('bob', 'a namesake')");
        await _lab.RunAsync(Kept, "store", "UPDATE products SET stock = 40");
        await _lab.ExportAsync();
        string[] merge = [.. Target, "--side", "node-1", "--decisions", Decide(Answers)];

        _terminal.Meanwhile = () => RenameAsync("bob", "rob");
        Expect(await _terminal.RecoverAsync(merge, "y", "n"), 1, "Apply 1 of 2", "Apply this", "No rows were changed");
        Assert.Equal("40 rob", await ReadShopAsync());

        await RenameAsync("rob", "bob");
        _terminal.Meanwhile = () => _lab.RunAsync(Kept, "store", "UPDATE products SET stock = 35");
        Expect(await _terminal.RecoverAsync(merge, "show", "y"), 3, "Rows that both sides changed");
        Assert.Equal(Merged, await ReadShopAsync());

        await RenameAsync("bob", "rob");
        Expect(await _terminal.RecoverAsync(merge, "y"), 0);
        _terminal.Meanwhile = () => _lab.UndoAsync("store");
        Expect(await _terminal.RecoverAsync([.. Target, "--undo"], "y"), 1, "the last merge has changed");
        Assert.Equal("33 ann rob", await ReadShopAsync());

        Task RenameAsync(string from, string to) =>
            _lab.RunAsync(Kept, "store", $"UPDATE orders SET customer = '{to}' WHERE customer = '{from}'");
    }

    [Fact]
    public async Task Script_CopiedAlone_NamesWhatItCannotApply()
    {
        await _lab.RunAsync(Lost, "store", "TRUNCATE invoices");
        await _lab.ExportAsync();
        File.Copy(_lab.FindExport("store"), _home["lost.sql"]);

        var run = await _terminal.RecoverAsync(["--from", _home["lost.sql"], "--primary", Address(Kept), "--yes"]);

        Expect(run, 3, "cannot be applied", "public.invoices");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Mistakes_NameTheirCause_AndChangeNothing()
    {
        await _lab.ExportAsync();
        var servers = _lab.Servers.Lab;
        string[] apply = ["--from", Export, "--side", "node-1", "--decisions", Decide(Answers)];
        var both = $"host=127.0.0.1,127.0.0.1 port={servers.Instances[0].RealPort},{servers.Instances[1].RealPort}";

        Expect(
            await CliRun.Of(["recover", .. apply, "--primary", $"{Address(Kept)} password={servers.Password}"]),
            1,
            "add --yes"
        );
        Expect(await ApplyAsync(Address(Lost)), 1, "already has these transactions");
        Expect(await ApplyAsync(both), 1, "are both primaries");
        Expect(await ApplyAsync($"{Address(Kept)} user=primacy"), 1, "primacy is not a superuser");
        Expect(await ApplyAsync(Address(Kept), "--dry-run", "--show"), 0, "would be applied", "ann");
        Expect(await ApplyAsync(Address(Kept), "--database", "stor"), 1, "only store");
        Expect(
            await RunAsync("--yes", "--decisions", Decide("[store]\nadd products.stok")),
            1,
            "line 2: products.stok"
        );
        Expect(await RunAsync("--yes", "--decisions", Decide("add products.stock", Encoding.Unicode)), 1, "UTF-16");
        var script = _lab.FindExport("store");
        var text = await File.ReadAllTextAsync(script, TestContext.Current.CancellationToken);
        await File.WriteAllTextAsync(script, text.Split("\tann")[0], TestContext.Current.CancellationToken);
        Expect(await ApplyAsync(Address(Kept)), 1, NameExport("node-1"));

        Assert.Equal(Before, await ReadShopAsync());

        Task<CliRun> ApplyAsync(string primary, params string[] more) =>
            _terminal.RecoverAsync([.. apply, "--yes", "--primary", primary, .. more]);
    }

    [Fact]
    public async Task LostDefinitions_AreNamed_AndAreNotASuccess()
    {
        await _lab.RunAsync(Lost, "postgres", "TRUNCATE t", "CREATE ROLE auditor");
        await _lab.RunAsync(Kept, "postgres", "CREATE ROLE survivor");
        await _lab.ExportAsync();

        var run = await RunAsync("--yes", "--decisions", Decide($"[store]\n{Answers}"));

        Expect(run, 3, "cannot be applied", "public.t", "auditor", "Rows that both sides changed");
        Assert.DoesNotContain("survivor", run.Out, StringComparison.Ordinal);
        Assert.Equal(Merged, await ReadShopAsync());
    }

    [Fact]
    public async Task WalFiles_OfACrashedServer_AreDecodedAndApplied()
    {
        var servers = _lab.Servers.Lab;
        await servers.KillAsync(Lost, TestContext.Current.CancellationToken);
        string[] options = ["--yes", "--primary", Address(Kept), "--decisions", Decide(Answers), "--from"];

        Expect(await _terminal.RecoverAsync([.. options, _home.Path]), 1, "no transactions to merge and no saved WAL");
        Expect(await _terminal.RecoverAsync([.. options, WalOf(Kept)]), 1, "no rows to merge");
        Expect(await _terminal.RecoverAsync([.. options, WalOf(Lost)]), 3, "may be incomplete", "is back");

        Assert.Equal(Merged, await ReadShopAsync());

        string WalOf(int server) => Path.Combine(servers.Instances[server - 1].DataDirectory, "pg_wal");
    }

    [Fact]
    public async Task ReleasedScript_Forged_RunsNoStatementAndWritesNoCatalog()
    {
        using var state = new TemporaryDirectory();
        new ReleaseSample("9a9e75f/merge").ExtractState(state);
        var script = Directory.GetFiles(state.Path, "merge.db0.sql", SearchOption.AllDirectories).Single();
        var text = await File.ReadAllTextAsync(script, TestContext.Current.CancellationToken);
        await _lab.RunAsync(Kept, "postgres", "CREATE DATABASE shop");
        await _lab.RunAsync(Kept, "shop", "CREATE TABLE orders AS SELECT 1");
        const string Columns = "ARRAY['objoid', 'classoid', 'objsubid', 'description']::name[]";
        const string Comment = $"""
            CALL stage('merge_rows_9', 'pg_description', 0, {Columns}, ARRAY['objoid']::name[]);
            COPY merge_rows_9 ("#row", "#group", "#change", objoid, classoid, objsubid, description) FROM STDIN;
            """;

        Expect(await ForgeAsync("DELETE FROM public.orders;"), 1, "does not describe rows: DELETE");
        Expect(await ForgeAsync($"{Comment}\n9\t0\ti\t1\t1\t0\tforged\n\\."), 3, "pg_description does not exist");

        Assert.Equal("orders(1)", await _lab.DumpAsync("shop"));
        Assert.Empty(await _lab.ListAsync(Kept, "shop", "SELECT FROM pg_description WHERE description = 'forged'"));

        Task<CliRun> ForgeAsync(string sql)
        {
            const string Place = "\nCALL check_target();";
            File.WriteAllText(script, text.Replace(Place, $"{Place}\n{sql}", StringComparison.Ordinal));
            string[] options = ["--yes", "--other-cluster", "--trust-functions"];
            return _terminal.RecoverAsync(["--from", script, "--primary", Address(Kept), .. options]);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task WalBesideAnExport_BringsLaterCommits_AndTheirHeldUndoDoesNotBlockAnEarlierOne()
    {
        await _lab.RunAsync(Lost, "store", "INSERT INTO orders (customer) VALUES ('cy')");
        await _lab.ExportAsync();
        string[] merge = ["--yes", "--side", "node-1", "--decisions", Decide(Answers)];
        Expect(await RunAsync(merge), 0, "2 transactions are back");
        await _lab.RunAsync(Lost, "store", Order("di", 1));
        await _lab.Servers.Lab.KillAsync(Lost, TestContext.Current.CancellationToken);
        var wal = Directory.CreateDirectory($"{Export}/wal").FullName;
        foreach (var file in Directory.GetFiles($"{_lab.Servers.Lab.Instances[Lost - 1].DataDirectory}/pg_wal"))
            File.Copy(file, Path.Combine(wal, Path.GetFileName(file)));

        Expect(await RunAsync(merge), 3, "1 transaction is back");
        Assert.Equal("32 ann bob cy di", await ReadShopAsync());

        await _lab.RunAsync(Kept, "store", "INSERT INTO invoices SELECT id FROM orders WHERE customer = 'di'");
        Expect(await RunAsync("--undo", "--yes"), 3, "--keep-last 1", "No rows were changed");
        Expect(await RunAsync("--undo", "--yes", "--keep-last", "1"), 3, "a later merge has continued");
        Assert.Equal("32 ann bob di", await ReadShopAsync());
        Expect(await RunAsync(merge), 3, "1 transaction is back");
        Assert.Equal("32 ann bob cy di", await ReadShopAsync());
    }

    static string Order(string customer, int amount) =>
        $"WITH sold AS (UPDATE products SET stock = stock - {amount}) "
        + $"INSERT INTO orders (customer) VALUES ('{customer}')";

    string Address(int server) => $"host=127.0.0.1 port={_lab.Servers.Lab.Instances[server - 1].RealPort}";

    string Decide(string decisions, Encoding? encoding = null)
    {
        var path = _home[Path.GetRandomFileName()];
        File.WriteAllText(path, decisions, encoding ?? Encoding.UTF8);
        return path;
    }

    Task<CliRun> RunAsync(params string[] options) => _terminal.RecoverAsync([.. Target, .. options]);

    Task<string> CountAsync() => _lab.RunAsync(Kept, "postgres", "SELECT count(*) FROM t");

    Task<string> ReadShopAsync() =>
        _lab.RunAsync(
            Kept,
            "store",
            "SELECT min(stock) || ' ' || string_agg(customer, ' ' ORDER BY customer) FROM products, orders"
        );
}
