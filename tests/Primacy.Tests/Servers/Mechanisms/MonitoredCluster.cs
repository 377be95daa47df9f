using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Tests.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Real servers of a lab that are monitored by Primacy.</summary>
internal sealed class MonitoredCluster : IAsyncDisposable
{
    readonly ClusterSetup _setup;
    ServiceMonitor? _service;

    MonitoredCluster(ClusterSetup setup, LabCluster lab) => (_setup, Lab) = (setup, lab);

    public static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public LabCluster Lab { get; }

    public ServiceMonitor Service =>
        _service ?? throw new InvalidOperationException("The monitoring has not been started.");

    public static Task<MonitoredCluster> StartAsync(string mechanism, int? major) =>
        StartAsync(new ClusterSetup { Mechanism = mechanism, Major = major });

    /// <summary>Starts the servers and the monitoring, and waits until the cluster is reported as healthy.</summary>
    public static Task<MonitoredCluster> StartAsync(ClusterSetup setup) =>
        StartAsync(setup, _ => Task.FromResult(ManagerOptions.None));

    /// <summary>Also starts HA managers after the servers.</summary>
    public static async Task<MonitoredCluster> StartAsync(
        ClusterSetup setup,
        Func<LabCluster, Task<ManagerOptions>> managers
    )
    {
        var options = new LabOptions
        {
            Name = LabFixture.UniqueName(),
            Instances = setup.Servers,
            PostgresMajor = setup.Major,
            Network = setup.Network,
        };
        var lab = await LabCluster.StartAsync(options, null, Cancellation);
        var monitored = new MonitoredCluster(setup, lab);
        try
        {
            await lab.ExecuteAsync(1, $"ALTER ROLE {LabCluster.MonitorRole} REPLICATION", Cancellation);
            await lab.ExecuteAsync(1, "CREATE TABLE orders (id serial PRIMARY KEY, placed text)", Cancellation);
            await monitored.WaitForReplayAsync();
            var clusterOptions = monitored.CreateOptions(await managers(lab));
            monitored._service = await ServiceMonitor.StartAsync(setup.Mechanism, lab.PostgresMajor, clusterOptions);
            return monitored;
        }
        catch (Exception)
        {
            await monitored.DisposeAsync();
            throw;
        }
    }

    /// <inheritdoc cref="ServiceMonitor.BreakAsync"/>
    public Task BreakAsync(Func<LabCluster, Task> cause) => Service.BreakAsync(() => cause(Lab));

    /// <inheritdoc cref="ServiceMonitor.ExpectNotificationAsync"/>
    public Task ExpectNotificationAsync(ExpectedNotification expected) => Service.ExpectNotificationAsync(expected);

    /// <inheritdoc cref="ServiceMonitor.ExpectNoNotificationAsync"/>
    public Task ExpectNoNotificationAsync() => Service.ExpectNoNotificationAsync();

    /// <inheritdoc cref="ServiceMonitor.WaitUntilHealthyAsync"/>
    public Task WaitUntilHealthyAsync() => Service.WaitUntilHealthyAsync();

    /// <inheritdoc cref="ServiceMonitor.WaitForPositionAsync"/>
    public Task WaitForPositionAsync(string member, Lsn position) => Service.WaitForPositionAsync(member, position);

    /// <inheritdoc cref="ServiceMonitor.WaitForPrimaryAsync"/>
    public Task WaitForPrimaryAsync(string member) => Service.WaitForPrimaryAsync(member);

    /// <inheritdoc cref="ServiceMonitor.WaitUntilUnreachableAsync"/>
    public Task WaitUntilUnreachableAsync(string member) => Service.WaitUntilUnreachableAsync(member);

    /// <inheritdoc cref="ServiceMonitor.WaitForReportAsync"/>
    public Task WaitForReportAsync(Func<ManagerReport, bool> condition, string what) =>
        Service.WaitForReportAsync(condition, what);

    /// <summary>
    /// Lets a standby stream from the declared address of a primary, and waits until that was observed. Through the
    /// lab's proxy, a probe during a promotion can find a stream that no member lists. Only the WAL then proves the
    /// fork, which cannot be read from a primary that refuses connections.
    /// </summary>
    public async Task FollowByDeclaredAddressAsync(int standby, int primary)
    {
        var port = Lab.Instances[primary - 1].Port;
        var conninfo = await Lab.QueryScalarAsync<string>(
            standby,
            $"SELECT quote_literal(current_setting('primary_conninfo') || ' port={port}')",
            Cancellation
        );
        await Lab.ExecuteAsync(standby, $"ALTER SYSTEM SET primary_conninfo = {conninfo}", Cancellation);
        await Lab.ExecuteAsync(standby, "SELECT pg_reload_conf()", Cancellation);
        var (name, followed) = (_setup.Members[standby - 1], _setup.Members[primary - 1]);
        await Service.WaitForAsync(
            () =>
                Service.Newest!.View[new InstanceId(name)]?.State?.Upstream?.Port == port
                && Service.LastKnown(name).FollowedPrimary?.Name == followed,
            $"{name} follows {followed} at port {port}"
        );
    }

    /// <summary>Inserts rows as a client, independently of simulated network faults.</summary>
    public Task InsertOrdersAsync(int number, int count = 20)
    {
        if (_setup.Members.ElementAtOrDefault(number - 1) is { } member)
            _service?.AddWriter(member);
        return Lab.ExecuteAsync(
            number,
            $"INSERT INTO orders (placed) SELECT 'on {number}' FROM generate_series(1, {count})",
            Cancellation
        );
    }

    /// <summary>Waits until all standbys have replayed the WAL of server 1.</summary>
    public async Task WaitForReplayAsync()
    {
        const string Behind =
            "SELECT count(*) FROM pg_stat_replication WHERE replay_lsn IS DISTINCT FROM pg_current_wal_lsn() "
            + "AND application_name <> 'primacy examination'";
        await LabPolling.UntilAsync(async () => await Lab.QueryScalarAsync<long>(1, Behind, Cancellation) == 0);
    }

    public async ValueTask DisposeAsync()
    {
        if (_service is not null)
            await _service.DisposeAsync();
        await Lab.DisposeAsync();
    }

    ClusterOptions CreateOptions(ManagerOptions managers) =>
        new()
        {
            Name = ServiceMonitor.ClusterName,
            Instances = [.. _setup.Members.Select((name, index) => Member(name, Lab.Instances[index]))],
            Managers = managers,
            Policy = new ClusterPolicy
            {
                // Further servers are copies that belong to others.
                Analysis = new AnalysisPolicy { OtherStandbys = _setup.Servers > _setup.Members.Count ? ["*"] : [] },
            },
        };

    InstanceOptions Member(string name, LabInstance server) =>
        new(
            new Instance(new InstanceId(name), server.Host, server.Port),
            new ConnectionSettings
            {
                Host = server.Host,
                Port = server.Port,
                User = LabCluster.MonitorRole,
                Password = Lab.Password,
                SslMode = SslMode.Disable,
                // Sessions of the same name do not count as clients, whose presence can decide a recommendation.
                ApplicationName = "primacy lab",
            }
        );
}
