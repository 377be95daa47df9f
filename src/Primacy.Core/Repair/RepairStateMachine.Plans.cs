namespace Primacy.Repair;

/// <summary>The run of an approved plan, and the further plans that its approval covers.</summary>
internal sealed partial class RepairStateMachine
{
    readonly List<RunEntry> _records = [];
    PlanRun? _run;
    PlanEffect? _planEffect;

    void FollowRun()
    {
        var inputs = _inputs;
        if (inputs.Plan.Approved is { } approved)
        {
            if (_run is not null)
                TakeSteps(_run, inputs, steps => steps.GiveWay());
            (_run, inputs) = (approved, inputs with { Plan = inputs.Plan with { Result = null, Recording = null } });
        }
        if (_run is null)
            return;
        var changing = _pending.Where(one => one.IsChangeOfFence).Select(one => one.Server.Instance).ToList();
        _run = TakeSteps(_run, inputs, steps => steps.Advance(changing));
        if (_run.Stage is PlanStage.Ended)
            _run = Repeat(_run);
    }

    PlanRun TakeSteps(PlanRun run, RepairInputs inputs, Action<PlanSteps> take)
    {
        var steps = new PlanSteps(run, inputs, _now);
        take(steps);
        _records.AddRange(steps.Records);
        _entries.AddRange(steps.Entries);
        _planEffect = steps.Effect;
        return steps.Run;
    }

    /// <summary>
    /// After a failed replacement of pods, starts the next plan that an operator's approval covers. Returns null once
    /// none can follow.
    /// </summary>
    PlanRun? Repeat(PlanRun ended)
    {
        var timeouts = _inputs.Plan.Timeouts;
        var guard = new PlanGuard(ended, Context, View, _inputs.Assessment, _inputs.Incidents, _inputs.Plan);
        if (
            !PlanRetry.MayRepeatApproval(ended)
            || _inputs.Plan.IsRemoved
            || _now - ended.Since >= timeouts.Restart
            || guard.FindVeto() is not null
        )
            return null;
        if (_now - (ended.Delay?.At ?? ended.Since) < timeouts.Retry || _pending.Exists(one => one.Plan is not null))
            return ended;
        if (
            RepairCaseFinder.Find(
                View,
                _inputs.Assessment,
                _inputs.Incidents,
                ended.Approval.Keep,
                Context.Managers.InPods
            )
                is RepairCaseResult.Open { Case: var current }
            && _inputs.FindActions(current) is { } available
            && Planner.Plan(current, available) is PlanResult.Ready { Plan: var next }
            && PlanRetry.IsCoveredBy(ended.Plan, next)
        )
        {
            var effect = RepairEffect.Of(next, stops: true) with
            {
                Authority = RepairAuthority.Approval,
                Repeats = ended.Approval,
            };
            if (!RepairGate.Check(effect, Context, View).Any())
            {
                _pending.Add(effect);
                _effects.Add(effect);
            }
        }
        return ended with { Delay = new("", _now) };
    }
}
