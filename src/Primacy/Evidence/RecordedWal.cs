using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Local copies of complete segments of one server. They are read instead of the server's, which may be removed.
/// </summary>
/// <param name="segments">The files by the position of their start.</param>
/// <param name="segmentBytes">The size of each.</param>
internal sealed class RecordedWal(Dictionary<Lsn, string> segments, ulong segmentBytes)
{
    const int PieceBytes = 256 << 10;

    (string Path, Func<Stream> Open)? _last;

    /// <summary>The parts that readers skip, in their order.</summary>
    public IReadOnlyList<WalHole> Holes { get; init; } = [];

    /// <summary>Returns the way to open a file. It is used for all pieces of that file.</summary>
    public Func<string, Func<Stream>> Prepare { get; init; } = path => new SegmentFile(path).Open;

    /// <summary>
    /// Returns the segment before that of the last checkpoint before a fork, as far as there is no gap. It is after
    /// the fork if the fork's own segment is missing.
    /// </summary>
    public Lsn FindDecodingStart(Lsn fork, CancellationToken cancellation)
    {
        var start = fork.SegmentStart(segmentBytes);
        start = segments.Keys.Where(one => one >= start).DefaultIfEmpty(start).Min();
        for (Lsn? checkpoint = null; start <= fork; start = new(start.Value - segmentBytes))
        {
            checkpoint ??= FindCheckpoint(start, fork, cancellation);
            if (
                start < checkpoint?.SegmentStart(segmentBytes)
                || !segments.ContainsKey(new(start.Value - segmentBytes))
            )
                break;
        }
        return start;
    }

    /// <summary>Returns the first of the last consecutive segments, of which it takes at most a number.</summary>
    public Lsn FindLastSegments(int countMax)
    {
        var start = segments.Keys.Max();
        for (var count = 1; count < countMax && segments.ContainsKey(new(start.Value - segmentBytes)); count++)
            start = new(start.Value - segmentBytes);
        return start;
    }

    /// <summary>Reads all records. Before a known end, an error is damage, and reading continues behind it.</summary>
    public WalSurvey Survey(Lsn start, Lsn end, CancellationToken cancellation)
    {
        const ulong Page = WalReader.PageBytes;
        var (survey, reader) = (new WalSurvey(start), new WalReader(start));
        while (reader.Position < end)
        {
            if (TryRead(survey.Tail is null ? end : Lsn.Min(end, new(reader.Position.Value + Page))))
                continue;
            var next = new Lsn(survey.Tail?.To.Value + Page ?? (survey.End.Value + Page - 1) / Page * Page);
            if (!segments.ContainsKey(next.SegmentStart(segmentBytes)))
                next = segments.Keys.Where(one => one > next).DefaultIfEmpty(end).Min();
            survey.Skip(reader.Position, next);
            reader.SkipTo(next);
        }
        // The last record may end with zeros, and a later recording may continue this one.
        while (survey.Tail is null && TryRead(new(ulong.MaxValue))) { }
        return survey;

        bool TryRead(Lsn limit)
        {
            cancellation.ThrowIfCancellationRequested();
            if (!TryReadInto(reader, limit))
                return false;
            while (reader.Read() is WalReadResult.Record)
                survey.Add(reader.Current);
            return reader.Error is null;
        }
    }

    /// <summary>Supplies the next data to a reader, up to an end position; false if it is not recorded.</summary>
    public bool TryReadInto(WalReader reader, Lsn end)
    {
        if (Holes.FirstOrDefault(one => reader.Position < one.To) is { } hole)
        {
            if (reader.Position >= hole.From)
            {
                reader.SkipTo(hole.To);
                return true;
            }
            end = Lsn.Min(end, hole.From);
        }
        reader.SegmentBytes = (uint)segmentBytes;
        var offset = reader.Position.Value % segmentBytes;
        var start = new Lsn(reader.Position.Value - offset);
        if (!segments.TryGetValue(start, out var path))
            return false;
        var wanted = (int)Math.Min(Math.Min(segmentBytes - offset, end.BytesSince(reader.Position)), PieceBytes);
        try
        {
            if (_last is not { } last || last.Path != path)
                _last = last = (path, Prepare(path));
            using var file = last.Open();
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

    /// <summary>Returns the start of the last checkpoint whose record begins in a segment, before a fork.</summary>
    Lsn? FindCheckpoint(Lsn segment, Lsn fork, CancellationToken cancellation)
    {
        var (reader, found) = (new WalReader(segment), (Lsn?)null);
        var end = Lsn.Min(fork, new(segment.Value + segmentBytes + WalReader.PageBytes));
        while (reader.Error is null && reader.Position < end && TryReadInto(reader, end))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
                found = TransactionBaseline.FindCheckpoint(reader.Current) ?? found;
        }
        return found;
    }
}
