namespace Primacy.Merge.Pairing;

/// <summary>
/// The way in which the search compares a column. It follows from the merge's classification, including the hint of a
/// name, so it must not decide that work is skipped.
/// </summary>
internal enum ColumnRole
{
    Content,

    /// <summary>A generated key. A repetition has its own.</summary>
    Key,

    /// <summary>The key of another row, which is content even if it looks random.</summary>
    Reference,

    /// <summary>A password, salt or token, which is not shown.</summary>
    Secret,

    /// <summary>A state that moves on after the insert.</summary>
    Status,
}

/// <summary>A column of a table that has lost changes.</summary>
internal sealed class ComparedColumn
{
    public required string Name { get; init; }

    /// <summary>The name with schema and table, as a word of a decision.</summary>
    public required string FullName { get; init; }

    public ColumnRole Role { get; init; }

    /// <summary>The full name of the column that it refers to, by a foreign key or a decision.</summary>
    public string? Parent { get; init; }

    /// <summary>True if it identifies a row by itself.</summary>
    public bool IsUnique { get; init; }

    /// <summary>True if it is part of the key by which a decision names a row.</summary>
    public bool IsNaming { get; init; }

    /// <summary>True if other work adds to it, so that a repeated update gives another value.</summary>
    public bool IsSum { get; set; }

    public bool IsNumber { get; init; }

    public bool IsTimestamp { get; init; }

    /// <summary>Returns a value without its secrets. It is set before a pair is described.</summary>
    public Func<string, string> Mask { get; set; } = value => value;

    /// <summary>True if a decision says what becomes of a value that both servers have changed.</summary>
    public bool HasRule { get; init; }
}

/// <summary>A table with its partitions.</summary>
internal sealed record ComparedTable(string Name, ComparedColumn[] Columns, UniqueKey[] Keys)
{
    /// <summary>The lost transactions that insert into it, including those that an earlier run has applied.</summary>
    public long Inserters { get; init; }
}

/// <summary>The columns of a unique index.</summary>
/// <param name="ConfirmsPairs">True if the decision "repeated" names it.</param>
internal sealed record UniqueKey(ComparedColumn[] Columns, bool ConfirmsPairs);

/// <summary>A row of either server, with a text for each column of its table.</summary>
internal sealed class ComparedRow(ComparedTable table, long transaction, string?[] values)
{
    public ComparedTable Table => table;

    /// <summary>The lost transaction that wrote the row, or its last writer on the primary.</summary>
    public long Transaction => transaction;

    public string?[] Values => values;

    /// <summary>True for a row of the primary from before the fork, which only shows what content is common.</summary>
    public bool IsOld { get; init; }

    public IEnumerable<(ComparedColumn Column, string Value)> Cells =>
        table.Columns.Zip(values).Where(cell => cell.Second is not null).Select(cell => (cell.First, cell.Second!));

    /// <summary>A row without a key is identified by all of its values.</summary>
    public (ComparedTable, string) Identity
    {
        get
        {
            string?[] key = [.. Cells.Where(cell => cell.Column.IsNaming).Select(cell => cell.Value)];
            return (table, string.Join('\0', key is [] ? values : key));
        }
    }

    public string? ValueOf(ComparedColumn column) => values[Array.IndexOf(table.Columns, column)];

    /// <summary>Returns a value as people may see it.</summary>
    public string Show(ComparedColumn column) => ValueOf(column) is { } value ? column.Mask(value) : "NULL";
}

/// <summary>A lost update or deletion.</summary>
/// <param name="After">The row after an update; null for a deletion.</param>
/// <param name="Kept">The row on the primary, which is old unless it was written since the fork.</param>
internal sealed record LostModification(ComparedRow Before, ComparedRow? After, ComparedRow? Kept)
{
    public IEnumerable<ComparedColumn> Changed =>
        Before.Table.Columns.Where((_, index) => After is not null && After.Values[index] != Before.Values[index]);
}

/// <summary>The changes of one lost transaction.</summary>
internal sealed record LostWork(
    long Id,
    DateTimeOffset Committed,
    IReadOnlyList<ComparedRow> Inserts,
    IReadOnlyList<LostModification> Modifications
)
{
    public IEnumerable<ComparedRow> Rows =>
        Inserts.Concat(Modifications.SelectMany(one => new[] { one.Before, one.After }).OfType<ComparedRow>());
}
