using System.Globalization;
using Primacy.Analysis;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Repair;

/// <summary>Creates a repair plan from a case and the available actions.</summary>
internal static class Planner
{
    public static PlanResult Plan(RepairCase repairCase, AvailableActions actions)
    {
        actions = Restrict(repairCase, actions);
        return actions.AwaitedCheck is { } slow
            ? new PlanResult.Refused([NotChecked(repairCase, slow)])
            : PlanChecked(repairCase, actions);
    }

    static PlanResult PlanChecked(RepairCase repairCase, AvailableActions actions)
    {
        var selected = SelectedActions.From(actions, repairCase.LoserSide.ClientCommits == 0);
        var (fences, rejoin) = selected;
        List<Refusal> refusals = [];
        if (repairCase.Pods is { Objections: var dissent } && rejoin is not { ReplacesPods: true })
        {
            repairCase = repairCase with
            {
                Pods = null,
                Warnings = [.. repairCase.Warnings, .. dissent.Select(one => $"{one.Reason} {one.Remedy}")],
            };
            var deletion = actions.Fences.FirstOrDefault(one => one.Effect is FenceEffect.RestartsServer)?.Availability;
            var remedy = deletion is ActionAvailability.Impossible no ? $"{no.Reason} {no.Remedy}" : null;
            if (!repairCase.IsOperatorDecision)
                refusals.AddRange(dissent.Select(one => one with { Remedy = remedy ?? one.Remedy }));
        }
        if (
            actions.BranchRecording is not ActionAvailability.Possible
            && !OnlyBlocksWrites(repairCase, actions)
            && !OnlyStops(repairCase, actions)
        )
            refusals.Add(BranchNotKept(repairCase, actions.BranchRecording));
        if (fences.Count == 0)
            refusals.Add(NoFence(repairCase, actions));
        if (
            repairCase is { NeedsRouterMove: true, IsOperatorDecision: false }
            && actions.Router is ActionAvailability.Impossible stuck
        )
            refusals.Add(
                stuck.IsUnknown
                    ? NotChecked(repairCase, stuck)
                    : new(
                        RefusalCode.MembersDisagree,
                        $"pgpool does not use {repairCase.Keep.Instance}, and cannot be moved. {stuck.Reason}",
                        stuck.Remedy
                    )
            );
        if (
            refusals
            is [{ Code: RefusalCode.BranchNotKept }]
                or [{ Code: RefusalCode.BranchNotKept }, { Code: RefusalCode.NoFence }]
        )
            refusals[^1] = WithFenceByHand(refusals[^1], repairCase, actions);
        if (refusals.Count > 0)
            return new PlanResult.Refused([.. refusals]);
        var description = new PlanDescription(repairCase);
        EquatableArray<PlanStep> steps = [.. new PlanStepBuilder(repairCase).Build(actions, selected)];
        return new PlanResult.Ready(
            new RepairPlan
            {
                Case = repairCase,
                Preparation = description.Preparation(),
                Steps = steps,
                Loss = [.. description.Loss(actions.SavingObstacle), .. description.Replaced()],
                RemainingWork =
                [
                    .. description.RemainingWork(
                        selected,
                        actions.RestartObstacle ?? actions.RejoinObstacle,
                        actions.SavingObstacle is { IsWalRemoved: true }
                    ),
                ],
                LeavesMerge = description.LeavesMerge(selected) && actions.SavingObstacle is not { IsWalRemoved: true },
                ManualRejoin = description.ManualRejoin(selected, actions.RestartObstacle ?? actions.RejoinObstacle),
                LossLimit = rejoin is { IsLosslessOnly: true } ? 0 : null,
                Basis = [.. description.Basis(steps)],
            }
        );
    }

    static AvailableActions Restrict(RepairCase repairCase, AvailableActions actions) =>
        OnlyStops(repairCase, actions) ? actions.OnlyStop(NotRecorded(repairCase, actions.SavingObstacle!)) ?? actions
        : repairCase.LoserSide.IsLeaking ? actions.OnlyStop() ?? actions
        : OnlyBlocksWrites(repairCase, actions) ? actions.KeptRunning(NotRecorded(repairCase, actions.SavingObstacle!))
        : LeavesSuccessor(repairCase, actions) ? actions.KeptRunning(WouldSplitAgain(repairCase))
        : actions.LeftTo(repairCase.LockManager);

    /// <summary>A fence by SQL destroys nothing, so unsaved WAL must not keep a second primary open.</summary>
    static bool OnlyBlocksWrites(RepairCase repairCase, AvailableActions actions) =>
        actions is { SavingObstacle: not null, CanBlockWrites: true }
        && repairCase.LoserSide is { IsFenced: false, IsLeaking: false };

    /// <summary>A stop leaves the data directory, and its checkpoint cannot remove WAL that is already gone.</summary>
    static bool OnlyStops(RepairCase repairCase, AvailableActions actions) =>
        actions.SavingObstacle is { IsWalRemoved: true }
        && repairCase.LoserSide.AcceptsWrites
        && !OnlyBlocksWrites(repairCase, actions)
        && (repairCase.LoserSide.IsLeaking || actions.AwaitedBlock is null)
        && actions.OnlyStop() is not null;

    static Refusal WithFenceByHand(Refusal last, RepairCase repairCase, AvailableActions actions) =>
        actions.SavingObstacle is null || repairCase.LoserSide.IsFenced
            ? last
            : last with
            {
                Remedy = $"{last.Remedy} {SuspendedRepair.DescribeFence(repairCase.Loser.Instance.Name)}",
            };

    static ActionAvailability.Impossible NotRecorded(RepairCase repairCase, ActionAvailability.Impossible obstacle) =>
        new(
            $"The WAL of {repairCase.Loser.Instance} is not saved, so do not rewind it yet. If an HA manager "
                + $"would do that, pause the manager or copy the data directory now. {obstacle.Reason}",
            obstacle.LacksSpace ? $"{obstacle.Remedy} Then request a new plan." : obstacle.Remedy
        );

    /// <summary>A successor is harmless if its pod is deleted together with the loser's.</summary>
    static bool LeavesSuccessor(RepairCase repairCase, AvailableActions actions)
    {
        var rejoin = SelectedActions.From(actions, repairCase.LoserSide.ClientCommits == 0).Rejoin;
        var replacesPods = repairCase.Pods is not null && rejoin is { ReplacesPods: true };
        return repairCase.Successors.Count > 0 && !replacesPods;
    }

    static ActionAvailability.Impossible WouldSplitAgain(RepairCase repairCase) =>
        new(
            $"If {repairCase.Loser.Instance} stopped now, repmgr would promote a standby that follows it.",
            $"Stop or rejoin {HumanReadable.List(repairCase.Successors)} first, and request a new plan."
        );

    static Refusal BranchNotKept(RepairCase repairCase, ActionAvailability availability) =>
        availability is ActionAvailability.Impossible no
            ? new(
                RefusalCode.BranchNotKept,
                $"The WAL of {repairCase.Loser.Instance} cannot be saved: {no.Reason}",
                no.Remedy
            )
            : new(
                RefusalCode.BranchNotKept,
                $"Primacy has no way to save the WAL of {repairCase.Loser.Instance}.",
                "Back up its data directory before you stop it."
            );

    static Refusal NotChecked(RepairCase repairCase, ActionAvailability.Impossible slow)
    {
        var loser = repairCase.Loser.Instance;
        return repairCase.LoserSide.AcceptsWrites
            ? new(
                RefusalCode.NotChecked,
                $"It is not known yet how {loser} can be stopped. {slow.Reason}",
                $"{slow.Remedy} If this lasts, stop the server by other means.",
                IsTransient: true
            )
            : new(
                RefusalCode.NotChecked,
                $"{loser} is fenced, but the further steps are not known yet. {slow.Reason}",
                slow.Remedy,
                IsTransient: true
            );
    }

    static Refusal NoFence(RepairCase repairCase, AvailableActions actions)
    {
        var impossible = actions.Fences.Where(f => f.Availability is ActionAvailability.Impossible).ToArray();
        var reasons = impossible.Select(f => $" {f.Name}: {((ActionAvailability.Impossible)f.Availability).Reason}");
        var remedies = impossible.Select(f => ((ActionAvailability.Impossible)f.Availability).Remedy).Distinct();
        return new(
            RefusalCode.NoFence,
            $"Primacy has no way to stop {repairCase.Loser.Instance}.{string.Concat(reasons)}",
            impossible.Length == 0 ? "Stop it by other means." : string.Join(" ", remedies)
        );
    }
}

/// <summary>Creates the steps of a plan.</summary>
internal sealed class PlanStepBuilder(RepairCase repairCase)
{
    string LoserIdentity =>
        $"{repairCase.Loser.Instance} is the primary on timeline {repairCase.Loser.Timeline} that was started at "
        + $"{PlanDescription.Time(repairCase.Loser.StartedAt)}.";

    public IEnumerable<PlanStep> Build(AvailableActions actions, SelectedActions selected)
    {
        var (keep, loser) = (repairCase.Keep.Instance, repairCase.Loser.Instance);
        var (fences, rejoin) = selected;
        var branch = actions.BranchRecording as ActionAvailability.Possible;
        if (branch is not null)
            yield return new(
                PlanStepKind.KeepBranch,
                null,
                Sentences(LoserIdentity, branch.Precondition),
                branch.Description,
                $"The WAL that {loser} has written since the fork at {repairCase.Fork} is stored durably, and saving continues."
            )
            {
                Availability = branch,
            };
        var blocking = fences.TakeWhile(fence => fence.Effect is FenceEffect.BlocksWrites).ToArray();
        foreach (var fence in blocking)
            yield return Fence(fence);
        if (actions.Router is ActionAvailability.Possible move)
            yield return new(
                PlanStepKind.MoveRouter,
                null,
                $"{keep} accepts writes.",
                move.Description,
                $"pgpool sends writes to {keep}."
            );
        var count = CountRows(loser, isBlocked: blocking.Length > 0, isSaved: branch is not null);
        var sequences = actions.MovesSequences ? $"Moves the sequences of {keep} beyond those of {loser}." : "";
        yield return count with
        {
            Action = Sentences(count.Action, sequences),
        };
        foreach (var fence in fences.Skip(blocking.Length))
            yield return Fence(fence);
        if (branch is not null)
            yield return new(
                PlanStepKind.CompleteBranch,
                null,
                $"{loser} is fenced.",
                $"Waits until all WAL of {loser} is saved.",
                "The saved copy is complete."
            );
        if (rejoin is { Availability: ActionAvailability.Possible possible })
        {
            yield return new(
                PlanStepKind.Rejoin,
                rejoin.Name,
                Sentences($"The saved copy is complete, and {keep} is still the primary.", possible.Precondition),
                possible.Description,
                $"{loser} becomes a standby of {keep}."
            )
            {
                Availability = possible,
                IsPassive = rejoin.IsPassive,
            };
        }
        var routers = repairCase.Pods is null
            ? ""
            : " Deletes the pod of each pgpool that still does not send writes there.";
        yield return new(
            PlanStepKind.Verify,
            null,
            branch is null ? $"{loser} is fenced." : "The saved copy is complete.",
            $"Waits until {keep} is the only primary, clients can commit there, and {loser} streams from it.{routers}",
            !repairCase.Remaining.Any()
                ? $"{keep} is the only primary, and {loser} streams from it."
                : $"{loser} streams from {keep}; the other primaries require separate plans."
        );
    }

    PlanStep Fence(AvailableFence fence)
    {
        var (keep, loser) = (repairCase.Keep.Instance, repairCase.Loser.Instance);
        var availability = (ActionAvailability.Possible)fence.Availability;
        return new(
            PlanStepKind.Fence,
            fence.Name,
            Sentences(
                LoserIdentity,
                repairCase.Warnings.Count == 0
                    ? $"{keep} accepts writes, and no member or HA manager favours another primary."
                    : $"{keep} accepts writes.",
                availability.Precondition
            ),
            repairCase.Pods is not null && fence.Effect is FenceEffect.RestartsServer
                ? $"{availability.Description} Deletes the pods that side with it at the same time, once DNS has {keep}."
                : availability.Description,
            fence.Effect is FenceEffect.BlocksWrites
                ? $"Writes on {loser} fail, and it assigns no new transaction IDs."
                : $"{loser} has stopped. Its role after a restart depends on what starts it."
        )
        {
            Availability = availability,
            FenceEffect = fence.Effect,
            IsDone = fence.Effect is FenceEffect.BlocksWrites && !repairCase.LoserSide.AcceptsWrites,
        };
    }

    static PlanStep CountRows(InstanceId loser, bool isBlocked, bool isSaved) =>
        new(
            PlanStepKind.CountRows,
            null,
            isBlocked ? $"{loser} is fenced."
                : isSaved ? $"The WAL of {loser} is being saved."
                : $"{loser} is running.",
            isBlocked
                ? "Counts the rows that each side has changed, and exports them to the state directory."
                : "Takes the latest count of changed rows, without delaying the fence. With 'exportRows', names their export.",
            "The journal has the counts, or a note that they are missing."
        );

    static string Sentences(params string[] sentences) =>
        string.Join(" ", sentences.Where(sentence => sentence.Length > 0));
}

/// <summary>Creates the descriptions of a plan.</summary>
internal sealed class PlanDescription(RepairCase repairCase)
{
    /// <summary>Asks for the routing if clients fail at the fence, or if nothing shows where they are sent.</summary>
    public string? Preparation()
    {
        var step = FenceDescription.Reroute([repairCase.Loser.Instance], repairCase.Keep.Instance);
        return repairCase switch
        {
            { KeepsOnlyWriter: true, AreClientsCutOff: true } => $"Writes fail until you {step}.",
            { IsRoutingKnown: true } => null,
            { KeepsOnlyWriter: true } => $"Unless that is done, {step}.",
            _ => "Check the routing (virtual address, load balancer, pooler or DNS): after this plan, "
                + $"writes on {repairCase.Loser.Instance} fail.",
        };
    }

    /// <summary>Starts with a warning if the operator made the decision.</summary>
    /// <param name="obstacle">The reason why the WAL is not saved; null if it is.</param>
    public IEnumerable<string> Loss(ActionAvailability.Impossible? obstacle)
    {
        var loser = repairCase.Loser.Instance;
        foreach (var warning in repairCase.Warnings)
            yield return $"WARNING: {warning}";
        if (repairCase.LoserSide.NothingLost)
        {
            yield return $"No client transaction is lost with {loser}.";
            yield break;
        }
        if (repairCase.IsOperatorDecision)
            yield return $"YOU DECIDE WHICH DATA IS LOST: the evidence does not prove that {loser} can be discarded.";
        yield return $"{loser} has {repairCase.LoserSide.Harm}. {DescribeMissing()}";
        yield return obstacle is null
            ? "It is saved before any server is stopped, but not restored automatically."
            : $"{(obstacle.LacksSpace ? "Primacy has no space to save it" : "A part of its WAL is gone")}, "
                + $"so a rewind of {loser}, also by an HA manager, may destroy the only copy.";
    }

    string DescribeMissing() =>
        (repairCase.MergedCommits, repairCase.LoserSide.ClientCommits - repairCase.MergedCommits) switch
        {
            (0, _) => $"None of this is on {repairCase.Keep.Instance}.",
            var (merged, rest) => $"A merge has applied or skipped {HumanReadable.Count(merged, "transaction")}. "
                + $"Still missing on {repairCase.Keep.Instance}: {(rest > 0 ? $"{rest}" : "any later ones")}.",
        };

    /// <summary>Standbys change sides by themselves, so these names are not part of what is approved.</summary>
    public IEnumerable<string> Replaced() =>
        from member in repairCase.Pods?.Members ?? []
        select $"{member.Instance} does not stream from {repairCase.Keep.Instance}, and is replaced too. It has no client transaction of its own.";

    /// <summary>Checks whether the loser may have rows of its own, and keeps running for their export.</summary>
    public bool LeavesMerge(SelectedActions selected) =>
        !repairCase.LoserSide.NothingLost && selected.Fences.Any(fence => fence.Effect is FenceEffect.BlocksWrites);

    /// <summary>
    /// Lists the manual work in the order in which it has to be done: a rejoin discards the rows that only the loser
    /// has.
    /// </summary>
    public IEnumerable<string> RemainingWork(
        SelectedActions selected,
        ActionAvailability.Impossible? obstacle,
        bool isWalRemoved
    )
    {
        var (keep, loser) = (repairCase.Keep, repairCase.Loser.Instance);
        if (isWalRemoved)
            yield return $"A part of the WAL of {loser} is gone, so its rows cannot be merged. Copy them from its tables by hand.";
        else if (!repairCase.LoserSide.NothingLost)
        {
            yield return LeavesMerge(selected)
                ? RepairMessages.Recover(keep.Cluster, loser)
                : $"This plan stops {loser} without exporting its rows, so they have to be decoded from its WAL, which may not give all of them. "
                    + $"To have them exported, allow the fence by SQL first: primacy plan {keep.Cluster} --readiness";
        }
        if (ManualRejoin(selected, obstacle) is { } rejoin)
            yield return rejoin;
        foreach (var standby in repairCase.Stranded)
            yield return $"{standby} has replayed WAL that only {loser} has: rejoin it, too.";
        foreach (var other in repairCase.Remaining)
            yield return $"{other.Instance} is a primary too: request another plan for it.";
        // Recovery follows the highest timeline whose history it finds.
        if (repairCase is { IsLoserArchived: true, Loser.Timeline: var lost } && lost.Value > keep.Timeline.Value)
            yield return $"After the rejoin, move the files of all timelines above {keep.Timeline} out of the WAL archive, "
                + $"such as {HistoryFile.NameOf(lost)}. Otherwise a restore follows {loser}, and lacks the commits of "
                + $"{keep.Instance} since the fork.";
    }

    /// <summary>Describes how the loser becomes a standby; null if a step of the plan does that.</summary>
    public string? ManualRejoin(SelectedActions selected, ActionAvailability.Impossible? obstacle)
    {
        var (keep, loser) = (repairCase.Keep, repairCase.Loser.Instance);
        if (selected.Rejoin is not null)
            return null;
        if (obstacle is not null)
            return $"{obstacle.Reason} {obstacle.Remedy}";
        if (repairCase.LoserSide.IsPatroniSilent)
            return $"Patroni on {loser} does not respond. {RepairMessages.RestartPatroni(loser)}";
        if (selected.Fences.Any(fence => fence.Effect is not FenceEffect.BlocksWrites))
            return $"Check the role of {loser} after its restart. Primacy only verifies that it streams from {keep.Instance}.";
        if (repairCase.LockManager is { } manager)
            return $"{manager} rewinds {loser} and makes it a standby of {keep.Instance}. If it hangs there, delete that pod.";
        return PlatformAdvice.Rejoin(repairCase.Platform, loser, keep.ToInstance(), repairCase.Login);
    }

    /// <summary>Lists everything that an approval covers.</summary>
    public IEnumerable<string> Basis(EquatableArray<PlanStep> steps)
    {
        yield return $"incident {repairCase.Incident}";
        yield return $"keep {Target(repairCase.Keep)}";
        yield return $"stop {Target(repairCase.Loser)}";
        foreach (var other in repairCase.Others)
            yield return $"also primary: {Target(other)}";
        yield return $"fork {repairCase.Fork}";
        yield return repairCase.IsOperatorDecision ? "decided by the operator" : "decided by the evidence";
        if (repairCase.Warnings.Count > 0)
            yield return "members or HA managers that support another primary are overruled";
        yield return repairCase.LoserSide.ClientCommits switch
        {
            null => "data loss: not counted",
            0 => "data loss: no client transactions",
            _ => "data loss: client transactions",
        };
        foreach (var (number, step) in steps.Index())
        {
            yield return $"step {number + 1} {step.Slug} {step.Method}: {step.Precondition} {step.Action} {step.Effect}";
        }
    }

    static string Target(RepairTarget target) =>
        $"{target.Instance} at {target.Host}:{target.Port}, system {target.System}, timeline {target.Timeline}, "
        + $"started at {Time(target.StartedAt)}";

    public static string Time(DateTimeOffset at) =>
        at.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss.ffffff 'UTC'", CultureInfo.InvariantCulture);
}
