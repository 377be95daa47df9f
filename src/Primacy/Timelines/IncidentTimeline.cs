using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Notifications;
using Primacy.Notifications.Muting;

namespace Primacy.Timelines;

/// <summary>Timeline of the event to which an incident belongs, as far as the journal still contains it.</summary>
internal sealed record IncidentTimeline
{
    /// <summary>The incident that was requested.</summary>
    public required Incident Incident { get; init; }

    public required IncidentGroup Group { get; init; }

    /// <summary>The newest incident of each loss of the group.</summary>
    public required IReadOnlyList<ShownLoss> Losses { get; init; }

    /// <summary>The incidents of the group that have entries, oldest first.</summary>
    public required IReadOnlyList<Incident> Incidents { get; init; }

    /// <summary>The state changes of these incidents.</summary>
    public required IReadOnlyList<IncidentEvent> Events { get; init; }

    public required IReadOnlyList<SummaryLine> Summary { get; init; }

    /// <summary>End of the incident, or the current time while it is open.</summary>
    public required DateTimeOffset Until { get; init; }

    /// <summary>The entries in order of time.</summary>
    public required IReadOnlyList<TimelineEntry> Entries { get; init; }

    /// <summary>Notifications in order of creation.</summary>
    public required IReadOnlyList<DeliveryRecord> Deliveries { get; init; }

    /// <summary>Descriptions of missing data, a sentence each.</summary>
    public required IReadOnlyList<string> Gaps { get; init; }

    /// <summary>The actions of users and of automation, in order of time.</summary>
    public required IReadOnlyList<AuditEntry> Actions { get; init; }

    /// <summary>The entries without notifications that went well, which have a table of their own.</summary>
    public IEnumerable<TimelineEntry> Story =>
        Entries.Where(one =>
            one is not { Kind: TimelineEntryKind.Notification, Mark: ExplanationMark.Good, Details: [] }
        );

    /// <summary>The state of the incident. The last text of an ended alert would have outdated advice.</summary>
    public IncidentStatus Status =>
        Incident switch
        {
            { ResolvedAt: null } or { Loss: not null } => Losses
                .FirstOrDefault(one => one.Incident.Key == Incident.Key)
                ?.Status
                ?? IncidentStatus.Of(Incident),
            { Code: VerdictCode.MultiplePrimaries } => StatusAfterSplit(),
            { Code: VerdictCode.Failover } => new(EventCause.FindingOf(Incident.Verdict), NextAction.None),
            { ResolvedAt: { } end } => new(
                $"Ended at {HumanReadable.Utc(end)}. The finding was: {EventCause.FindingOf(Incident.Verdict)}",
                NextAction.None
            ),
        };

    /// <summary>The incident that has the sides and the cause: a split, if the event has one.</summary>
    public Incident Lead => Incident.Verdict.Split is null ? Group.Splits.LastOrDefault(Incident) : Incident;

    /// <summary>The commands that list the rows of each loss.</summary>
    public IReadOnlyList<string> ReportCommands =>
        [.. Losses.Select(one => EventSummary.FindReportCommand(one, namesLoss: true)).OfType<string>()];

    /// <summary>Returns the event of a notification, with its alert if there are several.</summary>
    public string EventOf(DeliveryRecord delivery)
    {
        var alert = Incidents.Count > 1 ? Incidents.FirstOrDefault(one => one.Key == delivery.Incident) : null;
        return $"{alert?.Code.Slug} {delivery.Kind.ToString().ToLowerInvariant()}".TrimStart();
    }

    /// <summary>The details after the summary: who decided, where the rows are kept, and the alert's times.</summary>
    public IEnumerable<(string Name, string Text)> Facts()
    {
        var verdict = Lead.Verdict;
        yield return ("Duration", $"{HumanReadable.Elapsed(Duration)}{(IsOver ? "" : " so far")}");
        foreach (var entry in Actions.Where(one => one.Action is "repair.approve").TakeLast(3))
            yield return ("Decided by", $"{entry.Actor.Name} at {entry.At:HH:mm:ss} UTC, {entry.Reason}");
        foreach (var side in (verdict.Split?.Sides ?? []).Where(side => Lead.Kept is { } kept && kept != side.Instance))
            yield return (
                "Discarded",
                $"{side.Instance}: {side.Harm}{(side.LastCommitAt is { } at ? $"; last commit at {at:HH:mm:ss} UTC" : "")}"
            );
        if (Actions.LastOrDefault(one => one.Action is AuditEntry.RowsAction)?.Reason is { } rows)
            yield return ("Rows", rows);
        if (Actions.LastOrDefault(one => one.Action is "repair.end")?.Reason is { } outcome)
            yield return ("Repair", outcome);
        if (
            EventCause.FindBest(Lead, Events) is { SubKind: { } kind, Split: { } split } explained
            && !EventCause.IsOfPatroni(explained)
        )
            yield return ("Kind of split", $"{(split.IsProven ? "" : "perhaps ")}{kind.Slug}");
        if (verdict.Recommendation is { } recommendation)
            yield return (
                Lead.ResolvedAt is null ? "Advice" : "Advice at the time",
                SplitDescription.Recommendation(recommendation)
            );
        yield return ("First seen", HumanReadable.Utc(Incident.Since));
        if (Incident.FiredAt is { } fired)
            yield return ("Fired", HumanReadable.Utc(fired));
        if (Incident.ResolvedAt is { } end)
            yield return ("Resolved", HumanReadable.Utc(end));
    }

    /// <summary>The count of a split is from its end. Its losses have the later merges, and the next step.</summary>
    IncidentStatus StatusAfterSplit()
    {
        var status = IncidentStatus.Of(Incident);
        if (status.Action is not NextAction.Recover || Incident.Kept is null)
            return status;
        if (Losses.OrderBy(one => one.Incident.ResolvedAt is null).LastOrDefault() is not { Status: var current } loss)
            return status;
        var isUnmerged = loss.Incident is { ResolvedAt: null, Loss.Merges: [] };
        return current with { Headline = isUnmerged ? status.Headline : $"One primary again. {current.Headline}" };
    }

    public bool IsOver => Incident.Phase is IncidentPhase.Resolved;

    public TimeSpan Duration => Until > Incident.Since ? Until - Incident.Since : TimeSpan.Zero;
}

/// <summary>An entry of an incident's timeline.</summary>
/// <param name="Text">Description in one sanitized sentence.</param>
internal sealed record TimelineEntry(DateTimeOffset At, TimelineEntryKind Kind, string Text)
{
    /// <summary>Severity for the cluster.</summary>
    public ExplanationMark Mark { get; init; }

    /// <summary>Details, a sentence each.</summary>
    public EquatableArray<string> Details { get; init; }

    /// <summary>Identifies its repetitions if their texts differ, as in a position; otherwise null.</summary>
    public string? Topic { get; init; }
}

/// <summary>Kinds of timeline entries, in the order in which entries of the same time are listed.</summary>
internal enum TimelineEntryKind
{
    /// <summary>A change in the cluster: a role, an unreachable server, a fork, a vote.</summary>
    Observation,

    /// <summary>Writes on each side of a split so far.</summary>
    Divergence,

    /// <summary>A state change of the incident: pending, firing, resolved.</summary>
    Phase,

    /// <summary>An action of a user, or a mute.</summary>
    OperatorAction,

    /// <summary>A notification, or the failure to deliver one.</summary>
    Notification,
}
