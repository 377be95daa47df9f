using System.Text.Json;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Presets;
using Primacy.Topology;

namespace Primacy.Kubernetes.Discovery;

/// <summary>
/// Confirms the watched holders of locks by consistent reads, for as long as a decision needs them. A healthy cluster
/// causes no request. Thread-safe.
/// </summary>
internal sealed partial class LockConfirmations(
    KubernetesConnection connection,
    ObjectReader reader,
    TimeProvider time,
    ILogger logger
)
{
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Requests are repeated with every check of the cluster, and end by not being repeated.</summary>
    static readonly TimeSpan RequestTime = TimeSpan.FromSeconds(15);

    readonly Lock _gate = new();
    readonly Dictionary<ResourceCollection, Confirmation> _requested = [];

    /// <summary>Reads a lock in the background, unless it was read a moment ago.</summary>
    /// <param name="since">The last promotion, before which no read counts.</param>
    public void Request(DatedReport watched, DateTimeOffset since, CancellationToken stop)
    {
        if (watched.Undated is not { Report.IsLock: true, Claim.Source: var source })
            return;
        var now = time.GetUtcNow();
        lock (_gate)
        {
            if (!_requested.TryGetValue(source, out var known))
                _requested[source] = known = new();
            (known.RequestedAt, known.Since) = (now, since);
            if (!known.Read.IsCompleted || (known.AskedAt >= since && (now - known.AskedAt).Duration() < Interval))
                return;
            known.AskedAt = now;
            known.Read = Task.Run(() => ReadAsync(source, watched.Cache.Preset, known, stop), stop);
        }
    }

    /// <summary>
    /// Returns a report with a quorum if a read has confirmed it, and its holder renews the lock. Until then it dates
    /// from before the promotion, so that decisions wait for it.
    /// </summary>
    public ManagerReport? Apply(DatedReport watched)
    {
        var current = watched.Current;
        if (watched.Undated is not { Report: { IsLock: true } report, Claim: { } claim })
            return current;
        lock (_gate)
        {
            // Unlike a key in etcd, an object stays when its lock expires.
            if (!_requested.TryGetValue(claim.Source, out var known) || current?.IsFresh(time.GetUtcNow()) is false)
                return current;
            return current is not null && known.Answer.Holder == claim.Holder
                ? report with
                {
                    At = known.Answer.At,
                    HasQuorum = true,
                }
                : report with
                {
                    At = known.Since.AddTicks(-1),
                };
        }
    }

    /// <summary>Forgets the locks that no decision needs any more.</summary>
    public void RemoveUnused()
    {
        lock (_gate)
        {
            foreach (var (source, known) in _requested)
            {
                if ((time.GetUtcNow() - known.RequestedAt).Duration() > RequestTime)
                    _requested.Remove(source);
            }
        }
    }

    /// <summary>
    /// A list without a resource version is consistent, and needs no more permission than the watch. See
    /// https://kubernetes.io/docs/reference/using-api/api-concepts/#semantics-for-get-and-list.
    /// </summary>
    async Task ReadAsync(ResourceCollection source, IPreset preset, Confirmation known, CancellationToken stop)
    {
        using var deadline = new Deadline(Timeout, time, stop);
        try
        {
            var list = await connection.SendAsync(HttpMethod.Get, source.Path("limit=1"), null, deadline.Token);
            var item = list.Deserialize(KubernetesJson.Default.RawObjectList)?.Items is [var raw]
                ? reader.Read(source.Kind, raw)
                : null;
            var holder = item is not null && preset.GetLeader(item) is { IsLock: true } leader ? leader.Pod : null;
            lock (_gate)
                (known.Answer, known.HasFailed) = ((holder, known.AskedAt), false);
        }
        catch (Exception fault)
            when (fault is ApiStatusException or OperationCanceledException || ApiServerFaults.Include(fault))
        {
            if (!known.HasFailed && !stop.IsCancellationRequested)
                LogUnreadable(logger, source, deadline.HasExpired ? "the request timed out" : fault.Message);
            known.HasFailed = true;
        }
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Kubernetes: cannot list {Source}, so that lock does not decide which primary to keep: {Reason}"
    )]
    static partial void LogUnreadable(ILogger logger, ResourceCollection source, string reason);

    sealed class Confirmation
    {
        public DateTimeOffset RequestedAt { get; set; }

        public DateTimeOffset Since { get; set; }

        public DateTimeOffset AskedAt { get; set; }

        public Task Read { get; set; } = Task.CompletedTask;

        public (string? Holder, DateTimeOffset At) Answer { get; set; }

        public bool HasFailed { get; set; }
    }
}

/// <summary>The object that contains a lock, and the pod that holds it according to the watch.</summary>
internal sealed record LockClaim(ResourceCollection Source, string Holder);
