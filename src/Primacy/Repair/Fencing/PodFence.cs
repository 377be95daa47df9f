using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Deletes the pod of a primary. Its controller creates the pod again, so this is only right where the new server will
/// follow the other primary.
/// </summary>
internal sealed class PodFence(ServerLookup lookup, TimeProvider time) : IFence
{
    const string Remedy = "Grant list and delete on pods in its namespace: the chart does with repair.enabled=true.";

    const string CheckCluster = "Check the current state of the cluster.";

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    /// <summary>Time that a kubelet may need in addition to the grace period.</summary>
    static readonly TimeSpan Slack = TimeSpan.FromSeconds(30);

    static readonly TimeSpan GraceDefault = TimeSpan.FromSeconds(30);

    public const string Slug = "pod";

    readonly ServerStopCheck _server = new(lookup, time);

    public string Name => Slug;

    public FenceEffect Effect => FenceEffect.RestartsServer;

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        CancellationToken cancellation
    ) => await _server.ConfirmAsync(await CheckReadinessAsync(loser, cancellation), loser, cancellation);

    public async ValueTask<ActionAvailability> CheckReadinessAsync(RepairTarget member, CancellationToken cancellation)
    {
        if (lookup.FindPod(member) is not { } pod)
            return ActionAvailability.NotApplicable;
        if (lookup.Kubernetes is not { } connection)
            return new ActionAvailability.Impossible(
                "The Kubernetes API cannot be reached.",
                "See the log of Primacy."
            );
        try
        {
            var api = new PodClient(connection, pod);
            if (DescribeDeletion(member, pod, await api.FindAsync(cancellation)) is not { } availability)
                return new ActionAvailability.Impossible(
                    $"The pod {pod} at {member.Host} no longer exists.",
                    CheckCluster
                );
            if (!await api.MayDeleteAsync(cancellation))
                return new ActionAvailability.Impossible(
                    $"The service account is not allowed to delete the pod {pod}.",
                    Remedy
                );
            return availability;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && IsExpected(fault))
        {
            return new ActionAvailability.Impossible(
                $"The request to the Kubernetes API failed: {fault.Message}.",
                Remedy
            );
        }
    }

    public async Task<FenceResult> FenceAsync(FenceRequest request, CancellationToken cancellation)
    {
        var loser = request.Loser;
        if (lookup.FindPod(loser) is not { } pod)
            return new FenceResult.Refused($"No pod was discovered for {loser.Instance}.");
        if (lookup.Kubernetes is not { } connection)
            return new FenceResult.Refused("The Kubernetes API cannot be reached.");
        var settings = lookup.FindConnection(loser);
        var isRequested = false;
        try
        {
            var api = new PodClient(connection, pod);
            var found = await api.FindAsync(cancellation);
            if (DescribeDeletion(loser, pod, found) != request.Approved)
                return new FenceResult.Refused($"The approved plan is out of date: the pod {pod} {Describe(found)}.");
            List<(PodName Name, string Uid)> companions = [];
            foreach (var member in request.Companions)
            {
                var name = pod with { Name = member.Instance.Name };
                var other = await new PodClient(connection, name).FindAsync(cancellation);
                if (DescribeDeletion(member, name, other) is null || other!.Metadata.OwnerReferences is null)
                    return new FenceResult.Refused($"The pod {name} cannot be replaced with it: it {Describe(other)}.");
                companions.Add((name, other.Metadata.Uid!));
            }
            if (await _server.FindObstacleAsync(request, settings, cancellation) is { } obstacle)
                return obstacle;
            isRequested = true;
            // The loser is last, because a standby that outlived it would promote itself.
            List<PodName> deleted = [];
            foreach (var (name, uid) in companions.Append((pod, found!.Metadata.Uid!)))
            {
                if (await RequestDeletionAsync(new(connection, name), uid, cancellation) is { } rejection)
                    return deleted.Count == 0
                        ? new FenceResult.Refused(rejection)
                        : new FenceResult.Unknown($"{rejection} Already deleted: {string.Join(", ", deleted)}.");
                if (name != pod && !await IsEndingAsync(new(connection, name), uid, cancellation))
                    return new FenceResult.Unknown(
                        $"The deletion of the pod {name} is not confirmed, so {pod} was not deleted."
                    );
                deleted.Add(name);
            }
            var result = await VerifyStoppedAsync(loser, settings, pod, api, found, cancellation);
            return result is FenceResult.Fenced fenced && companions.Count > 0
                ? fenced with
                {
                    Evidence = $"{fenced.Evidence} Deleted with it: {string.Join(", ", deleted[..^1])}.",
                }
                : result;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && IsExpected(fault))
        {
            return new FenceResult.Unknown($"Nothing was done. The Kubernetes API does not respond: {fault.Message}.");
        }
        catch (Exception fault) when (isRequested && IsExpected(fault))
        {
            return new FenceResult.Unknown(
                $"The deletion of the pod {pod} was requested, but waiting for its end was cancelled."
            );
        }
    }

    /// <summary>
    /// Requests the deletion. Returns why it was refused, as a sentence, and null if it is in progress. If the response
    /// is lost, the state of the pod shows the result.
    /// </summary>
    static async Task<string?> RequestDeletionAsync(PodClient api, string uid, CancellationToken cancellation)
    {
        try
        {
            return await api.DeleteAsync(uid, cancellation);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && IsExpected(fault))
        {
            return null;
        }
    }

    static async Task<bool> IsEndingAsync(PodClient api, string uid, CancellationToken cancellation)
    {
        try
        {
            return await api.FindAsync(cancellation) is not { Metadata: { DeletionTimestamp: null } found }
                || found.Uid != uid;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && IsExpected(fault))
        {
            return false;
        }
    }

    /// <summary>
    /// Waits for the end of the pod, and checks that its server has stopped: after a forced deletion the pod is gone
    /// from the API, but may still run on a node that is cut off.
    /// </summary>
    async Task<FenceResult> VerifyStoppedAsync(
        RepairTarget loser,
        ConnectionSettings? settings,
        PodName pod,
        PodClient api,
        PodResource deleted,
        CancellationToken cancellation
    )
    {
        if (await WaitForDeletionAsync(pod, api, deleted, cancellation) is { } state)
            return new FenceResult.Unknown(state);
        // Checks the address in the plan, since discovery may already have found the next pod.
        var check = await _server.CheckAsync(loser, settings, cancellation);
        if (check is ServerCheck.Match)
            return new FenceResult.Unknown($"The pod {pod} is gone, but its server still answers at {loser.Host}.");
        var which = check is ServerCheck.Mismatch ? "another" : "no";
        return new FenceResult.Fenced(
            $"The pod {pod} with UID {deleted.Metadata.Uid} is gone, and {which} server answers at {loser.Host}."
        );
    }

    /// <summary>
    /// Waits until the pod is gone; returns null then, and otherwise its last known state as a sentence. The pod also
    /// ends while the API server does not respond, and its WAL is recorded for as long as this method waits.
    /// </summary>
    async Task<string?> WaitForDeletionAsync(
        PodName pod,
        PodClient api,
        PodResource deleted,
        CancellationToken cancellation
    )
    {
        var deadline = Slack + GracePeriodOf(deleted);
        var startTimestamp = time.GetTimestamp();
        while (true)
        {
            var unavailable = "";
            try
            {
                if (
                    await api.FindAsync(cancellation) is not { } current
                    || current.Metadata.Uid != deleted.Metadata.Uid
                )
                    return null;
                if (current.Metadata.DeletionTimestamp is null)
                    return $"The deletion of the pod {pod} was requested, but the pod is not terminating.";
            }
            catch (Exception fault) when (!cancellation.IsCancellationRequested && IsExpected(fault))
            {
                unavailable = $"The Kubernetes API does not respond: {fault.Message}.";
            }
            if (time.GetElapsedTime(startTimestamp) > deadline)
                return unavailable.Length > 0
                    ? $"The deletion of the pod {pod} was requested, but its state is unknown. {unavailable}"
                    : $"The pod {pod} is still terminating after {deadline.TotalSeconds:0} s. If its node is cut off, "
                        + "the server may still be running: do not force the deletion before the node is down.";
            await Task.Delay(Pause, time, cancellation);
        }
    }

    static TimeSpan GracePeriodOf(PodResource pod) =>
        pod.Spec.TerminationGracePeriodSeconds is { } seconds ? TimeSpan.FromSeconds(seconds) : GraceDefault;

    /// <summary>Describes the deletion of a pod; null if the pod does not exist or has another address.</summary>
    static ActionAvailability.Possible? DescribeDeletion(RepairTarget loser, PodName pod, PodResource? found) =>
        found is { Status: { } status }
        && (status.PodIP == loser.Host || status.PodIPs?.Any(address => address.Ip == loser.Host) is true)
            ? new ActionAvailability.Possible(
                found.Metadata.OwnerReferences is null
                    ? $"Deletes the pod {pod}. It has no controller, so nothing creates it again."
                    : $"Deletes the pod {pod}. Its controller creates it again, with the same volume if it has a persistent one.",
                $"The pod {pod} at {loser.Host} has the UID {found.Metadata.Uid}."
            )
            : null;

    static string Describe(PodResource? found) =>
        found is { Metadata.Uid: var uid, Status.PodIP: var ip }
            ? $"has the UID {uid} and {(ip is null ? "no address" : $"the address {ip}")}"
            : "does not exist";

    public static bool IsExpected(Exception fault) =>
        ApiServerFaults.Include(fault)
        || fault is ApiStatusException or TimeoutException or OperationCanceledException or ObjectDisposedException;
}
