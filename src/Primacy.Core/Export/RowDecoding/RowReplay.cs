using Primacy.Export.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>A row as it was stored at a position, after the WAL record that ends at an LSN.</summary>
internal readonly record struct RowVersion(RelationFile File, RowPosition Position, Lsn At);

/// <summary>A row of the fork that is known from another source than the WAL.</summary>
internal sealed record SuppliedRow(RelationFile File, RowPosition Position, byte[] Bytes);

/// <summary>Finds certain versions of rows in WAL. Only their pages are kept, and only while they are needed.</summary>
internal sealed class RowReplay
{
    readonly Queue<RowVersion> _wanted;
    readonly Action<RowVersion, StoredRow> _found;

    /// <summary>The number of wanted versions on each page.</summary>
    readonly Dictionary<(RelationFile File, uint Block), int> _pages;
    readonly RowDecoder _decoder;
    readonly Lsn _first;
    Lsn? _start;

    public RowReplay(
        IEnumerable<RowVersion> wanted,
        Action<RowVersion, StoredRow> found,
        Decompressor zstd,
        long bytesMax
    )
    {
        (_wanted, _found) = (new(wanted.OrderBy(version => version.At.Value)), found);
        _pages = _wanted.CountBy(version => (version.File, version.Position.Block)).ToDictionary();
        _decoder = new RowDecoder((file, block) => _pages.ContainsKey((file, block)), zstd, bytesMax);
        _first = _wanted.FirstOrDefault().At;
    }

    /// <summary>Rows that the WAL lacks, by the end of the record that updates or deletes them.</summary>
    public Dictionary<Lsn, SuppliedRow> Supplied { get; init; } = [];

    public bool IsDone => _wanted.Count == 0;

    /// <inheritdoc cref="RowDecoder.HasOverflowed"/>
    public bool HasOverflowed => _decoder.HasOverflowed;

    /// <summary>True if a checkpoint began before all versions, so that earlier WAL has no further ones.</summary>
    public bool HasCheckpoint { get; private set; }

    /// <summary>Replays all records for which the reader has data.</summary>
    public void AddAll(WalReader reader)
    {
        while (!IsDone && reader.Read() == WalReadResult.Record)
        {
            var record = reader.Current;
            _start ??= record.Lsn;
            HasCheckpoint |= TransactionBaseline.FindCheckpoint(record) is { } redo && redo >= _start && redo < _first;
            if (Supplied.TryGetValue(record.End, out var old))
                _decoder.Remember(old.File, old.Position, old.Bytes, writer: 0);
            _decoder.Apply(record);
            while (_wanted.TryPeek(out var version) && version.At <= record.End)
                Answer(_wanted.Dequeue(), record.End);
        }
    }

    void Answer(RowVersion version, Lsn at)
    {
        if (version.At == at && _decoder.Find(version.File, version.Position) is { } row)
            _found(version, row);
        var page = (version.File, version.Position.Block);
        if (--_pages[page] > 0)
            return;
        _pages.Remove(page);
        _decoder.Forget(page.File, page.Block);
    }
}
