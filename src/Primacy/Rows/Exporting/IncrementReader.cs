using System.Buffers.Binary;
using System.Globalization;
using Primacy.RowComparison;
using Primacy.Rows.Reading;

namespace Primacy.Rows.Exporting;

/// <summary>Finds what each transaction did to a row that several have updated, by comparing its versions.</summary>
internal sealed class IncrementReader(ExportedTable table, RowSource rows, ForkValues values)
{
    const long StampMicrosecondsMax = 60_000_000;

    /// <summary>With at most this many digits before and after the point, a difference of decimals is exact.</summary>
    const int DigitsMax = 13;

    /// <summary>Returns at least one increment for each transaction; none if a version is unknown.</summary>
    public List<Increment> Read(RowHistory row)
    {
        var replaced = table.FindReplaced(row.Origin);
        if (replaced.Count == 0 || values.SplitVersions(table, row.Origin) is not { } versions)
            return [];
        List<Increment> increments = [];
        foreach (var (step, writer) in replaced.Select(version => version.Writer).Append(row.Transaction).Index())
        {
            var transaction = table.Side.Log.Transactions[writer];
            var unchanged = new Increment(transaction.Id, Column: null, Difference: null, IsStamp: true);
            increments.AddRange(Compare(versions[step], versions[step + 1], transaction).DefaultIfEmpty(unchanged));
        }
        return increments;
    }

    static decimal? Parse(string? number) =>
        number is not null
        && number.TrimStart('-').Split('.').All(digits => digits.Length <= DigitsMax)
        && decimal.TryParse(number, CultureInfo.InvariantCulture, out var value)
            ? value
            : null;

    IEnumerable<Increment> Compare(
        List<ReadOnlyMemory<byte>> before,
        List<ReadOnlyMemory<byte>> after,
        CommittedTransaction transaction
    )
    {
        foreach (var (index, column) in rows.Columns.Index())
        {
            if (column.IsGenerated || IsUnchanged(before, after, column.Stored))
                continue;
            var difference = rows.Storage[column.Stored].Type.IsExactNumber
                ? Parse(Print(after, column.Stored)) - Parse(Print(before, column.Stored))
                : null;
            yield return new(transaction.Id, index + 1, difference, IsStamp(after, column.Stored, transaction.At));
        }
    }

    /// <summary>A version that is older than a column does not store it, and has its default.</summary>
    bool IsUnchanged(List<ReadOnlyMemory<byte>> before, List<ReadOnlyMemory<byte>> after, int column)
    {
        if (column >= after.Count)
            return true;
        if (column < before.Count)
            return before[column].Span.SequenceEqual(after[column].Span);
        return rows.Storage[column].Missing is { } missing ? Print(after, column) == missing : after[column].IsEmpty;
    }

    string? Print(List<ReadOnlyMemory<byte>> version, int column)
    {
        var (type, missing) = rows.Storage[column];
        if (column >= version.Count)
            return missing;
        return version[column].IsEmpty ? null : values.Print(table.Side, type, version[column].Span);
    }

    bool IsStamp(List<ReadOnlyMemory<byte>> version, int column, long committed) =>
        rows.Storage[column].Type.Output is "timestamp_out" or "timestamptz_out"
        && BinaryPrimitives.TryReadInt64LittleEndian(version[column].Span, out var time)
        && time > committed - StampMicrosecondsMax
        && time < committed + StampMicrosecondsMax;
}

/// <summary>A transaction's change of one column.</summary>
/// <param name="Column">Its number, from 1; null if the transaction has updated the row without changing it.</param>
/// <param name="Difference">Null unless both values are exact numbers.</param>
/// <param name="IsStamp">True if the change only notes when the row was updated.</param>
internal readonly record struct Increment(uint Transaction, int? Column, decimal? Difference, bool IsStamp);
