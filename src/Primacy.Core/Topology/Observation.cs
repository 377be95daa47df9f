namespace Primacy.Topology;

/// <summary>The result of probing one instance.</summary>
/// <param name="At">Time of the request, so that the result never appears more recent than it is.</param>
internal sealed record Observation(InstanceId Instance, DateTimeOffset At, TimeSpan Took, ProbeOutcome Outcome)
{
    public ServerState? State => (Outcome as ProbeOutcome.Answered)?.State;

    public ProbeFailure? Failure => (Outcome as ProbeOutcome.Failed)?.Failure;
}

/// <summary>The outcome of a probe: the state of the server, or the reason for a failure.</summary>
internal abstract record ProbeOutcome
{
    ProbeOutcome() { }

    /// <summary>The probe succeeded.</summary>
    public sealed record Answered(ServerState State) : ProbeOutcome;

    /// <summary>The probe failed.</summary>
    /// <param name="Detail">The message of the server or the network; never contains secrets.</param>
    public sealed record Failed(ProbeFailure Failure, string Detail) : ProbeOutcome;
}

/// <summary>All observations available for one step.</summary>
/// <param name="Newest">The newest observation of each member that has one.</param>
/// <param name="Evidence">Timeline histories, WAL comparisons and manager reports.</param>
internal sealed record ClusterObservations(IReadOnlyCollection<Observation> Newest, SupplementaryEvidence Evidence)
{
    /// <summary>True after the start of monitoring, until every member has had the time to answer.</summary>
    public bool IsStarting { get; init; }

    /// <summary>The time by which Primacy's clock was set since the last step; negative if it was set back.</summary>
    public TimeSpan ClockStep { get; init; }

    /// <summary>The other sites of the database; null if it never had any.</summary>
    public OtherSites? Sites { get; init; }
}
