using System.Globalization;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Timelines;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The page of one incident.</summary>
internal sealed record IncidentPage
{
    /// <summary>The maximum size of a page's timeline in characters; keeps the page below 100 KB.</summary>
    const int WeightMax = 55_000;

    const int DeliveriesMax = 60;

    public required IncidentTimeline Timeline { get; init; }

    /// <summary>The part of the timeline that is shown, starting at 1.</summary>
    public required int Part { get; init; }

    public required int Parts { get; init; }

    public required IReadOnlyList<TimelineMinute> Minutes { get; init; }

    public required IReadOnlyList<SplitSideRow> Sides { get; init; }

    public required IReadOnlyList<DeliveryRow> Deliveries { get; init; }

    public string? Muted { get; init; }

    public string Key => Incident.Key;

    public string Cluster => Incident.Cluster;

    public string Label => VerdictLabels.Of(Incident.Code);

    public string? Kind => VerdictLabels.KindOf(Incident.Verdict);

    public string State => Timeline.IsOver ? "resolved" : Incident.Phase.Word;

    public string Tone => Timeline.IsOver ? "none" : Incident.Code.Severity.Word;

    public string Icon => Timeline.IsOver ? "✓" : VerdictLabels.IconOf(Incident.Code.Severity);

    public static string Cut(string text) => TextSanitizer.ToSingleLine(text, ObservedEntries.TextMax);

    public IReadOnlyList<string> Gaps => Timeline.Gaps;

    public int OmittedDeliveries => Math.Max(0, Timeline.Deliveries.Count - DeliveriesMax);

    public string ClusterUrl => Links.ToCluster(Cluster);

    public string DeliveriesUrl => $"/api/v1/deliveries?incident={Uri.EscapeDataString(Key)}";

    public string PartUrl(int part) => $"{Links.ToIncident(Key)}?part={part}#story";

    Incident Incident => Timeline.Incident;

    public static IncidentPage Of(IncidentTimeline timeline, int part)
    {
        var key = timeline.Incident.Key;
        TimelineEntryLine[] lines =
        [
            .. timeline.Story.Select(one => new TimelineEntryLine(
                one,
                Links.ToHistory(timeline.Incident.Cluster, one.At, key)
            )),
        ];
        var parts = Divide(lines);
        var shown = Math.Min(part, parts.Count);
        return new IncidentPage
        {
            Timeline = timeline,
            Part = shown,
            Parts = parts.Count,
            Minutes = TimelineMinute.Of(parts[shown - 1]),
            Sides = SplitSideRow.Of(timeline.Incident.Verdict),
            Deliveries = [.. timeline.Deliveries.TakeLast(DeliveriesMax).Select(DeliveryRow.From)],
        };
    }

    /// <summary>Splits the timeline into parts that each fit on a page; returns at least one.</summary>
    static List<List<TimelineEntryLine>> Divide(IEnumerable<TimelineEntryLine> lines)
    {
        List<List<TimelineEntryLine>> parts =
        [
            [],
        ];
        var weight = 0;
        foreach (var line in lines)
        {
            if (weight + line.Weight > WeightMax && parts[^1].Count > 0)
            {
                parts.Add([]);
                weight = 0;
            }
            parts[^1].Add(line);
            weight += line.Weight;
        }
        return parts;
    }
}

/// <summary>One side of a split, as last observed.</summary>
internal sealed record SplitSideRow(
    string Name,
    string? Recommendation,
    string Timeline,
    string Lsn,
    string Fork,
    string Written
)
{
    const int NameMax = 200;

    public string Tone =>
        Recommendation switch
        {
            "keep" => "none",
            "stop" => "critical",
            _ => "",
        };

    public static IReadOnlyList<SplitSideRow> Of(Verdict verdict) =>
        [
            .. (verdict.Split?.Sides ?? []).Select(side => new SplitSideRow(
                TextSanitizer.ToSingleLine(side.Instance.Name, NameMax),
                verdict.Recommendation switch
                {
                    PrimaryRecommendation.Keep keep when keep.Instance == side.Instance => "keep",
                    PrimaryRecommendation.Keep => "stop",
                    _ => null,
                },
                side.Timeline?.ToString() ?? "unknown",
                $"{side.Lsn}",
                side.Fork is { } fork ? $"{fork}{(side.IsExact ? "" : " or earlier")}" : "unknown",
                side.Harm
            )),
        ];
}

/// <summary>The timeline entries of one minute.</summary>
/// <param name="At">The minute, "03:12".</param>
/// <param name="Day">The day, if it differs from the previous group; else null.</param>
/// <param name="Lines">The entries.</param>
internal sealed record TimelineMinute(string At, string? Day, IReadOnlyList<TimelineEntryLine> Lines)
{
    /// <summary>Groups ordered entries by minute.</summary>
    public static IReadOnlyList<TimelineMinute> Of(IEnumerable<TimelineEntryLine> lines)
    {
        var all = new List<TimelineMinute>();
        var day = "";
        foreach (var group in Groups(lines))
        {
            var its = TimeText.Day(group[0].Entry.At);
            all.Add(new(TimeText.Minute(group[0].Entry.At), its == day ? null : its, group));
            day = its;
        }
        return all;
    }

    static IEnumerable<List<TimelineEntryLine>> Groups(IEnumerable<TimelineEntryLine> lines)
    {
        List<TimelineEntryLine> group = [];
        foreach (var line in lines)
        {
            if (group.Count > 0 && MinuteOf(group[^1]) != MinuteOf(line))
            {
                yield return group;
                group = [];
            }
            group.Add(line);
        }
        if (group.Count > 0)
            yield return group;
    }

    static long MinuteOf(TimelineEntryLine line) => line.Entry.At.UtcTicks / TimeSpan.TicksPerMinute;
}

/// <summary>A timeline entry on the incident page.</summary>
internal sealed record TimelineEntryLine(TimelineEntry Entry, string Href)
{
    public string Tone => Entry.Mark.Word;

    public string Kind =>
        Entry.Kind switch
        {
            TimelineEntryKind.Observation => "observed",
            TimelineEntryKind.Divergence => "writes",
            TimelineEntryKind.Phase => "state",
            TimelineEntryKind.OperatorAction => "action",
            _ => "notified",
        };

    /// <summary>An icon for the kind, which is also written beside it.</summary>
    public string Icon =>
        Entry.Kind switch
        {
            TimelineEntryKind.Observation => "◉",
            TimelineEntryKind.Divergence => "✎",
            TimelineEntryKind.Phase => "⚑",
            TimelineEntryKind.OperatorAction => "☞",
            _ => "✉",
        };

    public string Time => TimeText.Clock(Entry.At);

    public string IsoTime => TimeText.Iso(Entry.At);

    /// <summary>The approximate size of the entry on the page, in characters.</summary>
    public int Weight => 420 + Href.Length + Entry.Text.Length + Entry.Details.Sum(detail => detail.Length + 12);
}

/// <summary>The delivery of one notification, as a table row.</summary>
internal sealed record DeliveryRow(
    string Receiver,
    string Event,
    string State,
    string Tone,
    string Time,
    string Attempts
)
{
    public string? Reason { get; init; }

    public static DeliveryRow From(DeliveryRecord record) =>
        new(
            record.Receiver,
            record.Kind.ToString().ToLowerInvariant(),
            record.State,
            record.State switch
            {
                "delivered" => "good",
                "waiting" when record.Attempts > 0 => "grave",
                "abandoned" => "doubtful",
                _ => "plain",
            },
            TimeText.Second(record.DeliveredAt ?? record.SettledAt ?? record.CreatedAt),
            record.Attempts.ToString(CultureInfo.InvariantCulture)
        )
        {
            Reason = (record.MutedBy ?? record.LastError) is { } fault
                ? TextSanitizer.ToSingleLine(fault, TextSanitizer.ReasonLengthMax)
                : null,
        };
}
