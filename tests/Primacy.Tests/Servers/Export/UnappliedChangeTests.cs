using System.Text.Json;
using Primacy.Losses;
using Primacy.Saving;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Export;

/// <summary>Every kind of export names the changes that no merge applies.</summary>
public sealed class UnappliedChangeTests
{
    const string Database = "postgres";

    const string Schema = """
        CREATE TYPE mood AS ENUM ('sad'); CREATE ROLE bob; CREATE ROLE carl;
        CREATE TABLE orders (id serial PRIMARY KEY, total int, old text); CREATE TABLE former (x int);
        CREATE TABLE dropped (id int PRIMARY KEY, note text DEFAULT ''); CREATE TABLE emptied AS SELECT 'a' AS x;
        CREATE TABLE maintained (id int PRIMARY KEY, note text); CREATE VIEW totals AS SELECT total FROM orders;
        CREATE FUNCTION price() RETURNS int LANGUAGE sql AS 'SELECT 1';
        CREATE TABLE indexed (id int PRIMARY KEY, parent int REFERENCES indexed); CREATE INDEX swapped ON indexed (id);
        CREATE MATERIALIZED VIEW plain AS SELECT random() AS x; CREATE SEQUENCE numbers;
        CREATE MATERIALIZED VIEW busy AS SELECT random() AS x; CREATE UNIQUE INDEX ON busy (x);
        SELECT lo_from_bytea(70001, 'a'), lo_from_bytea(70002, 'b')
        """;

    static readonly (string Statement, string? Listed)[] Changes =
    [
        ("ALTER TABLE orders ADD paid bool", "created column paid of public.orders"),
        ("ALTER TABLE orders DROP old", "dropped column old of public.orders"),
        ("ALTER TABLE orders ADD CONSTRAINT one UNIQUE (total)", "created constraint one of public.orders"),
        ("CREATE INDEX \"by\ntotal\" ON orders (total)", "created index public.by total"),
        ("ALTER TABLE former RENAME TO later", "renamed table public.former to public.later"),
        ("CREATE SCHEMA app", "created schema app"),
        ("CREATE TABLE app.fresh (id int PRIMARY KEY REFERENCES orders, note text)", "created table app.fresh"),
        ("DROP TABLE dropped", "dropped table public.dropped"),
        ("TRUNCATE emptied", "truncated table public.emptied"),
        ("TRUNCATE indexed", "truncated table public.indexed"),
        ("VACUUM FULL indexed", null),
        ("GRANT UPDATE ON t TO PUBLIC", "altered table public.t"),
        ("ALTER TYPE mood ADD VALUE 'fine'", "created label fine of public.mood"),
        ("ALTER FUNCTION price STABLE", "altered function public.price"),
        ("CREATE OR REPLACE VIEW totals AS SELECT 1 AS total", "altered rule _RETURN of public.totals"),
        ("CREATE EXTENSION citext", "created extension citext"),
        ("CREATE ROLE anna", "created role anna"),
        ("ALTER ROLE bob PASSWORD 'secret'", "altered role bob"),
        ("GRANT anna TO bob", "created membership of bob"),
        ("DROP ROLE carl", "dropped role carl"),
        ("SELECT lo_put(70001, 5000, 'c')", "wrote large object 70001"),
        ("SELECT lo_unlink(70002)", "dropped large object 70002"),
        ("SELECT lo_from_bytea(70003, 'd')", "created large object 70003"),
        ("REVOKE TEMP ON DATABASE postgres FROM PUBLIC", "altered the privileges on database postgres"),
        ("ALTER ROLE bob SET work_mem = '1MB'", "altered the setting work_mem of role bob"),
        ("ALTER SEQUENCE numbers RESTART 7", "altered sequence public.numbers"),
        ("REFRESH MATERIALIZED VIEW plain", "refreshed materialized view public.plain"),
        ("REFRESH MATERIALIZED VIEW CONCURRENTLY busy", "refreshed materialized view public.busy"),
        ("DROP INDEX swapped; CREATE INDEX swapped ON indexed (parent)", "replaced index public.swapped"),
        (
            "SELECT pg_logical_emit_message(true, 'outbox', 'paid')",
            "sent messages to logical consumers with pg_logical_emit_message"
        ),
        ("REINDEX TABLE CONCURRENTLY indexed", null),
        // A fence does this.
        ("ALTER DATABASE template1 ALLOW_CONNECTIONS false", null),
        ("ALTER ROLE bob IN DATABASE template1 SET application_name = 'primacy_fence'", null),
        ("VACUUM (FULL, ANALYZE) maintained", null),
        ("BEGIN; CREATE SCHEMA never; ROLLBACK", null),
        ("CREATE TEMPORARY TABLE scratch (id serial PRIMARY KEY, note text)", null),
    ];

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Export_OfServerAndOfRecording_ListsEachChangeOnce(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await lab.Servers.RunAsync(Lost, Schema);
        await lab.Servers.SplitAsync(Kept);
        await using var session = await lab.Servers.ConnectAsync(Lost);
        foreach (var (statement, _) in Changes)
            await WalEvidenceLab.RunAsync(session, statement);
        // These objects get the same OIDs as those of the other side.
        await lab.Servers.RunAsync(Kept, "CREATE TABLE other (id serial PRIMARY KEY, note text)");

        await AssertListedAsync(lab, [.. Changes.Select(change => change.Listed).OfType<string>()]);
    }

    [Fact]
    public async Task Export_OnlyARoleWasLost_HasAScriptThatNamesIt()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(Lost, "CREATE ROLE anna");

        await AssertListedAsync(lab, ["created role anna"]);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Export_OnlyOptionsAndNumbersWereLost_CountsThoseOfClientsAndMovesTheSequence()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.RunAsync(Lost, "template1", "CREATE SEQUENCE tickets");
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(
            Lost,
            "ALTER ROLE postgres SET work_mem = '1MB'",
            "ALTER DATABASE postgres CONNECTION LIMIT 90",
            "ALTER ROLE postgres IN DATABASE template0 SET application_name = 'primacy_fence'",
            "SELECT txid_current(), pg_logical_emit_message(false, 'heartbeat', '')"
        );

        await AssertListedAsync(lab, ["altered database postgres", "altered the setting work_mem of role postgres"]);
        Assert.Equal(2, (await lab.ExportAsync("counted")).Sides[0].Commits);

        await lab.RunAsync(Lost, "template1", "SELECT setval('tickets', 500)");
        await lab.RunAsync(Lost, Database, "INSERT INTO t VALUES (1)");
        await lab.ExportRecordingAsync(export: "decoded");
        // As after an export with a gap, the ledger has a count, but does not know all databases.
        var side = (await lab.ExportAsync("queried")).Sides[0];
        var loss = new Loss(side.Instance, new("kept"), null, side.Fork).Counted(side.Commits, isExact: true);

        Assert.False(await ClosesAsync(Database));
        Assert.True(await ClosesAsync("template1"));
        Assert.Equal("501", await lab.RunAsync(Kept, "template1", "SELECT nextval('tickets')"));

        async Task<bool> ClosesAsync(string database)
        {
            await lab.MergeAsync(database, export: "decoded");
            var primary = WalEvidenceLab.Settings(lab.Servers.Lab, Kept);
            var logs = await Task.WhenAll(
                from name in (string[])[Database, "template1"]
                select MergeHistory.ReadAsync(primary, name, side.Fork, null, TestContext.Current.CancellationToken)
            );
            return loss.WithMerges([.. logs.Select(log => log?.Fullest).OfType<LossMerge>()]).FindOutcome() is not null;
        }
    }

    [Fact]
    public async Task Rescue_OnlyATruncationWasLostInADatabase_NamesItInListAndScript()
    {
        await using var failover = await LossyFailover.StartAsync();
        await failover.Server.SqlAsync(1, "TRUNCATE information_schema.sql_parts");
        await failover.Lab.KillAsync(1, TestContext.Current.CancellationToken);

        var output = await failover.RescueAsync(1, 0, "rows");

        const string Change = "truncated table information_schema.sql_parts";
        Assert.Contains(Change, output, StringComparison.Ordinal);
        Assert.Matches(
            $@"\Aloser, database postgres: {Change} \(transaction \d+\)\n\z",
            await failover.Server.ShellAsync("cat rows/not-applied.txt")
        );
        var export = $"{failover.Lab.Directory}/rows/postgres/{NameExport("loser")}";
        var merge = await RecoverRun.MergeAsync(failover.Lab, 2, export);
        Assert.Contains(Change, merge, StringComparison.Ordinal);
        Assert.Contains("1 held back", merge, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Recover_SkipsATransaction_ListsOnlyTheChangesOfOthers()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        using var home = new TemporaryDirectory();
        var terminal = new Terminal(
            new() { ["XDG_STATE_HOME"] = home.Path, ["PGPASSWORD"] = lab.Servers.Lab.Password }
        );
        await lab.RunAsync(Lost, Database, "INSERT INTO t VALUES (1); CREATE TABLE notes (note text)");
        await lab.Servers.SplitAsync(Kept);
        var mistake = await lab.RunAsync(Lost, Database, "SELECT txid_current(); TRUNCATE t; DROP TABLE notes");
        // It is the last writer of that table's row in pg_class.
        var grant = await lab.RunAsync(Lost, Database, "SELECT txid_current(); GRANT SELECT ON t TO PUBLIC");
        await lab.RunAsync(Lost, Database, "INSERT INTO t VALUES (2)");
        await lab.ExportAsync();
        string[] options = [.. lab.ListRecoverOptions(Database), "--yes", "--skip"];

        var first = await terminal.RecoverAsync([.. options, mistake, "--output", "json"]);
        var second = await terminal.RecoverAsync([.. options, grant]);

        Terminal.Expect(first, 3);
        var listed = JsonElement.Parse(first.Out).GetProperty("copies")[0].GetProperty("notApplied").EnumerateArray();
        Assert.Equal(
            $"node-1, database postgres: altered table public.t (transaction {grant})",
            Assert.Single(listed).GetString()
        );
        Assert.DoesNotContain($"(transaction {mistake})", first.Out + first.Error, StringComparison.Ordinal);
        Terminal.Expect(second, 0);
        Assert.DoesNotContain("Repeat those", second.Out, StringComparison.Ordinal);
        Assert.Equal("(1) (2)", await lab.ListAsync(Kept, Database, "TABLE t"));
    }

    static async Task AssertListedAsync(MergeLab lab, string[] expected)
    {
        await lab.ExportAsync("live");
        await lab.ExportRecordingAsync();
        foreach (var export in (string[])["live", "rows"])
        {
            var listed = File.ReadLines(lab.FindFile(".", "not-applied.txt", export))
                .Where(line => line.StartsWith("node-1", StringComparison.Ordinal))
                .Select(line => line.Split(": ", 2)[1].Split(" (transaction ")[0]);
            Assert.Equal(expected.Order(StringComparer.Ordinal), listed);
            var output = await lab.MergeAsync(Database, export: export);
            Assert.All(expected, change => Assert.Contains(change, output, StringComparison.Ordinal));
            Assert.DoesNotContain("changed a table that was created", output, StringComparison.Ordinal);
        }
    }
}
