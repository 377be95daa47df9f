using Primacy.Peers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Splits in which only a lock in a real API server can decide, judged by the orders of a client.</summary>
public sealed class OperatorProtectionTests(ControlPlaneFixture kube)
{
    const string Pgo = "postgres-operator.crunchydata.com";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Labelled as by PGO, whose REST API is not asked. The frozen member keeps its label.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Patroni_LeaderFrozen_IsFencedAndItsOrdersComeBack()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        var store = new KubernetesStore(
            plane.Kubeconfig,
            $"kubernetes: {{ context: lab, namespace: {ns}, labels: {{ {Pgo}/cluster: orders }}, "
                + $"scope_label: {Pgo}/patroni, role_label: {Pgo}/role }}",
            (name, port) =>
                plane.CreateAsync(
                    ns,
                    Manifest.Pod(
                        name,
                        $"{Pgo}/cluster=orders,{Pgo}/patroni=heads,{Pgo}/instance={name}",
                        "127.0.0.1",
                        ports: $"postgres={port}"
                    )
                )
        );
        await using var patroni = await PatroniCluster.StartAsync(Cancellation, store: store);
        await RunAsync(1, $"CREATE ROLE shop LOGIN PASSWORD '{patroni.Password}'");
        await RunAsync(1, "CREATE DATABASE shop OWNER shop");
        await using var client = new OrderClient(patroni.Ports[0], patroni.Password);
        await client.StartAsync();
        await using var service = await ConfiguredRepairService.DiscoverAsync(plane.Kubeconfig, ns, patroni.Password);
        await service.PlanShowsAsync("at once. Patroni makes it a standby.", "--readiness");

        await patroni.FreezeManagerAsync(1, Cancellation);
        // Otherwise the fence may be so quick that there is nothing to bring back.
        await RunAsync(1, "ALTER ROLE replicator NOLOGIN");
        await RunAsync(
            1,
            "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_replication WHERE usename = 'replicator'"
        );
        Assert.True(await client.OrderAsync());
        var successor = await patroni.WaitForFailoverAsync(1, Cancellation);
        await RunAsync(successor, "ALTER ROLE replicator LOGIN");
        await Eventually.Holds(async () => !await client.OrderAsync(), "the former leader is fenced");
        await service.PlanShowsAsync("Patroni rewinds node-1");
        await patroni.ThawManagerAsync(1, Cancellation);
        await patroni.WaitUntilFollowingAsync(1, successor, Cancellation);

        await AssertOrdersComeBackAsync(service, client, patroni.Ports[successor - 1]);

        Task RunAsync(int number, string sql) =>
            PeerEnvironment.ScalarAsync<object>(patroni.Ports[number - 1], sql, Cancellation);
    }

    /// <param name="checksIsolation">The default, which starts a smart shutdown before the promotion.</param>
    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Category", "Repetition"])]
    public async Task CloudNativePg_PrimaryCutOff_IsFencedAndItsOrdersComeBack(bool checksIsolation)
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await using var servers = await WalEvidenceLab.StartAsync();
        var (lab, manager) = (servers.Lab, new CloudNativePgStandIn(plane, ns, servers));
        await manager.CreateAsync();
        await using var client = new OrderClient(lab.Instances[0].Port, lab.Password);
        await client.StartAsync();
        await using var service = await ConfiguredRepairService.DiscoverAsync(plane.Kubeconfig, ns, lab.Password);
        await service.PlanShowsAsync("at once. CloudNativePG makes it a standby.", "--readiness");

        await manager.CutAsync();
        // The operator takes more than 20 s to react, in which the client may be idle.
        await Eventually.Holds(() => service.HasRecorded("0000*"), "the WAL is recorded");
        if (checksIsolation)
            lab.BeginSmartShutdown(1);
        for (var i = 0; i < 30; i++)
            Assert.True(await client.OrderAsync());
        await manager.PromoteAsync();
        await Eventually.Holds(async () => !await client.OrderAsync(), "the former primary is fenced");
        if (checksIsolation)
            await Eventually.Holds(
                () => !File.Exists(Path.Combine(lab.Instances[0].DataDirectory, "postmaster.pid")),
                "its shutdown ends"
            );
        else
            await service.PlanShowsAsync("CloudNativePG rewinds node-1");
        await manager.HealAsync();

        await AssertOrdersComeBackAsync(service, client, lab.Instances[1].Port);
    }

    [Fact]
    [Trait("Category", "Repetition")]
    public async Task CloudNativePg_RestartsThePrimary_IsOnlyNotifiedAfterAMinute()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await using var servers = await WalEvidenceLab.StartAsync();
        var manager = new CloudNativePgStandIn(plane, ns, servers);
        await manager.CreateAsync();
        await using var service = await ConfiguredRepairService.DiscoverAsync(
            plane.Kubeconfig,
            ns,
            servers.Lab.Password
        );
        var started = TimeProvider.System.GetTimestamp();

        await manager.StopPrimaryForUpdateAsync();

        await service.NotifiedAsync("firing");
        Assert.True(TimeProvider.System.GetElapsedTime(started) > TimeSpan.FromSeconds(55));
        await service.NotifiedAsync("no-primary");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Cluster_HibernatedOrRemovedDuringARestart_ResolvesItsAlert(bool isHibernated)
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await using var servers = await WalEvidenceLab.StartAsync();
        var manager = new CloudNativePgStandIn(plane, ns, servers);
        await manager.CreateAsync();
        await using var service = await ConfiguredRepairService.DiscoverAsync(
            plane.Kubeconfig,
            ns,
            servers.Lab.Password
        );
        await manager.PromoteAsync();
        await service.NotifiedAsync("multiple-primaries");
        await service.RestartAsync();
        await service.PlanShowsAsync("CloudNativePG rewinds node-1");
        Assert.DoesNotContain(
            service.Receiver.Bodies,
            body => body.Contains("no longer monitored", StringComparison.Ordinal)
        );

        if (isHibernated)
            await manager.HibernateAsync();
        else
        {
            await service.StopAsync();
            service.Load(
                $"kubernetes: {{ kubeconfig: {plane.Kubeconfig}, namespaces: [{ns}], exclude: [{ns}/orders] }}"
            );
            await service.RestartAsync();
        }

        await service.NotifiedAsync("The cluster is no longer monitored. It may still be split.");
    }

    static async Task AssertOrdersComeBackAsync(ConfiguredRepairService service, OrderClient client, int primaryPort)
    {
        await service.HealthyAsync();
        Assert.Null(service.Run);
        Assert.DoesNotContain(
            service.Receiver.Bodies,
            body => body.Contains("Keep node-1", StringComparison.OrdinalIgnoreCase)
        );
        Assert.NotEqual(0, await client.CountMissingAsync(primaryPort));

        var recovered = await service.CommandAsync("recover", "--yes", "--config", service.ConfigFile);

        // A commit that the fence has kept from being acknowledged waits for a person.
        var isRefused = recovered.Out.Contains("committed after the fence", StringComparison.Ordinal);
        Assert.True(recovered.Exit == (isRefused ? 3 : 0), recovered.ToString());
        Assert.Equal(0, await client.CountMissingAsync(primaryPort));
    }
}
