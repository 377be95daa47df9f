using Primacy.Postgres;

namespace Primacy.Merge;

/// <summary>The form in which people may see values that the client has read. Masking.sql has the rule.</summary>
internal sealed class MaskedValues(Dictionary<MaskedValues.Cell, string> shown)
{
    public static async Task<MaskedValues> ReadAsync(MergeSession session, IEnumerable<Cell> wanted)
    {
        Cell[] cells = [.. wanted.Distinct()];
        var masked = await session.ListAsync(
            $"""
            WITH cells AS (
                SELECT * FROM unnest({ListAll(cell => cell.Table)}, {ListAll(cell => cell.Column)},
                                     {ListAll(cell => cell.Value)}) WITH ORDINALITY AS c (root, col, value, i)),
            hints AS MATERIALIZED (
                SELECT c.root, col, hint_in(min(staged), col) AS hint FROM (SELECT DISTINCT root, col FROM cells) AS c
                  JOIN merge_tables AS t ON t.root::text = c.root GROUP BY 1, 2)
            SELECT i - 1 AS place, mask(value, hint) AS shown FROM cells JOIN hints USING (root, col)
            """,
            row => (cells[row.Number("place")], row.Text("shown"))
        );
        return new(masked.ToDictionary());

        string ListAll(Func<Cell, string> part) => SqlText.ArrayOf(cells.Select(part), "text");
    }

    /// <summary>A value that was not read is hidden completely.</summary>
    public string Show(string table, string column, string value) =>
        shown.GetValueOrDefault(new(table, column, value), "***");

    /// <param name="Table">The name of the table, or of the root of a partition.</param>
    internal sealed record Cell(string Table, string Column, string Value);
}
