using Primacy.Analysis.Choice;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>
/// A standby follows the primary that should be stopped, or contains data of a branch that its primary does not have.
/// </summary>
internal static class StandbyOnLosingBranch
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("standby-on-losing-branch", Severity.Critical, Detect)
        {
            Title = VerdictTitles.OfSubjects("has diverged", "have diverged"),
            NextStep = verdict =>
                verdict.Find(CauseCode.RejoinPossible) is { Subjects: [var standby] }
                    ? $"Rejoin {standby} as the summary describes, which saves its rows first."
                    : "Save the standby's rows with 'primacy divergence CLUSTER --export DIR', and only then rebuild it.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view is { Primaries.Count: < 2, DivergedMembers.Count: 0, Evidence.WalComparisons.Count: 0 })
            return Detection.None;
        var found = FindStandbys(view);
        if (found.Count > 0)
            return Describe(view, [.. found]);
        var unreachable = FindMembers(
            view,
            static (_, m, _) => m is { State: null, LastKnown.Role: ServerRole.Standby }
        );
        if (unreachable.Count > 0)
            return Detection.NoneUnlessSilent(unreachable);
        var unresolved = FindMembers(view, DivergedStandbyCheck.IsUnresolved).ConvertAll(m => m.Id);
        return unresolved.Count > 0
            ? new Detection.Undetermined(
                $"no primary is reachable for a comparison with {HumanReadable.List(unresolved)}"
            )
            : Detection.None;
    }

    /// <summary>Returns each affected standby once.</summary>
    static List<LosingBranchStandby> FindStandbys(ClusterView view)
    {
        List<LosingBranchStandby> found = [];
        AddFollowersOfOtherPrimaries(view, found);
        foreach (var standby in view.Standbys)
        {
            if (!found.Exists(f => f.Member.Id == standby.Id) && FindDiverged(view, standby) is { } diverged)
                found.Add(diverged);
        }
        return found;
    }

    /// <summary>Returns the diverged members that match the condition, each once.</summary>
    static List<Member> FindMembers(ClusterView view, Func<ClusterView, Member, DivergedMember, bool> matches)
    {
        List<Member> found = [];
        foreach (var diverged in view.DivergedMembers)
        {
            if (view[diverged.Instance] is { } member && matches(view, member, diverged) && !found.Contains(member))
                found.Add(member);
        }
        return found;
    }

    /// <summary>Checks whether a standby contains, or may contain, data that its primary does not have.</summary>
    static LosingBranchStandby? FindDiverged(ClusterView view, Member member)
    {
        if (
            view.Replication.RootOf(member) is { State.Role: ServerRole.Primary } head
            && ForkPosition(view, member, head) is { } at
        )
            return new(
                member,
                true,
                $"{member.Id} follows {head.Id}, but their WAL diverged {at}, so their data differs."
            );
        DivergedStandbyFinding? first = null;
        foreach (var diverged in view.DivergedMembers)
        {
            if (diverged.Instance != member.Id || DivergedStandbyCheck.Find(view, member, diverged) is not { } finding)
                continue;
            if (first is null || (finding.IsProven && !first.IsProven))
                first = finding;
        }
        return first is null ? null : new(member, first.IsProven, DivergedMemberDescription.Describe(view, first));
    }

    static string? ForkPosition(ClusterView view, Member member, Member head) =>
        view.WalComparisonOf(member, head) switch
        {
            { Relation: WalRelation.Forked, Fork: { } fork } => $"at {fork}",
            { Relation: WalRelation.Apart, Fork: { } fork } => $"at or before {fork}",
            _ => null,
        };

    /// <summary>
    /// During a split, adds the standbys that follow a primary other than the one that this view alone recommends.
    /// </summary>
    static void AddFollowersOfOtherPrimaries(ClusterView view, List<LosingBranchStandby> found)
    {
        if (
            MultiplePrimaries.Of(view) is not { } split
            || PrimaryChoice.Of(split, SplitHistory.None).Kept is not { } kept
        )
            return;
        foreach (var candidate in split.Primaries)
        {
            if (candidate.Id == kept)
                continue;
            foreach (var follower in view.FollowersOf(candidate))
                found.Add(
                    new(follower, true, $"{follower.Id} follows {candidate.Id}, but {kept} is the primary to keep.")
                );
        }
    }

    /// <summary>
    /// Returns a standby that was ahead of the promoted server, with the command that rejoins it; otherwise null. That
    /// command finds the divergence by the timelines, and cannot run in a pod, or under a manager that starts the
    /// server itself. A primary that is silent may still be the one in service.
    /// </summary>
    static (InstanceId Standby, string Advice)? FindRejoin(ClusterView view, LosingBranchStandby[] found)
    {
        if (
            view
                is not {
                    Platform: ClusterPlatform.Hosts or ClusterPlatform.Repmgr,
                    Primaries: [{ State.IsFenced: false } primary],
                    PossiblyWritablePrimaries: []
                }
            || primary.State!.Managers.HasFlag(HaManagers.PgAutoFailover)
            || found.Any(one => ReplayedFence.IsOn(one.Member))
            || Array.Find(found, one => one.IsProven && one.Member.KnownTimeline < primary.KnownTimeline)
                is not { Member.Id: var standby }
        )
            return null;
        var login = RejoinLogin.Of(view, standby, primary.Instance);
        return (standby, $" {PlatformAdvice.Rejoin(view.Platform, standby, primary.Instance, login)}");
    }

    static Verdict Describe(ClusterView view, LosingBranchStandby[] found)
    {
        var rejoin = FindRejoin(view, found);
        var names = found.Select(f => f.Member.Id).ToEquatableArray();
        var isProven = found.Any(f => f.IsProven);
        return new()
        {
            Code = VerdictCode.StandbyOnLosingBranch,
            Summary =
                $"{HumanReadable.List(names)} {(isProven ? "" : "perhaps ")}"
                + $"{(names.Count == 1 ? "is" : "are")} on the losing branch: reads return data that the primary "
                + "does not have, and a promotion would bring it back."
                + ReplayedFence.Describe(view, [.. found.Select(f => f.Member)])
                + rejoin?.Advice,
            Causes = rejoin is { Standby: var standby } ? [new(CauseCode.RejoinPossible, [standby])] : [],
            Primaries = view.Primaries.Select(m => m.Id).ToEquatableArray(),
            Subjects = names,
            LazyEvidence = () =>
                [
                    .. found.Select(f => new EvidenceItem(f.Member.Id, f.Text)),
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                    .. MemberEvidence.UnreadableWal(view, found.Select(f => f.Member)),
                ],
        };
    }
}

/// <summary>A standby on the losing branch.</summary>
/// <param name="Text">The explanation, as a sentence.</param>
internal sealed record LosingBranchStandby(Member Member, bool IsProven, string Text);
