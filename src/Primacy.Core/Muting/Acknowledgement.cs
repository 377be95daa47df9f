using Primacy.Incidents;

namespace Primacy.Muting;

/// <summary>
/// The acknowledgement of an incident by a user. It mutes notifications until the incident becomes worse than it was at
/// that time.
/// </summary>
internal sealed record Acknowledgement
{
    /// <summary>The incident at the time of the acknowledgement.</summary>
    public required Incident Incident { get; init; }

    public required string By { get; init; }

    public required string Reason { get; init; }

    public required DateTimeOffset At { get; init; }

    public required DateTimeOffset Until { get; init; }

    public MutePhase PhaseAt(DateTimeOffset now) => MutePhases.At(now, At, Until);

    /// <summary>Checks whether the acknowledgement still applies to the current state of the incident.</summary>
    public bool Covers(Incident incident) =>
        IsOf(incident)
        && incident.Loss?.IsCertain == Incident.Loss?.IsCertain
        && !PagingPolicy.EndsAcknowledgement(Told.Of(Incident), new(incident));

    /// <summary>
    /// Checks whether the acknowledgement belongs to the incident. Replicas use different keys for the same incident,
    /// so it also matches if cluster and topic are equal and the incident had already started.
    /// </summary>
    public bool IsOf(Incident incident) =>
        incident.Key == Incident.Key
        || (incident.Cluster == Incident.Cluster && incident.Topic == Incident.Topic && incident.Since <= At);

    /// <summary>Returns all problems of a new acknowledgement, one sentence each.</summary>
    public EquatableArray<string> Validate(DateTimeOffset now)
    {
        List<string> errors =
        [
            .. MuteValidation.FindErrors("why", Reason),
            .. MuteValidation.FindErrors(At, Until, now),
        ];
        if (Incident.Phase is IncidentPhase.Resolved)
            errors.Add($"The incident {Incident.Key} is already resolved and cannot be acknowledged.");
        return errors.ToEquatableArray();
    }
}
