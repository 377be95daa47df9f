using Primacy.Peers;
using Primacy.Peers.Kubernetes;
using Primacy.Tests.Documentation;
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

        var returned = await release.ReturnAsync(() => ReviewAsync(node));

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

    /// <summary>Recovers by the manual's commands, which move the report and the decisions through kubectl.</summary>
    static async Task ReviewAsync(KubernetesNode node)
    {
        var commands = ManualText
            .Section("guides/kubernetes", "Review what waits")
            .Split('\n')
            .Where(line => line.StartsWith("    kubectl", StringComparison.Ordinal))
            .ToArray();
        var (report, preview, apply) = (commands[0], commands[1], commands[2]);
        var decisions = Path.Combine(node.Directory, "decisions.txt");

        await RunAsync(report, 0, 3);
        var page = await File.ReadAllTextAsync(Path.Combine(node.Directory, "report.html"));
        Assert.Matches(@"(?is)^<!doctype html>.*orders.*</html>\s*$", page);
        await File.WriteAllTextAsync(decisions, "[postgres]\nplain orders.misspelt\n");
        Assert.Contains("standard input, line 2", await RunAsync(preview, 1), StringComparison.Ordinal);
        await File.WriteAllTextAsync(decisions, "[postgres]\nplain orders.mark\n");
        Assert.Contains("input is empty", await RunAsync(apply.Replace(" -i ", " "), 1), StringComparison.Ordinal);
        await RunAsync(apply, 0);

        async Task<string> RunAsync(string command, params int[] exitCodes)
        {
            var result = await node.TryRunAsync("env", "--chdir", node.Directory, "sh", "-c", command);
            Assert.True(
                exitCodes.Contains(result.ExitCode),
                $"{command} ended with {result.ExitCode}: {result.StandardOutput}{result.StandardError}"
            );
            return result.StandardError;
        }
    }
}
