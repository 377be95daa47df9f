using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>The expected result of a failover at this moment. It is derived from a view on demand.</summary>
internal sealed record FailoverReadiness(ReadinessStatus Status, string Summary)
{
    /// <summary>The standbys that could take over, best first.</summary>
    public IReadOnlyList<FailoverCandidate> Candidates { get; init; } = [];

    /// <summary>True if the primary's settings allow pg_rewind; null if unknown.</summary>
    public bool? IsRewindable { get; init; }

    public IReadOnlyList<FailoverObstacle> Obstacles { get; init; } = [];

    public static FailoverReadiness Of(ClusterView view)
    {
        FailoverObstacle[] archiving = [.. ArchivingObstacles.Find(view)];
        if (view.Primaries is not [{ State: { IsReplicationHidden: false, Setup: { } setup } } primary])
            return WithoutKnownPrimary(view) with { Obstacles = archiving };
        var candidates = FailoverCandidate.Find(view, primary);
        FailoverObstacle[] obstacles = [.. FailoverObstacles.Find(view, primary, candidates), .. archiving];
        FailoverReadiness readiness = candidates switch
        {
            [var best, ..] => new(
                obstacles.Length == 0 ? ReadinessStatus.Ready : ReadinessStatus.AtRisk,
                $"{best.Member.Id} can take over from {primary.Id}; {best.DescribeLoss()}."
            ),
            _ when view.Unreachable.Count > 0 => new(
                ReadinessStatus.Unknown,
                "No standby that could take over responds."
            ),
            _ => new(ReadinessStatus.NotReady, $"No standby can take over from {primary.Id}."),
        };
        return readiness with { Candidates = candidates, IsRewindable = setup.IsRewindable, Obstacles = obstacles };
    }

    static FailoverReadiness WithoutKnownPrimary(ClusterView view) =>
        view.Primaries switch
        {
            [] => new(ReadinessStatus.Unknown, "No primary responds."),
            [{ State.MissingPrivileges: [var missing, ..] }] => new(
                ReadinessStatus.Unknown,
                $"The monitoring role may not see replication: {missing.Grant}"
            ),
            [var only] => new(ReadinessStatus.Unknown, $"The settings of {only.Id} are not known."),
            _ => new(ReadinessStatus.NotReady, "The cluster has several primaries."),
        };
}

/// <summary>The overall readiness for a failover.</summary>
internal enum ReadinessStatus
{
    Ready,

    /// <summary>A standby can take over, but there are obstacles.</summary>
    AtRisk,

    NotReady,
    Unknown,
}

/// <summary>A standby that could take over, and the loss if it did.</summary>
/// <param name="IsSynchronous">True if the primary acknowledges no commit that this standby lacks.</param>
/// <param name="MissingBytes">WAL of the primary that it has not received.</param>
/// <param name="Slots">The primary's logical slots on this standby.</param>
internal sealed record FailoverCandidate(
    Member Member,
    bool IsSynchronous,
    ulong MissingBytes,
    ReplicationLag Lag,
    IReadOnlyList<SlotCopy> Slots
)
{
    /// <summary>WAL that may contain acknowledged commits and would be lost.</summary>
    public ulong LossBytes => IsSynchronous ? 0 : MissingBytes;

    /// <summary>An upper bound of the lost period: the age of the last replayed commit. Null if unknown.</summary>
    public double? LossSeconds => LossBytes == 0 ? 0 : Lag.Seconds;

    /// <summary>WAL that it has, and has to replay before it accepts writes.</summary>
    public ulong PendingBytes => Member.State!.WalEnd.BytesSince(Member.State.Lsn);

    /// <summary>True if a query holds up its replay, and so would hold up its promotion.</summary>
    public bool IsBlocked => PendingBytes > 0 && Member.State!.ReplayWait is ReplayWait.Conflict;

    /// <summary>Returns the candidates, best first: by loss, the manager's priority and surviving slots.</summary>
    public static FailoverCandidate[] Find(ClusterView view, Member primary)
    {
        var state = primary.State!;
        Member[] eligible = [.. view.Standbys.Where(standby => FindExclusion(view, primary, standby) is null)];
        var complete = FindComplete(view, primary).ToHashSet();
        return
        [
            .. eligible
                .Select(standby => new FailoverCandidate(
                    standby,
                    complete.Contains(standby.Id),
                    state.Lsn.BytesSince(standby.State!.WalEnd),
                    ReplicationLag.Between(state, standby.State),
                    [
                        .. state
                            .Setup!.LogicalSlots.Where(slot => !slot.IsInvalid)
                            .Select(slot => SlotCopy.Of(slot, standby)),
                    ]
                ))
                .OrderByDescending(candidate => candidate.IsSynchronous)
                .ThenBy(candidate => candidate.LossBytes)
                .ThenByDescending(candidate => view.ReportsOn(candidate.Member).Max(one => one.Entry.Priority))
                .ThenBy(candidate => candidate.IsBlocked)
                .ThenByDescending(candidate => candidate.Slots.Count(slot => slot.Survives)),
        ];
    }

    /// <summary>Returns the standbys that have every acknowledged commit.</summary>
    static IEnumerable<InstanceId> FindComplete(ClusterView view, Member primary)
    {
        var state = primary.State!;
        var index = new MemberIndex(view.Members);
        var links = state.Standbys.Where(_ => state.CommitsWaitForStandbys).ToLookup(link => link.SyncState, Identify);
        // Any member of a quorum may be the only one with a commit, so only the most advanced of all has every one.
        var quorum = links["quorum"];
        return links["sync"]
            .Concat(quorum.Where(one => quorum.All(other => other?.State!.WalEnd <= one?.State!.WalEnd)))
            .OfType<Member>()
            .Where(standby => standby.State!.WalEnd >= state.Setup!.SynchronousSince)
            .Select(standby => standby.Id);

        // Any client can use the name of a member, so it has to be the only one, and the member has to confirm it.
        Member? Identify(StandbyLink link) =>
            index.Of(link) is { } member
            && view.Replication.UpstreamOf(member)?.Id == primary.Id
            && state.Standbys.Count(other => index.Of(other)?.Id == member.Id) == 1
                ? member
                : null;
    }

    /// <summary>Returns the reason why a member cannot take over, as the end of a sentence; null if it can.</summary>
    public static string? FindExclusion(ClusterView view, Member primary, Member member) =>
        member.State switch
        {
            null => member.NoAnswerReason,
            _ when view.DivergedMembers.Any(one => one.Instance == member.Id && one.OtherPrimary == primary.Id) =>
                $"has diverged from {primary.Id}",
            _ when ReplicationStatus.Of(view, primary, member) is { IsFollowing: false } status => status.Reason,
            { Setup.IsDelayed: true } => "is delayed by recovery_min_apply_delay",
            _ => view
                .Evidence.ManagerReports.Where(report => report.IsFresh(view.At))
                .Select(report => FindVeto(view, report, member))
                .FirstOrDefault(veto => veto is { }),
        };

    static string? FindVeto(ClusterView view, ManagerReport report, Member member) =>
        report.Members.FirstOrDefault(entry => view.FindMember(entry)?.Id == member.Id) switch
        {
            // An entry that matches no member may be this one under another name.
            null when report.HasQuorum && report.Members.All(entry => view.FindMember(entry) is { }) =>
                $"is not a member of {report.Manager}, which may have stopped there",
            { Priority: 0 } => $"is never promoted by {report.Manager}: it has priority 0 or the tag nofailover",
            { Priority: not null, Role: null } entry => $"is not promoted by {report.Manager}: {entry.State}",
            { IsSynchronous: false } when report.Rules is { PromotesOnlySynchronous: true } =>
                $"is not synchronous, and {report.Manager} promotes no other standby",
            _ => null,
        };

    public string DescribeLoss() =>
        this switch
        {
            { IsSynchronous: true } => "it is synchronous, so no acknowledged commit would be lost",
            { MissingBytes: 0 } => "it is asynchronous, and has received all WAL",
            { LossSeconds: { } seconds } => $"{HumanReadable.Bytes(MissingBytes)} of WAL would be lost, written within "
                + $"the last {HumanReadable.Elapsed(TimeSpan.FromSeconds(seconds))}",
            _ => $"{HumanReadable.Bytes(MissingBytes)} of WAL would be lost",
        };
}

/// <summary>A logical slot of the primary, and the slot of the same name on a standby, if there is one.</summary>
internal sealed record SlotCopy(LogicalSlot Original, LogicalSlot? Copy)
{
    /// <summary>
    /// True if the copy is usable. Those that Patroni or an extension makes are not marked as synced.
    /// </summary>
    public bool Survives => Copy is { IsInvalid: false } && (Copy.IsSynced || !Original.IsFailover);

    /// <summary>WAL whose changes the consumer could receive again; null if the slot would not survive.</summary>
    public ulong? LagBytes => Survives && Copy!.Confirmed is { } copied ? Original.Confirmed?.BytesSince(copied) : null;

    public static SlotCopy Of(LogicalSlot slot, Member standby) =>
        new(slot, standby.State!.Setup?.LogicalSlots.FirstOrDefault(copy => copy.Name == slot.Name));
}
