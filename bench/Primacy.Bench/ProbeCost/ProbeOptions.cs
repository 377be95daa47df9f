using System.Globalization;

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

    public static ProbeOptions Parse(string[] arguments)
    {
        var options = new ProbeOptions([3, 100], 30, 300, 10, 0, null);
        for (var i = 0; i < arguments.Length; i += 2)
        {
            var value = i + 1 < arguments.Length ? arguments[i + 1] : "";
            options = arguments[i] switch
            {
                "--instances" => options with { Instances = [.. value.Split(',').Select(Number)] },
                "--warm-up" => options with { WarmUpSeconds = Number(value) },
                "--window" => options with { WindowSeconds = Number(value) },
                "--scrapes" => options with { Scrapes = Number(value) },
                "--sessions" => options with { Sessions = Number(value) },
                "--repair" when value is "protect" or "observe" => options with { Protects = value is "protect" },
                "--other" => options with { Other = value },
                _ => throw new ArgumentException($"'{arguments[i]} {value}' is not an option; see --help."),
            };
        }
        return options;
    }

    static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
