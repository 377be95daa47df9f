using System.Text.RegularExpressions;
using Primacy.Bench.Repairs;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>Runs the trials of <c>primacy guard --watch</c> side by side, and prints a table for each part.</summary>
internal sealed class PartitionBench(BenchSettings settings)
{
    readonly Part[] _parts = settings.Choices("--parts", "partitions,harmless,kills,cost", Enum.GetValues<Part>());
    readonly string _cases = settings.Text("--cases", "");
    readonly int _rounds = settings.Number("--rounds", 1, least: 1);
    readonly int _events = settings.Number("--events", 40, least: 1);
    readonly HarmlessKind[] _kinds = settings.Choices(
        "--kinds",
        string.Join(',', Enum.GetNames<HarmlessKind>()),
        Enum.GetValues<HarmlessKind>()
    );
    readonly int _kills = settings.Number("--kills", 12, least: 1);
    readonly int _seed = settings.Number("--seed", 1);
    readonly int _jobs = settings.Number("--jobs", 5, least: 1);
    readonly string _output = settings.Text("--output", "artifacts/partitions");

    enum Part
    {
        Partitions,
        Harmless,
        Kills,
        Cost,
    }

    public static Task<int> RunAsync(string[] arguments) =>
        BenchSettings.Read(arguments, given => new PartitionBench(given)).RunAsync();

    static void PrintLimits()
    {
        BenchSettings.PrintLimit(
            "a primary without standbys and service acknowledges no commit after the promotion; "
                + $"the goal is {PartitionTrial.GoalSeconds} s after the cut"
        );
        BenchSettings.PrintLimit("after recover, each acknowledged row exists once");
        BenchSettings.PrintLimit(
            "a harmless event causes no fence, no error without a shutdown, "
                + $"and no wait of over {HarmlessTrial.ExtraWaitSeconds} s more than its interruption"
        );
        BenchSettings.PrintLimit($"{KillTrial.CleanSeconds} s after a kill, each member has the user's setting again");
        BenchSettings.PrintLimit(
            $"goals for the guard: {CostTrial.GoalMegabytes} MB, {CostTrial.GoalPercent} % of a core"
        );
    }

    async Task<int> RunAsync()
    {
        PrintLimits();
        var obstacles = ClusterLayout.All.Select(layout => StackRun.Obstacle(layout.Manager));
        if (obstacles.FirstOrDefault(one => one is not null) is { } obstacle)
            throw new BenchUsageException(obstacle);
        List<Trial> trials = [];
        // One part after the other, so that an overload does not disturb the times of a partition.
        foreach (var part in _parts)
            trials.AddRange(await RunPartAsync(part));
        if (trials is [])
            throw new BenchUsageException($"--cases matches no case of these parts, got '{_cases}'.");
        foreach (var trial in trials)
            trial.Faults.ForEach(fault => Console.WriteLine($"FAILED {trial.Name}: {fault}"));
        Console.WriteLine($"{trials.Count(one => one.Faults is [])} of {trials.Count} cases passed. Logs: {_output}");
        return trials.TrueForAll(one => one.Faults is []) ? 0 : 1;
    }

    Task<Trial[]> RunPartAsync(Part part) =>
        part switch
        {
            Part.Partitions => RunAllAsync(
                from round in Enumerable.Range(1, _rounds)
                from plan in PartitionCase.All
                let name = _rounds == 1 ? $"{plan}" : $"{plan}-{round}"
                select new PartitionTrial(plan, name, RandomOf(name)),
                PartitionTrial.Report
            ),
            Part.Harmless => RunAllAsync(
                ClusterLayout.All.Select(layout => new HarmlessTrial(layout, _kinds, _events, RandomOf($"{layout}"))),
                HarmlessTrial.Report
            ),
            Part.Kills => RunAllAsync(
                KillTrial.Cases.Select(one => new KillTrial(
                    one.Layout,
                    one.Names,
                    _kills,
                    RandomOf($"{one.Layout}{one.Names.Name}")
                )),
                KillTrial.Report
            ),
            _ => RunAllAsync(
                ClusterLayout.All.Where(layout => layout.Members == 3).Select(layout => new CostTrial(layout)),
                CostTrial.Report
            ),
        };

    /// <summary>Returns the numbers of a case, which do not depend on the other cases that are selected.</summary>
    Random RandomOf(string name) => new(name.Aggregate(_seed, (hash, letter) => unchecked((31 * hash) + letter)));

    async Task<Trial[]> RunAllAsync<T>(IEnumerable<T> all, Func<IEnumerable<T>, string> report)
        where T : Trial
    {
        var trials = all.Where(one => Regex.IsMatch(one.Name, _cases)).ToArray();
        await Parallel.ForEachAsync(
            trials,
            new ParallelOptions { MaxDegreeOfParallelism = _jobs },
            async (trial, _) =>
            {
                await RunTrialAsync(trial);
                await Console.Error.WriteAsync($"{trial.Name} has ended:\n{report([trial])}");
            }
        );
        if (trials is not [])
            Console.WriteLine(report(trials));
        return [.. trials];
    }

    async Task RunTrialAsync(Trial trial)
    {
        await using var cluster = new GuardedCluster(trial.Options, Path.GetFullPath(CampaignService.Executable));
        try
        {
            cluster.Note($"{trial.Name} begins");
            await cluster.StartAsync(trial.HasGuards);
            await trial.RunAsync(cluster);
        }
        catch (Exception e)
        {
            cluster.Note($"{e}");
            trial.Fail(cluster, $"the trial did not end: {e.Message.Split('\n')[0]}");
        }
        cluster.Save(Path.Combine(_output, trial.Name));
    }
}
