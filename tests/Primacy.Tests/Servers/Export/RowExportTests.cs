using System.Runtime.Versioning;
using System.Text.Json;
using Npgsql;
using Primacy.Export;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Export;

/// <summary>Exports the changed rows of real servers, and repeats them on the other side.</summary>
[UnsupportedOSPlatform("windows")]
public sealed class RowExportTests
{
    const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    static readonly string[] Tables = ["odd", "a b\"c\n;--", "no_key"];

    static readonly string Quoted = Quote(Tables[1]);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Export_AppliedToBothSides_MakesThemEqual(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(
            1,
            "CREATE TABLE odd (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, t text, j json, b bytea, f float8, n numeric, "
                + "at timestamptz, p point, a text[], x bool, double_id int GENERATED ALWAYS AS (id * 2) STORED)",
            $"CREATE TABLE {Quoted} (\"k'ey\" text PRIMARY KEY, \"v\\\" char(5))",
            "CREATE TABLE no_key (x int, y text)",
            "CREATE TABLE child () INHERITS (no_key)",
            "INSERT INTO child SELECT generate_series(1, 10), 'child'",
            "INSERT INTO odd (t, j, b, f, n, at, p, a, x) SELECT 'row ' || n, '{\"a\": 1}', '\\x00ff', 0.1, 1.50, now(), "
                + "'(1,2)', ARRAY['a,b', NULL], true FROM generate_series(1, 40) AS n",
            $"INSERT INTO {Quoted} SELECT n, 'v' FROM generate_series(1, 20) AS n",
            "INSERT INTO no_key SELECT 1, 'same' FROM generate_series(1, 10)"
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(
            1,
            "UPDATE odd SET t = E'it''s \\\\ a \\n\\\\! test; -- ', f = 'NaN', n = 'NaN', x = NULL WHERE id BETWEEN 1 AND 5",
            "DELETE FROM odd WHERE id BETWEEN 6 AND 8",
            "INSERT INTO odd (id, t) OVERRIDING SYSTEM VALUE VALUES (1001, 'from 1'), (5000, 'clash 1')",
            $"UPDATE {Quoted} SET \"k'ey\" = 'it''s ' || \"k'ey\" WHERE \"k'ey\" IN ('3', '4')",
            "DELETE FROM ONLY no_key WHERE ctid IN ('(0,1)', '(0,2)')",
            "UPDATE odd SET t = 'conflict 1' WHERE id = 40"
        );
        await servers.RunAsync(
            2,
            "UPDATE odd SET j = NULL, b = '\\x01', p = '(3,4)', a = '{}' WHERE id BETWEEN 11 AND 15",
            "INSERT INTO odd (id, t) OVERRIDING SYSTEM VALUE VALUES (2001, 'from 2'), (5000, 'clash 2')",
            "UPDATE ONLY no_key SET y = 'changed' WHERE ctid = '(0,5)'",
            "DELETE FROM odd WHERE id = 40"
        );
        using var temporary = new TemporaryDirectory();

        var (_, files) = await ExportAsync(servers, temporary);

        Assert.All(files, file => Assert.Equal(OwnerOnly, File.GetUnixFileMode(file)));
        Assert.Equal(OwnerOnly | UnixFileMode.UserExecute, File.GetUnixFileMode(temporary["rows"]));
        var lines = files
            .Where(file => file.EndsWith(".jsonl", StringComparison.Ordinal))
            .SelectMany(File.ReadAllLines);
        Assert.All(lines, line => JsonDocument.Parse(line).Dispose());
        var conflicts = await File.ReadAllLinesAsync(
            Assert.Single(files, file => file.EndsWith("public.odd.conflicts.jsonl", StringComparison.Ordinal)),
            Cancellation
        );
        Assert.Equal(2, conflicts.Length);
        Assert.Contains("\"t\":\"conflict 1\"", conflicts[0], StringComparison.Ordinal);
        Assert.Contains("\"node-2\":null", conflicts[0], StringComparison.Ordinal);
        Assert.Contains("clash 2", conflicts[1], StringComparison.Ordinal);

        await AssertChangesMakeEqualAsync(servers, temporary, "odd", "id=40", "id=5000");
        foreach (var table in Tables[1..])
            await AssertChangesMakeEqualAsync(servers, temporary, table);
    }

    /// <summary>All changes are made on one side, so that the other one must be equal afterwards.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Export_OwnTypesAndReusedKeys_IsAppliedCompletely(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        // Not every build of PostgreSQL supports xml. Its output drops this declaration, and a cast keeps it.
        var build = await servers.QueryAsync(1, "SELECT setting FROM pg_config WHERE name = 'CONFIGURE'");
        var document = build.Contains("--with-libxml", StringComparison.Ordinal)
            ? "'<?xml version=\"1.0\" encoding=\"UTF-8\"?><a/>'"
            : "NULL";
        await servers.RunAsync(
            1,
            "CREATE TYPE mood AS ENUM ('sad', 'fine')",
            "CREATE TYPE pair AS (a int, b json)",
            "CREATE DOMAIN own_mood AS mood",
            "CREATE DOMAIN own_json AS json",
            "CREATE DOMAIN flag AS bool",
            "CREATE TABLE typed (id int PRIMARY KEY, x int, m mood, om own_mood, oj own_json, f flag, p pair, "
                + "ps pair[], path jsonpath, r regclass, ip inet, c char(5), bits bit(3), span int4range, b box, doc xml)",
            "INSERT INTO typed SELECT n, 0, 'sad', 'fine', '{\"a\": 1}', true, ROW(1, '[]')::pair, "
                + "ARRAY[ROW(2, '1')::pair], '$.a', 't', '10.0.0.1', 'ab', '101', '[1,2)', '(1,1),(0,0)', "
                + $"{document} "
                + "FROM generate_series(1, 4) AS n",
            "UPDATE typed SET p = CASE id WHEN 2 THEN ROW(NULL, NULL)::pair END WHERE id IN (2, 3)",
            "CREATE TABLE reused (id int PRIMARY KEY, v text)",
            "INSERT INTO reused VALUES (1, 'deleted'), (2, 'moved'), (3, 'deleted'), (4, 'moved')",
            "CREATE EXTENSION citext",
            "CREATE TABLE alike (e citext, n numeric, v tsvector)",
            "INSERT INTO alike VALUES ('Anna', 1, ''), ('anna', 1.0, ''), ('anna', 1, NULL), ('anna', 1, '')",
            "CREATE TABLE loose_key AS SELECT 'Anna'::citext AS e, 1.0 AS n; ALTER TABLE loose_key ADD PRIMARY KEY (e, n)",
            "CREATE TABLE deferred (x int UNIQUE DEFERRABLE)",
            "CREATE TABLE ruled (x int); CREATE RULE ignored AS ON UPDATE TO ruled DO ALSO NOTIFY ruled",
            "CREATE TABLE no_columns ()",
            "INSERT INTO no_columns DEFAULT VALUES",
            "CREATE TABLE former_name AS SELECT 1 AS x",
            "CREATE TABLE vacuumed WITH (fillfactor = 50) AS SELECT generate_series(1, 2000) AS x",
            "VACUUM vacuumed",
            $"GRANT SELECT ON pg_largeobject TO {LabCluster.MonitorRole}"
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(
            1,
            "UPDATE typed SET x = 1",
            "DELETE FROM typed WHERE id = 4",
            "DELETE FROM reused WHERE id IN (1, 3)",
            "INSERT INTO reused VALUES (1, 'new')",
            "UPDATE reused SET id = 3 WHERE id = 4",
            "UPDATE reused SET id = 20 WHERE id = 2",
            "INSERT INTO reused VALUES (2, 'new')",
            "DELETE FROM alike WHERE ctid = '(0,4)'",
            "UPDATE loose_key SET e = 'anna'",
            "INSERT INTO deferred VALUES (1); INSERT INTO ruled VALUES (1)",
            "DELETE FROM no_columns",
            "INSERT INTO no_columns SELECT FROM generate_series(1, 2)",
            "DELETE FROM vacuumed WHERE x = 1000",
            "UPDATE vacuumed SET x = 0 WHERE x = 1500",
            "UPDATE former_name SET x = 2",
            "ALTER TABLE former_name RENAME TO new_name",
            "SELECT lo_from_bytea(0, 'large')"
        );
        using var temporary = new TemporaryDirectory();

        await ExportAsync(servers, temporary);

        await servers.RunAsync(2, "ALTER TABLE former_name RENAME TO new_name");
        await RecoverRun.MergeAsync(servers.Lab, 2, FindExport(temporary), "plain *.*", "--definitions-applied");

        await AssertEqualAsync(
            servers,
            "typed",
            "reused",
            "alike",
            "loose_key",
            "deferred",
            "ruled",
            "no_columns",
            "vacuumed",
            "new_name"
        );
    }

    [Fact]
    public async Task Export_UpdatedRowWithClashingKey_IsOnlyInTheConflicts()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, "ALTER TABLE t ADD UNIQUE (x)", "INSERT INTO t VALUES (1), (2)");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "UPDATE t SET x = x + 10");
        await servers.RunAsync(2, "INSERT INTO t VALUES (11)");
        using var temporary = new TemporaryDirectory();

        await ExportAsync(servers, temporary);

        Assert.Equal(["x=1", "x=11", "x=12"], await ListWithChangesAsync(servers, temporary, "t", from: 1, to: 2));
        Assert.Single(await File.ReadAllLinesAsync(temporary["rows/postgres/public.t.conflicts.jsonl"], Cancellation));
    }

    /// <summary>The second server has given the position of a deleted row to a new one, in WAL that is gone.</summary>
    [Fact]
    public async Task Export_WalIsMissing_HasOnlyProvenValues()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1), (2)");
        await servers.SplitAsync(2);
        await servers.RunAsync(2, "DELETE FROM t", "VACUUM t", "INSERT INTO t VALUES (500), (501)");
        await LoserExportTests.RemoveWalAsync(servers, 2);
        await servers.RunAsync(1, "DELETE FROM t WHERE x = 1", "UPDATE t SET x = 20");

        Assert.Collection(
            await ExportAsync(canBeMerged: true),
            line => Assert.StartsWith("""{"change":"delete","old":{"x":1},""", line, StringComparison.Ordinal),
            line =>
                Assert.StartsWith(
                    """{"change":"update","old":{"x":2},"new":{"x":20},""",
                    line,
                    StringComparison.Ordinal
                )
        );

        // Without its own WAL, the row may as well be a new one.
        await LoserExportTests.RemoveWalAsync(servers, 1);
        await servers.RunAsync(1, "UPDATE t SET x = 21");
        Assert.Equal("""{"change":"write","new":{"x":21}}""", Assert.Single(await ExportAsync(canBeMerged: false)));

        async Task<string[]> ExportAsync(bool canBeMerged)
        {
            using var temporary = new TemporaryDirectory();
            var result = await DivergenceReaderTests.ReadAsync(
                servers,
                1,
                2,
                ExportDirectory.Create(temporary["rows"])
            );
            Assert.Contains(result.NotCovered, gap => gap.Contains("has only new values", StringComparison.Ordinal));
            Assert.Null(Assert.Single(result.Tables).Conflicts);
            Assert.Equal(canBeMerged, File.Exists(FindExport(temporary)));
            Assert.Single(Directory.GetFiles(temporary["rows/postgres"], "*.jsonl"));
            return await File.ReadAllLinesAsync(temporary["rows/postgres/public.t.node-1.jsonl"], Cancellation);
        }
    }

    [Fact]
    public async Task Export_TooLargeForAMerge_HasItsRowsAsCsv()
    {
        const string Note = "=1+1; \"a\",\nb";
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, "CREATE TABLE notes (id serial PRIMARY KEY, note text)");
        await servers.SplitAsync(2);
        var hundredRows = $"INSERT INTO notes (note) SELECT '{Note}' FROM generate_series(1, 100)";
        await servers.RunAsync(1, [.. Enumerable.Repeat(hundredRows, 30)]);
        using var temporary = new TemporaryDirectory();
        var reader = new DivergenceReader(TimeProvider.System, ProbeExtensions.GenerousTimeout, sizeMax: 2_050);

        var result = await reader.ReadAsync(
            [
                .. Enumerable
                    .Range(1, 2)
                    .Select(one => (WalEvidenceLab.Id(one), WalEvidenceLab.Settings(servers.Lab, one))),
            ],
            ExportDirectory.Create(temporary["rows"]),
            Cancellation
        );

        Assert.Contains(result.NotCovered, gap => gap.Contains("as CSV and JSON", StringComparison.Ordinal));
        Assert.False(File.Exists(FindExport(temporary)));
        await using var session = await servers.ConnectAsync(2, "postgres");
        await servers.RunAsync(2, "CREATE TABLE lost (change text, id int8, at timestamptz, before json, after json)");
        await using (var copy = await session.BeginTextImportAsync("COPY lost FROM STDIN CSV HEADER", Cancellation))
            await copy.WriteAsync(
                await File.ReadAllTextAsync(temporary["rows/postgres/public.notes.node-1.csv"], Cancellation)
            );
        Assert.Equal(
            $"2000 {Note}",
            await servers.QueryAsync(2, "SELECT count(*) || ' ' || min(after ->> 'note') FROM lost")
        );
    }

    [Fact]
    public async Task Export_FileCannotBeWritten_FailsAndLeavesNothing()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        using var temporary = new TemporaryDirectory();

        var export = ExportDirectory.WriteAsync(
            temporary["rows"],
            directory =>
            {
                Assert.False(Directory.Exists(temporary["rows"]));
                Directory.CreateDirectory(Path.Combine(directory.Path, "postgres", "public.t.node-1.jsonl"));
                return DivergenceReaderTests.ReadAsync(servers, 1, 2, directory);
            }
        );

        await Assert.ThrowsAsync<ExportException>(() => export);
        Assert.Empty(Directory.GetFileSystemEntries(temporary.Path));
    }

    [Fact]
    public void Create_DirectoryExists_IsRejected()
    {
        using var temporary = new TemporaryDirectory();
        var error = Assert.Throws<IOException>(() => ExportDirectory.Create(temporary.Path));
        Assert.Contains("already exists", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("public.orders", "public.orders")]
    [InlineData("..", "%2E.")]
    [InlineData("a/b:c%", "a%2Fb%3Ac%25")]
    public void Escape_SpecialCharacters_AreReplaced(string name, string expected) =>
        Assert.Equal(expected, ExportDirectory.Escape(name));

    [Fact]
    public void Escape_LongNames_StayDifferent()
    {
        var names = "ab".Select(last => ExportDirectory.Escape(new string('ä', 100) + last)).ToArray();
        Assert.NotEqual(names[0], names[1]);
        Assert.All(names, name => Assert.InRange(name.Length, 1, 200));
    }

    /// <summary>Exports to the directory "rows", and requires a complete result.</summary>
    internal static async Task<(DataDivergence Result, string[] Files)> ExportAsync(
        WalEvidenceLab servers,
        TemporaryDirectory temporary
    )
    {
        var directory = ExportDirectory.Create(temporary["rows"]);
        var result = await DivergenceReaderTests.ReadAsync(servers, 1, 2, directory);
        Assert.Equal([], result.NotCovered);
        return (result, Directory.GetFiles(directory.Path, "*", SearchOption.AllDirectories));
    }

    static async Task AssertEqualAsync(WalEvidenceLab servers, params string[] tables)
    {
        foreach (var table in tables)
        {
            var sql = $"SELECT string_agg(whole::text, E'\\n' ORDER BY whole::text) FROM {table} AS whole";
            Assert.Equal(await servers.QueryAsync(1, sql), await servers.QueryAsync(2, sql));
        }
    }

    /// <summary>
    /// Requires that the sides have the same rows, if each gets the changes in the other's JSON lines.
    /// </summary>
    /// <param name="conflicts">The rows in the file of conflicts, by their first column, as COLUMN=VALUE.</param>
    internal static async Task AssertChangesMakeEqualAsync(
        WalEvidenceLab servers,
        TemporaryDirectory temporary,
        string table,
        params string[] conflicts
    )
    {
        var first = await ListWithChangesAsync(servers, temporary, table, from: 2, to: 1);
        var second = await ListWithChangesAsync(servers, temporary, table, from: 1, to: 2);
        Assert.Equal(first.FindAll(IsUndisputed), second.FindAll(IsUndisputed));

        bool IsUndisputed(string row) => !conflicts.Contains(row.Split(' ')[0]);
    }

    /// <summary>
    /// Returns the sorted rows of one server, after replacing the old values of the other's changes by their new ones.
    /// </summary>
    static async Task<List<string>> ListWithChangesAsync(
        WalEvidenceLab servers,
        TemporaryDirectory temporary,
        string table,
        int from,
        int to
    )
    {
        await using var session = await servers.ConnectAsync(to);
        await WalEvidenceLab.RunAsync(session, "SET timezone = 'UTC'");
        var query = $"SELECT * FROM ONLY {Quote(table)}";
        await using var command = new NpgsqlCommand(query, session) { AllResultTypesAreUnknown = true };
        await using var reader = await command.ExecuteReaderAsync(Cancellation);
        string[] columns = [.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)];
        List<string> rows = [];
        while (await reader.ReadAsync(Cancellation))
            rows.Add(Print(column => reader[column] as string));
        var file = temporary[$"rows/postgres/{ExportDirectory.Escape($"public.{table}.node-{from}")}.jsonl"];
        var changes = File.Exists(file) ? await File.ReadAllLinesAsync(file, Cancellation) : [];
        foreach (var change in changes.Select(line => JsonElement.Parse(line)))
        {
            if (change.TryGetProperty("old", out var old))
                Assert.True(rows.Remove(Print(column => ReadText(old.GetProperty(column)))), $"{change}");
            if (change.TryGetProperty("new", out var row))
                rows.Add(Print(column => ReadText(row.GetProperty(column))));
        }
        return [.. rows.Order(StringComparer.Ordinal)];

        string Print(Func<string, string?> read) =>
            string.Join(' ', columns.Select(column => read(column) is { } text ? $"{column}={text}" : column));
    }

    /// <summary>Returns a value of the JSON as PostgreSQL prints it.</summary>
    static string? ReadText(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Null => null,
            JsonValueKind.True => "t",
            JsonValueKind.False => "f",
            _ => $"{value}",
        };

    static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    static string FindExport(TemporaryDirectory temporary) =>
        temporary[$"rows/postgres/{MergeLab.NameExport("node-1")}"];
}
