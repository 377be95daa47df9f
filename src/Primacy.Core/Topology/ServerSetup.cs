namespace Primacy.Topology;

/// <summary>
/// The settings, slots and archiver of a server that decide how a failover ends. They may be some seconds old, decide
/// no verdict and are not stored.
/// </summary>
internal sealed record ServerSetup
{
    /// <summary>The settings that may not be lower on a standby than on its primary.</summary>
    public const string LimitNames =
        "max_connections,max_worker_processes,max_wal_senders,max_prepared_transactions,max_locks_per_transaction";

    /// <summary>The values of <see cref="LimitNames"/>.</summary>
    public EquatableArray<int> Limits { get; init; }

    /// <summary>The value of max_wal_senders; null if unknown.</summary>
    public int? WalSendersMax => Limits is [_, _, var senders, ..] ? senders : null;

    /// <summary>True with full_page_writes and either checksums or wal_log_hints, which pg_rewind requires.</summary>
    public bool IsRewindable { get; init; }

    /// <summary>
    /// The position at which the present synchronous standbys were first seen. A standby becomes synchronous at once,
    /// whatever it lacks, so earlier commits may have been confirmed by another.
    /// </summary>
    public Lsn SynchronousSince { get; init; }

    /// <summary>True if recovery_min_apply_delay is set.</summary>
    public bool IsDelayed { get; init; }

    /// <summary>On a standby, a database whose collation has another version there; null if none is known.</summary>
    public string? MissortedDatabase { get; init; }

    /// <summary>The value of synchronized_standby_slots; empty before PostgreSQL 17.</summary>
    public string SynchronizedStandbySlots { get; init; } = "";

    /// <summary>The permanent logical replication slots, by name.</summary>
    public EquatableArray<LogicalSlot> LogicalSlots { get; init; }

    /// <summary>The names of the physical replication slots whose wal_status is lost.</summary>
    public EquatableArray<string> LostSlots { get; init; }

    /// <summary>The slot that it uses as a standby, also while it does not stream; null if it uses none.</summary>
    public string? PrimarySlotName { get; init; }

    /// <summary>The archiver; null if archive_mode is off, or if archive_command discards the WAL.</summary>
    public Archiver? Archiver { get; init; }

    /// <summary>Returns the limits that are lower than the primary's, each with that value.</summary>
    public string[] FindLowLimits(ServerSetup? primary) =>
        [
            .. Limits
                .Zip(primary?.Limits ?? [], LimitNames.Split(','))
                .Where(limit => limit.First < limit.Second)
                .Select(limit => $"{limit.Third} = {limit.Second}"),
        ];
}

/// <summary>A logical replication slot (a row of pg_replication_slots).</summary>
/// <param name="Confirmed">The position up to which its consumer has confirmed changes.</param>
/// <param name="IsFailover">True if PostgreSQL 17 or later may synchronize it to standbys.</param>
/// <param name="IsSynced">True if it was synchronized from a primary.</param>
/// <param name="IsInvalid">True if WAL or rows that it needs were removed.</param>
internal sealed record LogicalSlot(string Name, Lsn? Confirmed, bool IsFailover, bool IsSynced, bool IsInvalid);

/// <summary>The WAL archiver of a server.</summary>
/// <param name="IsAlways">True if it also runs on a standby: archive_mode is always.</param>
/// <param name="CommandHash">
/// A hash of archive_library or archive_command, which can contain secrets and are not read; null if neither is set.
/// </param>
/// <param name="FailingFile">The file of the last attempt if that failed; always null before PostgreSQL 15.</param>
internal sealed record Archiver(bool IsAlways, int? CommandHash, string? FailingFile)
{
    /// <summary>The oldest file that has waited too long. An archiver that dies records no failure.</summary>
    public string? OverdueFile { get; init; }
}
