using System.Globalization;
using Primacy.Proposals;
using Primacy.Recovery.Review;
using Primacy.Rows.Merging;

namespace Primacy.Recovery;

/// <summary>Reads the reports of a merge or an undo, before its transaction ends.</summary>
internal sealed class MergeResultReader(MergeSession session, string database)
{
    /// <summary>True if the merge of a stated choice follows, so that nobody reads the list of a restore.</summary>
    public bool HasChosen { get; init; }

    /// <summary>Reads the part that a merge and an undo have in common.</summary>
    public async Task<MergeResult> ReadCountsAsync()
    {
        var summaries = await session.ListAsync(
            "SELECT carried, held, earlier, first_commit, last_commit, omitted, skipped, fork FROM merge_summary",
            row => new MergeResult(database)
            {
                Applied = Number(row[0]),
                Held = Number(row[1]),
                Earlier = Number(row[2]),
                FirstCommit = Time(row[3]),
                LastCommit = Time(row[4]),
                Omitted = row[5] is "" ? null : row[5],
                Skipped = Number(row[6]),
                Fork = row[7],
            }
        );
        var held = await session.ListAsync(
            "SELECT reason, transaction, transaction IN (TABLE merge_open_pairs) FROM merge_held_report "
                + "ORDER BY committed",
            row => (Reason: row[0], Id: Number(row[1]), IsPair: row[2] is "t")
        );
        var wait = await session.ListAsync(
            "SELECT round(date_part('epoch', expected)::numeric, 1) FROM merge_wait",
            row => double.Parse(row[0], CultureInfo.InvariantCulture)
        );
        return summaries[0] with
        {
            ExpectedWaitSeconds = wait[0],
            LoggedLines = await session.ListAsync(
                "SELECT line FROM merge_further_lines WHERE origin = 'accepted' "
                    + "UNION SELECT name FROM merge_journal WHERE entry = 'proposal' ORDER BY 1",
                row => row[0]
            ),
            HeldBack =
            [
                .. held.GroupBy(
                    one => one.Reason,
                    (reason, all) =>
                        new HeldTransactions(reason, [.. all.Select(one => one.Id)])
                        {
                            ArePairs = all.Any(one => one.IsPair),
                        }
                ),
            ],
            Tables = await session.ListAsync(
                "SELECT name, inserted, updated, deleted, renumbered, new_keys FROM merge_tables "
                    + "WHERE inserted + updated + deleted > 0 ORDER BY 1",
                row => new MergedTable(
                    row[0],
                    Number(row[1]),
                    Number(row[2]),
                    Number(row[3]),
                    Number(row[4]),
                    Number(row[5])
                )
            ),
        };
    }

    public async Task<MergeResult> ReadMergeAsync(int rowsPerTable) =>
        await ReadCountsAsync() with
        {
            Keys = await session.ListAsync(
                """SELECT "table", "column", old, new FROM merge_key_report ORDER BY 1, 2, 3""",
                row => new NewKey(row[0], row[1], Number(row[2]), Number(row[3]))
            ),
            Overlaps = await session.ListAsync(
                """SELECT "table", key, loser, kept, result FROM merge_overlap_report ORDER BY 1, 2""",
                row => new OverlappingRow(row[0], row[1], row[2], row[3], row[4])
            ),
            Caveats = await session.ListAsync(
                """SELECT code, "table", caveat, array_to_string(transactions, ',') FROM merge_caveat_report""",
                row => new MergeCaveat(row[0], row[1], row[2], [.. row[3].Split(',').Select(Number)])
            ),
            DecidedColumns = await session.ListAsync(
                "TABLE merge_column_report ORDER BY 1",
                row => new DecidedColumn(row[0], Number(row[1]), Number(row[2]))
            ),
            Questions = await ReadQuestionsAsync(),
            Inferences = await session.ListAsync(
                "SELECT line, reason FROM merge_inferences ORDER BY 1",
                row => new MergeInference(row[0], row[1])
            ),
            UnusedReviews = await session.ListAsync(
                "SELECT line FROM merge_reviews WHERE problem IS NOT NULL OR is_settled",
                row => row[0]
            ),
            ReviewLines = await session.ListAsync("SELECT line FROM merge_new_reviews", row => row[0]),
            NotApplied = await session.ListAsync("TABLE merge_unapplied_report", row => row[0]),
            NotToRepeat = await session.ListAsync("TABLE merge_unwanted_changes", row => row[0]),
            Rows = rowsPerTable == 0 ? [] : await ReadRowsAsync(rowsPerTable),
        };

    /// <summary>Adds what a real run has no time for, since it holds locks.</summary>
    public async Task<MergeResult> ReadDryRunAsync(int rowsPerTable, MergeListing listing, RowEvidence? evidence = null)
    {
        var result = await ReadMergeAsync(rowsPerTable);
        var choice = await session.ListAsync(
            "SELECT stopped, needs_choice, changes, (TABLE merge_skip_line) FROM changes_choice() AS changes "
                + "LEFT JOIN merge_restore ON true",
            row => row
        );
        result = result with
        {
            Restore = choice[0][0] is "" ? null : choice[0][0],
            NeedsChoice = choice[0][1] is "t" && result.Held > 0,
            ChangesChoice = choice[0][2] is "t",
            SkipLine = choice[0][3],
            SkipAnchors = await session.ListAsync("SELECT DISTINCT anchor FROM merge_kept_skips", row => row[0]),
            AppliedSkips = await session.ListAsync("TABLE merge_applied_skips", row => row[0]),
        };
        // No answer gets a transaction back that stays out, or awaits the choice.
        if (result.NeedsChoice || result is { Held: 0, Skipped: > 0 })
            result = result with { Questions = [] };
        if (!result.NeedsChoice && result.Applied + result.Held > 0)
            result = await new EvidenceReader(session).AddEvidenceAsync(result, evidence);
        if (listing is MergeListing.Cases)
            result = result with { Cases = await new CaseReader(session).ReadAsync(result) };
        if (listing is MergeListing.None && (result.Restore is null || (HasChosen && result.Applied > 0)))
            return result;
        await session.RunAsync(new MergeStatement(MergeSql.Read("Listing")));
        return result with
        {
            Transactions = await ReadTransactionsAsync(),
            LostRows =
                listing >= MergeListing.Rows
                    ? await new LostRowReader(session).ReadAsync(listing is MergeListing.Cases)
                    : [],
        };
    }

    async Task<IReadOnlyList<LostTransaction>> ReadTransactionsAsync()
    {
        var tables = await session.ListAsync(
            "SELECT c.*, t.name FROM merge_tables AS t, count_by_transaction(t) AS c ORDER BY t.name",
            row => (Id: row[0], Table: new ChangedTable(row[4], Number(row[1]), Number(row[2]), Number(row[3])))
        );
        var byId = tables.ToLookup(one => one.Id, one => one.Table);
        return await session.ListAsync(
            "SELECT id, committed, state, reason, changes_definitions, lacks_rows, fate, decided_by "
                + "FROM merge_transaction_list ORDER BY 2, 1",
            row => new LostTransaction(
                Number(row[0]),
                Time(row[1]),
                row[2],
                row[3] is "" ? null : row[3],
                row[4] is "t",
                [.. byId[row[0]]]
            )
            {
                LacksRows = row[5] is "t",
                Fate = row[6],
                DecidedBy = row[7] is "" ? null : row[7],
            }
        );
    }

    Task<IReadOnlyList<ChangedRow>> ReadRowsAsync(int perTable) =>
        session.ListAsync(
            $"""
            SELECT "table", change, is_held, "values", transaction, transaction IN (TABLE merge_skipped)
              FROM show_rows({perTable})
            """,
            row => new ChangedRow(row[0], row[1], row[2] is "t", row[3], Number(row[4]), row[5] is "t")
        );

    async Task<IReadOnlyList<MergeQuestion>> ReadQuestionsAsync()
    {
        var choices = await session.ListAsync(
            "SELECT question, number, label, line FROM merge_choices ORDER BY number",
            row => (Question: row[0], Choice: new MergeChoice((int)Number(row[1]), row[2], row[3]))
        );
        var byQuestion = choices.ToLookup(one => one.Question, one => one.Choice);
        var items = await session.ListAsync(
            "SELECT subject, id, committed, content, same, other, array_to_string(steps, chr(10)) "
                + "FROM merge_items ORDER BY committed",
            row =>
                (
                    Subject: row[0],
                    Item: new QuestionItem([Number(row[1])], Time(row[2]), row[3], row[4], row[5])
                    {
                        Steps = row[6].Split('\n'),
                    }
                )
        );
        return await session.ListAsync(
            "SELECT number, subject, question, example, transactions, is_cause, array_to_string(work, chr(10)), "
                + "array_to_string(overview, chr(10)), guess, evidence, holds FROM merge_questions ORDER BY number",
            row => new MergeQuestion(row[1], row[2], row[3], Number(row[4]), [.. byQuestion[row[0]]])
            {
                Dependent = row[5] is not "t",
                IsCause = row[5] is "t",
                Work = row[6].Split('\n', StringSplitOptions.RemoveEmptyEntries),
                Overview = row[7].Split('\n', StringSplitOptions.RemoveEmptyEntries),
                Schema = row[8] is "" ? null : new(row[1].Split(' ', 2)[1], row[8], row[9], Number(row[10])),
                Items = [.. items.Where(one => one.Subject == row[1]).Select(one => one.Item)],
            }
        );
    }

    static long Number(string text) => text is "" ? 0 : long.Parse(text, CultureInfo.InvariantCulture);

    static DateTimeOffset? Time(string text) =>
        text is "" ? null : DateTimeOffset.Parse(text, CultureInfo.InvariantCulture);
}
