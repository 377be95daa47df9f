using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair.Fencing;
using Primacy.Repair.Routers;
using Primacy.Repair.Sequences;
using Primacy.Topology;

namespace Primacy.Repair.Automation;

/// <summary>Carries out effects that are written down already. The gate is asked again before each change.</summary>
internal sealed partial class EffectExecutor(
    RepairContextReader contexts,
    RepairCoordinator repairs,
    RepairTools tools,
    SqlFence fence,
    PgpoolRouter router,
    PodRouter podRouter,
    RepairLog log,
    ILogger<EffectExecutor> logger
)
{
    /// <summary>Returns a result whatever happens, since the state machine waits for one.</summary>
    public async Task<EffectResult> RunAsync(RepairEffect effect, ClusterSnapshot snapshot, CancellationToken stop)
    {
        try
        {
            using var turn = effect.IsChangeOfFence ? await tools.Turns.EnterAsync(effect.Server, stop) : null;
            var objection = contexts.CreateCheck(effect, snapshot);
            return objection() is { } reason
                ? new(effect, EffectStatus.Withheld, reason)
                : await ExecuteAsync(effect, snapshot, objection, stop);
        }
        catch (Exception fault)
        {
            if (fault is not (OperationCanceledException or JournalException))
                LogFailed(fault, snapshot.Cluster, effect.Action, effect.Server.Instance);
            return new(effect, EffectStatus.Failed, $"It failed, and its effect is unknown: {fault.Message}");
        }
    }

    async Task<EffectResult> ExecuteAsync(
        RepairEffect effect,
        ClusterSnapshot snapshot,
        ObjectionCheck objection,
        CancellationToken stop
    )
    {
        var (server, view) = (effect.Server, snapshot.View);
        if (effect.Plan is { } plan)
        {
            var approval = PlanApproval.Of(effect, plan, RepairStatus.HashOf(plan));
            var isStarted = repairs.Start(plan, approval) is OperationResult<RepairRun>.Succeeded;
            return new(effect, isStarted ? EffectStatus.Done : EffectStatus.Failed);
        }
        return (effect.Action, effect.Keep, tools.Sequences) switch
        {
            (RepairAction.UrgentFence or RepairAction.Fence, { } keep, _) => ResultOf(
                effect,
                await FenceAsync(effect, keep, view, objection, stop)
            ),
            (RepairAction.MoveRouter, { } keep, _) when effect.FollowsFailover => ResultOf(
                effect,
                await router.FollowFailoverAsync(view, keep.Instance, objection, stop)
            ),
            (RepairAction.AttachStandby, { } keep, _) => ResultOf(
                effect,
                await router.ReattachAsync(view, server.Instance, keep.Instance, objection, stop)
            ),
            (RepairAction.DetachStandby, { } keep, _) => ResultOf(
                effect,
                await router.DetachAsync(view, server.Instance, keep.Instance, effect.Pgpools, objection, stop)
            ),
            (RepairAction.MoveRouter, { } keep, _) => ResultOf(
                effect,
                view.InPods
                    ? await podRouter.CorrectAsync(view, server, keep.Instance, objection, stop)
                    : await router.PointToAsync(view, keep.Instance, objection, stop)
            ),
            (RepairAction.InspectRouter, { } keep, _) => new(effect, EffectStatus.Done)
            {
                Inspections = [.. await podRouter.InspectAsync(view, keep, effect.Pods, stop)],
            },
            (RepairAction.ReplaceRouter, { } keep, _) => ResultOf(
                effect,
                await podRouter.ReplaceAsync(keep, effect.Pods, objection, stop)
            ),
            (RepairAction.Hold, _, _) => new(
                effect,
                await fence.MaintainAsync(server, objection, stop) ? EffectStatus.Overridden : EffectStatus.Done
            ),
            (RepairAction.Confirm, _, _) => ResultOf(effect, await fence.ConfirmAsync(server, objection, stop)),
            (RepairAction.Tighten, _, _) => ResultOf(effect, await fence.TightenAsync(server, objection, stop)),
            (RepairAction.Lift, _, _) => ResultOf(effect, await LiftAsync(effect, view, objection, stop)),
            (RepairAction.Export, { } keep, _) => ResultOf(effect, await ExportAsync(effect, keep, snapshot, stop)),
            (RepairAction.MoveSequences, { } keep, { } mover) => ResultOf(
                effect,
                await mover.MoveBeyondAsync(keep, server, objection, stop)
            ),
            (RepairAction.LeaveGap, _, { } mover) => await LeaveGapAsync(mover),
            (RepairAction.AwaitPromotion, _, { } mover) => await AwaitPromotionAsync(mover),
            _ => throw new System.Diagnostics.UnreachableException(),
        };

        async Task<EffectResult> AwaitPromotionAsync(SequenceMover mover)
        {
            var (result, progress) = await mover.AwaitPromotionAsync(
                server,
                fork => SequenceGaps.MayBeSwitchover(view, server.Instance, fork),
                objection,
                stop,
                position => CreateWriter(view.Cluster, new(server.Instance, server.StartedAt, position))
            );
            return ResultOf(effect, result) with { Gap = progress };
        }

        async Task<EffectResult> LeaveGapAsync(SequenceMover mover)
        {
            var fork = SequenceGaps.FindForkOfSwitchover(view, server.Instance);
            var origin = SequenceGaps.FindOrigin(view, server.Instance);
            var earlier = effect.Gap ?? (origin is null ? new() : ReadGap(view.Cluster, origin));
            var write = origin is null ? null : CreateWriter(view.Cluster, origin);
            var (result, progress) = await mover.LeaveGapAsync(server, fork, earlier, objection, stop, write);
            return ResultOf(effect, result) with { Gap = progress };
        }
    }

    GapProgress ReadGap(string cluster, GapOrigin origin)
    {
        try
        {
            return log.ReadGap(cluster, origin);
        }
        // A second gap does less harm than a missing one.
        catch (JournalException)
        {
            return new();
        }
    }

    GapEndsWriter CreateWriter(string cluster, GapOrigin origin) =>
        (database, ends) =>
        {
            try
            {
                log.AddGapEnds(cluster, origin, database, ends);
            }
            // A second gap after a restart does less harm than a missing one.
            catch (JournalException) { }
        };

    async Task<FenceResult> FenceAsync(
        RepairEffect effect,
        RepairTarget keep,
        ClusterView view,
        ObjectionCheck objection,
        CancellationToken stop
    )
    {
        ManagerReport[] routers = [.. view.Evidence.ManagerReports.Where(report => report.CanBeMoved)];
        // A pgpool in a pod is moved again after each report, so a failed move does not stop the fence.
        var isUsed = !view.InPods && routers.Any(report => view.IsNamedPrimary(report, effect.Server.Instance));
        if (isUsed && await router.FindObstacleAsync(view.Cluster, stop) is { } obstacle)
            return new FenceResult.Refused($"pgpool sends clients there, and cannot be moved. {obstacle}");
        return await fence.FenceNowAsync(
            effect.Server,
            objection,
            stop,
            moveRouter: routers.Length == 0 ? null : MoveAsync
        );

        // A pgpool that is down or elsewhere must not keep the sessions of other clients alive.
        async Task<StepResult> MoveAsync()
        {
            var moved = await router.PointToAsync(view, keep.Instance, objection, stop);
            return moved with { IsDone = moved.IsDone || !isUsed };
        }
    }

    /// <summary>Lifts the fence of a member, and moves the router to it if it is the only open primary.</summary>
    async Task<StepResult> LiftAsync(
        RepairEffect effect,
        ClusterView view,
        ObjectionCheck objection,
        CancellationToken stop
    )
    {
        var name = effect.Server.Instance;
        var state = view[name]!.State!;
        if (await fence.LiftAsync(effect.Server, opensAll: effect.IsRequested, objection, stop) is { } error)
            return StepResult.Failed(
                $"The fence of {name} was not lifted: {error} {FenceDescription.ManualRemedy(state)}"
            );
        var lifted = $"The fence of {name} is lifted.";
        if (state is { Role: ServerRole.Primary, FenceSettings: not null })
            lifted += $" {SqlFence.AfterLift}";
        if (
            state.Role is ServerRole.Standby
            || view.Primaries.Any(one => one.Id != name && one.State is { IsFenced: false })
            || tools.Lookup?.FindCluster(view.Cluster) is not { Managers.Pcp: not null }
        )
            return StepResult.Done(lifted);
        // The reason for lifting ends with the fence, so only the permission counts from here on.
        ObjectionCheck permission = () => repairs.Policy.FindObjection(view.Cluster);
        var moved = await router.PointToAsync(view, name, permission, stop, awaitsSearch: false);
        return StepResult.Done($"{lifted} {moved.Outcome}");
    }

    async Task<StepResult> ExportAsync(
        RepairEffect effect,
        RepairTarget keep,
        ClusterSnapshot snapshot,
        CancellationToken stop
    )
    {
        if (tools.Rows is not { } rows)
            return StepResult.Failed("The rows were not exported: this service saves none.");
        var saved = await rows.SaveLoserAsync(effect.Server, keep, effect.Work).WaitAsync(stop);
        log.Write(snapshot, effect.Server.Instance, saved);
        return new(saved.IsComplete, saved.Summary);
    }

    static EffectResult ResultOf(RepairEffect effect, FenceResult result) =>
        result is FenceResult.Refused { IsUnavailable: true } refused
            ? new(effect, EffectStatus.Unavailable, refused.Reason)
            : ResultOf(effect, result.ToStepResult());

    /// <param name="result">Null if there was nothing to do.</param>
    static EffectResult ResultOf(RepairEffect effect, StepResult? result) =>
        new(effect, result is { IsDone: false } ? EffectStatus.Failed : EffectStatus.Done, result?.Outcome ?? "");

    [LoggerMessage(Level = LogLevel.Error, Message = "{Cluster}: {Action} on {Server} failed unexpectedly")]
    partial void LogFailed(Exception fault, string cluster, RepairAction action, InstanceId server);
}
