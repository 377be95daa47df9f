using System.Globalization;
using Primacy.Lab;

namespace Primacy.Bench.Merges;

/// <summary>Recovers the lost actions of real applications. It fails if one is wrong, or doubled.</summary>
internal static class MergeBench
{
    const string Applications =
        "shop,ledger,django,redmine,roundcube,tryton,mediawiki,gitea,request-tracker,mailman,mlflow,vendure,wagtail";

    /// <summary>The questions after which a failover is first judged.</summary>
    const int FewQuestions = 3;

    /// <summary>The applications that also fail the prepared arm with fewer than 95 right actions.</summary>
    static readonly string[] CompleteWhenPrepared = ["redmine", "django", "mediawiki"];

    public static async Task<int> RunAsync(string[] arguments)
    {
        var options = new Dictionary<string, string>
        {
            ["--application"] = Applications,
            ["--arm"] = "failover,plain,prepared",
            ["--seed"] = "1",
            ["--repeated"] = "10",
            ["--again"] = "no",
            ["--output"] = "artifacts/merge",
        };
        foreach (var pair in arguments.Chunk(2))
        {
            if (pair is not [var name, var value] || !options.ContainsKey(name))
                return BenchOptions.Explain();
            options[name] = value;
        }
        var repeated = int.Parse(options["--repeated"], CultureInfo.InvariantCulture);
        var isMet = true;
        foreach (var application in options["--application"].Split(','))
        foreach (var armName in options["--arm"].Split(','))
        {
            if (!Enum.TryParse<MergeArm>(armName, ignoreCase: true, out var arm))
                throw new ArgumentException($"--arm must be failover, plain or prepared, got '{armName}'.");
            var output = Path.GetFullPath($"{options["--output"]}/{application}-{armName}");
            await using var lab = await LabCluster.StartAsync(
                new LabOptions { Name = $"bench-merge-{Environment.ProcessId}", Instances = 2 }
            );
            var driver = await ApplicationDriver.InstallAsync(application, lab, options["--seed"]);
            await using var round = new MergeRound(lab, driver, output, arm);
            await (options["--again"] is "yes" ? round.RestoreAsync() : round.LoseActionsAsync(repeated));
            Console.WriteLine($"{application}, {armName} (see {output})");
            var verdicts = await RecoverAsync(round, arm is MergeArm.Failover ? [FewQuestions, int.MaxValue] : [0]);
            isMet &= verdicts.All(one => one.IsHarmless);
            if (arm is MergeArm.Prepared && CompleteWhenPrepared.Contains(application))
                isMet &= verdicts[0].Right >= 95;
        }
        return isMet ? 0 : 1;
    }

    /// <summary>Merges and judges after each number of questions, as long as there are new answers.</summary>
    static async Task<List<MergeVerdict>> RecoverAsync(MergeRound round, int[] limits)
    {
        var person = round.CreateOperator();
        List<MergeVerdict> verdicts = [];
        foreach (var limit in limits)
        {
            if (!await person.AnswerAsync(limit) && verdicts.Count > 0)
                break;
            await person.ApplyAsync();
            verdicts.Add(await round.JudgeAsync($"verdict-{verdicts.Count + 1}.txt"));
            Console.WriteLine($"  after {person.Questions} questions: {verdicts[^1].Summary}");
        }
        return verdicts;
    }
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
