using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Muting;
using Primacy.Topology;

namespace Primacy.Timelines;

/// <summary>
/// Reads the history of incidents from the journal, without blocking writers. Throws
/// <see cref="Primacy.Monitoring.JournalException"/> if the journal cannot be read.
/// </summary>
internal interface IIncidentHistory
{
    /// <summary>Returns the stored data of an incident; null if there is none.</summary>
    IncidentRecord? FindIncident(string incident);

    /// <summary>Returns the incidents of the same event.</summary>
    IncidentGroup FindGroup(Incident incident);

    /// <summary>
    /// Reads the stored observations of a cluster in a period, preceded by the last one before it.
    /// </summary>
    /// <param name="visit">Receives each observation in order.</param>
    ObservationRange ReadObservations(
        string cluster,
        DateTimeOffset from,
        DateTimeOffset until,
        Action<ClusterView> visit
    );
}

/// <summary>Extent of the observations that a timeline is built from.</summary>
/// <param name="First">Time of the first observation; null if none is stored.</param>
/// <param name="Omitted">Number of observations omitted from the middle because there are too many.</param>
internal readonly record struct ObservationRange(DateTimeOffset? First, int Omitted);

/// <summary>Stored data of an incident, without the observations of the cluster.</summary>
internal sealed record IncidentRecord
{
    public required Incident Incident { get; init; }

    /// <summary>Start of the next incident with the same verdict and cluster; null if there is none.</summary>
    public DateTimeOffset? NextIncidentSince { get; init; }

    /// <summary>State changes in order of time.</summary>
    public required IReadOnlyList<IncidentEvent> Events { get; init; }

    /// <summary>Notifications in order of creation.</summary>
    public required IReadOnlyList<DeliveryRecord> Deliveries { get; init; }

    /// <summary>Audit entries for the incident, and for reloads while it was open, in order of time.</summary>
    public required IReadOnlyList<AuditEntry> AuditEntries { get; init; }
}
