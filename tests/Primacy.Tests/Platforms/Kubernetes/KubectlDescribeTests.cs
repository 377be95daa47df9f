using System.Globalization;
using Primacy.Lab;
using Primacy.Tests.Deployment;
using Primacy.Tests.Hosting;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests what <c>kubectl describe pod</c> shows during a real split-brain.</summary>
public sealed class KubectlDescribeTests(ControlPlaneFixture kube)
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Kubectl_describe_shows_a_second_primary_on_both_pods()
    {
        Helm.Need();
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        using var directory = new TemporaryDirectory();
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = $"events-{Guid.NewGuid().ToString("N")[..12]}", Instances = 2 },
            null,
            Cancellation
        );
        foreach (var instance in lab.Instances)
        {
            var port = instance.Port.ToString(CultureInfo.InvariantCulture);
            var pod = Manifest.Pod($"orders-{instance.Number}", $"app=db,db/name=orders,db/port={port}", instance.Host);
            await plane.CreateAsync(ns, pod);
        }
        using var watcher = TestService.StartProgram(null, "--config", await ConfigureAsync(plane, ns, lab, directory));
        await watcher.ReadyAsync();
        await watcher.HoldsAsync(
            async () =>
                (await watcher.GetAsync($"/api/v1/clusters/{ns}.orders"))?.Contains(
                    "\"healthy\"",
                    StringComparison.Ordinal
                )
                    is true,
            "the discovered cluster is healthy"
        );

        await lab.PromoteAsync(2, Cancellation);

        foreach (var instance in lab.Instances)
            await watcher.HoldsAsync(
                async () =>
                {
                    var description = await DescribeAsync(plane, ns, directory, $"orders-{instance.Number}");
                    return description.Contains("MultiplePrimaries", StringComparison.Ordinal)
                        && description.Contains("second primary: orders-", StringComparison.Ordinal);
                },
                $"orders-{instance.Number} is described as one of two primaries"
            );
    }

    static async Task<string> DescribeAsync(ControlPlane plane, string ns, TemporaryDirectory home, string pod)
    {
        var around = new Dictionary<string, string?>
        {
            ["HOME"] = home.Path,
            ["KUBECACHEDIR"] = home["cache"],
            ["KUBECONFIG"] = plane.Kubeconfig,
        };
        var result = await Helm.RunAsync("kubectl", around, "", "describe", "pod", pod, "--namespace", ns);
        Assert.True(result.IsSuccess, result.StandardError);
        return result.StandardOutput;
    }

    static async Task<string> ConfigureAsync(
        ControlPlane plane,
        string ns,
        LabCluster lab,
        TemporaryDirectory directory
    )
    {
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            kubernetes:
              kubeconfig: {{plane.Kubeconfig}}
              namespaces: [{{ns}}]
              presets: none
              user: {{LabCluster.MonitorRole}}
              password: {{lab.Password}}
              selectors:
                - { name: own, pods: app=db, cluster: db/name, port: db/port }
            """,
            Cancellation
        );
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(directory["primacy.yaml"], UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return directory["primacy.yaml"];
    }
}
