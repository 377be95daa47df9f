using Primacy.Incidents;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Repair;

/// <summary>The decision to record the WAL of a primary.</summary>
/// <param name="From">The start of the WAL that may be lost.</param>
internal sealed record RecordingNeed(Lsn From)
{
    /// <summary>The WAL senders that stay free for a backup, which takes two, and for a repair.</summary>
    public const int SpareSenders = 3;

    /// <summary>How long to wait for the exact fork, before an estimate is final.</summary>
    static readonly TimeSpan ForkTimeout = TimeSpan.FromSeconds(5);

    /// <summary>True in a split; false if a member only lacks WAL.</summary>
    public bool IsSplit { get; init; }

    /// <summary>True if <see cref="From"/> is a fork that the analysis has found.</summary>
    public bool IsFork { get; init; }

    /// <summary>True while all members keep up, so that its earlier WAL is only kept for the next lag.</summary>
    public bool IsReplicated { get; init; }

    /// <summary>True if there was no recent lag, so that only the newest segments are kept.</summary>
    public bool IsRolling { get; init; }

    /// <summary>True to end the stream at the server's present position, as when a plan streams the rest.</summary>
    public bool EndsWhenCurrent { get; init; }

    /// <summary>The bytes after <see cref="From"/> that some members have, while others lack them.</summary>
    public ulong SharedBytes { get; init; }

    /// <summary>The start of the WAL that no other member has, which comes first when time or space is short.</summary>
    public Lsn UrgentFrom => new(From.Value + SharedBytes);

    /// <summary>Decides about a primary that responds; null if it is not to be recorded.</summary>
    /// <param name="current">The need of its recording; null if it has none.</param>
    /// <param name="split">The firing incident of multiple primaries; null if there is none.</param>
    /// <param name="wal">Null where rows may not be exported.</param>
    /// <param name="isContinuous">True to record WAL before it is overdue, as a catch-up needs.</param>
    /// <param name="afterLag">The time for which a recording goes on after a lag.</param>
    public static RecordingNeed? Decide(
        RecordingNeed? current,
        ClusterView view,
        InstanceId primary,
        Incident? split,
        UnreplicatedWal? wal,
        bool isContinuous = false,
        TimeSpan afterLag = default
    )
    {
        if (wal is not null && FindForkOfSites(view, primary) is { } start)
            return new(start) { IsFork = true };
        // The recording of a kept primary ends with the split. If it lacks a standby, the next decision starts another.
        if (current is { IsSplit: true } && (split is null || current.IsFork || view.Primaries.Count < 2))
            return split is null ? null : current;
        var isAfterLag = current is not null && (view.At - wal?.LastLateAt)?.Duration() < afterLag;
        var unreplicated = ForUnreplicated(wal, isContinuous, isAfterLag);
        if (split is null || view.Primaries.Count < 2)
            return unreplicated;
        var pairs = split.Verdict.Divergences;
        var awaitsFork = pairs.Any(pair => !pair.IsExact) && view.At - split.Since < ForkTimeout;
        // The server may be gone before the fork is known. An estimate can be too late, so it replaces no other start.
        if (awaitsFork && (current ?? unreplicated) is { } earlier)
            return earlier;
        var fork = pairs.Where(pair => pair.Older == primary || pair.Newer == primary).Min(pair => pair.Fork);
        return (fork ?? current?.From ?? view[primary]?.State?.Lsn) is { } from
            ? new(from) { IsSplit = true, IsFork = fork is not null && !awaitsFork }
            : null;
    }

    /// <summary>Checks whether a recording without a stream is over: its server was restarted or replaced.</summary>
    public static bool IsGone(ClusterView view, InstanceId primary, DateTimeOffset startedAt) =>
        view[primary]?.State is { } state ? state.StartedAt != startedAt : view.Primaries.Count > 0;

    /// <summary>Returns the WAL senders to leave free, including one for each member that may connect again.</summary>
    public static int CountSpareSenders(ClusterView view) =>
        SpareSenders
        + view.Members.Except(view.Primaries).Count(one => one.State is not { Upstream.IsStreaming: true });

    /// <summary>Returns the start of another site's WAL that a primary of this site lacks; null if none does.</summary>
    static Lsn? FindForkOfSites(ClusterView view, InstanceId primary) =>
        view.IsRemote(primary)
            ? view
                .DivergedMembers.Where(one => one.Instance == primary && !view.IsRemote(one.OtherPrimary))
                .Min(one => one.Fork)
            : null;

    static RecordingNeed? ForUnreplicated(UnreplicatedWal? wal, bool isContinuous, bool isAfterLag) =>
        wal is not null && (wal.IsEndangered || isContinuous || isAfterLag)
            ? new(wal.From)
            {
                IsReplicated = !wal.IsEndangered,
                IsRolling = !wal.IsEndangered && !isAfterLag,
                SharedBytes = wal.SharedTo?.BytesSince(wal.From) ?? 0,
            }
            : null;
}
