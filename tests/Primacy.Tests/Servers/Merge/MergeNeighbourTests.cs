using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Merge;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>Writers, logical consumers and other roles keep working during and after a merge.</summary>
public sealed class MergeNeighbourTests(MergeNeighbourTests.Split split) : IClassFixture<MergeNeighbourTests.Split>
{
    const string Orders = "CREATE TABLE orders (id serial PRIMARY KEY, who text)";
    const string Ann = "INSERT INTO orders (who) VALUES ('ann')";

    const string Payment =
        "UPDATE invoice SET status = 'paid', paid_at = now() WHERE name = 'c'; INSERT INTO log VALUES ('payment')";

    /// <summary>The transactions before the fork, on the loser and on the kept side, separated by "|".</summary>
    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Databases = new()
    {
        ["consumed"] = (
            $"{Orders}; CREATE TABLE notes (line text); CREATE PUBLICATION sales FOR TABLE orders",
            $"{Ann} | INSERT INTO notes VALUES ('private')",
            "SELECT"
        ),
        ["renamed"] = (
            $"{Orders}; CREATE ROLE typist LOGIN; GRANT SELECT ON orders TO typist; CREATE TABLE wages (id int)",
            Ann,
            "SELECT"
        ),
        ["overlapping"] = (
            """
            CREATE TABLE invoice (name text PRIMARY KEY, status text, paid_at timestamptz); CREATE TABLE log (line text);
            INSERT INTO invoice VALUES ('a'), ('b'), ('c')
            """,
            $"{Overdue("a")} | {Overdue("b")} | {Payment}",
            $"{Overdue("a")} | {Overdue("b")} | {Payment}"
        ),
        ["vacuumed"] = (
            $"{Orders}; INSERT INTO orders (who) SELECT 'old' FROM generate_series(1, 100000)",
            Ann,
            "SELECT"
        ),
        ["analyzed"] = (Orders, Ann, "SELECT"),
        ["granted"] = (
            $"""
            {Orders}; CREATE ROLE readers; GRANT SELECT ON orders TO readers; CREATE ROLE stranger LOGIN;
            CREATE ROLE lease LOGIN IN ROLE readers; CREATE TABLE secret (line text)
            """,
            Ann,
            "SELECT"
        ),
        ["hidden"] = (
            $"""
            {Orders}; CREATE TABLE salaries (id serial PRIMARY KEY); CREATE TABLE later (order_id int REFERENCES orders);
            CREATE ROLE clerk LOGIN; GRANT SELECT ON orders, orders_id_seq TO clerk
            """,
            $"{Ann}; INSERT INTO salaries DEFAULT VALUES | INSERT INTO later VALUES (1)",
            "INSERT INTO orders (who) VALUES ('bob'); INSERT INTO salaries DEFAULT VALUES"
        ),
        ["referred"] = (
            $"{Orders}; {Ann}; {Ann}; CREATE TABLE items (order_id int REFERENCES orders); CREATE TABLE notes (line text)",
            "DELETE FROM orders WHERE id = 1 | DELETE FROM orders WHERE id = 2 | INSERT INTO notes VALUES ('lost')",
            "SELECT"
        ),
        ["large"] = (
            $"""
            {Orders}; CREATE TABLE tags AS SELECT generate_series(1, 20000) AS post; CREATE INDEX ON tags (post);
            CREATE TABLE log AS SELECT -post AS order_id FROM tags; CREATE INDEX ON log (order_id);
            CREATE TABLE unindexed AS TABLE log; CREATE TABLE items (sale int REFERENCES orders);
            INSERT INTO items SELECT NULL FROM log; ANALYZE
            """,
            $"{Ann}; DELETE FROM tags WHERE post = 7",
            "SELECT"
        ),
        ["slow"] = (
            """
            CREATE FUNCTION accept() RETURNS bool LANGUAGE sql AS $$
                SELECT count(pg_sleep(600)) = 0 FROM pg_locks
                 WHERE pid = pg_backend_pid() AND relation = to_regclass('public.orders') AND mode = 'ExclusiveLock' $$;
            CREATE TABLE orders (id serial PRIMARY KEY, who text CHECK (accept()))
            """,
            Ann,
            "SELECT"
        ),
        ["pruned"] = (
            Orders,
            $"{Ann} | INSERT INTO orders (who) VALUES ('amy')",
            "INSERT INTO orders (who) VALUES ('bob')"
        ),
        ["original"] = (Orders, Ann, "SELECT"),
        ["paths"] = (
            $"{Orders}; CREATE TABLE files (path text); CREATE TABLE totals AS SELECT 1 AS id, 0 AS amount; "
                + "ALTER TABLE totals ADD PRIMARY KEY (id)",
            $"{Ann}; INSERT INTO files VALUES (concat(repeat('long/', 20), 'orders/1/a.pdf')) | UPDATE totals SET amount = 70",
            "INSERT INTO orders (who) VALUES ('bob'); UPDATE totals SET amount = 80"
        ),
    };

    MergeLab Lab => split.Lab;

    [Fact]
    public async Task Merge_LogicalSlot_SendsItNothingWithoutAnAnswerForThisLoss()
    {
        const string Database = "consumed";
        const string Sent = """
            SELECT count(*) FROM pg_logical_slot_peek_binary_changes('shop', NULL, NULL, 'proto_version', '1',
                   'publication_names', 'sales') WHERE get_byte(data, 0) = ascii('I')
            """;
        await Lab.RunAsync(Kept, Database, "SELECT pg_create_logical_replication_slot('shop', 'pgoutput')::text");

        var output = await Lab.MergeAsync(Database, "consumer shop at 0/1");

        Assert.Contains("the consumer of the logical slot shop", output, StringComparison.Ordinal);
        Assert.Equal(
            ("notes(private)", "0"),
            (await Lab.DumpAsync(Database), await Lab.RunAsync(Kept, Database, Sent))
        );
        Expect(await RecoverAsync(Database, [], "1", "y"), 0, "The logical slot shop sends changes of public.orders");
        Assert.Equal("1", await Lab.RunAsync(Kept, Database, Sent));
    }

    [Fact]
    public async Task Merge_RolesThatReadTables_CanReadItsListsAndBeDropped()
    {
        const string Database = "granted";
        const string Lock = "LOCK primacy_merge.keys, primacy_merge.transactions IN ACCESS SHARE MODE";
        const string Stranger = "SELECT has_table_privilege('stranger', 'primacy_merge.keys', 'SELECT')";

        await Lab.MergeAsync(Database);

        await Lab.RunAsync(
            Kept,
            Database,
            $"SET ROLE lease; {Lock}; TABLE primacy_merge.keys",
            "RESET ROLE; DROP ROLE lease"
        );
        Assert.Equal("f", await Lab.RunAsync(Kept, Database, Stranger));
        await Lab.RunAsync(Kept, Database, "CREATE ROLE backup LOGIN; GRANT SELECT ON orders TO backup");
        await Lab.MergeAsync(Database);
        await Lab.RunAsync(
            Kept,
            Database,
            $"SET ROLE backup; {Lock}",
            "RESET ROLE; REVOKE ALL ON orders FROM backup; DROP ROLE backup"
        );
    }

    [Fact]
    public async Task Merge_ListedTableWasRenamed_ShowsItsKeysToNoFurtherRole()
    {
        const string Database = "renamed";
        const string Count = "SELECT count(*) FROM primacy_merge.keys";
        await Lab.RunAsync(
            Kept,
            Database,
            """
            CREATE SCHEMA primacy_merge; CREATE TABLE primacy_merge.transactions (id int8, committed timestamptz);
            CREATE TABLE primacy_merge.keys (id int8, committed timestamptz, table_name text, column_name name, old int8, new int8);
            INSERT INTO primacy_merge.keys VALUES (3, now(), 'public.salaries', 'id', 8, 9)
            """
        );

        await Lab.MergeAsync(Database);

        Assert.Equal("1", await Lab.RunAsync(Kept, Database, Count));
        Assert.Equal("0", await Lab.RunAsync(Kept, Database, "SET ROLE typist", Count));
    }

    [Fact]
    public async Task Merge_RoleThatCannotReadATable_SeesNoneOfItsKeys_AndCanStillDump()
    {
        const string Database = "hidden";
        const string Keys =
            "SELECT string_agg(concat_ws(' ', table_name, old, new), ', ' ORDER BY table_name) FROM primacy_merge.keys";
        await Lab.RunAsync(Kept, Database, "ALTER TABLE later ADD CONSTRAINT holds_back CHECK (order_id < 0)");
        await Lab.RunAsync(
            Kept,
            Database,
            """
            CREATE SCHEMA primacy_merge; CREATE TABLE primacy_merge.transactions (id int8, committed timestamptz);
            CREATE TABLE primacy_merge.keys (id int8, committed timestamptz, table_name text, column_name name, old int8, new int8);
            INSERT INTO primacy_merge.keys VALUES (3, now(), 'public.later', 'order_id', 8, 9)
            """
        );

        await Lab.MergeAsync(Database, NewKeys);
        await Lab.RunAsync(Kept, Database, "ALTER TABLE later DROP CONSTRAINT holds_back");

        Assert.Equal("public.orders 1 2", await Lab.RunAsync(Kept, Database, "SET ROLE clerk", Keys));
        Assert.Equal(
            "public.later 8 9, public.orders 1 2, public.salaries 1 2",
            await Lab.RunAsync(Kept, Database, Keys)
        );
        await DumpAsync("--role=clerk", "--exclude-table=salaries*", "--exclude-table=later");
        var dump = await DumpAsync("--schema=primacy_merge");
        await Lab.RunAsync(Kept, Database, "REVOKE ALL ON orders, orders_id_seq FROM clerk; DROP ROLE clerk");
        Assert.Equal("1 done, 0 held", await Lab.UndoAsync(Database));
        Assert.Equal("public.later 8 9", await Lab.RunAsync(Kept, Database, Keys));

        // A dump lacks the new key of the order, so the row that refers to it must not follow the old one.
        await Lab.RunAsync(Kept, Database, "DROP SCHEMA primacy_merge CASCADE");
        await LabPsql.RunAsync(Lab.Servers.Lab, Kept, Database, dump, [], TestContext.Current.CancellationToken);
        Assert.Contains(
            "a dump has not kept its new keys",
            await Lab.MergeAsync(Database, NewKeys),
            StringComparison.Ordinal
        );

        dump = await DumpAsync("--schema=primacy_merge", "--schema-only");
        await Lab.RunAsync(Kept, Database, "DROP SCHEMA primacy_merge CASCADE");
        await LabPsql.RunAsync(Lab.Servers.Lab, Kept, Database, dump, [], TestContext.Current.CancellationToken);
        Assert.Contains(" carried", await Lab.MergeAsync(Database, NewKeys), StringComparison.Ordinal);

        async Task<string> DumpAsync(params string[] options)
        {
            var (lab, file) = (Lab.Servers.Lab, Lab.FindFile(Database, "dump.sql"));
            var server = LabPsql.ConnectionOf(lab.Instances[Kept - 1], Database);
            await CliWrap
                .Cli.Wrap(Path.Combine(lab.PostgresDirectory, "pg_dump"))
                .WithArguments([.. options, "--file", file, server])
                .ExecuteBufferedAsync(TestContext.Current.CancellationToken);
            return file;
        }
    }

    [Fact]
    public async Task Merge_ClientRefersToARemovedRowBeforeTheLocks_HoldsThatRemoval()
    {
        const string Database = "referred";
        const string Waiting = "SELECT FROM pg_locks WHERE relation = 'notes'::regclass AND NOT granted";
        await using var client = await Lab.Servers.ConnectAsync(Kept, Database);
        await WalEvidenceLab.RunAsync(client, "BEGIN; LOCK notes IN ROW EXCLUSIVE MODE");

        var merge = Lab.MergeAsync(Database);
        await Eventually.Holds(
            async () => await Lab.ListAsync(Kept, Database, Waiting) is not "",
            "the merge has searched"
        );
        await WalEvidenceLab.RunAsync(client, "INSERT INTO items VALUES (1); COMMIT");

        Assert.Contains("2 carried, 1 held back", await merge, StringComparison.Ordinal);
        Assert.Equal("orders(1,ann) items(1) notes(lost)", await Lab.DumpAsync(Database));
    }

    [Fact]
    public async Task MergeAndUndo_ReadIndexedTablesByIndex_AndOthersOnce()
    {
        const string Database = "large";
        const string Scans =
            "SELECT relname || ':' || seq_scan FROM pg_stat_xact_user_tables "
            + "WHERE relname IN ('tags', 'log', 'unindexed', 'items') ORDER BY 1";
        var merge = MergeStatements.ForMerge(Lab.FindExport(Database), new());

        Assert.Equal(
            "items:0\nlog:0\ntags:0\nunindexed:0\n1 done, 0 held",
            await Lab.SendAsync(Database, merge, new(), Scans)
        );
        Assert.Equal(
            "items:1\nlog:0\ntags:0\nunindexed:1\n1 done, 0 held",
            await Lab.SendAsync(Database, MergeStatements.ForUndo(new()), new(), Scans)
        );
    }

    [Fact]
    public async Task Merge_TakesMuchLongerUnderItsLocks_GivesWayToWriters()
    {
        const string Database = "slow";
        const string Sleeping = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'";

        var merge = Lab.TryMergeAsync(Database);
        await Eventually.Holds(
            async () => await Lab.ListAsync(Kept, Database, Sleeping) is not "",
            "the merge has its locks"
        );
        await Lab.RunAsync(Kept, Database, "INSERT INTO orders (who) VALUES ('bob')");

        Assert.Contains("gave way to the application", (await merge).Error, StringComparison.Ordinal);
        Assert.Equal("orders(1,bob)", await Lab.DumpAsync(Database));
    }

    [Fact]
    public async Task Prune_OldMergeOfAClosedLoss_DeletesItsRowsAndStillPreventsASecondMerge()
    {
        const string Database = "pruned";
        await Lab.RunAsync(Kept, Database, "ALTER TABLE orders ADD CONSTRAINT holds_amy CHECK (who <> 'amy')");
        await Lab.MergeAsync(Database, NewKeys);
        Expect(await RecoverAsync(Database, ["--prune", "0s"]), 0, "No merge of a closed loss");
        await Lab.RunAsync(Kept, Database, "ALTER TABLE orders DROP CONSTRAINT holds_amy");
        await Lab.MergeAsync(Database, NewKeys);
        var merged = await Lab.DumpAsync(Database);

        Expect(await RecoverAsync(Database, ["--prune", "30d"]), 0, "No merge of a closed loss");
        Expect(
            await RecoverAsync(Database, ["--prune", "0s"], "y"),
            0,
            "Deleted the rows in the undo logs of 2 merges"
        );

        Assert.Equal(
            "",
            await Lab.ListAsync(Kept, Database, "SELECT FROM primacy_merge.pruned_000001 AS j WHERE j::text ~ 'ann'")
        );
        Expect(await RecoverAsync(Database, ["--undo", "--yes"]), 2, "no merge");
        await Lab.RunAsync(Kept, Database, "TRUNCATE primacy_merge.transactions");
        Assert.Contains("2 carried by an earlier", await Lab.MergeAsync(Database, NewKeys), StringComparison.Ordinal);
        Assert.Equal(merged, await Lab.DumpAsync(Database));
    }

    [Fact]
    public async Task Undo_CopyOfAMergedDatabase_IsLeftAlone()
    {
        await Lab.MergeAsync("original");
        await Lab.RunAsync(Kept, "postgres", "CREATE DATABASE duplicate TEMPLATE original");

        var run = await RecoverAsync(null, ["--undo", "--dry-run"]);

        Expect(run, 0, "Database original: undoing", "duplicate is a copy");
        Assert.DoesNotContain("Database duplicate", run.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Questions_NumberInAPath_ShowItBeforeAndAfter_AndHowManyFollow()
    {
        var run = await RecoverAsync("paths", ["--dry-run"], "y", "", "s", "s", "s");

        Expect(run, 3, "(1 more question)", "orders/1/a.pdf becomes", "orders/2/a.pdf");
    }

    [Fact]
    public async Task Questions_SignsThatShareAColumn_AreAnsweredSeparately()
    {
        const string Database = "overlapping";

        var run = await RecoverAsync(Database, [], "none", "3", "y");

        Expect(run, 0, "2 transactions are back", "1 transaction is skipped");
        Assert.Equal("(a) (a) (b) (b) (payment)", await Lab.ListAsync(Kept, Database, "TABLE log"));
    }

    [Fact]
    public async Task Merge_DuringAnAutovacuum_GetsItsLocks()
    {
        const string Database = "vacuumed";
        const string Running = "SELECT FROM pg_stat_progress_vacuum WHERE relid = 'orders'::regclass";
        await Lab.RunAsync(
            Kept,
            Database,
            "ALTER TABLE orders SET (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)",
            "DELETE FROM orders",
            "ALTER SYSTEM SET autovacuum = on",
            "ALTER SYSTEM SET autovacuum_naptime = 1",
            "SELECT pg_reload_conf()"
        );
        await Eventually.Holds(async () => await Lab.ListAsync(Kept, Database, Running) is not "", "autovacuum runs");
        await Lab.RunAsync(Kept, Database, "ALTER SYSTEM RESET autovacuum_naptime", "SELECT pg_reload_conf()");

        Assert.Contains("1 carried, 0 held back", await Lab.MergeAsync(Database), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Merge_ForWhoseGrantAnAutovacuumWaits_GetsItsLocks()
    {
        const string Database = "analyzed";
        const string Lock = "CALL run_steps('lock_all');";
        // After a second, the worker has made its only check for a deadlock.
        const string Waiting = """
            SELECT FROM pg_locks JOIN pg_stat_activity USING (pid)
             WHERE datname = current_database() AND locktype = 'transactionid' AND NOT granted
               AND backend_type = 'autovacuum worker' AND query_start < now() - interval '2 s'
            """;
        await using var session = await Lab.OpenSessionAsync(Database);
        var statements = MergeStatements.ForMerge(Lab.FindExport(Database), new() { Decisions = NewKeys });
        await session.RunAsync(statements.Select(one => one with { Sql = one.Sql.Split(Lock)[0] }));
        await Lab.RunAsync(
            Kept,
            Database,
            "INSERT INTO orders (who) SELECT 'new' FROM generate_series(1, 500)",
            "ALTER SYSTEM SET autovacuum = on",
            "ALTER SYSTEM SET autovacuum_naptime = 1",
            "SELECT pg_reload_conf()"
        );
        await Eventually.Holds(async () => await Lab.ListAsync(Kept, Database, Waiting) is not "", "autovacuum waits");
        await Lab.RunAsync(Kept, Database, "ALTER SYSTEM RESET autovacuum_naptime", "SELECT pg_reload_conf()");

        await session.RunAsync(new MergeStatement(Lock));
        await session.RunAsync([new(MergeSql.Read("Run").Split(Lock)[1]), new(MergeStatements.End(new()))]);

        Assert.Equal("(ann)", await Lab.ListAsync(Kept, Database, "SELECT who FROM orders WHERE who = 'ann'"));
    }

    static string Overdue(string name) =>
        $"UPDATE invoice SET status = 'overdue' WHERE name = '{name}'; INSERT INTO log VALUES ('{name}')";

    /// <summary>No answer is kept, since the tests share their cluster.</summary>
    Task<Cli.CliRun> RecoverAsync(string? database, string[] options, params string[] answers)
    {
        var servers = Lab.Servers.Lab;
        var home = Directory.CreateDirectory(Lab.FindFile(Path.GetRandomFileName(), "", "home")).FullName;
        return new Terminal(new() { ["XDG_STATE_HOME"] = home, ["PGPASSWORD"] = servers.Password }).RecoverAsync(
            [
                "--from",
                Lab.FindFile("", ""),
                "--side",
                "node-1",
                "--primary",
                $"host=127.0.0.1 port={servers.Instances[Kept - 1].RealPort}",
                .. database is null ? [] : (string[])["--database", database],
                .. options,
            ],
            answers
        );
    }

    /// <summary>The servers after all databases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new MergeLab(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(Databases, "wal_level = logical");
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
