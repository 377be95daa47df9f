using System.Globalization;
using System.Text.Json;

namespace Primacy.Recovery;

/// <summary>Reads the lost rows of a dry run (Listing.sql), and joins them with their new keys and parents.</summary>
internal sealed class LostRowReader(MergeSession session)
{
    const string RowsSql = """
        SELECT r.id, t.name, r.change, r.before, r.after, r.context
          FROM merge_tables AS t, list_lost_rows(t) AS r ORDER BY t.name, r.number
        """;

    const string SecretsSql = """
        SELECT name, col FROM merge_tables, unnest(columns) AS col WHERE hint_in(staged, col) = 'secret'
        """;

    const string KeysSql = """
        SELECT t.name, c.name, k.old, k.new
          FROM merge_tables AS t, columns_of(t) AS c, origin_of(c.root, c.name) AS o
          JOIN merge_listed_keys AS k USING (root, col)
         WHERE EXISTS (TABLE merge_keys)
        """;

    const string ParentsSql = """
        SELECT t.name, f.col, p.key, f.parent, p.texts, f.is_guess, f.kind, f.kind_value
          FROM merge_tables AS t, list_references(t) AS f, list_parent_rows(t, f.col, f.parent, f.parent_col) AS p
         WHERE t.rel IS NOT NULL
        """;

    public async Task<IReadOnlyList<LostRow>> ReadAsync(bool withParents)
    {
        var secrets = (await session.ListAsync(SecretsSql, row => row)).ToLookup(row => row[0], row => row[1]);
        var keys = (await session.ListAsync(KeysSql, row => row)).ToLookup(
            CellOf,
            row => new NewKey(row[0], row[1], Number(row[2]), Number(row[3]))
        );
        var parents = (withParents ? await session.ListAsync(ParentsSql, row => row) : []).ToLookup(
            CellOf,
            row =>
                (
                    Row: new ParentRow(row[3], row[4], row[1], row[2], row[5] is "t"),
                    Kind: new Cell(row[0], row[6], row[7])
                )
        );
        return await session.ListAsync(RowsSql, ToRow);

        LostRow ToRow(string[] row)
        {
            var cells = row[3..].SelectMany(values => ListCells(row[1], values)).Distinct().ToArray();
            return new(Number(row[0]), row[1], row[2], row[3], row[4])
            {
                Context = row[5],
                Secrets = [.. secrets[row[1]]],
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

    static Cell CellOf(string[] row) => new(row[0], row[1], row[2]);

    static Cell[] ListCells(string table, string values)
    {
        if (values is "")
            return [];
        using var json = JsonDocument.Parse(values);
        return [.. json.RootElement.EnumerateObject().Select(one => new Cell(table, one.Name, one.Value.GetString()))];
    }

    static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    sealed record Cell(string Table, string Column, string? Value);
}
