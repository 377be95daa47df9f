using Primacy.Analysis;

namespace Primacy.Repair;

/// <summary>An approved plan and its progress.</summary>
internal sealed record RepairRun
{
    /// <summary>
    /// The actor of everything that Primacy does by itself. No user can have its authentication method.
    /// </summary>
    public static Actor Automation { get; } = new("Primacy", "automation", "local");

    public required string Id { get; init; }

    public required string Cluster { get; init; }

    /// <summary>The key of the incident that it should end.</summary>
    public required string Incident { get; init; }

    /// <summary>The hash of the approved plan.</summary>
    public required string Hash { get; init; }

    public required string Keep { get; init; }

    public required string Loser { get; init; }

    /// <summary>The operator who approved it.</summary>
    public required Actor Actor { get; init; }

    /// <summary>The operator's reason.</summary>
    public required string Reason { get; init; }

    public required DateTimeOffset StartedAt { get; init; }

    public DateTimeOffset? EndedAt { get; init; }

    public RepairRunState State { get; init; }

    /// <summary>The outcome as a sentence; null while the run is in progress.</summary>
    public string? Outcome { get; init; }

    public required EquatableArray<RepairRunStep> Steps { get; init; }

    /// <summary>
    /// Work that is left to the operator, one sentence per item. It is only known while the run is in progress.
    /// </summary>
    public EquatableArray<string> RemainingWork { get; init; }

    /// <inheritdoc cref="RepairPlan.LeavesMerge"/>
    public bool LeavesMerge { get; init; }

    /// <summary>True if the next run began while this one waited for its result, and has ended that wait.</summary>
    public bool WasReplaced { get; init; }

    /// <summary>True if the loser was fenced before the run. It is only known while the run is in progress.</summary>
    public bool WasFenced { get; init; }

    /// <summary>
    /// True if automation repeats an earlier run of the incident, whose failure was notified. It is not stored.
    /// </summary>
    public bool IsRetry { get; init; }

    /// <summary>True for a rejoin of <c>protect</c>: see <see cref="PlanRetry"/>. It is not stored.</summary>
    public bool IsRetriedOnFailure { get; init; }

    public RepairRunStep? FailedStep => Steps.FirstOrDefault(step => step.State is RepairStepState.Failed);

    public bool IsAutomatic => Actor.AuthenticatedBy == Automation.AuthenticatedBy;

    /// <summary>True if it has ended with a step that failed or with an action whose result is unknown.</summary>
    public bool HasFailedStep =>
        State is not RepairRunState.Running
        && Steps.Any(step =>
            step is { State: RepairStepState.Begun, Slug: not "verify" }
            || (step.State is RepairStepState.Failed && !(WasReplaced && step.Slug is "verify"))
        );

    /// <summary>True while the loser's first fence may show already, but is not verified.</summary>
    public bool IsFencing =>
        State is RepairRunState.Running
        && !WasFenced
        && Steps.FirstOrDefault(step => step.Slug is "fence") is { State: RepairStepState.Begun };

    /// <summary>Whether all servers are stopped and only the result is awaited.</summary>
    public bool IsVerifying => Steps is [.., { Slug: "verify", State: RepairStepState.Begun }];

    /// <summary>
    /// Describes the fences that were in effect when the run ended, each in a sentence with a leading space.
    /// </summary>
    public string RemainingEffects =>
        string.Concat(Fences.Select(step => $" In effect when it ended: {step.Title}: {step.Outcome}"));

    /// <summary>The results of all fences, each in a sentence with a leading space.</summary>
    public string FenceOutcomes => string.Concat(Fences.Select(step => $" {step.Outcome}"));

    public IEnumerable<RepairRunStep> Fences =>
        Steps.Where(step => step is { Slug: "fence", State: RepairStepState.Done });

    /// <summary>The names of those fences.</summary>
    public EquatableArray<string> FenceMethods => [.. Fences.Select(step => step.Method).OfType<string>()];

    /// <summary>Checks whether a verdict only suspects the fenced server that this run is restarting.</summary>
    public bool Explains(Verdict verdict) =>
        State is RepairRunState.Running
        && verdict is { Code: VerdictCode.IsolatedPrimarySuspected, Subjects: [var silent] }
        && silent.Name == Loser
        && (WasFenced || Fences.Any())
        && Steps.Any(step =>
            step.State is RepairStepState.Begun or RepairStepState.Done
            && step is { Slug: "rejoin" } or { Slug: "fence", Method: RepairRunStep.PodFence }
        );

    public RepairRun WithStep(int step, Func<RepairRunStep, RepairRunStep> change) =>
        this with
        {
            Steps = [.. Steps.Index().Select(one => one.Index == step ? change(one.Item) : one.Item)],
        };

    /// <summary>
    /// Returns the run as interrupted by the end of its process. A step in progress may have been completed or not.
    /// </summary>
    public RepairRun AsInterrupted(DateTimeOffset now)
    {
        var begun = Steps.Index().Where(one => one.Item.State is RepairStepState.Begun).ToArray();
        var done = Steps.Count(one => one.State is RepairStepState.Done);
        var where = begun is [var (number, step)]
            ? $"at step {number + 1}, {step.Title}: it is unknown whether it was completed. The action was: "
                + step.Action.TrimEnd('.')
            : $"after step {done} of {Steps.Count}: no step was in progress";
        var byHand = DescribeManualRejoin();
        var next = IsAutomatic
            ? $"If {Loser} still runs as a primary, Primacy tries again with a new plan."
                + (byHand ?? " Otherwise check its state.")
            : $"It is not resumed: check the current state and request a new plan.{byHand}";
        var outcome = IsVerifying
            ? "Interrupted while it waited for the result; all steps before were carried out. Check the current state."
            : $"Interrupted {where}. {next}";
        return AsEnded(RepairRunState.Interrupted, now, outcome + RemainingEffects);
    }

    /// <summary>
    /// Returns a sentence with a leading space if the run may have left its loser stopped; otherwise null. Primacy does
    /// not repeat a command, because the first one may have outlived the service.
    /// </summary>
    string? DescribeManualRejoin()
    {
        var mayBeStopped = Steps.Any(step => step is { MayStopServer: true, State: not RepairStepState.Waiting });
        if (!mayBeStopped || IsDone("rejoin"))
            return null;
        var saving = IsDone("complete-branch") ? "" : "copy its data directory, ";
        return $" If {Loser} is stopped, no plan can start it: wait until no command of this repair runs there, "
            + $"{saving}and rejoin it by hand.";

        bool IsDone(string slug) => Steps.Any(step => step.Slug == slug && step.State is RepairStepState.Done);
    }

    /// <summary>Returns the run as ended by a step, with what that leaves in effect.</summary>
    public RepairRun AsFinished(RepairRunState state, DateTimeOffset now, string summary, PlanRecording? recording)
    {
        var effects = state is RepairRunState.Verified ? "" : RemainingEffects;
        return AsEnded(state, now, $"{summary}{effects}{recording?.Summary}") with { WasFenced = false };
    }

    public RepairRun AsEnded(RepairRunState state, DateTimeOffset now, string outcome) =>
        this with
        {
            State = state,
            EndedAt = now,
            Outcome = outcome,
            RemainingWork = [],
            LeavesMerge = false,
        };
}

/// <summary>The states of a run. All but the first are final.</summary>
internal enum RepairRunState
{
    Running,

    /// <summary>At the end there was one primary, and the loser streamed from it.</summary>
    Verified,

    /// <summary>All steps were carried out, but the result was not confirmed.</summary>
    NotVerified,

    /// <summary>A step was refused or failed, so the steps after it were not started.</summary>
    Stopped,

    /// <summary>The process ended during the run, and it was not resumed.</summary>
    Interrupted,
}

/// <summary>A step of a run and its result.</summary>
/// <param name="Slug">The kind of step, such as "fence".</param>
/// <param name="Method">The name of the fence or of the way to rejoin; null for other steps.</param>
/// <param name="Action">The action, as described in the plan.</param>
internal sealed record RepairRunStep(string Slug, string? Method, string Action)
{
    /// <summary>The name of the fence that deletes a pod.</summary>
    public const string PodFence = "pod";

    public RepairStepState State { get; init; }

    public DateTimeOffset? BegunAt { get; init; }

    public DateTimeOffset? EndedAt { get; init; }

    /// <summary>The result as a sentence; null until the step has ended.</summary>
    public string? Outcome { get; init; }

    /// <summary>True if nothing starts the server again after an interruption, unlike a pod or Patroni.</summary>
    public bool MayStopServer => this is { Slug: "fence" or "rejoin", Method: "command" };

    public string Title => Method is null ? Slug : $"{Slug} ({Method})";

    public static RepairRunStep FromPlan(PlanStep step) => new(step.Slug, step.Method, step.Action);
}

/// <summary>The states of a step of a run.</summary>
internal enum RepairStepState
{
    Waiting,

    /// <summary>Saved before the action: after a crash it may have been carried out or not.</summary>
    Begun,

    Done,

    Failed,
}
