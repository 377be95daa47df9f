using Primacy.Postgres;

namespace Primacy.Merge;

/// <summary>Reads the lost rows of a dry run (Listing.sql), and joins them with their new keys and parents.</summary>
internal sealed class LostRowReader(MergeSession session)
{
    const string RowsSql = """
        WITH tables AS MATERIALIZED (
            SELECT t, (SELECT jsonb_object_agg(col, hint_in(staged, col)) FROM unnest(columns) AS col) AS hints
              FROM merge_tables AS t)
        SELECT r.id, (t).name, (t).root, (t).staged, r.number, r.change, mask_row(r.before, hints) AS before,
               mask_row(r.after, hints) AS after, mask_row(r.context, hints) AS context
          FROM tables, list_lost_rows(t) AS r ORDER BY (t).name, r.number
        """;

    const string KeysSql = """
        SELECT t.name, c.name AS col, k.old AS key, k.new
          FROM merge_tables AS t, columns_of(t) AS c, origin_of(c.root, c.name) AS o
          JOIN merge_listed_keys AS k USING (root, col)
         WHERE EXISTS (TABLE merge_keys)
        """;

    /// <param name="isForReport">Adds the rows that the lost ones refer to, and the present values.</param>
    public async Task<IReadOnlyList<LostRow>> ReadAsync(bool isForReport)
    {
        var keys = (await session.ListAsync(KeysSql)).ToLookup(
            row => new LostCell(row.Text("name"), row.Text("col"), row.Text("key")),
            row => new NewKey(row.Text("name"), row.Text("col"), row.Number("key"), row.Number("new"))
        );
        var parents = isForReport ? await LostParents.ReadAsync(session) : null;
        var present = isForReport ? await ReadPresentValuesAsync() : [];
        return await session.ListAsync(RowsSql, ToRow);

        LostRow ToRow(NamedRow row)
        {
            string[] versions = [row.Text("before"), row.Text("after"), row.Text("context")];
            var cells = versions.SelectMany(values => ListCells(row.Text("name"), values)).Distinct().ToArray();
            return new(row.Number("id"), row.Text("name"), row.Text("change"), row.Text("before"), row.Text("after"))
            {
                Root = row.TextOrNull("root"),
                Number = row.Text("number"),
                Context = row.Text("context"),
                Keys = [.. cells.SelectMany(cell => keys[cell]).Distinct()],
                Parents = parents?.Of(cells) ?? [],
                Present = present.GetValueOrDefault((row.Text("staged"), row.Text("number"))),
            };
        }
    }

    async Task<Dictionary<(string Staged, string Number), string>> ReadPresentValuesAsync()
    {
        await session.RunAsync(new MergeStatement(MergeSql.Read("PresentValues")));
        var rows = await session.ListAsync("TABLE merge_present_values");
        return rows.ToDictionary(row => (row.Text("staged"), row.Text("r")), row => row.Text("differences"));
    }

    static IEnumerable<LostCell> ListCells(string table, string values) =>
        (LostRow.Parse(values) ?? []).Select(one => new LostCell(table, one.Key, one.Value));
}

/// <summary>A masked value of a lost row.</summary>
internal sealed record LostCell(string Table, string Column, string? Value);
