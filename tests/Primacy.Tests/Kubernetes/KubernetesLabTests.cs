using Primacy.Lab.Kubernetes;
using Primacy.Lab.Servers;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the simulated node with a real API server and real servers managed by repmgr.</summary>
[Trait("Category", "Slow")]
public sealed class KubernetesLabTests(KubernetesLabFixture fixture) : IClassFixture<KubernetesLabFixture>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_pod_is_ready_and_its_server_listens_at_the_address_of_the_pod()
    {
        var lab = await fixture.StartedAsync();
        var addresses = new List<string>();
        foreach (var name in lab.Release.Pods)
        {
            var pod = await lab.PodAsync(name, Cancellation);
            addresses.Add(pod!.Status.PodIP);
            Assert.Equal(pod.Status.PodIP, await lab.QueryAsync<string>(name, "SHOW listen_addresses", Cancellation));
        }

        Assert.Equal(3, addresses.Distinct().Count());
        Assert.All(addresses, address => Assert.StartsWith("127.", address, StringComparison.Ordinal));
        await fixture.OnePrimaryAsync();
    }

    [Fact]
    public async Task A_killed_server_is_restarted_in_its_pod()
    {
        var lab = await fixture.StartedAsync();
        var primary = await fixture.OnePrimaryAsync();
        var standby = lab.Release.Pods.First(pod => pod != primary);
        var before = await lab.PodAsync(standby, Cancellation);
        var restarts = before!.Status.ContainerStatuses[0].RestartCount;

        await new ServerProcesses(lab.DataOf(standby), TimeProvider.System).KillAsync(Cancellation);

        await fixture.HoldsAsync(
            async () =>
                await lab.PodAsync(standby, Cancellation) is { } now
                && now.Metadata.Uid == before.Metadata.Uid
                && now.Status.ContainerStatuses[0] is { Ready: true } container
                && container.RestartCount > restarts,
            $"{standby} is ready again"
        );
        Assert.Equal(primary, await fixture.OnePrimaryAsync());
    }

    [Fact]
    public async Task Deleting_the_primarys_pod_causes_a_failover_and_it_returns_as_a_standby()
    {
        var lab = await fixture.StartedAsync();
        var former = await fixture.OnePrimaryAsync();
        await lab.QueryAsync<object>(former, "CREATE TABLE kept AS SELECT 42 AS answer", Cancellation);
        var before = await lab.PodAsync(former, Cancellation);

        await lab.DeleteAsync(former, graceSeconds: null, Cancellation);
        await lab.ReadyAsync(former, before!.Metadata.Uid, Cancellation);

        var primary = await fixture.OnePrimaryAsync();
        Assert.NotEqual(former, primary);
        Assert.Equal(42, await lab.QueryAsync<int>(former, "SELECT answer FROM kept", Cancellation));
        await lab.QueryAsync<object>(primary, "DROP TABLE kept", Cancellation);
    }

    [Fact]
    public async Task A_force_deleted_pod_ends_before_its_successor_starts()
    {
        var lab = await fixture.StartedAsync();
        var primary = await fixture.OnePrimaryAsync();
        var standby = lab.Release.Pods.Last(pod => pod != primary);
        var before = await lab.PodAsync(standby, Cancellation);
        var processes = new ServerProcesses(lab.DataOf(standby), TimeProvider.System);
        var postmaster = processes.Postmaster;

        await lab.DeleteAsync(standby, graceSeconds: 0, Cancellation);
        await lab.ReadyAsync(standby, before!.Metadata.Uid, Cancellation);

        Assert.NotEqual(postmaster, processes.Postmaster);
        Assert.Equal(primary, await fixture.OnePrimaryAsync());
    }

    [Fact]
    public async Task Pod_status_is_updated_after_an_outage_of_the_API_server()
    {
        var lab = await fixture.StartedAsync();
        var primary = await fixture.OnePrimaryAsync();
        var standby = lab.Release.Pods.First(pod => pod != primary);
        var before = await lab.PodAsync(standby, Cancellation);
        var restarts = before!.Status.ContainerStatuses[0].RestartCount;

        await lab.Plane.KillApiServerAsync();
        await new ServerProcesses(lab.DataOf(standby), TimeProvider.System).KillAsync(Cancellation);
        await lab.Plane.StartApiServerAsync(Cancellation);

        await fixture.HoldsAsync(
            async () =>
                await lab.PodAsync(standby, Cancellation) is { } now
                && now.Status.ContainerStatuses[0] is { Ready: true } container
                && container.RestartCount > restarts,
            $"{standby} is known to be ready again"
        );
        await lab.DeleteAsync(standby, graceSeconds: null, Cancellation);
        await lab.ReadyAsync(standby, before.Metadata.Uid, Cancellation);
    }
}
