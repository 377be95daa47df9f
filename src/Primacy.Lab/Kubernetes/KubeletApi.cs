using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;

namespace Primacy.Lab.Kubernetes;

/// <summary>The requests of a kubelet to the API server, which may be temporarily unavailable.</summary>
internal sealed class KubeletApi(LabApiClient client, TimeProvider time)
{
    static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    /// <summary>Binds a pod to the node, which is the task of the scheduler.</summary>
    public async Task BindAsync(LabPod pod, CancellationToken cancellation)
    {
        var binding = $$"""
            {
              "metadata": { "name": "{{pod.Metadata.Name}}", "uid": "{{pod.Metadata.Uid}}" },
              "target": { "kind": "Node", "name": "{{LabNode.Name}}" }
            }
            """;
        if (string.IsNullOrEmpty(pod.Spec.NodeName))
            await RetryAsync(HttpMethod.Post, $"{pod.Path}/binding", binding, cancellation);
    }

    /// <summary>Reports the status of a pod. Returns true when it is accepted or the pod no longer exists.</summary>
    public Task<bool> TryReportAsync(LabPod pod, PodStatus status, CancellationToken cancellation) =>
        TryAsync(HttpMethod.Patch, $"{pod.Path}/status", status.ToPatch(pod), cancellation);

    /// <summary>Deletes the pod object after its container has ended.</summary>
    public Task RemoveAsync(LabPod pod, CancellationToken cancellation)
    {
        // A new pod with the same name may already exist.
        var options = $$"""{ "gracePeriodSeconds": 0, "preconditions": { "uid": "{{pod.Metadata.Uid}}" } }""";
        return RetryAsync(HttpMethod.Delete, pod.Path, options, cancellation);
    }

    public Task<JsonNode> SecretAsync(string space, string name, CancellationToken cancellation) =>
        client.GetAsync($"api/v1/namespaces/{space}/secrets/{name}", cancellation);

    /// <summary>Returns true if an error means that the API server is unavailable or not ready.</summary>
    public static bool IsUnavailable(Exception e, CancellationToken cancellation) =>
        e switch
        {
            HttpRequestException failure => failure.StatusCode
                is null
                    or HttpStatusCode.Forbidden
                    or HttpStatusCode.TooManyRequests
                    or >= HttpStatusCode.InternalServerError,
            OperationCanceledException => !cancellation.IsCancellationRequested,
            _ => e is IOException,
        };

    async Task RetryAsync(HttpMethod method, string path, string body, CancellationToken cancellation)
    {
        while (!await TryAsync(method, path, body, cancellation))
            await Task.Delay(RetryDelay, time, cancellation);
    }

    async Task<bool> TryAsync(HttpMethod method, string path, string body, CancellationToken cancellation)
    {
        try
        {
            await client.SendAsync(method, path, body, cancellation);
            return true;
        }
        catch (HttpRequestException gone) when (gone.StatusCode is HttpStatusCode.NotFound or HttpStatusCode.Conflict)
        {
            return true;
        }
        catch (Exception e) when (IsUnavailable(e, cancellation))
        {
            return false;
        }
    }
}

internal sealed record PodStatus(string? Address, DateTimeOffset Since, int Restarts)
{
    /// <summary>Whether the container runs; otherwise it is starting.</summary>
    public bool IsRunning { get; init; }

    public bool IsReady { get; init; }

    /// <summary>
    /// Returns the merge patch. See https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/.
    /// </summary>
    public string ToPatch(LabPod pod) =>
        new JsonObject
        {
            ["status"] = new JsonObject
            {
                ["phase"] = IsRunning || Restarts > 0 ? "Running" : "Pending",
                ["podIP"] = Address,
                ["podIPs"] = Address is null ? null : new JsonArray(new JsonObject { ["ip"] = Address }),
                ["hostIP"] = "127.0.0.1",
                ["startTime"] = Time,
                ["conditions"] = new JsonArray(
                    Condition("PodScheduled", true),
                    Condition("Initialized", true),
                    Condition("ContainersReady", IsReady),
                    Condition("Ready", IsReady)
                ),
                ["containerStatuses"] = new JsonArray([.. pod.Spec.Containers.Select(Container)]),
            },
        }.ToJsonString();

    string Time => Since.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    JsonObject Condition(string type, bool holds) =>
        new JsonObject
        {
            ["type"] = type,
            ["status"] = holds ? "True" : "False",
            ["lastTransitionTime"] = Time,
        };

    JsonObject Container(LabPod.Container container) =>
        new JsonObject
        {
            ["name"] = container.Name,
            ["image"] = container.Image,
            ["imageID"] = "",
            ["ready"] = IsReady,
            ["started"] = IsRunning,
            ["restartCount"] = Restarts,
            ["state"] = IsRunning
                ? new JsonObject { ["running"] = new JsonObject { ["startedAt"] = Time } }
                : new JsonObject { ["waiting"] = new JsonObject { ["reason"] = "ContainerCreating" } },
        };
}

/// <summary>Lists and watches all pods for a node, and reconnects when the API server was unavailable.</summary>
internal sealed class PodWatch(LabApiClient client, LabNode node)
{
    static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    string? _version;

    public async Task RunAsync(CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                _version ??= await ListAsync(cancellation);
                await FollowAsync(_version, cancellation);
            }
            catch (Exception e) when (e is HttpRequestException || KubeletApi.IsUnavailable(e, cancellation))
            {
                await Task.Delay(RetryDelay, node.Time, cancellation);
            }
        }
    }

    async Task<string> ListAsync(CancellationToken cancellation)
    {
        var pods = await client.GetAsync("api/v1/pods", cancellation);
        node.Replace(LabPod.ReadList(pods));
        return (string)pods["metadata"]!["resourceVersion"]!;
    }

    async Task FollowAsync(string version, CancellationToken cancellation)
    {
        var path = $"api/v1/pods?watch=true&allowWatchBookmarks=true&resourceVersion={version}";
        using var response = await client.Http.GetAsync(path, HttpCompletionOption.ResponseHeadersRead, cancellation);
        if (response.StatusCode is HttpStatusCode.Gone)
            _version = null;
        else
            response.EnsureSuccessStatusCode();
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(cancellation));
        while (_version is not null && await lines.ReadLineAsync(cancellation) is { } line)
            Apply(JsonNode.Parse(line)!);
    }

    void Apply(JsonNode change)
    {
        var type = change["type"]!.GetValue<string>();
        if (type is "ERROR")
        {
            // Events since the last resource version may be lost, so the pods are listed again.
            _version = null;
            return;
        }
        var item = change["object"]!;
        _version = item["metadata"]!["resourceVersion"]!.GetValue<string>();
        if (type is "BOOKMARK")
            return;
        var pod = LabPod.Read(item);
        if (type is "DELETED")
            node.Remove(pod);
        else
            node.Put(pod);
    }
}
