using Primacy.Merge.Review;

namespace Primacy.Merge;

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
                Applied = row.Number("carried"),
                Held = row.Number("held"),
                Earlier = row.Number("earlier"),
                FirstCommit = row.TimeOrNull("first_commit"),
                LastCommit = row.TimeOrNull("last_commit"),
                Omitted = row.TextOrNull("omitted"),
                Skipped = row.Number("skipped"),
                Fork = row.Text("fork"),
            }
        );
        var held = await session.ListAsync(
            "SELECT reason, transaction, transaction IN (TABLE merge_open_pairs) AS is_pair "
                + "FROM merge_held_report ORDER BY committed",
            row => (Reason: row.Text("reason"), Id: row.Number("transaction"), IsPair: row.Flag("is_pair"))
        );
        var wait = await session.ListAsync(
            "SELECT round(date_part('epoch', expected)::numeric, 1) AS seconds FROM merge_wait",
            row => row.Fraction("seconds")
        );
        return summaries[0] with
        {
            ExpectedWaitSeconds = wait[0],
            LoggedLines = await session.ListTextsAsync(
                "SELECT line FROM merge_stored_lines WHERE origin = 'accepted' "
                    + "UNION SELECT name FROM merge_journal WHERE entry = 'proposal' ORDER BY 1"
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
                    row.Text("name"),
                    row.Number("inserted"),
                    row.Number("updated"),
                    row.Number("deleted"),
                    row.Number("renumbered"),
                    row.Number("new_keys")
                )
            ),
        };
    }

    public async Task<MergeResult> ReadMergeAsync(int rowsPerTable) =>
        await ReadCountsAsync() with
        {
            Keys = await session.ListAsync(
                """SELECT "table", "column", old, new FROM merge_key_report ORDER BY 1, 2, 3""",
                row => new NewKey(row.Text("table"), row.Text("column"), row.Number("old"), row.Number("new"))
            ),
            Overlaps = await session.ListAsync(
                """SELECT "table", key, loser, kept, result FROM merge_overlap_report ORDER BY 1, 2""",
                row => new OverlappingRow(
                    row.Text("table"),
                    row.Text("key"),
                    row.Text("loser"),
                    row.Text("kept"),
                    row.Text("result")
                )
            ),
            Caveats = await session.ListAsync(
                """SELECT code, "table", caveat, array_to_string(transactions, ' ') AS ids FROM merge_caveat_report""",
                row => new MergeCaveat(row.Text("code"), row.Text("table"), row.Text("caveat"), row.Numbers("ids"))
            ),
            Overwritten = await session.ListAsync(
                "TABLE merge_overwritten_report ORDER BY 1",
                row => new OverwrittenColumn(row.Text("name"), row.Number("rows"))
            ),
            Questions = await ReadQuestionsAsync(),
            UnusedReviews = await session.ListTextsAsync(
                "SELECT line FROM merge_reviews WHERE problem IS NOT NULL OR is_settled"
            ),
            ReviewLines = await session.ListTextsAsync("SELECT line FROM merge_new_reviews"),
            NotApplied = await session.ListTextsAsync("TABLE merge_unapplied_report"),
            NotToRepeat = await session.ListTextsAsync("TABLE merge_unwanted_changes"),
            Rows = rowsPerTable == 0 ? [] : await ReadRowsAsync(rowsPerTable),
        };

    /// <summary>Adds what a real run has no time for, since it holds locks.</summary>
    public async Task<MergeResult> ReadDryRunAsync(int rowsPerTable, MergeListing listing, EvidenceReader search)
    {
        var result = await ReadMergeAsync(rowsPerTable);
        var choices = await session.ListAsync(
            "SELECT stopped, needs_choice, changes, (TABLE merge_skip_line) AS skip_line "
                + "FROM changes_choice() AS changes LEFT JOIN merge_restore ON true"
        );
        var choice = choices[0];
        result = result with
        {
            Restore = choice.TextOrNull("stopped"),
            NeedsChoice = choice.Flag("needs_choice") && result.Held > 0,
            ChangesChoice = choice.Flag("changes"),
            SkipLine = choice.Text("skip_line"),
            SkipAnchors = await session.ListTextsAsync("SELECT DISTINCT anchor FROM merge_kept_skips"),
            AppliedSkips = await session.ListAsync("TABLE merge_applied_skips", row => row.Number("id")),
        };
        // No answer gets a transaction back that stays out, or awaits the choice.
        if (result.NeedsChoice || result is { Held: 0, Skipped: > 0 })
            result = result with { Questions = [] };
        if (!result.NeedsChoice && result.Applied + result.Held > 0)
            result = await search.AddToAsync(result);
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
            row =>
                (
                    Id: row.Text("id"),
                    Table: new ChangedTable(
                        row.Text("name"),
                        row.Number("inserted"),
                        row.Number("updated"),
                        row.Number("deleted")
                    )
                )
        );
        var byId = tables.ToLookup(one => one.Id, one => one.Table);
        return await session.ListAsync(
            "SELECT id, committed, state, reason, changes_definitions, lacks_rows, fate, decided_by "
                + "FROM merge_transaction_list ORDER BY 2, 1",
            row => new LostTransaction(
                row.Number("id"),
                row.TimeOrNull("committed"),
                row.Text("state"),
                row.TextOrNull("reason"),
                row.Flag("changes_definitions"),
                [.. byId[row.Text("id")]]
            )
            {
                LacksRows = row.Flag("lacks_rows"),
                Fate = row.Text("fate"),
                DecidedBy = row.TextOrNull("decided_by"),
            }
        );
    }

    Task<IReadOnlyList<ChangedRow>> ReadRowsAsync(int perTable) =>
        session.ListAsync(
            $"""
            SELECT "table", change, is_held, "values", transaction, transaction IN (TABLE merge_skipped) AS is_skipped
              FROM show_rows({perTable})
            """,
            row => new ChangedRow(
                row.Text("table"),
                row.Text("change"),
                row.Flag("is_held"),
                row.Text("values"),
                row.Number("transaction"),
                row.Flag("is_skipped")
            )
        );

    async Task<IReadOnlyList<MergeQuestion>> ReadQuestionsAsync()
    {
        var choices = await session.ListAsync(
            "SELECT question, number, label, line FROM merge_choices ORDER BY number",
            row =>
                (
                    Question: row.Text("question"),
                    Choice: new MergeChoice((int)row.Number("number"), row.Text("label"), row.Text("line"))
                )
        );
        var byQuestion = choices.ToLookup(one => one.Question, one => one.Choice);
        var items = await session.ListAsync(
            "SELECT subject, id, committed, content, same, other, array_to_string(steps, chr(10)) AS steps "
                + "FROM merge_items ORDER BY committed",
            row =>
                (
                    Subject: row.Text("subject"),
                    Item: new QuestionItem(
                        [row.Number("id")],
                        row.TimeOrNull("committed"),
                        row.Text("content"),
                        row.Text("same"),
                        row.Text("other")
                    )
                    {
                        Steps = row.Text("steps").Split('\n'),
                    }
                )
        );
        return await session.ListAsync(
            """
            SELECT number, subject, question, example, transactions, is_cause, guess, evidence, yes, no, suggestion,
                   holds, array_to_string(work, chr(10)) AS work, array_to_string(overview, chr(10)) AS overview
              FROM merge_questions ORDER BY number
            """,
            row => new MergeQuestion(
                row.Text("subject"),
                row.Text("question"),
                row.Text("example"),
                row.Number("transactions"),
                [.. byQuestion[row.Text("number")]]
            )
            {
                Dependent = !row.Flag("is_cause"),
                IsCause = row.Flag("is_cause"),
                Work = row.Lines("work"),
                Overview = row.Lines("overview"),
                Schema = row.TextOrNull("guess") is { } guess
                    ? new(row.Text("subject").Split(' ', 2)[1], guess, row.Text("evidence"), row.Number("holds"))
                    {
                        Yes = row.TextOrNull("yes"),
                        No = row.TextOrNull("no"),
                        Suggestion = row.TextOrNull("suggestion"),
                    }
                    : null,
                Items = [.. items.Where(one => one.Subject == row.Text("subject")).Select(one => one.Item)],
            }
        );
    }
}
