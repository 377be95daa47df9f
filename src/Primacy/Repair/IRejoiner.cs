using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>A way to make a fenced primary a standby.</summary>
internal interface IRejoiner
{
    /// <summary>The name that users see: "command", "patroni".</summary>
    string Name { get; }

    /// <summary>The name of the fence that it continues; null if it works after any.</summary>
    string? Fence => null;

    /// <inheritdoc cref="AvailableRejoin.IsPassive"/>
    bool IsPassive => false;

    /// <inheritdoc cref="AvailableRejoin.IsManagersOwn"/>
    bool IsManagersOwn => false;

    /// <inheritdoc cref="AvailableRejoin.ReplacesPods"/>
    bool ReplacesPods => false;

    /// <inheritdoc cref="AvailableRejoin.IsLosslessOnly"/>
    bool IsLosslessOnly(string cluster) => false;

    /// <summary>Checks whether a server of any role can be rejoined in this way. It changes nothing.</summary>
    ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    );

    /// <summary>
    /// Returns why it would fail after this fork, although it is available; null if nothing shows that.
    /// </summary>
    Task<ActionAvailability.Impossible?> FindObstacleAsync(
        RepairTarget loser,
        RepairTarget keep,
        Lsn fork,
        CancellationToken cancellation
    ) => Task.FromResult<ActionAvailability.Impossible?>(null);

    /// <inheritdoc cref="AvailableRejoin.WaitReason"/>
    Task<string?> FindWaitReasonAsync(RepairTarget loser, RepairTarget keep, CancellationToken cancellation) =>
        Task.FromResult<string?>(null);

    /// <summary>Rejoins the server, or has its HA manager begin to. The next step verifies the result.</summary>
    Task<StepResult> RejoinAsync(RejoinRequest request, CancellationToken cancellation);
}

/// <summary>A request to make a fenced server a standby.</summary>
/// <param name="Keep">The primary that it is to follow.</param>
/// <param name="Objection">Returns why nothing may be done at the moment.</param>
internal sealed record RejoinRequest(
    RepairTarget Loser,
    RepairTarget Keep,
    ActionAvailability.Possible Approved,
    ObjectionCheck Objection
)
{
    const string Outdated = "The approved action is no longer available. Check the settings under 'repair'.";

    /// <summary>
    /// Makes the last check before an action. Returns the result of the step if it must not be taken.
    /// </summary>
    public StepResult? FindRefusal(ActionAvailability action) =>
        (action == Approved ? Objection() : Outdated) is { } reason
            ? StepResult.Failed($"Refused, nothing was changed: {reason}")
            : null;
}
