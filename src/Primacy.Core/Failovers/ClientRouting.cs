using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>The one member to which a load balancer may send writes.</summary>
/// <param name="Primary">The member; null if there is none.</param>
/// <param name="IsKnown">False if the evidence does not decide; the member then is the last one that was right.</param>
internal sealed record ClientRouting(Member? Primary, bool IsKnown)
{
    /// <summary>The reason why it is not known, as a sentence, if no verdict gives it; otherwise null.</summary>
    public string? Doubt { get; private init; }

    /// <summary>The last primary that was right, if it no longer accepts writes; otherwise null.</summary>
    Member? Former { get; init; }

    public static ClientRouting Of(ClusterView view, EquatableArray<Incident> open, PrimarySuccession succession)
    {
        // The incident outlasts the verdict, so the other side gets no clients while the kept one misses a probe.
        var split = open.FirstOrDefault(incident => incident.Code is VerdictCode.MultiplePrimaries)?.Verdict;
        var routing = Choose(view, split, succession);
        return routing.Primary is { State.IsFenced: true } fenced
            ? new(null, IsKnown: true) { Former = fenced }
            : routing;
    }

    /// <summary>Returns the standbys that have the history of the primary and lag by at most these bytes.</summary>
    /// <param name="acceptsLast">Includes those that followed it until it failed, and no longer stream.</param>
    public IEnumerable<Member> Replicas(ClusterView view, ulong lagMax, bool acceptsLast = false)
    {
        if ((Primary ?? (acceptsLast ? Former : null)) is not { LastKnown: { } last } source)
            return [];
        var mayBeIdle = acceptsLast && source.State is null;
        return view.Standbys.Where(standby =>
            standby.State is { ClosedDatabases: null } state
            && (mayBeIdle || state.Upstream is { IsStreaming: true })
            && (FindFollowed(view, standby) ?? (mayBeIdle ? FindLastSource(standby, last) : null)) == source.Id
            && last.Lsn.BytesSince(state.Lsn) <= lagMax
            && !view.ReportsOn(standby).Any(one => one.Entry.IsUnbalanced)
            && !view.DivergedMembers.Any(one => one.Instance == standby.Id && one.OtherPrimary == source.Id)
        );
    }

    static InstanceId? FindFollowed(ClusterView view, Member standby) =>
        view.Replication.RootOf(standby)?.Id ?? standby.LastKnown?.FollowedPrimary;

    /// <summary>
    /// A probe during the shutdown of a primary can end the proof that a standby follows it. Its last source then
    /// counts, unless it receives another timeline.
    /// </summary>
    static InstanceId? FindLastSource(Member standby, LastKnownState primary) =>
        standby.State!.Upstream is { IsStreaming: true } && standby.State.Timeline != primary.Timeline
            ? null
            : standby.LastKnown?.Source;

    static ClientRouting Choose(ClusterView view, Verdict? split, PrimarySuccession succession)
    {
        var chosen = FindChosen(view, split?.Recommendation);
        var isDecided =
            chosen is { } kept && split?.Recommendation is PrimaryRecommendation.Keep && !IsReopened(view, split, kept);
        if (split is { } && FindLastWritable(view, isDecided) is { } left)
            return new(left, IsKnown: true);
        if (split is { } && chosen is null && FindUsedBesideBlocked(view, split) is { } used)
            return new(used, IsKnown: true);
        var incumbent = split is null
            ? null
            : Incumbent.FindUninterrupted(view, Contenders.PairsOf(view, split.Divergences));
        if ((chosen ?? incumbent?.Id ?? succession.Primary?.Instance) is not { } id || view[id] is not { } member)
            return new(null, IsKnown: false);
        if (IsReplaced(view, member))
            return new(null, IsKnown: true);
        // The promotion comes without notice, and every commit from then until its detection would be lost.
        if (split is null && view.Primaries.Contains(member) && UnmanagedPrimary.AwaitsFailover(view, member))
            return new(member, IsKnown: false) { Doubt = $"Patroni has stopped on {id}, and will promote a standby." };
        if (view.Primaries.Contains(member))
            return new(member, IsKnown: chosen is { } || StaysInService(view, member, split));
        return view.UnreachablePrimaries.Contains(member)
            ? new(member, IsKnown: false)
            : new(null, IsKnown: true) { Former = member };
    }

    /// <summary>
    /// Returns the member to which a recommendation sends clients. If that has become a standby, the primary that a
    /// quorum has elected since takes its place, because the incident outlasts the split.
    /// </summary>
    static InstanceId? FindChosen(ClusterView view, PrimaryRecommendation? recommendation)
    {
        var chosen = recommendation switch
        {
            PrimaryRecommendation.Keep { Basis: not RecommendationBasis.IdleIncumbent } keep => keep.Instance,
            PrimaryRecommendation.Undecidable open => open.InUse,
            _ => null,
        };
        return chosen is { } id && view[id] is { LastKnown.Role: ServerRole.Standby } demoted
            ? ListElectedInstead(view, demoted).FirstOrDefault(view.Primaries.Contains)?.Id ?? id
            : chosen;
    }

    /// <summary>
    /// Checks whether an operator has overruled the recommendation. For example, db2 was kept and db1 was fenced. Then
    /// db2 failed, and the operator lifted the fence of db1, which must now get the clients. This does not apply if db1
    /// has restarted since db2 last responded, because a restart can remove a fence without a decision.
    /// </summary>
    /// <remarks>
    /// The servers' state decides, and not a record of <c>plan --reopen</c>: a fence can also be lifted with SQL, and
    /// every replica of Primacy must give load balancers the same answer.
    /// </remarks>
    static bool IsReopened(ClusterView view, Verdict split, InstanceId kept) =>
        view.Primaries is [{ State.IsFenced: false } only]
        && split.Split?.Sides.Any(side => side.Instance == only.Id && side.IsFenced) is true
        && view[kept] is { State: null, LastKnown: { Role: ServerRole.Primary } failed }
        && only.LastKnown?.StartObservedAt <= failed.SeenAt;

    /// <summary>Returns the primary that is left because the others are fenced or, without a decision, down.</summary>
    static Member? FindLastWritable(ClusterView view, bool isDecided) =>
        view.PossiblyWritablePrimaries.Count == 0
        && (!isDecided || view.Primaries.Count > 1)
        && view.Primaries.Where(one => !one.State!.IsFenced).ToArray() is [var only]
            ? only
            : null;

    /// <summary>
    /// Checks whether the last undisputed primary keeps its clients while there is no recommendation. A load balancer
    /// ends all sessions of a server that fails one check, and a majority may never come.
    /// </summary>
    static bool StaysInService(ClusterView view, Member established, Verdict? split)
    {
        if (split is null)
            return view.Primaries.Count == 1;
        if (view.PossiblyWritablePrimaries.Count > 0 || LetsClientsWait(view, established, split))
            return false;
        if (view.Primaries.All(one => one.Id == established.Id || one.State!.Timeline < established.State!.Timeline))
            return true;
        // A quorum that has not confirmed it may be about to name the promoted one, and commits would be lost.
        var isConfirmed = view.Evidence.ManagerReports.Any(report =>
            report.HasQuorum && view.IsNamedPrimary(report, established.Id)
        );
        return (isConfirmed || ManagerVotes.PendingQuorum(view, view.Primaries) is null)
            && !split.Divergences.Any(pair => pair.Older == established.Id && MayHaveReturned(view, split, pair));
    }

    /// <summary>
    /// Returns the only primary that can acknowledge commits, if it has the most work. A cancelled wait on a blocked
    /// one ends the recommendation, but must not send clients back there.
    /// </summary>
    static Member? FindUsedBesideBlocked(ClusterView view, Verdict split) =>
        view is { Primaries.Count: > 1, PossiblyWritablePrimaries.Count: 0 }
        && split.Recommendation is { IsPending: false }
        && BlockedPrimary.FindOnlyAcknowledging(view, view.Primaries) is { } able
        && HasMostCommits(split, able.Id)
            ? able
            : null;

    static bool HasMostCommits(Verdict split, InstanceId primary) =>
        split.Split?.Sides.FirstOrDefault(side => side.Instance == primary)?.ClientCommits is { } own
        && split.Split.Sides.All(side =>
            side.Instance == primary || (side.ClientCommits > 0 && side.ClientCommits < own)
        );

    /// <summary>Checks whether commits hang on a primary while another one could acknowledge them.</summary>
    static bool LetsClientsWait(ClusterView view, Member primary, Verdict split) =>
        split.Recommendation is { IsPending: false }
        && primary.State is { Usage.WaitingForStandbys: > 0 }
        && BlockedPrimary.FindOnlyAcknowledging(view, view.Primaries) is { } other
        && other.Id != primary.Id;

    /// <summary>After an outage of Primacy, the last undisputed primary may have been superseded long ago.</summary>
    static bool MayHaveReturned(ClusterView view, Verdict split, Divergence pair) =>
        Takeover.Of(view, pair) is { HasOlderStayed: false }
        && (
            split.Recommendation is { IsPending: true }
            || (view[pair.Newer] is { } newer && view.HistoryOf(newer) is null)
            || ReturnedPrimary.HasReturned(view, pair)
        );

    /// <summary>Checks whether a quorum has since elected a member that is unreachable, or not promoted yet.</summary>
    static bool IsReplaced(ClusterView view, Member member) =>
        ListElectedInstead(view, member).Any(other => view.IsUnreachable(other) || view.Standbys.Contains(other));

    /// <summary>Returns the others that a quorum has named as the primary since a member took its role.</summary>
    static IEnumerable<Member> ListElectedInstead(ClusterView view, Member member) =>
        view
            .Evidence.ManagerReports.Where(report =>
                report is { HasQuorum: true, IsPaused: false }
                && report.IsFresh(view.At)
                && report.At > member.LastKnown?.RoleSince
            )
            .SelectMany(report => report.Members.Where(reported => reported.Role is ServerRole.Primary))
            .Select(leader => view.FindMember(leader))
            .OfType<Member>()
            .Where(other => other.Id != member.Id);
}
