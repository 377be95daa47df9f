namespace Primacy.Repair;

/// <summary>
/// The wait before a step that restarts the loser, until that would return as a standby. The fence by SQL is kept up
/// meanwhile.
/// </summary>
internal sealed partial class PlanSteps
{
    TimeSpan RejoinTimeout => inputs.Context.Options.RejoinTimeout;

    void AwaitLastingResult()
    {
        if (Run.Pending is not null || now - Run.Delay?.At < Timeouts.Retry)
            return;
        if (FindRejoinToAwait() is { } rejoin)
            Begin(new PlanEffect.CheckRejoin(rejoin));
        else
            Enter(PlanStage.Queued);
    }

    /// <summary>Returns the rejoin that the step sets off; null if there is none, or it must not wait.</summary>
    PlanStep? FindRejoinToAwait() =>
        Run.Step switch
        {
            { Kind: PlanStepKind.Rejoin, IsPassive: false } rejoin => rejoin,
            { FenceEffect: FenceEffect.RestartsServer }
                when !PartitionWait.IsHarmful(Plan.Case, View, inputs.Context.Options) => Plan.Steps.FirstOrDefault(
                one => one.IsPassive
            ),
            _ => null,
        };

    /// <param name="reason">The reason why the result would not last; null if it would.</param>
    void ApplyWait(string? reason)
    {
        var objection = Guard.FindCurrentObjection();
        if (Run.Step.Kind is PlanStepKind.Rejoin)
            ApplyWaitOfRejoin(reason, objection);
        else if (reason is null)
            Enter(PlanStage.Queued);
        else if (objection is not null)
            Refuse($"{objection} {reason}");
        else
            Wait(Run.Delay?.Reason ?? reason, TimeSpan.Zero);
    }

    /// <summary>The loser may be stopped, and then no later plan can rejoin it. So an objection has to last.</summary>
    void ApplyWaitOfRejoin(string? reason, string? objection)
    {
        var byHand = $"If {Record.Loser} is stopped, rejoin it by hand.";
        var last = Run.Delay;
        var objectedFor = objection is null
            ? TimeSpan.Zero
            : (last?.ObjectedFor ?? default) + (now - (last?.At ?? Run.Since));
        if ((reason ?? (objection is null ? null : last?.Reason)) is not { } awaited)
            Enter(PlanStage.Queued);
        else if (objectedFor > Timeouts.Observation)
            Refuse($"{objection} {byHand}");
        else if (Elapsed > RejoinTimeout)
            Refuse($"'rejoinTimeout' has passed. {reason ?? objection} {byHand}");
        else
            Wait(awaited, objectedFor);
    }

    void Wait(string reason, TimeSpan objectedFor)
    {
        if (reason != Run.Delay?.Reason)
            _records.Add(new(Record, "repair.step", $"{StepName}, waits: {reason}"));
        Run = Run with { Delay = new(reason, now) { ObjectedFor = objectedFor } };
    }
}
