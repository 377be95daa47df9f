using System.Globalization;

namespace Primacy.Recovery;

/// <summary>Reads the reports of a merge or an undo, before its transaction ends.</summary>
internal sealed class MergeResultReader(MergeSession session, string database)
{
    /// <summary>Reads the part that a merge and an undo have in common.</summary>
    public async Task<MergeResult> ReadCountsAsync()
    {
        var summaries = await session.ListAsync(
            "SELECT carried, held, earlier, first_commit, last_commit, omitted FROM merge_summary",
            row => new MergeResult(database)
            {
                Applied = Number(row[0]),
                Held = Number(row[1]),
                Earlier = Number(row[2]),
                FirstCommit = Time(row[3]),
                LastCommit = Time(row[4]),
                Omitted = row[5] is "" ? null : row[5],
            }
        );
        var held = await session.ListAsync(
            "SELECT reason, transaction FROM merge_held_report ORDER BY committed",
            row => (Reason: row[0], Id: Number(row[1]))
        );
        return summaries[0] with
        {
            HeldBack =
            [
                .. held.GroupBy(
                    one => one.Reason,
                    one => one.Id,
                    (reason, ids) => new HeldTransactions(reason, [.. ids])
                ),
            ],
            Tables = await session.ListAsync(
                """SELECT "table", inserted, updated, deleted, renumbered FROM merge_table_report ORDER BY 1""",
                row => new MergedTable(row[0], Number(row[1]), Number(row[2]), Number(row[3]), Number(row[4]))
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
            Questions = await ReadQuestionsAsync(),
            Inferences = await session.ListAsync(
                "SELECT line, reason FROM merge_inferences ORDER BY 1",
                row => new MergeInference(row[0], row[1])
            ),
            NotApplied = await session.ListAsync("SELECT change FROM merge_unapplied", row => row[0]),
            Rows = rowsPerTable == 0 ? [] : await ReadRowsAsync(rowsPerTable),
        };

    Task<IReadOnlyList<ChangedRow>> ReadRowsAsync(int perTable) =>
        session.ListAsync(
            $"""SELECT "table", change, is_held, "values" FROM show_rows({perTable})""",
            row => new ChangedRow(row[0], row[1], row[2] is "t", row[3])
        );

    async Task<IReadOnlyList<MergeQuestion>> ReadQuestionsAsync()
    {
        var choices = await session.ListAsync(
            "SELECT question, label, line FROM merge_choices ORDER BY number",
            row => (Question: row[0], Choice: new MergeChoice(row[1], row[2]))
        );
        var byQuestion = choices.ToLookup(one => one.Question, one => one.Choice);
        return await session.ListAsync(
            "SELECT number, subject, question, example, transactions FROM merge_questions ORDER BY number",
            row => new MergeQuestion(row[1], row[2], row[3], Number(row[4]), [.. byQuestion[row[0]]])
        );
    }

    static long Number(string text) => text is "" ? 0 : long.Parse(text, CultureInfo.InvariantCulture);

    static DateTimeOffset? Time(string text) =>
        text is "" ? null : DateTimeOffset.Parse(text, CultureInfo.InvariantCulture);
}
