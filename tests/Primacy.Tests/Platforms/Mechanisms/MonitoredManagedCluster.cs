using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Lab;
using Primacy.Topology;

namespace Primacy.Tests.Mechanisms;

/// <summary>
/// A cluster that is managed by a real HA manager and monitored by Primacy, which also polls the manager.
/// </summary>
internal sealed class MonitoredManagedCluster : IAsyncDisposable
{
    readonly IManagedCluster _cluster;

    MonitoredManagedCluster(IManagedCluster cluster, ServiceMonitor service) =>
        (_cluster, Service) = (cluster, service);

    public ServiceMonitor Service { get; }

    /// <summary>Starts the monitoring of a running cluster and waits until it is reported as healthy.</summary>
    public static async Task<MonitoredManagedCluster> StartAsync(
        string mechanism,
        IManagedCluster cluster,
        ManagerOptions managers,
        int major = PeerPrograms.PostgresMajor
    )
    {
        var primary = cluster.Ports[await cluster.PrimaryAsync(MonitoredCluster.Cancellation) - 1];
        foreach (
            var statement in (string[])
                [
                    $"ALTER ROLE {PeerEnvironment.MonitorRole} REPLICATION",
                    "CREATE TABLE orders (id serial PRIMARY KEY, placed text)",
                ]
        )
            await PeerEnvironment.ScalarAsync<object>(primary, statement, MonitoredCluster.Cancellation);
        const string Behind =
            "SELECT count(*) FROM pg_stat_replication WHERE replay_lsn IS DISTINCT FROM pg_current_wal_lsn() "
            + "AND application_name <> 'primacy examination'";
        await LabPolling.UntilAsync(async () =>
            await PeerEnvironment.ScalarAsync<long>(primary, Behind, MonitoredCluster.Cancellation) == 0
        );
        var options = new ClusterOptions
        {
            Name = ServiceMonitor.ClusterName,
            Instances = [.. cluster.Ports.Select((port, index) => Member(index + 1, port, cluster.Password))],
            Managers = managers,
        };
        return new(cluster, await ServiceMonitor.StartAsync(mechanism, major, options));
    }

    /// <summary>Inserts rows as a client.</summary>
    public Task InsertOrdersAsync(int number)
    {
        Service.AddWriter($"node-{number}");
        return PeerEnvironment.ScalarAsync<object>(
            _cluster.Ports[number - 1],
            $"INSERT INTO orders (placed) SELECT 'on {number}' FROM generate_series(1, 20)",
            MonitoredCluster.Cancellation
        );
    }

    public ValueTask DisposeAsync() => Service.DisposeAsync();

    static InstanceOptions Member(int number, int port, string password) =>
        new(
            new Instance(new InstanceId($"node-{number}"), "127.0.0.1", port),
            new ConnectionSettings
            {
                Host = "127.0.0.1",
                Port = port,
                User = PeerEnvironment.MonitorRole,
                Password = password,
                SslMode = SslMode.Disable,
            }
        );
}
