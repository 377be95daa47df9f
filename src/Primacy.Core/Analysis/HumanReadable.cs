using System.Globalization;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Formats lists, counts, sizes and durations.</summary>
internal static class HumanReadable
{
    /// <summary>Longer lists are shortened; the evidence names every instance.</summary>
    const int NamesMax = 8;

    const int FirstNames = 6;

    /// <summary>"a", "a and b", "a, b and c"; long lists end with the number of further names.</summary>
    public static string List(IEnumerable<InstanceId> instances)
    {
        var names = instances.Select(i => i.Name).ToArray();
        return names switch
        {
            [] => "none",
            [var one] => one,
            { Length: > NamesMax } =>
                $"{string.Join(", ", names[..FirstNames])} and {names.Length - FirstNames} others",
            [.. var head, var last] => $"{string.Join(", ", head)} and {last}",
        };
    }

    /// <summary>"1 byte", "24 bytes", "1.2 KiB", "3.0 GiB".</summary>
    public static string Bytes(ulong bytes)
    {
        if (bytes < 1024)
            return bytes == 1 ? "1 byte" : $"{bytes} bytes";
        string[] units = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
        var unit = Math.Min((int)Math.Log(bytes, 1024), units.Length);
        return $"{bytes / Math.Pow(1024, unit):F1} {units[unit - 1]}";
    }

    /// <summary>"1 row", "3 rows".</summary>
    public static string Count(long count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";

    /// <summary>"1 client", "3 clients", "an unknown number of clients".</summary>
    public static string Clients(int? count) =>
        count is { } known ? Count(known, "client") : "an unknown number of clients";

    /// <summary>"1 client transaction", "12 client transactions".</summary>
    public static string ClientCommits(long count) => Count(count, "client transaction");

    /// <summary>"3.2 s" below two minutes, "4 min" below two hours, then "3 h".</summary>
    public static string Elapsed(TimeSpan time) =>
        time.TotalSeconds switch
        {
            < 10 => $"{time.TotalSeconds:F1} s",
            < 120 => $"{time.TotalSeconds:F0} s",
            < 7200 => $"{time.TotalMinutes:F0} min",
            _ => $"{time.TotalHours:F0} h",
        };

    /// <summary>"0 bytes", "1.2 KiB, 3.2 s".</summary>
    public static string Lag(ulong bytes, double? seconds) =>
        bytes > 0 && seconds is { } known
            ? $"{Bytes(bytes)}, {Elapsed(TimeSpan.FromSeconds(Math.Min(known, int.MaxValue)))}"
            : Bytes(bytes);

    /// <summary>"2026-03-01 03:12:00 UTC".</summary>
    public static string Utc(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);

    /// <summary>"timeline 3", or "an unknown timeline".</summary>
    public static string Timeline(TimelineId? timeline) =>
        timeline is { } known ? $"timeline {known}" : "an unknown timeline";
}
