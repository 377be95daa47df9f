using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Follows whether the WAL of a primary reaches every member that could replace it in time. Only positions prove that:
/// both ends report a stream for a minute after it was cut off or frozen.
/// </summary>
/// <param name="FirstSeen">The position of the primary when it was first observed.</param>
/// <param name="Awaited">A position that it had written at <paramref name="AwaitedSince"/>.</param>
internal sealed record UnreplicatedWal(Lsn FirstSeen, Lsn Awaited, DateTimeOffset AwaitedSince)
{
    /// <summary>With one check before it and a new connection after it, a recording begins within a second.</summary>
    static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(400);

    /// <summary>A standby has caught up when it has been in time for this long.</summary>
    static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(3);

    /// <summary>The members that could become the primary, each with the end of this WAL that it has.</summary>
    EquatableArray<Candidate> Candidates { get; init; }

    DateTimeOffset? LateAt { get; init; }

    /// <summary>The position from which on a failover may lose WAL.</summary>
    public Lsn From => Candidates.Min(one => (Lsn?)(one.Received ?? FirstSeen)) ?? FirstSeen;

    /// <summary>The end of the WAL that at least one other member has; null if none is known to have any.</summary>
    public Lsn? SharedTo => Candidates.Max(one => one.Received);

    /// <summary>The last time at which WAL was overdue; null if it never was.</summary>
    public DateTimeOffset? LastLateAt { get; private init; }

    /// <summary>True from the first overdue WAL until all have caught up.</summary>
    public bool IsEndangered => LateAt is not null;

    /// <summary>True if every candidate is known to have all but the newest WAL.</summary>
    public bool IsReplicated => !IsEndangered && HaveAll(FirstSeen);

    /// <summary>Returns the state after a check; null for a single server, which cannot fail over.</summary>
    /// <param name="before">The state of the same postmaster; null if it is new.</param>
    /// <param name="holders">The standbys whose positions are those of a branch from before a revert.</param>
    public static UnreplicatedWal? Step(
        UnreplicatedWal? before,
        ClusterView view,
        ServerState primary,
        EquatableArray<InstanceId> holders = default
    )
    {
        if (!view.Members.Any(one => IsOther(view, one, primary)))
            return null;
        var state = before ?? new(primary.Lsn, primary.Lsn, view.At);
        state = state with
        {
            Candidates =
            [
                .. FindCandidates(view, primary)
                    .Select(one => holders.Contains(one.Id) ? new(one.Id, null) : state.Follow(one, view, primary)),
            ],
        };
        // Durations are absolute, because the clock may have been set back.
        if (state.HaveAll(state.Awaited) && !IsCutOff(view, primary))
            return state with
            {
                Awaited = primary.Lsn,
                AwaitedSince = view.At,
                LateAt = (view.At - state.LateAt)?.Duration() < CatchUpTime ? state.LateAt : null,
            };
        return (view.At - state.AwaitedSince).Duration() < DelayMax
            ? state
            : state with
            {
                LastLateAt = view.At,
                LateAt = view.At,
            };
    }

    /// <summary>
    /// Checks whether standbys could be promoted, but none streams. The first commit may come too late for a recording:
    /// CloudNativePG starts a smart shutdown of such a primary, which refuses new connections.
    /// </summary>
    static bool IsCutOff(ClusterView view, ServerState primary) =>
        view.Standbys.Any(standby => !view.IsRemote(standby.Id))
        && view.Standbys.All(standby => standby.State is not { Upstream.IsStreaming: true })
        && primary.Standbys.All(link => link.IsLogical || link.ReplayLsn is null);

    /// <summary>Each site records the WAL that its own members lack.</summary>
    static bool IsOther(ClusterView view, Member member, ServerState primary) =>
        !ReferenceEquals(member.State, primary) && !view.IsRemote(member.Id);

    bool HaveAll(Lsn position) => Candidates.All(one => one.Received >= position);

    /// <summary>
    /// A member that is down may be the first to start. One that its manager never promotes counts only if there is no
    /// other, because an operator would then promote it. A witness has another system identifier.
    /// </summary>
    static List<Member> FindCandidates(ClusterView view, ServerState primary)
    {
        var others = view
            .Members.Where(one =>
                IsOther(view, one, primary) && (one.LastKnown?.System ?? primary.System) == primary.System
            )
            .ToList();
        var eligible = others.FindAll(one => !view.ReportsOn(one).Any(report => report.Entry.Priority == 0));
        return eligible.Count > 0 ? eligible : others;
    }

    Candidate Follow(Member member, ClusterView view, ServerState primary)
    {
        var before = Candidates.FirstOrDefault(one => one.Id == member.Id)?.Received;
        var own = IsOnBranch(view, member, primary)
            ? member.State?.WalEnd ?? member.LastKnown?.Lsn
            : before ?? EstimateFork(member, view, primary);
        if (member.State is not null)
            return new(member.Id, own);
        // The primary's list is up to five seconds old, but also has a standby that Primacy cannot reach.
        var members = new MemberIndex(view.Members);
        var listed = primary.Standbys.Where(link => !link.IsLogical && members.Of(link)?.Id == member.Id);
        return new(member.Id, listed.Select(link => link.ReplayLsn).Append(own).Append(before).Max());
    }

    /// <summary>Returns a position up to which a member on another timeline has this WAL; null if unknown.</summary>
    Lsn? EstimateFork(Member member, ClusterView view, ServerState primary)
    {
        var history = view
            .Primaries.Where(one => ReferenceEquals(one.State, primary))
            .Select(view.HistoryOf)
            .FirstOrDefault();
        Lsn?[] bounds =
        [
            member.LastKnown?.Lsn,
            member.KnownTimeline is { } timeline ? history?.SwitchPointOf(timeline) : null,
        ];
        return bounds.Where(bound => bound < FirstSeen).Min();
    }

    /// <summary>The positions of a standby on another branch prove nothing about this one.</summary>
    static bool IsOnBranch(ClusterView view, Member member, ServerState primary) =>
        member.LastKnown is { Role: ServerRole.Standby } known
        && known.System == primary.System
        && (member.KnownTimeline is { } timeline ? timeline == primary.Timeline : known.Lsn <= primary.Lsn)
        && (known.IsStreaming || view.DivergedMembers.All(diverged => diverged.Instance != member.Id));

    sealed record Candidate(InstanceId Id, Lsn? Received);
}
