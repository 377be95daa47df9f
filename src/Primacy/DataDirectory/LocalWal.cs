using System.Text;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Losses.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>Reads the WAL files of the server on this host, without starting or changing it.</summary>
internal sealed class LocalWal(LocalServer local, ControlData control)
{
    static readonly Lsn NoEnd = new(ulong.MaxValue);

    readonly EquatableArray<TimelineSwitch> _switches = local.ReadSwitches(control.Timeline);

    /// <summary>Returns where its history and another one part; null if they are equal.</summary>
    public HistoryFork? FindFork(TimelineId timeline, EquatableArray<TimelineSwitch> switches) =>
        TimelineHistories.FindFork(HistoryOf(control.Timeline, _switches), HistoryOf(timeline, switches));

    /// <summary>Returns the start of the last record, which may be far past what the control data shows.</summary>
    public Lsn FindLastRecord(CancellationToken cancellation)
    {
        var (reader, last) = (new WalReader(SegmentOf(control.Checkpoint)), control.Checkpoint);
        var files = ListFrom(reader.Start);
        // As for the server, the first invalid record is the end.
        while (reader.Error is null && files.TryReadInto(reader, NoEnd))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
                last = Lsn.Max(last, reader.Current.Lsn);
        }
        return last;
    }

    /// <summary>Returns the links to tablespaces that a recovery would create, with their targets.</summary>
    public List<(string Path, string Target)> FindNewTablespaces(CancellationToken cancellation)
    {
        // The record has an OID and a path. See commands/tablespace.h of PostgreSQL.
        const int Create = 0;
        var links = new List<(string, string)>();
        var reader = new WalReader(SegmentOf(control.Redo));
        var files = ListFrom(reader.Start);
        while (reader.Error is null && files.TryReadInto(reader, NoEnd))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
            {
                var record = reader.Current;
                if (
                    record is not { ResourceManager: ResourceManager.Tablespace, Operation: Create }
                    || record.Lsn < control.Redo
                )
                    continue;
                var main = WalRecordContent.Of(record).Main;
                if (Encoding.UTF8.GetString(main[sizeof(uint)..]).TrimEnd('\0') is [_, ..] target)
                    links.Add(($"pg_tblspc/{BitConverter.ToUInt32(main)}", target));
            }
        }
        return links;
    }

    /// <summary>Counts the transactions after a fork; null if a part of that WAL does not exist any more.</summary>
    public TransactionCounts? Count(Lsn fork, Bookkeeping? bookkeeping, CancellationToken cancellation)
    {
        var last = FindLastRecord(cancellation);
        if (last < fork && control.ReplayEnd <= fork)
            return new(fork, fork, 0, 0, null, null);
        var counter = new BranchCounter(fork, control.SegmentBytes, bookkeeping);
        var files = ListFrom(counter.Reader.Start);
        while (files.TryReadInto(counter.Reader, NoEnd) && counter.Advance())
            cancellation.ThrowIfCancellationRequested();
        return counter.Counts is { } counts && counts.To > last && counts.To >= control.ReplayEnd ? counts : null;
    }

    /// <summary>Fetches the segments from a fork on that the server has removed, if its archive has them.</summary>
    public async Task<RecordedWal> RestoreAsync(HistoryFork? fork, string directory, CancellationToken cancellation)
    {
        var (size, segments) = (control.SegmentBytes, new Dictionary<Lsn, string>());
        PrivateDirectory.Create(directory);
        // Otherwise the archive may have the primary's WAL under the same names.
        if (fork is not { IsNested: true, At: var start })
            return new(segments, size);
        for (var at = SegmentOf(start); at < control.Checkpoint && !File.Exists(PathOf(at)); at = new(at.Value + size))
        {
            var name = Path.GetFileName(PathOf(at));
            if (await local.ReadArchiveAsync(name, 0, (int)size, cancellation) is not { } content)
                break;
            segments[at] = Path.Combine(directory, name);
            await File.WriteAllBytesAsync(segments[at], content, cancellation);
        }
        return new(segments, size);
    }

    /// <summary>Returns the segments of a branch, back to the last checkpoint before its fork.</summary>
    /// <param name="last">The start of its last record, which may end in the next segment.</param>
    public IEnumerable<string> ListBranch(Lsn fork, Lsn last)
    {
        Lsn? checkpoint = null;
        var next = new Lsn(SegmentOf(last).Value + control.SegmentBytes);
        if (File.Exists(PathOf(next)))
            yield return PathOf(next);
        for (var at = SegmentOf(last); File.Exists(PathOf(at)); at = new(at.Value - control.SegmentBytes))
        {
            yield return PathOf(at);
            if (at < checkpoint?.SegmentStart(control.SegmentBytes))
                yield break;
            if (checkpoint is not null || at >= fork)
                continue;
            var scan = new BranchScan(at, fork, control.SegmentBytes);
            scan.Add(at, File.ReadAllBytes(PathOf(at)));
            checkpoint = scan.Checkpoint;
        }
    }

    RecordedWal ListFrom(Lsn start)
    {
        var segments = new Dictionary<Lsn, string>();
        for (var at = start; File.Exists(PathOf(at)); at = new(at.Value + control.SegmentBytes))
            segments[at] = PathOf(at);
        return new(segments, control.SegmentBytes);
    }

    Lsn SegmentOf(Lsn position) => new(position.Value - position.Value % control.SegmentBytes);

    /// <summary>Returns the file of the segment that contains a position.</summary>
    string PathOf(Lsn position)
    {
        var timeline = WalRange.First(control.Timeline, _switches, control.SegmentBytes, position, position).Timeline;
        return Path.Combine(local.WalDirectory, WalSegmentWriter.GetFileName(timeline, position, control.SegmentBytes));
    }

    static TimelineHistory HistoryOf(TimelineId timeline, EquatableArray<TimelineSwitch> switches) =>
        new()
        {
            Instance = default,
            At = default,
            StartedAt = default,
            Timeline = timeline,
            Switches = switches,
        };
}
