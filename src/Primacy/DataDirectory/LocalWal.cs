using System.Text;
using Primacy.Evidence;
using Primacy.Export.Decoding;
using Primacy.Export.Reading;
using Primacy.Files;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>Reads the WAL files of the server on this host, without starting or changing it.</summary>
internal sealed class LocalWal(LocalServer local, ControlData control)
{
    /// <summary>The WAL before a fork that is read even beyond a checkpoint, for long transactions.</summary>
    const ulong BytesBeforeForkMax = 1 << 30;

    static readonly Lsn NoEnd = new(ulong.MaxValue);

    readonly EquatableArray<TimelineSwitch> _switches = local.ReadSwitches(control.Timeline);

    /// <summary>Returns where its history and another one part; null if they are equal.</summary>
    public HistoryFork? FindFork(TimelineId timeline, EquatableArray<TimelineSwitch> switches) =>
        TimelineHistories.FindFork(HistoryOf(control.Timeline, _switches), HistoryOf(timeline, switches));

    /// <summary>Returns the start of the last record, which may be far past what the control data shows.</summary>
    public Lsn FindLastRecord(CancellationToken cancellation)
    {
        var last = control.Checkpoint;
        Read(last, (in WalRecord record) => last = record.Lsn, cancellation);
        return last;
    }

    /// <summary>Checks whether its WAL ends with <see cref="StandbyObstacles"/>.</summary>
    public bool HasStandbyObstacles(CancellationToken cancellation)
    {
        var obstacles = new StandbyObstacles();
        Read(control.Redo, obstacles.Add, cancellation);
        return obstacles.Exist;
    }

    /// <summary>Describes the WAL for the decoder.</summary>
    /// <param name="archived">The result of <see cref="RestoreAsync"/>.</param>
    public RecordedServer ToRecording(
        InstanceId name,
        Lsn fork,
        Dictionary<Lsn, string> archived,
        CancellationToken cancellation
    )
    {
        var start = SegmentOf(control.Checkpoint);
        while (Exists(new(start.Value - control.SegmentBytes)))
            start = new(start.Value - control.SegmentBytes);
        if (fork.BytesSince(start) > BytesBeforeForkMax)
            start = Lsn.Min(
                ListFrom(start, archived).FindDecodingStart(fork, cancellation),
                SegmentOf(new(fork.Value - BytesBeforeForkMax))
            );
        var info = new WalServerInfo
        {
            StartedAt = DateTimeOffset.UnixEpoch,
            SegmentBytes = control.SegmentBytes,
            System = control.System,
            Timeline = control.Timeline,
            FlushedLsn = Lsn.Max(FindLastRecord(cancellation), control.ReplayEnd),
        };
        return new(name, info, _switches, ListFrom(start, archived), start) { IsLocal = true };

        bool Exists(Lsn segment) => archived.ContainsKey(segment) || File.Exists(PathOf(segment));
    }

    /// <summary>Returns the links to tablespaces that a recovery would create, with their targets.</summary>
    public List<(string Path, string Target)> FindNewTablespaces(CancellationToken cancellation)
    {
        // The record has an OID and a path. See commands/tablespace.h of PostgreSQL.
        const int Create = 0;
        var links = new List<(string, string)>();
        Read(control.Redo, Add, cancellation);
        return links;

        void Add(in WalRecord record)
        {
            if (record is not { ResourceManager: ResourceManager.Tablespace, Operation: Create })
                return;
            var main = WalRecordContent.Of(record).Main;
            if (Encoding.UTF8.GetString(main[sizeof(uint)..]).TrimEnd('\0') is [_, ..] target)
                links.Add(($"pg_tblspc/{BitConverter.ToUInt32(main)}", target));
        }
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
    public async Task<Dictionary<Lsn, string>> RestoreAsync(
        HistoryFork? fork,
        string directory,
        CancellationToken cancellation
    )
    {
        var (size, segments) = (control.SegmentBytes, new Dictionary<Lsn, string>());
        PrivateDirectory.Create(directory);
        // Otherwise the archive may have the primary's WAL under the same names.
        if (fork is not { IsNested: true, At: var start })
            return segments;
        for (var at = SegmentOf(start); at < control.Checkpoint && !File.Exists(PathOf(at)); at = new(at.Value + size))
        {
            var name = Path.GetFileName(PathOf(at));
            if (await local.ReadArchiveAsync(name, 0, (int)size, cancellation) is not { } content)
                break;
            segments[at] = Path.Combine(directory, name);
            await File.WriteAllBytesAsync(segments[at], content, cancellation);
        }
        return segments;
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

    /// <summary>As for the server, the first invalid record is the end.</summary>
    void Read(Lsn from, RecordHandler handle, CancellationToken cancellation)
    {
        var reader = new WalReader(SegmentOf(from));
        var files = ListFrom(reader.Start);
        while (reader.Error is null && files.TryReadInto(reader, NoEnd))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
            {
                if (reader.Current.Lsn >= from)
                    handle(reader.Current);
            }
        }
    }

    RecordedWal ListFrom(Lsn start, Dictionary<Lsn, string>? archived = null)
    {
        var segments = new Dictionary<Lsn, string>(archived ?? []);
        for (
            var at = start;
            segments.ContainsKey(at) || File.Exists(PathOf(at));
            at = new(at.Value + control.SegmentBytes)
        )
            segments.TryAdd(at, PathOf(at));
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
