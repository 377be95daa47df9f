using Microsoft.Extensions.DependencyInjection;
using Primacy.Lab;
using Primacy.Lab.Networking;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Routers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Notifications;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>A real pgpool whose health check does not give up, judged by clients that commit through it.</summary>
[Trait("Category", "Long")]
public sealed class SilentStandbyTests : IAsyncDisposable
{
    const string Commit = "SELECT lo_create(0)";

    LabCluster? _lab;
    PgpoolServer? _pgpool;
    ConfiguredRepairService? _service;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Lab => _lab!;

    [Fact]
    public async Task Standby_IsCutOff_IsDetachedWithoutHarmToOpenSessions_AndAttachedAfterItsReturn()
    {
        await StartAsync("protect");
        await using var open = Connect();
        var session = await open.QueryAsync("SELECT pg_backend_pid()", Cancellation);

        await Lab.PartitionAsync(2, Cancellation);

        Assert.Null(await TryQueryAsync(Commit));
        await _service!.PageShowsAsync("/api/v1/audit", "has accepted the request to detach node-2");
        await Eventually.Holds(async () => await TryQueryAsync(Commit) is not null, "a new client commits");
        var later = await open.QueryAsync("SELECT pg_backend_pid(), lo_create(0)", Cancellation);
        Assert.Equal(session.Rows[0][0], later.Rows[0][0]);
        await Lab.HealAsync(2, Cancellation);
        await Eventually.Holds(IsAttachedAsync, "pgpool has attached the standby");
        await Eventually.Holds(async () => await TryQueryAsync(Commit) is not null, "a new client commits");
        Assert.Empty(_pgpool!.Commands);
    }

    [Fact]
    public async Task Detach_MayBeWorseThanWaiting_IsDeclined()
    {
        await StartAsync("propose");
        var services = _service!.Services;
        var view = services.GetRequiredService<SnapshotFeed>().Newest["orders"].View;
        var router = new PgpoolRouter(services.GetRequiredService<ServerLookup>(), TimeProvider.System);

        await IsDeclinedAsync("reaches node-2");
        // The health check would run into its timeout, and then restart the processes that wait.
        Lab.Freeze(2);
        await IsDeclinedAsync("the host of node-2 responds");
        Lab.Thaw(2);
        await Lab.PartitionAsync(1, Cancellation);
        await IsDeclinedAsync("does not send writes to node-2", standby: "node-1", primary: "node-2");
        await Lab.HealAsync(1, Cancellation);
        await _pgpool!.RestartAsync(["health_check_timeout = 2"], Cancellation);
        await IsDeclinedAsync("connect_timeout is not below health_check_timeout");
        await _pgpool.RestartAsync(["failover_command = 'true'"], Cancellation);
        await IsDeclinedAsync("would run its failover_command");

        await Eventually.Holds(IsAttachedAsync, "the standby is still attached");
        await Eventually.Holds(async () => await TryQueryAsync(Commit) is not null, "a new client commits");

        async Task IsDeclinedAsync(string reason, string standby = "node-2", string primary = "node-1")
        {
            EquatableArray<string> address = [$"127.0.0.1:{_pgpool!.Port}"];
            var result = await router.DetachAsync(view, new(standby), new(primary), address, () => null, Cancellation);
            Assert.False(result.IsDone, result.Outcome);
            Assert.Contains(reason, result.Outcome, StringComparison.Ordinal);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_service is not null)
            await _service.DisposeAsync();
        if (_pgpool is not null)
            await _pgpool.DisposeAsync();
        if (_lab is not null)
            await _lab.DisposeAsync();
    }

    async Task StartAsync(string mode)
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        NetworkNamespaces.OrSkip();
        var name = $"pool-{Guid.NewGuid().ToString("N")[..12]}";
        _lab = await LabCluster.StartAsync(
            new LabOptions
            {
                Name = name,
                Instances = 2,
                Network = LabNetworkKind.Namespaces,
            }
        );
        _pgpool = await PgpoolServer.StartAsync(Lab, Cancellation, detachesServers: true);
        await _pgpool.RestartWithPatientHealthCheckAsync(Cancellation);
        var file = Path.Combine(Lab.Directory, "pcp.password");
        await HostPgpoolTests.WriteSecretAsync(file, Lab.Password);
        var instances = Lab.Instances.Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.Port} }}");
        _service = new([], Lab.Password, await RecordingReceiver.Start());
        _service.Load(
            $$"""
            clusters:
              - name: orders
                instances: [{{string.Join(", ", instances)}}]
                user: primacy
                password: "{{Lab.Password}}"
                repair: {{mode}}
                managers:
                  pgpool: ["host=127.0.0.1 port={{_pgpool.Port}}"]
                  pcp: { port: {{_pgpool.PcpPort}}, user: {{PgpoolServer.PcpUser}}, passwordFile: {{file}} }
            """
        );
        await _service.RestartAsync();
        await _service.HealthyAsync();
        var feed = _service.Services.GetRequiredService<SnapshotFeed>();
        await Eventually.Holds(
            () => feed.Newest["orders"].View.Evidence.Addresses.Any(one => one.HasWorked),
            "the service has logged in through pgpool"
        );
    }

    async Task<bool> IsAttachedAsync() =>
        await TryQueryAsync("SHOW POOL_NODES") is { } nodes && nodes.Rows[1][3] is "up" or "waiting";

    ReconnectingConnection Connect(TimeSpan? timeout = null) =>
        new(
            ProbeExtensions.Settings(_pgpool!.Port) with
            {
                Password = Lab.Password,
                IsRouter = true,
            },
            timeout ?? ManagerLabs.Timeout,
            TimeProvider.System
        );

    /// <summary>Runs a statement in a new session; null if that fails or hangs.</summary>
    async Task<QueryResult?> TryQueryAsync(string sql)
    {
        await using var client = Connect(TimeSpan.FromSeconds(3));
        try
        {
            return await client.QueryAsync(sql, Cancellation);
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault) || ConnectionErrors.IsTimeout(fault))
        {
            return null;
        }
    }
}
