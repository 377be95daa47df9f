using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The time limits of a plan.</summary>
internal sealed record RepairTimeouts
{
    /// <summary>For a fence or recorder to report whether it is available.</summary>
    public TimeSpan Availability { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>For an observation that started after the step.</summary>
    public TimeSpan Observation { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>For a check of readiness to read the tables or sequences of all databases.</summary>
    public TimeSpan Catalog { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>For the count of transactions to reach the position at which writes were blocked.</summary>
    public TimeSpan Count { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>For a recording to start, and to complete.</summary>
    public TimeSpan Record { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>
    /// For a fence, including its verification. Fences have timeouts of their own, and a pod may use all of its grace
    /// period: a shorter limit would end the recording while the server still writes.
    /// </summary>
    public TimeSpan Fence { get; init; } = TimeSpan.FromHours(1);

    /// <summary>For counting the changed rows once writes are blocked; the repair then continues anyway.</summary>
    public TimeSpan Rows { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>For moving sequences while the loser still accepts writes, which delays its fence.</summary>
    public TimeSpan Sequences { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>From the end of the incident until the loser streams.</summary>
    public TimeSpan Verify { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>Between two checks whether a fence still holds; each is a query on the stopped server.</summary>
    public TimeSpan BreachCheck { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Between two attempts of a step that waits for the end of a partition.</summary>
    public TimeSpan Retry { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>For a loser to return after an approved plan has failed. A kubelet waits up to 5 minutes.</summary>
    public TimeSpan Restart { get; init; } = TimeSpan.FromMinutes(6);

    /// <summary>Checks whether a view is too old to act on, or from before a change of the clock.</summary>
    public bool IsOutdated(ClusterView view, DateTimeOffset now) => (now - view.At).Duration() > Observation;
}
