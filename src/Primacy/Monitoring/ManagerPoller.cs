using Primacy.Evidence;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Polls the HA managers of a cluster in the background, independently of one another.</summary>
internal sealed class ManagerPoller : IAsyncDisposable
{
    /// <summary>
    /// Patroni runs a query for each request, and the state of managers changes within seconds, not faster.
    /// </summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    readonly TimeProvider _time;
    readonly string _cluster;
    readonly IManagerReportFeed? _feed;
    readonly CancellationTokenSource _stop = new();
    readonly IManagerClient[] _clients;
    readonly ManagerReport?[] _reports;
    readonly (CancellationTokenSource? End, DateTimeOffset StartedAt)[] _cycles;
    readonly Lock _gate = new();
    Task[] _polling = [];

    public ManagerPoller(ClusterOptions cluster, TimeProvider time)
    {
        _time = time;
        _cluster = cluster.Name;
        _feed = cluster.Managers.ReportFeed;
        _clients = [.. CreateClients(cluster, time)];
        _reports = new ManagerReport?[_clients.Length];
        _cycles = new (CancellationTokenSource?, DateTimeOffset)[_clients.Length];
    }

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
            if (_clients.Length == 0)
                return PushedReports;
            return
            [
                .. Enumerable
                    .Range(0, _reports.Length)
                    .Select(i => Volatile.Read(ref _reports[i]))
                    .OfType<ManagerReport>(),
                .. PushedReports,
            ];
        }
    }

    /// <summary>Starts polling in the background.</summary>
    public void Start() =>
        _polling = [.. Enumerable.Range(0, _clients.Length).Select(index => Task.Run(() => PollAsync(index)))];

    /// <summary>
    /// Asks the managers that can have a quorum again, unless they were asked since a time. A query in progress is
    /// given up, because its answer would be too old to decide.
    /// </summary>
    public void PollQuorumsNow(DateTimeOffset? since)
    {
        lock (_gate)
        {
            foreach (var (index, cycle) in _cycles.Index())
            {
                if (cycle.StartedAt < since && Volatile.Read(ref _reports[index]) is { CanHaveQuorum: true })
                    _ = cycle.End?.CancelAsync();
            }
        }
    }

    public async Task<EquatableArray<ManagerReport>> PollOnceAsync(CancellationToken cancellation) =>
        [.. await Task.WhenAll(_clients.Select(client => client.GetReportAsync(cancellation))), .. PushedReports];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        // Errors have been reported by Latest.
        await Task.WhenAll(_polling).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var client in _clients)
            await client.DisposeAsync();
        _stop.Dispose();
    }

    EquatableArray<ManagerReport> PushedReports => _feed?.GetReports(_cluster) ?? [];

    async Task PollAsync(int index)
    {
        using var timer = new PeriodicTimer(Interval, _time);
        for (var isUrgent = false; !_stop.IsCancellationRequested; )
        {
            using var cycle = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            lock (_gate)
                _cycles[index] = (cycle, _time.GetUtcNow());
            try
            {
                var client = _clients[index];
                var query = isUrgent ? client.GetUrgentReportAsync(cycle.Token) : client.GetReportAsync(cycle.Token);
                Volatile.Write(ref _reports[index], await query);
                await timer.WaitForNextTickAsync(cycle.Token);
            }
            // A cancelled query may surface as a connection error.
            catch (Exception) when (cycle.IsCancellationRequested) { }
            finally
            {
                lock (_gate)
                    _cycles[index] = default;
            }
            isUrgent = cycle.IsCancellationRequested;
        }
    }

    static IEnumerable<IManagerClient> CreateClients(ClusterOptions cluster, TimeProvider time)
    {
        var (managers, timeout) = (cluster.Managers, cluster.Timeout);
        if (managers.Patroni is { } patroni)
            yield return new PatroniClient(patroni, timeout, time);
        if (managers.Repmgr is { } repmgr)
        {
            foreach (var (instance, connection) in cluster.Instances)
            {
                var settings = connection with { Database = repmgr.Database };
                yield return new HostAliasResolver(
                    new RepmgrClient(instance.Id, settings, timeout, time),
                    managers.HostAliases
                );
            }
        }
        foreach (var pgpool in managers.Pgpools)
            yield return new HostAliasResolver(
                new PgpoolClient(pgpool, timeout, time) { CanBeMoved = managers.Pcp is not null },
                managers.HostAliases
            );
        if (managers.PgAutoFailover is { } monitor)
            yield return new PgAutoFailoverClient(monitor, timeout, time);
    }
}
