using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;

namespace Primacy.Export.Decoding;

/// <summary>The values of a row at the fork and now; null where it did not exist, or was not found.</summary>
/// <param name="Unknown">The columns whose present values are needed, but could not be decoded.</param>
internal readonly record struct DecodedChange(
    RowHistory? History,
    ForkRow? Old,
    string?[]? Row,
    List<RowColumn> Unknown,
    bool IsComplete
);

/// <summary>Prints the changed rows of a table, once their stored forms were read.</summary>
internal sealed class ChangeDecoder(ForkTable table, ForkValues values, KeptRows? kept)
{
    /// <summary>Takes the place of the values that could not be decoded.</summary>
    public string? Undecoded { get; init; }

    /// <param name="at">Null for a deleted row.</param>
    /// <param name="origin">Null for an inserted row.</param>
    public DecodedChange Decode(RowPosition? at, RowPosition? origin)
    {
        var history = origin is { } former ? table.Own.FindHistory(former) : table.Own.History?.Find(at!.Value);
        var (row, unknown) = at is null ? (null, []) : Decode(values.SplitPresent(table.Own, at), origin);
        var old = FindOld(origin, row);
        var isComplete = unknown is [] && (origin is null || old?.IsComplete(table.Rows) is true);
        return new(history, old, row, unknown, isComplete);
    }

    ForkRow? FindOld(RowPosition? origin, string?[]? row) =>
        origin is { } at ? table.Decode(at, row) ?? kept?.Find(table.Own, at, table.Rows.Columns.Count) : null;

    /// <summary>Returns a present row, and those of its unknown values that the export needs.</summary>
    (string?[]? Row, List<RowColumn> Unknown) Decode(List<ReadOnlyMemory<byte>> stored, RowPosition? former)
    {
        var (row, unknown) = (new string?[table.Rows.Columns.Count], new List<RowColumn>());
        if (stored.Count == 0 || stored.Count > table.Rows.StoredMax)
            return ([.. row.Select(_ => Undecoded)], [.. table.Rows.Columns]);
        foreach (var (index, column) in table.Rows.Columns.Index())
        {
            if (column.Stored >= stored.Count)
                row[index] = table.Rows.Storage[column.Stored].Missing;
            else if (!stored[column.Stored].IsEmpty)
            {
                row[index] = values.Print(
                    table.Own.Side,
                    table.Rows.Storage[column.Stored].Type,
                    stored[column.Stored].Span
                );
                if (row[index] is null && former is { } at && values.IsUnchanged(table.Own, at, column))
                    row[index] = kept?.Find(table.Own, at, row.Length)?.Values[index];
                if (row[index] is null && IsNeeded(column))
                    unknown.Add(column);
                row[index] ??= Undecoded;
            }
        }
        return (row, unknown);

        // An update needs the values that it has changed, and those that identify the row.
        bool IsNeeded(RowColumn column) =>
            former is not { } origin
            || column.IsKey
            || !table.Rows.HasPrimaryKey
            || !values.IsUnchanged(table.Own, origin, column);
    }
}
