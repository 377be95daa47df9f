using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Primacy.Kubernetes.Api;

/// <summary>Requests about a single pod, each with a timeout.</summary>
internal sealed class PodClient(KubernetesConnection connection, PodName pod)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    string Pods => $"api/v1/namespaces/{pod.Namespace}/pods";

    /// <summary>
    /// Returns the pod from a quorum read; null if it does not exist. Uses a list request, because the role may allow
    /// listing pods but not getting a single one.
    /// </summary>
    public async Task<PodResource?> FindAsync(CancellationToken cancellation)
    {
        var list = await SendAsync(
            HttpMethod.Get,
            $"{Pods}?fieldSelector=metadata.name%3D{pod.Name}",
            null,
            cancellation
        );
        return list.Deserialize(Resources.Default.PodResourceList)!.Items.SingleOrDefault();
    }

    public async Task<bool> MayDeleteAsync(CancellationToken cancellation)
    {
        var attributes = new JsonObject
        {
            ["group"] = "",
            ["resource"] = "pods",
            ["verb"] = "delete",
            ["namespace"] = pod.Namespace,
            ["name"] = pod.Name,
        };
        var review = await SendAsync(
            HttpMethod.Post,
            "apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
            new JsonObject { ["spec"] = new JsonObject { ["resourceAttributes"] = attributes } },
            cancellation
        );
        return review["status"]?["allowed"]?.GetValueKind() is JsonValueKind.True;
    }

    /// <summary>
    /// Deletes the pod with its own grace period, provided that its UID still matches. Returns null if the deletion has
    /// started, otherwise the reason as a sentence.
    /// </summary>
    public async Task<string?> DeleteAsync(string uid, CancellationToken cancellation)
    {
        var options = new JsonObject { ["preconditions"] = new JsonObject { ["uid"] = uid } };
        try
        {
            await SendAsync(HttpMethod.Delete, $"{Pods}/{pod.Name}", options, cancellation);
            return null;
        }
        catch (ApiStatusException exception) when (DescribeRejection(exception.Status) is { } reason)
        {
            return reason;
        }
    }

    string? DescribeRejection(HttpStatusCode status) =>
        status switch
        {
            HttpStatusCode.NotFound => $"The pod {pod} no longer exists.",
            HttpStatusCode.Conflict => $"The pod {pod} has been replaced.",
            HttpStatusCode.Forbidden => $"The service account is not allowed to delete the pod {pod}.",
            _ => null,
        };

    /// <summary>Sends a request with the timeout.</summary>
    async Task<JsonObject> SendAsync(HttpMethod method, string path, JsonObject? body, CancellationToken cancellation)
    {
        using var deadline = new Deadline(Timeout, TimeProvider.System, cancellation);
        try
        {
            return await connection.SendAsync(method, path, body, deadline.Token);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new TimeoutException($"the API server did not respond within {Timeout.TotalSeconds:0} s");
        }
    }
}

internal readonly record struct PodName(string Namespace, string Name)
{
    public override string ToString() => $"{Namespace}/{Name}";
}
