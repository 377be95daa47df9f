using Primacy.Postgres;

namespace Primacy.Merge;

/// <summary>The rows that the lost rows of a dry run refer to, directly or through others (Parents.sql).</summary>
internal sealed class LostParents(ILookup<LostCell, (RowReference Reference, LostCell? Kind)> references)
{
    const string RowsSql = """
        SELECT id, root, (SELECT string_agg(mask_parent(root, version)::text, chr(10) ORDER BY i)
                            FROM unnest(versions) WITH ORDINALITY AS v (version, i)) AS versions
          FROM merge_parent_rows
        """;

    const string LinksSql = """
        SELECT l.child, l.col, mask(l.key, masking_hint(c.root::text, l.col, '')) AS key, p.id, l.is_guess
          FROM merge_parent_links AS l JOIN merge_parent_rows AS c ON c.id = l.child
          JOIN merge_parent_rows AS p ON (p.root, p.col, p.key) = (l.parent, l.parent_col, l.key)
         WHERE p.versions IS NOT NULL OR NOT l.is_guess ORDER BY l.child, l.col, p.id
        """;

    const string ReferencesSql = """
        SELECT f.name, f.col, mask(f.key, hint_in(f.staged, f.col)) AS key, p.id, f.is_guess, f.kind,
               mask(f.kind_value, hint_in(f.staged, f.kind)) AS kind_value
          FROM merge_lost_references AS f
          JOIN merge_parent_rows AS p ON (p.root, p.col, p.key) = (f.parent, f.parent_col, f.key)
         WHERE p.versions IS NOT NULL OR NOT f.is_guess
        """;

    public static async Task<LostParents> ReadAsync(MergeSession session)
    {
        await session.RunAsync(new MergeStatement(MergeSql.Read("Parents")));
        var rows = (await session.ListAsync(RowsSql)).ToDictionary(
            row => row.Number("id"),
            row => new ParentRow(row.Text("root"), [.. row.Lines("versions").Distinct()])
        );
        foreach (var link in await session.ListAsync(LinksSql))
            rows[link.Number("child")].Parents.Add(ToReference(link));
        return new(
            (await session.ListAsync(ReferencesSql)).ToLookup(
                row => new LostCell(row.Text("name"), row.Text("col"), row.Text("key")),
                row => (ToReference(row), ToKind(row))
            )
        );

        RowReference ToReference(NamedRow row) =>
            new(rows[row.Number("id")], row.Text("col"), row.Text("key"), row.Flag("is_guess"));

        static LostCell? ToKind(NamedRow row) =>
            row.TextOrNull("kind") is { } kind ? new(row.Text("name"), kind, row.Text("kind_value")) : null;
    }

    /// <summary>Returns the references of the lost row that has these values.</summary>
    public RowReference[] Of(LostCell[] cells) =>
        [
            .. cells
                .SelectMany(cell => references[cell])
                .Where(one => one.Kind is null || cells.Contains(one.Kind))
                .Select(one => one.Reference)
                .Distinct(),
        ];
}

/// <param name="Column">The column that refers to the row, with the value <paramref name="Key"/>.</param>
/// <param name="IsGuess">True if only the name of that column points to the row's table.</param>
internal sealed record RowReference(ParentRow Row, string Column, string Key, bool IsGuess);

/// <summary>A row that others refer to. It is no record, because references can form a circle.</summary>
internal sealed class ParentRow(string table, IReadOnlyList<string> versions)
{
    public string Table => table;

    /// <summary>The masked values that it has and has had, as JSON objects; none if it cannot be read.</summary>
    public IReadOnlyList<string> Versions => versions;

    public List<RowReference> Parents { get; } = [];
}
