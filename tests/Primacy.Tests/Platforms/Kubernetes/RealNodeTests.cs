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
    const string Values = "deploy/rescue/postgresql-ha.values.yaml";

    /// <summary>The splits share one installation, which takes as long as each of them.</summary>
    [Fact]
    public async Task Release_SplitByReturnAndByPartition_HealsWithoutOperator()
    {
        await using var node = await StartNodeAsync();
        var release = new ProtectedRelease(node, TestedProgram.Path);

        await release.InstallAsync();

        Assert.DoesNotContain(release.Log(), line => Has(line.Text, "no-primary") || Has(line.Text, "cannot watch"));
        var found = await node.RunAsync("kubectl", "-n", "primacy", "exec", "primacy-0", "--", "primacy", "discover");
        Assert.Contains("orders-postgresql-ha-postgresql-2", found, StringComparison.Ordinal);
        await release.Database.UntilAsync(
            async () => Has(await release.PrimacyAsync("status"), "The guard is missing in"),
            "status names the pods without the guard"
        );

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
    }

    /// <summary>The race is that in which the other test gets its splits.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Values_WithoutTheService_PreventTheSplit_AndKeepTheCommitsForALaterService()
    {
        await using var node = await StartNodeAsync();
        var release = new ProtectedRelease(node, TestedProgram.Path);
        var database = release.Database;
        await database.LoadImageAsync();
        await database.ApplyAsync("--values", Values);
        await database.WaitUntilWholeAsync();

        var former = await database.FindPrimaryAsync();
        await database.KubectlAsync("exec", former, "--", "touch", "/volume/hold-readiness");
        await RestartDuringElectionAsync(database, former);

        var roles = await database.ReadRolesAsync();
        Assert.Equal("streaming", roles[Array.IndexOf(DatabaseRelease.Pods, former)]);
        Assert.Single(roles, "primary");
        // On a slow machine, the liveness probe may end a container, so the line need not be in the newest one's log.
        Assert.Contains(database.ReadLog(former), line => Has(line, "guard: joining the new primary"));

        await FailOverToUnreadyPodAsync(database, former);

        await release.InstallServiceAsync();
        // The chart's probe still fails in one pod, so this also shows that it no longer applies beside the service.
        await release.WaitUntilWholeAsync();
        Assert.Contains(await database.CountRowsAsync(), row => row.Count == 0);
        await database.UntilAsync(
            () => release.Log().Any(line => Has(line.Text, " missing on ")),
            "the service finds the copy of the hook"
        );
        await release.RecoverAsync();

        Assert.DoesNotContain(await database.CountRowsAsync(), row => row.Count != 1);
        await database.UntilAsync(
            async () => Has(await release.PrimacyAsync("status", "--output=json"), "pgpool.shop.svc:5432 leads to"),
            "status shows where pgpool's Service leads"
        );
        Assert.DoesNotContain("guard is missing", await release.PrimacyAsync("status"), StringComparison.Ordinal);

        // Neither the printed values without the sidecar nor a new version of a script restart the pods.
        var (template, printed) = (await ReadTemplateAsync(), Path.Combine(node.Directory, "hook.values.yaml"));
        const string Print = "kubectl --namespace primacy exec primacy-0 -- primacy hooks install shop.orders";
        await File.WriteAllTextAsync(
            printed,
            await node.RunAsync(Print.Split(' ')),
            TestContext.Current.CancellationToken
        );
        await database.ApplyAsync(
            "--values",
            printed,
            "--set",
            "postgresql.initdbScripts.guard=exit 1,postgresql.sidecars="
        );

        Assert.Equal(template, await ReadTemplateAsync());

        await database.ApplyAsync("--values", printed);

        Assert.Equal(
            "localhost/postgresql-ha:local localhost/primacy:local",
            await database.KubectlAsync("get", "statefulset", "--output=jsonpath={..containers[*].image}")
        );

        Task<string> ReadTemplateAsync() =>
            database.KubectlAsync("get", "statefulset", "--output=jsonpath={..template}");
    }

    static bool Has(string line, string text) => line.Contains(text, StringComparison.Ordinal);

    static async Task<KubernetesNode> StartNodeAsync()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        if (await KubernetesNode.FindObstacleAsync(Repository.Root) is { } reason)
            Assert.Skip(reason);
        return await KubernetesNode.StartAsync(Repository.Root);
    }

    /// <summary>
    /// Restarts a primary whose standbys lag. Its container asks them before the promotion, and its server starts
    /// after it. Returns once that server has a role.
    /// </summary>
    static async Task RestartDuringElectionAsync(DatabaseRelease database, string former)
    {
        const string PromotionHold = "hold-promotion";
        database.Mark(PromotionHold);
        await database.LagAsync(former);
        await database.KillAndHoldAsync(former);
        await database.UntilAsync(
            async () =>
                (await database.TryInPodAsync(former, "sh", "-c", "ps | grep -q '/guar[d] '")).IsSuccess
                || database.ReadLog(former).Any(line => Has(line, "starting as a primary again")),
            "the next container waits in the guard, or has chosen its role"
        );
        database.Unmark(PromotionHold);
        await database.UntilAsync(async () => (await database.ReadRolesAsync()).Contains("primary"), "a promotion");
        database.Unmark(DatabaseRelease.StartHold);
        await database.UntilAsync(
            async () => (await database.ReadRolesAsync()).All(role => role is "primary" or "streaming"),
            "all servers run"
        );
    }

    /// <summary>Kills the primary with SIGKILL while a standby, which has just rejoined, is not ready yet.</summary>
    static async Task FailOverToUnreadyPodAsync(DatabaseRelease database, string unready)
    {
        await database.ApplyAsync("--values", Values, "--set", "postgresql.headlessWithNotReadyAddresses=false");
        await database.UntilAsync(async () => !await database.HasNameAsync(unready), "the chart hides an unready pod");
        await database.ApplyAsync("--values", Values);
        await database.UntilAsync(() => database.HasNameAsync(unready), "the values give an unready pod its name");
        await database.UntilAsync(() => RunsRepmgrdAsync(unready), "the unready pod can be elected");
        var killed = await database.FindPrimaryAsync();

        await database.KillFromOutsideAsync(killed);

        await database.UntilAsync(
            async () =>
                database.ReadLog(killed).Count(line => Has(line, "starting monitoring")) > 1
                && (await database.ReadRolesAsync()).All(role => role is "primary" or "streaming"),
            "all servers run again"
        );
        Assert.NotEqual(killed, await database.FindPrimaryAsync());

        async Task<bool> RunsRepmgrdAsync(string pod) =>
            Has((await database.TryInPodAsync(pod, "cat", "/proc/1/comm")).StandardOutput, "repmgrd");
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
        await File.WriteAllTextAsync(decisions, "[postgres]\nplain orders.mark\nsequence orders.id default\n");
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
