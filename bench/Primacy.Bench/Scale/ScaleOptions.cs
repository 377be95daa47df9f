using System.Globalization;

namespace Primacy.Bench.Scale;

/// <summary>Options of <c>bench/scale</c>.</summary>
/// <param name="Instances">Numbers of monitored instances, with one run for each.</param>
/// <param name="IntervalMilliseconds">The time between probes.</param>
/// <param name="WindowSeconds">Duration of the measurement of processor time.</param>
/// <param name="Splits">Number of further clusters, each of which is split once in a run.</param>
/// <param name="PauseSeconds">The time between splits. Without it, the WAL of earlier ones is still being read.</param>
internal sealed record ScaleOptions(
    int[] Instances,
    int IntervalMilliseconds,
    int WindowSeconds,
    int Splits,
    int PauseSeconds
)
{
    public static ScaleOptions Parse(string[] arguments) =>
        arguments
            .Chunk(2)
            .Aggregate(
                new ScaleOptions([3, 300, 1000, 3000, 10_000], 500, 30, 9, 0),
                (options, pair) =>
                    pair switch
                    {
                        ["--instances", var list] => options with { Instances = [.. list.Split(',').Select(Number)] },
                        ["--interval", var value] => options with { IntervalMilliseconds = Number(value) },
                        ["--window", var value] => options with { WindowSeconds = Number(value) },
                        ["--splits", var value] => options with { Splits = Number(value) },
                        ["--pause", var value] => options with { PauseSeconds = Number(value) },
                        _ => throw new ArgumentException($"'{string.Join(' ', pair)}' is not an option; see --help."),
                    }
            );

    static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
