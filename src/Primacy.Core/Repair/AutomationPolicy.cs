using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Decides whether a split may be repaired without an operator, and how far.</summary>
internal sealed class AutomationPolicy(AutomationContext context, ClusterView view, Assessment assessment)
{
    /// <summary>Repeated splits have a cause that repairs do not remove.</summary>
    static readonly TimeSpan BlockTime = TimeSpan.FromHours(1);

    /// <summary>Transactions are counted every second, unless the WAL cannot be read.</summary>
    static readonly TimeSpan CountAgeMax = TimeSpan.FromSeconds(15);

    public const int MembersMin = 3;

    /// <param name="findActions">Returns the actions for a case; null while they are being checked.</param>
    public static AutomationDecision Decide(
        AutomationContext context,
        ClusterView view,
        Assessment assessment,
        EquatableArray<Incident> incidents,
        Func<RepairCase, AvailableActions?> findActions
    )
    {
        var policy = new AutomationPolicy(context, view, assessment);
        var fencing = context.Mode is RepairMode.Protect ? ProtectionPolicy.Decide(context, view, assessment) : null;
        if (fencing is null)
            return policy.DecidePlan(incidents, findActions);
        if (!context.Managers.InPods || !fencing.IsOnlyAboutRouter)
            return fencing;
        // A pgpool in a pod leaves the loser only when that is replaced, so the fence has to be part of such a plan.
        var whole = policy.DecidePlan(incidents, findActions);
        return whole is { Plan.Rejoins: true } or { IsWaiting: true }
            ? whole
            : new(null, [.. fencing.Objections, .. whole.Objections]);
    }

    AutomationDecision DecidePlan(EquatableArray<Incident> incidents, Func<RepairCase, AvailableActions?> findActions)
    {
        var found = RepairCaseFinder.Find(view, assessment, incidents, inPods: context.Managers.InPods);
        if (found is not RepairCaseResult.Open { Case: var repairCase })
            return Decline(((RepairCaseResult.Refused)found).Refusals);
        EquatableArray<Objection> objections =
        [
            .. context.Objections,
            .. CheckHistory(context.LastRun, repairCase.Incident, view.At),
            .. CheckEvidence(assessment.Split!, repairCase),
            .. CheckManagers(),
            .. CheckLoss(repairCase),
        ];
        if (objections.Count > 0)
            return new(null, objections);
        return findActions(repairCase) is { } actions
            ? Plan(repairCase, actions)
            : new(null, [Objection.Waiting(ObjectionCodes.Checking, "The available fences are being checked.")]);
    }

    /// <summary>Returns why an earlier automatic repair prevents another one.</summary>
    /// <param name="incident">The key of the current incident; null if there is none.</param>
    public static IEnumerable<Objection> CheckHistory(AutomaticRun? last, string? incident, DateTimeOffset now)
    {
        if (last is null)
            yield break;
        if (last.HasFailed)
            yield return new(
                ObjectionCodes.Disarmed,
                "A step of the last automatic repair failed or has an unknown result: automation is off until it is re-armed."
            );
        else if (last.Incident == incident)
            yield return new(ObjectionCodes.RecentRepair, "An automatic repair was already started for this incident.");
        else if (now - last.StartedAt < BlockTime)
            yield return new(
                ObjectionCodes.RecentRepair,
                $"After its last repair, automation is blocked until {last.StartedAt + BlockTime:HH:mm:ss} UTC, unless it is re-armed."
            );
    }

    public IEnumerable<Objection> CheckManagers()
    {
        if (context.Managers.Check(view, context.Mode) is { } unknown)
            yield return unknown;
        foreach (var report in view.Evidence.ManagerReports)
        {
            if (report.IsPaused)
                yield return new(ObjectionCodes.ManagerPaused, $"{report.DisplayName} is paused.");
            else if (report.CanHaveQuorum && !report.IsFresh(view.At))
                yield return new(
                    ObjectionCodes.ManagerSilent,
                    $"{report.DisplayName} does not answer, and may support the other primary."
                );
        }
        // After a start of Primacy, the first report may still be on its way.
        if (view.Evidence.ManagerReports.Count < context.Managers.Reports)
            yield return Objection.Waiting(ObjectionCodes.Checking, "The HA managers are being asked.");
        if (assessment.Of(VerdictCode.SwitchoverInProgress) is Detection.Present)
            yield return Objection.Waiting(ObjectionCodes.Switchover, "A switchover is in progress.");
    }

    /// <summary>A recommendation stands while its manager does not answer, which is not enough to act.</summary>
    public static bool HasQuorum(Verdict split, InstanceId keep) =>
        ManagerVotes.QuorumChoice(split.Split!.Votes)?.Instance == keep;

    public static Objection Inconclusive(InstanceId loser) =>
        new(
            ObjectionCodes.Inconclusive,
            $"No HA manager with a quorum decides, and {loser} may hold client transactions."
        );

    IEnumerable<Objection> CheckEvidence(Verdict split, RepairCase repairCase)
    {
        var objections =
            context.Mode is RepairMode.Protect
                ? new ProtectionPolicy(context, view, split, repairCase.Loser.Instance).CheckEvidence()
                : CheckMajority(split, repairCase);
        return repairCase.Others.Count + view.PossiblyWritablePrimaries.Count > 0
            ? objections.Append(new(ObjectionCodes.MorePrimaries, "There may be more than two primaries."))
            : objections;
    }

    IEnumerable<Objection> CheckMajority(Verdict split, RepairCase repairCase)
    {
        var (keep, loser) = (repairCase.Keep.Instance, repairCase.Loser.Instance);
        if (!HasQuorum(split, keep))
        {
            // A manager that has just promoted the loser expects clients to follow.
            var mayBeFailover =
                context.Managers.Listed is not HaManagers.None && ProtectionPolicy.IsNew(view, keep, loser);
            if (!split.Recommendation!.LosesNothing)
                yield return Inconclusive(loser);
            else if (mayBeFailover && !context.HasRouterStayed)
                yield return ProtectionPolicy.AwaitRouter(context, keep, loser);
        }
        var seen = view.Primaries.Concat(view.Standbys).Count(one => RepairCaseFinder.HasRecentAnswer(view, one));
        if (view.Members.Count < MembersMin)
            yield return new(ObjectionCodes.TooFewMembers, $"The cluster has fewer than {MembersMin} members.");
        else if (seen * 2 <= view.Members.Count)
            yield return new(ObjectionCodes.TooFewMembers, $"Only {seen} of {view.Members.Count} members answer.");
    }

    IEnumerable<Objection> CheckLoss(RepairCase repairCase)
    {
        var (options, loser) = (context.Options, repairCase.Loser.Instance);
        var comparison = view.WalComparisonOf(view[loser]!, view[repairCase.Keep.Instance]!);
        var isRecent = comparison is not null && (view.At - comparison.At).Duration() <= CountAgeMax;
        var fencesOverLimit =
            context.Mode is RepairMode.Protect
                ? !repairCase.LoserSide.IsFenced && !context.Managers.InPods
                : options.FencesOverLimit;
        if (repairCase.LoserSide.ClientCommits is not { } lost || !(isRecent || repairCase.LoserSide.NothingLost))
            yield return new(ObjectionCodes.NotCounted, $"The transactions of {loser} are not counted.")
            {
                IsTransient = comparison is null || (isRecent && comparison.UnknownReason is null),
            };
        else if (lost > options.MaxLostTransactions && !fencesOverLimit)
            yield return new(
                ObjectionCodes.OverLimit,
                $"Client transactions on {loser}: {lost}, but 'maxLostTransactions' is {options.MaxLostTransactions}."
            );
        else if (lost > 0 && context.MissingRows is { } missing)
            yield return missing;
    }

    AutomationDecision Plan(RepairCase repairCase, AvailableActions actions)
    {
        var (lost, limit) = (repairCase.LoserSide.ClientCommits, context.Options.MaxLostTransactions);
        var protects = context.Mode is RepairMode.Protect;
        if (protects)
            actions = actions with { Rejoins = [.. actions.Rejoins.Where(way => !way.IsManagersOwn)] };
        var selected = SelectedActions.From(actions, lost == 0);
        var blocksFirst = repairCase.Pods is not null && selected.Fences is [{ Effect: FenceEffect.BlocksWrites }, ..];
        var rejoins =
            context.Mode is not RepairMode.Fence
            && lost <= limit
            // Without a fence that leaves the server running, its rows cannot be saved first.
            && (!protects || lost == 0 || repairCase.LoserSide.IsFenced || blocksFirst)
            && selected.Rejoin is not null;
        if (protects && !rejoins && repairCase.LoserSide.IsFenced)
            return new(null, [NoRejoin(repairCase, actions)]);
        var result = Planner.Plan(repairCase, rejoins ? actions : OnlyFence(actions));
        return result is PlanResult.Ready { Plan: var plan }
            ? new(rejoins ? plan with { LossLimit = plan.LossLimit ?? limit, NeedsRows = protects } : plan, [])
            : Decline(((PlanResult.Refused)result).Refusals);
    }

    static Objection NoRejoin(RepairCase repairCase, AvailableActions actions)
    {
        var loser = repairCase.Loser.Instance;
        var reasons = actions.RejoinRequirements.OfType<ActionAvailability.Impossible>();
        return repairCase.IsUnderPatroni
            ? new(ObjectionCodes.LeftToManager, $"Patroni rejoins {loser} as soon as it runs there.")
            : new(
                ObjectionCodes.NoRejoin,
                $"There is no way to rejoin {loser}. {reasons.FirstOrDefault()?.Reason ?? "Set 'rejoinCommand' under 'repair'."}"
            );
    }

    /// <summary>
    /// Keeps the least invasive fence that leaves the data as it is, or the reasons why there is none.
    /// </summary>
    public static AvailableActions OnlyFence(AvailableActions actions)
    {
        var harmless = actions.Fences.Where(fence => fence.Effect is not FenceEffect.RestartsServer).ToEquatableArray();
        var first = harmless.FirstOrDefault(fence => fence.Availability is ActionAvailability.Possible);
        return actions with { Fences = first is null ? harmless : [first], Rejoins = [] };
    }

    static AutomationDecision Decline(EquatableArray<Refusal> refusals) =>
        new(null, [.. refusals.Select(Objection.Of)]);
}

/// <summary>The plan or fence that automation may carry out, or the reasons why it does not.</summary>
internal sealed record AutomationDecision(RepairPlan? Plan, EquatableArray<Objection> Objections)
{
    /// <summary>The fence that comes before any plan; null if there is none.</summary>
    public FenceOrder? Fence { get; init; }

    /// <summary>True if all objections are expected to pass without an operator.</summary>
    public bool IsWaiting => Objections.Count > 0 && Objections.All(one => one.IsTransient);

    public bool IsOnlyAboutRouter => Objections.Count > 0 && Objections.All(one => one.Code is ObjectionCodes.Router);

    /// <summary>The facts that must stay the same before automation acts or declines.</summary>
    public EquatableArray<string> Basis =>
        Fence is { } fence ? [$"fence {fence.Loser}, keep {fence.Keep}"]
        : IsWaiting ? ["waiting"]
        : Plan?.Basis ?? [];
}
