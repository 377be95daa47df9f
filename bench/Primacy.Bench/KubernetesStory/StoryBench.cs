using System.Globalization;
using Primacy.Bench.Repairs;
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
        var counts = new Dictionary<string, int>
        {
            ["--kills"] = 20,
            ["--partitions"] = 10,
            ["--returns"] = 0,
            ["--lasting"] = 3,
            ["--lost-fences"] = 3,
            ["--late-routers"] = 3,
        };
        foreach (var pair in arguments.Chunk(2))
        {
            if (pair is not [var name, var count] || !counts.ContainsKey(name))
                return BenchOptions.Explain() + 1;
            counts[name] = int.Parse(count, CultureInfo.InvariantCulture);
        }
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
                "| fault | splits | rows only in the export | rows lost | second primary to a commit on a whole cluster, median and longest | longest outage, median |"
            );
            Console.WriteLine("| --- | --- | --- | --- | --- | --- |");
            var lost = await RunAsync(
                "kill",
                counts["--kills"],
                attempt => release.KillAsync(TimeSpan.FromSeconds(StartSeconds[attempt % StartSeconds.Length]))
            );
            lost += await RunAsync(
                "partition",
                counts["--partitions"],
                async _ => await release.PartitionAsync(isSilent: true)
            );
            lost += await RunAsync("return", counts["--returns"], async _ => await release.ReturnAsync());
            lost += await RunAsync(
                "lasting partition",
                counts["--lasting"],
                async _ => await release.LastingPartitionAsync()
            );
            lost += await RunAsync("lost fence", counts["--lost-fences"], async _ => await release.LoseFenceAsync());
            lost += await RunAsync(
                "late router",
                counts["--late-routers"],
                async _ => await release.DelayRouterAsync()
            );
            return lost == 0 ? 0 : 1;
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
        }
    }

    /// <summary>Repeats a fault until it has split the cluster often enough. Returns the number of lost rows.</summary>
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
                    $"| {fault} | {count} | {rounds.Sum(one => one.Missing - one.Lost)} | {rounds.Sum(one => one.Lost)} | "
                        + $"{Median(one => one.Healed):0} s, {rounds.Max(one => one.Healed).TotalSeconds:0} s | {Median(one => one.Outage):0} s |"
                )
            );
        return rounds.Sum(one => one.Lost);

        double Median(Func<ReleaseRound, TimeSpan> time) =>
            rounds.Select(time).Order().ElementAt(count / 2).TotalSeconds;
    }
}
