using Primacy.Peers;
using Primacy.Peers.Kubernetes;
using Primacy.Tests.Evidence;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>
/// The cluster for which Primacy was written, and Primacy's chart, on a real Kubernetes node. Times and repetitions are
/// left to <c>bench/kubernetes-story</c>.
/// </summary>
[Trait("Category", "Kubelet")]
public sealed class RealNodeTests
{
    /// <summary>The splits share one installation, which takes as long as each of them.</summary>
    [Fact]
    public async Task Release_SplitByReturnAndByPartition_HealsWithoutOperator()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        if (await KubernetesNode.FindObstacleAsync(Repository.Root) is { } reason)
            Assert.Skip(reason);
        await using var node = await KubernetesNode.StartAsync(Repository.Root);
        var release = new ProtectedRelease(node, TestedProgram.Path);

        await release.InstallAsync();

        Assert.DoesNotContain(release.Log(), line => Has(line.Text, "no-primary") || Has(line.Text, "cannot watch"));
        var found = await node.RunAsync("kubectl", "-n", "primacy", "exec", "primacy-0", "--", "primacy", "discover");
        Assert.Contains("orders-postgresql-ha-postgresql-2", found, StringComparison.Ordinal);

        var returned = await release.ReturnAsync();

        Assert.NotEqual(0, returned.Missing);
        Assert.True(returned.HasPassed, $"{returned}");

        // This failover goes to a lower number, so pgpool prefers the old primary by its own rule.
        var misrouted = await release.ReturnWithRouterAsync();

        Assert.NotEqual(0, misrouted.Missing);
        Assert.True(misrouted.HasPassed, $"{misrouted}");

        var partitioned = await release.PartitionAsync(isSilent: false);

        ServiceLog.Current.Add(
            string.Join('\n', [returned, misrouted, partitioned, .. release.Log().Select(line => line.Text)])
        );
        Assert.Equal(0, partitioned.Missing);
        Assert.True(partitioned.HasPassed, $"{partitioned}");

        static bool Has(string line, string text) => line.Contains(text, StringComparison.Ordinal);
    }
}
