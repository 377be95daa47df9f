using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Leadership;

/// <summary>
/// Reads and writes the Lease through the Kubernetes API. See https://kubernetes.io/docs/concepts/architecture/leases/.
/// </summary>
internal sealed class LeaseStore(KubernetesConnection connection, string name, string ns, TimeSpan timeout)
{
    const string LogKey = "primacy/told";
    const string HeartbeatsKey = "primacy/replicas";
    const string MutesKey = "primacy/muted";
    const string LossesKey = "primacy/losses";
    const string UnreachableKey = "primacy/unreachable";

    LeaseResource? _last;

    string Leases => $"apis/coordination.k8s.io/v1/namespaces/{ns}/leases";

    /// <summary>Reads the Lease; returns null if it does not exist.</summary>
    /// <exception cref="LeaseException">The API server is unreachable or rejects the request.</exception>
    public async Task<LeaseRecord?> ReadAsync(CancellationToken cancellation)
    {
        try
        {
            _last = await SendAsync(HttpMethod.Get, $"{Leases}/{name}", null, cancellation);
            return ToRecord(_last);
        }
        catch (ApiStatusException exception) when (exception.Status is HttpStatusCode.NotFound)
        {
            _last = null;
            return null;
        }
        catch (ApiStatusException exception)
        {
            throw Rejected("read", exception);
        }
    }

    /// <summary>
    /// Replaces the version that was last read; returns null if another replica has changed it in between.
    /// </summary>
    /// <exception cref="LeaseException">The API server is unreachable or rejects the request.</exception>
    public async Task<LeaseRecord?> WriteAsync(LeaseRecord record, CancellationToken cancellation)
    {
        var lease = ToLease(record);
        try
        {
            _last = _last is null
                ? await SendAsync(HttpMethod.Post, Leases, lease, cancellation)
                : await SendAsync(HttpMethod.Put, $"{Leases}/{name}", lease, cancellation);
            return ToRecord(_last);
        }
        catch (ApiStatusException exception) when (exception.Status is HttpStatusCode.Conflict)
        {
            return null;
        }
        catch (ApiStatusException exception)
        {
            throw Rejected(_last is null ? "create" : "update", exception);
        }
    }

    async Task<LeaseResource> SendAsync(
        HttpMethod method,
        string path,
        LeaseResource? lease,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(timeout, TimeProvider.System, cancellation);
        try
        {
            var body = lease is null ? null : JsonSerializer.SerializeToNode(lease, Resources.Default.LeaseResource);
            var response = await connection.SendAsync(method, path, body, deadline.Token);
            return response.Deserialize(Resources.Default.LeaseResource)!;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new LeaseException($"{connection.Server} did not respond within {timeout.TotalSeconds:0.#} s");
        }
        catch (Exception exception) when (ApiServerFaults.Include(exception))
        {
            throw new LeaseException($"{connection.Server} cannot be reached: {exception.Message}", exception);
        }
    }

    LeaseException Rejected(string verb, ApiStatusException exception) =>
        new(
            $"{connection.Server} rejected the request to {verb} the lease {ns}/{name} ({(int)exception.Status}): "
                + (
                    exception.Status is HttpStatusCode.Unauthorized
                        ? "the token or certificate is invalid"
                        : "the service account needs permission to get, create and update it"
                ),
            exception
        );

    LeaseResource ToLease(LeaseRecord record) =>
        new()
        {
            ApiVersion = "coordination.k8s.io/v1",
            Kind = "Lease",
            Metadata = new ResourceMetadata
            {
                Name = name,
                Namespace = ns,
                Labels = _last?.Metadata.Labels,
                OwnerReferences = _last?.Metadata.OwnerReferences,
                ResourceVersion = record.Version,
                Annotations = Annotations(record),
            },
            Spec = new LeaseSpec
            {
                HolderIdentity = record.Holder,
                LeaseDurationSeconds = (int)Math.Ceiling(record.Duration.TotalSeconds),
                AcquireTime = record.AcquiredAt,
                RenewTime = record.RenewedAt,
                LeaseTransitions = record.Transitions,
            },
        };

    Dictionary<string, string> Annotations(LeaseRecord record)
    {
        var all = new Dictionary<string, string>(_last?.Metadata.Annotations ?? new Dictionary<string, string>())
        {
            [LogKey] = NotificationLogJson.Write(record.Notifications),
            [HeartbeatsKey] = ReplicaRegistryJson.Write(record.Replicas),
            [UnreachableKey] = string.Join('\n', record.UnreachableClusters),
        };
        if (record.SharedState is { } shared)
            all[MutesKey] = shared;
        if (record.Losses is { } losses)
            all[LossesKey] = losses;
        return all;
    }

    static LeaseRecord ToRecord(LeaseResource lease) =>
        new()
        {
            Holder = lease.Spec?.HolderIdentity ?? "",
            Duration = TimeSpan.FromSeconds(
                lease.Spec?.LeaseDurationSeconds ?? LeadershipOptions.DurationDefault.TotalSeconds
            ),
            RenewedAt = lease.Spec?.RenewTime,
            AcquiredAt = lease.Spec?.AcquireTime,
            Transitions = lease.Spec?.LeaseTransitions ?? 0,
            Notifications = NotificationLogJson.Read(GetAnnotation(lease, LogKey)),
            Replicas = ReplicaRegistryJson.Read(GetAnnotation(lease, HeartbeatsKey)),
            UnreachableClusters =
            [
                .. (GetAnnotation(lease, UnreachableKey) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries),
            ],
            SharedState = GetAnnotation(lease, MutesKey),
            Losses = GetAnnotation(lease, LossesKey),
            Version = lease.Metadata.ResourceVersion,
        };

    static string? GetAnnotation(LeaseResource lease, string key) =>
        lease.Metadata.Annotations?.TryGetValue(key, out var text) is true ? text : null;
}

/// <summary>The Lease that the replicas share.</summary>
internal sealed record LeadershipOptions
{
    public static TimeSpan DurationDefault { get; } = TimeSpan.FromSeconds(15);

    /// <summary>The name of the Lease.</summary>
    public string Lease { get; init; } = "primacy";

    /// <summary>The namespace of the Lease; null for that of the own pod.</summary>
    public string? Namespace { get; init; }

    /// <summary>The time without a renewal after which another replica takes over.</summary>
    public TimeSpan Duration { get; init; } = DurationDefault;

    /// <summary>The number of replicas that probe a healthy cluster at its own interval; null for all.</summary>
    public int? ReplicasPerCluster { get; init; }

    /// <summary>
    /// The interval at which the other replicas probe it. The default is short enough for a promotion to count as
    /// observed, which makes the fork exact without reading WAL.
    /// </summary>
    public TimeSpan BackupInterval { get; init; } = TimeSpan.FromSeconds(2);
}

/// <summary>The Lease cannot be read or written. The message contains the reason.</summary>
internal sealed class LeaseException(string message, Exception? inner = null) : Exception(message, inner);

internal sealed record LeaseRecord
{
    /// <summary>The identity of the holder; empty after a release.</summary>
    public string Holder { get; init; } = "";

    public TimeSpan Duration { get; init; } = LeadershipOptions.DurationDefault;

    /// <summary>Set by the holder's clock; other replicas only check whether it changes.</summary>
    public DateTime? RenewedAt { get; init; }

    public DateTime? AcquiredAt { get; init; }

    /// <summary>The number of times the holder has changed.</summary>
    public int Transitions { get; init; }

    public NotificationLog Notifications { get; init; } = NotificationLog.Empty;

    /// <summary>The heartbeat counter of each replica.</summary>
    public ImmutableSortedDictionary<string, long> Replicas { get; init; } = ReplicaRegistry.Empty.Heartbeats;

    /// <summary>The clusters with a member that did not answer the holder at its last renewal.</summary>
    public EquatableArray<string> UnreachableClusters { get; init; }

    /// <summary>Further shared state, as written by <see cref="ISharedState"/>; null if there is none.</summary>
    public string? SharedState { get; init; }

    /// <summary>The losses of all replicas; null if there were none.</summary>
    public string? Losses { get; init; }

    /// <summary>The resource version, which makes updates conditional.</summary>
    public string? Version { get; init; }

    /// <summary>
    /// Returns true if the lease was not renewed in between. Other changes to the Lease do not count.
    /// </summary>
    public bool IsSameRenewal(LeaseRecord other) =>
        Holder == other.Holder && RenewedAt == other.RenewedAt && Transitions == other.Transitions;
}
