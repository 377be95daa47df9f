using System.Text.Json;
using Primacy.Export.RowComparison;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>Merges exports by queries. All cases share one split, and have a database each.</summary>
public sealed class MergeScriptTests(MergeScriptTests.Split split) : IClassFixture<MergeScriptTests.Split>
{
    /// <summary>
    /// DecodedMergeTests has all cases. Only a run with repetitions also exports them all by queries.
    /// </summary>
    static readonly string[] Representative =
    [
        "transfer_is_held_whole",
        "balances_are_added",
        "serial_keys_are_followed",
        "cascade_spares_kept_rows",
        "moved_row_exists_once",
        "rules_settle_conflicts",
        "repeated_payment_is_held",
        "same_key_with_other_content_stays_held",
        "same_key_with_other_inserts_stays_held",
        "kept_version_joins_nothing",
        "definitions_are_held",
        "values_stay_values",
        "equal_references_may_differ",
        "omitted_name_is_printable",
    ];

    static IEnumerable<string> Names => Repetitions.AreWanted ? MergeCases.All.Keys : Representative;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static TheoryData<string> Cases => [.. Names];

    MergeLab Lab => split.Lab;

    [Theory]
    [MemberData(nameof(Cases))]
    [Trait("Category", "Long")]
    public async Task Merge_LeavesTheExpectedRows_AndItsUndoTheFormerOnes(string database)
    {
        var given = MergeCases.All[database];
        var before = await Lab.DumpAsync(database);

        var output = await Lab.MergeAsync(database, given.Answered);

        Assert.Equal(
            given.Expected ?? await Lab.ListAsync(Lost, database, given.Query),
            await Lab.ListAsync(Kept, database, given.Query)
        );
        Assert.True(output.Contains(given.Printed, StringComparison.Ordinal), output);
        Assert.DoesNotContain("MARKER", output, StringComparison.Ordinal);
        Assert.Matches("^[0-9]+ done, 0 held$|has no merge", await Lab.UndoAsync(database));
        Assert.Equal(before, await Lab.DumpAsync(database));
    }

    [Fact]
    public async Task Merge_Options_RejectWrongUseAndSettleALaterChange()
    {
        const string Database = "changed_later";
        (await Lab.TryMergeAsync(Database, on: Lost)).AssertFailed("already has these transactions");
        (await Lab.TryMergeAsync(Database, "add account.balanse")).AssertFailed(
            "account.balanse is not a numeric column"
        );
        (await Lab.TryMergeAsync(Database, options: "--skip 1")).AssertFailed("has no transaction 1");
        await Lab.RunAsync(Kept, Database, "UPDATE account SET balance = 101 WHERE id = 2");
        Assert.Contains(
            "both sides changed public.account.balance",
            await Lab.MergeAsync(Database, options: "--dry-run"),
            StringComparison.Ordinal
        );
        Assert.Equal("(1,100.00) (2,101.00) (3,100.00)", await Lab.ListAsync(Kept, Database, "TABLE account"));

        var held = await Lab.MergeAsync(Database);
        Assert.Equal("(1,100.00) (2,101.00) (3,100.00) (4,0.00)", await Lab.ListAsync(Kept, Database, "TABLE account"));
        var transfer = await Lab.RunAsync(Lost, Database, "SELECT xmin FROM account WHERE id = 1");
        Assert.Matches($"(?m)^heldBack: .*,{transfer}$", held);
        Assert.StartsWith(
            "0 carried, 0 held back, 1 carried by an earlier run, 1 skipped",
            await Lab.MergeAsync(Database, options: $"--skip {transfer}"),
            StringComparison.Ordinal
        );

        await Lab.MergeAsync(Database, "add account.balance", "--skip none");
        Assert.Equal("(1,70.00) (2,131.00) (3,100.00) (4,0.00)", await Lab.ListAsync(Kept, Database, "TABLE account"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_SecondExport_CarriesTheRestWithTheKeysOfTheFirst()
    {
        const string Database = "exported_again";
        var first = await Lab.MergeAsync(Database, NewKeys);
        Assert.Contains("1 carried, 1 held back", first, StringComparison.Ordinal);
        Assert.Equal(
            ["keys: public.customer,id,11,12"],
            first.Split('\n').Where(line => line.StartsWith("keys:", StringComparison.Ordinal))
        );

        await Lab.ExportAsync("again");
        var output = await Lab.MergeAsync(Database, $"add account.balance\n{NewKeys}", export: "again");

        Assert.Contains("1 carried, 0 held back, 1 carried by an earlier run", output, StringComparison.Ordinal);
        Assert.Equal(
            "(ann,paid) (bob,bob) (idle,) (old,first)",
            await Lab.ListAsync(Kept, Database, "SELECT name, note FROM customer c LEFT JOIN orders ON customer = c.id")
        );
        Assert.Equal("(1,65.00) (2,130.00) (3,105.00)", await Lab.ListAsync(Kept, Database, "TABLE account"));
    }

    [Fact]
    public async Task Export_FunctionsOfAnotherRole_AreNotCalled()
    {
        const string Database = "other_role";

        await Lab.MergeAsync(Database);

        Assert.Equal("[1]", await Lab.RunAsync(Kept, Database, "SELECT j FROM t"));
        Assert.Collection(
            split
                .Result.NotCovered.Where(gap => !gap.Contains("customer", StringComparison.Ordinal))
                .Order(StringComparer.Ordinal),
            gap => Assert.Contains("casted_v_idx were not compared", gap, StringComparison.Ordinal),
            gap =>
                Assert.Contains("indexed were not compared, because a query could run", gap, StringComparison.Ordinal)
        );
        foreach (var server in Lab.Servers.Lab.Instances)
            Assert.DoesNotContain(
                "ERROR:  it was called",
                await File.ReadAllTextAsync(server.LogFile, Cancellation),
                StringComparison.Ordinal
            );
        await Lab.UndoAsync(Database);
        var trusted = await Lab.TryMergeAsync(Database, options: "--trust-functions");
        Assert.Contains("it was called", trusted.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\nkeep notes.who", "decisions.txt, line 2: keep is not a decision")]
    [InlineData("plain notes.whom", "line 1: notes.whom is not a column")]
    [InlineData("reference notes.stars", "line 1: reference lacks a name")]
    [InlineData("reference notes.stars tickets", "line 1: tickets is not exactly one column")]
    [InlineData("plain notes.stars when sort = 1", "a table with the column sort")]
    [InlineData("kept notes.who\nloser notes.who", "line 2: public.notes.who is decided differently")]
    [InlineData("sequence tickets.id notes", "line 1: notes is not a sequence")]
    [InlineData("add notes.ticket_id", "is a key or a reference")]
    [InlineData("add notes.stars\nreference notes.stars tickets.id", "is a key or a reference")]
    [InlineData(null, "cannot read 'missing'")]
    public async Task Merge_InvalidDecisions_StopsAndNamesThePlace(string? decisions, string message)
    {
        const string Database = "drafted";

        var result = await Lab.TryMergeAsync(Database, decisions ?? "", decisions is null ? "--decisions missing" : "");

        result.AssertFailed(message);
    }

    [Fact]
    public async Task Rehearsal_UndecidedColumns_DraftsDecisionsThatCarryTheirRows()
    {
        const string Database = "drafted";
        var draft = await Lab.DraftAsync(Database);

        var unedited = await Lab.MergeAsync(Database, draft);
        draft = Choose(draft, "sequence public.tickets.id default");
        draft = Choose(Choose(draft, "reference public.notes.ticket_id"), "reference public.notes.owner_id");
        var partly = await Lab.MergeAsync(Database, draft);
        await Lab.MergeAsync(Database, Choose(draft, "plain public.notes.stars"));

        Assert.Contains("who=ann", draft, StringComparison.Ordinal);
        Assert.StartsWith("0 carried, 2 held back", unedited, StringComparison.Ordinal);
        Assert.Contains("public.notes.stars may refer to public.tickets.id", partly, StringComparison.Ordinal);
        Assert.Equal("(2,2,1)", await Lab.ListAsync(Kept, Database, "SELECT ticket_id, owner_id, stars FROM notes"));

        static string Choose(string draft, string line) => draft.Replace($"#{line}", line, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Merge_PrefixWithoutMatch_WarnsAndHoldsTheRowBack()
    {
        const string Database = "mistyped_prefix";

        var result = await Lab.TryMergeAsync(Database, $"reference note.link ticket.id after \"ticket,\"\n{NewKeys}");

        Assert.Contains("line 1: no lost value has the prefix", result.Error, StringComparison.Ordinal);
        Assert.Contains("1 carried, 1 held back", result.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Merge_ParentTableWasNotExported_HoldsItsChildrenBack()
    {
        const string Database = "parent_not_exported";

        var output = await Lab.MergeAsync(Database, options: "--trust-functions");

        Assert.Contains("refers to public.customer, which was not exported", output, StringComparison.Ordinal);
        Assert.Equal("(first)", await Lab.ListAsync(Kept, Database, "SELECT note FROM orders"));
    }

    [Fact]
    public async Task Export_TablesWithSimilarNames_KeepsThemApart()
    {
        const string Database = "similar_names";
        Assert.Contains("which public.log may have replaced", await Lab.MergeAsync(Database), StringComparison.Ordinal);
        await Lab.MergeAsync(Database, "into log_old");

        Assert.Equal(
            ["b.c", "c", "log", "log_old"],
            split.Result.Tables.Where(table => table.Database == Database).Select(table => table.Name)
        );
        Assert.Equal(
            "(1,2,7,5)",
            await Lab.ListAsync(
                Kept,
                Database,
                """SELECT (TABLE a."b.c"), (TABLE "a.b".c), (SELECT sum(x) FROM log_old), (TABLE log)"""
            )
        );
    }

    [Fact]
    public async Task Export_Conflicts_HaveTheirTransactionsAndValuesAtTheFork()
    {
        const string Database = "balances_are_added";
        var line = await File.ReadAllTextAsync(Lab.FindFile(Database, "public.account.conflicts.jsonl"), Cancellation);
        var conflict = JsonElement.Parse(line);
        var change = conflict.GetProperty("changes").GetProperty("node-1");

        Assert.Equal("""{"id":1,"balance":100.00}""", conflict.GetProperty("fork").GetRawText());
        Assert.Equal(
            await Lab.RunAsync(Lost, Database, "SELECT xmin FROM account WHERE id = 1"),
            change.GetProperty("transaction").GetRawText()
        );
        Assert.Equal(
            "t",
            await Lab.RunAsync(
                Lost,
                Database,
                $"SELECT '{change.GetProperty("committed")}' BETWEEN pg_postmaster_start_time() AND now()"
            )
        );
        var others = await File.ReadAllLinesAsync(Lab.FindFile(Database, "public.account.node-1.jsonl"), Cancellation);
        Assert.Equal(2, JsonElement.Parse(Assert.Single(others)).GetProperty("new").GetProperty("id").GetInt32());
    }

    /// <summary>The servers after all cases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        internal DataDivergence Result { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new MergeLab(await WalEvidenceLab.StartAsync());
            var cases = MergeCases
                .All.IntersectBy(Names, one => one.Key)
                .Select(one => KeyValuePair.Create(one.Key, (one.Value.Fork, one.Value.Lost, one.Value.Kept)))
                .Concat(MergeCases.Others)
                .ToDictionary();
            await Lab.SplitDatabasesAsync(cases);
            Result = await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
