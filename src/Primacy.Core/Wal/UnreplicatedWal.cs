using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Follows whether the WAL of a primary reaches a standby in time. Only positions prove that: both ends report a stream
/// for a minute after it was cut off or frozen.
/// </summary>
/// <param name="FirstSeen">The position of the primary when it was first observed.</param>
/// <param name="Awaited">A position that it had written at <paramref name="AwaitedSince"/>.</param>
internal sealed record UnreplicatedWal(Lsn FirstSeen, Lsn Awaited, DateTimeOffset AwaitedSince)
{
    /// <summary>With one check before it and a new connection after it, a recording begins within a second.</summary>
    static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(400);

    /// <summary>A standby has caught up when it has been in time for this long.</summary>
    static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(3);

    /// <summary>The end of the WAL that has reached a standby; null if none is known to have any.</summary>
    Lsn? Received { get; init; }

    DateTimeOffset? LateAt { get; init; }

    /// <summary>The position from which on a failover may lose WAL.</summary>
    public Lsn From => Received ?? FirstSeen;

    /// <summary>True if WAL is overdue at this moment.</summary>
    public bool IsLate { get; private init; }

    /// <summary>True from the first overdue WAL until a standby has caught up.</summary>
    public bool IsEndangered => LateAt is not null;

    /// <summary>True if a standby is known to have all but the newest WAL.</summary>
    public bool IsReplicated => !IsEndangered && Received >= FirstSeen;

    /// <summary>Returns the state after a check; null for a single server, which cannot fail over.</summary>
    /// <param name="before">The state of the same postmaster; null if it is new.</param>
    public static UnreplicatedWal? Step(UnreplicatedWal? before, ClusterView view, ServerState primary)
    {
        if (view.Members.Count < 2)
            return null;
        var state = before ?? new(primary.Lsn, primary.Lsn, view.At);
        state = state with { Received = FindReceived(view, primary).Append(state.Received).Max() };
        // Durations are absolute, because the clock may have been set back.
        if (state.Received >= state.Awaited && !IsCutOff(view, primary))
            return state with
            {
                Awaited = primary.Lsn,
                AwaitedSince = view.At,
                IsLate = false,
                LateAt = (view.At - state.LateAt)?.Duration() < CatchUpTime ? state.LateAt : null,
            };
        return (view.At - state.AwaitedSince).Duration() < DelayMax
            ? state
            : state with
            {
                IsLate = true,
                LateAt = view.At,
            };
    }

    /// <summary>
    /// Checks whether standbys could be promoted, but none streams. The first commit may come too late for a recording:
    /// CloudNativePG starts a smart shutdown of such a primary, which refuses new connections.
    /// </summary>
    static bool IsCutOff(ClusterView view, ServerState primary) =>
        view.Standbys.Count > 0
        && view.Standbys.All(standby => standby.State is not { Upstream.IsStreaming: true })
        && primary.Standbys.All(link => link.IsLogical || link.ReplayLsn is null);

    static IEnumerable<Lsn?> FindReceived(ClusterView view, ServerState primary)
    {
        foreach (var member in view.Members.Where(member => IsOnBranch(view, member, primary)))
            yield return member.State?.WalEnd ?? member.LastKnown?.Lsn;
        // The primary's list is up to five seconds old, and may have standbys that no failover would promote.
        if (view.Members.All(member => member.State is not null))
            yield break;
        foreach (var link in primary.Standbys.Where(link => !link.IsLogical))
            yield return link.ReplayLsn;
    }

    /// <summary>The positions of a standby on another branch prove nothing about this one.</summary>
    static bool IsOnBranch(ClusterView view, Member member, ServerState primary) =>
        member.LastKnown is { Role: ServerRole.Standby } known
        && known.System == primary.System
        && (member.KnownTimeline is { } timeline ? timeline == primary.Timeline : known.Lsn <= primary.Lsn)
        && (known.IsStreaming || view.DivergedMembers.All(diverged => diverged.Instance != member.Id));
}
