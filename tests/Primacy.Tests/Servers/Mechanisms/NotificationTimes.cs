using System.Globalization;
using Primacy.Analysis;

namespace Primacy.Tests.Mechanisms;

/// <summary>
/// Records the time from each fault to its notification for <c>bench/mechanisms</c>, as rows of a Markdown table. Tests
/// never assert it.
/// </summary>
internal static class NotificationTimes
{
    static readonly Lock Writing = new();

    static string? ReportFile { get; } = Environment.GetEnvironmentVariable("PRIMACY_MECHANISMS_REPORT");

    /// <summary>True if the report is enabled.</summary>
    public static bool IsReported => ReportFile is { };

    public static void Record(string mechanism, int major, ExpectedNotification expected, TimeSpan elapsed) =>
        Write(
            mechanism,
            major,
            expected.Slug,
            expected.Kind?.Slug,
            expected.Recommendation,
            string.Create(CultureInfo.InvariantCulture, $"{elapsed.TotalSeconds:0.00} s")
        );

    public static void RecordQuiet(string mechanism, int major) =>
        Write(mechanism, major, "no notification", null, null, null);

    static void Write(params ReadOnlySpan<object?> cells)
    {
        if (ReportFile is null)
            return;
        var line = string.Join(" | ", cells.ToArray().Select(cell => cell ?? "–"));
        lock (Writing)
            File.AppendAllText(ReportFile, $"| {line} |\n");
    }
}
