using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the simulated node with a real API server and real servers managed by repmgr.</summary>
public sealed class KubernetesLabTests(KubernetesLabFixture fixture) : IClassFixture<KubernetesLabFixture>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pods_ListenAtTheirAddresses_AndABrokenOneFollowsAfterItsDeletion()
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

        var former = await lab.BreakAsync(Cancellation);

        var kept = Assert.Single(await lab.PrimariesAsync(Cancellation), pod => pod != former);
        Assert.Contains(former, await lab.PrimariesAsync(Cancellation));
        await lab.DeleteAsync(former, graceSeconds: null, Cancellation);
        Assert.Equal(kept, await fixture.OnePrimaryAsync());
    }
}
