using Primacy.Analysis;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Repair.Rejoin;

/// <summary>Ways to make a server a standby.</summary>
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
    const int ComparedBytes = 64 * 1024;

    /// <summary>Less than the size of a checkpoint's record, which is the last one after a shutdown.</summary>
    const int CheckpointBytes = 64;

    /// <summary>
    /// Chooses the way by comparing WAL. The numbers of timelines do not suffice: two servers that were promoted
    /// independently have equal ones, and pg_rewind reports "no rewind required" although both have written. For a
    /// running server, whose control data is out of date, the result is only a forecast.
    /// </summary>
    public static async Task<RejoinMethod> ChooseAsync(
        LocalServer local,
        ControlData control,
        bool isRunning,
        KeptPrimary primary,
        PostgresPrograms programs,
        CancellationToken cancellation
    )
    {
        if (!control.IsShutDown && !isRunning)
            return Copy("The server was not shut down cleanly.");
        var switches = local.ReadSwitches(control.Timeline);
        var (shared, end) = FindCommonEnd(control, switches, primary);
        if (end == default)
            return Copy("The servers have no timeline in common.");
        // A running primary writes at least the checkpoint of its shutdown.
        var isWriting = isRunning && control.State == "in production";
        if (isWriting && end.Value == ulong.MaxValue)
            return Copy($"Both servers write on timeline {shared}.");
        var ownEnd = FindOwnEnd(control);
        var hasOwnWal = isWriting || end < ownEnd;
        // The comparison includes the last record of the server, unless that is past the fork.
        var to = hasOwnWal ? end : ownEnd;
        if (to > primary.Info.FlushedLsn)
            return Copy($"It has written more on timeline {shared} than the primary.");
        var segment = (to.Value - 1) / control.SegmentBytes * control.SegmentBytes;
        var from = new Lsn(Math.Max(segment, to.Value - Math.Min(to.Value, ComparedBytes)));
        var count = (int)to.BytesSince(from);
        var range = WalRange.First(control.Timeline, switches, control.SegmentBytes, from, to);
        if (
            local.ReadWal(range.Timeline, from, count, control.SegmentBytes) is not { } own
            || await primary.ReadWalAsync(from, count, cancellation) is not { } theirs
        )
            return Copy($"WAL before {to}, which shows where the servers diverged, does not exist any more.");
        if (!own.AsSpan().SequenceEqual(theirs))
            return Copy($"Both servers have written on a timeline {shared} of their own.");
        if (!hasOwnWal)
            return new(RejoinKind.Follow, "It has no WAL that the primary does not have.");
        if (control.Timeline == primary.Info.Timeline)
            return Copy($"Both servers have left timeline {shared} for a timeline {control.Timeline} of their own.");
        return await CheckRewindAsync(local, control, primary, programs, end, cancellation);
    }

    /// <summary>Chooses pg_rewind if it can be used for a server that diverged at a position.</summary>
    static async Task<RejoinMethod> CheckRewindAsync(
        LocalServer local,
        ControlData control,
        KeptPrimary primary,
        PostgresPrograms programs,
        Lsn fork,
        CancellationToken cancellation
    )
    {
        if (!control.HasHints)
            return Copy("pg_rewind is not possible: the server has neither checksums nor wal_log_hints.");
        // pg_rewind would write to the primary's path, which may hold other data on this host.
        var tablespaces = await primary.ReadTablespacesAsync(cancellation);
        if (tablespaces.FirstOrDefault(one => one.Path.Length > 0 && !local.HasTablespace(one.Oid)) is { } missing)
            return Copy(
                $"pg_rewind is not possible: the server does not have the primary's tablespace in {missing.Path}."
            );
        var amount =
            control.Checkpoint > fork
                ? $" and written {HumanReadable.Bytes(control.Checkpoint.BytesSince(fork))} of WAL since"
                : "";
        var rewind = new RejoinMethod(RejoinKind.Rewind, $"It has diverged from the primary at {fork}{amount}.");
        // It refuses a running server.
        if (!control.IsShutDown)
            return rewind;
        var check = await programs.RunAsync(
            "pg_rewind",
            [.. RewindArguments(local.DataDirectory, primary), "--dry-run"],
            cancellation
        );
        return check.IsSuccess && !check.LastError().Contains("no rewind required", StringComparison.Ordinal)
            ? rewind
            : Copy($"pg_rewind is not possible: {check.LastError()}.");
    }

    public static string[] RewindArguments(string directory, KeptPrimary primary) =>
        ["-D", directory, $"--source-server={Conninfo.Write(primary.Settings)}", "--no-ensure-shutdown"];

    /// <summary>Returns the last timeline that both histories contain, and where the primary left it.</summary>
    static (TimelineId Timeline, Lsn End) FindCommonEnd(
        ControlData control,
        EquatableArray<TimelineSwitch> own,
        KeptPrimary primary
    )
    {
        var theirs = primary.Switches;
        for (var i = 0; ; i++)
        {
            var ownTimeline = i < own.Count ? own[i].Parent : control.Timeline;
            var theirTimeline = i < theirs.Count ? theirs[i].Parent : primary.Info.Timeline!.Value;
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
    static Lsn FindOwnEnd(ControlData control)
    {
        var segmentEnd = (control.Checkpoint.Value / control.SegmentBytes + 1) * control.SegmentBytes;
        return new(Math.Max(control.ReplayEnd.Value, Math.Min(control.Checkpoint.Value + CheckpointBytes, segmentEnd)));
    }

    static RejoinMethod Copy(string reason) => new(RejoinKind.Copy, reason);
}
