using System.Globalization;
using System.Text.Json;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Merges random histories with one "y", and asks the primary what became of each. Every other merge is undone and
/// repeated after more work of the application. bench/histories selects other seeds.
/// </summary>
public sealed class RandomHistoryTests : IDisposable
{
    /// <summary>Each seed is a database. This many share their servers.</summary>
    const int SeedsPerFailover = 16;

    readonly TemporaryDirectory _home = new();

    public static TheoryData<int[]> Failovers
    {
        get
        {
            var range = (Environment.GetEnvironmentVariable("PRIMACY_HISTORY_SEEDS") ?? "1-4")
                .Split('-')
                .Select(seed => int.Parse(seed, CultureInfo.InvariantCulture))
                .ToArray();
            return [.. Enumerable.Range(range[0], range[^1] - range[0] + 1).Chunk(SeedsPerFailover)];
        }
    }

    public void Dispose() => _home.Dispose();

    [Theory]
    [MemberData(nameof(Failovers))]
    public async Task Auto_DiscardsDoublesAndChangesNothingSilently(int[] seeds)
    {
        var losses = seeds.ToDictionary(seed => $"seed_{seed}", seed => new RandomHistories(seed));
        await using MergeLab lab = new(await WalEvidenceLab.StartAsync());
        await lab.SplitDatabasesAsync(losses.ToDictionary(one => one.Key, one => one.Value.Sides));
        await lab.ExportAsync();
        List<string> results = [];

        foreach (var (index, (database, loss)) in losses.Index())
        {
            var outcomes = await MergeAsync(lab, database, loss);
            if (index % 2 == 1 && !outcomes.Any(IsFault))
            {
                await lab.RunAsync(Kept, database, loss.LaterWork);
                if (outcomes.Exists(one => one.StartsWith("back", StringComparison.Ordinal)))
                    Terminal.Expect(await RecoverAsync(lab, database, "--undo"), 0);
                outcomes = await MergeAsync(lab, database, loss);
            }
            results.AddRange(outcomes);
        }

        if (Environment.GetEnvironmentVariable("PRIMACY_HISTORY_RESULTS") is { } file)
            await File.AppendAllLinesAsync(file, results, TestContext.Current.CancellationToken);
        Assert.DoesNotContain(results, IsFault);
        Assert.Contains(results, one => one.StartsWith("back", StringComparison.Ordinal));
    }

    static bool IsFault(string outcome) => outcome.Split(' ')[0] is not ("back" or "waiting" or "skipped");

    /// <summary>Returns a line for each history, which begins with its outcome and its repetition.</summary>
    async Task<List<string>> MergeAsync(MergeLab lab, string database, RandomHistories loss)
    {
        var before = await ReadRowsAsync();
        // Only a dry run lists the transactions.
        var states = (await ReportAsync("--dry-run"))
            .GetProperty("transactions")
            .EnumerateArray()
            .ToDictionary(one => $"{one.GetProperty("id")}", one => $"{one.GetProperty("state")}");
        var merge = await ReportAsync();
        Assert.Equal(states.Values.Count(state => state is "held"), merge.GetProperty("held").GetInt32());
        var after = await ReadRowsAsync();
        List<string> outcomes = [];
        foreach (var history in loss.All)
        {
            var state = states.GetValueOrDefault(
                await lab.RunAsync(Lost, database, $"SELECT xmin FROM {history.LostRow}")
            );
            var isUnchanged = before.GetValueOrDefault(history.Who) == after.GetValueOrDefault(history.Who);
            var outcome = state switch
            {
                "held" when isUnchanged => "waiting",
                "skipped" when isUnchanged => history.Repetition is Repetition.Proven ? "skipped" : "discarded",
                "ready" when history.Repetition is Repetition.Equal or Repetition.Proven => "doubled",
                "ready" when await lab.RunAsync(Kept, database, history.Effect) is "t" => "back",
                _ => "changed",
            };
            outcomes.Add($"{outcome} {history.Repetition} {database}: {history.Lost}");
        }
        return outcomes;

        async Task<JsonElement> ReportAsync(params string[] options)
        {
            var run = await RecoverAsync(lab, database, ["--auto", "--output", "json", .. options]);
            Assert.True(run.Exit is 0 or 3, run.Error);
            return JsonElement.Parse(run.Out).GetProperty("copies")[0].GetProperty("databases")[0];
        }

        async Task<Dictionary<string, string>> ReadRowsAsync() =>
            await lab.RunAsync(Kept, database, loss.RowsQuery) is [_, ..] json
                ? JsonSerializer.Deserialize<Dictionary<string, string>>(json)!
                : [];
    }

    Task<Cli.CliRun> RecoverAsync(MergeLab lab, string database, params string[] options) =>
        new Terminal(
            new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = lab.Servers.Lab.Password }
        ).RecoverAsync([.. lab.ListRecoverOptions(database), "--yes", .. options]);
}
