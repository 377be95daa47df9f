using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Polls the HA managers of a cluster in the background, independently of one another.</summary>
internal sealed class ManagerPoller(ClusterOptions cluster, TimeProvider time, QueryDefects? defects = null)
    : IAsyncDisposable
{
    /// <summary>
    /// Patroni runs a query for each request, and the state of managers changes within seconds, not faster.
    /// </summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>The chart's own probes give pgpool this time.</summary>
    static readonly TimeSpan PodRouterTimeoutMin = TimeSpan.FromSeconds(5);

    static readonly TimeSpan RestMax = TimeSpan.FromSeconds(8);

    /// <summary>The rest after a query, as a multiple of its duration.</summary>
    const int RestFactor = 20;

    readonly CancellationTokenSource _stop = new();
    readonly PolledManager[] _managers =
    [
        .. CreateClients(cluster, time, defects).Select(client => new PolledManager(client)),
    ];
    readonly Lock _gate = new();
    Task[] _polling = [];
    TaskCompletionSource _urgentReport = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes with the next answer to <see cref="PollQuorumsNow"/>.</summary>
    public Task NextUrgentReport => Volatile.Read(ref _urgentReport).Task;

    /// <summary>
    /// The latest report of each manager that has answered. Rethrows unexpected errors of the poller, which must not
    /// look like an unavailable manager.
    /// </summary>
    public EquatableArray<ManagerReport> Latest
    {
        get
        {
            foreach (var polling in _polling)
            {
                if (polling.IsFaulted)
                    polling.GetAwaiter().GetResult();
            }
            if (_managers.Length == 0)
                return PushedReports;
            return [.. _managers.Select(manager => manager.Report).OfType<ManagerReport>(), .. PushedReports];
        }
    }

    /// <summary>Starts polling in the background.</summary>
    public void Start() => _polling = [.. _managers.Select(manager => Task.Run(() => PollAsync(manager)))];

    /// <summary>
    /// Asks the managers that can have a quorum again, unless they were asked since a time. A query in progress is
    /// given up, because its answer would be too old to decide.
    /// </summary>
    public void PollQuorumsNow(DateTimeOffset? since)
    {
        lock (_gate)
        {
            foreach (var manager in _managers)
            {
                if (manager.Cycle.StartedAt < since && manager.Report is { CanHaveQuorum: true })
                    _ = manager.Cycle.End?.CancelAsync();
            }
        }
    }

    public async Task<EquatableArray<ManagerReport>> PollOnceAsync(CancellationToken cancellation) =>
        [.. await Task.WhenAll(_managers.Select(one => one.Client.GetReportAsync(cancellation))), .. PushedReports];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        // Errors have been reported by Latest.
        await Task.WhenAll(_polling).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var manager in _managers)
            await manager.Client.DisposeAsync();
        _stop.Dispose();
    }

    EquatableArray<ManagerReport> PushedReports => cluster.Managers.ReportFeed?.GetReports(cluster.Name) ?? [];

    async Task PollAsync(PolledManager manager)
    {
        using var timer = new PeriodicTimer(Interval, time);
        for (var isUrgent = false; !_stop.IsCancellationRequested; )
        {
            using var cycle = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            lock (_gate)
                manager.Cycle = (cycle, time.GetUtcNow());
            try
            {
                var (client, started) = (manager.Client, time.GetTimestamp());
                var query = isUrgent ? client.GetUrgentReportAsync(cycle.Token) : client.GetReportAsync(cycle.Token);
                manager.Report = await query;
                if (isUrgent)
                    Interlocked
                        .Exchange(ref _urgentReport, new(TaskCreationOptions.RunContinuationsAsynchronously))
                        .SetResult();
                if (cluster.Managers.IsDiscovered && manager.Report.IsRouter)
                    await Task.Delay(RestAfter(time.GetElapsedTime(started)), time, cycle.Token);
                await timer.WaitForNextTickAsync(cycle.Token);
            }
            // A cancelled query may surface as a connection error.
            catch (Exception) when (cycle.IsCancellationRequested) { }
            finally
            {
                lock (_gate)
                    manager.Cycle = default;
            }
            isUrgent = cycle.IsCancellationRequested;
        }
    }

    /// <summary>
    /// A report of a pgpool in a pod costs a login there and two connections to each server. Without a rest, a slow one
    /// would be kept busy until its probes restart it.
    /// </summary>
    static TimeSpan RestAfter(TimeSpan query) => query * RestFactor < RestMax ? query * RestFactor : RestMax;

    static IEnumerable<IManagerClient> CreateClients(ClusterOptions cluster, TimeProvider time, QueryDefects? defects)
    {
        var (managers, timeout) = (cluster.Managers, cluster.Timeout);
        if (managers.Patroni is { } patroni)
            yield return new PatroniClient(patroni, timeout, time, [.. cluster.Instances.Select(one => one.Instance)]);
        if (managers.Repmgr is { } repmgr)
        {
            foreach (var (instance, connection) in cluster.Instances)
            {
                var settings = connection with { Database = repmgr.Database };
                yield return new HostAliasResolver(
                    new RepmgrClient(instance.Id, settings, timeout, time) { Defects = defects },
                    managers.HostAliases
                );
            }
        }
        var routerTimeout = managers.IsDiscovered && timeout < PodRouterTimeoutMin ? PodRouterTimeoutMin : timeout;
        foreach (var pgpool in managers.Pgpools)
            yield return new HostAliasResolver(
                new PgpoolClient(pgpool, routerTimeout, time)
                {
                    Pcp = managers.Pcp,
                    IsInPod = managers.IsDiscovered,
                    Defects = defects,
                },
                managers.HostAliases
            );
        if (managers.PgAutoFailover is { } monitor)
            yield return new PgAutoFailoverClient(monitor, timeout, time) { Defects = defects };
    }

    sealed class PolledManager(IManagerClient client)
    {
        public volatile ManagerReport? Report;

        public IManagerClient Client => client;

        public (CancellationTokenSource? End, DateTimeOffset StartedAt) Cycle { get; set; }
    }
}
