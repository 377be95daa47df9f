using System.Text.Json.Nodes;
using Primacy.Postgres;

namespace Primacy.Merge.Review;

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
            "root",
            row => new CaseColumn(
                row.Text("name"),
                row.Flag("is_incidental"),
                row.Flag("is_busy"),
                row.Flag("is_reference")
            )
        );
        var present = await ReadPresentAsync(drafts.SelectMany(one => one.Rows));
        var masks = await MaskedValues.ReadAsync(session, ListCells(drafts, present));
        var rows = new CaseRows(columns, present, masks);
        var systems = await session.ListTextsAsync("SELECT system FROM merge_source");
        var lines = new CaseLines(columns, masks, systems[0]);
        var seen =
            from draft in drafts
            from choice in draft.Choices.Append(draft.Default).OfType<ChoiceDraft>()
            select lines.ListSeen(draft, choice);
        var texts = SqlText.ArrayOf(seen.Select(Serialize).Distinct(), "text");
        var fingerprints = await GroupAsync(
            $"SELECT s, fingerprint(s::jsonb) AS hash FROM unnest({texts}) s",
            "s",
            row => row.Text("hash")
        );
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
            var fingerprint = fingerprints[Serialize(lines.ListSeen(draft, choice))].Single();
            var anchor = work.Transactions[draft.Case.Transactions[0]].Anchor;
            return new(choice.Code, choice.Label, choice.Result, [.. lines.Format(draft, choice, anchor, fingerprint)])
            {
                Settles = choice.Settles,
            };
        }
    }

    /// <summary>Returns the values that the cases show, or have in their lines.</summary>
    static IEnumerable<MaskedValues.Cell> ListCells(List<CaseDraft> drafts, Dictionary<WaitingRow, JsonObject> present)
    {
        var shown =
            from row in drafts.SelectMany(draft => draft.Rows)
            from values in (JsonObject?[])[row.Before, row.Lost, row.Key, row.Twin, present.GetValueOrDefault(row)]
            select (row.Table, Values: values ?? []);
        var named = drafts
            .SelectMany(draft => draft.Choices.Append(draft.Default))
            .SelectMany(choice => CaseLines.ListKeys(choice?.Facts));
        return from row in shown.Concat(named)
            from cell in row.Values
            where cell.Value is JsonValue
            select new MaskedValues.Cell(row.Table, cell.Key, (string)cell.Value!);
    }

    async Task<WaitingWork> ReadWorkAsync()
    {
        var transactions = await session.ListAsync(
            "TABLE merge_case_work ORDER BY anchor, id",
            row => new WaitingTransaction(
                row.Number("id"),
                row.Text("g"),
                row.Text("anchor"),
                row.Text("reason"),
                row.Text("code"),
                row.Text("root"),
                row.Flag("is_follower")
            )
        );
        var rows = await session.ListAsync(
            "SELECT (t).root, w.* FROM merge_writable, list_waiting_rows(t) AS w ORDER BY r",
            row => new WaitingRow(row.Text("root"), row.Number("id"), row.Text("r"), row.Text("net"), row.Text("step"))
            {
                IsCause = row.Flag("is_cause"),
                Before = Parse(row.Text("before"))?.AsObject(),
                Lost = Parse(row.Text("lost"))?.AsObject(),
                Key = Parse(row.Text("key"))?.AsObject(),
                Clashes = row.Flag("clashes"),
            }
        );
        return new(
            transactions.ToDictionary(one => one.Id),
            rows.ToLookup(one => one.Transaction),
            await GroupAsync(
                "TABLE merge_case_conflicts ORDER BY col",
                "r",
                row => new DisputedValue(
                    row.Text("col"),
                    (string?)Parse(row.Text("before")),
                    (string?)Parse(row.Text("lost")),
                    row.Flag("may_take"),
                    row.Text("total")
                )
            ),
            await GroupAsync("TABLE merge_case_links", "parent", row => (row.Text("g"), row.Flag("is_certain"))),
            await GroupAsync(
                "SELECT DISTINCT * FROM merge_case_questions ORDER BY id",
                "subject",
                row => row.Number("id")
            ),
            (await session.ListAsync("TABLE merge_case_touches ORDER BY is_same_row DESC, r, name")).ToLookup(
                row => row.Number("id"),
                row => new Touch(
                    row.Text("r"),
                    row.Flag("is_same_row"),
                    row.Text("root"),
                    row.Text("col"),
                    row.Text("name"),
                    row.Text("reason"),
                    row.Text("newer"),
                    row.Text("hash")
                )
            )
        );
    }

    async Task<Dictionary<WaitingRow, JsonObject>> ReadPresentAsync(IEnumerable<WaitingRow> shown)
    {
        WaitingRow[] rows = [.. shown.Where(row => row.Key is not null).Distinct()];
        var keys = new JsonArray([.. rows.Select(row => new JsonArray(row.Table, row.Key!.DeepClone()))]);
        var wanted = SqlLiteral.Of(Serialize(keys));
        await session.RunAsync(new MergeStatement($"SELECT read_present({wanted})"));
        var present = await session.ListAsync(
            $"""
            SELECT DISTINCT ON (i) i - 1 AS place, content
              FROM jsonb_array_elements({wanted}) WITH ORDINALITY AS w (one, i)
              JOIN merge_present ON (name, key) = (one ->> 0, one -> 1)
            """,
            row => (rows[row.Number("place")], Parse(row.Text("content"))!.AsObject())
        );
        return present.ToDictionary();
    }

    async Task<ILookup<string, T>> GroupAsync<T>(string sql, string key, Func<NamedRow, T> convert) =>
        (await session.ListAsync(sql)).ToLookup(row => row.Text(key), convert);

    static string Serialize(JsonNode json) => ServerJson.Of(json.ToJsonString());

    static JsonNode? Parse(string json) => json is "" ? null : JsonNode.Parse(json);
}
