using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Primacy.Incidents;

namespace Primacy.Kubernetes.Leadership;

/// <summary>
/// Runs the leader election: acquires the Lease when it is free, renews it, and synchronizes the notification log in
/// it. Only one request is active at a time. <see cref="IsLeader"/> and <see cref="Status"/> are computed from the
/// clock, so they are correct even if this loop is delayed.
/// </summary>
internal sealed partial class LeaderElector(
    LeaseStore store,
    LeaseState start,
    NotificationLogCache notifications,
    TimeProvider time,
    ILogger<LeaderElector> logger
)
{
    const int AttemptsMax = 5;

    /// <summary>Annotations are limited in size. For further clusters, the leader keeps its head start.</summary>
    const int UnreachableClustersMax = 100;

    static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    readonly long _origin = time.GetTimestamp();
    readonly ConcurrentQueue<DeliveryClaim> _requests = new();
    readonly ChangeSignal _wake = new();
    LeaseState _lease = start;
    ClusterAssignment _assignment = new([], null);
    string? _error;

    ReplicaStatus _lastStatus = new(LeadershipRole.Unknown, "", false);

    /// <summary>
    /// Raised if the leader may have changed, if the API server was lost or is back, or if another replica has recorded
    /// a notification.
    /// </summary>
    public event Action? Changed;

    /// <summary>Decides on a request with the latest state of the Lease, and records it if granted.</summary>
    public Func<DeliveryClaim, ReplicaStatus, bool> Grant { get; set; } = (_, _) => true;

    /// <summary>Further state that the replicas share; null if there is none.</summary>
    public ISharedState? SharedState { get; set; }

    /// <summary>The losses that the replicas share; null if they do not.</summary>
    public ISharedState? Losses { get; init; }

    /// <inheritdoc cref="LeadershipOptions.ReplicasPerCluster"/>
    public int? ReplicasPerCluster { get; init; }

    /// <summary>Returns the clusters with a member that does not answer this replica.</summary>
    public Func<IEnumerable<string>> FindUnreachableClusters { get; init; } = () => [];

    public ReplicaStatus Status => Volatile.Read(ref _lease).GetStatus(Now);

    public bool IsLeader => Volatile.Read(ref _lease).IsLeader(Now);

    /// <summary>The reason why the Lease cannot be read or written; null while it can.</summary>
    public string? Error => Volatile.Read(ref _error);

    public int Transitions => Volatile.Read(ref _lease).Lease?.Transitions ?? 0;

    ReplicaStatus Leading => new(LeadershipRole.Leader, _lease.Identity, true, Rank: 0);

    TimeSpan Now => time.GetElapsedTime(_origin);

    /// <summary>Returns true if this replica probes the cluster at its own interval even while it is healthy.</summary>
    public bool IsAssigned(string cluster) => Volatile.Read(ref _assignment).IsAssigned(_lease.Identity, cluster);

    /// <summary>Returns true if the leader probes the cluster less often than others, or misses a member.</summary>
    public bool IsLeaderLate(string cluster) =>
        Volatile.Read(ref _lease).Lease is { } lease
        && (
            lease.UnreachableClusters.Contains(cluster)
            || !Volatile.Read(ref _assignment).IsAssigned(lease.Holder, cluster)
        );

    /// <inheritdoc cref="LeaseState.FindOtherHolder"/>
    public string? FindOtherLeader(DateTimeOffset at) => Volatile.Read(ref _lease).FindOtherHolder(at);

    public void Wake() => _wake.Set();

    public void Submit(DeliveryClaim request)
    {
        _requests.Enqueue(request);
        Wake();
    }

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await TryStepAsync(stop);
            await IdleAsync(stop);
        }
    }

    /// <summary>
    /// Releases the Lease and removes this replica's heartbeat, so that others take over the leadership and its
    /// clusters at once. Leadership ends before the request is sent, because its response may be lost.
    /// </summary>
    public async Task ReleaseAsync(CancellationToken cancellation)
    {
        Volatile.Write(ref _lease, _lease.Resigned());
        string? error = null;
        for (var attempt = 0; attempt < AttemptsMax && !cancellation.IsCancellationRequested; attempt++)
        {
            try
            {
                if (await TryReleaseAsync(cancellation))
                    return;
            }
            catch (Exception e) when (e is LeaseException or OperationCanceledException)
            {
                error = e.Message;
            }
        }
        LogUnreachable(error ?? "it was changed concurrently on each attempt");
    }

    /// <summary>
    /// Returns true once the Lease no longer names this replica; false if a concurrent update requires another attempt.
    /// </summary>
    async Task<bool> TryReleaseAsync(CancellationToken cancellation)
    {
        if (_lease.Lease is null || await ReadAsync(cancellation) is not { } seen)
            return true;
        var isHolder = seen.Holder == _lease.Identity;
        var released = seen with
        {
            Holder = isHolder ? "" : seen.Holder,
            Replicas = seen.Replicas.Remove(_lease.Identity),
            Notifications = notifications.Merge(time.GetUtcNow()),
            SharedState = GetSharedState(seen),
            Losses = Losses?.Wanted() ?? seen.Losses,
        };
        if (!await WriteAsync(released, isRenewal: false, cancellation))
            return false;
        if (isHolder)
            LogReleased();
        return true;
    }

    async Task TryStepAsync(CancellationToken stop)
    {
        try
        {
            for (var attempt = 0; attempt < AttemptsMax && !await StepAsync(stop); attempt++) { }
            if (_error is not null)
                LogReachable();
            Volatile.Write(ref _error, null);
        }
        catch (LeaseException error)
        {
            if (_error is null)
                LogUnreachable(error.Message);
            Volatile.Write(ref _error, error.Message);
            Volatile.Write(ref _lease, _lease.Disconnected(Now));
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested) { }
        UpdateAssignment();
        RaiseChanged(hasNewEntries: false);
    }

    void UpdateAssignment()
    {
        var replicas = _lease.FindEstablishedReplicas(Now);
        if (ReplicasPerCluster is null || replicas == _assignment.Replicas)
            return;
        Volatile.Write(ref _assignment, new ClusterAssignment(replicas, ReplicasPerCluster));
        LogSharing(replicas);
    }

    /// <summary>
    /// Reads the Lease, decides and writes it. Returns false if a concurrent update requires another attempt.
    /// </summary>
    async Task<bool> StepAsync(CancellationToken stop)
    {
        var seen = await ReadAsync(stop);
        var now = Now;
        // The Lease was deleted. Its last holder creates it again; others wait until that lease would have expired.
        if (seen is null && _lease.Lease is { } && !_lease.MayAcquire(now))
            return true;
        var isRenewal = seen is null || _lease.ShouldRenew(now);
        var granted = GrantRequests(isRenewal ? Leading : Status);
        var log = notifications.Merge(time.GetUtcNow());
        var record = (seen ?? new LeaseRecord()) with
        {
            Notifications = log,
            SharedState = GetSharedState(seen),
            Losses = Losses?.Wanted() ?? seen?.Losses,
        };
        var isHeartbeat = _lease.IsHeartbeatDue(now);
        if (isHeartbeat)
            record = _lease.WithHeartbeat(record, now);
        if (isRenewal)
            record = Renew(record);
        var isUnchanged =
            !isRenewal
            && !isHeartbeat
            && log == seen!.Notifications
            && record.SharedState == seen.SharedState
            && record.Losses == seen.Losses;
        // After a concurrent update or an error, the requests are decided again.
        foreach (var request in granted)
            _requests.Enqueue(request);
        if (!isUnchanged && !await WriteAsync(record, isRenewal, stop))
            return false;
        foreach (var request in granted)
            request.Complete(true);
        return true;
    }

    DeliveryClaim[] GrantRequests(ReplicaStatus status)
    {
        DeliveryClaim[] requests = [.. TakeRequests()];
        DeliveryClaim[] granted = [.. requests.Where(request => Grant(request, status))];
        foreach (var request in requests.Except(granted))
            request.Complete(false);
        return granted;
    }

    IEnumerable<DeliveryClaim> TakeRequests()
    {
        while (_requests.TryDequeue(out var request))
        {
            if (!request.Result.IsCompleted)
                yield return request;
        }
    }

    async Task<LeaseRecord?> ReadAsync(CancellationToken cancellation)
    {
        var requestedAt = Now;
        var wasCurrent = _lease.GetStatus(requestedAt).Role is not LeadershipRole.Unknown;
        var record = await store.ReadAsync(cancellation);
        var known = _lease.Reconnected(Now);
        Volatile.Write(ref _lease, record is null ? known : known.Read(record, requestedAt, Now));
        if (record is not null)
        {
            SharedState?.Read(record.SharedState);
            Losses?.Read(record.Losses);
            RaiseChanged(notifications.ApplyRemote(record.Notifications, time.GetUtcNow(), wasCurrent));
        }
        return record;
    }

    string? GetSharedState(LeaseRecord? seen) => SharedState is { } shared ? shared.Wanted() : seen?.SharedState;

    async Task<bool> WriteAsync(LeaseRecord record, bool isRenewal, CancellationToken cancellation)
    {
        var requestedAt = Now;
        if (await store.WriteAsync(record, cancellation) is not { } written)
            return false;
        Volatile.Write(ref _lease, _lease.Written(written, isRenewal, requestedAt, Now));
        notifications.MarkWritten(written.Notifications);
        return true;
    }

    LeaseRecord Renew(LeaseRecord record)
    {
        var now = time.GetUtcNow().UtcDateTime;
        var isNew = record.Holder != _lease.Identity;
        return record with
        {
            Holder = _lease.Identity,
            Duration = _lease.Duration,
            RenewedAt = now,
            UnreachableClusters = [.. FindUnreachableClusters().Take(UnreachableClustersMax)],
            AcquiredAt = isNew ? now : record.AcquiredAt,
            Transitions = record.Transitions + (isNew && record.AcquiredAt is not null ? 1 : 0),
        };
    }

    /// <summary>Waits until the lease expires, the next read is due or a change must be written.</summary>
    async Task IdleAsync(CancellationToken stop)
    {
        var free = _lease.ExpiresAt - Now;
        var pause = free > TimeSpan.Zero && free < PollInterval ? free : PollInterval;
        await _wake.WaitAsync(pause, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    void RaiseChanged(bool hasNewEntries)
    {
        var (before, status) = (_lastStatus, Status);
        _lastStatus = status;
        var hasChanged = status.Role != before.Role || status.Holder != before.Holder;
        if (hasChanged)
            LogStanding(status.Role, status.Holder);
        if (hasChanged || hasNewEntries || status.IsLeaseCurrent != before.IsLeaseCurrent)
            Changed?.Invoke();
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Leadership: {Role}; the lease is held by '{Holder}'")]
    partial void LogStanding(LeadershipRole role, string holder);

    [LoggerMessage(Level = LogLevel.Information, Message = "Clusters are shared among these replicas: {Replicas}")]
    partial void LogSharing(EquatableArray<string> replicas);

    [LoggerMessage(Level = LogLevel.Information, Message = "Released the lease")]
    partial void LogReleased();

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "The lease is unavailable: {Reason}. Until it is back, any replica may notify of critical incidents"
    )]
    partial void LogUnreachable(string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "The lease is available again")]
    partial void LogReachable();
}

/// <summary>A request to send a notification, which is granted through the Lease.</summary>
internal sealed record DeliveryClaim(string Receiver, IncidentEvent Event)
{
    readonly TaskCompletionSource<bool> _result = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task<bool> Result => _result.Task;

    /// <summary>
    /// Completes the request: true if the Lease now records that this replica sends the notification, false if it must
    /// not. Returns false if the request was completed before.
    /// </summary>
    public bool Complete(bool isGranted) => _result.TrySetResult(isGranted);
}

/// <summary>
/// State that all replicas share through an annotation of the Lease. It is read and written together with the Lease.
/// Called by the leader elector only.
/// </summary>
internal interface ISharedState
{
    /// <summary>Merges the state written by other replicas; null if there is none.</summary>
    void Read(string? text);

    /// <summary>Returns the state to write; the state that was read if there is nothing to add.</summary>
    string? Wanted();
}

internal static class LeadershipMetrics
{
    public static void Observe(IMeterFactory meters, LeaderElector elector, Func<IEnumerable<string>> clusters)
    {
        var meter = meters.Create("Primacy");
        meter.CreateObservableGauge(
            "primacy_leader",
            () => elector.IsLeader ? 1L : 0,
            description: "1 if this replica is the leader, which sends the notifications."
        );
        meter.CreateObservableGauge(
            "primacy_lease_reachable",
            () => elector.Error is null ? 1L : 0,
            description: "0 while the lease cannot be read or written; replicas may then send duplicate notifications."
        );
        meter.CreateObservableGauge(
            "primacy_assigned_clusters",
            () => clusters().LongCount(elector.IsAssigned),
            description: "Number of clusters that this replica probes at their own interval while they are healthy."
        );
    }
}
