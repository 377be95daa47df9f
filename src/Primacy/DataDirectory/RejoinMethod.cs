using Primacy.Analysis;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

internal enum RejoinKind
{
    /// <summary>It has no WAL of its own and only has to follow the primary.</summary>
    Follow,

    /// <summary>Its changes are undone by pg_rewind.</summary>
    Rewind,

    /// <summary>Its data is replaced by a new copy of the primary's.</summary>
    Copy,
}

/// <summary>The way to make a stopped server a standby, with the reason as a sentence.</summary>
internal sealed record RejoinMethod(RejoinKind Kind, string Reason)
{
    /// <summary>The end of the WAL that both servers have; 0/0 if that is unknown.</summary>
    public Lsn Fork { get; init; }

    /// <summary>Whether the server has written WAL under names that the primary uses, too.</summary>
    public bool IsTwin { get; init; }
}

/// <summary>Compares the server on this host with the primary, to find the way to make it a standby.</summary>
internal sealed class RejoinMethodChooser(LocalServer local, ControlData control, KeptPrimary primary)
{
    const int ComparedBytes = 64 * 1024;

    /// <summary>Less than the size of a checkpoint's record, which is the last one after a shutdown.</summary>
    const int CheckpointBytes = 64;

    /// <summary>
    /// Chooses the way by comparing WAL. The numbers of timelines do not suffice: two servers that were promoted
    /// independently have equal ones, and pg_rewind reports "no rewind required" although both have written. For a
    /// server that runs or has crashed, whose control data is out of date, the result is only a forecast.
    /// </summary>
    public async Task<RejoinMethod> ChooseAsync(CancellationToken cancellation)
    {
        var (shared, end) = FindCommonEnd();
        if (!control.IsShutDown && !local.IsRunning && (control.IsInRecovery || local.IsNewCopy))
            return Copy("The server has crashed in recovery.");
        if (end == default)
            return Copy("The servers have no timeline in common.");
        // A primary writes at least the checkpoint of its shutdown, or of its recovery.
        var isWriting = !control.IsShutDown && !control.IsInRecovery;
        if (isWriting && end.Value == ulong.MaxValue)
            return Twin($"Both servers write on timeline {shared}.");
        var ownEnd = FindOwnEnd();
        var hasOwnWal = isWriting || HasPassed(end, cancellation);
        // The comparison includes the last record of the server, unless that is past the fork.
        var to = hasOwnWal ? end : ownEnd;
        if (to > primary.FlushedLsn)
            return Twin($"It has written more on timeline {shared} than the primary.");
        var isSame = await CompareAsync(to, hasOwnWal, cancellation);
        if (isSame is false)
            return Twin($"Both servers have written on a timeline {shared} of their own.");
        if (hasOwnWal && control.Timeline == primary.Timeline)
            return Twin(
                $"Both servers have left timeline {shared} for a timeline {control.Timeline} of their own.",
                end
            );
        var method =
            isSame is null ? Copy($"WAL before {to}, which shows where the servers diverged, does not exist any more.")
            : hasOwnWal ? await CheckRewindAsync(end, cancellation)
            : new(RejoinKind.Follow, "It has no WAL that the primary does not have.");
        return method with { Fork = to };
    }

    /// <summary>Returns whether the histories show that the server cannot follow the primary.</summary>
    public bool HasDiverged(CancellationToken cancellation) =>
        !local.IsNewCopy && HasPassed(FindCommonEnd().End, cancellation);

    /// <summary>The control data of a standby shows how far it has replayed only after a clean shutdown.</summary>
    bool HasPassed(Lsn end, CancellationToken cancellation) =>
        end < FindOwnEnd()
        || (
            !control.IsShutDown
            && end.Value != ulong.MaxValue
            && new LocalWal(local, control).FindLastRecord(cancellation) >= end
        );

    /// <summary>Returns whether the WAL before a position is the same; null if a server lacks it.</summary>
    /// <param name="usesArchive">False if the archive may have the server's own WAL under the primary's name.</param>
    async Task<bool?> CompareAsync(Lsn to, bool usesArchive, CancellationToken cancellation)
    {
        var size = control.SegmentBytes;
        var from = new Lsn(Math.Max((to.Value - 1) / size * size, to.Value - Math.Min(to.Value, ComparedBytes)));
        var (offset, count) = ((long)(from.Value % size), (int)to.BytesSince(from));
        var timeline = WalRange.First(control.Timeline, local.ReadSwitches(control.Timeline), size, from, to).Timeline;
        var file = Path.Combine(local.WalDirectory, NameOn(timeline));
        var own = LocalServer.ReadPart(file, offset, count) ?? await ReadArchiveAsync(timeline);
        var theirs =
            await primary.ReadWalAsync(from, count, size, cancellation)
            ?? await ReadArchiveAsync(primary.TimelineAt(from, size));
        return own is null || theirs is null ? null : own.AsSpan().SequenceEqual(theirs);

        async Task<byte[]?> ReadArchiveAsync(TimelineId of) =>
            usesArchive ? await local.ReadArchiveAsync(NameOn(of), offset, count, cancellation) : null;

        string NameOn(TimelineId of) => WalSegmentWriter.GetFileName(of, from, size);
    }

    /// <summary>Chooses pg_rewind if it can be used for a server that diverged at a position.</summary>
    async Task<RejoinMethod> CheckRewindAsync(Lsn fork, CancellationToken cancellation)
    {
        if (!control.HasHints)
            return Copy("pg_rewind is not possible: the server has neither checksums nor wal_log_hints.");
        if (await primary.ReadSizesAsync(cancellation) is null)
            return Copy($"pg_rewind is not possible: {primary.Denial}.");
        // pg_rewind would write to the primary's path, which may hold other data on this host.
        var tablespaces = await primary.ReadTablespacesAsync(cancellation) ?? [];
        var lacking = tablespaces.Where(one => !Path.Exists(Path.Combine(local.DataDirectory, one.Path)));
        if (lacking.ToArray() is [var missing, ..])
            return Copy(
                $"pg_rewind is not possible: the server does not have the primary's tablespace in {missing.Target}."
            );
        var amount =
            control.Checkpoint > fork
                ? $" and written {HumanReadable.Bytes(control.Checkpoint.BytesSince(fork))} of WAL since"
                : "";
        return new(RejoinKind.Rewind, $"It has diverged from the primary at {fork}{amount}.");
    }

    /// <summary>Returns the last timeline that both histories contain, and where the primary left it.</summary>
    (TimelineId Timeline, Lsn End) FindCommonEnd()
    {
        var (own, theirs) = (local.ReadSwitches(control.Timeline), primary.Switches);
        for (var i = 0; ; i++)
        {
            var ownTimeline = i < own.Count ? own[i].Parent : control.Timeline;
            var theirTimeline = i < theirs.Count ? theirs[i].Parent : primary.Timeline;
            if (ownTimeline != theirTimeline)
                return i == 0 ? (ownTimeline, default) : (own[i - 1].Parent, Lsn.Min(own[i - 1].At, theirs[i - 1].At));
            if (i == own.Count)
                return (ownTimeline, i < theirs.Count ? theirs[i].At : new Lsn(ulong.MaxValue));
            if (i == theirs.Count)
                return (ownTimeline, own[i].At);
            if (own[i].At != theirs[i].At)
                return (ownTimeline, Lsn.Min(own[i].At, theirs[i].At));
        }
    }

    /// <summary>Returns a position within or at the end of the last record of a stopped server.</summary>
    Lsn FindOwnEnd()
    {
        var segmentEnd = (control.Checkpoint.Value / control.SegmentBytes + 1) * control.SegmentBytes;
        return new(Math.Max(control.ReplayEnd.Value, Math.Min(control.Checkpoint.Value + CheckpointBytes, segmentEnd)));
    }

    static RejoinMethod Copy(string reason) => new(RejoinKind.Copy, reason);

    static RejoinMethod Twin(string reason, Lsn fork = default) => Copy(reason) with { IsTwin = true, Fork = fork };
}
