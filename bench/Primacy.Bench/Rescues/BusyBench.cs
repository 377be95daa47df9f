using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>Shows that a recovery depends on the loss, and not on the size or the traffic of the database.</summary>
internal static class BusyBench
{
    /// <summary>The limit of the chart's pod.</summary>
    const int MebibytesMax = 512;

    /// <summary>The peaks of equal runs differ by the timing of the garbage collector.</summary>
    const double GrowthMax = 1.25;

    public static async Task<int> RunAsync(string[] arguments)
    {
        var (cases, timeout, output) = BenchSettings.Read(
            arguments,
            settings =>
                (
                    ReadCases(settings),
                    settings.Number("--timeout", 9, least: 1),
                    settings.Text("--output", "artifacts/rescue")
                )
        );
        BenchSettings.PrintLimit($"all {BusyShop.LostOrders} orders are back, within {MebibytesMax} MiB of memory");
        BenchSettings.PrintLimit($"more WAL takes at most {GrowthMax} times the memory");
        BenchSettings.PrintDeviation("the heap and the budget for saved WAL are those of the Helm chart");
        if (StackRun.Obstacle(PeerKind.Patroni) is { } obstacle)
        {
            await Console.Error.WriteLineAsync(obstacle);
            return 1;
        }
        Console.WriteLine(BusyOutcome.Heading);
        var (failed, earlier) = (0, new List<BusyOutcome>());
        foreach (var one in cases)
        {
            await using var round = new BusyRound(one, timeout);
            try
            {
                var outcome = await round.RunAsync();
                var failure = FindFailure(outcome, earlier);
                Console.WriteLine($"{outcome} {failure ?? "ok"} |");
                earlier.Add(outcome);
                failed += failure is null ? 0 : 1;
            }
            catch (Exception fault)
            {
                Console.WriteLine($"{one} did not finish: {fault.Message}");
                failed++;
            }
            round.SaveLogs(Path.Combine(output, $"{one}"));
        }
        Console.WriteLine($"{failed} of {cases.Length} runs failed. The logs are in {output}.");
        return failed == 0 ? 0 : 1;
    }

    static string? FindFailure(BusyOutcome outcome, List<BusyOutcome> earlier)
    {
        var least = earlier.Find(one => one.Case == outcome.Case with { WalMegabytes = one.Case.WalMegabytes });
        return outcome switch
        {
            { Back: not BusyShop.LostOrders } => "orders are missing",
            { Damage: [var first, ..] } => first,
            { ExitCode: not (0 or 3) } => $"recover exited with {outcome.ExitCode}",
            _ when outcome.Peaks["watch"] + outcome.Peaks["recover"] > MebibytesMax => "the pod has too little memory",
            _ when outcome.Peaks.Any(peak => peak.Value > least?.Peaks[peak.Key] * GrowthMax) => "the memory grows",
            _ => null,
        };
    }

    static BusyCase[] ReadCases(BenchSettings settings)
    {
        var (orders, tables) = (settings.Number("--orders", 4_000_000), settings.Number("--tables", 6000));
        var sizes = settings.Numbers("--wal", "200,2000").Where(size => size > 0).Order().ToArray();
        if (sizes is [] && tables == 0)
            throw new BenchUsageException("--wal and --tables are both 0, which leaves nothing to run.");
        return
        [
            .. settings
                .Choices("--routes", "recording,hook", Enum.GetValues<BusyRoute>())
                .SelectMany(route =>
                    sizes
                        .Select(size => new BusyCase(route, orders, size, 0))
                        .Concat(tables > 0 ? [new(route, 0, 0, tables)] : [])
                ),
        ];
    }
}

/// <param name="WalMegabytes">The WAL between the last checkpoint and the fork.</param>
/// <param name="Tables">The number of tables for notes, 100 of which get one with the lost orders.</param>
internal sealed record BusyCase(BusyRoute Route, int Orders, int WalMegabytes, int Tables)
{
    public override string ToString() => Tables > 0 ? $"{Route}-{Tables}-tables" : $"{Route}-{WalMegabytes}-MB";
}

internal enum BusyRoute
{
    /// <summary>The service has recorded the orders, and the old primary never returns.</summary>
    Recording,

    /// <summary>
    /// The service was cut off. The old primary returns after the new one has vacuumed, rewritten a table, and recycled
    /// all WAL around the fork.
    /// </summary>
    Hook,
}

/// <param name="Back">The lost orders that the new primary has exactly once, with all of their rows.</param>
/// <param name="Damage">The invariants of the shop that do not hold.</param>
internal sealed record BusyOutcome(BusyCase Case, int Back, List<string> Damage, int ExitCode)
{
    public const string Heading = """
        | run | WAL, MB | orders back | until saved, s | recover, s | service, MiB | recover, MiB | hook, MiB | result |
        | --- | --- | --- | --- | --- | --- | --- | --- | --- |
        """;

    public required long WalMegabytes { get; init; }

    /// <summary>The time from the promotion, or the return of the old primary, until the service has rows.</summary>
    public required double SavingSeconds { get; init; }

    public required double RecoverSeconds { get; init; }

    /// <summary>The peak resident memory of each command of Primacy, in MiB.</summary>
    public required IReadOnlyDictionary<string, long> Peaks { get; init; }

    public override string ToString() =>
        $"| {Case} | {WalMegabytes} | {Back} of {BusyShop.LostOrders} | {SavingSeconds:F1} | {RecoverSeconds:F1} "
        + $"| {Peaks["watch"]} | {Peaks["recover"]} | {Peaks["rescue"]} |";
}
