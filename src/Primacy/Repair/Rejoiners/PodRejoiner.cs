using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Repair.Fencing;

namespace Primacy.Repair.Rejoiners;

/// <summary>
/// Waits for the successor of a deleted pod. Bitnami's images, Patroni and CloudNativePG make a former primary a
/// standby when its pod starts.
/// </summary>
internal sealed class PodRejoiner(ServerLookup lookup, TimeProvider time) : IRejoiner
{
    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    public string Name => "pod";

    public string Fence => PodFence.Slug;

    public bool IsPassive => true;

    public bool ReplacesPods => true;

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    )
    {
        if (lookup.FindPod(loser) is not { } pod || lookup.Kubernetes is not { } connection)
            return ActionAvailability.NotApplicable;
        return
            lookup.FindPreset(loser.Cluster) is { Manager: var manager }
            && await new PodClient(connection, pod).FindAsync(cancellation) is { Metadata.OwnerReferences: not null }
            ? new ActionAvailability.Possible(
                $"Waits for the new pod {pod}, in which {manager} rewinds or replaces the data without keeping a copy.",
                ""
            )
            : new ActionAvailability.Impossible(
                $"No known controller and HA manager would start the pod {pod} as a standby.",
                "Set 'rejoinCommand' under 'repair'."
            );
    }

    public async Task<string?> FindWaitReasonAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    )
    {
        var isReady = await new KeptPodWait(lookup, time).FindReadyTimeAsync(loser, cancellation) is not null;
        return PartitionWait.NeedsNetwork(lookup.ManagersOf(loser.Cluster), lookup.OptionsOf(loser.Cluster), isReady)
            ? await PartitionCheck.FindAsync(lookup.FindConnectionForChanges(loser), loser, keep, time, cancellation)
            : null;
    }

    public async Task<StepResult> RejoinAsync(RejoinRequest request, CancellationToken cancellation) =>
        lookup.FindPod(request.Loser) is { } pod && lookup.Kubernetes is { } connection
            ? await WaitForNewPodAsync(connection, pod, time, cancellation)
            : StepResult.Failed($"The pod of {request.Loser.Instance} is no longer discovered.");

    /// <summary>Waits after a deletion until a pod with the name exists that is not terminating.</summary>
    static async Task<StepResult> WaitForNewPodAsync(
        KubernetesConnection connection,
        PodName pod,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < Timeout; )
        {
            try
            {
                var found = await new PodClient(connection, pod).FindAsync(cancellation);
                if (found is { Metadata.DeletionTimestamp: null })
                    return StepResult.Done($"The pod {pod} was created again, with the UID {found.Metadata.Uid}.");
            }
            catch (Exception fault) when (PodFence.IsExpected(fault))
            {
                // The API server may answer the next request.
            }
            await Task.Delay(Pause, time, cancellation);
        }
        return StepResult.Failed($"No new pod {pod} was seen within {Timeout.TotalMinutes:F0} min.");
    }
}
