using Primacy.Analysis;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;

namespace Primacy.Export.Decoding;

/// <summary>Writes the decoded rows of a table to an export. An incomplete row holds back its transactions.</summary>
internal sealed class DecodedTable(
    ForkTable table,
    TransactionFileWriter writer,
    ForkValues values,
    RowVersions versions,
    KeptRows? kept,
    SpaceShare space
) : IDisposable
{
    /// <summary>A row that does not fit keeps the values up to this length, to which others may refer.</summary>
    const int KeyLengthMax = 64;

    const int BytesPerLine = 32;

    readonly TableRowWriter _merge = new(writer, table.Own, versions) { Space = space };
    readonly ChangeDecoder _decoder = new(table, values, kept);
    readonly CatalogRelation _relation = table.Own.Changes.Relation!;
    int _undecoded;
    int _tooLarge;
    int _withoutRoom;
    bool _lacksKeys;

    /// <summary>True if more memory or disk space may give more rows.</summary>
    public bool LacksRoom => _withoutRoom > 0 || (_tooLarge > 0 && RowBytesMax < OversizedRows.LimitMax);

    public Wal.RelationFile File => _relation.File;

    string Name => $"{_relation.Schema}.{_relation.Name}";

    long RowBytesMax => Math.Min(RowSource.RowBytesMax, values.BytesMax);

    /// <summary>Describes the rows that are held back.</summary>
    public IEnumerable<Gap> FindGaps()
    {
        var start = $"The export of database {table.Own.Side.Database.Name} holds back";
        if (_undecoded > 0)
            yield return new(
                GapKind.UndecodedRows,
                table.Own.Side.SubjectOf(Name),
                $"{start} {HumanReadable.Count(_undecoded, "row")} of {Name} that could not be decoded.",
                _undecoded
            );
        if (_tooLarge > 0)
            yield return new(
                GapKind.LargeRows,
                table.Own.Side.SubjectOf(Name),
                $"{start} {HumanReadable.Count(_tooLarge, "row")} of {Name} with more than "
                    + $"{HumanReadable.Bytes((ulong)RowBytesMax)}, the limit of a row.",
                _tooLarge
            )
            {
                Limit = RowBytesMax,
            };
        if (_withoutRoom > 0)
            yield return new(
                GapKind.NoRoom,
                table.Own.Side.SubjectOf(Name),
                $"{start} {HumanReadable.Count(_withoutRoom, "row")} of {Name} for lack of memory or disk space.",
                _withoutRoom
            );
    }

    /// <param name="at">Null for a deleted row.</param>
    /// <param name="origin">Null for an inserted row.</param>
    public void Write(RowPosition? at, RowPosition? origin)
    {
        var (history, old, row, unknown, isComplete) = _decoder.Decode(at, origin);
        var fits = space.TryTake(history?.Transaction ?? -1, Measure(row) + Measure(old?.Values));
        if (!isComplete && IsTooLarge(values.SplitPresent(table.Own, at)))
            Hold(history, ref _tooLarge, $"wrote a row of {Name} that is too large for the export");
        else if (!fits)
            Hold(history, ref _withoutRoom, $"wrote more to {Name} than the decoder had room for");
        else if (!isComplete)
            Hold(history, ref _undecoded, $"changed a row of {Name} that could not be decoded from the saved WAL");
        _lacksKeys |= origin is null && unknown.Exists(column => column.IsKey);
        if (fits || TryShorten(row, old))
            Write(history, old, row, isNew: origin is null);
    }

    public void WriteTransient(RowHistory row) => _merge.InsertAndDelete(row);

    public void Dispose()
    {
        if (_lacksKeys)
            writer.HoldReferences(_relation);
        _merge.Dispose();
    }

    /// <summary>Returns the bytes of a row in COPY, without the rarer escapes.</summary>
    static long Measure(string?[]? row) =>
        row is null
            ? 0
            : BytesPerLine
                + row.Sum(value =>
                    3L + System.Text.Encoding.UTF8.GetByteCount(value ?? "") + value.AsSpan().Count('\\')
                );

    void Write(RowHistory? history, ForkRow? old, string?[]? row, bool isNew)
    {
        if (isNew && row is not null)
            _merge.Insert(history, row);
        else if (old is not null && row is not null)
            _merge.Update(history, old, row);
        else if (old is not null)
            _merge.Delete(history, old);
    }

    /// <summary>Removes the long values of a written row. Returns false if even the rest does not fit.</summary>
    bool TryShorten(string?[]? row, ForkRow? old)
    {
        if (row is null)
            return false;
        foreach (var version in (string?[][])[row, old?.Values ?? []])
        {
            for (var i = 0; i < version.Length; i++)
                version[i] = version[i]?.Length <= KeyLengthMax || table.Rows.Columns[i].IsKey ? version[i] : null;
        }
        var fits = space.TryTakeForKeys(Measure(row) + Measure(old?.Values));
        _lacksKeys |= !fits;
        return fits;
    }

    bool IsTooLarge(List<ReadOnlyMemory<byte>> stored) =>
        stored
            .Where((value, i) => !value.IsEmpty && table.Rows.Storage[i].Type.Length < 0)
            .Sum(value => (long)StoredValue.Measure(value.Span)) > RowBytesMax;

    void Hold(RowHistory? history, ref int count, string reason)
    {
        count++;
        if (history is { } known)
        {
            writer.Hold(known, reason);
            versions.Forget(File, known);
        }
        else
            writer.Hold(File, reason);
    }
}
