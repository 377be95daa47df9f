using System.Globalization;
using Primacy.Muting;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>maintenance:</c>, the recurring maintenance windows.</summary>
internal static class MaintenanceReader
{
    static readonly TimeSpan LengthMin = TimeSpan.FromMinutes(1);

    public static EquatableArray<RecurringMaintenance> Read(
        MappingReader file,
        IReadOnlyCollection<string> clusters,
        bool isDiscoveryOn
    )
    {
        var windows = new List<RecurringMaintenance>();
        foreach (var reader in file.TakeMappings("maintenance"))
        {
            var cluster = ReadCluster(reader, clusters, isDiscoveryOn);
            var days = ReadDays(reader);
            var at = reader
                .Require("at", "a time of day such as 02:00, in UTC")
                .TakeValue("at", "a time of day in UTC such as 02:00", ParseTime);
            var length = reader
                .Require("for", "the duration, such as 2h")
                .TakeDuration("for", LengthMin, RecurringMaintenance.Longest);
            var reason = reader.TakeRequired("reason", "shown to the on-call engineer");
            if (cluster is { } && at is { } time && length is { } lasts && reason is { })
                windows.Add(new RecurringMaintenance(cluster, days, time, lasts, reason.Value));
        }
        return [.. windows];
    }

    /// <summary>
    /// Returns a configured cluster, or a name that a discovered cluster could have. Whether that cluster exists is
    /// unknown until discovery runs.
    /// </summary>
    static string? ReadCluster(MappingReader reader, IReadOnlyCollection<string> clusters, bool isDiscoveryOn)
    {
        var setting = reader.TakeRequired("cluster", "the name of a cluster");
        if (setting is not { Value: var name } || clusters.Contains(name))
            return setting?.Value;
        if (isDiscoveryOn && DiscoveredName(name) is { } found)
            return found;
        var hint = isDiscoveryOn ? " Specify a discovered cluster by namespace and name, such as shop/orders." : "";
        reader.Problems.Add(setting.At, $"unknown cluster '{name}'.{Spelling.Suggest(name, clusters)}{hint}");
        return null;
    }

    /// <summary>Accepts <c>shop.orders</c>, as in the web UI, and <c>shop/orders</c>, as in Kubernetes.</summary>
    public static string? DiscoveredName(string name) =>
        name.Split('/') switch
        {
            [var space, var own] when IsName(space) && IsName(own) => DiscoveredClusterOptions.NameOf(space, own),
            [_] when name.Contains('.') && IsName(name) => name,
            _ => null,
        };

    static bool IsName(string name) => ClusterNames.FindError(name) is null;

    static EquatableArray<Weekday> ReadDays(MappingReader reader)
    {
        var days = new List<Weekday>();
        foreach (var item in reader.TakeList("days")?.Items ?? [])
        {
            if (
                item is YamlNode.Text text
                && Enum.TryParse<DayOfWeek>(text.Value, ignoreCase: true, out var day)
                && Enum.IsDefined(day)
                && !char.IsAsciiDigit(text.Value[0])
            )
                days.Add(new Weekday(day));
            else
                reader.Problems.Add(
                    item.At,
                    $"'days' must be a list of days such as [saturday, sunday], got {Describe(item)}"
                );
        }
        return [.. days];
    }

    static string Describe(YamlNode item) => item is YamlNode.Text text ? $"'{text.Value}'" : item.Kind;

    static TimeOnly? ParseTime(string text) =>
        TimeOnly.TryParseExact(text, "HH:mm", CultureInfo.InvariantCulture, default, out var time) ? time : null;
}
