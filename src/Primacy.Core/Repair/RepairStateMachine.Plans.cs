namespace Primacy.Repair;

/// <summary>The run of an approved plan, and the further plans that its approval covers.</summary>
internal sealed partial class RepairStateMachine
{
    PlanRun? _run;

    /// <summary>
    /// Takes the run as far as it gets. That precedes each step and counts by itself, so that a fault in automation
    /// cannot leave a stopped server without its rejoin.
    /// </summary>
    public static RunStep StepRun(RepairState state, RepairInputs inputs, DateTimeOffset now)
    {
        var (run, replaced) = (state.Run, (IEnumerable<RunEntry>)[]);
        if (inputs.Plan.Approved is { } approved)
        {
            replaced = run is null ? [] : new PlanSteps(run, inputs, now).GiveWay();
            (run, inputs) = (approved, inputs with { Plan = inputs.Plan with { Result = null, Recording = null } });
        }
        if (run is null)
            return new(null, [], [], null);
        var changing = state
            .Pending.Except(inputs.Results.Select(one => one.Effect))
            .Where(one => one.IsChangeOfFence)
            .Select(one => one.Server.Instance)
            .ToList();
        var step = new PlanSteps(run, inputs, now).Advance(changing);
        RepairInvariants.Assert(step, changing);
        return step with { Records = [.. replaced, .. step.Records] };
    }

    /// <summary>
    /// After a failed replacement of pods, starts the next plan that an operator's approval covers. It forgets the run
    /// once none can follow.
    /// </summary>
    void RepeatApproval()
    {
        if (_run is not { Stage: PlanStage.Ended } ended)
            return;
        var timeouts = _inputs.Plan.Timeouts;
        var guard = new PlanGuard(ended, Context, View, _inputs.Assessment, _inputs.Incidents, _inputs.Plan);
        if (
            !PlanRetry.MayRepeatApproval(ended)
            || _now - ended.Since >= timeouts.Restart
            || guard.FindVeto() is not null
        )
            _run = null;
        else if (
            _now - (ended.RepeatedAt ?? ended.Since) >= timeouts.Retry
            && !_pending.Exists(one => one.Plan is not null)
        )
        {
            _run = ended with { RepeatedAt = _now };
            if (FindRepetition(ended) is { } effect)
                Begin(effect);
        }
    }

    RepairEffect? FindRepetition(PlanRun ended) =>
        RepairCaseFinder.Find(View, _inputs.Assessment, _inputs.Incidents, ended.Approval.Keep, Context.Managers.InPods)
            is RepairCaseResult.Open { Case: var current }
        && _inputs.FindActions(current) is { } available
        && Planner.Plan(current, available) is PlanResult.Ready { Plan: var next }
        && PlanRetry.IsCoveredBy(ended.Plan, next)
            ? RepairEffect.Of(next, stops: true) with
            {
                Authority = RepairAuthority.Approval,
                Repeats = ended.Approval,
            }
            : null;
}
