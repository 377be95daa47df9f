using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Export;

/// <summary>Merges values from WAL alone. Both servers must then print the same text for each.</summary>
public sealed class DecodedTypeTests
{
    const string Database = "postgres";

    const string Definitions = """
        CREATE EXTENSION hstore; CREATE EXTENSION ltree;
        CREATE TYPE words AS RANGE (subtype = text); CREATE DOMAIN stay AS daterange;
        CREATE TYPE address AS (flag bool, gone int8, street text, zip int8); ALTER TYPE address DROP ATTRIBUTE gone;
        CREATE TABLE person (home address, others address[], stay stay, tags hstore)
        """;

    /// <summary>Each line has a type and its values. LONG is compressed, and HUGE is stored outside its row.</summary>
    const string Values = """"
        int4range | empty | [1,5) | (,3) | [2,) | (,)
        numrange | (1.50,1e40] | [-0.001,NaN]
        tstzrange | [2020-01-01 10:00:00.5+02,infinity) | (-infinity,0044-03-15 12:00 BC]
        stay | [2024-02-28,2024-03-01]
        words | ["","a,\"b\\ é)"] | [a,bLONG) | [aLONG,bHUGE]
        address | (t,"a ""b"" \\, é",5) | (,,) | (f,"",) | (t,LONG,1) | (t,HUGE,2)
        person | ("(t,a,1)","{""(f,b,2)"",NULL}",empty,a=>b) | (,,,)
        money | 0 | -0.05 | 1234567.89 | 92233720368547758.07 | -92233720368547758.08
        macaddr | 08:00:2b:01:02:ff
        macaddr8 | 08:00:2b:01:02:03:04:05
        "char" | a |  | \ | "
        hstore |  | a=>1, "b \"é\\"=>NULL, ""=>"", n=>"NULL" | a=>LONG | a=>HUGE
        ltree |  | a | Top.Science.sixsix.a_long_label_1
        box | (1,2),(-3.5,1e300)
        lseg | [(1,2),(3,4)]
        line | {1,-2,0.1}
        path | [(1,2),(3,4)] | ((1,2),(3,4),(5,NaN))
        polygon | ((0,0),(1,1),(2,0))
        circle | <(1,2),3>
        pg_lsn | 16/B374D848
        xid8 | 12345678901
        date | 4713-01-01 BC | 0001-12-31 BC | 5874897-12-31 | 1900-03-01
        timestamp | 294276-12-31 23:59:59.999999 | 0005-02-29 00:00:10 BC
        jsonb | {"a\n\"\\é😀": [null, false, "\u0001"]}
        """";

    const string ValuesSince14 = """
        int4multirange | {} | {(,1),[3,4),[5,6),[7,8),[9,10),[11,)}
        tstzmultirange | {} | {[2020-01-01,2020-02-01)} | {(,2020-01-01),[2021-01-01,2022-01-01]}
        words_multirange | {[a,bb),[ccc,dLONG],[e,f)}
        """;

    const string Shapes = """
        geometry | POINT(1 2) | SRID=4326;POINT Z(1 2 3) | POINT M(1 2 3) | SRID=998999;POINT ZM(1 2 3 4) | POINT EMPTY
        geometry | LINESTRING(0 0,1 1) | LINESTRING ZM(0 0 1 2,1 1 3 4,0.1 5 6 7) | LINESTRING EMPTY | POLYGON EMPTY
        geometry | POLYGON((0 0,9 0,9 9,0 0)) | SRID=3857;POLYGON((0 0,9 0,9 9,0 0),(5 1,6 1,6 2,5 1))
        geometry | MULTIPOINT(1 2,3 4) | MULTILINESTRING((0 0,1 1),(2 2,3 3)) | MULTIPOLYGON(((0 0,9 0,9 9,0 0)))
        geometry | SRID=4326;GEOMETRYCOLLECTION(POINT EMPTY,GEOMETRYCOLLECTION(POINT(1 2))) | GEOMETRYCOLLECTION EMPTY
        geometry | MULTICURVE(COMPOUNDCURVE(CIRCULARSTRING(0 0,1 1,2 0),(2 0,3 0))) | TRIANGLE EMPTY
        geometry | MULTISURFACE(CURVEPOLYGON(CIRCULARSTRING(0 0,2 0,0 0))) | TRIANGLE((0 0,9 0,9 9,0 0))
        geometry | TIN(((0 0 0,0 0 1,0 1 0,0 0 0))) | POLYHEDRALSURFACE(((0 0 0,0 0 1,0 1 0,0 0 0)))
        geography | POINT(13.4 52.5) | LINESTRING(0 0,1 1,2 5) | POLYGON ZM((0 0 1 1,9 0 1 1,9 9 1 1,0 0 1 1))
        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Merge_TypesOfPostgres_AreEqual(int? major)
    {
        (int Since, string Values)[] all =
        [
            (13, Values),
            (14, ValuesSince14),
            (15, @"""char"" | \351"),
            (17, "interval | infinity | -infinity"),
        ];
        await AssertEqualAsync(
            major,
            Definitions,
            string.Join('\n', all.Where(one => one.Since <= major).Select(one => one.Values))
        );
    }

    [Fact]
    public async Task Merge_TypesOfPostGis_AreEqual()
    {
        const string Library = "/usr/lib/postgresql/15/lib/postgis-3.so";
        Assert.SkipUnless(File.Exists(Library), "needs Debian's postgresql-15-postgis-3");
        var line = string.Join(',', Enumerable.Range(0, 2_000).Select(n => $"{n}.1 {n * n}.7"));
        await AssertEqualAsync(15, "CREATE EXTENSION postgis", $"{Shapes}\ngeometry | LINESTRING({line})");
    }

    /// <summary>The script of the extension runs directly, so that no installed server has to be changed.</summary>
    [Fact]
    public async Task Merge_TypesOfPgvector_AreEqual()
    {
        var directory = Environment.GetEnvironmentVariable("PRIMACY_PGVECTOR");
        Assert.SkipWhen(directory is null, "needs PRIMACY_PGVECTOR, which eng/install/pgvector prints");
        var embedding = string.Join(',', Enumerable.Range(0, 1536).Select(n => $"0.{n}"));
        var script = await File.ReadAllLinesAsync(Directory.GetFiles(directory, "*.sql").Single(), Cancellation);
        await AssertEqualAsync(
            18,
            string.Join('\n', script.Where(line => !line.StartsWith('\\')))
                .Replace("MODULE_PATHNAME", $"{directory}/vector", StringComparison.Ordinal),
            $$"""
            vector | [1] | [0.1,-0,3.4e38,1e-40] | [{{embedding}}]
            halfvec | [0.1,-65504,6e-8]
            sparsevec | {}/3 | {1:0.1,1000000:-2}/1000000
            """
        );
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Merge_OtherEncodings_AreEqual(int? major)
    {
        (string Name, string Text)[] encodings = [("win1252", "€é"), ("euc_jp", "日本ｱ丂"), ("sql_ascii", "é日")];
        if (Repetitions.AreWanted && major == 18)
            encodings =
            [
                .. encodings,
                ("latin1", "ßÿ"),
                ("latin10", "ș"),
                ("koi8r", "я"),
                ("euc_kr", "한"),
                ("euc_tw", "中乂"),
            ];
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        foreach (var (name, text) in encodings)
        {
            await lab.Servers.RunAsync(Lost, $"CREATE DATABASE {name} ENCODING '{name}' TEMPLATE template0");
            await lab.RunAsync(
                Lost,
                name,
                $"CREATE TABLE \"{text}\" (a text, b jsonb, c name[])",
                $"INSERT INTO \"{text}\" VALUES ('{text}')"
            );
        }
        await lab.Servers.SplitAsync(Kept);
        foreach (var (name, text) in encodings)
            await lab.RunAsync(
                Lost,
                name,
                $"UPDATE \"{text}\" SET a = a || 'x' || a, b = jsonb_build_object(a, a), c = ARRAY[a]"
            );

        Assert.Empty(await lab.ExportRecordingAsync());

        foreach (var (name, _) in encodings)
            await lab.AssertMergesAllAsync(name);
    }

    /// <summary>
    /// Each type is a column, and so is an array of it. A row has one value, and is inserted, updated or deleted by a
    /// transaction with a temporary table.
    /// </summary>
    static async Task AssertEqualAsync(int? major, string definitions, string values)
    {
        var lines = values
            .Replace("LONG", new string('x', 3_000), StringComparison.Ordinal)
            .Replace("HUGE", new Random(1).GetHexString(9_000), StringComparison.Ordinal)
            .Split('\n')
            .Select(line => line.Split(" | "))
            .ToArray();
        var columns = lines.Select((line, i) => $", v{i} {line[0]}, a{i} {line[0]}[]");
        var inserts = lines.SelectMany(
            (line, i) =>
                line.Skip(1)
                    .Select(value =>
                        $"INSERT INTO sample (v{i}, a{i}) SELECT v, ARRAY[v, NULL, v] "
                        + $"FROM (SELECT $v${value}$v$::{line[0]} AS v) AS q;"
                    )
        );
        var fill = string.Concat(inserts);
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await lab.Servers.RunAsync(
            Lost,
            definitions,
            $"CREATE TABLE sample (id serial PRIMARY KEY, odd bool DEFAULT true {string.Concat(columns)})",
            fill
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(
            Lost,
            "CREATE TEMP TABLE old AS SELECT id FROM sample; CREATE INDEX ON old (id); UPDATE sample SET odd = false",
            $"CREATE TEMP TABLE scratch (id serial PRIMARY KEY, note text) ON COMMIT DROP; {fill}",
            "DELETE FROM sample WHERE id IN (TABLE old) AND id % 3 > 0; TRUNCATE old"
        );

        Assert.Empty(await lab.ExportRecordingAsync());

        await lab.AssertMergesAllAsync(Database);
    }
}
