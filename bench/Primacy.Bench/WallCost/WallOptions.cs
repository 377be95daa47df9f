namespace Primacy.Bench.WallCost;

/// <summary>Options of <c>bench/wall</c>.</summary>
/// <param name="Clusters">Number of clusters.</param>
/// <param name="Onlookers">Maximum number of viewers.</param>
/// <param name="WindowSeconds">Duration of a measurement.</param>
internal sealed record WallOptions(int Clusters, int Onlookers, int WindowSeconds)
{
    public static WallOptions Read(BenchSettings settings) =>
        new(settings.Number("--clusters", 2000), settings.Number("--onlookers", 10), settings.Number("--window", 30));
}
