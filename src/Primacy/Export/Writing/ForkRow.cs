using Primacy.Export.Reading;

namespace Primacy.Export.Writing;

/// <summary>
/// The values that a changed row had at the fork, in the order of its table's present columns. An unchanged column has
/// the same text as in the present row. Other texts may differ from PostgreSQL's output of the same value.
/// </summary>
/// <param name="Unknown">For each column, whether its value is unknown; null if all are known.</param>
internal sealed record ForkRow(string?[] Values, bool[]? Unknown = null)
{
    public bool IsKnown(int column) => Unknown?[column] is not true;

    /// <summary>Returns whether all values are known that are not computed from others.</summary>
    public bool IsComplete(RowSource table) =>
        Unknown is null || table.Columns.Index().All(column => column.Item.IsGenerated || IsKnown(column.Index));
}
