using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Checks that later WAL of a server continues the saved WAL of an earlier postmaster. It reads that WAL twice from its
/// last complete segment on: once as it was saved, and once with the later WAL after that segment.
/// </summary>
/// <remarks>
/// For example, the segments 3 and 4 were saved, and the beginning of 5. After its crash, the server has only 5. Its
/// first record there must follow the last one in 4, by position and checksum, and it must have every saved record
/// of 5.
/// </remarks>
internal sealed class WalSeam
{
    public static readonly Lsn NoEnd = new(ulong.MaxValue);

    readonly KeyValuePair<Lsn, string>[] _complete;
    readonly RecordedWal _saved;
    readonly WalComparer _comparer;

    /// <summary>The end of the last complete segment.</summary>
    readonly Lsn _boundary;

    /// <param name="earlier">The files by the position of their start. At least one is complete.</param>
    /// <param name="segmentBytes">The size of each.</param>
    public WalSeam(Dictionary<Lsn, string> earlier, ulong segmentBytes)
    {
        _complete = [.. earlier.Where(segment => !SegmentFile.IsPartial(segment.Value))];
        var start = _complete.Max(segment => segment.Key);
        (_saved, _comparer, _boundary) = (new(earlier, segmentBytes), new(start), new(start.Value + segmentBytes));
    }

    /// <summary>The reader to which the caller supplies the later WAL.</summary>
    public WalReader Later => _comparer.Other;

    /// <summary>True if the later WAL has all saved records, and at least one that ends after the boundary.</summary>
    bool IsContinued =>
        !_comparer.HasForked
        && _comparer.NeedsOne
        && Later.Position > _boundary
        && (!_comparer.NeedsOther || _comparer.To > _boundary);

    /// <summary>Compares what was supplied so far. Returns true if the result depends on more later WAL.</summary>
    public bool NeedsLaterWal()
    {
        do _comparer.Advance();
        while (!_comparer.HasForked && TryReadSaved());
        return !_comparer.HasForked && _comparer.NeedsOther && Later.Error is null && Later.Position >= _boundary;
    }

    /// <summary>Adds the complete segments of the earlier postmaster if the later WAL continues them.</summary>
    public void AddIfContinued(Dictionary<Lsn, string> segments)
    {
        foreach (var (start, path) in IsContinued ? _complete : [])
            segments.TryAdd(start, path);
    }

    bool TryReadSaved() =>
        (_comparer is { NeedsOne: true, One.Error: null } && _saved.TryReadInto(_comparer.One, NoEnd))
        || (
            _comparer is { NeedsOther: true, Other.Error: null }
            && Later.Position < _boundary
            && _saved.TryReadInto(Later, _boundary)
        );
}
