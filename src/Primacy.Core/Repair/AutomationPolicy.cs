using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Selects the next automatic action in a split, from the evidence and the answer of the gate.</summary>
/// <param name="findActions">Returns the actions for a case; null while they are being checked.</param>
internal sealed class AutomationPolicy(
    RepairContext context,
    ClusterView view,
    Assessment assessment,
    EquatableArray<Incident> incidents,
    Func<RepairCase, AvailableActions?> findActions
)
{
    /// <summary>Transactions are counted every second, unless the WAL cannot be read.</summary>
    static readonly TimeSpan CountAgeMax = TimeSpan.FromSeconds(15);

    /// <summary>The client transactions that a rejoin may discard: none, if it follows a recent repair.</summary>
    long LossLimit => RepairGate.CheckHistory(context, view.At) is null ? context.Options.MaxLostTransactions : 0;

    public AutomationDecision Decide() => DecideFence() ?? DecidePlan();

    /// <summary>
    /// Keeps the least invasive fence that leaves the data as it is, or the reasons why there is none.
    /// </summary>
    public static AvailableActions OnlyFence(AvailableActions actions)
    {
        var harmless = actions.Fences.Where(fence => fence.Effect is not FenceEffect.RestartsServer).ToEquatableArray();
        var first = harmless.FirstOrDefault(fence =>
            fence.Availability is ActionAvailability.Possible || fence.Availability == actions.AwaitedBlock
        );
        return actions with { Fences = first is null ? harmless : [first], Rejoins = [] };
    }

    /// <summary>
    /// A fence by SQL destroys nothing and every moment without it loses commits, so it needs neither a count nor a
    /// recording. Returns null if there is nothing to fence in that way.
    /// </summary>
    AutomationDecision? DecideFence()
    {
        if (assessment.Split is not { Recommendation: PrimaryRecommendation.Keep keep } split)
            return null;
        var kept = RepairCaseFinder.TargetOnAnyTimeline(view, view[keep.Instance]!);
        var decisions =
            from member in view.Primaries
            where
                member.Id != keep.Instance && split.Primaries.Contains(member.Id) && member.State is { IsFenced: false }
            let loser = RepairCaseFinder.Target(view, member)
            where loser is not null && !context.Memory.BeyondSql.Contains(loser)
            let evidence = new LoserEvidence(context, view, split, keep, member.Id)
            let action = evidence.HasLostFence
                ? RepairAction.UrgentFence
                : evidence.Kind.FindFence() ?? RepairAction.Fence
            select DecideFence(
                new(action, RepairAuthority.Automation, loser, kept) { Reason = SplitDescription.Recommendation(keep) },
                evidence
            );
        return decisions.MaxBy(decision => (decision.IsUrgent, decision.Effect is not null));
    }

    AutomationDecision DecideFence(RepairEffect fence, LoserEvidence evidence)
    {
        var decision = Decline([.. RepairGate.Check(fence, context, view), CheckSwitchover(), evidence.Check()]);
        if (decision.Objections.Count == 0 || !context.Managers.InPods)
            decision = Decline([.. decision.Objections, .. evidence.CheckRouters()]);
        return decision.Objections.Count > 0 ? decision : new(fence, []) { IsPrompt = evidence.IsBehindRouter };
    }

    AutomationDecision DecidePlan()
    {
        var found = RepairCaseFinder.Find(view, assessment, incidents, inPods: context.Managers.InPods);
        if (found is not RepairCaseResult.Open { Case: var repairCase })
            return Decline(((RepairCaseResult.Refused)found).Refusals.Select(Objection.Of));
        var split = assessment.Split!;
        var keep = (PrimaryRecommendation.Keep)split.Recommendation!;
        var evidence = new LoserEvidence(context, view, split, keep, repairCase.Loser.Instance);
        var isLossless = repairCase.LoserSide.ClientCommits is null or 0;
        var declined = Decline([
            // Checking the actions is work for the servers, so the brakes of a plan come first.
            .. RepairGate.Check(RepairAction.Stop, RepairAuthority.Automation, context, view, isLossless),
            evidence.Check(),
            HasFurtherPrimary(repairCase)
                ? new(ObjectionCodes.MorePrimaries, "There may be more than two primaries.")
                : null,
            CheckSwitchover(),
            CheckLoss(repairCase),
        ]);
        if (declined.Objections.Count > 0)
            return declined;
        if (findActions(repairCase) is not { } actions)
            return Decline([Objection.Waiting(ObjectionCodes.Checking, "The available fences are being checked.")]);
        var copy = repairCase
            .Others.Select(other => new LoserEvidence(context, view, split, keep, other.Instance))
            .Prepend(evidence)
            .Select(one => one.CheckCopy(repairCase.Fork))
            .FirstOrDefault(one => one is not null);
        return repairCase.LoserSide.IsLeaking
            ? DecideStop(repairCase, actions)
            : DecideRejoin(repairCase, actions, copy);
    }

    /// <summary>
    /// A standby of the loser may promote itself while their pods end. Once it is fenced without client work, the plan
    /// replaces it like a standby.
    /// </summary>
    bool HasFurtherPrimary(RepairCase repairCase) =>
        view.PossiblyWritablePrimaries.Count > 0
        || repairCase.Remaining.Any()
        || repairCase.Others.Any(other => view[other.Instance]?.State is not { IsFenced: true });

    Objection? CheckSwitchover() =>
        assessment.Of(VerdictCode.SwitchoverInProgress) is Detection.Present
            ? Objection.Waiting(ObjectionCodes.Switchover, "A switchover is in progress.")
            : null;

    Objection? CheckLoss(RepairCase repairCase)
    {
        var (options, side) = (context.Options, repairCase.LoserSide);
        var comparison = view.WalComparisonOf(view[side.Instance]!, view[repairCase.Keep.Instance]!);
        var isRecent = comparison is not null && (view.At - comparison.At).Duration() <= CountAgeMax;
        var fencesOverLimit = side.AcceptsWrites && !context.Managers.InPods;
        // A stop keeps the data, and a branch whose start is gone will never have a count or a complete export.
        if (side.IsLeaking && comparison?.OneWrote?.From > repairCase.Fork)
            return null;
        if (side.ClientCommits is not { } lost || !(isRecent || side.NothingLost))
            return new(ObjectionCodes.NotCounted, $"The transactions of {side.Instance} are not counted.")
            {
                // A comparison that is only late ends within its deadline, with a count or a reason.
                IsTransient = comparison?.UnknownReason is null,
            };
        if (lost > options.MaxLostTransactions && !fencesOverLimit)
            return new(
                ObjectionCodes.OverLimit,
                $"Client transactions on {side.Instance}: {lost}, but 'maxLostTransactions' is {options.MaxLostTransactions}."
            );
        return lost > 0 ? context.Memory.MissingRows : null;
    }

    /// <summary>A server whose fence leaks is only stopped if SQL can do no more, and keeps its data.</summary>
    AutomationDecision DecideStop(RepairCase repairCase, AvailableActions actions)
    {
        var leaks = $"Clients still commit on {repairCase.Loser.Instance}";
        if (!context.Memory.BeyondSql.Contains(repairCase.Loser))
            return Decline([Objection.Waiting(ObjectionCodes.Leaking, $"{leaks}, and its fence is being tightened.")]);
        var stops = actions.Fences.Where(one => one.Effect is FenceEffect.EndsServer).Select(one => one.Availability);
        if (actions.OnlyStop() is null && AvailableActions.FindUnknown(stops) is { } slow)
            return Decline([Objection.Waiting(ObjectionCodes.Checking, $"{leaks}. {slow.Reason}")]);
        return actions.OnlyStop() is not { } stop
            ? Decline([
                new(ObjectionCodes.Leaking, $"{leaks}. To let Primacy stop it, set 'stopCommand' under 'repair'."),
            ])
            : Plan(repairCase, stop);
    }

    /// <summary>Plans a rejoin if that is allowed and possible, and otherwise only a fence.</summary>
    AutomationDecision DecideRejoin(RepairCase repairCase, AvailableActions actions, Objection? copy)
    {
        var (lost, isFenced) = (repairCase.LoserSide.ClientCommits, repairCase.LoserSide.IsFenced);
        actions = actions.LeftTo(repairCase.LockManager);
        actions = actions with { Rejoins = [.. actions.Rejoins.Where(way => !way.IsManagersOwn)] };
        var selected = SelectedActions.From(actions, lost == 0);
        var blocksFirst = repairCase.Pods is not null && selected.Fences is [{ Effect: FenceEffect.BlocksWrites }, ..];
        var canRejoin =
            lost <= context.Options.MaxLostTransactions
            // Without a fence that leaves the server running, its rows cannot be saved first.
            && (lost == 0 || isFenced || blocksFirst)
            && (isFenced || actions.SavingObstacle is null)
            && selected.Rejoin is not null;
        var waitReason = FindWaitReason(selected, isFenced);
        if (canRejoin && copy is null)
            return waitReason is not null && !PartitionWait.IsHarmful(repairCase, view, context.Options)
                ? Decline([Objection.Waiting(ObjectionCodes.RejoinWaits, waitReason)])
                : Plan(repairCase, actions);
        return isFenced || (canRejoin && copy is { IsTransient: true })
            ? Decline([copy ?? NoRejoin(repairCase, actions)])
            : Plan(repairCase, OnlyFence(actions));
    }

    /// <summary>A plan that begins with a stop by command must not wait, because clients can still write.</summary>
    static string? FindWaitReason(SelectedActions selected, bool isFenced) =>
        isFenced || selected.Rejoin is { ReplacesPods: true } ? selected.Rejoin?.WaitReason : null;

    AutomationDecision Plan(RepairCase repairCase, AvailableActions actions)
    {
        var result = Planner.Plan(repairCase, actions);
        if (result is not PlanResult.Ready { Plan: var plan })
            return Decline(((PlanResult.Refused)result).Refusals.Select(Objection.Of));
        if (plan.Rejoins)
            plan = plan with { LossLimit = plan.LossLimit ?? LossLimit, NeedsRows = true };
        return new(RepairEffect.Of(plan, stops: actions.Fences is not [{ Effect: FenceEffect.BlocksWrites }]), []);
    }

    static Objection NoRejoin(RepairCase repairCase, AvailableActions actions)
    {
        var loser = repairCase.Loser.Instance;
        var reasons = actions.RejoinRequirements.OfType<ActionAvailability.Impossible>();
        var manager = repairCase.IsUnderPatroni ? "Patroni" : repairCase.LockManager;
        return manager is not null
                ? new(ObjectionCodes.LeftToManager, $"{manager} rejoins {loser} as soon as it runs there.")
            : AvailableActions.FindUnknown(
                actions.RejoinRequirements.Concat(actions.Fences.Select(one => one.Availability))
            )
                is { } slow
                ? Objection.Waiting(
                    ObjectionCodes.Checking,
                    $"It is not known yet how {loser} can be rejoined. {slow.Reason}"
                )
            : new(
                ObjectionCodes.NoRejoin,
                $"There is no way to rejoin {loser}. {reasons.FirstOrDefault()?.Reason ?? "Set 'rejoinCommand' under 'repair'."}"
            );
    }

    static AutomationDecision Decline(IEnumerable<Objection?> objections) =>
        new(null, [.. objections.OfType<Objection>()]);
}

/// <summary>The fence or plan that automation may carry out, or the reasons why it does not.</summary>
internal sealed record AutomationDecision(RepairEffect? Effect, EquatableArray<Objection> Objections)
{
    public RepairPlan? Plan => Effect?.Plan;

    public bool IsUrgent => Effect is { Action: RepairAction.UrgentFence };

    /// <summary>True if all objections are expected to pass without an operator.</summary>
    public bool IsWaiting => Objections.Count > 0 && Objections.All(one => one.IsTransient);

    /// <summary>True for a fence that begins as soon as the decision is steady, without a veto time.</summary>
    public bool IsPrompt { get; init; }

    public bool AwaitsVeto => !IsUrgent && !IsPrompt;

    /// <summary>
    /// The subject of an announcement: a loser and the primary to keep, whether the next action is a fence or a rejoin.
    /// A stop may cut the power of a host, and an announcement of those does not cover it.
    /// </summary>
    public (InstanceId? Loser, InstanceId? Keep, bool Stops) Subject =>
        (Effect?.Server.Instance, Effect?.Keep?.Instance, Effect?.Action is RepairAction.Stop);

    /// <summary>The facts that must stay the same for some polls before automation acts or declines.</summary>
    public EquatableArray<string> Basis => Effect is { } effect ? [$"stop {effect.Server}, keep {effect.Keep}"] : [];
}
