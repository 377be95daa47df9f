using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>An approved plan, as state of <see cref="RepairStateMachine"/>.</summary>
/// <param name="Plan">The plan, with the pods that sided with the loser at its last fence.</param>
/// <param name="Record">The part that the journal has.</param>
internal sealed record PlanRun(RepairPlan Plan, PlanApproval Approval, RepairRun Record)
{
    /// <summary>The index of the current step.</summary>
    public int Index { get; init; }

    public PlanStep Step => Plan.Steps[Index];

    public PlanStage Stage { get; init; }

    /// <summary>The start of that stage.</summary>
    public DateTimeOffset Since { get; init; } = Record.StartedAt;

    /// <summary>The effect that has begun, and whose result is missing; null if there is none.</summary>
    public PlanEffect? Pending { get; init; }

    /// <summary>The last result of an effect that this stage repeats; null before the first one.</summary>
    public PlanDelay? Delay { get; init; }

    /// <summary>The reason why its pending effect has to end; null if it may go on.</summary>
    public string? AbortReason { get; init; }

    /// <summary>The position at which the last fence has blocked writes; null if there is none.</summary>
    public Lsn? StoppedAt { get; init; }

    public PlanVerification Verification { get; init; } = new();

    /// <summary>The last search for another plan that its approval covers; null before the first one.</summary>
    public DateTimeOffset? RepeatedAt { get; init; }

    DateTimeOffset SteppedAt { get; init; } = Record.StartedAt;

    /// <summary>Returns a plan that was just approved.</summary>
    /// <param name="last">The cluster's run before it; null if there was none.</param>
    public static PlanRun Start(
        string id,
        RepairPlan plan,
        PlanApproval approval,
        RepairRun? last,
        DateTimeOffset now
    ) =>
        new(
            plan,
            approval,
            new()
            {
                Id = id,
                Cluster = approval.Cluster,
                Incident = plan.Case.Incident,
                Hash = approval.Hash,
                Keep = plan.Case.Keep.Instance.Name,
                Loser = plan.Case.Loser.Instance.Name,
                Actor = approval.Actor,
                Reason = approval.Reason.Trim(),
                StartedAt = now,
                Steps = [.. plan.Steps.Select(RepairRunStep.FromPlan)],
                IsRetry = plan.NeedsRows && last is { IsRetriedOnFailure: true } && last.Incident == plan.Case.Incident,
                IsRetriedOnFailure = plan.NeedsRows,
                WasFenced = plan.Case.LoserSide.IsFenced,
                RemainingWork = plan.Rejoins ? [] : plan.RemainingWork,
                LeavesMerge = !plan.Rejoins && plan.LeavesMerge,
            }
        );

    /// <summary>
    /// Returns a stored run after a restart; null if it cannot go on. Only the wait for the result is safe to repeat.
    /// </summary>
    public static PlanRun? Resume(RepairRun run, ClusterView view, DateTimeOffset now) =>
        run.IsVerifying && ResumedPlan.Of(run, view) is { } plan
            ? new(
                plan,
                new(run.Cluster, run.Hash, run.Keep, run.Reason, run.Actor),
                run with
                {
                    RemainingWork = plan.RemainingWork,
                }
            )
            {
                Index = plan.Steps.Count - 1,
                Stage = PlanStage.Acting,
                Since = now,
                SteppedAt = now,
            }
            : null;

    /// <summary>
    /// Checks whether no other change of a server's fence may begin. A fence that is under way on the primary to keep
    /// has to show before the other one gets its own.
    /// </summary>
    public bool Claims(InstanceId server) =>
        Stage is not (PlanStage.Waiting or PlanStage.Ended)
        && Step is { IsGuarded: true, Kind: not PlanStepKind.KeepBranch }
        && (
            server == Plan.Case.Loser.Instance || (server == Plan.Case.Keep.Instance && Step.Kind is PlanStepKind.Fence)
        );

    /// <summary>
    /// Returns the run at its next step. Neither a change of the clock nor a pause of Primacy counts as waiting.
    /// </summary>
    public PlanRun At(DateTimeOffset now)
    {
        var skipped = now - SteppedAt - ObservedTime.Between(SteppedAt, now, ObservedTime.UsualGapMax);
        return this with
        {
            SteppedAt = now,
            Since = Since + skipped,
            RepeatedAt = RepeatedAt + skipped,
            Delay = Delay is null ? null : Delay with { At = Delay.At + skipped },
        };
    }
}

/// <summary>The stages of a step, in their order. One that changes no server skips Counting and Checking.</summary>
internal enum PlanStage
{
    /// <summary>A step that restarts the loser waits until that would return as a standby.</summary>
    Waiting,

    /// <summary>Other changes of the fences of its servers come to their end.</summary>
    Queued,

    /// <summary>The count of the loss has to reach the position at which writes were blocked.</summary>
    Counting,

    /// <summary>The step is checked against a poll from this stage, and the last fence is tried.</summary>
    Checking,

    /// <summary>The step is written down, and is carried out.</summary>
    Acting,

    /// <summary>The run is over. Its approval may still cover another plan.</summary>
    Ended,
}

/// <summary>The reason why an effect is repeated after a pause.</summary>
/// <param name="At">The time of the last attempt.</param>
internal sealed record PlanDelay(string Reason, DateTimeOffset At)
{
    /// <summary>The time for which an objection has lasted.</summary>
    public TimeSpan ObjectedFor { get; init; }
}

/// <summary>An action that a run asks its worker for. A run has one at a time.</summary>
internal abstract record PlanEffect
{
    PlanEffect() { }

    /// <summary>Fails with the reason why a rejoin would not last at the moment. It changes nothing.</summary>
    public sealed record CheckRejoin(PlanStep Rejoin) : PlanEffect;

    /// <summary>Fails with the reason why clients can write again behind some fences. It changes nothing.</summary>
    /// <param name="Methods">The names of the fences.</param>
    public sealed record CheckFences(EquatableArray<string> Methods) : PlanEffect;

    /// <summary>Carries out the current step, other than the last one.</summary>
    /// <param name="Lost">The client transactions of the loser; null unless they are counted for this step.</param>
    public sealed record CarryOut(WorkCount? Lost = null) : PlanEffect;

    /// <summary>
    /// Makes the routers serve the clients from the repaired servers. It fails with what is still missing, or with
    /// no text while it only waits for DNS.
    /// </summary>
    /// <param name="IsContinued">True if the servers have been whole since the last such effect.</param>
    public sealed record RestoreRouters(bool IsContinued) : PlanEffect;
}

/// <summary>What a step of the state machine needs to know about plans.</summary>
internal sealed record PlanInputs
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static PlanInputs None { get; } = new();

    public RepairTimeouts Timeouts { get; init; } = new();

    /// <summary>A run that is written down, and that the state does not have yet; null if there is none.</summary>
    public PlanRun? Approved { get; init; }

    /// <summary>The result of the pending effect; null while it has none.</summary>
    public StepResult? Result { get; init; }

    /// <summary>The recording of the loser's WAL; null if it has not started.</summary>
    public PlanRecording? Recording { get; init; }

    /// <summary>True if the cluster is no longer monitored, so that the view is its last one.</summary>
    public bool IsRemoved { get; init; }
}

/// <summary>The state of the recording that a run has started.</summary>
/// <param name="Fault">The reason why it has failed, as a sentence; null if it has not.</param>
/// <param name="Summary">Its place and its end, in sentences with a leading space.</param>
internal sealed record PlanRecording(string? Fault, string Summary);

/// <summary>The result of a step of a run.</summary>
/// <param name="Records">Its new states. If one cannot be written down, that run ends without its effect.</param>
/// <param name="Effect">The effect that begins; null if none does.</param>
internal sealed record RunStep(
    PlanRun? Run,
    EquatableArray<RunEntry> Records,
    EquatableArray<RepairLogEntry> Entries,
    PlanEffect? Effect
);

/// <summary>A new state of a run, with its entry in the audit log.</summary>
/// <param name="Action">The name of the entry, such as "repair.step".</param>
internal sealed record RunEntry(RepairRun Run, string Action, string Text);
