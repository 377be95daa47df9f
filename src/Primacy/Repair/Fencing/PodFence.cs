using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Deletes the pod of a primary. Its controller creates the pod again, so this is only right where the new server will
/// follow the other primary.
/// </summary>
/// <remarks>
/// A pod that is gone from the API counts as stopped when its address is silent. If it still runs, its recording has no
/// end and the run is not verified. The server may also restart within its pod between the check and the deletion.
/// </remarks>
internal sealed class PodFence(ServerLookup lookup, TimeProvider time) : IFence
{
    const string Remedy = "Grant list and delete on pods in its namespace: the chart does with repair.enabled=true.";

    public const string Slug = RepairRunStep.PodFence;

    /// <summary>The time in which a kubelet reports the end of a container.</summary>
    static readonly TimeSpan KubeletDelay = TimeSpan.FromSeconds(10);

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    public string Name => Slug;

    public FenceEffect Effect => FenceEffect.RestartsServer;

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        CancellationToken cancellation
    )
    {
        var action = await CheckReadinessAsync(loser, cancellation);
        return await new ServerStopCheck(loser, lookup, time).ConfirmAsync(action, cancellation);
    }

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
                    ServerStopCheck.CheckCluster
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
        var server = new ServerStopCheck(loser, lookup, time);
        var isRequested = false;
        try
        {
            var found = await new PodClient(connection, pod).FindAsync(cancellation);
            if (DescribeDeletion(loser, pod, found) != request.Approved)
                return new FenceResult.Refused($"The approved plan is out of date: the pod {pod} {Describe(found)}.");
            List<PodDeletion> companions = [];
            foreach (var member in request.Companions)
            {
                var name = pod with { Name = member.Instance.Name };
                var other = await new PodClient(connection, name).FindAsync(cancellation);
                if (DescribeDeletion(member, name, other) is null || other!.Metadata.OwnerReferences is null)
                    return new FenceResult.Refused($"The pod {name} cannot be replaced with it: it {Describe(other)}.");
                if (
                    request.Silent.Contains(member.Instance)
                    && await StaysReadyAsync(new(connection, name), cancellation)
                )
                    return new FenceResult.Refused(
                        $"The pod {name} is ready, but does not respond. It may be a primary by now. "
                            + "Make its server reachable for Primacy, and request a new plan."
                    );
                companions.Add(new(connection, name, other, time));
            }
            if (await server.FindObstacleAsync(request, cancellation) is { } obstacle)
                return obstacle;
            isRequested = true;
            // The loser is last, because a standby that outlived it would promote itself.
            var own = new PodDeletion(connection, pod, found!, time);
            if (await RequestInOrderAsync([.. companions, own], pod, cancellation) is { } failure)
                return failure;
            if (await own.WaitAsync(cancellation) is { } state)
                return new FenceResult.Unknown(state);
            // After a forced deletion the pod is gone from the API, but may still run on a node that is cut off.
            var check = await server.CheckAsync(cancellation);
            if (check is ServerCheck.Match)
                return new FenceResult.Unknown(
                    $"The pod {pod} is gone, but its server still responds at {loser.Host}."
                );
            var which = check is ServerCheck.Mismatch ? "another" : "no";
            var others = companions.Count > 0 ? $" Deleted with it: {NamesOf(companions)}." : "";
            return new FenceResult.Fenced(
                $"The pod {pod} with UID {own.Uid} is gone, and {which} server responds at {loser.Host}.{others}"
            );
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

    /// <summary>A firewall refuses connections, too. Only the kubelet confirms that a container has ended.</summary>
    async Task<bool> StaysReadyAsync(PodClient pod, CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        while (IsReady(await pod.FindAsync(cancellation)))
        {
            if (time.GetElapsedTime(started) > KubeletDelay)
                return true;
            await Task.Delay(Pause, time, cancellation);
        }
        return false;

        static bool IsReady(PodResource? found) =>
            found?.Status?.Conditions?.Any(one => one is { Type: "Ready", Status: "True" }) is true;
    }

    /// <summary>Confirms each deletion before the next. Returns the result of the fence if it ends early.</summary>
    static async Task<FenceResult?> RequestInOrderAsync(PodDeletion[] all, PodName loser, CancellationToken stop)
    {
        foreach (var (done, deletion) in all.Index())
        {
            if (await deletion.RequestAsync(stop) is { } rejection)
                return done == 0
                    ? new FenceResult.Refused(rejection)
                    : new FenceResult.Unknown($"{rejection} Already deleted: {NamesOf(all[..done])}.");
            if (deletion.Pod != loser && !await deletion.HasBegunAsync(stop))
                return new FenceResult.Unknown(
                    $"The deletion of the pod {deletion.Pod} is not confirmed, so {loser} was not deleted."
                );
        }
        return null;
    }

    static string NamesOf(IEnumerable<PodDeletion> deletions) => string.Join(", ", deletions.Select(one => one.Pod));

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

/// <summary>The deletion of a pod as it was found, and not of a successor with the same name.</summary>
internal sealed class PodDeletion(KubernetesConnection connection, PodName pod, PodResource found, TimeProvider time)
{
    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    /// <summary>Time that a kubelet may need in addition to the grace period.</summary>
    static readonly TimeSpan Slack = TimeSpan.FromSeconds(30);

    const int GraceSecondsDefault = 30;

    public PodName Pod => pod;

    public string Uid => found.Metadata.Uid!;

    PodClient Api => new(connection, pod);

    /// <summary>
    /// Requests the deletion. Returns why it was refused, as a sentence, and null if it is in progress. If the response
    /// is lost, the state of the pod shows the result.
    /// </summary>
    public async Task<string?> RequestAsync(CancellationToken cancellation)
    {
        try
        {
            return await Api.DeleteAsync(Uid, cancellation);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && PodFence.IsExpected(fault))
        {
            return null;
        }
    }

    public async Task<bool> HasBegunAsync(CancellationToken cancellation)
    {
        try
        {
            return await Api.FindAsync(cancellation) is not { Metadata: { DeletionTimestamp: null } current }
                || current.Uid != Uid;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && PodFence.IsExpected(fault))
        {
            return false;
        }
    }

    /// <summary>
    /// Waits until the pod is gone; returns null then, and otherwise its last known state as a sentence. The pod also
    /// ends while the API server does not respond, and its WAL is recorded for as long as this method waits.
    /// </summary>
    public async Task<string?> WaitAsync(CancellationToken cancellation)
    {
        var deadline = Slack + TimeSpan.FromSeconds(found.Spec.TerminationGracePeriodSeconds ?? GraceSecondsDefault);
        var startTimestamp = time.GetTimestamp();
        while (true)
        {
            var unavailable = "";
            try
            {
                if (await Api.FindAsync(cancellation) is not { } current || current.Metadata.Uid != Uid)
                    return null;
                if (current.Metadata.DeletionTimestamp is null)
                    return $"The deletion of the pod {pod} was requested, but the pod is not terminating.";
            }
            catch (Exception fault) when (!cancellation.IsCancellationRequested && PodFence.IsExpected(fault))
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
}
