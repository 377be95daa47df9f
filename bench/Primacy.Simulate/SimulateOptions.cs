using System.Globalization;

namespace Primacy.Simulate;

/// <summary>Options of the simulations.</summary>
/// <param name="Seed">The first seed.</param>
/// <param name="Count">Number of simulations of each kind.</param>
/// <param name="Jobs">Number of parallel simulations.</param>
/// <param name="Keep">Directory for the scenarios of failed simulations.</param>
/// <param name="Kinds">Kinds of simulations.</param>
/// <param name="ContinuesAfterFailure">True to continue after a failure.</param>
internal sealed record SimulateOptions(
    int Seed,
    int Count,
    int Jobs,
    string Keep,
    string[] Kinds,
    bool ContinuesAfterFailure
)
{
    /// <summary>Returns null for invalid options.</summary>
    public static SimulateOptions? Parse(string[] arguments)
    {
        var options = new SimulateOptions(
            1,
            10_000,
            Environment.ProcessorCount,
            ".",
            ["wild", "storm", "split", "quiet", "protect", "partition", "second"],
            false
        );
        for (var i = 0; i < arguments.Length; i += 2)
        {
            if (i + 1 == arguments.Length || options.With(arguments[i], arguments[i + 1]) is not { } next)
                return null;
            options = next;
        }
        return options;
    }

    public static int PrintUsage()
    {
        Console.WriteLine(
            """
            bench/simulate [--seed 1] [--count 10000] [--jobs CORES] [--kind wild|storm|split|quiet|protect]
                           [--keep DIRECTORY] [--go-on no]
                Runs simulations of one minute each and compares Primacy's reports with the actual state. Exits with 1 after
                a failure, and writes the simulation as a scenario file to the directory, by default the current one.
                --go-on yes continues after failures and reports the first hundred.
            """
        );
        return 2;
    }

    SimulateOptions? With(string name, string value) =>
        name switch
        {
            "--seed" when Number(value) is { } seed => this with { Seed = seed },
            "--count" when Number(value) is { } count => this with { Count = count },
            "--jobs" when Number(value) is { } jobs => this with { Jobs = Math.Max(jobs, 1) },
            "--keep" => this with { Keep = value },
            "--go-on" when value is "yes" or "no" => this with { ContinuesAfterFailure = value == "yes" },
            "--kind" when value is "wild" or "storm" or "split" or "quiet" or "protect" or "partition" or "second" =>
                this with
                {
                    Kinds = [value],
                },
            _ => null,
        };

    static int? Number(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}
