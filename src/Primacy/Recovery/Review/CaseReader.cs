using System.Globalization;
using System.Text.Json.Nodes;
using Primacy.Postgres;
using Primacy.Rows.Merging;

namespace Primacy.Recovery.Review;

/// <summary>Reads the cases of a dry run. The shown rows and their fingerprints are from one snapshot.</summary>
internal sealed class CaseReader(MergeSession session)
{
    public async Task<IReadOnlyList<ReviewCase>> ReadAsync(MergeResult result)
    {
        if (result.Held == 0)
            return [];
        await session.RunAsync(new MergeStatement(MergeSql.Read("Cases")));
        var work = await ReadWorkAsync();
        var drafts = new CaseFinder(work, result).Find();
        var columns = await GroupAsync(
            "TABLE merge_case_columns",
            row => new CaseColumn(row[1], row[2] is "t", row[3] is "t", row[4] is "t", row[5] is "t")
        );
        var rows = new CaseRows(columns, await ReadPresentAsync(drafts.SelectMany(one => one.Rows)));
        var systems = await session.ListAsync("SELECT system FROM merge_source", row => row[0]);
        var lines = new CaseLines(columns, systems[0]);
        var seen =
            from draft in drafts
            from choice in draft.Choices.Append(draft.Default).OfType<ChoiceDraft>()
            select lines.ListSeen(draft, choice);
        var texts = SqlText.ArrayOf(seen.Select(one => one.ToJsonString()).Distinct(), "text");
        var fingerprints = await GroupAsync($"SELECT s, fingerprint(s::jsonb) FROM unnest({texts}) s", row => row[1]);
        return drafts.ConvertAll(draft =>
            draft.Case with
            {
                Rows = rows.Show(draft),
                Choices = [.. draft.Choices.Select(choice => Complete(draft, choice))],
                OpenLines = draft.Default is { } open ? Complete(draft, open).Lines : [],
            }
        );

        ReviewChoice Complete(CaseDraft draft, ChoiceDraft choice)
        {
            var fingerprint = fingerprints[lines.ListSeen(draft, choice).ToJsonString()].Single();
            var anchor = work.Transactions[draft.Case.Transactions[0]].Anchor;
            return new(choice.Code, choice.Label, choice.Result, [lines.Format(draft, choice, anchor, fingerprint)])
            {
                Settles = choice.Settles,
            };
        }
    }

    async Task<WaitingWork> ReadWorkAsync()
    {
        var transactions = await session.ListAsync(
            "TABLE merge_case_work ORDER BY anchor, id",
            row => new WaitingTransaction(Number(row[0]), row[1], row[2], row[3], row[4], row[5], row[6] is "t")
        );
        var rows = await session.ListAsync(
            "SELECT (t).root, w.* FROM merge_writable, list_waiting_rows(t) AS w ORDER BY r",
            row => new WaitingRow(row[0], Number(row[1]), row[2], row[3], row[4])
            {
                IsCause = row[5] is "t",
                Before = Parse(row[6])?.AsObject(),
                Lost = Parse(row[7])?.AsObject(),
                Key = Parse(row[8])?.AsObject(),
                Clashes = row[9] is "t",
            }
        );
        return new(
            transactions.ToDictionary(one => one.Id),
            rows.ToLookup(one => one.Transaction),
            await GroupAsync(
                "TABLE merge_case_conflicts ORDER BY col",
                row => new DisputedValue(row[1], (string?)Parse(row[2]), (string?)Parse(row[3]), row[4] is "t", row[5])
            ),
            await GroupAsync("TABLE merge_case_links", row => (row[1], row[2] is "t")),
            await GroupAsync("SELECT DISTINCT * FROM merge_case_questions ORDER BY id", row => Number(row[1]))
        );
    }

    async Task<Dictionary<WaitingRow, JsonObject>> ReadPresentAsync(IEnumerable<WaitingRow> shown)
    {
        WaitingRow[] rows = [.. shown.Where(row => row.Key is not null).Distinct()];
        var keys = new JsonArray([.. rows.Select(row => new JsonArray(row.Table, row.Key!.DeepClone()))]);
        var wanted = SqlLiteral.Of(keys.ToJsonString());
        await session.RunAsync(new MergeStatement($"SELECT read_present({wanted})"));
        var present = await session.ListAsync(
            $"SELECT DISTINCT ON (i) i - 1, content FROM jsonb_array_elements({wanted}) WITH ORDINALITY AS w (one, i) "
                + "JOIN merge_present ON (name, key) = (one ->> 0, one -> 1)",
            row => (rows[Number(row[0])], Parse(row[1])!.AsObject())
        );
        return present.ToDictionary();
    }

    /// <summary>Groups the rows of a query by its first column.</summary>
    async Task<ILookup<string, T>> GroupAsync<T>(string sql, Func<string[], T> convert) =>
        (await session.ListAsync(sql, row => row)).ToLookup(row => row[0], convert);

    static JsonNode? Parse(string json) => json is "" ? null : JsonNode.Parse(json);

    static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
