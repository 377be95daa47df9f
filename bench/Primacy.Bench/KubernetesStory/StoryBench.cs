using System.Globalization;
using Primacy.Bench.Repairs;
using Primacy.Peers;
using Primacy.Peers.Kubernetes;

namespace Primacy.Bench.KubernetesStory;

/// <summary>
/// Splits a cluster with repmgr and pgpool on a real Kubernetes node, and leaves it to <c>protect</c>.
/// </summary>
internal static class StoryBench
{
    const string LogFile = "artifacts/kubernetes-story.log";

    /// <summary>Times from the kill to the start. After the last one, pgpool has failed over.</summary>
    static readonly int[] StartSeconds = [10, 8, 14, 70];

    public static async Task<int> RunAsync(string[] arguments)
    {
        var counts = BenchSettings.Read(
            arguments,
            settings =>
                (
                    Kills: settings.Number("--kills", 20),
                    Partitions: settings.Number("--partitions", 10),
                    Returns: settings.Number("--returns", 0),
                    RouterReturns: settings.Number("--router-returns", 3),
                    Lasting: settings.Number("--lasting", 3),
                    LostFences: settings.Number("--lost-fences", 3),
                    LateRouters: settings.Number("--late-routers", 3)
                )
        );
        BenchSettings.PrintLimit(
            "no row is lost or doubled, no read is stale once pgpool is moved, and no split needs a person"
        );
        if (await KubernetesNode.FindObstacleAsync(Environment.CurrentDirectory) is { } obstacle)
        {
            await Console.Error.WriteLineAsync(obstacle);
            return 1;
        }
        await using var node = await KubernetesNode.StartAsync(Environment.CurrentDirectory);
        var release = new ProtectedRelease(node, CampaignService.Executable);
        try
        {
            await release.InstallAsync();
            Console.WriteLine(
                "| fault | splits | rows to recover | rows lost | rows doubled | stale reads | second primary to a commit on a whole cluster, median and longest | longest outage, median |"
            );
            Console.WriteLine("| --- | --- | --- | --- | --- | --- | --- | --- |");
            var failed = await RunAsync(
                "returning router",
                counts.RouterReturns,
                async _ => await release.ReturnWithRouterAsync()
            );
            failed += await RunAsync(
                "kill",
                counts.Kills,
                attempt => release.KillAsync(TimeSpan.FromSeconds(StartSeconds[attempt % StartSeconds.Length]))
            );
            failed += await RunAsync(
                "partition",
                counts.Partitions,
                async _ => await release.PartitionAsync(isSilent: true)
            );
            failed += await RunAsync("return", counts.Returns, async _ => await release.ReturnAsync());
            failed += await RunAsync(
                "lasting partition",
                counts.Lasting,
                async _ => await release.LastingPartitionAsync()
            );
            failed += await RunAsync("lost fence", counts.LostFences, async _ => await release.LoseFenceAsync());
            failed += await RunAsync("late router", counts.LateRouters, async _ => await release.DelayRouterAsync());
            return failed == 0 ? 0 : 1;
        }
        // An unhandled exception would leave the directory of the node behind.
        catch (InvalidOperationException failure)
        {
            await Console.Error.WriteLineAsync(failure.Message);
            return 1;
        }
        finally
        {
            await File.WriteAllLinesAsync(LogFile, release.Log().Select(line => line.Text));
            await ReportExitsAsync(node);
        }
    }

    /// <summary>Prints the exit code and the log of each service that the kubelet has restarted.</summary>
    static async Task ReportExitsAsync(KubernetesNode node)
    {
        const string Columns =
            "-o=custom-columns=POD:.metadata.name,EXIT:.status.containerStatuses[0].lastState.terminated.exitCode";
        var pods = await node.TryRunAsync("kubectl", "--namespace=primacy", "get", "pods", "--no-headers", Columns);
        foreach (var line in pods.StandardOutput.Split('\n'))
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is not [var pod, not "<none>" and var exitCode])
                continue;
            var log = await node.TryRunAsync("kubectl", "--namespace=primacy", "logs", "--previous", pod);
            var report = WatchedProcess.DescribeExit(pod, exitCode, log.StandardOutput.Split('\n'));
            await Console.Error.WriteLineAsync(report);
        }
    }

    /// <summary>Repeats a fault until it has split the cluster often enough. Counts the failed rounds.</summary>
    static async Task<int> RunAsync(string fault, int count, Func<int, Task<ReleaseRound?>> run)
    {
        List<ReleaseRound> rounds = [];
        for (var attempt = 0; rounds.Count < count; attempt++)
        {
            var round = await run(attempt);
            await Console.Error.WriteLineAsync($"{fault} {attempt + 1}: {round?.ToString() ?? "no split"}");
            if (round is not null)
                rounds.Add(round);
        }
        if (count > 0)
            Console.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"| {fault} | {count} | {rounds.Sum(one => one.Missing)} | {rounds.Max(one => one.Lost)} | "
                        + $"{rounds.Max(one => one.Doubled)} | {rounds.Sum(one => one.StaleReads)} | "
                        + $"{Median(one => one.Healed):0} s, {rounds.Max(one => one.Healed).TotalSeconds:0} s | {Median(one => one.Outage):0} s |"
                )
            );
        return rounds.Count(one => !one.HasPassed);

        double Median(Func<ReleaseRound, TimeSpan> time) =>
            rounds.Select(time).Order().ElementAt(count / 2).TotalSeconds;
    }
}
