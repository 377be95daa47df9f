using System.Globalization;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Scenarios;

/// <summary>
/// The settings in the first line of a scenario: "cluster instances=a,b,c for.no-primary=10s switchover-tolerance=5s".
/// </summary>
sealed record ScenarioSettings
{
    public EquatableArray<Instance> Declared { get; init; }

    public TimeSpan Interval { get; init; } = TimeSpan.FromMilliseconds(500);

    public ClusterPolicy Policy { get; init; } = ClusterPolicy.Default;

    public static ScenarioSettings Parse(string line)
    {
        var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return words.Skip(1).Aggregate(new ScenarioSettings(), (current, word) => current.With(word));
    }

    ScenarioSettings With(string word)
    {
        var parts = word.Split('=', 2);
        var value = parts.Length > 1 ? parts[1] : "";
        return parts[0] switch
        {
            "instances" => this with { Declared = [.. Members(value)] },
            "interval" => this with
            {
                Interval = ScenarioDuration.Parse(value),
                Policy = Policy.ForPolling(ScenarioDuration.Parse(value), TimeSpan.FromSeconds(2)),
            },
            "switchover-tolerance" => this with
            {
                Policy = Policy with { Analysis = new() { SwitchoverTolerance = ScenarioDuration.Parse(value) } },
            },
            "other-standbys" => this with
            {
                Policy = Policy with { Analysis = Policy.Analysis with { OtherStandbys = [.. value.Split(',')] } },
            },
            "standby-cluster" => this with
            {
                Policy = Policy with { Analysis = Policy.Analysis with { IsStandbyCluster = true } },
            },
            "restart-time" => this with
            {
                Policy = Policy with
                {
                    Incidents = Policy.Incidents with { RestartTime = ScenarioDuration.Parse(value) },
                },
            },
            "installing" => this with
            {
                Policy = Policy with { Incidents = Policy.Incidents with { IsInstalling = true } },
            },
            "keep-firing" => this with
            {
                Policy = Policy with
                {
                    Incidents = Policy.Incidents with { KeepFiringFor = ScenarioDuration.Parse(value) },
                },
            },
            var key when key.StartsWith("for.", StringComparison.Ordinal) => WithDuration(
                key[4..],
                ScenarioDuration.Parse(value)
            ),
            var key => throw new ScenarioException($"cluster: unknown setting '{key}'."),
        };
    }

    static IEnumerable<Instance> Members(string value) =>
        value.Split(',').SelectMany(MemberRange.Names).Select(name => new Instance(new(name), name, 5432));

    ScenarioSettings WithDuration(string slug, TimeSpan duration)
    {
        var code = VerdictCodes.FromSlug(slug) ?? throw new ScenarioException($"'{slug}' is not a verdict.");
        var durations = Policy.Incidents.ForOverrides.Append(new VerdictDuration(code, duration));
        return this with
        {
            Policy = Policy with { Incidents = Policy.Incidents with { ForOverrides = durations.ToEquatableArray() } },
        };
    }
}

/// <summary>Durations in scenarios: 500ms, 10s, 5m, 1h. Negative ones set a clock back.</summary>
static class ScenarioDuration
{
    public static TimeSpan Parse(string text)
    {
        var digits = text.TrimEnd([.. "abcdefghijklmnopqrstuvwxyz"]);
        if (!double.TryParse(digits, CultureInfo.InvariantCulture, out var number))
            throw new ScenarioException($"'{text}' is not a duration such as 500ms, 10s, 5m or 1h.");
        return text[digits.Length..] switch
        {
            "ms" => TimeSpan.FromMilliseconds(number),
            "s" => TimeSpan.FromSeconds(number),
            "m" => TimeSpan.FromMinutes(number),
            "h" => TimeSpan.FromHours(number),
            _ => throw new ScenarioException($"'{text}' has no unit: ms, s, m or h."),
        };
    }

    public static string Format(TimeSpan duration) =>
        string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMilliseconds:F0}ms");
}
