using System.Globalization;
using System.IO.Enumeration;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Repairs;

/// <summary>Runs each scenario with the HA manager alone and with <c>protect</c>, and prints a table.</summary>
internal sealed class ManagerCampaign(Dictionary<string, string> options)
{
    const int RepeatsMax = 2;

    public static async Task<int> RunAsync(string[] arguments)
    {
        var options = new Dictionary<string, string>
        {
            ["--scenario"] = "*",
            ["--arm"] = "both",
            ["--jobs"] = "2",
            ["--seed"] = "1",
            ["--returns"] = "20",
            ["--output"] = "artifacts/repair-managers",
        };
        foreach (var pair in arguments.Chunk(2))
        {
            if (pair is not [var name, var value] || !options.ContainsKey(name))
                return BenchOptions.Explain() + 1;
            options[name] = value;
        }
        return options["--arm"] is "both" or "alone" or "protect"
            ? await new ManagerCampaign(options).RunAsync()
            : BenchOptions.Explain() + 1;
    }

    async Task<int> RunAsync()
    {
        var returns = Enumerable.Range(1, options["--arm"] == "alone" ? 0 : Number("--returns"));
        CampaignRow[] all =
        [
            .. Scenario.All(Number("--seed")).Select(scenario => new CampaignRow(scenario, IsCompared: true)),
            .. returns.Select(number => new CampaignRow(Scenario.Return(Number("--seed"), number), IsCompared: false)),
        ];
        var patterns = options["--scenario"].Split(',');
        var rows = Array.FindAll(all, row => patterns.Any(pattern => Matches(pattern, row)));
        var error = patterns.FirstOrDefault(pattern => !all.Any(row => Matches(pattern, row))) is { } unknown
            ? $"'{unknown}' is not a scenario. There are: {string.Join(", ", all.Select(row => row.Scenario.Name))}"
            : rows.Select(row => StackRun.Obstacle(row.Scenario.Options.Manager))
                .FirstOrDefault(one => one is not null);
        if (error is not null)
        {
            await Console.Error.WriteLineAsync(error);
            return 1;
        }
        await Parallel.ForAsync(
            0,
            rows.Length,
            new ParallelOptions { MaxDegreeOfParallelism = Number("--jobs") },
            async (index, cancellation) => rows[index] = await RunRowAsync(rows[index], cancellation)
        );
        Console.WriteLine(CampaignRow.Table(rows));
        return rows.All(row => row.Failures is []) ? 0 : 1;
    }

    static bool Matches(string pattern, CampaignRow row) =>
        FileSystemName.MatchesSimpleExpression(pattern, row.Scenario.Name);

    int Number(string name) => int.Parse(options[name], CultureInfo.InvariantCulture);

    async Task<CampaignRow> RunRowAsync(CampaignRow row, CancellationToken cancellation)
    {
        if (options["--arm"] != "alone")
            row = row with { Protect = await RunArmAsync(row.Scenario, CampaignService.Executable, cancellation) };
        for (var repeat = 0; options["--arm"] != "protect" && row.IsCompared && repeat <= RepeatsMax; repeat++)
        {
            row = row with { Alone = await RunArmAsync(row.Scenario, executable: null, cancellation) };
            // A woken Patroni sometimes takes the leader key back. Runs are comparable if it did so in both or neither.
            if (
                row.Scenario.Options.Manager is not PeerKind.Patroni
                || row.Protect?.Survivor is not { } kept
                || (kept == "db1") == (row.Alone.Survivor == "db1")
            )
                break;
        }
        var outcome = row.Failures is [] ? "passed" : $"FAILED: {string.Join("; ", row.Failures)}";
        await Console.Error.WriteLineAsync($"{row.Scenario.Name} {outcome}");
        return row;
    }

    async Task<RunResult> RunArmAsync(Scenario scenario, string? executable, CancellationToken cancellation)
    {
        var start = Timeline.Now;
        var result = await StackRun.ExecuteAsync(scenario.Options, executable, scenario.Script, cancellation);
        var directory = Path.Combine(
            options["--output"],
            $"{scenario.Name}.{(executable is null ? "alone" : "protect")}"
        );
        result.Save(directory);
        await Console.Error.WriteLineAsync($"{directory}/timeline.txt after {Timeline.Now - start:0} s");
        return result;
    }
}
