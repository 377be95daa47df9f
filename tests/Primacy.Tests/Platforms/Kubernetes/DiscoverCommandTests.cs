using System.Text.Json;
using k8s;
using Primacy.Tests.Cli;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the command <c>primacy discover</c>.</summary>
public sealed class DiscoverCommandTests(ControlPlaneFixture kube)
{
    [Fact]
    public async Task Discover_shows_clusters_and_the_reasons_for_skipped_pods()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        foreach (var manifest in OperatorClusters.Zalando.Manifests)
            await plane.CreateAsync(ns, manifest);
        string[] call = ["discover", "--kubeconfig", plane.Kubeconfig, "--namespace", ns];

        var text = await CliRun.Of(call);
        var json = await CliRun.Of([.. call, "--output", "json"]);

        Assert.Equal((0, ""), (text.Exit, text.Error));
        Assert.Contains($"zalando  {ns}", text.Out, StringComparison.Ordinal);
        Assert.Contains("10.3.0.2:5432", text.Out, StringComparison.Ordinal);
        Assert.Contains("primary by labels of the pods", text.Out, StringComparison.Ordinal);
        Assert.Contains("belongs to the connection pooler", text.Out, StringComparison.Ordinal);
        var cluster = Assert.Single(JsonDocument.Parse(json.Out).RootElement.GetProperty("clusters").EnumerateArray());
        Assert.Equal(2, cluster.GetProperty("instances").GetArrayLength());
    }

    [Fact]
    public async Task Discover_WithoutPermission_FailsAndNamesTheDenial()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        using var directory = new TemporaryDirectory();
        await plane.Client.CoreV1.CreateNamespacedServiceAccountAsync(
            new() { Metadata = new() { Name = "guest" } },
            ns,
            cancellationToken: TestContext.Current.CancellationToken
        );
        var kubeconfig = plane.WriteKubeconfig(directory["kubeconfig"], await plane.CreateTokenAsync(ns, "guest"));

        var run = await CliRun.Of(["discover", "--kubeconfig", kubeconfig]);

        Assert.Equal(1, run.Exit);
        Assert.Contains("is denied in all namespaces: set --namespace", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Discover_reports_an_unreachable_API_server_after_the_timeout()
    {
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["kubeconfig"],
            """
            apiVersion: v1
            kind: Config
            current-context: here
            clusters: [{name: c, cluster: {server: "https://127.0.0.1:1", insecure-skip-tls-verify: true}}]
            contexts: [{name: here, context: {cluster: c, user: u}}]
            users: [{name: u, user: {token: t}}]
            """,
            TestContext.Current.CancellationToken
        );

        var run = await CliRun.Of(["discover", "--kubeconfig", directory["kubeconfig"], "--timeout", "1s"]);

        Assert.Equal(1, run.Exit);
        Assert.Contains("https://127.0.0.1:1", run.Error, StringComparison.Ordinal);
    }
}
