namespace Primacy.Bench.SplitBrain;

/// <summary>Options of <c>bench/split-brain</c>.</summary>
/// <param name="Rounds">Number of promotions.</param>
/// <param name="WindowSeconds">Duration of the CPU measurement without promotions.</param>
/// <param name="PauseSeconds">Time before each promotion, in which Primacy can return to its usual interval.</param>
internal sealed record SplitBrainOptions(int Rounds, int WindowSeconds, int PauseSeconds)
{
    public static SplitBrainOptions Read(BenchSettings settings) =>
        new(settings.Number("--rounds", 20), settings.Number("--window", 60), settings.Number("--pause", 0));
}
