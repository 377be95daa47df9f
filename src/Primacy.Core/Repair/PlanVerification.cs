using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// The wait after the last change, until the cluster has one primary again, clients can commit there, and the loser
/// streams from it. It lasts as long as the incident is open, because a new copy of the data may take hours.
/// </summary>
internal sealed record PlanVerification
{
    /// <summary>The last poll that was checked; null before the first one.</summary>
    public DateTimeOffset? At { get; private init; }

    /// <summary>True if only the routers may still be missing.</summary>
    public bool AreServersWhole => At is not null && MissingOnServers.Count == 0;

    /// <summary>What the routers lack, in sentences; null until they were checked beside whole servers.</summary>
    public string? MissingOnRouters { get; init; }

    /// <summary>The last time at which the fences were found to hold; null if they were not tried yet.</summary>
    public DateTimeOffset? FencesHeldAt { get; init; }

    /// <summary>What is still missing, in sentences.</summary>
    public string Missing => MissingOnRouters ?? string.Join(" ", MissingOnServers);

    EquatableArray<string> MissingOnServers { get; init; } = ["The cluster was not checked."];

    bool WereServersWhole { get; init; }

    /// <summary>The first poll without the incident; null while that is open.</summary>
    DateTimeOffset? IncidentEndedAt { get; init; }

    /// <summary>Adds a poll.</summary>
    public PlanVerification Next(RepairPlan plan, RepairInputs inputs)
    {
        var missing = PlanValidator.Missing(plan, inputs.View, inputs.Assessment);
        var isOpen = inputs.Incidents.Any(incident => incident.Key == plan.Case.Incident);
        return this with
        {
            At = inputs.View.At,
            MissingOnServers = missing,
            MissingOnRouters = missing.Count == 0 ? MissingOnRouters : null,
            WereServersWhole = WereServersWhole || missing.Count == 0,
            IncidentEndedAt = isOpen ? null : IncidentEndedAt ?? inputs.View.At,
        };
    }

    /// <summary>
    /// Returns the result that the last poll shows; null if the wait goes on. It ends at once if clients can write to
    /// the loser again, so that the next plan can be approved.
    /// </summary>
    /// <param name="since">The start of the wait.</param>
    public StepResult? FindResult(RepairPlan plan, ClusterView view, DateTimeOffset since, TimeSpan timeout)
    {
        // A failover during the wait for pgpool is a new event, and must not disarm automation for it.
        if (WereServersWhole && IncidentEndedAt is not null && view.Primaries.Any(IsPromotedSince))
            return new(
                true,
                $"{plan.Case.Loser.Instance} has rejoined. Another failover followed before pgpool was checked."
            );
        if (Missing is "")
            return null;
        if (PlanValidator.FindReversal(plan, view) is { } reversal)
            return new(false, reversal);
        if (PlanValidator.FindRelapse(plan, view) is { } relapse)
            return new(false, $"{relapse} Request a new plan.");
        return (view.At - IncidentEndedAt)?.Duration() >= timeout
            ? new(false, $"Not confirmed within {timeout.TotalMinutes:F0} min after the incident. {Missing}")
            : null;

        bool IsPromotedSince(Member primary) =>
            primary.LastKnown is { RoleChanged: true } known && known.RoleSince > since;
    }
}
