using System.Globalization;
using System.Text.Json;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Checks that no history in which both primaries touch the same rows is applied without answers. It then merges with
/// sums and new keys, and asks the primary what became of each history. Every other merge is undone and repeated after
/// more work of the application. bench/histories selects other seeds.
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

    string NewKeys => Path.Combine(_home.Path, "new-keys.txt");

    public void Dispose() => _home.Dispose();

    [Theory]
    [MemberData(nameof(Failovers))]
    public async Task Recover_AppliesNoTouchedWorkWithoutAnswers_AndLosesOrDoublesNothing(int[] seeds)
    {
        var losses = seeds.ToDictionary(seed => $"seed_{seed}", seed => new RandomHistories(seed));
        await using MergeLab lab = new(await WalEvidenceLab.StartAsync());
        await lab.SplitDatabasesAsync(losses.ToDictionary(one => one.Key, one => one.Value.Sides));
        await lab.ExportAsync();
        await File.WriteAllTextAsync(NewKeys, "sequence *.* default", TestContext.Current.CancellationToken);
        List<string> results = [];

        foreach (var (index, (database, loss)) in losses.Index())
        {
            results.AddRange(await ListWithoutAnswersAsync(lab, database, loss));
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

    static bool IsFault(string outcome) => outcome.Split(' ')[0] is not ("back" or "waiting" or "ready" or "held");

    /// <summary>Returns a line for each history, which begins with its state and whether both sides touch it.</summary>
    async Task<List<string>> ListWithoutAnswersAsync(MergeLab lab, string database, RandomHistories loss)
    {
        var states = await ReadStatesAsync(lab, database, loss);
        return
        [
            .. loss.All.Select(history =>
                (states[history.Who], history.IsTouched) switch
                {
                    ("ready", true) => $"guessed Touched {database}: {history.Lost}",
                    var (state, isTouched) =>
                        $"{state} {(isTouched ? "Touched" : "Untouched")} {database}: {history.Lost}",
                }
            ),
        ];
    }

    /// <summary>Returns the state of each customer's lost transaction. Only a dry run lists the transactions.</summary>
    async Task<Dictionary<string, string?>> ReadStatesAsync(
        MergeLab lab,
        string database,
        RandomHistories loss,
        params string[] options
    )
    {
        var states = (await ReportAsync(lab, database, ["--dry-run", .. options]))
            .GetProperty("transactions")
            .EnumerateArray()
            .ToDictionary(one => $"{one.GetProperty("id")}", one => $"{one.GetProperty("state")}");
        var query = loss.All.Select(one => $"(SELECT xmin::text FROM {one.LostRow} LIMIT 1)");
        var ids = await lab.RunAsync(
            Lost,
            database,
            $"SELECT array_to_string(ARRAY[{string.Join(", ", query)}], ' ', 'none')"
        );
        return loss
            .All.Zip(ids.Split(' '))
            .ToDictionary(one => one.First.Who, one => states.GetValueOrDefault(one.Second));
    }

    /// <summary>Returns a line for each history, which begins with its outcome and its repetition.</summary>
    async Task<List<string>> MergeAsync(MergeLab lab, string database, RandomHistories loss)
    {
        string[] answers = ["--auto", "--decisions", NewKeys];
        var before = await ReadRowsAsync();
        var states = await ReadStatesAsync(lab, database, loss, answers);
        var merge = await ReportAsync(lab, database, answers);
        Assert.Equal(states.Values.Count(state => state is "held"), merge.GetProperty("held").GetInt32());
        var after = await ReadRowsAsync();
        List<string> outcomes = [];
        foreach (var history in loss.All)
        {
            var isUnchanged = before.GetValueOrDefault(history.Who) == after.GetValueOrDefault(history.Who);
            var outcome = states[history.Who] switch
            {
                "held" when isUnchanged => "waiting",
                "skipped" when isUnchanged => "discarded",
                "ready" when history.Repetition is Repetition.Equal => "doubled",
                "ready" when await lab.RunAsync(Kept, database, history.Effect) is "t" => "back",
                _ => "changed",
            };
            outcomes.Add($"{outcome} {history.Repetition} {database}: {history.Lost}");
        }
        return outcomes;

        async Task<Dictionary<string, string>> ReadRowsAsync() =>
            await lab.RunAsync(Kept, database, loss.RowsQuery) is [_, ..] json
                ? JsonSerializer.Deserialize<Dictionary<string, string>>(json)!
                : [];
    }

    async Task<JsonElement> ReportAsync(MergeLab lab, string database, string[] options)
    {
        var run = await RecoverAsync(lab, database, ["--output", "json", .. options]);
        Assert.True(run.Exit is 0 or 3, run.Error);
        return JsonElement.Parse(run.Out).GetProperty("copies")[0].GetProperty("databases")[0];
    }

    Task<Cli.CliRun> RecoverAsync(MergeLab lab, string database, params string[] options) =>
        new Terminal(
            new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = lab.Servers.Lab.Password }
        ).RecoverAsync([.. lab.ListRecoverOptions(database), "--yes", .. options]);
}
