using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Local copies of complete segments of one postmaster. They are read instead of the server's, which may be removed.
/// </summary>
/// <param name="segments">The files by the position of their start.</param>
/// <param name="segmentBytes">The size of each.</param>
internal sealed class RecordedWal(Dictionary<Lsn, string> segments, ulong segmentBytes)
{
    const int PieceBytes = 256 << 10;

    (string Path, SegmentFile File)? _last;

    /// <summary>Supplies the next data to a reader, up to an end position; false if it is not recorded.</summary>
    public bool TryReadInto(WalReader reader, Lsn end)
    {
        var offset = reader.Position.Value % segmentBytes;
        var start = new Lsn(reader.Position.Value - offset);
        if (!segments.TryGetValue(start, out var path))
            return false;
        var wanted = (int)Math.Min(Math.Min(segmentBytes - offset, end.BytesSince(reader.Position)), PieceBytes);
        try
        {
            if (_last is not { } last || last.Path != path)
                _last = last = (path, new(path));
            using var file = last.File.Open();
            file.Position = (long)offset;
            var count = file.Read(reader.GetMemory(wanted).Span[..wanted]);
            reader.Advance(count);
            return count > 0;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // The server may still have it.
            segments.Remove(start);
            return false;
        }
    }
}
