namespace Primacy.Topology;

/// <summary>
/// Evidence beyond probes: timeline histories, WAL comparisons, and reports of HA managers and addresses.
/// </summary>
internal sealed record SupplementaryEvidence
{
    public static SupplementaryEvidence None { get; } = new();

    /// <summary>At most one timeline history per instance.</summary>
    public EquatableArray<TimelineHistory> TimelineHistories { get; init; }

    /// <summary>The newest comparison of each pair.</summary>
    public EquatableArray<WalComparison> WalComparisons { get; init; }

    /// <summary>The newest report of each HA manager.</summary>
    public EquatableArray<ManagerReport> ManagerReports { get; init; }

    /// <summary>The newest report of each address at which the application writes.</summary>
    public EquatableArray<AddressReport> Addresses { get; init; }

    /// <summary>The commits around the last promotion; null if they were not read.</summary>
    public CommitPause? CommitPause { get; init; }

    /// <summary>The last start or reload of the service, which has dropped all comparisons. Not stored.</summary>
    public DateTimeOffset? CollectedSince { get; init; }
}

/// <summary>A request for evidence that probes do not provide. The caller collects it in the background.</summary>
internal abstract record EvidenceRequest
{
    EvidenceRequest() { }

    /// <summary>Read the timeline history of an instance.</summary>
    public sealed record ReadHistory(InstanceId Instance) : EvidenceRequest;

    /// <summary>Compare the WAL of two instances.</summary>
    /// <param name="PresumedFork">The assumed fork point, where reading should start; null if unknown.</param>
    public sealed record CompareWal(InstanceId One, InstanceId Other, Lsn? PresumedFork) : EvidenceRequest;
}
