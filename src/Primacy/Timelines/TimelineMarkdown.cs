using System.Globalization;
using System.Text;
using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Notifications.Messages;
using static Primacy.Timelines.MarkdownEscaping;

namespace Primacy.Timelines;

/// <summary>Renders an incident's timeline in Markdown, as the draft of a post-mortem.</summary>
internal static class TimelineMarkdown
{
    public static string Of(IncidentTimeline timeline)
    {
        var text = new StringBuilder();
        var incident = timeline.Incident;
        Line(text, $"# {Escaped(incident.Cluster)}: {incident.Code.Slug}");
        Line(text, "");
        Line(text, Escaped(timeline.Status.Headline));
        Summary(text, timeline);
        Title(text, "Details");
        Line(text, "| | |\n| --- | --- |");
        foreach (var (name, value) in timeline.Facts())
            Row(text, name, value);
        Row(text, "State", timeline.IsOver ? "resolved" : $"open, as of {Instant(timeline.Until)}");
        Row(text, "Severity", incident.Verdict.Severity.ToString().ToLowerInvariant());
        Row(text, "Incident", incident.Key);
        foreach (var other in timeline.Incidents.Where(one => one.Key != incident.Key))
            Row(text, "Same event", other.Key);
        Writes(text, timeline.Lead.Verdict);
        Entries(text, timeline);
        Notifications(text, timeline);
        if (timeline.Gaps.Count > 0)
        {
            Title(text, "Missing data");
            foreach (var gap in timeline.Gaps)
                Line(text, $"- {Escaped(gap)}");
        }
        Title(text, "To be completed");
        foreach (var section in (string[])["Root cause", "Action items"])
            Line(text, $"- {section}:");
        return text.ToString();
    }

    static void Summary(StringBuilder text, IncidentTimeline timeline)
    {
        if (timeline.Summary is [])
            return;
        Title(text, "Summary");
        foreach (var (name, value) in timeline.Summary)
            Line(text, $"- **{name}:** {Escaped(value)}");
        if (timeline.ReportCommands is not [])
            Line(text, "\nTo list each lost row, and what became of it:\n");
        foreach (var command in timeline.ReportCommands)
            Line(text, $"    {TextSanitizer.ToSingleLine(command, int.MaxValue)}");
    }

    static void Writes(StringBuilder text, Verdict verdict)
    {
        if (verdict.Split is not { Sides.Count: > 0 } split)
            return;
        Title(text, "Writes on each side");
        Line(text, "| Primary | Timeline | Position | Fork | Writes |");
        Line(text, "| --- | --- | --- | --- | --- |");
        foreach (var side in split.Sides)
        {
            var fork = side.Fork is { } at ? $"{at}{(side.IsExact ? "" : " or before")}" : "unknown";
            Row(text, side.Instance.Name, side.Timeline?.ToString() ?? "unknown", $"{side.Lsn}", fork, side.Harm);
        }
    }

    static void Entries(StringBuilder text, IncidentTimeline timeline)
    {
        Title(text, "Timeline");
        Line(text, "Times are UTC.");
        string? minute = null;
        foreach (var entry in timeline.Story)
        {
            var current = entry.At.UtcDateTime.ToString("yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture);
            if (current != minute)
                Line(text, $"\n### {current}\n");
            minute = current;
            var at = entry.At.UtcDateTime.ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture);
            var sentence = Escaped(entry.Text);
            Line(text, $"- {at} {(entry.Mark is ExplanationMark.Grave ? $"**{sentence}**" : sentence)}");
            foreach (var detail in entry.Details)
                Line(text, $"    - {Escaped(detail)}");
        }
    }

    static void Notifications(StringBuilder text, IncidentTimeline timeline)
    {
        if (timeline.Deliveries.Count == 0)
            return;
        Title(text, "Notifications");
        Line(text, "| Receiver | Event | State | Created | Completed | Attempts | Last error |");
        Line(text, "| --- | --- | --- | --- | --- | --- | --- |");
        foreach (var one in timeline.Deliveries)
        {
            Row(
                text,
                one.Receiver,
                timeline.EventOf(one),
                one.State,
                Instant(one.CreatedAt),
                one.SettledAt is { } settled ? Instant(settled) : "not yet",
                one.Attempts.ToString(CultureInfo.InvariantCulture),
                one.LastError ?? "none"
            );
        }
    }

    static void Title(StringBuilder text, string title) => Line(text, $"\n## {title}\n");

    static void Row(StringBuilder text, params IEnumerable<string> cells) =>
        Line(text, $"| {string.Join(" | ", cells.Select(Escaped))} |");

    static void Line(StringBuilder text, string line) => text.Append(line).Append('\n');

    static string Instant(DateTimeOffset at) =>
        at.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss.fff 'UTC'", CultureInfo.InvariantCulture);
}

/// <summary>
/// Escapes text for Markdown, because a name that a server chose could look like a heading, a link or a table cell. See
/// https://spec.commonmark.org/0.31.2/#backslash-escapes.
/// </summary>
internal static class MarkdownEscaping
{
    /// <summary>Characters with a meaning within a line, in CommonMark or GitHub's dialect.</summary>
    const string Marks = "\\`*_{}[]<>#|~&!$@^";

    /// <summary>Returns the text as one escaped line.</summary>
    public static string Escaped(string text)
    {
        var line = TextSanitizer.ToSingleLine(text, ObservedEntries.TextMax);
        var escaped = new StringBuilder(line.Length + 16);
        foreach (var (i, c) in line.Index())
        {
            var isLink =
                (c == ':' && i + 1 < line.Length && line[i + 1] == '/')
                || (c == '(' && i > 0 && line[i - 1] == ']')
                || (c == '.' && i >= 3 && line[(i - 3)..i].Equals("www", StringComparison.OrdinalIgnoreCase));
            if (isLink || Marks.Contains(c, StringComparison.Ordinal))
                escaped.Append('\\');
            escaped.Append(c);
        }
        return escaped.ToString();
    }
}
