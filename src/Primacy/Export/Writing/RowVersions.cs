using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Topology;
using Primacy.Wal;
using StoredValues = System.Collections.Generic.List<System.ReadOnlyMemory<byte>>;

namespace Primacy.Export.Writing;

/// <summary>A row with intermediate versions.</summary>
/// <param name="At">Its present position; null if it is deleted.</param>
internal readonly record struct VersionedRow(ExportedTable Table, RowPosition? At, RowHistory History)
{
    public List<ReplacedVersion> ListVersions() => Table.History?.ListVersions(History) ?? [];
}

/// <summary>The values that a transaction has left in a row; null if one of them could not be decoded.</summary>
internal readonly record struct PrintedVersion(int Transaction, string?[]? Values);

/// <summary>
/// The intermediate versions of rows, from WAL. A value with the bytes of the fork or of the present row gets the text
/// of that, so the decoder need not know its type if a query has read the row.
/// </summary>
internal sealed class RowVersions(ValuePrinter printer)
{
    /// <summary>The memory for finding a version, and for keeping it apart from its content.</summary>
    const int BytesPerVersion = 200;

    readonly Dictionary<(RelationFile File, int Previous), StoredHistory> _rows = [];
    readonly Dictionary<(uint Table, uint Value, int Number), byte[]> _chunks = [];
    long _freeBytes;

    /// <summary>The memory that all rows of the last reading would take.</summary>
    public long NeededBytes { get; private set; }

    public void Clear()
    {
        _rows.Clear();
        _chunks.Clear();
        NeededBytes = 0;
    }

    /// <summary>Replaces the known rows. Those that do not fit stay unknown.</summary>
    /// <param name="supplied">The rows of the fork that the WAL lacks.</param>
    public async Task ReadAsync(
        ExportedSide side,
        IEnumerable<VersionedRow> rows,
        long bytesMax,
        Dictionary<Lsn, SuppliedRow> supplied,
        CancellationToken cancellation
    )
    {
        Clear();
        _freeBytes = bytesMax;
        var wanted = new Dictionary<RowVersion, (StoredHistory Row, int Index)>();
        foreach (var row in rows)
        {
            if (ListPlaces(row) is not [_, ..] places || !TryReserve((long)places.Count * BytesPerVersion))
                continue;
            var stored = _rows[(row.Table.File, row.History.Previous)] = new(row, new byte[places.Count][]);
            foreach (var (index, place) in places.Index())
                wanted[place] = (stored, index);
        }
        await ForkValues.ReplayAsync(side, [.. wanted.Keys], Add, supplied, cancellation);
        await ForkValues.ReadChunksAsync(
            side,
            [.. _rows.Values.SelectMany(FindReplacedValues)],
            file => (side.Log.Files.GetValueOrDefault(file)?.Replaced ?? []).Select(chunk => PlaceOf(file, chunk)),
            AddChunk,
            cancellation
        );

        void Add(RowVersion place, StoredRow found) => Keep(wanted[place].Row, wanted[place].Index, found.Bytes);

        void AddChunk((uint, uint, int) chunk, byte[] content)
        {
            if (TryReserve(content.Length + BytesPerVersion))
                _chunks[chunk] = content;
        }
    }

    /// <summary>Makes a row unknown, because its first or last values are incomplete.</summary>
    public void Forget(RelationFile file, RowHistory row) => _rows.Remove((file, row.Previous));

    /// <summary>Returns the versions between the fork and the last one; none for an unknown row.</summary>
    /// <param name="old">The values at the fork; null for an inserted row.</param>
    /// <param name="row">The present values; null for a deleted row.</param>
    public IEnumerable<PrintedVersion> Print(ExportedTable table, RowHistory history, string?[]? old, string?[]? row)
    {
        if (_rows.GetValueOrDefault((table.File, history.Previous)) is not { IsComplete: true } stored)
            yield break;
        KnownRow[] known = [new(stored.AtFork, old), new(stored.Present, row), new(null, null)];
        foreach (var (version, values) in stored.Row.ListVersions().Zip(stored.Intermediate))
        {
            known[^1] = new(values, values is null ? null : Print(table.Rows!, values, known));
            yield return new(version.Writer, known[^1].Texts);
        }
    }

    static RowVersion PlaceOf(RelationFile file, ReplacedVersion version) => new(file, version.At, version.Written);

    static List<RowVersion> ListPlaces(VersionedRow row)
    {
        var (file, history) = (row.Table.File, row.History);
        var places = row.ListVersions().ConvertAll(version => PlaceOf(file, version));
        if (places is [])
            return places;
        if (history.Origin != default)
            places.Insert(0, new(file, history.Origin, history.First));
        if (row.At is { } at)
            places.Add(new(file, at, history.Last));
        return places;
    }

    static bool Has(StoredValues? row, int column, ReadOnlyMemory<byte> value) =>
        column < row?.Count && row[column].Span.SequenceEqual(value.Span);

    /// <summary>Returns the large values that only intermediate versions have.</summary>
    static IEnumerable<(uint Table, uint Value)> FindReplacedValues(StoredHistory stored)
    {
        var (atFork, present) = (stored.AtFork, stored.Present);
        return stored.Intermediate.SelectMany(values =>
            ForkValues.FindPointers(stored.Row.Table, (values ?? []).Index().Where(IsReplaced))
        );

        bool IsReplaced((int Index, ReadOnlyMemory<byte> Value) column) =>
            !Has(atFork, column.Index, column.Value) && !Has(present, column.Index, column.Value);
    }

    string?[]? Print(Reading.RowSource source, StoredValues values, KnownRow[] known)
    {
        if (values.Count > source.StoredMax)
            return null;
        var texts = new string?[source.Columns.Count];
        for (var index = 0; index < texts.Length; index++)
        {
            var column = source.Columns[index].Stored;
            var (type, missing) = source.Storage[column];
            if (column >= values.Count)
                texts[index] = missing;
            else if (Array.Find(known, row => Has(row.Stored, column, values[column])).Texts is { } same)
                texts[index] = same[index];
            else if (values[column].IsEmpty)
                texts[index] = null;
            else if (printer.PrintStored(type, values[column].Span, FindChunk) is { } text)
                texts[index] = text;
            else
                return null;
        }
        return texts;
    }

    byte[]? FindChunk(uint table, uint value, int number) => _chunks.GetValueOrDefault((table, value, number));

    /// <summary>A row that does not fit leaves its memory to the others.</summary>
    void Keep(StoredHistory stored, int index, byte[] bytes)
    {
        var key = (stored.Row.Table.File, stored.Row.History.Previous);
        if (!_rows.ContainsKey(key))
            NeededBytes += bytes.Length;
        else if (TryReserve(bytes.Length))
            stored.Versions[index] = bytes;
        else
        {
            _rows.Remove(key);
            _freeBytes += stored.Versions.Sum(version => BytesPerVersion + (version?.LongLength ?? 0));
            Array.Clear(stored.Versions);
        }
    }

    bool TryReserve(long bytes)
    {
        NeededBytes += bytes;
        var fits = bytes <= _freeBytes;
        _freeBytes -= fits ? bytes : 0;
        return fits;
    }

    /// <summary>A version in both forms.</summary>
    readonly record struct KnownRow(StoredValues? Stored, string?[]? Texts);

    /// <summary>The versions of a row in their order, including those of the fork and of now if it has them.</summary>
    sealed record StoredHistory(VersionedRow Row, byte[]?[] Versions)
    {
        public bool IsComplete => Array.TrueForAll(Versions, version => version is not null);

        public StoredValues? AtFork => IsInserted ? null : Split(Versions[0]);

        public StoredValues? Present => Row.At is null ? null : Split(Versions[^1]);

        public IEnumerable<StoredValues?> Intermediate =>
            Versions.Skip(IsInserted ? 0 : 1).SkipLast(Row.At is null ? 0 : 1).Select(Split);

        bool IsInserted => Row.History.Origin == default;

        StoredValues? Split(byte[]? row) =>
            row is null ? null : StoredRow.TrySplit(row, Row.Table.Rows!.Storage.Select(column => column.Type));
    }
}
