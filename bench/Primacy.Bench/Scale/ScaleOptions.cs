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
    /// <summary>The default of Primacy.</summary>
    public const int DefaultIntervalMilliseconds = 200;

    public static ScaleOptions Read(BenchSettings settings) =>
        new(
            settings.Numbers("--instances", "3,300,1000,3000,10000"),
            settings.Number("--interval", DefaultIntervalMilliseconds),
            settings.Number("--window", 30),
            settings.Number("--splits", 9),
            settings.Number("--pause", 0)
        );
}
