using System.Collections.Concurrent;
using Primacy.Lab;
using Primacy.Peers.Merges;

namespace Primacy.Bench.Merges;

/// <summary>Recovers the lost actions of real applications, and counts what became of them.</summary>
internal sealed class MergeBench(MergeOptions options)
{
    const int PreparedBackMin = 95;

    /// <summary>The applications that also fail the prepared arm if too few actions are back.</summary>
    static readonly string[] CompleteWhenPrepared = ["redmine", "django", "mediawiki"];

    readonly ConcurrentQueue<MergeOutcome> _outcomes = new();
    int _finished;

    public async Task<int> RunAsync()
    {
        BenchSettings.PrintLimit("no action is wrong or discarded, and in the end none is there twice");
        BenchSettings.PrintLimit("--auto doubles at most 2 % of the repeated actions");
        if (options.Arms.Contains(MergeArm.Prepared))
            BenchSettings.PrintLimit(
                $"prepared, {string.Join(", ", CompleteWhenPrepared)} get {PreparedBackMin} actions back"
            );
        List<Application> applications = [];
        foreach (var name in options.Applications)
            applications.Add(await Application.InstallAsync(name));
        Console.WriteLine(MergeOutcome.Heading);
        await Parallel.ForEachAsync(
            applications,
            new ParallelOptions { MaxDegreeOfParallelism = options.Jobs },
            async (application, _) => await TryAsync(application.Name, () => RunRoundsAsync(application))
        );
        foreach (
            var arm in _outcomes
                .OrderBy(one => one.Application, StringComparer.Ordinal)
                .GroupBy(one => $"{one.Arm}, {one.Stage}")
        )
        {
            Console.WriteLine($"\n{arm.Key}, all seeds:\n{MergeOutcome.Heading}");
            foreach (var rounds in arm.GroupBy(one => one.Application))
                Console.WriteLine(MergeOutcome.Format(rounds.Key, [.. rounds]));
            Console.WriteLine(MergeOutcome.Format("all", [.. arm]));
        }
        var planned = applications.Count * options.Arms.Length * options.Seeds.Length;
        Console.WriteLine($"{_finished} of {planned} rounds finished. The details are in {options.Output}.");
        var auto = _outcomes.Where(one => one.IsAuto).Select(one => one.Verdict).ToArray();
        return _finished == planned && MeetsLimits(auto) && _outcomes.Where(one => !one.IsAuto).All(MeetsLimits)
            ? 0
            : 1;
    }

    static bool MeetsLimits(MergeVerdict[] auto) =>
        auto.Sum(one => one.Count(MergeFinding.Wrong) + one.Count(MergeFinding.Discarded)) == 0
        && auto.Sum(one => one.Count(MergeFinding.Twice)) <= 0.02 * auto.Sum(one => one.Repeated);

    static bool MeetsLimits(MergeOutcome outcome)
    {
        var mustBeComplete = outcome.Arm is MergeArm.Prepared && CompleteWhenPrepared.Contains(outcome.Application);
        return outcome.Verdict.IsHarmless
            && (!mustBeComplete || outcome.Verdict.Count(MergeFinding.Back) >= PreparedBackMin);
    }

    async Task RunRoundsAsync(Application application)
    {
        var start = options.MergesAgain ? null : await SetUpAsync(application);
        foreach (var arm in options.Arms)
        foreach (var seed in options.Seeds)
        {
            var one = new MergeCase(application, arm, seed);
            await TryAsync($"{one}", () => RunRoundAsync(one, start));
        }
    }

    /// <summary>Creates the application's objects from before the fork, which all seeds share.</summary>
    async Task<SavedServer> SetUpAsync(Application application)
    {
        var directory = Directory.CreateDirectory($"{options.Output}/{application.Name}").FullName;
        var start = new SavedServer($"{directory}/saved");
        if (options.ReusesSetup && start.Exists)
            return start;
        await using var lab = await StartLabAsync(application, instances: 1);
        await lab.CreateShopAsync(1, CancellationToken.None);
        var driver = new ApplicationDriver(application, lab, seed: "0");
        await driver.RunAsync(1, ApplicationDriver.Tags('B', 1, 225), $"{directory}/fork.txt");
        await start.SaveAsync(lab, 1);
        return start;
    }

    /// <param name="start">The application before the fork; null repeats the merge of an earlier run.</param>
    async Task RunRoundAsync(MergeCase one, SavedServer? start)
    {
        await using var lab = await StartLabAsync(one.Application, instances: 2);
        await using var round = new MergeRound(lab, one, options);
        await (start is null ? round.RestoreAsync() : round.LoseActionsAsync(start));
        await foreach (var outcome in round.RecoverAsync())
        {
            _outcomes.Enqueue(outcome);
            Console.WriteLine(MergeOutcome.Format($"{one}, {outcome.Stage}", [outcome]));
        }
        Interlocked.Increment(ref _finished);
    }

    static Task<LabCluster> StartLabAsync(Application application, int instances) =>
        LabCluster.StartAsync(new() { Name = $"{application.Name}-{Environment.ProcessId}", Instances = instances });

    static async Task TryAsync(string name, Func<Task> run)
    {
        try
        {
            await run();
        }
        catch (Exception fault)
        {
            Console.WriteLine($"{name} did not finish: {fault}");
        }
    }
}

internal sealed record MergeCase(Application Application, MergeArm Arm, int Seed)
{
    public override string ToString() => $"{Application.Name}/{Arm}-{Seed}";
}

internal enum MergeArm
{
    /// <summary>A crash loses 40 actions, of which users repeat some, with the defaults of <c>init</c>.</summary>
    Failover,

    /// <summary>A split of 100 actions, with no setting and no answer.</summary>
    Plain,

    /// <summary>The same split with a gap in the sequences, and the application's file of decisions.</summary>
    Prepared,
}
