using System.Text.Json;
using Primacy.Merge;
using Primacy.Saving.Copies;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The list of lost transactions, and those that a person or a restore leaves out.</summary>
public sealed class RecoverChoiceTests : IAsyncLifetime
{
    const string Shop = """
        CREATE TABLE customers (id int PRIMARY KEY);
        CREATE TABLE "Orders" (id int PRIMARY KEY, note text);
        CREATE TABLE products (id int PRIMARY KEY, stock int);
        INSERT INTO customers SELECT generate_series(1, 5);
        INSERT INTO products VALUES (7, 40)
        """;

    /// <summary>The number of customers, the stock, and the orders.</summary>
    const string Content = """
        SELECT concat_ws(' ', (SELECT count(*) FROM customers), (SELECT stock FROM products),
                         (SELECT string_agg(id::text, ',' ORDER BY id) FROM "Orders"))
        """;

    readonly TemporaryDirectory _home = new();
    MergeLab _lab = null!;
    Terminal _terminal = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    WalEvidenceLab Servers => _lab.Servers;

    string[] Target =>
        [
            .. (string[])["--from", _lab.FindFile("", ""), "--side", "node-1"],
            .. (string[])["--primary", $"host=127.0.0.1 port={Servers.Lab.Instances[Kept - 1].RealPort}"],
        ];

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        _terminal = new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = Servers.Lab.Password });
        await Servers.RunAsync(Lost, Shop, "CHECKPOINT");
    }

    public async ValueTask DisposeAsync()
    {
        await _lab.DisposeAsync();
        _home.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Transactions_AreListed_AndThoseThatAreSkippedStayOut()
    {
        await Servers.SplitAsync(Kept);
        var first = await CommitAsync("""INSERT INTO "Orders" VALUES (1, E'=1+1;@SUM(A1)\n"é"')""");
        var second = await CommitAsync("""INSERT INTO "Orders" VALUES (2); UPDATE products SET stock = stock - 2""");
        var third = await CommitAsync("""INSERT INTO "Orders" VALUES (3); UPDATE products SET stock = stock - 1""");
        var deletion = await CommitAsync("DELETE FROM customers WHERE id > 2");
        await Servers.RunAsync(Kept, "UPDATE products SET stock = 35");
        await _lab.ExportAsync();

        var list = (await RunAsync("--dry-run", "--yes")).Out;
        Assert.Matches($@"{first} +[\d-]+ [\d:]+ +public.""Orders"" \+1 +ready", list);
        Assert.Matches($@"{second} [^a-z]*public.""Orders"" \+1, public.products ~1 +held back: .*stock", list);
        Assert.Matches($@"{deletion} [^a-z]*public.customers -3 +ready", list);
        var csv = (await RunAsync("--output", "csv")).Out;
        Assert.StartsWith("\uFEFFdatabase,transaction,committed_utc,state,", csv, StringComparison.Ordinal);
        const string Values = """{ "id" : "1", "note" : "=1+1\u003b@SUM(A1)\n\"é\"" }""";
        var quoted = Values.Replace("\"", "\"\"", StringComparison.Ordinal);
        Assert.Contains($"insert,,\"{quoted}\"", csv, StringComparison.Ordinal);
        Assert.Matches($$"""{{third}},[^,]*,held,.*,update,"{[^}]*"38"" }","{ ""id"" : ""7"", [^}]*"37"" }""", csv);
        Expect(await RunAsync("--yes", "--skip", "1"), 1, "no transaction 1");
        Assert.Equal("5 35", await Servers.QueryAsync(Kept, Content));

        Expect(await RunAsync("--yes", "--skip", $"{second}, {deletion}"), 3, "2 transactions are skipped");
        Expect(await RunAsync("--yes"), 3, "both sides changed public.products.stock");
        Expect(await RunAsync("--yes", "--skip", first), 1, "an earlier merge has applied");
        Expect(await _terminal.RecoverAsync([.. Target, "--skip", third], "y"), 0, "and skip 3?");
        await _lab.MergeAsync("postgres");
        Expect(await RunAsync("--undo", "--yes"), 0);
        Expect(await RunAsync("--yes"), 0, "3 transactions are skipped");
        Assert.Equal("5 35 1", await Servers.QueryAsync(Kept, Content));

        // A failover that loses the merge leaves the primary like this.
        await Servers.RunAsync(Kept, """DROP SCHEMA primacy_merge CASCADE; DELETE FROM "Orders" """);
        Expect(await RunAsync("--yes"), 0, "3 transactions are skipped");
        Assert.Equal("5 35 1", await Servers.QueryAsync(Kept, Content));

        const string Typed = "[Postgres]  # the shop\nAdd \"Products\".Stock;\nPlain orders.id, orders.note\n[shpo]";
        await File.WriteAllTextAsync(_home["typed"], Typed, Cancellation);
        var run = await RunAsync("--yes", "--skip", $"none,{deletion}", "--decisions", _home["typed"]);
        Expect(run, 0, "2 transactions are back", "[shpo] are not used");
        Assert.Equal("5 32 1,2,3", await Servers.QueryAsync(Kept, Content));
        Assert.Matches(
            $@"^\[postgres\]\sskip {deletion} at [\d.]+\s$",
            (await _terminal.RecoverAsync([.. Target[^2..], "--answers"])).Out
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Restore_IsMergedOnlyAfterAChoice_WhichClosesItsLoss()
    {
        await using var service = await ConfiguredRepairService.StartAsync(Servers.Lab, "mode: protect");
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        string[] orders = ["orders", "--url", $"{service.Address}", "--token-file", token];
        await FailoverRecordingTests.DetachAsync(Servers);
        await Servers.RunAsync(Lost, "SELECT pg_create_restore_point('safe')");
        var mistake = await CommitAsync("DELETE FROM customers");
        await CommitAsync("""INSERT INTO "Orders" VALUES (1)""");
        var last = await SplitRecorderTests.WriteSegmentsAsync(Servers, Lost, 1);
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        await RestoreAsync("safe");
        await service.NotifiedAsync("node-2 was restored to an earlier point");
        await service.PageShowsAsync("/api/v1/losses", "That left out");

        Expect(await _terminal.RecoverAsync([.. orders, "--yes"]), 3, "public.customers -5", "--skip ID");
        Assert.Equal("5 40", await Servers.QueryAsync(Kept, Content));
        var run = await _terminal.RecoverAsync(orders, "all", "", "y");
        Expect(run, 0, $"should be skipped? [{mistake}]", "1 transaction is skipped", "The alert is resolved");
        await service.NotifiedAsync("and skipped 1");
        Assert.Equal("5 40 1", await Servers.QueryAsync(Kept, Content));

        Expect(await _terminal.RecoverAsync([.. orders, "--undo", "--yes"]), 0);
        var again = await _terminal.RecoverAsync([.. orders, "--yes", "--output", "json"]);
        Assert.Equal((0, 1), (again.Exit, JsonElement.Parse(again.Out).GetProperty("skipped").GetInt32()));
        Assert.Equal("5 40 1", await Servers.QueryAsync(Kept, Content));
    }

    [Fact]
    public async Task Restore_ExportByQueries_AppliesNothingWithoutAChoice()
    {
        await FailoverRecordingTests.DetachAsync(Servers);
        await Servers.RunAsync(Lost, "SELECT pg_create_restore_point('safe')");
        await CommitAsync("DELETE FROM customers");
        await RestoreAsync("safe");
        await Servers.Lab.StartAsync(Lost, Cancellation);
        await _lab.ExportAsync();

        Assert.Contains("left out by a restore", await _lab.MergeAsync("postgres"), StringComparison.Ordinal);
        Assert.Equal("5 40", await Servers.QueryAsync(Kept, Content));
        await _lab.MergeAsync("postgres", options: "--skip none");
        Assert.Equal("0 40", await Servers.QueryAsync(Kept, Content));
    }

    [Fact]
    public async Task Restore_WithAnEarlyTarget_ListsTheMistakeAndProposesNothing()
    {
        await FailoverRecordingTests.DetachAsync(Servers);
        await Servers.RunAsync(Lost, "SELECT pg_create_restore_point('early')");
        var orders = Enumerable.Range(101, 60).ToList();
        await Servers.RunAsync(Lost, [.. orders.Select(id => $"""INSERT INTO "Orders" VALUES ({id})""")]);
        var mistake = await CommitAsync("DELETE FROM customers");
        await RestoreAsync("early");
        await Servers.Lab.StartAsync(Lost, Cancellation);
        await _lab.ExportAsync();

        var run = await _terminal.RecoverAsync(Target, "", "y", mistake, "y");

        Assert.Matches($@"deleted\) {mistake} [^a-z]*public.customers -5", run.Out);
        Assert.Equal($"5 40 {string.Join(',', orders)}", await Servers.QueryAsync(Kept, Content));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Restore_AConflictIsLeftOutInOneDatabase_StillAsksForTheMistakeInTheNext()
    {
        const string Stock = "UPDATE products SET stock = 30";
        await Servers.RunAsync(Lost, "CREATE DATABASE second");
        await _lab.RunAsync(Lost, "second", Shop);
        await FailoverRecordingTests.DetachAsync(Servers);
        await Servers.RunAsync(Lost, "SELECT pg_create_restore_point('safe')");
        var first = await CommitAsync("DELETE FROM customers");
        var second = await _lab.RunAsync(Lost, "second", "SELECT txid_current(); DELETE FROM customers");
        await Servers.RunAsync(Lost, """INSERT INTO "Orders" VALUES (1)""", "UPDATE products SET stock = 20");
        await RestoreAsync("safe");
        await Servers.RunAsync(Kept, Stock);
        await Servers.Lab.StartAsync(Lost, Cancellation);
        await _lab.ExportAsync();
        Expect(await RunAsync("--yes", "--database", "postgres", "--skip", first), 3, "both sides changed");

        var run = await _terminal.RecoverAsync(Target, second, "decide", "5", "y");

        Expect(run, 0, "should be skipped?");
        Assert.Equal("5 30 1", await Servers.QueryAsync(Kept, Content));
        Assert.Equal("5 40", await _lab.RunAsync(Kept, "second", Content));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task DryRun_ThatBecomesTheMerge_OverwritesNothingThatAClientHasChangedSince()
    {
        const string Order = """INSERT INTO public."Orders" DEFAULT VALUES""";
        const string Change = "UPDATE public.products SET stock = 30";
        (string Database, string Before, string Between, string Content)[] cases =
        [
            ("quiet", "SELECT", $"BEGIN; {Change}; ROLLBACK", "5 20 1"),
            ("written", "SELECT", Change, "5 30 1"),
            ("begun", $"BEGIN; {Change}", "COMMIT", "5 30 1"),
            ("drawn", "SELECT", $"BEGIN; {Order}; ROLLBACK", "5 20 1"),
        ];
        await Servers.RunAsync(Kept, "ALTER SYSTEM SET autovacuum = off");
        foreach (var one in cases)
        {
            await Servers.RunAsync(Lost, $"CREATE DATABASE {one.Database}");
            await _lab.RunAsync(
                Lost,
                one.Database,
                Shop,
                """ALTER TABLE "Orders" ALTER id ADD GENERATED BY DEFAULT AS IDENTITY"""
            );
        }
        await FailoverRecordingTests.DetachAsync(Servers);
        await Servers.RunAsync(Lost, "SELECT pg_create_restore_point('safe')");
        foreach (var one in cases)
            await _lab.RunAsync(Lost, one.Database, Order, "UPDATE products SET stock = 20");
        await RestoreAsync("safe");
        await Servers.Lab.StartAsync(Lost, Cancellation);
        await _lab.ExportAsync();
        var login = WalEvidenceLab.Settings(Servers.Lab, Kept) with { User = "postgres" };
        var options = new MergeOptions { Skips = new([], Replaces: true) };

        foreach (var (database, before, between, content) in cases)
        {
            var runner = new MergeRunner(login, () => Task.CompletedTask, _ => { }, TimeProvider.System, Cancellation);
            var script = new ExportedDatabase(_lab.FindExport(database), database);
            await using var client = await MergeSession.OpenAsync(
                login with
                {
                    Database = database,
                },
                TimeProvider.System,
                Cancellation
            );
            await client.RunAsync(new MergeStatement(before));
            // A later commit puts the client's open transaction into the list of the snapshot.
            await Servers.RunAsync(Kept, "SELECT txid_current()");
            Assert.Equal(2, (await runner.DryRunAsync(script, options, staysOpenFrom: TimeSpan.Zero)).Applied);
            await client.RunAsync(new MergeStatement(between));

            var result = await runner.ApplyAsync(script, options, _ => true);

            Assert.True(result.Committed, result.Error);
            Assert.Equal(content, await _lab.RunAsync(Kept, database, Content));
        }
    }

    /// <summary>The detached standby serves as the backup, and the WAL of the stopped primary as the archive.</summary>
    async Task RestoreAsync(string point)
    {
        await Servers.RunAsync(
            Kept,
            $"ALTER SYSTEM SET restore_command = 'cp {Servers.Lab.Instances[Lost - 1].DataDirectory}/pg_wal/%f %p'",
            $"ALTER SYSTEM SET recovery_target_name = '{point}'",
            "ALTER SYSTEM SET recovery_target_action = promote"
        );
        await Servers.Lab.StopAsync(Lost, Cancellation);
        await Servers.Lab.StopAsync(Kept, Cancellation);
        await Servers.Lab.StartAsync(Kept, Cancellation);
        await LabPolling.UntilAsync(async () =>
            await Servers.QueryAsync(Kept, "SELECT pg_is_in_recovery()::text") == "false"
        );
    }

    /// <summary>Returns the ID of the transaction.</summary>
    async Task<string> CommitAsync(string sql)
    {
        await using var session = await Servers.ConnectAsync(Lost);
        await using var command = new Npgsql.NpgsqlCommand($"SELECT txid_current()::text; {sql}", session);
        return Assert.IsType<string>(await command.ExecuteScalarAsync(Cancellation));
    }

    Task<CliRun> RunAsync(params string[] options) => _terminal.RecoverAsync([.. Target, .. options]);
}
