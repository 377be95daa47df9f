using System.Globalization;
using System.Text.RegularExpressions;

namespace Primacy.Configuration;

/// <summary>The durations of all settings and options: 500ms, 2s, 1m30s, 30d.</summary>
internal static partial class DurationSyntax
{
    /// <summary>About 180 years, which can be added to the current time or subtracted from it.</summary>
    static readonly TimeSpan Longest = TimeSpan.FromDays(ushort.MaxValue);

    public static TimeSpan? Parse(string text)
    {
        if (text == "0")
            return TimeSpan.Zero;
        if (Pattern().Match(text) is not { Success: true, Length: > 0 } match)
            return null;
        var milliseconds =
            (Part(match, "d") * 86_400_000d)
            + (Part(match, "h") * 3_600_000d)
            + (Part(match, "m") * 60_000d)
            + (Part(match, "s") * 1000d)
            + Part(match, "ms");
        return milliseconds <= Longest.TotalMilliseconds ? TimeSpan.FromMilliseconds(milliseconds) : null;
    }

    /// <summary>Formats a duration in the largest unit without a fraction: 500ms, 2s, 1m, 1h, 7d.</summary>
    public static string Format(TimeSpan time) =>
        time.Ticks switch
        {
            var ticks when ticks % TimeSpan.TicksPerSecond != 0 => In(time.TotalMilliseconds, "ms"),
            0 => "0s",
            var ticks when ticks % TimeSpan.TicksPerDay == 0 => In(time.TotalDays, "d"),
            var ticks when ticks % TimeSpan.TicksPerHour == 0 => In(time.TotalHours, "h"),
            var ticks when ticks % TimeSpan.TicksPerMinute == 0 => In(time.TotalMinutes, "m"),
            _ => In(time.TotalSeconds, "s"),
        };

    /// <summary>Reads a duration between two bounds; null, with an error, when it is invalid.</summary>
    public static TimeSpan? Read(string name, Setting? setting, TimeSpan min, TimeSpan max, Problems problems)
    {
        if (setting is null)
            return null;
        if (Parse(setting.Value) is not { } duration)
            problems.Add(setting.At, $"'{name}' must be a duration such as 500ms, 2s or 1m30s, got '{setting.Value}'");
        else if (duration < min || duration > max)
            problems.Add(setting.At, $"'{name}' must be between {Format(min)} and {Format(max)}, got {setting.Value}");
        else
            return duration;
        return null;
    }

    static double Part(Match match, string unit) =>
        match.Groups[unit] is { Success: true } group ? double.Parse(group.ValueSpan, CultureInfo.InvariantCulture) : 0;

    static string In(double amount, string unit) => $"{amount:0.###}{unit}";

    [GeneratedRegex(
        @"^(?:(?<d>[0-9]+)d)?(?:(?<h>[0-9]+)h)?(?:(?<m>[0-9]+)m)?(?:(?<s>[0-9]+(?:\.[0-9]+)?)s)?(?:(?<ms>[0-9]+)ms)?$"
    )]
    private static partial Regex Pattern();
}
