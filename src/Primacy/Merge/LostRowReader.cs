using System.Text.Json;
using Primacy.Postgres;

namespace Primacy.Merge;

/// <summary>Reads the lost rows of a dry run (Listing.sql), and joins them with their new keys and parents.</summary>
internal sealed class LostRowReader(MergeSession session)
{
    const string RowsSql = """
        WITH tables AS MATERIALIZED (
            SELECT t, (SELECT jsonb_object_agg(col, hint_in(staged, col)) FROM unnest(columns) AS col) AS hints
              FROM merge_tables AS t)
        SELECT r.id, (t).name, r.change, mask_row(r.before, hints) AS before, mask_row(r.after, hints) AS after,
               mask_row(r.context, hints) AS context
          FROM tables, list_lost_rows(t) AS r ORDER BY (t).name, r.number
        """;

    const string KeysSql = """
        SELECT t.name, c.name AS col, k.old AS key, k.new
          FROM merge_tables AS t, columns_of(t) AS c, origin_of(c.root, c.name) AS o
          JOIN merge_listed_keys AS k USING (root, col)
         WHERE EXISTS (TABLE merge_keys)
        """;

    const string ParentsSql = """
        SELECT t.name, f.col, mask(p.key, hint_in(t.staged, f.col)) AS key, f.parent, p.texts, f.is_guess, f.kind,
               mask(f.kind_value, hint_in(t.staged, f.kind)) AS kind_value
          FROM merge_tables AS t, list_references(t) AS f, list_parent_rows(t, f.col, f.parent, f.parent_col) AS p
         WHERE t.rel IS NOT NULL
        """;

    public async Task<IReadOnlyList<LostRow>> ReadAsync(bool withParents)
    {
        var keys = (await session.ListAsync(KeysSql)).ToLookup(
            CellOf,
            row => new NewKey(row.Text("name"), row.Text("col"), row.Number("key"), row.Number("new"))
        );
        var parents = (withParents ? await session.ListAsync(ParentsSql) : []).ToLookup(
            CellOf,
            row =>
                (
                    Row: new ParentRow(
                        row.Text("parent"),
                        row.Text("texts"),
                        row.Text("col"),
                        row.Text("key"),
                        row.Flag("is_guess")
                    ),
                    Kind: new Cell(row.Text("name"), row.Text("kind"), row.Text("kind_value"))
                )
        );
        return await session.ListAsync(RowsSql, ToRow);

        LostRow ToRow(NamedRow row)
        {
            string[] versions = [row.Text("before"), row.Text("after"), row.Text("context")];
            var cells = versions.SelectMany(values => ListCells(row.Text("name"), values)).Distinct().ToArray();
            return new(row.Number("id"), row.Text("name"), row.Text("change"), row.Text("before"), row.Text("after"))
            {
                Context = row.Text("context"),
                Keys = [.. cells.SelectMany(cell => keys[cell]).Distinct()],
                Parents =
                [
                    .. cells
                        .SelectMany(cell => parents[cell])
                        .Where(one => one.Kind.Column is "" || cells.Contains(one.Kind))
                        .Select(one => one.Row)
                        .Distinct(),
                ],
            };
        }
    }

    static Cell CellOf(NamedRow row) => new(row.Text("name"), row.Text("col"), row.Text("key"));

    static Cell[] ListCells(string table, string values)
    {
        if (values is "")
            return [];
        using var json = JsonDocument.Parse(values);
        return [.. json.RootElement.EnumerateObject().Select(one => new Cell(table, one.Name, one.Value.GetString()))];
    }

    sealed record Cell(string Table, string Column, string? Value);
}
