using System.Globalization;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Copies;

/// <summary>
/// Writes WAL to segment files that PostgreSQL's own tools can read: each has the name and size of a segment, and the
/// suffix .partial until it is complete. See https://www.postgresql.org/docs/current/app-pgreceivewal.html.
/// </summary>
/// <param name="start">The start of the recording, which is the start of a segment.</param>
internal sealed class WalSegmentWriter(string directory, ulong segmentBytes, Lsn start) : IDisposable
{
    public const string PartialSuffix = ".partial";

    /// <summary>
    /// Disk space that stays free for the journal, which is on the same disk: incidents could not be journaled
    /// otherwise.
    /// </summary>
    public const ulong ReserveBytes = 32 << 20;

    FileStream? _open;
    string _name = "";
    Lsn _written = start;

    /// <summary>The position up to which WAL is durable.</summary>
    public Lsn FlushedLsn { get; private set; } = start;

    /// <summary>Gets the path of each file that is durable and no longer written.</summary>
    public Action<string>? Closed { get; init; }

    public static string GetFileName(TimelineId timeline, Lsn position, ulong segmentBytes)
    {
        var number = position.Value / segmentBytes;
        var perUpperHalf = (1UL << 32) / segmentBytes;
        return $"{timeline.Value:X8}{number / perUpperHalf:X8}{number % perUpperHalf:X8}";
    }

    /// <summary>Returns the name of the segment that has a position of a history.</summary>
    public static string GetFileNameIn(Lineage history, Lsn position, ulong segmentBytes)
    {
        var start = position.SegmentStart(segmentBytes);
        var timeline = WalRange.First(history.Timeline, history.Switches, segmentBytes, start, start).Timeline;
        return GetFileName(timeline, start, segmentBytes);
    }

    /// <summary>Returns the timeline of the complete segment with this name; null for other files.</summary>
    public static TimelineId? ParseTimeline(string name) =>
        name.Length == 24 && name.All(char.IsAsciiHexDigitUpper)
            ? new(uint.Parse(name.AsSpan(0, 8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture))
            : null;

    /// <summary>Returns the start of the complete segment with this name; null for other files.</summary>
    public static Lsn? ParseFileName(string name, ulong segmentBytes) =>
        name.Length == 24
        && ulong.TryParse(name.AsSpan(8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var halves)
            ? new Lsn((halves >> 32 << 32) + (uint)halves * segmentBytes)
            : null;

    /// <summary>Returns the start of a segment that may be partial or compressed; null for other files.</summary>
    public static Lsn? FindStart(string path, ulong segmentBytes) =>
        ParseFileName(SegmentFile.PlainName(path).Replace(PartialSuffix, "", StringComparison.Ordinal), segmentBytes);

    /// <summary>Appends WAL, which has to follow the data before it.</summary>
    /// <exception cref="IOException">The disk is full or failing.</exception>
    public void Append(TimelineId timeline, Lsn at, ReadOnlySpan<byte> data)
    {
        if (at != _written)
            throw new InvalidDataException($"it sent WAL from {at}, expected {_written}");
        while (!data.IsEmpty)
        {
            _open ??= Create(timeline);
            var room = segmentBytes - _written.Value % segmentBytes;
            var part = (int)Math.Min((ulong)data.Length, room);
            _open.Write(data[..part]);
            data = data[part..];
            _written = new Lsn(_written.Value + (ulong)part);
            if ((ulong)part == room)
                Finish();
        }
    }

    /// <summary>Flushes written WAL to disk.</summary>
    public void Sync()
    {
        if (FlushedLsn == _written)
            return;
        _open?.Flush(flushToDisk: true);
        FlushedLsn = _written;
    }

    /// <summary>Ends writing. The last segment stays partial.</summary>
    public void Close()
    {
        if (_open is null)
            return;
        Sync();
        _open.Dispose();
        _open = null;
        Closed?.Invoke(_name + PartialSuffix);
    }

    public void Dispose() => _open?.Dispose();

    /// <summary>
    /// Creates a file with the size of the whole segment, so that a full disk is detected before WAL is written. The
    /// rest consists of zeros, as in PostgreSQL's own segments.
    /// </summary>
    FileStream Create(TimelineId timeline)
    {
        var free = (ulong)new DriveInfo(directory).AvailableFreeSpace;
        if (free < segmentBytes + ReserveBytes)
            throw new IOException(
                $"its disk has {free >> 20} MiB free, of which {ReserveBytes >> 20} MiB are reserved for the journal."
            );
        _name = Path.Combine(directory, GetFileName(timeline, _written, segmentBytes));
        var file = PrivateFile.Create(_name + PartialSuffix, FileMode.CreateNew, (long)segmentBytes);
        file.SetLength((long)segmentBytes);
        DurableFile.SyncDirectory(directory);
        return file;
    }

    void Finish()
    {
        Sync();
        _open!.Dispose();
        _open = null;
        File.Move(_name + PartialSuffix, _name);
        DurableFile.SyncDirectory(directory);
        Closed?.Invoke(_name);
    }
}
