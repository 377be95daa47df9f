using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy;

/// <summary>Settings of one cluster.</summary>
internal sealed record ClusterPolicy
{
    public static ClusterPolicy Default { get; } = new();

    public AnalysisPolicy Analysis { get; init; } = new();

    public IncidentPolicy Incidents { get; init; } = new();

    /// <summary>True if the members were discovered in Kubernetes.</summary>
    public bool InPods { get; init; }

    /// <summary>Polling interval after an unusual change, unless the configured interval is shorter.</summary>
    public TimeSpan FastPollingInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Duration of fast polling after an unusual change.</summary>
    public TimeSpan FastPollingDuration { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Adapts the policy to a polling interval. A poll that waits for an unresponsive member is late by one timeout;
    /// any longer gap does not count as observed time.
    /// </summary>
    public ClusterPolicy ForPolling(TimeSpan interval, TimeSpan timeout) =>
        this with
        {
            Incidents = Incidents with { MaxGap = interval + timeout },
        };
}
