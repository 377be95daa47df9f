namespace Primacy.Bench.ProbeCost;

/// <summary>Options of <c>bench/probe</c>.</summary>
/// <param name="Instances">Numbers of monitored instances, with one run for each.</param>
/// <param name="WarmUpSeconds">Duration of the warm-up, which includes just-in-time compilation.</param>
/// <param name="WindowSeconds">Duration of the measurement. The default includes one check of the protection.</param>
/// <param name="Scrapes">Number of scrapes of each postgres_exporter.</param>
/// <param name="Sessions">Idle client sessions on each server.</param>
/// <param name="Other">Another build of Primacy to compare with; null for none.</param>
internal sealed record ProbeOptions(
    int[] Instances,
    int WarmUpSeconds,
    int WindowSeconds,
    int Scrapes,
    int Sessions,
    string? Other
)
{
    /// <summary>False for the mode observe, which does not check the protection.</summary>
    public bool Protects { get; init; } = true;

    public static ProbeOptions Read(BenchSettings settings) =>
        new(
            settings.Numbers("--instances", "3,100"),
            settings.Number("--warm-up", 30),
            settings.Number("--window", 300),
            settings.Number("--scrapes", 10),
            settings.Number("--sessions", 0),
            settings.Text("--other", "") is { Length: > 0 } other ? other : null
        )
        {
            Protects = settings.Choice("--repair", "protect", ["protect", "observe"]) is "protect",
        };
}
