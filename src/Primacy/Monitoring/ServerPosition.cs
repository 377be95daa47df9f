using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// The part of a server's state that changes often, or that affects the verdict immediately. Every probe reads it.
/// </summary>
internal sealed record ServerPosition(
    ServerRole Role,
    TimelineId? Timeline,
    Lsn Lsn,
    DateTimeOffset StartedAt,
    bool IsReadOnly
)
{
    /// <summary>
    /// default_transaction_read_only of the probe's session, which may be a setting of its role alone.
    /// </summary>
    public string? ReadOnlySetting { get; init; }

    /// <inheritdoc cref="ServerState.EndedTransactions"/>
    public long? EndedTransactions { get; init; }

    public Lsn? Received { get; init; }

    public Lsn? RecoveryEnd { get; init; }

    public double? LagSeconds { get; init; }

    /// <summary>Process ID of the WAL receiver, which changes with each reconnection, and its status.</summary>
    public (int? Process, string? Status) Receiver { get; init; }

    /// <summary>Returns whether details that were read with an earlier position are still valid.</summary>
    public bool Matches(ServerPosition earlier) =>
        (Role, Timeline, StartedAt, Receiver) == (earlier.Role, earlier.Timeline, earlier.StartedAt, earlier.Receiver);

    public ServerState ApplyTo(ServerState details) =>
        details with
        {
            // A waiting receiver keeps its last timeline while replay continues from an archive, perhaps on the next.
            Timeline = details.HasArchive && Receiver.Status is "waiting" ? null : Timeline,
            Lsn = Lsn,
            EndedTransactions = EndedTransactions,
            IsReadOnly = IsReadOnly,
            ReceivedLsn = Role is ServerRole.Standby ? Received : null,
            ReceiverProcess = Receiver.Process,
            RecoveryEnd = RecoveryEnd,
            WasStreaming = Received is { },
            LagSeconds = LagSeconds,
        };
}
