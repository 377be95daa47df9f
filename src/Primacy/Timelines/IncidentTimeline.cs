using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Notifications;

namespace Primacy.Timelines;

/// <summary>Timeline of an incident, as far as the journal still contains it.</summary>
internal sealed record IncidentTimeline
{
    public required Incident Incident { get; init; }

    /// <summary>End of the incident, or the current time while it is open.</summary>
    public required DateTimeOffset Until { get; init; }

    /// <summary>The entries in order of time.</summary>
    public required IReadOnlyList<TimelineEntry> Entries { get; init; }

    /// <summary>Notifications in order of creation.</summary>
    public required IReadOnlyList<DeliveryRecord> Deliveries { get; init; }

    /// <summary>Descriptions of missing data, a sentence each.</summary>
    public required IReadOnlyList<string> Gaps { get; init; }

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
