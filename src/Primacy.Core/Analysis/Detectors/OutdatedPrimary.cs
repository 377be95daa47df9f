using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>The server that clients use lacks the work of the last primary, which is down or a standby.</summary>
internal static class OutdatedPrimary
{
    /// <summary>Servers that fail together do not answer their last probes at the same time.</summary>
    static readonly TimeSpan OutlastedAfter = TimeSpan.FromSeconds(5);

    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("outdated-primary", Severity.Critical, Detect)
        {
            Title = (verdict, name) =>
                verdict.SubKind is SubKind.Empty
                    ? VerdictTitles.OfSubjects("may be empty", "may be empty")(verdict, name)
                    : VerdictTitles.OfSubjects("serves outdated data", "serve outdated data")(verdict, name),
            NextStep = verdict =>
                $"Pause the HA manager, {(verdict.SubKind is SubKind.Empty ? "check" : "stop")} "
                + $"{HumanReadable.List(verdict.Subjects)}, and make the member with the better copy the primary.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Primaries.Count == 0)
            return DetectEmpty(view, policy);
        if (view.Primaries is not [{ State.IsFenced: false } primary])
            return Detection.None;
        Member? best = null;
        foreach (var member in view.Members)
        {
            if (HasSuperseded(view, member, primary) && (best is null || LedUntil(member) > LedUntil(best)))
                best = member;
        }
        return best is null ? Detection.None : Describe(view, primary, best);
    }

    /// <summary>
    /// A server that was initialized again lacks Primacy's role, so its state cannot be read. A changed password looks
    /// the same, but then the standbys still stream, or the login has failed before the outage or on a peer.
    /// </summary>
    static Detection DetectEmpty(ClusterView view, AnalysisPolicy policy)
    {
        Member[] rejecting =
        [
            .. view.Members.Where(member =>
                LoginRejections.IsRejected(member.Newest) || member.LastKnown is { HasRejectedLogin: true }
            ),
        ];
        if (rejecting is not [{ LastKnown.HasRejectedLogin: false }])
            return Detection.None;
        var isWithoutPrimary =
            view.At - view.Members.Max(LedUntil) > policy.SwitchoverTolerance
            && !view.Standbys.Any(one => one.State is { Upstream.IsStreaming: true } or { IsReplicationHidden: true })
            && !StandbyClusters.IsDeclared(view, policy);
        if (!isWithoutPrimary || BetterCopy.Find(view, rejecting) is not { } best)
            return Detection.None;
        // A standby that is down says nothing about a primary whose password was changed.
        if (best.State is null && LedUntil(best) != view.Members.Max(LedUntil))
            return Detection.None;
        var names = rejecting.Select(member => member.Id).ToEquatableArray();
        return new Verdict
        {
            Code = VerdictCode.OutdatedPrimary,
            SubKind = SubKind.Empty,
            Summary =
                $"{HumanReadable.List(names)} may serve a new, empty database: Primacy's login no longer works there, "
                + $"and no primary responds. {BetterCopy.Advise(best)}",
            Subjects = names,
            LazyEvidence = () => [.. view.Members.Where(one => one.State is null).Select(MemberEvidence.Unanswered)],
        };
    }

    /// <summary>
    /// Notes which members were found outdated. Such a server has led last, and would otherwise supersede the better
    /// copy as soon as the operator starts that.
    /// </summary>
    public static LastKnownCluster Remember(LastKnownCluster lastKnown, Assessment assessment, ClusterView view)
    {
        var detection = assessment.Of(VerdictCode.OutdatedPrimary);
        LastKnownState[]? changed = null;
        for (var i = 0; i < lastKnown.Instances.Count; i++)
        {
            var known = lastKnown.Instances[i];
            var isFound = detection is Detection.Present found && found.Verdict.Primaries.Contains(known.Instance);
            var isOutdated = isFound || IsGivenUp(view, known) || (known.IsOutdated && !IsAccepted(view, known));
            if (isOutdated != known.IsOutdated)
                (changed ??= [.. lastKnown.Instances])[i] = known with { IsOutdated = isOutdated };
        }
        return changed is null ? lastKnown : lastKnown with { Instances = [.. changed] };
    }

    /// <summary>An approved fence decides against its server, and against the primaries before that one.</summary>
    static bool IsGivenUp(ClusterView view, LastKnownState known)
    {
        if (known.Role is not ServerRole.Primary || view.Primaries.Count < 2)
            return false;
        foreach (var primary in view.Primaries)
        {
            if (primary.LastKnown is not { FenceChosenAfter: { } approval } loser)
                continue;
            var isEarlier = known.ReachableSince is null && known.SeenAt < approval && known.Timeline < loser.Timeline;
            if (isEarlier || known.Instance == loser.Instance)
                return true;
        }
        return false;
    }

    /// <summary>Checks whether a server that is no longer found outdated is the only primary, or follows it.</summary>
    static bool IsAccepted(ClusterView view, LastKnownState known) =>
        view.Primaries.Where(one => !one.State!.IsFenceChosen).ToArray() is [{ State.IsFenced: false } only]
        && (
            only.Id == known.Instance
            || (known.IsStreaming && known.FollowedPrimary == only.Id && known.Timeline == only.KnownTimeline)
        );

    /// <summary>Returns <see cref="LedUntil"/>, but null for a server that was found outdated.</summary>
    static DateTimeOffset? LedRightlyUntil(Member member) =>
        member.LastKnown is { IsOutdated: true } ? null : LedUntil(member);

    /// <summary>Returns when a member last responded as a primary; null if it never did.</summary>
    internal static DateTimeOffset? LedUntil(Member member) =>
        member.LastKnown is { Role: ServerRole.Primary } known ? known.SeenAt : member.LastKnown?.OtherRoleSeenAt;

    /// <summary>
    /// A promotion beside a running primary is a split or a drill, and stopping the promoted server settles that. So
    /// the primary must not have answered beside the other one.
    /// </summary>
    static bool HasSuperseded(ClusterView view, Member member, Member primary)
    {
        if (member.Id == primary.Id || LedRightlyUntil(member) is not { } ledUntil)
            return false;
        if (member.LastKnown is not { } known || primary.LastKnown is not { } own || known.System != own.System)
            return false;
        var hasReturned = own.ReachableSince > ledUntil || own.StartObservedAt > ledUntil;
        var lacksTimeline =
            hasReturned && known.Timeline > primary.KnownTimeline
                ? known.Role is ServerRole.Primary || view.HistoryOf(member)?.Timeline > primary.KnownTimeline
                : (hasReturned || own.RoleSince > ledUntil) && HasBypassed(view, primary, member);
        return lacksTimeline
            && !ReplicationStatus.OfAll(view).Any(one => one.Member.Id == member.Id && one.Status.IsFollowing)
            && (
                WasAway(own, known, ledUntil)
                || !view.DivergedMembers.Any(one => one.Instance == member.Id && one.OtherPrimary == primary.Id)
            );
    }

    /// <summary>
    /// Checks whether a server was promoted without having followed the last primary. It then takes the same timeline
    /// number, a lower one if it has missed several promotions, or a higher one if it finds the history file in an
    /// archive. Both histories are equal if the promotions were at the same position.
    /// </summary>
    static bool HasBypassed(ClusterView view, Member primary, Member former)
    {
        if (view.Members.Any(other => other.Id != primary.Id && LedRightlyUntil(other) > LedUntil(former)))
            return false;
        if (former.KnownTimeline > primary.KnownTimeline)
            return former.LastKnown is { Role: ServerRole.Primary } last && HasLedAlone(view, last, primary);
        if (
            view.HistoryOf(primary) is { } ownHistory
            && view.HistoryOf(former) is { } formerHistory
            && TimelineHistories.FindFork(ownHistory, formerHistory) is { } fork
        )
            return !fork.IsNested;
        var (own, known) = (primary.LastKnown!, former.LastKnown!);
        if (known is not { Role: ServerRole.Primary, Timeline.Value: > 1 } || known.Timeline != own.Timeline)
            return false;
        var wasPromoted = own.OtherRoleSeenAt >= own.StartObservedAt;
        var beganBehind = (primary.State?.RecoveryEnd ?? own.Lsn) < known.Lsn;
        return own.StandbyTimeline != known.Timeline && (wasPromoted || beganBehind);
    }

    /// <summary>If both sides of a split have failed together, the primary may continue the other side.</summary>
    static bool HasLedAlone(ClusterView view, LastKnownState former, Member primary) =>
        !view
            .Members.Where(other => other.Id != primary.Id && other.Id != former.Instance)
            .Select(LedRightlyUntil)
            .Any(until => until >= former.RoleSince && former.SeenAt - until < OutlastedAfter);

    /// <summary>Checks that the other one has outlasted the primary in a split, or never led beside it.</summary>
    static bool WasAway(LastKnownState primary, LastKnownState other, DateTimeOffset ledUntil)
    {
        var leftAt = new[] { primary.PreviouslyReachableUntil, primary.PreviousPostmasterSeenAt }.Max();
        var hadLeftBefore = other.Role is ServerRole.Primary && leftAt < other.RoleSince;
        var wasStandby = primary.StartObservedAt <= ledUntil && primary.RoleSince > ledUntil;
        return ledUntil - leftAt > OutlastedAfter || hadLeftBefore || wasStandby;
    }

    static Verdict Describe(ClusterView view, Member primary, Member successor) =>
        new()
        {
            Code = VerdictCode.OutdatedPrimary,
            Summary =
                $"{primary.Id} accepts writes on {HumanReadable.Timeline(primary.KnownTimeline)}, but {successor.Id} had "
                + $"taken over on {(successor.KnownTimeline == primary.KnownTimeline ? "another " : "")}"
                + $"{HumanReadable.Timeline(successor.KnownTimeline)}: {primary.Id} lacks all commits of "
                + $"{successor.Id}. {BetterCopy.Advise(successor)}",
            Primaries = [primary.Id],
            Subjects = [primary.Id],
            LazyEvidence = () =>
                [
                    MemberEvidence.Primary(view, primary),
                    .. view.Members.Where(one => one.State is null).Select(MemberEvidence.Unanswered),
                ],
        };
}
