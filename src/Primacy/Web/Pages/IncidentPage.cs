using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Timelines;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The page of one incident.</summary>
internal sealed record IncidentPage(IncidentTimeline Timeline, int RequestedPart, string? Muted)
{
    /// <summary>The maximum size of a page's timeline in characters; keeps the page below 100 KB.</summary>
    const int WeightMax = 55_000;

    /// <summary>The page shows only what is stored, so it may be outdated while the journal fails.</summary>
    public string? JournalFault { get; init; }

    const int DeliveriesMax = 60;

    readonly List<List<TimelineEntryLine>> _parts = Divide(Timeline);

    /// <summary>The part of the timeline that is shown, starting at 1.</summary>
    public int Part => Math.Min(RequestedPart, Parts);

    public int Parts => _parts.Count;

    public IReadOnlyList<TimelineMinute> Minutes => TimelineMinute.Of(_parts[Part - 1]);

    public IReadOnlyList<SplitSideRow> Sides =>
        [.. (Timeline.Lead.Verdict.Split?.Sides ?? []).Select(side => new SplitSideRow(side, Timeline.Lead.Verdict))];

    public IReadOnlyList<DeliveryRow> Deliveries =>
        [
            .. Timeline
                .Deliveries.TakeLast(DeliveriesMax)
                .Select(record => new DeliveryRow(record, Timeline.EventOf(record))),
        ];

    /// <summary>The cards of the event's losses. The summary suffices for a branch that has lost nothing.</summary>
    public IEnumerable<LossSection> Losses =>
        from loss in Timeline.Losses
        where loss.Incident.Key == Key || loss.Incident.Loss is { Outcome: null } or { IsCounted: true }
        select new LossSection(loss) { IsOnIncidentPage = true };

    public IReadOnlyList<Incident> Others => [.. Timeline.Incidents.Where(one => one.Key != Key)];

    public string Key => Incident.Key;

    public string Cluster => Incident.Cluster;

    public string Label => VerdictLabels.Of(Incident.Code);

    public string? Kind => VerdictLabels.KindOf(Incident.Verdict);

    public string State => Incident.Phase.Word;

    public string Tone => Timeline.IsOver ? "none" : Incident.Verdict.Severity.Word;

    public string Icon => Timeline.IsOver ? "✓" : VerdictLabels.IconOf(Incident.Verdict.Severity);

    public static string Cut(string text) => TextSanitizer.ToSingleLine(text, ObservedEntries.TextMax);

    public IReadOnlyList<string> Gaps => Timeline.Gaps;

    public int OmittedDeliveries => Math.Max(0, Timeline.Deliveries.Count - DeliveriesMax);

    public string ClusterUrl => Links.ToCluster(Cluster);

    public string DeliveriesUrl => $"/api/v1/deliveries?incident={Uri.EscapeDataString(Key)}";

    public string PartUrl(int part) => $"{Links.ToIncident(Key)}?part={part}#story";

    Incident Incident => Timeline.Incident;

    /// <summary>Splits the timeline into parts that each fit on a page; returns at least one.</summary>
    static List<List<TimelineEntryLine>> Divide(IncidentTimeline timeline)
    {
        List<List<TimelineEntryLine>> parts =
        [
            [],
        ];
        var weight = 0;
        foreach (var entry in timeline.Story)
        {
            var line = new TimelineEntryLine(entry, timeline.Incident);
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
internal sealed class SplitSideRow(SplitSide side, Verdict verdict)
{
    const int NameMax = 200;

    public string Name => TextSanitizer.ToSingleLine(side.Instance.Name, NameMax);

    public string? Recommendation =>
        verdict.Recommendation switch
        {
            PrimaryRecommendation.Keep keep when keep.Instance == side.Instance => "keep",
            PrimaryRecommendation.Keep => "stop",
            _ => null,
        };

    public string Tone =>
        Recommendation switch
        {
            "keep" => "none",
            "stop" => "critical",
            _ => "",
        };

    public string Timeline => side.Timeline?.ToString() ?? "unknown";

    public string Lsn => $"{side.Lsn}";

    public string Fork => side.Fork is { } fork ? $"{fork}{(side.IsExact ? "" : " or earlier")}" : "unknown";

    public string Written => side.Harm;
}

/// <summary>The timeline entries of one minute.</summary>
/// <param name="At">The minute, "03:12".</param>
/// <param name="Day">The day, if it differs from the previous group; else null.</param>
internal sealed record TimelineMinute(string At, string? Day, IReadOnlyList<TimelineEntryLine> Lines)
{
    /// <summary>Groups ordered entries by minute.</summary>
    public static IReadOnlyList<TimelineMinute> Of(IEnumerable<TimelineEntryLine> lines)
    {
        var all = new List<TimelineMinute>();
        var day = "";
        foreach (var group in lines.GroupBy(line => line.Entry.At.UtcTicks / TimeSpan.TicksPerMinute))
        {
            var at = group.First().Entry.At;
            var its = TimeText.Day(at);
            all.Add(new(TimeText.Minute(at), its == day ? null : its, [.. group]));
            day = its;
        }
        return all;
    }
}

/// <summary>A timeline entry on the incident page.</summary>
internal sealed record TimelineEntryLine(TimelineEntry Entry, Incident Incident)
{
    public string Href { get; } = Links.ToHistory(Incident.Cluster, Entry.At, Incident.Key);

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
internal sealed class DeliveryRow(DeliveryRecord record, string eventName)
{
    public string Receiver => record.Receiver;

    public string Event => eventName;

    public string State => record.State;

    public string Tone =>
        record.State switch
        {
            "delivered" => "good",
            "waiting" when record.Attempts > 0 => "grave",
            "abandoned" => "doubtful",
            _ => "plain",
        };

    public string Time => HumanReadable.Utc(record.DeliveredAt ?? record.SettledAt ?? record.CreatedAt);

    public int Attempts => record.Attempts;

    public string? Reason =>
        (record.MutedBy ?? record.LastError) is { } fault
            ? TextSanitizer.ToSingleLine(fault, TextSanitizer.ReasonLengthMax)
            : null;
}
