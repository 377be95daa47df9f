using Primacy.Export.Writing;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>A failover loses a deployment, with the work around it. The old primary has the expected rows.</summary>
public sealed class LostMigrationTests
{
    const string Plain = "plain *.*";
    const string Applied = "--definitions-applied";
    const string Decoded = "decoded";
    const string Queried = "queried";

    /// <summary>Its migrations are repeated before the export, and its catalogs have left their first files.</summary>
    const string Early = "early";

    static readonly string[] Databases = [Decoded, Queried, Early];

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Merge_AroundLostMigrations_AppliesEarlierRowsAtOnceAndAllAfterTheirRepetition(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        // No service saves the lost WAL, so it is read from pg_wal.
        await lab.Servers.Lab.KeepWalAsync();
        foreach (var database in Databases)
        {
            await lab.Servers.RunAsync(Lost, $"CREATE DATABASE {database}");
            await lab.RunAsync(Lost, database, LostMigrationCases.All.Keys.Select(name => $"CREATE SCHEMA {name}"));
            await RunAllAsync(lab, Lost, database, one => [one.Fork]);
        }
        await lab.RunAsync(Lost, Queried, "VACUUM FULL pg_class, pg_attribute");
        await lab.RunAsync(Lost, Early, "VACUUM FULL pg_class, pg_attribute, pg_type", "CHECKPOINT");
        await lab.Servers.SplitAsync(Kept);
        foreach (var database in Databases)
            await RunAllAsync(lab, Lost, database, one => one.Transactions);
        await RunAllAsync(lab, Kept, Early, one => one.Repeated);

        Assert.Equal("", string.Join('\n', await lab.ExportRecordingAsync(export: Decoded)));
        await lab.ExportAsync(Queried);

        foreach (var database in Databases)
        {
            var export = database is Queried ? Queried : Decoded;
            if (database is not Early)
            {
                var first = await lab.MergeAsync(database, Plain, export: export);
                var expected = LostMigrationCases.All.Select(one => $"{one.Key}: {one.Value.AtOnce}");
                AssertSame(expected, await DumpAsync(lab, Kept, database), $"{database}, at once\n{first}");
                await RunAllAsync(lab, Kept, database, one => one.Repeated);
            }
            // These migrations leave no record, so their rows look like other work that both sides have done.
            var answers = $"{Plain}\nindependent own_rows.t backfilled.t.verified";
            var output = await lab.MergeAsync(database, answers, Applied, export);
            AssertSame(
                await DumpAsync(lab, Lost, database),
                await DumpAsync(lab, Kept, database),
                $"{database}\n{output}"
            );
            Assert.True(output.Contains(" 0 held back", StringComparison.Ordinal), output);
            Assert.Equal("t", await lab.RunAsync(Kept, database, "SELECT nextval('new_tables.u_id_seq') > 3"));
        }
    }

    [Fact]
    public async Task Merge_MigrationIsSkippedOrRepeatedDifferently_WritesNoWrongRow()
    {
        const string Database = "postgres";
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        string[] tables = ["mistaken", "unemptied", "undropped", "scaled", "shifted"];
        await lab.RunAsync(
            Lost,
            Database,
            tables.Select(name => $"CREATE TABLE {name} (id int PRIMARY KEY, n int); INSERT INTO {name} VALUES (1, 1)")
        );
        await lab.RunAsync(Lost, Database, "CREATE TABLE roles (id serial PRIMARY KEY, name text)");
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Kept, Database, "SELECT setval('roles_id_seq', 49)");
        var mistake = await lab.RunAsync(Lost, Database, "SELECT txid_current(); TRUNCATE mistaken");
        string[] repeated =
        [
            "ALTER TABLE scaled ALTER n TYPE int8 USING n * 100",
            "ALTER TABLE shifted ALTER id TYPE int8 USING id + 1",
            "CREATE INDEX ON roles (name); INSERT INTO roles (name) VALUES ('a')",
        ];
        await lab.RunAsync(
            Lost,
            Database,
            [
                "INSERT INTO mistaken VALUES (2, 2)",
                "TRUNCATE unemptied",
                "INSERT INTO unemptied VALUES (2, 2)",
                "ALTER TABLE undropped DROP n",
                "UPDATE undropped SET id = 2",
                "UPDATE scaled SET n = 2",
                "INSERT INTO shifted VALUES (5, 5)",
                "CREATE TABLE seeded AS SELECT 1",
                .. repeated,
            ]
        );
        await lab.RunAsync(Kept, Database, ["CREATE TABLE seeded AS SELECT 2", .. repeated]);
        await lab.ExportRecordingAsync();
        var before = await lab.DumpAsync(Database);

        await lab.MergeAsync(Database, $"{Plain}\nadd scaled.n", $"{Applied} --skip {mistake}");

        Assert.Equal(
            "mistaken(1,1) mistaken(2,2) unemptied(1,1) undropped(1,1) scaled(1,100) shifted(2,1) "
                + "roles(50,a) seeded(2)",
            await lab.DumpAsync(Database)
        );
        await lab.UndoAsync(Database);
        Assert.Equal(before, await lab.DumpAsync(Database));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_RemovalIsSkippedOrRepetitionIsUncertain_AppliesOrHoldsEachRow()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.SplitDatabasesAsync(
            UncertainMigrationCases.All.ToDictionary(one => one.Key, one => (one.Value.Fork, "SELECT", one.Value.Kept))
        );
        var options = UncertainMigrationCases.All.ToDictionary(one => one.Key, _ => Applied);
        foreach (var (database, one) in UncertainMigrationCases.All)
        foreach (var transaction in one.Lost.Split(" | "))
        {
            var id = await lab.RunAsync(Lost, database, $"SELECT txid_current(); {transaction.TrimStart('-')}");
            if (transaction[0] == '-')
                options[database] += $" --skip {id}";
        }
        await lab.ExportAsync();

        List<string> faults = [];
        foreach (var (database, one) in UncertainMigrationCases.All)
        {
            var result = await lab.TryMergeAsync(database, $"{Plain}\n{NewKeys}\n{one.Decisions}", options[database]);
            var output = result.Exit is 1 ? "" : result.Text;
            var rows = await lab.ListAsync(Kept, database, one.Query);
            var hasUnwanted = one.Unwanted is { } text && output.Contains(text, StringComparison.Ordinal);
            if (rows != one.Rows || hasUnwanted || !output.Contains(one.Output, StringComparison.Ordinal))
                faults.Add($"{database}: {rows}\n{result.Error}{output}");
        }
        Assert.True(faults is [], string.Join('\n', faults));
    }

    [Fact]
    public async Task Merge_BeforeTheRepetition_HoldsTheSeedsOfARecordedMigration_AndNamesOthersAfterwards()
    {
        const string Database = "postgres";
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.RunAsync(Lost, Database, "CREATE TABLE roles (name text)", "CREATE TABLE schema_migrations (v int)");
        await lab.Servers.SplitAsync(Kept);
        string[] migration =
        [
            "CREATE INDEX ON roles (name)",
            "INSERT INTO roles VALUES ('recorded')",
            "INSERT INTO schema_migrations VALUES (1)",
            "INSERT INTO roles VALUES ('other')",
        ];
        await lab.RunAsync(Lost, Database, migration);
        await lab.ExportRecordingAsync();

        await lab.MergeAsync(Database, Plain);
        await lab.RunAsync(Kept, Database, migration);
        var output = await lab.MergeAsync(Database, Plain, Applied);

        Assert.Equal("(other) (other) (recorded)", await lab.ListAsync(Kept, Database, "TABLE roles"));
        Assert.Contains("public.roles has got equal rows since", output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_MigrationUpdatesRows_ChangesEachRowOnceOrNamesIt()
    {
        const string Fork =
            "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 5); "
            + "CREATE TABLE schema_migrations (v int PRIMARY KEY); CREATE TABLE seeds (x int)";
        const string Update = "UPDATE t SET n = n * 100";
        const string Record = "INSERT INTO schema_migrations VALUES (9)";
        const string Migrated = "(1,500) (2,700) (3,900)";
        const string Seeding = $"{Update}; {Record}; INSERT INTO seeds VALUES (8)";
        Dictionary<string, string> migrations = new()
        {
            ["in_steps"] = $"CREATE INDEX CONCURRENTLY ON t (n) | {Update} | {Record}",
            ["at_once"] = $"CREATE INDEX ON t (n); {Update}; {Record}",
            ["other_tool"] =
                "CREATE INDEX ON t (n) | INSERT INTO pgmigrations VALUES (1) | "
                + $"{Update} | INSERT INTO pgmigrations VALUES (2)",
            ["redone"] = Seeding,
            ["unrelated"] = Seeding,
        };
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        await lab.SplitDatabasesAsync(
            migrations.ToDictionary(
                one => one.Key,
                one =>
                    (
                        $"{Fork}; CREATE TABLE pgmigrations (v int PRIMARY KEY)",
                        $"INSERT INTO t VALUES (2, 7) | {one.Value} | INSERT INTO t VALUES (3, 900)",
                        "SELECT"
                    )
            )
        );
        await lab.ExportRecordingAsync();

        const string Step = "kept t.n\nindependent t.n";
        // The records of an unknown tool wait as repeated work.
        (string, string, int)[] repetitions = [("other_tool", Step, 2), ("in_steps", Step, 0), ("at_once", "", 0)];
        foreach (var (database, decision, held) in repetitions)
        {
            await lab.MergeAsync(database, Plain);
            Assert.Equal("(1,5)", await lab.ListAsync(Kept, database, "TABLE t"));
            await lab.RunAsync(Kept, database, migrations[database].Split('|'));
            var output = await lab.MergeAsync(database, $"{Plain}\n{decision}", Applied);
            Assert.True(output.Contains($" {held} held back", StringComparison.Ordinal), output);
            Assert.Equal(Migrated, await lab.ListAsync(Kept, database, "TABLE t"));
        }
        foreach (var (answer, rows) in new[] { ("redone", "(1,500) (2,7) (3,900)"), ("unrelated", Migrated) })
        {
            await lab.RunAsync(Kept, answer, Seeding);
            await lab.MergeAsync(answer, Plain);
            var commit = TransactionFile.ReadCommits(lab.FindExport(answer)).ElementAt(1);
            var (id, time) = (commit.Split(' ')[0], commit.Split(' ', 2)[1]);
            var at = await lab.RunAsync(Kept, answer, $"SELECT to_char('{time}'::timestamp, 'YYYYMMDDHH24MISS.US')");
            var further = answer is "redone" ? "interim t t.*" : $"distinct {id} at {at}";
            var output = await lab.MergeAsync(answer, $"{Plain}\nkept t.n\n{further}\n{answer} {id} at {at}");
            Assert.Equal(rows, await lab.ListAsync(Kept, answer, "TABLE t"));
            Assert.Equal(rows != Migrated, output.Contains("may have missed", StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task Export_PrimaryHasReplacedAColumnBeforeTheDecoding_NamesItsTable()
    {
        const string Database = "postgres";
        string[] tables = ["plain", "renamed", "alike", "dropped"];
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.RunAsync(Lost, Database, ForEach("CREATE TABLE {0} (id int PRIMARY KEY, n int)"));
        await lab.RunAsync(Lost, Database, ForEach("INSERT INTO {0} VALUES (1, 1)"));
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, Database, ForEach("UPDATE {0} SET n = 7"));
        await lab.RunAsync(Lost, Database, "ALTER TABLE renamed RENAME id TO key", Replace("alike"));
        await lab.RunAsync(Kept, Database, [.. tables[..3].Select(Replace), "ALTER TABLE dropped DROP n"]);

        var gaps = string.Join('\n', await lab.ExportRecordingAsync());

        Assert.Equal(tables[..2], tables.Where(name => gaps.Contains($"public.{name} ", StringComparison.Ordinal)));

        IEnumerable<string> ForEach(string sql) =>
            tables.Select(name => sql.Replace("{0}", name, StringComparison.Ordinal));

        static string Replace(string table) =>
            $"ALTER TABLE {table} ADD cents int; UPDATE {table} SET cents = n * 100; " + $"ALTER TABLE {table} DROP n";
    }

    [Fact]
    public async Task Export_RowSecurityHidesTheRowsFromQueries_DecodesThem()
    {
        const string Database = "postgres";
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync())
        {
            ExportingRole = LabCluster.MonitorRole,
        };
        await lab.RunAsync(Lost, Database, Create("old"), "INSERT INTO old VALUES (1), (2)");
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(
            Lost,
            Database,
            "UPDATE old SET x = 3 WHERE x = 2",
            Create("new"),
            "INSERT INTO new VALUES (4)"
        );
        await lab.ExportAsync();
        await lab.RunAsync(Kept, Database, Create("new"));

        await lab.MergeAsync(Database, Plain);

        Assert.Equal("old(1) old(3) new(4)", await lab.DumpAsync(Database));

        static string Create(string table) =>
            $"CREATE TABLE {table} (x int); ALTER TABLE {table} ENABLE ROW LEVEL SECURITY; "
            + $"GRANT SELECT ON {table} TO PUBLIC";
    }

    static Task<string> RunAllAsync(
        MergeLab lab,
        int server,
        string database,
        Func<LostMigration, IEnumerable<string>> select
    ) =>
        lab.RunAsync(
            server,
            database,
            LostMigrationCases.All.SelectMany(one => select(one.Value).Prepend($"SET search_path = {one.Key}"))
        );

    static void AssertSame(IEnumerable<string> expected, string[] actual, string context)
    {
        var wanted = expected.ToHashSet();
        Assert.True(
            wanted.SetEquals(actual),
            string.Join('\n', ["expected", .. wanted.Except(actual), "found", .. actual.Except(wanted), context])
        );
    }

    /// <summary>Returns a line for each schema. Long rows are hashed. A migration has its own ID and time.</summary>
    static async Task<string[]> DumpAsync(MergeLab lab, int server, string database)
    {
        var dump = await lab.RunAsync(
            server,
            database,
            """
            CREATE FUNCTION pg_temp.rows_of(rel regclass) RETURNS SETOF text LANGUAGE plpgsql AS $$
            BEGIN RETURN QUERY EXECUTE format('SELECT ROW(t.*)::text FROM ONLY %s AS t', rel); END $$
            """,
            """
            SELECT string_agg(line, E'\n') FROM (
                SELECT nspname || ': ' || string_agg(relname || shown, ' ' ORDER BY relname, r COLLATE "C") AS line
                  FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = relnamespace, pg_temp.rows_of(c.oid) AS r,
                       regexp_replace(CASE WHEN length(r) > 200 THEN md5(r) ELSE r END, '\d+,(.*),"\d{4}-.*"', '\1')
                       AS shown
                 WHERE relkind = 'r' AND c.oid >= 16384 AND nspname <> 'primacy_merge' GROUP BY nspname) AS schemas
            """
        );
        return dump.Split('\n');
    }
}
