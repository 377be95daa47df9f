namespace Primacy.Topology;

/// <summary>A PostgreSQL server that is declared as a member of a cluster.</summary>
/// <param name="Host">Host name, address or socket directory.</param>
/// <param name="Port">TCP port, or the number in the socket's name.</param>
internal sealed record Instance(InstanceId Id, string Host, int Port)
{
    /// <summary>
    /// The parameters of libpq with which Primacy verifies it, such as "sslmode=verify-full". Every advised connection
    /// string contains them. They are not stored.
    /// </summary>
    public EquatableArray<string> Security { get; init; }
}

/// <summary>Display name of an instance: its address, or the name given in the configuration.</summary>
internal readonly record struct InstanceId(string Name)
{
    public override string ToString() => Name;
}

/// <summary>A declared instance with its newest observation and last known state.</summary>
internal sealed record Member(Instance Instance, Observation? Newest, LastKnownState? LastKnown)
{
    public InstanceId Id => Instance.Id;

    /// <summary>The state reported by the newest probe; null if it failed.</summary>
    public ServerState? State => Newest?.State;

    /// <summary>The timeline that it reports, or else the last known one.</summary>
    public TimelineId? KnownTimeline => State?.Timeline ?? LastKnown?.Timeline;

    public DateTimeOffset? KnownStart => State?.StartedAt ?? LastKnown?.StartedAt;

    public string? KnownAddress => State?.Address ?? LastKnown?.Address;

    /// <summary>
    /// True if the server is shutting down: it accepts no new sessions, but open ones may still commit.
    /// </summary>
    public bool IsShuttingDown => Newest?.Failure is ProbeFailure.ShuttingDown;

    /// <summary>
    /// Describes a member whose state is unknown, as the end of a sentence that starts with the instance. Faults of the
    /// network share one text, so that a summary stays the same while they alternate.
    /// </summary>
    public string Symptom => Newest?.Failure is { IsRejection: true } failure ? failure.Sentence : "does not respond";

    /// <summary>The reason for a missing answer, as the end of a sentence that starts with the instance.</summary>
    public string NoAnswerReason =>
        Newest?.Outcome switch
        {
            ProbeOutcome.Failed { Detail: "" } failed => failed.Failure.Sentence,
            ProbeOutcome.Failed failed => $"{failed.Failure.Sentence} ({failed.Detail})",
            _ => "has not responded yet",
        };
}
