using System.Net;
using System.Text.Json.Nodes;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Has CloudNativePG stop a server while its pod stays. The data stays only until the container restarts: a former
/// primary is rewound at its start, before the annotation is read. See
/// https://cloudnative-pg.io/documentation/current/fencing/.
/// </summary>
internal sealed class CloudNativePgFence(ServerLookup lookup, TimeProvider time) : IFence
{
    public const string Slug = "cloudnative-pg";

    static readonly TimeSpan StopTimeout = TimeSpan.FromMinutes(5);

    public string Name => Slug;

    public FenceEffect Effect => FenceEffect.EndsServer;

    public async ValueTask<ActionAvailability> CheckReadinessAsync(
        RepairTarget member,
        CancellationToken cancellation
    ) =>
        await CloudNativePgInstance.FindAsync(lookup, member, cancellation) is not { } instance
            ? ActionAvailability.NotApplicable
        : await instance.MayChangeAsync(cancellation) ? Describe(instance)
        : new ActionAvailability.Impossible(
            $"The service account is not allowed to annotate the Cluster {instance.Cluster}.",
            "Grant get and patch on clusters in its namespace: the chart does with repair.cloudNativePg=true."
        );

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        CancellationToken cancellation
    )
    {
        var action = await CheckReadinessAsync(loser, cancellation);
        return await new ServerStopCheck(loser, lookup, time).ConfirmAsync(action, cancellation);
    }

    public async Task<FenceResult> FenceAsync(FenceRequest request, CancellationToken cancellation)
    {
        var (loser, server) = (request.Loser, new ServerStopCheck(request.Loser, lookup, time));
        var instance = await CloudNativePgInstance.FindAsync(lookup, loser, cancellation);
        if (instance is null || Describe(instance) != request.Approved)
            return new FenceResult.Refused(
                $"The approved plan is out of date: the pod of {loser.Instance} has changed."
            );
        if (await server.FindObstacleAsync(request, cancellation) is { } obstacle)
            return obstacle;
        if (await instance.SetFencedAsync(true, cancellation) is { } refusal)
            return new FenceResult.Refused(refusal);
        var warning =
            "To keep its data, take a snapshot of its volumes now. It is rewound when its container restarts, and after: "
            + $"kubectl cnpg fencing off -n {instance.Pod.Namespace} {instance.Cluster} {instance.Pod.Name}";
        // The annotation has no effect on a pod that is cut off from the API server, so silence proves nothing.
        return await server.WaitForEndAsync(StopTimeout, mayBeSilent: false, cancellation)
            ? new FenceResult.Fenced($"{loser.Instance} is fenced, and its server has ended. {warning}")
            : new FenceResult.Unknown(
                $"{loser.Instance} is annotated as fenced, but its server has not ended. {warning}"
            );
    }

    static ActionAvailability.Possible Describe(CloudNativePgInstance instance) =>
        new(
            $"Adds {instance.Pod.Name} to {instance.Annotation} of the Cluster {instance.Cluster}. The pod stays, "
                + "and its data until the container restarts or the fence is lifted.",
            $"The pod {instance.Pod} has the UID {instance.Uid}."
        );
}

/// <summary>
/// A pod of CloudNativePG or of EDB's variant, and its entry in the fencing annotation of its Cluster.
/// </summary>
internal sealed record CloudNativePgInstance(
    KubernetesConnection Connection,
    PodName Pod,
    string Uid,
    string Prefix,
    string Cluster
)
{
    const string Resource = "clusters";

    const int AttemptsMax = 5;

    static readonly string[] Prefixes = ["cnpg.io", "k8s.enterprisedb.io"];

    public string Annotation => $"{Prefix}/fencedInstances";

    public PodClient Api => new(Connection, Pod);

    string Path => $"apis/{Group}/v1/namespaces/{Pod.Namespace}/{Resource}/{Cluster}";

    string Group => $"postgresql.{Prefix}";

    /// <summary>Returns null if there is no such pod, or if it belongs to another operator.</summary>
    public static async Task<CloudNativePgInstance?> FindAsync(
        ServerLookup lookup,
        RepairTarget server,
        CancellationToken cancellation
    )
    {
        if (lookup.Kubernetes is not { } connection || lookup.FindPod(server) is not { } pod)
            return null;
        if (await new PodClient(connection, pod).FindAsync(cancellation) is not { Metadata.Labels: { } labels } found)
            return null;
        var prefix = Array.Find(Prefixes, one => labels.ContainsKey($"{one}/cluster"));
        return prefix is null ? null : new(connection, pod, found.Metadata.Uid!, prefix, labels[$"{prefix}/cluster"]);
    }

    public Task<bool> MayChangeAsync(CancellationToken cancellation) =>
        Api.MayAsync("patch", Group, Resource, Cluster, cancellation);

    /// <summary>Adds or removes the entry and leaves the others. Returns why nothing was changed, or null.</summary>
    public async Task<string?> SetFencedAsync(bool isFenced, CancellationToken cancellation)
    {
        for (var attempt = 1; ; attempt++)
        {
            var cluster = await Api.SendAsync(HttpMethod.Get, Path, null, cancellation);
            // The operator does not fail over from a fenced primary, and would start this server as a primary again.
            if ((string?)cluster["status"]?["targetPrimary"] == Pod.Name)
                return $"The operator wants {Pod.Name} to be the primary.";
            var metadata = cluster["metadata"]!;
            var fenced = JsonNode.Parse((string?)metadata["annotations"]?[Annotation] ?? "[]")!.AsArray();
            if (fenced.Any(name => (string?)name == "*"))
                return $"The whole Cluster {Cluster} is fenced.";
            fenced.RemoveAll(name => (string?)name == Pod.Name);
            if (isFenced)
                fenced.Add((JsonNode)Pod.Name);
            var changes = new JsonObject
            {
                ["resourceVersion"] = (string?)metadata["resourceVersion"],
                ["annotations"] = new JsonObject { [Annotation] = fenced.Count > 0 ? fenced.ToJsonString() : null },
            };
            try
            {
                await Api.SendAsync(HttpMethod.Patch, Path, new JsonObject { ["metadata"] = changes }, cancellation);
                return null;
            }
            catch (ApiStatusException changed) when (changed.Status is HttpStatusCode.Conflict && attempt < AttemptsMax)
            {
                // The operator updates the status often during a failover.
            }
        }
    }
}
