using Primacy.Lab.Binaries;
using Primacy.Lab.Servers;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Export;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>TimescaleDB from Debian 13, which lacks compression, continuous aggregates and policies.</summary>
[Trait("Category", "Repetition")]
public sealed class HypertableTests : IDisposable
{
    const string Database = "postgres";

    const string Schema = """
        CREATE TABLE devices (id serial PRIMARY KEY, name text); INSERT INTO devices (name) VALUES ('old');
        CREATE TABLE readings (day int, device int REFERENCES devices, note text, PRIMARY KEY (day, device));
        SELECT create_hypertable('readings', by_range('day', 10));
        INSERT INTO readings VALUES (0, 1, 'expired'), (10, 1, 'fork');
        SELECT setval('devices_id_seq', 1), setval('_timescaledb_catalog.chunk_id_seq', 2)
        """;

    const string Rows = "SELECT day, name, note FROM readings JOIN devices ON id = device";

    const string Readings = """
        CREATE TABLE readings (day int, note text); SELECT create_hypertable('readings', by_range('day', 10))
        """;

    const string Conversion = "SELECT create_hypertable('readings', by_range('day', 10), migrate_data => true)";

    const string Recreation = $"DROP TABLE readings; {Readings}";

    const string Notes = "SELECT note FROM readings";

    readonly TemporaryDirectory _home = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Recover_BothSidesCreatedChunks_WritesThroughTheHypertable_AndHoldsTheRest(bool isDecoded)
    {
        await using var lab = await StartAsync();
        await SplitAsync(lab, Schema);
        await lab.RunAsync(
            Lost,
            Database,
            "INSERT INTO readings VALUES (11, 1, 'existing')",
            "INSERT INTO readings VALUES (20, 1, 'draft')",
            "UPDATE readings SET note = 'edited' WHERE day = 20",
            "INSERT INTO readings VALUES (30, 1, 'shared')",
            "INSERT INTO readings VALUES (31, 1, 'clash')",
            "INSERT INTO devices (name) VALUES ('lost'); INSERT INTO readings VALUES (40, 2, 'renumbered')",
            "SELECT drop_chunks('readings', older_than => 10)",
            "CREATE VIEW notes AS SELECT note FROM readings"
        );
        // The chunk of day 50 gets the name that the other side has given to that of day 20.
        await lab.RunAsync(
            Kept,
            Database,
            "INSERT INTO devices (name) VALUES ('kept')",
            "INSERT INTO readings VALUES (50, 2, 'other'), (31, 1, 'taken')"
        );
        await (isDecoded ? (Task)lab.ExportRecordingAsync() : lab.ExportAsync());
        var before = await lab.ListAsync(Kept, Database, Rows);
        await File.WriteAllTextAsync(_home["answers"], "sequence devices.id default", Cancellation);

        var run = await RecoverAsync(lab, "--decisions", _home["answers"]);

        Terminal.Expect(run, 3, "created view public.notes", "chunks of TimescaleDB", "belongs to another row");
        Assert.DoesNotMatch(@"(created|dropped|truncated) \w+ _timescaledb", run.Out);
        Assert.Equal(
            "(0,old,expired) (10,old,fork) (11,old,existing) (20,old,edited) (30,old,shared) (31,old,taken) "
                + "(40,lost,renumbered) (50,kept,other)",
            await lab.ListAsync(Kept, Database, Rows)
        );
        Assert.Equal("5 done, 0 held", await lab.UndoAsync(Database));
        Assert.Equal(before, await lab.ListAsync(Kept, Database, Rows));
        await lab.RunAsync(Kept, Database, "INSERT INTO readings VALUES (60, 1, 'next')");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Advice_ForALostConversionOfAFilledTable_LeavesEachRowOnce(bool isDecoded)
    {
        await using var lab = await StartAsync();
        await SplitAsync(lab, "CREATE TABLE readings (day int, note text); INSERT INTO readings VALUES (0, 'fork')");
        await lab.RunAsync(Lost, Database, "INSERT INTO readings VALUES (1, 'before')");
        var id = await lab.RunAsync(Lost, Database, $"SELECT txid_current() FROM ({Conversion}) AS c");
        await lab.RunAsync(Lost, Database, "INSERT INTO readings VALUES (2, 'after')");
        await (isDecoded ? (Task)lab.ExportRecordingAsync() : lab.ExportAsync());

        var first = await RecoverAsync(lab);
        await lab.RunAsync(Kept, Database, Conversion);
        var second = await RecoverAsync(lab, "--definitions-applied");

        Assert.Equal(1, (await lab.ListAsync(Kept, Database, Notes)).Split(' ').Count(note => note is "(fork)"));
        foreach (var run in new[] { first, second })
        {
            Terminal.Expect(run, 3, $"--skip={id}");
            Assert.DoesNotContain("truncate", run.Out, StringComparison.OrdinalIgnoreCase);
        }
        // A decoded copy counts as incomplete, because it lacks a row of the extension's catalog.
        Terminal.Expect(await RecoverAsync(lab, "--skip", id), isDecoded ? 3 : 0, "1 transaction is skipped");
        Assert.Equal("(after) (before) (fork)", await lab.ListAsync(Kept, Database, Notes));
    }

    [Fact]
    public async Task Conversion_ThatIsRepeatedBeforeTheMerge_GetsTheInserts_AndHoldsEarlierChanges()
    {
        await using var lab = await StartAsync();
        await SplitAsync(
            lab,
            "CREATE TABLE readings (day int PRIMARY KEY, note text); "
                + "INSERT INTO readings VALUES (0, 'fork'), (1, 'deleted')"
        );
        await lab.RunAsync(
            Lost,
            Database,
            "DELETE FROM readings WHERE day = 1",
            "INSERT INTO readings VALUES (2, 'before')",
            "INSERT INTO readings VALUES (3, 'clash')"
        );
        var id = await lab.RunAsync(
            Lost,
            Database,
            $"ALTER TABLE readings ALTER note SET NOT NULL; SELECT txid_current() FROM ({Conversion}) AS c"
        );
        await lab.RunAsync(Lost, Database, "INSERT INTO readings VALUES (4, 'after')");
        await lab.ExportRecordingAsync();
        await lab.RunAsync(Kept, Database, Conversion, "INSERT INTO readings VALUES (3, 'taken')");

        var run = await RecoverAsync(lab, "--skip", id);

        Assert.Equal("(after) (before) (deleted) (fork) (taken)", await lab.ListAsync(Kept, Database, Notes));
        Terminal.Expect(run, 3, "has since become a hypertable", "2 transactions are held back");
        Assert.Equal("2 done, 0 held", await lab.UndoAsync(Database));
        Assert.Equal("(deleted) (fork) (taken)", await lab.ListAsync(Kept, Database, Notes));
    }

    [Theory]
    [InlineData("TRUNCATE readings", true)]
    [InlineData("TRUNCATE readings", false)]
    [InlineData(Recreation, true)]
    public async Task Rows_AfterALostRemovalOfTheirHypertable_WaitForIt(string removal, bool isRepeated)
    {
        await using var lab = await StartAsync();
        await SplitAsync(lab, $"{Readings}; INSERT INTO readings VALUES (0, 'fork')");
        await lab.RunAsync(Lost, Database, "INSERT INTO readings VALUES (1, 'before')");
        var id = await lab.RunAsync(Lost, Database, "SELECT txid_current() + 1");
        await lab.RunAsync(Lost, Database, removal, "INSERT INTO readings VALUES (0, 'after')");
        await lab.ExportRecordingAsync();

        Terminal.Expect(await RecoverAsync(lab, "--dry-run"), 3, $"after transaction {id} had");
        if (isRepeated)
            await lab.RunAsync(Kept, Database, removal);
        await RecoverAsync(lab, isRepeated ? ["--definitions-applied"] : ["--skip", id]);

        Assert.Equal(isRepeated ? "(after)" : "(after) (before) (fork)", await lab.ListAsync(Kept, Database, Notes));
    }

    Task<CliRun> RecoverAsync(MergeLab lab, params string[] options) =>
        new Terminal(
            new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = lab.Servers.Lab.Password }
        ).RecoverAsync([.. lab.ListRecoverOptions(Database), "--yes", .. options]);

    static async Task SplitAsync(MergeLab lab, string schema)
    {
        await DivergenceReaderTests.ConfigureAsync(lab.Servers, ["shared_preload_libraries = timescaledb"], Kept, Lost);
        await lab.RunAsync(Lost, Database, "CREATE EXTENSION timescaledb", schema);
        await lab.Servers.SplitAsync(Kept);
    }

    static async Task<MergeLab> StartAsync()
    {
        var directory = Environment.GetEnvironmentVariable("PRIMACY_TIMESCALEDB");
        Assert.SkipWhen(directory is null, "needs PRIMACY_TIMESCALEDB, which eng/install/timescaledb prints");
        var search = new PostgresSearch(ServerAccount.Choose());
        var binaries = await search.InspectAsync(directory, Cancellation);
        Assert.NotNull(binaries);
        return new(await WalEvidenceLab.StartAsync(binaries: binaries));
    }
}
