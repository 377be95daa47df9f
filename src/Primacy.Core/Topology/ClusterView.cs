namespace Primacy.Topology;

/// <summary>
/// Everything known about a cluster at one point in time: the newest observation and the last known state of every
/// declared instance. Membership is declared, and never derived from replication connections.
/// </summary>
/// <remarks>
/// The answers are not simultaneous, and a promotion may come between them. So WAL positions decide an order wherever
/// they can, and a standby that seems to be on a newer timeline than its upstream has no confirmed upstream.
/// </remarks>
/// <param name="system">The cluster's system identifier; null until a majority has reported one.</param>
internal sealed class ClusterView(
    string cluster,
    DateTimeOffset at,
    SystemIdentifier? system,
    EquatableArray<Member> members,
    SupplementaryEvidence evidence,
    EquatableArray<DivergedMember> divergedMembers = default
)
{
    /// <summary>A linear search is faster than an index up to this number of members.</summary>
    internal const int UnindexedMax = 8;

    readonly Dictionary<InstanceId, Member>? _index =
        members.Count > UnindexedMax ? members.ToDictionary(m => m.Id) : null;

    CachedResult? _cache;

    public string Cluster { get; } = cluster;

    public DateTimeOffset At { get; } = at;

    public SystemIdentifier? System { get; } = system;

    public EquatableArray<Member> Members { get; } = members;

    /// <summary>Declared names that lead to the server of another member. They are not members themselves.</summary>
    public EquatableArray<ServerAlias> Aliases { get; init; }

    /// <summary>The members that belong to other sites of the database; empty in the view of one cluster.</summary>
    public EquatableArray<InstanceId> Remote { get; init; }

    /// <summary>Timeline histories, WAL comparisons and manager reports.</summary>
    public SupplementaryEvidence Evidence { get; } = evidence;

    /// <summary>Members that were on a separate branch and are not proven to have left it.</summary>
    public EquatableArray<DivergedMember> DivergedMembers { get; } = divergedMembers;

    /// <summary>Returns the timeline history of a member if it was read from the server that is running now.</summary>
    public TimelineHistory? HistoryOf(Member member)
    {
        foreach (var history in Evidence.TimelineHistories)
        {
            if (history.Instance == member.Id && IsCurrent(history, member))
                return history;
        }
        return null;
    }

    /// <summary>
    /// Returns the newest WAL comparison of two members if both servers are still running, with <paramref name="one"/>
    /// first.
    /// </summary>
    public WalComparison? WalComparisonOf(Member one, Member other)
    {
        WalComparison? newest = null;
        foreach (var comparison in Evidence.WalComparisons)
        {
            var candidate = comparison.One == one.Id ? comparison : comparison.Swapped();
            if (
                (candidate.One, candidate.Other) == (one.Id, other.Id)
                && candidate.OneStartedAt == one.KnownStart
                && candidate.OtherStartedAt == other.KnownStart
                && candidate.At >= (newest?.At ?? candidate.At)
            )
                newest = candidate;
        }
        return newest;
    }

    static bool IsCurrent(TimelineHistory history, Member member) =>
        history.StartedAt == member.KnownStart
        && (TimelineOf(member) is not { } current || history.Timeline is not { } read || current == read);

    /// <summary>For an unreachable member, the last known timeline applies.</summary>
    static TimelineId? TimelineOf(Member member) =>
        member.State is { } state ? state.Timeline : member.LastKnown?.Timeline;

    /// <summary>True if the members were discovered in Kubernetes.</summary>
    public bool InPods { get; init; }

    public ClusterPlatform Platform =>
        Members.Any(m => m.State?.Managers.HasFlag(HaManagers.Patroni) is true)
            ? (InPods ? ClusterPlatform.PatroniPods : ClusterPlatform.Patroni)
        : InPods ? ClusterPlatform.Pods
        : Members.Any(m => m.State?.Managers.HasFlag(HaManagers.Repmgr) is true) ? ClusterPlatform.Repmgr
        : ClusterPlatform.Hosts;

    public ReplicationMap Replication
    {
        get => field ??= new(Members);
        private init;
    }

    /// <summary>Cached results for pairs of members. They use the diverged members of earlier polls.</summary>
    internal MemberPairCache Pairs
    {
        get => field ??= new();
        private init;
    }

    /// <summary>Members that answer as a primary of this cluster's database system.</summary>
    public IReadOnlyList<Member> Primaries =>
        field ??= Filter(m => m.State is { Role: ServerRole.Primary } && IsOwn(m));

    /// <summary>Members that answer as a standby of this cluster's database system.</summary>
    public IReadOnlyList<Member> Standbys => field ??= Filter(m => m.State is { Role: ServerRole.Standby } && IsOwn(m));

    /// <summary>Members that answer with another system identifier.</summary>
    public IReadOnlyList<Member> ForeignMembers => field ??= Filter(m => m.State is not null && !IsOwn(m));

    /// <summary>Members whose state is unknown because the newest probe failed.</summary>
    public IReadOnlyList<Member> Unreachable => field ??= Filter(IsUnreachable);

    /// <summary>Unreachable members that were primaries when last reachable, and may still be.</summary>
    public IReadOnlyList<Member> UnreachablePrimaries => field ??= Filter(m => WasPrimary(m) && IsUnreachable(m));

    /// <summary>Former primaries that may still commit: unreachable ones and those still shutting down.</summary>
    public IReadOnlyList<Member> PossiblyWritablePrimaries =>
        field ??= Filter(m => WasPrimary(m) && (m.IsShuttingDown || IsUnreachable(m)));

    public Member? this[InstanceId id]
    {
        get
        {
            if (_index is { } index)
                return index.GetValueOrDefault(id);
            foreach (var member in Members)
            {
                if (member.Id == id)
                    return member;
            }
            return null;
        }
    }

    /// <summary>Resolves a name that a user gave: the port may be left out if only one member has that host.</summary>
    public InstanceId Resolve(string name) =>
        this[new(name)] is null && Filter(m => m.Instance.Host == name) is [var only] ? only.Id : new(name);

    public bool IsRemote(InstanceId member) => Remote.Count > 0 && Remote.Contains(member);

    /// <summary>Returns the members that are known to follow this primary, directly or through others.</summary>
    public IEnumerable<Member> FollowersOf(Member primary) =>
        Members.Where(m =>
            m.Id != primary.Id
            && m.State is not { Role: ServerRole.Primary }
            && !IsDown(m)
            && Replication.RootOf(m)?.Id == primary.Id
        );

    /// <summary>
    /// Checks whether the server accepts no sessions. A refused connection alone does not prove it: a firewall or a
    /// Service without endpoints refuses too. In that case, standbys that stream from the server prove the opposite.
    /// </summary>
    public bool IsDown(Member member) =>
        member.Newest?.Failure is { IsDown: true }
        && (member.IsShuttingDown || !Replication.HasStreamingStandby(member));

    /// <summary>Checks for a member that neither answers nor is proven to be down. It may still be a primary.</summary>
    public bool IsUnreachable(Member member) => member.State is null && !IsDown(member);

    /// <summary>
    /// Checks whether the member was a primary of this cluster's database system when last reachable.
    /// </summary>
    public bool WasPrimary(Member member) =>
        member.LastKnown is { Role: ServerRole.Primary } lastKnown && (System is null || lastKnown.System == System);

    internal ClusterView With(EquatableArray<DivergedMember> divergedMembers) =>
        new(Cluster, At, System, Members, Evidence, divergedMembers)
        {
            Aliases = Aliases,
            Remote = Remote,
            Replication = Replication,
            Pairs = Pairs,
            InPods = InPods,
        };

    /// <summary>
    /// Returns a result derived from this view, computed on first use. Concurrent callers may compute it twice, with
    /// the same result.
    /// </summary>
    internal T GetOrCompute<T>(Func<ClusterView, T> compute)
        where T : class
    {
        for (var entry = _cache; entry is not null; entry = entry.Next)
        {
            if (entry.Factory == (Delegate)compute)
                return (T)entry.Value;
        }
        var result = compute(this);
        _cache = new(compute, result, _cache);
        return result;
    }

    List<Member> Filter(Func<Member, bool> matches)
    {
        List<Member> found = [];
        foreach (var member in Members)
        {
            if (matches(member))
                found.Add(member);
        }
        return found;
    }

    bool IsOwn(Member member) => member.State is { } state && (System is null || state.System == System);

    sealed record CachedResult(Delegate Factory, object Value, CachedResult? Next);
}

/// <summary>
/// Caches results for pairs of members of a view. Concurrent callers may compute a result twice, with the same outcome.
/// </summary>
internal sealed class MemberPairCache
{
    /// <summary>A search through more entries would take longer than computing the result.</summary>
    const int EntriesMax = 16;

    CachedPair? _newest;

    public T Of<T>(ClusterView view, Member one, Member other, Func<ClusterView, Member, Member, T> compute)
        where T : class
    {
        var count = 0;
        for (var entry = _newest; entry is not null; entry = entry.Next, count++)
        {
            if (
                ReferenceEquals(entry.One, one)
                && ReferenceEquals(entry.Other, other)
                && entry.Factory == (Delegate)compute
            )
                return (T)entry.Value;
        }
        var result = compute(view, one, other);
        if (count < EntriesMax)
            _newest = new(one, other, compute, result, _newest);
        return result;
    }

    sealed record CachedPair(Member One, Member Other, Delegate Factory, object Value, CachedPair? Next);
}
