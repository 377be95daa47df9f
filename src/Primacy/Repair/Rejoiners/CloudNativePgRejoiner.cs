using Primacy.Repair.Fencing;

namespace Primacy.Repair.Rejoiners;

/// <summary>
/// Replaces a fenced pod of CloudNativePG and then lifts the fence. A former primary is rewound when its pod starts,
/// fenced or not, so the deletion is the last moment at which an objection saves its data.
/// </summary>
internal sealed class CloudNativePgRejoiner(ServerLookup lookup, TimeProvider time) : IRejoiner
{
    public string Name => CloudNativePgFence.Slug;

    public string Fence => CloudNativePgFence.Slug;

    public bool IsLosslessOnly(string cluster) => !lookup.OptionsOf(cluster).RejoinsWithoutCopy;

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    ) => Describe(await CloudNativePgInstance.FindAsync(lookup, loser, cancellation));

    public async Task<StepResult> RejoinAsync(RejoinRequest request, CancellationToken cancellation)
    {
        var instance = await CloudNativePgInstance.FindAsync(lookup, request.Loser, cancellation);
        if (request.FindRefusal(Describe(instance)) is { } refusal)
            return refusal;
        if (await instance!.Api.DeleteAsync(instance.Uid, cancellation) is { } rejection)
            return StepResult.Failed(rejection);
        var created = await PodRejoiner.WaitForNewPodAsync(instance.Connection, instance.Pod, time, cancellation);
        if (!created.IsDone)
            return created;
        return (request.Objection() ?? await instance.SetFencedAsync(false, cancellation)) is { } reason
            ? StepResult.Failed($"{created.Outcome} It stays fenced, but its data may be rewound already: {reason}")
            : StepResult.Done($"{created.Outcome} Its fence is lifted.");
    }

    static ActionAvailability Describe(CloudNativePgInstance? instance) =>
        instance is null
            ? ActionAvailability.NotApplicable
            : new ActionAvailability.Possible(
                $"Deletes the pod {instance.Pod}. The new one rewinds the data without keeping a copy, and its fence is lifted.",
                $"The pod has the UID {instance.Uid}."
            );
}
