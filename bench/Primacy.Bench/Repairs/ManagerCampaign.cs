using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Bench.Rejoins;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Repairs;

/// <summary>Draws a scenario from each seed, runs it with and without <c>protect</c>, and judges the results.</summary>
internal sealed class ManagerCampaign(Dictionary<string, string> options)
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        var defaults = new Dictionary<string, string>
        {
            ["--seeds"] = "1-40",
            ["--jobs"] = $"{Environment.ProcessorCount}",
            ["--arm"] = "both",
            ["--timeout"] = "3",
            ["--logs"] = "failed",
            ["--output"] = "artifacts/repair-managers",
        };
        return
            RejoinBench.Parse(arguments, defaults) is { } options
            && options["--arm"] is "both" or "protect" or "none"
            && options["--logs"] is "failed" or "all"
            && Positive(options["--jobs"]) is { } jobs
            && Positive(options["--timeout"]) is { } timeout
            && Seeds(options["--seeds"]) is { } seeds
            ? await new ManagerCampaign(options).RunAsync(seeds, jobs, timeout)
            : BenchOptions.Explain() + 1;
    }

    static int? Positive(string text) =>
        int.TryParse(text, CultureInfo.InvariantCulture, out var number) && number > 0 ? number : null;

    /// <summary>Parses a list such as "1-5,9"; null if it is not one.</summary>
    public static List<int>? Seeds(string text)
    {
        List<int> seeds = [];
        foreach (var ends in text.Split(',').Select(range => range.Split('-', 2)))
        {
            if (Positive(ends[0]) is not { } first || Positive(ends[^1]) is not { } last || last < first)
                return null;
            seeds.AddRange(Enumerable.Range(first, last - first + 1));
        }
        return seeds;
    }

    async Task<int> RunAsync(List<int> seeds, int jobs, int timeout)
    {
        if (options["--arm"] is "none")
        {
            seeds.ForEach(seed => Console.WriteLine($"seed {seed}: {Scenario.Draw(seed)}"));
            return 0;
        }
        var managers = seeds.Select(seed => Scenario.Draw(seed).Options.Manager).Distinct();
        if (managers.Select(StackRun.Obstacle).FirstOrDefault(one => one is not null) is { } obstacle)
        {
            await Console.Error.WriteLineAsync(obstacle);
            return 1;
        }
        var rows = new ConcurrentQueue<CampaignRow>();
        await Parallel.ForEachAsync(
            seeds,
            new ParallelOptions { MaxDegreeOfParallelism = jobs },
            async (seed, cancellation) => rows.Enqueue(await RunSeedAsync(seed, timeout, cancellation))
        );
        Console.WriteLine(CampaignRow.Summary([.. rows.OrderBy(row => row.Seed)]));
        return rows.All(row => row.Outcome is SeedOutcome.Passed) ? 0 : 1;
    }

    async Task<CampaignRow> RunSeedAsync(int seed, int timeout, CancellationToken cancellation)
    {
        var (start, scenario) = (Timeline.Now, Scenario.Draw(seed));
        scenario = scenario with { Options = scenario.Options with { TimeoutSeconds = timeout } };
        // The arms run at the same time, so that the machine is equally busy in both.
        var protect = StackRun.ExecuteAsync(scenario, CampaignService.Executable, cancellation);
        var alone = options["--arm"] is "both" ? await StackRun.ExecuteAsync(scenario, null, cancellation) : null;
        var row = new CampaignRow(seed, scenario, await protect, alone);
        var text = $"seed {seed} {row.Outcome} after {Timeline.Now - start:0} s: {row}";
        if (row.Outcome is not SeedOutcome.Passed || options["--logs"] is "all")
        {
            var directory = Path.Combine(options["--output"], $"{seed}");
            row.Protect.Save(Path.Combine(directory, "protect"));
            alone?.Save(Path.Combine(directory, "alone"));
            text += $"\n  logs: {directory}";
        }
        Console.WriteLine(text);
        return row;
    }
}
