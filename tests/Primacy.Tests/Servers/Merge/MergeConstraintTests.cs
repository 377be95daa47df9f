using Primacy.Lab.Binaries;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>Merges under the constraints that PostgreSQL 18 has added, and under those that the merge lacks.</summary>
public sealed class MergeConstraintTests(MergeConstraintTests.Split split) : IClassFixture<MergeConstraintTests.Split>
{
    const string Contracts = """
        CREATE EXTENSION btree_gist;
        CREATE TABLE contract (id int, valid int4range, note text, PRIMARY KEY (id, valid WITHOUT OVERLAPS));
        CREATE TABLE rental (contract int, during int4range,
                             FOREIGN KEY (contract, PERIOD during) REFERENCES contract (id, PERIOD valid));
        INSERT INTO contract VALUES (70, '[1,12)'), (70, '[12,24)'), (80, '[1,99)')
        """;

    const string Periods = "SELECT valid FROM contract WHERE id = 70";
    const string Cut = "UPDATE contract SET valid = '[1,6)' WHERE valid = '[1,12)'";

    const string People = """
        CREATE TABLE person (id serial PRIMARY KEY, name text); SELECT setval('person_id_seq', 40);
        CREATE TABLE sale (id serial PRIMARY KEY, buyer int REFERENCES person NOT ENFORCED)
        """;

    const string Buy = "INSERT INTO person (name) VALUES ('lost') | INSERT INTO sale (buyer) VALUES (41)";
    const string Register = "INSERT INTO person (name) VALUES ('kept')";
    const string Buyers = "SELECT name FROM sale LEFT JOIN person ON person.id = buyer";

    static readonly Dictionary<string, MergeCase> All = new()
    {
        ["child_exceeds_its_parent"] = new(
            Contracts,
            $"{Rent("[3,9)")} | {Rent("[3,20)")} | {Rent("[2,5)")}",
            Cut,
            "SELECT during FROM rental",
            "(\"[2,5)\")",
            "refers to a row of public.contract that does not exist"
        )
        {
            Decisions = "ignore contract",
        },
        ["child_spans_old_and_lost_parents"] = new(
            Contracts,
            $"INSERT INTO contract VALUES (70, '[24,36)') | {Rent("[3,30)")}",
            "SELECT",
            "TABLE rental",
            null,
            "2 carried, 0 held back"
        ),
        ["parent_is_cut_below_a_child"] = new(
            Contracts,
            Cut,
            Rent("[3,9)"),
            Periods,
            "(\"[1,12)\") (\"[12,24)\")",
            "removes a row of public.contract that public.rental refers to"
        )
        {
            Decisions = "ignore contract",
        },
        ["parent_is_cut_beside_a_child"] = new(Contracts, Cut, Rent("[3,6)"), Periods, null, "1 carried, 0 held back")
        {
            Decisions = "ignore contract",
        },
        ["parent_is_split_below_a_child"] = new(
            Contracts,
            $"{Cut}; INSERT INTO contract VALUES (70, '[6,12)')",
            Rent("[3,20)"),
            Periods,
            null,
            "1 carried, 0 held back"
        )
        {
            Decisions = "ignore contract",
        },
        ["one_of_two_parents_is_deleted"] = new(
            Contracts,
            "DELETE FROM contract WHERE valid = '[12,24)'",
            Rent("[3,20)"),
            Periods,
            "(\"[1,12)\") (\"[12,24)\")",
            "0 carried, 1 held back"
        ),
        ["overlapping_period_is_another_row"] = new(
            Contracts,
            "UPDATE contract SET note = 'lost' WHERE id = 80",
            "DELETE FROM contract WHERE id = 80 | INSERT INTO contract VALUES (80, '[90,200)')",
            "SELECT note FROM contract WHERE id = 80",
            "()",
            "0 carried, 1 held back"
        ),
        ["unenforced_key_is_followed"] = new(
            People,
            $"{Buy} | INSERT INTO sale (buyer) VALUES (7)",
            Register,
            Buyers,
            "() (lost)",
            "3 carried, 0 held back"
        )
        {
            Decisions = "ignore person",
        },
        ["unenforced_key_of_a_deleted_row"] = new(
            People,
            $"{Buy.Replace(" |", ";", StringComparison.Ordinal)}; DELETE FROM person | INSERT INTO person (name) VALUES ('later')",
            Register,
            Buyers,
            "()",
            "2 carried, 0 held back"
        ),
        ["full_match_rejects_some_nulls"] = new(
            """
            CREATE TABLE seat (line int, place int, PRIMARY KEY (line, place));
            CREATE TABLE ticket (line int, place int); INSERT INTO seat VALUES (70, 80)
            """,
            "INSERT INTO ticket VALUES (70, NULL) | INSERT INTO ticket VALUES (NULL, NULL)",
            "ALTER TABLE ticket ADD FOREIGN KEY (line, place) REFERENCES seat MATCH FULL",
            "TABLE ticket",
            "(,)",
            "1 carried, 1 held back"
        ),
        ["unknown_kind_holds_its_table"] = new(
            "CREATE TABLE odd (n int CONSTRAINT future UNIQUE); CREATE TABLE usual (n int)",
            "INSERT INTO odd VALUES (70) | INSERT INTO usual VALUES (80)",
            "UPDATE pg_constraint SET contype = 'z' WHERE conname = 'future'",
            "TABLE odd UNION ALL TABLE usual",
            "(80)",
            "cannot check the constraint future of public.odd"
        ),
    };

    public static TheoryData<string> Cases => [.. All.Keys];

    MergeLab Lab => split.Lab;

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task Merge_LeavesTheExpectedRows_AndADumpThatRestores(string database)
    {
        var given = All[database];

        var output = await Lab.MergeAsync(database, given.Answered);

        await Lab.AssertDumpRestoresAsync(database);
        Assert.Equal(
            given.Expected ?? await Lab.ListAsync(Lost, database, given.Query),
            await Lab.ListAsync(Kept, database, given.Query)
        );
        Assert.True(output.Contains(given.Printed, StringComparison.Ordinal), output);
    }

    [Fact]
    public async Task Undo_NewRowRefersByAnUnenforcedKey_KeepsItsParent()
    {
        const string Database = "undone";
        await Lab.MergeAsync(Database, NewKeys);
        await Lab.RunAsync(Kept, Database, "INSERT INTO sale (buyer) SELECT id FROM person WHERE name = 'lost'");

        await Lab.UndoAsync(Database);

        Assert.Equal("(lost)", await Lab.ListAsync(Kept, Database, Buyers));
    }

    static string Rent(string period) => $"INSERT INTO rental VALUES (70, '{period}')";

    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new MergeLab(await WalEvidenceLab.StartAsync(PostgresSource.DownloadedMajor));
            var databases = All.ToDictionary(one => one.Key, one => (one.Value.Fork, one.Value.Lost, one.Value.Kept));
            databases["undone"] = (People, Buy, Register);
            await Lab.SplitDatabasesAsync(databases);
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
