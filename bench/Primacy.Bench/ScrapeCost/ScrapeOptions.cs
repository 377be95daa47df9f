namespace Primacy.Bench.ScrapeCost;

/// <summary>Options of <c>bench/scrape</c>.</summary>
/// <param name="Instances">Number of instances.</param>
/// <param name="Rounds">Number of scrapes.</param>
/// <param name="Tables">Number of user tables.</param>
/// <param name="IsJson">True for JSON output.</param>
internal sealed record ScrapeOptions(int Instances, int Rounds, int Tables, bool IsJson)
{
    public static ScrapeOptions Read(BenchSettings settings) =>
        new(
            settings.Number("--instances", 50),
            settings.Number("--rounds", 20),
            settings.Number("--tables", 20),
            settings.Choice("--output", "text", ["text", "json"]) is "json"
        );
}
