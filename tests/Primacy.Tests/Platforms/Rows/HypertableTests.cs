using Primacy.Lab.Binaries;
using Primacy.Lab.Servers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Recovery;
using Xunit;
using static Primacy.Tests.Rows.MergeLab;

namespace Primacy.Tests.Rows;

/// <summary>TimescaleDB from Debian 13, which lacks compression, continuous aggregates and policies.</summary>
public sealed class HypertableTests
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

    [Theory]
    [Trait("Category", "Repetition")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Recover_BothSidesCreatedChunks_WritesThroughTheHypertable_AndHoldsTheRest(bool isDecoded)
    {
        await using var lab = await StartAsync();
        using var home = new TemporaryDirectory();
        var terminal = new Terminal(
            new() { ["XDG_STATE_HOME"] = home.Path, ["PGPASSWORD"] = lab.Servers.Lab.Password }
        );
        await DivergenceReaderTests.ConfigureAsync(lab.Servers, ["shared_preload_libraries = timescaledb"], Kept, Lost);
        await lab.RunAsync(Lost, Database, "CREATE EXTENSION timescaledb", Schema);
        await lab.Servers.SplitAsync(Kept);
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

        var run = await terminal.RecoverAsync([.. lab.ListRecoverOptions(Database), "--yes"]);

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

    static async Task<MergeLab> StartAsync()
    {
        var directory = Environment.GetEnvironmentVariable("PRIMACY_TIMESCALEDB");
        Assert.SkipWhen(directory is null, "needs PRIMACY_TIMESCALEDB, which eng/install/timescaledb prints");
        var search = new PostgresSearch(ServerAccount.Choose());
        var binaries = await search.InspectAsync(directory, TestContext.Current.CancellationToken);
        Assert.NotNull(binaries);
        return new(await WalEvidenceLab.StartAsync(binaries: binaries));
    }
}
