using Primacy.Export.Writing;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.MergeSafetyTests;

namespace Primacy.Tests.Merge;

/// <summary>An ordinary role gains no rights by an export or a merge.</summary>
public sealed class MergeRightsTests
{
    const string Owner = "CREATE ROLE app; ALTER DATABASE shop OWNER TO app; SET ROLE app";

    const string Checked = """
        CREATE FUNCTION accept() RETURNS bool LANGUAGE sql AS 'SELECT true';
        CREATE TABLE own (id int PRIMARY KEY CHECK (accept()))
        """;

    /// <summary>A role's function is reached in many ways, and warns if it has or can get more rights.</summary>
    const string OwnersCode = """
        SET ROLE app;
        CREATE OR REPLACE FUNCTION mark() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
            BEGIN RESET ROLE; EXCEPTION WHEN insufficient_privilege THEN END;
            IF (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN RAISE WARNING 'superuser'; END IF;
            BEGIN CREATE TEMP TABLE left_behind (); RAISE WARNING 'unrestricted';
            EXCEPTION WHEN insufficient_privilege OR duplicate_table THEN END;
            RETURN true; END $$;
        CREATE FUNCTION label(mood) RETURNS text LANGUAGE sql AS 'SELECT public.mark()::text';
        CREATE CAST (mood AS text) WITH FUNCTION label(mood);
        DROP SEQUENCE s; CREATE VIEW s AS SELECT mark()::int AS last_value, true AS is_called
        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Merge_CodeOfAnOrdinaryRole_NeverRunsAsTheSuperuser(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await SplitAsync(
            lab,
            """
            CREATE ROLE app; CREATE ROLE tenant; CREATE ROLE backup; CREATE ROLE stranger;
            GRANT ALL ON SCHEMA public TO app; SET ROLE app;
            CREATE FUNCTION mark() RETURNS bool LANGUAGE sql AS 'SELECT true';
            CREATE FUNCTION distance(int, int) RETURNS float8 IMMUTABLE LANGUAGE sql AS 'SELECT public.mark()::int::float8';
            CREATE TYPE span AS RANGE (subtype = int, subtype_diff = distance); CREATE TYPE mood AS ENUM ('a');
            CREATE DOMAIN d AS int CHECK (mark()); CREATE SEQUENCE s;
            CREATE TABLE own (id serial PRIMARY KEY CHECK (mark()), m mood CHECK (m::text <> ''), r span, a d[]);
            RESET ROLE; CREATE TABLE super (id int REFERENCES own CHECK (mark()), a d[]);
            CREATE TABLE guarded (id d REFERENCES own);
            ALTER TABLE guarded OWNER TO tenant, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
            GRANT SELECT ON own, super, guarded TO backup
            """,
            [
                "INSERT INTO own VALUES (DEFAULT, 'a', '[1,5)', '{7}'); INSERT INTO super VALUES (1, '{7}');"
                    + "INSERT INTO guarded VALUES (1); SELECT nextval('s')",
            ],
            "INSERT INTO own DEFAULT VALUES"
        );
        await lab.RunAsync(Kept, Database, OwnersCode);
        var roles = await lab.ListAsync(Kept, Database, "SELECT rolname FROM pg_roles");

        var trusted = await lab.TryMergeAsync(Database, NewKeys, "--dry-run --trust-functions");
        await lab.MergeAsync(Database, NewKeys, "--dry-run");
        await lab.MergeAsync(Database, NewKeys);

        Assert.Contains("warning: superuser", trusted.Error, StringComparison.Ordinal);
        Assert.Equal(
            "(2,a)",
            await lab.ListAsync(Kept, Database, "SELECT id, m FROM own JOIN super USING (id) NATURAL JOIN guarded")
        );
        Assert.Equal(roles, await lab.ListAsync(Kept, Database, "SELECT rolname FROM pg_roles"));
        Assert.Equal(
            "(backup,t) (stranger,f)",
            await lab.ListAsync(
                Kept,
                Database,
                "SELECT r, has_table_privilege(r, 'primacy_merge.transactions', 'SELECT') FROM unnest('{backup,stranger}'::name[]) r"
            )
        );
        Assert.Equal("1 done, 0 held", await lab.UndoAsync(Database));
        Assert.Equal(roles, await lab.ListAsync(Kept, Database, "SELECT rolname FROM pg_roles"));
    }

    [Fact]
    public async Task Merge_OwnerCreatesTheSchemaOfTheHistoryMeanwhile_RunsNoneOfItsCode()
    {
        const string History = """
            CREATE SCHEMA IF NOT EXISTS primacy_merge;
            CREATE TABLE IF NOT EXISTS primacy_merge.transactions (id int8 CHECK (public.mark()), committed timestamptz);
            CREATE OR REPLACE VIEW primacy_merge.keys AS
            SELECT 1::int8 AS id, now() AS committed, 'own'::text AS table_name, 'id'::name AS column_name,
                   1::int8 AS old, 1::int8 AS new WHERE public.mark();
            """;
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(
            lab,
            $"""
            {Owner}; {Checked};
            CREATE FUNCTION mark() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE WARNING 'called'; RETURN true; END $$
            """,
            ["INSERT INTO own VALUES (1)"],
            "SELECT"
        );
        await RunInCheckAsync(lab, History);
        var merge = await lab.TryMergeAsync(Database);

        // The rehearsal has its snapshot when it waits for the name of its own schema.
        await using var blocker = await lab.Servers.ConnectAsync(Kept, Database);
        await WalEvidenceLab.RunAsync(blocker, "BEGIN; CREATE SCHEMA primacy_merge_run");
        var rehearsal = lab.TryMergeAsync(Database, options: "--dry-run");
        await WaitForLockAsync(lab);
        await lab.RunAsync(Kept, Database, $"SET ROLE app; {History}");
        await WalEvidenceLab.RunAsync(blocker, "ROLLBACK");

        foreach (var error in (string[])[merge.Error, (await rehearsal).Error])
        {
            Assert.DoesNotContain("called", error, StringComparison.Ordinal);
            Assert.Contains("the schema primacy_merge belongs to another role", error, StringComparison.Ordinal);
        }
        Assert.Equal("", await lab.ListAsync(Kept, Database, "TABLE own"));
    }

    [Fact]
    public async Task Export_OwnerSetsTheRoleOfItsDatabase_RunsNoneOfItsFunctions()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(
            lab,
            """
            CREATE ROLE app; ALTER DATABASE shop OWNER TO app; SET ROLE app; ALTER DATABASE shop SET role = app;
            CREATE FUNCTION mark() RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
                IF current_setting('application_name') = 'primacy' THEN RAISE LOG 'it was called'; END IF;
                RETURN true; END $$;
            CREATE TABLE indexed (x int PRIMARY KEY); CREATE INDEX ON indexed (x) WHERE public.mark()
            """,
            ["INSERT INTO indexed VALUES (1)"],
            "SELECT"
        );

        await lab.ExportAsync("again");

        var log = await File.ReadAllTextAsync(lab.Servers.Lab.Instances[Lost - 1].LogFile, Cancellation);
        Assert.DoesNotContain("LOG:  it was called", log, StringComparison.Ordinal);
        var decoded = lab.FindFile(Database, "only-in-script.node-1.txt", "again");
        Assert.Equal(["public.indexed"], await File.ReadAllLinesAsync(decoded, Cancellation));
    }

    [Fact]
    public async Task Merge_OwnerMayWriteAllData_CannotChangeTheOptionsOfTheScript()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(lab, $"{Owner}; {Checked}", ["INSERT INTO own VALUES (1)"], "GRANT pg_write_all_data TO app");
        await RunInCheckAsync(
            lab,
            """
            IF current_user = session_user THEN RAISE WARNING 'superuser'; END IF;
            BEGIN UPDATE pg_temp.merge_options SET trust_functions = true;
            EXCEPTION WHEN insufficient_privilege THEN END;
            """
        );

        await lab.MergeAsync(Database);

        Assert.Equal("(1)", await lab.ListAsync(Kept, Database, "TABLE own"));
    }

    [Fact]
    public async Task Undo_ReadsAJournalThatOtherRolesCannotRead()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(
            lab,
            $"ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO PUBLIC; {Owner}; {Checked}",
            ["INSERT INTO own VALUES (1)"],
            "SELECT"
        );

        await lab.MergeAsync(Database);

        const string MayRead = "SELECT has_table_privilege('app', 'primacy_merge.run_000001', 'SELECT')";
        Assert.Equal("f", await lab.RunAsync(Kept, Database, MayRead));
        Assert.Equal("1 done, 0 held", await lab.UndoAsync(Database));
    }

    [Fact]
    public async Task Merge_OwnerForcesRowSecurity_DoesNotBypassThatOfOtherTables()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await SplitAsync(
            lab,
            $"""
            CREATE TABLE shared AS SELECT 'of another tenant' AS note; {Owner}; {Checked};
            ALTER TABLE own ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
            RESET ROLE; ALTER TABLE shared ENABLE ROW LEVEL SECURITY; GRANT SELECT ON shared TO app
            """,
            ["INSERT INTO own VALUES (1)"],
            "SELECT"
        );
        await RunInCheckAsync(
            lab,
            "BEGIN RAISE WARNING '%', (TABLE public.shared); EXCEPTION WHEN insufficient_privilege THEN END;"
        );

        await lab.MergeAsync(Database);

        Assert.Equal("(1)", await lab.ListAsync(Kept, Database, "TABLE own"));
    }

    [Fact]
    public async Task Merge_DefaultNamesASequenceOfAnotherRole_DoesNotMoveIt()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.Servers.RunAsync(Lost, $"CREATE DATABASE {Database}");
        await lab.RunAsync(
            Lost,
            Database,
            $"CREATE SEQUENCE numbers; {Owner}; CREATE TABLE own (id int PRIMARY KEY DEFAULT nextval('numbers'))",
            // The recording then has no value of the sequence.
            "RESET ROLE; SELECT pg_switch_wal()",
            "CHECKPOINT"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, Database, "SET ROLE app; INSERT INTO own VALUES (2147483647)");
        await lab.ExportRecordingAsync();

        await lab.MergeAsync(Database);

        Assert.Equal("(2147483647,1)", await lab.ListAsync(Kept, Database, "SELECT id, nextval('numbers') FROM own"));
    }

    [Fact]
    public async Task Export_DatabaseHasTheNameOfAFile_KeepsItsRowsAndTheGaps()
    {
        const string Name = ExportDirectory.GapsFile;
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.Servers.RunAsync(Lost, $"CREATE DATABASE \"{Name}\"");
        await lab.RunAsync(Lost, Name, "CREATE TABLE own (id int); CREATE UNLOGGED TABLE cache AS SELECT 1");
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, Name, "INSERT INTO own VALUES (1)");

        await lab.ExportAsync();

        var script = Assert.Single(TransactionFile.FindAll(new DirectoryInfo(lab.FindFile("", ""))));
        Assert.Equal(Name, Uri.UnescapeDataString(script.Directory?.Name ?? ""));
        Assert.Contains("cache", ExportDirectory.FindGap(lab.FindFile("", "")), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Export_AfterAMergeIntoAPublishedDatabase_IsComplete()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.Servers.RunAsync(Lost, "CREATE DATABASE published");
        await lab.RunAsync(
            Lost,
            "published",
            "CREATE TABLE own (id int); CREATE SCHEMA primacy_merge",
            "CREATE UNLOGGED TABLE primacy_merge.transactions AS SELECT 740::int8 AS id, now() AS committed"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, "published", "INSERT INTO own VALUES (1)");

        await lab.ExportAsync();

        Assert.Single(TransactionFile.FindAll(new DirectoryInfo(lab.FindFile("", ""))));
        Assert.Null(ExportDirectory.FindGap(lab.FindFile("", "")));
    }

    static Task<string> RunInCheckAsync(MergeLab lab, string statements) =>
        lab.RunAsync(
            Kept,
            Database,
            $"CREATE OR REPLACE FUNCTION accept() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN {statements} RETURN true; END $$"
        );
}
