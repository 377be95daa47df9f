using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.CatchUp;

/// <summary>
/// Reads and extends pg_wal of a running standby. Files are written in place and never replaced, because the WAL
/// receiver may have them open. If it still streams, it writes the same bytes at the same positions.
/// </summary>
internal sealed partial class StandbyWal : IDisposable
{
    /// <summary>PostgreSQL deletes files with such a name after a crash.</summary>
    const string TemporaryPrefix = "xlogtemp.primacy-";

    /// <summary>A promotion copies the last segment, and its clients need more.</summary>
    const long SpareSegments = 3;

    readonly string _data;
    readonly string _wal;
    long _appendedBytes;

    /// <summary>Creates the marker, and deletes the temporary files of a run that was killed.</summary>
    public StandbyWal(string dataDirectory)
    {
        (_data, _wal) = (dataDirectory, Path.Combine(dataDirectory, "pg_wal"));
        System = ControlFile.ReadSystem(_data) ?? throw new CatchUpException($"{_data} has no {ControlFile.Name}");
        DeleteTemporary(TemporaryPrefix);
        Create(Path.Combine(_wal, Marker)).Dispose();
    }

    public SystemIdentifier System { get; }

    /// <summary>An empty file in pg_wal. Unlike a host name or a port, it identifies the member beyond doubt.</summary>
    public string Marker { get; } = TemporaryPrefix + RandomNumberGenerator.GetHexString(32, lowercase: true);

    /// <summary>Finds the last valid record, by reading from ever further before the received position.</summary>
    /// <exception cref="CatchUpException">The files do not match the history or the position.</exception>
    public WalTail FindTail(Lineage lineage, uint segmentBytes, Lsn received)
    {
        var tail = new WalTail(System, lineage.Timeline, segmentBytes, default, default, received);
        RequireStandby(tail);
        if (BranchDirectory.ReadLineage(_wal, lineage.Timeline) != lineage)
            throw new CatchUpException($"pg_wal has another history of timeline {lineage.Timeline}");
        var start = received;
        for (ulong step = WalReader.PageBytes; tail.End == default; step = Math.Min(4 * step, segmentBytes))
        {
            var toSegmentStart = (start.Value - 1) % segmentBytes + 1;
            start = new Lsn(start.Value - Math.Min(step, toSegmentStart)).SegmentStart(WalReader.PageBytes);
            if (!File.Exists(PathOf(tail, start)))
                throw new CatchUpException($"pg_wal has no valid record before {received}");
            tail = ReadToEnd(tail, start);
        }
        return tail;
    }

    public byte[] Read(WalTail tail, Lsn at, int count)
    {
        var bytes = new byte[count];
        foreach (var (position, part) in Split(tail, at, bytes))
        {
            using var file = new FileStream(
                PathOf(tail, position),
                FileMode.Open,
                FileAccess.Read,
                FileShare.ReadWrite
            );
            file.Position = (long)(position.Value % tail.SegmentBytes);
            file.ReadExactly(part.Span);
        }
        return bytes;
    }

    /// <summary>Writes in order and synchronously, so that an interruption leaves a durable prefix.</summary>
    /// <param name="archivedTo">The end of the segments that need not be archived.</param>
    public void Append(WalTail tail, Lsn at, byte[] bytes, Lsn archivedTo)
    {
        if (tail.EndsSegment && at == tail.End && bytes.Length > 0)
            MarkComplete(PathOf(tail, tail.LastRecord), isArchived: tail.LastRecord < archivedTo);
        foreach (var (position, part) in Split(tail, at, bytes))
        {
            var path = PathOf(tail, position);
            RequireSpace(tail, part.Length);
            if (!File.Exists(path))
                CreateSegment(path, tail.SegmentBytes);
            // It is opened by its name each time, because a restartpoint renames the segments that are replayed.
            using var file = File.OpenHandle(
                path,
                FileMode.Open,
                FileAccess.Write,
                FileShare.ReadWrite,
                FileOptions.WriteThrough
            );
            if (RandomAccess.GetLength(file) != tail.SegmentBytes)
                throw new CatchUpException($"{path} does not have the size of a segment");
            RequireStandby(tail);
            RandomAccess.Write(file, part.Span, (long)(position.Value % tail.SegmentBytes));
            _appendedBytes += part.Length;
            if ((position.Value + (ulong)part.Length) % tail.SegmentBytes == 0)
                MarkComplete(path, isArchived: position < archivedTo);
        }
    }

    public void Dispose() => DeleteTemporary(Marker);

    WalTail ReadToEnd(WalTail tail, Lsn start)
    {
        var (size, segments) = (tail.SegmentBytes, new Dictionary<Lsn, string>());
        for (var at = start.SegmentStart(size); File.Exists(PathOf(tail, at)); at = new(at.Value + size))
            segments[at] = PathOf(tail, at);
        var (files, reader) = (new RecordedWal(segments, size), new WalReader(start) { SegmentBytes = size });
        while (reader.Error is null && files.TryReadInto(reader, new(ulong.MaxValue)))
        {
            while (reader.Read() is WalReadResult.Record)
                tail = tail.With(reader.Current);
        }
        return tail;
    }

    void RequireStandby(WalTail tail)
    {
        if (!File.Exists(Path.Combine(_data, "standby.signal")) || File.Exists(Path.Combine(_data, "promote")))
            throw new CatchUpException("the server is not in standby mode, or its promotion has begun");
        var newest = Directory.GetFiles(_wal, "????????.history").Select(Path.GetFileName).Max(StringComparer.Ordinal);
        if (string.CompareOrdinal(newest, HistoryFile.NameOf(tail.Timeline)) > 0)
            throw new CatchUpException($"pg_wal has {newest}, so the server may be leaving timeline {tail.Timeline}");
    }

    /// <summary>A full disk would prevent the promotion. Replay makes the tables grow, too.</summary>
    void RequireSpace(WalTail tail, int bytes)
    {
        var needed = ((SpareSegments + 1) * tail.SegmentBytes) + (2 * (_appendedBytes + bytes));
        if (Array.Find([_wal, _data], one => new DriveInfo(one).AvailableFreeSpace < needed) is { } full)
            throw new CatchUpException($"{full} has less than {needed >> 20} MiB free");
    }

    /// <summary>Unlike a rename, a link keeps a file that the server has created in the meantime.</summary>
    void CreateSegment(string path, uint bytes)
    {
        var temporary = Path.Combine(_wal, $"{Marker}.segment");
        using (var file = Create(temporary, bytes))
        {
            file.SetLength(bytes);
            file.Flush(flushToDisk: true);
        }
        var error = Link(temporary, path) == 0 ? null : Marshal.GetLastPInvokeErrorMessage();
        File.Delete(temporary);
        if (!File.Exists(path))
            throw new IOException($"{path} cannot be created: {error}");
        DurableFile.SyncDirectory(_wal);
    }

    /// <summary>A backup needs every segment before the fork, and the archive may lack this one.</summary>
    void MarkComplete(string segment, bool isArchived)
    {
        var status = Path.Combine(_wal, "archive_status", Path.GetFileName(segment));
        if (!File.Exists($"{status}.done") && !File.Exists($"{status}.ready"))
            Create(isArchived ? $"{status}.done" : $"{status}.ready").Dispose();
    }

    /// <summary>Creates a file with the permissions of the server's own, which may include the group.</summary>
    FileStream Create(string path, long bytes = 0)
    {
        var file = PrivateFile.Create(path, FileMode.Create, bytes);
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(
                file.SafeFileHandle,
                PrivateFile.Mode | (File.GetUnixFileMode(_data) & UnixFileMode.GroupRead)
            );
        return file;
    }

    void DeleteTemporary(string prefix) => Array.ForEach(Directory.GetFiles(_wal, $"{prefix}*"), File.Delete);

    string PathOf(WalTail tail, Lsn at) =>
        Path.Combine(_wal, WalSegmentWriter.GetFileName(tail.Timeline, at, tail.SegmentBytes));

    /// <summary>Returns the part of a range in each segment.</summary>
    static IEnumerable<(Lsn At, Memory<byte> Part)> Split(WalTail tail, Lsn at, Memory<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var count = (int)Math.Min((ulong)bytes.Length, tail.SegmentBytes - at.Value % tail.SegmentBytes);
            yield return (at, bytes[..count]);
            at = new(at.Value + (ulong)count);
            bytes = bytes[count..];
        }
    }

    [LibraryImport("libc", EntryPoint = "link", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Link(string existing, string name);
}
