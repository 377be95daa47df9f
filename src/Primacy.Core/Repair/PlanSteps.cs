using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Takes a run as far as one step of <see cref="RepairStateMachine"/> can. Each step of its plan is checked against a
/// poll that started after the step before had ended, written down, carried out, and written down again.
/// </summary>
/// <remarks>
/// Without a fence by SQL, the limit of the loss is compared with the last count before the server is stopped. Later
/// commits are in the recording.
/// </remarks>
internal sealed partial class PlanSteps(PlanRun run, RepairInputs inputs, DateTimeOffset now)
{
    /// <summary>The pause between two attempts to rejoin grows by this part of the time since the first one.</summary>
    const int PausesPerAge = 10;

    readonly List<RunEntry> _records = [];
    readonly List<RepairLogEntry> _entries = [];
    PlanEffect? _effect;

    PlanRun Run { get; set; } = run.At(now);

    RepairPlan Plan => Run.Plan;

    RepairRun Record => Run.Record;

    ClusterView View => inputs.View;

    RepairTimeouts Timeouts => inputs.Plan.Timeouts;

    PlanGuard Guard => new(Run, inputs.Context, View, inputs.Assessment, inputs.Incidents, inputs.Plan);

    TimeSpan Elapsed => now - Run.Since;

    string StepName => $"step {Run.Index + 1}, {Record.Steps[Run.Index].Title}";

    /// <param name="changing">The servers whose fence another effect is changing.</param>
    public RunStep Advance(IReadOnlyCollection<InstanceId> changing)
    {
        if ((Run.Pending, inputs.Plan.Result) is ({ } effect, { } result))
        {
            Run = Run with { Pending = null };
            Apply(effect, result);
        }
        for ((int, PlanStage)? before = null; before != (Run.Index, Run.Stage); )
        {
            before = (Run.Index, Run.Stage);
            Continue(changing);
        }
        return new(Run, [.. _records], [.. _entries], _effect);
    }

    /// <summary>Ends the wait for the result, because a newer plan is carried out.</summary>
    public EquatableArray<RunEntry> GiveWay()
    {
        if (Run.Stage is not PlanStage.Ended)
            Finish(new(false, $"A newer plan was approved. {Run.Verification.Missing}"));
        return [.. _records];
    }

    void Continue(IReadOnlyCollection<InstanceId> changing)
    {
        switch (Run.Stage)
        {
            case not PlanStage.Ended when inputs.Plan.IsRemoved:
                EndWithCluster();
                break;
            case PlanStage.Waiting:
                AwaitLastingResult();
                break;
            case PlanStage.Queued when !Run.Step.IsGuarded:
                BeginStep();
                break;
            case PlanStage.Queued when !changing.Any(Run.Claims):
                GoOnUnless(Guard.FindGeneralObjection(), PlanStage.Counting);
                break;
            case PlanStage.Counting:
                CheckLoss();
                break;
            case PlanStage.Checking when Run.Pending is null:
                CheckServers();
                break;
            case PlanStage.Acting:
                Act();
                break;
        }
    }

    /// <summary>No poll will come. A change that is under way is awaited, because half a rejoin is worse.</summary>
    void EndWithCluster()
    {
        if (Run is { Pending: PlanEffect.CarryOut, Step.IsGuarded: true })
            return;
        var reason =
            $"{Record.Cluster} is no longer monitored. Monitor it again, or make sure by hand that {Record.Loser} "
            + $"becomes a standby of {Record.Keep}.";
        if (Run.Stage is PlanStage.Acting)
            Finish(new(false, reason));
        else
            Refuse(reason);
    }

    void Apply(PlanEffect effect, StepResult result)
    {
        if (effect is PlanEffect.CheckRejoin)
            ApplyWait(result.IsDone ? null : result.Outcome);
        else if (Run.Step.Kind is PlanStepKind.Verify)
            ApplyToVerification(effect, result);
        else if (effect is PlanEffect.CarryOut)
            ApplyToStep(result);
        else if (result.IsDone)
            BeginStep();
        else
            Refuse(result.Outcome);
    }

    /// <summary>Compares the loss with the plan's limit once writes are blocked, when the count is final.</summary>
    void CheckLoss()
    {
        if ((Plan.LossLimit, Run.StoppedAt) is not ({ } limit, { } position))
            Enter(PlanStage.Checking);
        else if (PlanValidator.CountLoss(Plan.Case, View, position) is { Commits: var lost })
            GoOnUnless(
                lost > limit ? $"Client transactions on {Record.Loser}: {lost}, but the plan allows {limit}." : null,
                PlanStage.Checking
            );
        else if (Elapsed >= Timeouts.Count)
            Refuse($"The transactions of {Record.Loser} were not counted up to {position}.");
    }

    void CheckServers()
    {
        if (View.At < Run.Since || inputs.Context.IsViewOutdated)
        {
            if (Elapsed >= Timeouts.Observation)
                Refuse(Guard.NotChecked);
        }
        else if ((Guard.FindVeto() ?? Guard.FindChange()) is { } objection)
            Refuse(objection);
        // Clients that got in again may have written more than was recorded and counted.
        else if (Record.FenceMethods is [.., var last])
            Begin(new PlanEffect.CheckFences([last]));
        else
            BeginStep();
    }

    void BeginStep()
    {
        Write(step => step with { State = RepairStepState.Begun, BegunAt = now }, $"starts: {Run.Step.Action}");
        Enter(PlanStage.Acting);
    }

    void Act()
    {
        switch (Run.Step.Kind)
        {
            case PlanStepKind.Verify:
                Verify();
                break;
            case PlanStepKind.Rejoin:
                Rejoin();
                break;
            case PlanStepKind.CountRows when Run is { Pending: null, StoppedAt: { } end }:
                var lost = PlanValidator.CountLoss(Plan.Case, View, end);
                if (lost is not null || Elapsed >= Timeouts.Observation)
                    Begin(new PlanEffect.CarryOut(lost));
                break;
            case var _ when Run.Pending is null:
                Begin(new PlanEffect.CarryOut());
                break;
        }
    }

    /// <summary>A rejoin may take hours. It ends if the loser returns as a primary, to be fenced again.</summary>
    void Rejoin()
    {
        if (PlanValidator.FindRelapse(Plan, View) is { } relapse)
            Run = Run with { AbortReason = $"{relapse} Request a new plan." };
        if (Run.Pending is not null)
            return;
        if (Run.AbortReason is { } reason)
            Finish(new(false, reason));
        else if (Run.Delay is not { } failure)
            Begin(new PlanEffect.CarryOut());
        else if (now - failure.At < Timeouts.Retry + ((failure.At - Run.Since) / PausesPerAge))
            return;
        else if (Guard.FindVeto() is { } veto)
            Finish(new(false, $"{failure.Reason} It is not repeated: {veto}"));
        else
            Begin(new PlanEffect.CarryOut());
    }

    void ApplyToStep(StepResult result)
    {
        if (result.IsDone && Run.Step.Kind is PlanStepKind.Fence)
            Run = Run with { StoppedAt = result.StoppedAt, Plan = result.Plan ?? Plan };
        if (Run.AbortReason is { } reason)
            Finish(new(false, reason));
        else if (Run.Step.Kind is PlanStepKind.Rejoin && result.IsPassing && Elapsed < RejoinTimeout)
            RepeatRejoin(result.Outcome);
        else
            Finish(result);
    }

    /// <summary>The loser is already stopped, so no later plan could rejoin it once it reaches the primary.</summary>
    void RepeatRejoin(string failure)
    {
        if (Run.Delay is null)
            _entries.Add(
                new(
                    "repair.step",
                    $"{Record.Loser} cannot connect to {Record.Keep}. Primacy repeats the rejoin until it can. {failure}",
                    $"Check the network and the login from {Record.Loser} to {Record.Keep}."
                )
                {
                    Actor = Record.Actor,
                }
            );
        Run = Run with { Delay = new(failure, now) };
    }

    void Verify()
    {
        if (View.At < Run.Since || View.At == Run.Verification.At)
            return;
        var verification = Run.Verification.Next(Plan, inputs);
        Run = Run with { Verification = verification };
        if (verification.FindResult(Plan, View, Run.Since, Timeouts.Verify) is { } result)
            Finish(result);
        else if (Run.Pending is not null)
            return;
        else if (verification.AreServersWhole)
            Begin(new PlanEffect.RestoreRouters(IsContinued: verification.MissingOnRouters is not null));
        else if (
            View[Plan.Case.Loser.Instance]?.State is { Role: ServerRole.Primary }
            && (now - (verification.FencesHeldAt ?? Run.Since)).Duration() >= Timeouts.BreachCheck
        )
            Begin(new PlanEffect.CheckFences(Record.FenceMethods));
    }

    void ApplyToVerification(PlanEffect effect, StepResult result)
    {
        switch (effect, result.IsDone)
        {
            case (PlanEffect.CheckFences, true):
                Run = Run with { Verification = Run.Verification with { FencesHeldAt = now } };
                break;
            case (PlanEffect.CheckFences, false):
                Finish(new(false, $"{result.Outcome} Request a new plan."));
                break;
            case (_, true):
                Finish(new(true, Run.Step.Effect + result.Outcome));
                break;
            case (_, false) when !result.IsPassing:
                Finish(result);
                break;
            case (_, false) when Run.Verification.AreServersWhole:
                Run = Run with { Verification = Run.Verification with { MissingOnRouters = result.Outcome } };
                break;
        }
    }

    /// <summary>
    /// Ends the current step. The failure of one that changes no server prevents a rejoin, but waiting for the result
    /// does no harm.
    /// </summary>
    void Finish(StepResult result)
    {
        var (state, how) = result.IsDone ? (RepairStepState.Done, "is done") : (RepairStepState.Failed, "has failed");
        Write(step => step with { State = state, EndedAt = now, Outcome = result.Outcome }, $"{how}: {result.Outcome}");
        if (!result.IsDone && Run.Step.IsGuarded)
            End(RepairRunState.Stopped, $"Stopped at {StepName}: {result.Outcome}");
        else if (Run.Index + 1 < Plan.Steps.Count)
            Enter(PlanStage.Waiting, Run.Index + 1);
        else if (Record.FailedStep is { } failed)
            End(RepairRunState.NotVerified, $"Not verified: {failed.Outcome}");
        else
            End(RepairRunState.Verified, Run.Step.Effect);
    }

    void GoOnUnless(string? objection, PlanStage next)
    {
        if (objection is null)
            Enter(next);
        else
            Refuse(objection);
    }

    void Refuse(string objection) => End(RepairRunState.Stopped, $"Stopped before {StepName}: {objection}");

    void End(RepairRunState state, string summary)
    {
        Run = Run with { Record = Record.AsFinished(state, now, summary, inputs.Plan.Recording) };
        _records.Add(new(Record, "repair.end", Record.Outcome!));
        Enter(PlanStage.Ended);
    }

    void Enter(PlanStage stage, int? index = null) =>
        Run = Run with
        {
            Index = index ?? Run.Index,
            Stage = stage,
            Since = now,
            Pending = null,
            Delay = null,
            AbortReason = null,
        };

    void Begin(PlanEffect effect) => (Run, _effect) = (Run with { Pending = effect }, effect);

    void Write(Func<RepairRunStep, RepairRunStep> change, string text)
    {
        Run = Run with { Record = Record.WithStep(Run.Index, change) };
        _records.Add(new(Record, "repair.step", $"{StepName}, {text}"));
    }
}
