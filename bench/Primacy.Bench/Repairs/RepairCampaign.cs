using System.Collections.Concurrent;

namespace Primacy.Bench.Repairs;

/// <summary>
/// Runs every kind of split with every fault at every step, and prints what the clients have experienced.
/// </summary>
internal static class RepairCampaign
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        var (runs, first, jobs) = BenchSettings.Read(
            arguments,
            settings =>
                (settings.Number("--runs", 200), settings.Number("--first", 0), settings.Number("--jobs", 8, least: 1))
        );
        BenchSettings.PrintLimit("no commit after the fence, no lost branch, and no stop of the wrong side");
        BenchSettings.PrintDeviation(
            $"{CampaignService.QuickResolution}, {CampaignService.NoVeto}, {CampaignService.NoRouterTime}"
        );
        var waiting = new ConcurrentQueue<int>(Enumerable.Range(first, runs));
        var results = new ConcurrentQueue<RoundResult>();
        await Task.WhenAll(Enumerable.Range(0, jobs).Select(job => WorkAsync(job, waiting, results)));
        Print([.. results], runs);
        return results.Count(one => one.IsCorrect) == runs ? 0 : 1;
    }

    static async Task WorkAsync(int job, ConcurrentQueue<int> waiting, ConcurrentQueue<RoundResult> results)
    {
        while (!waiting.IsEmpty)
        {
            await using var lab = await CampaignLab.StartAsync($"repair-{Environment.ProcessId}-{job}");
            while (waiting.TryDequeue(out var number))
            {
                var round = new CampaignRound(lab, number);
                try
                {
                    var result = await round.RunAsync();
                    results.Enqueue(result);
                    Console.WriteLine($"{round}: {result}");
                    if (result.IsCorrect)
                        continue;
                }
                // The run counts as unfinished, and the next one gets new servers.
                catch (Exception fault)
                {
                    Console.WriteLine($"{round}: UNFINISHED: {fault}");
                }
                await Console.Error.WriteLineAsync($"{round}\n{lab.Service.Log}");
                break;
            }
        }
    }

    static void Print(RoundResult[] results, int runs)
    {
        Console.WriteLine(
            $"""

            runs that ended healthy:           {results.Length} of {runs}
              without an operator:             {results.Count(one => one is { Approvals: 0, ManualRejoins: 0 })}
              with 'primacy rejoin' by hand:   {results.Count(one => one.ManualRejoins > 0)}
              with a fault:                    {results.Count(one => one.HadFault)}
            commits that only the loser had:   {results.Sum(one => one.LoserCommits)}
            commits after the fence:           {results.Sum(one => one.CommitsAfterFence)}
            branches lost:                     {results.Count(one => one.LostCommits > 0)}
            wrong side stopped:                {results.Count(one => one.IsWrongSideStopped)}
            """
        );
        foreach (var group in results.GroupBy(one => one.HadFault))
        {
            var seconds = group.Select(one => one.Seconds).Order().ToArray();
            Console.WriteLine(
                $"second primary to healthy, {(group.Key ? "with" : "without")} a fault: median {seconds[seconds.Length / 2]} s, "
                    + $"longest {seconds[^1]} s"
            );
        }
    }
}

/// <summary>The result of a run that ended with a healthy cluster.</summary>
internal sealed record RoundResult
{
    public required double Seconds { get; init; }

    public required bool HadFault { get; init; }

    public required int Approvals { get; init; }

    public required int ManualRejoins { get; init; }

    /// <summary>Acknowledged commits that are not on the kept primary.</summary>
    public required int LoserCommits { get; init; }

    /// <summary>Those of them that are in no recording.</summary>
    public required int LostCommits { get; init; }

    public required int CommitsAfterFence { get; init; }

    public required bool IsWrongSideStopped { get; init; }

    public bool IsCorrect => this is { LostCommits: 0, CommitsAfterFence: 0, IsWrongSideStopped: false };
}
