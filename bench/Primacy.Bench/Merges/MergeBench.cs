using Primacy.Lab;

namespace Primacy.Bench.Merges;

/// <summary>
/// Merges the splits of real applications. The arm "plain" uses no setting and no option. The arm "prepared" leaves a
/// gap in the sequences at the promotion, and merges with the application's file of decisions.
/// </summary>
internal static class MergeBench
{
    /// <summary>The actions of 100 that must come back in the prepared arm.</summary>
    static readonly Dictionary<string, int> Goals = new()
    {
        ["redmine"] = 95,
        ["django"] = 95,
        ["mediawiki"] = 95,
        ["gitea"] = 0,
        ["request-tracker"] = 0,
    };

    public static async Task<int> RunAsync(string[] arguments)
    {
        var options = new Dictionary<string, string>
        {
            ["--application"] = string.Join(',', Goals.Keys),
            ["--arm"] = "plain,prepared",
            ["--seed"] = "1",
            ["--again"] = "no",
            ["--output"] = "artifacts/merge",
        };
        foreach (var pair in arguments.Chunk(2))
        {
            if (pair is not [var name, var value] || !options.ContainsKey(name))
                return BenchOptions.Explain();
            options[name] = value;
        }
        var isMet = true;
        foreach (var application in options["--application"].Split(','))
        foreach (var arm in options["--arm"].Split(','))
        {
            if (arm is not ("plain" or "prepared"))
                throw new ArgumentException($"--arm must be plain or prepared, got '{arm}'.");
            var isPrepared = arm is "prepared";
            var output = Path.GetFullPath($"{options["--output"]}/{application}-{arm}");
            await using var lab = await LabCluster.StartAsync(
                new LabOptions { Name = $"bench-merge-{Environment.ProcessId}", Instances = 2 }
            );
            var driver = await ApplicationDriver.InstallAsync(application, lab, options["--seed"]);
            var round = new MergeRound(lab, driver, output, isPrepared);
            await (options["--again"] is "yes" ? round.RestoreAsync() : round.SplitAsync());
            var verdict = await round.MergeAsync();
            Console.WriteLine($"{application}, {arm}: {verdict.Summary}. See {output}/verdict.txt");
            isMet &= verdict.IsHarmless && (!isPrepared || verdict.Right >= Goals.GetValueOrDefault(application));
        }
        return isMet ? 0 : 1;
    }
}
