using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>The only primary was superseded, and has returned while its successor is down or a standby.</summary>
internal static class OutdatedPrimary
{
    /// <summary>Servers that fail together do not answer their last probes at the same time.</summary>
    static readonly TimeSpan OutlastedAfter = TimeSpan.FromSeconds(5);

    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("outdated-primary", Severity.Critical, Detect)
        {
            FiresAfter = TimeSpan.Zero,
            Title = VerdictTitles.OfSubjects("serves outdated data", "serve outdated data"),
            NextStep = verdict =>
                $"Stop {HumanReadable.List(verdict.Subjects)}, and start its successor as the primary. "
                + "Do not rewind or clone the successor.",
            IsCausedBySplit = (_, _) => true,
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy)
    {
        if (view.Primaries is not [{ State.IsFenced: false } primary])
            return Detection.None;
        foreach (var member in view.Members)
        {
            if (HasSuperseded(view, member, primary))
                return Describe(view, primary, member);
        }
        return Detection.None;
    }

    /// <summary>
    /// A promotion beside a running primary is a split or a drill, and stopping the promoted server settles that. So
    /// the primary must not have answered beside the other one.
    /// </summary>
    static bool HasSuperseded(ClusterView view, Member member, Member primary)
    {
        if (member.LastKnown is not { } known || !(known.Timeline > primary.KnownTimeline))
            return false;
        var ledUntil = known.Role is ServerRole.Primary ? known.SeenAt : known.OtherRoleSeenAt;
        return known.System == primary.State?.System
            && !ReplicationStatus.OfAll(view).Any(one => one.Member.Id == member.Id && one.Status.IsFollowing)
            && primary.LastKnown is { } own
            && (own.ReachableSince > ledUntil || own.StartObservedAt > ledUntil)
            && !view.DivergedMembers.Any(one =>
                one.Instance == member.Id && one.OtherPrimary == primary.Id && !WasAway(own, ledUntil)
            )
            && (known.Role is ServerRole.Primary || view.HistoryOf(member)?.Timeline > primary.KnownTimeline);
    }

    /// <summary>Checks that the other side of a split has outlasted this one.</summary>
    static bool WasAway(LastKnownState primary, DateTimeOffset? ledUntil) =>
        ledUntil - new[] { primary.PreviouslyReachableUntil, primary.PreviousPostmasterSeenAt }.Max() > OutlastedAfter;

    static Verdict Describe(ClusterView view, Member primary, Member successor) =>
        new()
        {
            Code = VerdictCode.OutdatedPrimary,
            Summary =
                $"{primary.Id} accepts writes on {HumanReadable.Timeline(primary.KnownTimeline)}, but {successor.Id} had "
                + $"taken over on {HumanReadable.Timeline(successor.KnownTimeline)}: {primary.Id} lacks all commits of "
                + $"{successor.Id}.",
            Primaries = [primary.Id],
            Subjects = [primary.Id],
            LazyEvidence = () =>
                [
                    MemberEvidence.Primary(view, primary),
                    .. view.Members.Where(one => one.State is null).Select(MemberEvidence.Unanswered),
                ],
        };
}
