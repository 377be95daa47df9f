using Primacy.Evidence;
using Primacy.Postgres;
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
    Task[] _polling = [];

    public ManagerPoller(ClusterOptions cluster, TimeProvider time)
    {
        _time = time;
        _cluster = cluster.Name;
        _feed = cluster.Managers.ReportFeed;
        _clients = [.. CreateClients(cluster, time)];
        _reports = new ManagerReport?[_clients.Length];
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

    /// <summary>Polls each manager once.</summary>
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
        try
        {
            do Volatile.Write(ref _reports[index], await _clients[index].GetReportAsync(_stop.Token));
            while (await timer.WaitForNextTickAsync(_stop.Token));
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested) { }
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
