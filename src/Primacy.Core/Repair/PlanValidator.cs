using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Checks a plan against the newest poll while it is being carried out.</summary>
internal static class PlanValidator
{
    /// <summary>
    /// Returns the changes since the approval, one sentence each; empty if the next step may be taken. Additional WAL
    /// on the losing primary is not a reason to stop.
    /// </summary>
    public static EquatableArray<string> BeforeFence(
        RepairPlan plan,
        ClusterView view,
        Assessment assessment,
        EquatableArray<Primacy.Incidents.Incident> incidents
    )
    {
        var approvedCase = plan.Case;
        var keep = approvedCase.Keep.Instance;
        // An approved decision stays valid until the evidence names another primary.
        var isHeld =
            approvedCase.IsOperatorDecision
            || assessment.Split is { Recommendation: PrimaryRecommendation.Undecidable }
            // Last commits are exported and limited. To stop for them would leave pgpool on a fenced server.
            || (
                plan is { NeedsRows: true, Case.Pods: not null }
                && view[approvedCase.Loser.Instance]?.State?.IsFenced is true
            );
        var found = RepairCaseFinder.Find(
            view,
            assessment,
            incidents,
            isHeld ? keep.Name : null,
            approvedCase.Pods is not null
        );
        return found switch
        {
            RepairCaseResult.Refused refused => [.. refused.Refusals.Select(refusal => refusal.Reason)],
            RepairCaseResult.Open { Case: var current } =>
            [
                .. Differences(approvedCase, current),
                // Only objections that were part of the plan are overruled.
                .. approvedCase.Warnings.Count == 0 ? current.Warnings : [],
            ],
            _ => throw new System.Diagnostics.UnreachableException(),
        };
    }

    /// <summary>Returns the plan with the members that side with the loser now. It gains no primary.</summary>
    public static RepairPlan WithCurrentPods(RepairPlan plan, ClusterView view, Assessment assessment)
    {
        var approved = plan.Case;
        if (
            approved.Pods is null
            || assessment.Split is not { } split
            || view[approved.Keep.Instance] is not { State: not null } keep
            || view[approved.Loser.Instance] is not { State: not null } loser
        )
            return plan;
        var current = DissentingMembers.FindPods(view, split, keep, loser);
        var members = current.Members.Where(one =>
            !split.Primaries.Contains(one.Instance)
            || approved.Pods.Members.Any(former => (former.Instance, former.Timeline) == (one.Instance, one.Timeline))
        );
        var pods = approved.Pods with { Members = [.. members], Down = current.Down };
        return plan with { Case = approved with { Pods = pods } };
    }

    /// <summary>Returns why the data of the fenced server must not be replaced now; null if it may.</summary>
    public static string? BeforeRejoin(RepairPlan plan, ClusterView view)
    {
        var keep = plan.Case.Keep;
        return !IsWritablePrimary(view, keep.Instance, keep.Timeline)
            ? $"{keep.Instance} does not respond as the primary on timeline {keep.Timeline}."
            : FindQuorumFor(view, plan.Case.Loser.Instance) ?? FindRelapse(plan, view);
    }

    /// <summary>Returns the client transactions of the losing primary; null unless counted up to a position.</summary>
    public static WorkCount? CountLoss(RepairCase repairCase, ClusterView view, Lsn upTo) =>
        view[repairCase.Loser.Instance] is { } loser
        && view[repairCase.Keep.Instance] is { } keep
        && view.WalComparisonOf(loser, keep)?.OneWrote is { } counts
        && counts.From <= repairCase.Fork
        && counts.To >= upTo
            ? new(counts.ClientCommits, counts.LastCommitAt)
            : null;

    /// <summary>Checks that a member has just answered as a primary on a timeline, and accepts writes.</summary>
    public static bool IsWritablePrimary(ClusterView view, InstanceId instance, TimelineId timeline) =>
        view.Primaries.Any(member =>
            member.Id == instance
            && member.State!.Timeline == timeline
            && member.State is { IsReadOnly: false, IsFenced: false }
            && RepairCaseFinder.HasRecentAnswer(view, member)
        );

    /// <summary>
    /// Returns a sentence if an HA manager with a quorum names a member as the primary; otherwise null.
    /// </summary>
    public static string? FindQuorumFor(ClusterView view, InstanceId instance) =>
        (
            from report in view.Evidence.ManagerReports
            where report is { HasQuorum: true, IsPaused: false } && report.IsFresh(view.At)
            where view.IsNamedPrimary(report, instance)
            select $"{report.DisplayName} names {instance} as the primary, with a quorum."
        ).FirstOrDefault();

    /// <summary>Returns what is still missing for a successful repair, one sentence each.</summary>
    public static EquatableArray<string> Missing(RepairPlan plan, ClusterView view, Assessment assessment)
    {
        var (keep, loser) = (plan.Case.Keep.Instance, plan.Case.Loser.Instance);
        List<string> missing = [];
        if (view[keep]?.State is not { Role: ServerRole.Primary })
            missing.Add($"{keep} does not respond as a primary.");
        else
            missing.AddRange(FindCommitObstacles(view, view[keep]!));
        foreach (var other in view.Primaries.Concat(view.UnreachablePrimaries))
        {
            if (other.Id != keep && !plan.Case.Remaining.Any(approvedCase => approvedCase.Instance == other.Id))
                missing.Add($"{other.Id} {(other.State is null ? "may still be" : "is still")} a primary.");
        }
        // Clients wait for the restart of pgpool, which a standby with a fault of its own must not delay.
        var stillDown = (plan.Case.Pods?.Down ?? []).Where(name => view[name]?.State is null);
        foreach (
            var name in (plan.Case.Pods?.Members ?? []).Select(one => one.Instance).Except(stillDown).Prepend(loser)
        )
        {
            if (view[name] is not { State: { Role: ServerRole.Standby, Upstream.IsStreaming: true } } standby)
                missing.Add($"{name} does not stream.");
            else if (view.Replication.RootOf(standby)?.Id != keep)
                missing.Add($"{name} does not stream from {keep}.");
        }
        if (
            assessment.Of(VerdictCode.StandbyOnLosingBranch) is Detection.Present { Verdict: var diverged }
            && diverged.Subjects.Contains(loser)
        )
            missing.Add(diverged.Summary);
        // Pods of pgpool are restarted when nothing else is missing.
        if (plan.Case.Pods is null && view[keep]?.State is { Role: ServerRole.Primary })
            missing.AddRange(
                DissentingMembers
                    .RoutersElsewhere(view, keep)
                    .Select(router => $"{router.DisplayName} does not send writes to {keep}.")
            );
        return [.. missing];
    }

    /// <summary>
    /// Returns a sentence if the losing primary has become the one that the cluster uses; otherwise null.
    /// </summary>
    public static string? FindReversal(RepairPlan plan, ClusterView view)
    {
        var (keep, loser) = (plan.Case.Keep.Instance, plan.Case.Loser.Instance);
        var hasWon =
            view.Primaries is [var only]
            && only.Id == loser
            && (view[keep]?.State is { Role: ServerRole.Standby } || FindQuorumFor(view, loser) is not null);
        return hasWon ? $"{loser} is now the only primary, in place of {keep}." : null;
    }

    public static bool LacksSynchronousStandbys(Member? primary) =>
        primary?.State is { CommitsWaitForStandbys: true, IsReplicationHidden: false } state
        && state.Standbys.Count(one => one is { SyncState: "sync" or "quorum", HasRecentReply: true })
            < SynchronousStandbys.Parse(state.SynchronousStandbyNames).Required;

    /// <summary>Returns why a client could not commit on a primary, one sentence each.</summary>
    static IEnumerable<string> FindCommitObstacles(ClusterView view, Member primary)
    {
        var state = primary.State!;
        if (state.IsFenced || state.IsReadOnly)
            yield return $"{primary.Id} refuses writes.";
        else if (WritesBlocked.FindObstacle(view) is { } obstacle)
            yield return obstacle.Text;
        else if (LacksSynchronousStandbys(primary))
            yield return $"Commits on {primary.Id} would wait for synchronous standbys.";
    }

    /// <summary>
    /// Returns why the losing primary has to be stopped again, as a sentence; null if it has not returned as a primary.
    /// One that is only blocked still runs since the time in the plan.
    /// </summary>
    public static string? FindRelapse(RepairPlan plan, ClusterView view)
    {
        var loser = plan.Case.Loser;
        return view[loser.Instance]?.State is { Role: ServerRole.Primary } state && state.StartedAt != loser.StartedAt
            ? $"{loser.Instance} was started again at {state.StartedAt:yyyy-MM-dd HH:mm:ss} UTC, is a primary and {(state.IsFenced ? "is still fenced" : "accepts writes")}."
            : null;
    }

    static IEnumerable<string> Differences(RepairCase approved, RepairCase current)
    {
        if (current.Incident != approved.Incident)
            yield return "The incident has changed.";
        if (current.Keep != approved.Keep)
            yield return $"The primary to keep has changed: {current.Keep.Instance}, {Describe(current.Keep)}.";
        if (current.Loser != approved.Loser)
            yield return $"The primary to stop has changed: {current.Loser.Instance}, {Describe(current.Loser)}.";
    }

    static string Describe(RepairTarget target) =>
        $"timeline {target.Timeline}, started at {target.StartedAt:yyyy-MM-dd HH:mm:ss} UTC";
}
