using Primacy.Kubernetes.Api;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>
/// Tests the discovery when the API server is killed and has lost its event history after the restart.
/// </summary>
public sealed class ApiServerRestartTests
{
    const string Labels = "application=patroni,cluster-name=demo";

    [Fact]
    [Trait("Category", "Long")]
    public async Task Watches_resume_after_a_restart_of_the_API_server()
    {
        var cancellation = TestContext.Current.CancellationToken;
        await using var plane = await ControlPlane.StartAsync();
        await plane.CreateNamespaceAsync("shop");
        await plane.CreateNamespaceAsync("elsewhere");
        await plane.CreateAsync("shop", Manifest.Pod("demo-0", Labels, "10.0.0.1"));
        await using var discovery = RunningDiscovery.Start(plane, "shop");
        await discovery.ShowsAsync("demo-0=10.0.0.1");
        var lists = discovery.Requests.Lists;
        // Create enough changes that our resource version has expired after the restart (410 Gone).
        for (var i = 0; i < 20; i++)
            await plane.CreateAsync("elsewhere", Manifest.Pod($"other-{i}", "app=other", "10.7.0.1"));

        await plane.KillApiServerAsync();
        await Eventually.Holds(
            () =>
                discovery.Logs.All.Any(line => line.Contains("keeping the last known state", StringComparison.Ordinal)),
            "the loss is logged"
        );
        Assert.Equal("demo-0=10.0.0.1", discovery.Text);
        await plane.StartApiServerAsync(cancellation);
        await plane.SetAddressAsync("shop", "demo-0", "10.0.0.5");
        await plane.CreateAsync("shop", Manifest.Pod("demo-1", Labels, "10.0.0.6"));

        await discovery.ShowsAsync("demo-0=10.0.0.5 demo-1=10.0.0.6");
        Assert.True(discovery.Requests.Lists > lists, "nothing was listed again");
        await plane.DeleteAsync("shop", ObjectKind.Pod, "demo-1");
        await Eventually.Holds(
            () => discovery.Known.Values.Any(c => c.Instances[1].GoneSince is not null),
            "it is gone"
        );
    }

    [Fact]
    public async Task Known_clusters_are_monitored_while_the_API_server_is_down_at_startup()
    {
        var cancellation = TestContext.Current.CancellationToken;
        await using var plane = await ControlPlane.StartAsync();
        await plane.CreateNamespaceAsync("shop");
        await plane.CreateAsync("shop", Manifest.Pod("demo-0", Labels, "10.0.0.1"));
        EquatableArray<Primacy.Kubernetes.Discovery.ExpectedCluster> known;
        await using (var before = RunningDiscovery.Start(plane, "shop"))
        {
            await before.ShowsAsync("demo-0=10.0.0.1");
            known = before.Load();
        }

        await plane.KillApiServerAsync();
        await using var after = RunningDiscovery.Start(plane, "shop", known: known);

        await after.ShowsAsync("demo-0=10.0.0.1");
        Assert.Empty(after.Reports);
    }
}
