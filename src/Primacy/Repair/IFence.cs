using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>A way to stop a primary.</summary>
internal interface IFence
{
    /// <summary>The name that users see: "sql", "pod".</summary>
    string Name { get; }

    FenceEffect Effect { get; }

    /// <summary>
    /// Checks whether the server can be stopped in this way. It changes nothing and may be called often.
    /// </summary>
    ValueTask<ActionAvailability> CheckAvailabilityAsync(RepairTarget loser, CancellationToken cancellation);

    /// <summary>
    /// Checks whether a member of any role could be stopped in this way if it became a losing primary.
    /// </summary>
    ValueTask<ActionAvailability> CheckReadinessAsync(RepairTarget member, CancellationToken cancellation) =>
        CheckAvailabilityAsync(member, cancellation);

    /// <summary>
    /// Stops the server and verifies that. The fence checks the server and the approved action again, and calls <see
    /// cref="FenceRequest.Objection"/> directly before every change. It throws only when cancelled; the effect is then
    /// unknown.
    /// </summary>
    Task<FenceResult> FenceAsync(FenceRequest order, CancellationToken cancellation);

    /// <summary>
    /// Returns why clients can write to a stopped server again, as a sentence; null if they cannot, or if it is
    /// unknown.
    /// </summary>
    Task<string?> FindBreachAsync(RepairTarget loser, CancellationToken cancellation) => Task.FromResult<string?>(null);
}

/// <summary>A request to stop a server.</summary>
/// <param name="Loser">The server to stop; any other is left alone.</param>
/// <param name="Approved">The approved action; the fence refuses if it has changed since.</param>
/// <param name="Objection">Returns why nothing may be done at the moment.</param>
internal sealed record FenceRequest(RepairTarget Loser, ActionAvailability.Possible Approved, ObjectionCheck Objection)
{
    /// <summary>The members whose pods are deleted with the loser's.</summary>
    public EquatableArray<RepairTarget> Companions { get; init; }

    /// <summary>
    /// The members that did not answer the newest poll. The plan's <see cref="LosingPods.Down"/> can be older, because
    /// it is updated only while both primaries answer.
    /// </summary>
    public EquatableArray<InstanceId> Silent { get; init; }

    /// <summary>True if a person has chosen the loser, so that a quorum does not lift the fence.</summary>
    public bool IsChosen { get; init; }

    public RouterMove? MoveRouter { get; init; }
}

/// <summary>
/// Moves pgpool off a server before a fence ends its sessions, which pgpool would take for a failure of its primary.
/// If the move fails, the sessions stay.
/// </summary>
internal delegate Task<StepResult> RouterMove();

internal abstract record FenceResult
{
    FenceResult() { }

    /// <summary>The server was stopped, and that was verified.</summary>
    /// <param name="Evidence">The evidence, as a sentence.</param>
    /// <param name="StoppedAt">The position at which its WAL has stopped; null if the server has ended.</param>
    public sealed record Fenced(string Evidence, Lsn? StoppedAt = null) : FenceResult;

    /// <summary>Nothing was changed, or all of it was undone.</summary>
    /// <param name="IsUnavailable">True if another attempt is useless until an operator has changed something.</param>
    public sealed record Refused(string Reason, bool IsUnavailable = false) : FenceResult;

    /// <summary>Something may have been changed, and it is unknown whether the server has stopped.</summary>
    public sealed record Unknown(string Reason) : FenceResult;

    public StepResult ToStepResult() =>
        this switch
        {
            Fenced fenced => StepResult.Done(fenced.Evidence) with { StoppedAt = fenced.StoppedAt },
            Refused refused => StepResult.Failed($"Refused, nothing was changed: {refused.Reason}"),
            Unknown unknown => StepResult.Failed($"It is unknown whether the server has stopped: {unknown.Reason}"),
            _ => throw new System.Diagnostics.UnreachableException(),
        };
}
