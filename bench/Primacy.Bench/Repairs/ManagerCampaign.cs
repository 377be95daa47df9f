using System.Collections.Concurrent;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Repairs;

/// <summary>Draws a scenario from each seed, runs it with and without <c>protect</c>, and judges the results.</summary>
internal sealed class ManagerCampaign(BenchSettings settings)
{
    readonly int[] _seeds = settings.Numbers("--seeds", "1-40");
    readonly int _jobs = settings.Number("--jobs", Environment.ProcessorCount, least: 1);
    readonly string _arm = settings.Choice("--arm", "both", ["both", "protect", "none"]);
    readonly int _timeout = settings.Number("--timeout", 3, least: 1);
    readonly bool _hasDefaultTimes = settings.Choice("--times", "default", ["default", "short"]) is "default";
    readonly string _logs = settings.Choice("--logs", "failed", ["failed", "all"]);
    readonly string _output = settings.Text("--output", "artifacts/repair-managers");

    public static Task<int> RunAsync(string[] arguments) =>
        BenchSettings.Read(arguments, given => new ManagerCampaign(given)).RunAsync();

    void PrintLimits()
    {
        BenchSettings.PrintLimit($"a clear loser accepts writes for at most {2 * _timeout} s");
        BenchSettings.PrintLimit(
            _arm is "both"
                ? $"outage, shutdown and lost work last at most {_timeout} s longer than without Primacy"
                : "NOT compared with a cluster without Primacy, which needs --arm both"
        );
        BenchSettings.PrintDeviation("maxLostTransactions as each seed draws it");
        if (!_hasDefaultTimes)
            BenchSettings.PrintDeviation($"keepFiringFor: 1s, vetoTime: 1s, routerTime: {_timeout}s");
    }

    async Task<int> RunAsync()
    {
        if (_arm is "none")
        {
            foreach (var seed in _seeds)
                Console.WriteLine($"seed {seed}: {Scenario.Draw(seed)}");
            return 0;
        }
        PrintLimits();
        var managers = _seeds.Select(seed => Scenario.Draw(seed).Options.Manager).Distinct();
        if (managers.Select(StackRun.Obstacle).FirstOrDefault(one => one is not null) is { } obstacle)
        {
            await Console.Error.WriteLineAsync(obstacle);
            return 1;
        }
        var rows = new ConcurrentQueue<CampaignRow>();
        await Parallel.ForEachAsync(
            _seeds,
            new ParallelOptions { MaxDegreeOfParallelism = _jobs },
            async (seed, cancellation) => rows.Enqueue(await RunSeedAsync(seed, cancellation))
        );
        Console.WriteLine(CampaignRow.Summary([.. rows.OrderBy(row => row.Seed)]));
        return rows.All(row => row.Outcome is SeedOutcome.Passed) ? 0 : 1;
    }

    async Task<CampaignRow> RunSeedAsync(int seed, CancellationToken cancellation)
    {
        var (start, scenario) = (Timeline.Now, Scenario.Draw(seed));
        scenario = scenario with
        {
            Options = scenario.Options with { TimeoutSeconds = _timeout, HasDefaultTimes = _hasDefaultTimes },
        };
        // The arms run at the same time, so that the machine is equally busy in both.
        var protect = StackRun.ExecuteAsync(scenario, CampaignService.Executable, cancellation);
        var alone = _arm is "both" ? await StackRun.ExecuteAsync(scenario, null, cancellation) : null;
        var row = new CampaignRow(seed, scenario, await protect, alone);
        var text = $"seed {seed} {row.Outcome} after {Timeline.Now - start:0} s: {row}";
        if (row.Outcome is not SeedOutcome.Passed || _logs is "all")
        {
            var directory = Path.Combine(_output, $"{seed}");
            row.Protect.Save(Path.Combine(directory, "protect"));
            alone?.Save(Path.Combine(directory, "alone"));
            text += $"\n  logs: {directory}";
        }
        Console.WriteLine(text);
        return row;
    }
}
