using System.Net;
using System.Text.Json;

namespace Primacy.Kubernetes.Api;

/// <summary>
/// Lists a resource collection and then watches its changes. See
/// https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes.
/// </summary>
/// <remarks>
/// The official client has no watch support in its ahead-of-time package, so this class reads the event stream itself.
/// </remarks>
internal sealed partial class ResourceWatch(
    KubernetesConnection connection,
    ResourceCollection collection,
    ObjectReader reader,
    ObjectCache cache,
    TimeProvider time,
    ILogger<ResourceWatch> logger
)
{
    const int PageLength = 500;

    /// <summary>
    /// The minimum duration of a watch request. It is extended by up to half, which spreads reconnections.
    /// </summary>
    static readonly TimeSpan WatchDurationMin = TimeSpan.FromMinutes(5);

    readonly Backoff _reconnectDelay = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(5));

    /// <summary>Delays repeated lists if the resource version expires again right away.</summary>
    readonly Backoff _relistDelay = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(5));

    /// <summary>
    /// Access may be granted or the kind installed soon, and a starting API server rejects requests until it has loaded
    /// its RBAC rules.
    /// </summary>
    readonly Backoff _accessDelay = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(5));

    string? _version;
    bool _isDisconnected;
    bool _isAccessDenied;

    /// <summary>Runs until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var delay = await ListAndWatchAsync(cancellation);
            cache.SetCurrent(isCurrent: false);
            await Task.Delay(delay, time, cancellation);
        }
    }

    /// <summary>
    /// Lists the objects if necessary, then watches until the stream ends. Returns the delay before the next attempt.
    /// </summary>
    async Task<TimeSpan> ListAndWatchAsync(CancellationToken cancellation)
    {
        try
        {
            _version ??= await ListAsync(cancellation);
            await WatchAsync(cancellation);
            return _reconnectDelay.Next();
        }
        catch (ResourceVersionExpiredException)
        {
            // Events since the last known version are lost, so the collection must be listed again.
            _version = null;
            return _relistDelay.Next();
        }
        catch (HttpRequestException e) when (IsAccessDenied(e.StatusCode))
        {
            // Few Kubernetes clusters have these operators.
            var isUsual =
                e.StatusCode is HttpStatusCode.NotFound
                && collection.Kind is ObjectKind.CnpgCluster or ObjectKind.EdbCluster;
            if (!_isAccessDenied && !isUsual)
                LogAccessDenied(collection.ToString(), Describe(e.StatusCode));
            _isAccessDenied = true;
            cache.DenyAccess();
            _version = null;
            return _accessDelay.Next();
        }
        catch (Exception e) when (IsConnectionFailure(e, cancellation))
        {
            if (!_isDisconnected)
                LogDisconnected(collection.ToString(), e.Message);
            _isDisconnected = true;
            return _reconnectDelay.Next();
        }
    }

    async Task<string> ListAsync(CancellationToken cancellation)
    {
        var objects = new List<KubernetesObject>();
        for (string? next = null; ; )
        {
            var query = $"limit={PageLength}{(next is null ? "" : $"&continue={Uri.EscapeDataString(next)}")}";
            using var response = await connection.GetAsync(collection.Path(query), cancellation);
            ThrowIfFailed(response);
            await using var body = await response.Content.ReadAsStreamAsync(cancellation);
            var page = await JsonSerializer.DeserializeAsync(body, KubernetesJson.Default.RawObjectList, cancellation);
            objects.AddRange((page?.Items ?? []).Select(Read).OfType<KubernetesObject>());
            next = page?.Metadata?.Continue;
            if (!string.IsNullOrEmpty(next))
                continue;
            MarkConnected();
            cache.Replace(objects);
            return page?.Metadata?.ResourceVersion ?? throw new JsonException("a list without a resource version");
        }
    }

    async Task WatchAsync(CancellationToken cancellation)
    {
        var seconds = (int)(WatchDurationMin * (1 + Random.Shared.NextDouble() / 2)).TotalSeconds;
        var query = $"watch=true&allowWatchBookmarks=true&resourceVersion={_version}&timeoutSeconds={seconds}";
        using var response = await connection.GetAsync(collection.Path(query), cancellation);
        ThrowIfFailed(response);
        MarkConnected();
        cache.SetCurrent(isCurrent: true);
        await using var body = await response.Content.ReadAsStreamAsync(cancellation);
        using var lines = new StreamReader(body);
        while (await lines.ReadLineAsync(cancellation) is { } line)
        {
            Apply(JsonSerializer.Deserialize(line, KubernetesJson.Default.RawWatchEvent));
            _relistDelay.Reset();
            _reconnectDelay.Reset();
        }
    }

    void Apply(RawWatchEvent? watchEvent)
    {
        if (watchEvent is not { Object.ValueKind: JsonValueKind.Object })
            throw new JsonException("a watch event without an object");
        if (watchEvent.Type == "ERROR")
            throw ToException(watchEvent.Object.Deserialize(KubernetesJson.Default.RawWatchError));
        var raw = watchEvent.Object.Deserialize(KubernetesJson.Default.RawObject)!;
        if (watchEvent.Type is "DELETED" && raw.Metadata is { Namespace: { } ns, Name: { } name })
            cache.Remove(ns, name);
        else if (watchEvent.Type is "ADDED" or "MODIFIED" && Read(raw) is { } item)
            cache.Put(item);
        _version = raw.Metadata?.ResourceVersion ?? _version;
    }

    static Exception ToException(RawWatchError? error) =>
        error?.Code == (int)HttpStatusCode.Gone
            ? new ResourceVersionExpiredException()
            : new HttpRequestException(error?.Message ?? "the watch ended", null, (HttpStatusCode?)error?.Code);

    KubernetesObject? Read(RawObject raw) => reader.Read(collection.Kind, raw);

    void MarkConnected()
    {
        if (_isDisconnected || _isAccessDenied)
        {
            var name = collection.ToString();
            LogReconnected(name);
        }
        (_isDisconnected, _isAccessDenied) = (false, false);
        _accessDelay.Reset();
    }

    static void ThrowIfFailed(HttpResponseMessage response)
    {
        if (response.StatusCode is HttpStatusCode.Gone)
            throw new ResourceVersionExpiredException();
        response.EnsureSuccessStatusCode();
    }

    /// <summary>Status 401 is retried at once instead, because the token may just have been rotated.</summary>
    static bool IsAccessDenied(HttpStatusCode? status) => status is HttpStatusCode.Forbidden or HttpStatusCode.NotFound;

    static string Describe(HttpStatusCode? status) =>
        status is HttpStatusCode.Forbidden
            ? "the service account lacks permission to list and watch them"
            : "the API server does not know this resource type";

    static bool IsConnectionFailure(Exception e, CancellationToken cancellation) =>
        ApiServerFaults.Include(e) || (e is OperationCanceledException && !cancellation.IsCancellationRequested);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Kubernetes: cannot watch {Collection}: {Reason}")]
    partial void LogAccessDenied(string collection, string reason);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Kubernetes: lost the watch on {Collection}, keeping the last known state: {Reason}"
    )]
    partial void LogDisconnected(string collection, string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "Kubernetes: watching {Collection} again")]
    partial void LogReconnected(string collection);
}

/// <summary>
/// Exponential backoff with jitter, so that many watchers do not reconnect at the same moment after an outage of the
/// API server.
/// </summary>
internal sealed class Backoff(TimeSpan first, TimeSpan longest)
{
    TimeSpan? _delay;

    public void Reset() => _delay = null;

    /// <summary>Returns the next delay: between 50 and 100 % of a value that doubles each time.</summary>
    public TimeSpan Next()
    {
        var delay = _delay ?? first;
        _delay = delay * 2 < longest ? delay * 2 : longest;
        return delay * (0.5 + Random.Shared.NextDouble() / 2);
    }
}

/// <summary>A set of objects of one kind to list and watch.</summary>
/// <param name="Labels">A label selector; null for all objects.</param>
/// <param name="Name">The name of a single object; null for all. A role can be limited to one name.</param>
internal sealed record ResourceCollection(ObjectKind Kind, string? Namespace, string? Labels, string? Name = null)
{
    public string Path(string query)
    {
        var labels = Labels is null ? "" : $"&labelSelector={Uri.EscapeDataString(Labels)}";
        var field = Name is null ? "" : $"&fieldSelector={Uri.EscapeDataString($"metadata.name={Name}")}";
        return $"{Kind.PathIn(Namespace)}?{query}{labels}{field}";
    }

    public override string ToString() =>
        $"{Kind.Resource}{(Name is null ? "" : $" {Name}")}{(Labels is null ? "" : $" ({Labels})")}"
        + $" in {Namespace ?? "all namespaces"}";
}

/// <summary>Status 410: the API server no longer has the events since the requested resource version.</summary>
internal sealed class ResourceVersionExpiredException() : Exception("the resource version has expired");
