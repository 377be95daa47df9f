using System.Text.Json;
using Npgsql;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>
/// The rows of a primary that stops during a split. They are right if they turn the other side into what it was.
/// </summary>
public sealed class RecordedRowExportTests : IDisposable
{
    internal const string Schema = $$"""
        CREATE TYPE mood AS ENUM ('sad', 'fine');
        CREATE DOMAIN price AS numeric(12, 2);
        CREATE SEQUENCE ids;
        CREATE TABLE things (
            id int8 DEFAULT nextval('ids'), gone text DEFAULT 'x', flag bool, small int2, note text, count int4,
            real4 float4, real8 float8, amount numeric, cost price, code char(3), label name, data bytea, key uuid,
            day date, hour time, local timestamp, at timestamptz, span interval, mood mood, raw json, doc jsonb,
            numbers int4[], words text[], moods mood[], large text);
        CREATE FUNCTION fill(rows int) RETURNS void LANGUAGE sql AS $$
            INSERT INTO things (flag, small, note, count, real4, real8, amount, cost, code, label, data, key, day, hour,
                                local, at, span, mood, raw, doc, numbers, words, moods, large)
            SELECT n % 2 = 0, -n, nullif(repeat('é''"\', n % 40), ''), n, n / 7.0,
                   (ARRAY[n / 3e9, 1e300, 'NaN', '-Infinity', '-0']::float8[])[1 + n % 5],
                   (ARRAY[0, -n * 1e70, n / 7e5, 'NaN', 10000, 0.00010, round(n / 3.0, 90)]::numeric[])[1 + n % 7],
                   n * 1.5, 'a', 'name', decode(md5(n::text), 'hex'), md5(n::text)::uuid,
                   (ARRAY['1999-12-31', 'infinity', '0001-01-01']::date[])[1 + n % 3], '23:00:01.5',
                   timestamp '1969-07-20 20:17' + n * interval '1.25 s', now(),
                   (n % 3 - 1) * interval '14 mons -3 days 100:02:03.000004', 'fine', json_build_array(n),
                   CASE n % 3 WHEN 0 THEN to_jsonb(n / 4.0) WHEN 1 THEN '{}' ELSE jsonb_build_object(
                       'é', ARRAY[1, NULL], 'b', true, 'c', 'text"', 'd', (SELECT jsonb_object_agg(i, i * 1e20)
                                                                             FROM generate_series(1, 40) AS i)) END,
                   (ARRAY['{}', '[0:1]={1,NULL}', ARRAY[[1, 2], [n, 4]]::text])[1 + n % 3]::int4[],
                   ARRAY['a', 'NULL', NULL, 'b "c" \', ''], ARRAY['sad']::mood[],
                   CASE n % 8 WHEN 0 THEN repeat('ab', 5000)
                              WHEN 1 THEN (SELECT string_agg(md5(i::text), '') FROM generate_series(n, n + 300) AS i)
                              WHEN 2 THEN (SELECT string_agg(repeat(md5(i::text), 9), '')
                                             FROM generate_series(n, n + 300) AS i) END
              FROM generate_series(1, rows) AS n $$;
        SELECT fill(60);
        ALTER TABLE things DROP gone;
        CREATE TABLE narrow (id int, before text, count int, after text) WITH (fillfactor = 50);
        INSERT INTO narrow SELECT n, md5(n::text), 0, md5(n::text) FROM generate_series(1, 200) AS n;
        CREATE TABLE places (at jsonpath);
        CREATE TABLE widened (id int);
        GRANT SELECT ON things, narrow, places, widened TO {{LabCluster.MonitorRole}};
        REVOKE ALL ON t FROM {{LabCluster.MonitorRole}};
        DELETE FROM pg_auth_members WHERE roleid::regrole::text = 'pg_read_all_data'
        """;

    internal static readonly string[] Work =
    [
        "CHECKPOINT",
        "UPDATE narrow SET count = count + 1 WHERE id % 3 = 0",
        "UPDATE narrow SET after = 'short' || count WHERE id % 6 = 0",
        "DELETE FROM narrow WHERE id IN (SELECT min(id) FROM narrow)",
        "VACUUM narrow",
        "COPY narrow FROM PROGRAM 'seq 150 | sed \"s/.*/$$&,a&,1,b/\"' (FORMAT csv)",
        "SELECT fill(45)",
        "UPDATE things SET count = count + 1, note = NULL WHERE id % 4 = 1",
        "DELETE FROM things WHERE id % 11 = 0",
        "BEGIN; SELECT fill(2); ROLLBACK",
        "BEGIN; SAVEPOINT a; SELECT fill(1); SAVEPOINT b; DELETE FROM narrow; ROLLBACK TO b; COMMIT",
    ];

    readonly TemporaryDirectory _state = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _state.Dispose();

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Split_PrimaryStopsWithoutAnExport_ItsRowsComeFromTheRecording(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1);
        await servers.RunAsync(1, Schema);
        // Version 13 has no pg_read_all_data, so the lab's role reads new tables by default privileges.
        await servers.RunAsync(1, $"ALTER DEFAULT PRIVILEGES REVOKE SELECT ON TABLES FROM {LabCluster.MonitorRole}");
        await servers.SplitAsync(2);
        await using var service = await SplitRecorderTests.WatchAsync(
            servers,
            _state.Path,
            new() { ExportsRows = true }
        );
        await LabPolling.UntilAsync(() => Task.FromResult(Find("manifest.json").Length > 0));
        foreach (var method in (string[])["off", "on", "lz4"])
        {
            // Each method is used where the server has it.
            var compress = $"""
                SELECT set_config(name, '{method}', false) FROM pg_settings
                 WHERE name = 'wal_compression' AND '{method}' <> 'lz4'
                    OR name LIKE '%_compression' AND '{method}' = 'lz4' AND 'lz4' = ANY (enumvals)
                """;
            await servers.RunAsync(2, [compress, .. Work]);
        }
        await servers.RunAsync(
            2,
            "INSERT INTO places VALUES ('$.a'); INSERT INTO t VALUES (1)",
            "ALTER TABLE widened ADD name text; INSERT INTO widened VALUES (1, 'a')",
            "CREATE TABLE fresh AS SELECT 1"
        );
        await servers.RunAsync(1, "ALTER TABLE widened ADD count int", "CREATE TABLE other AS SELECT 'a'");
        var expected = await DumpAsync(servers, 2);

        await servers.Lab.StopAsync(2, Cancellation);
        await LabPolling.UntilAsync(() => Task.FromResult(Find("not-covered.txt").Length > 0));

        await using var kept = await servers.ConnectAsync(1);
        foreach (var table in (string[])["things", "narrow"])
        {
            foreach (var line in await File.ReadAllLinesAsync(Find($"public.{table}.node-2.jsonl")[0], Cancellation))
            {
                await using var command = new NpgsqlCommand(ToSql(table, JsonElement.Parse(line)), kept);
                Assert.True(await command.ExecuteNonQueryAsync(Cancellation) == 1, line);
            }
        }
        Assert.Equal(expected, await DumpAsync(servers, 1));
        var gaps = await File.ReadAllLinesAsync(Find("not-covered.txt")[0], Cancellation);
        Assert.Equal(
            [
                "1 change of public.t in database postgres, which Primacy's role may not read.",
                "1 change of public.fresh in database postgres, which Primacy's role may not read.",
            ],
            gaps[..2]
        );
        Assert.EndsWith(
            """{"id":1,"name":"a"}}""",
            Assert.Single(await File.ReadAllLinesAsync(Find("public.widened.node-2.jsonl")[0], Cancellation)),
            StringComparison.Ordinal
        );
        Assert.Equal(
            ["Values of public.places.at in database postgres are given as stored bytes."],
            await File.ReadAllLinesAsync(Find("not-in-json.txt")[0], Cancellation)
        );
        Assert.Equal(
            ["fresh", "places", "t"],
            gaps[2..].Select(gap => gap.Split("public.")[1].Split(' ', ',')[0]).Order()
        );
    }

    internal static Task<string> DumpAsync(WalEvidenceLab servers, int number) =>
        servers.QueryAsync(
            number,
            """
            SELECT string_agg(line, E'\n' ORDER BY line)
              FROM (SELECT things::text FROM things UNION ALL SELECT narrow::text FROM narrow) AS lines (line)
            """
        );

    /// <summary>Returns a statement that repeats a change, if a row has exactly its old values.</summary>
    static string ToSql(string table, JsonElement change)
    {
        var (old, row) = (Values("old"), Values("new"));
        var conditions = old.Select(one =>
            $"{one.Name}::text IS NOT DISTINCT FROM (CASE WHEN false THEN {one.Name} ELSE {one.Literal} END)::text"
        );
        var where = $"WHERE ctid = (SELECT min(ctid) FROM {table} WHERE {string.Join(" AND ", conditions)})";
        return change.GetProperty("change").GetString() switch
        {
            "insert" => $"INSERT INTO {table} VALUES ({string.Join(", ", row.Select(one => one.Literal))})",
            "update" =>
                $"UPDATE {table} SET {string.Join(", ", row.Select(one => $"{one.Name} = {one.Literal}"))} {where}",
            _ => $"DELETE FROM {table} {where}",
        };

        (string Name, string Literal)[] Values(string name) =>
            change.TryGetProperty(name, out var values)
                ?
                [
                    .. values
                        .EnumerateObject()
                        .Select(one =>
                            (one.Name, one.Value.ValueKind is JsonValueKind.Null ? "NULL" : $"$v${one.Value}$v$")
                        ),
                ]
                : [];
    }

    /// <summary>Finds files in the recording of the second server, unless their export is unfinished.</summary>
    string[] Find(string name) =>
        [
            .. Directory
                .GetFiles(_state.Path, name, SearchOption.AllDirectories)
                .Where(file =>
                    file.Contains("/node-2-", StringComparison.Ordinal)
                    && !file.Contains(".partial", StringComparison.Ordinal)
                ),
        ];
}
