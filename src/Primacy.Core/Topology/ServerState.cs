using System.Globalization;

namespace Primacy.Topology;

/// <summary>The state that a server reports in one round trip.</summary>
internal sealed record ServerState
{
    public required ServerRole Role { get; init; }

    /// <summary>
    /// The value of default_transaction_read_only. Sessions can override it with BEGIN READ WRITE, so such a server
    /// still counts as a primary.
    /// </summary>
    public bool IsReadOnly { get; init; }

    public required SystemIdentifier System { get; init; }

    /// <summary>
    /// The timeline that a primary writes or a standby receives; null for a standby that receives nothing.
    /// pg_control_checkpoint() is not used, because it shows the old timeline until the first checkpoint after a
    /// promotion has finished.
    /// </summary>
    public TimelineId? Timeline { get; init; }

    /// <summary>The end of the written WAL on a primary, of the replayed WAL on a standby.</summary>
    public Lsn Lsn { get; init; }

    /// <summary>
    /// On a primary, a number that grows when a transaction that has written ends. Unlike the WAL, it does not grow by
    /// checkpoints or a vacuum. It is not stored.
    /// </summary>
    public long? EndedTransactions { get; init; }

    /// <summary>On a standby, the end of the WAL that was received and flushed.</summary>
    public Lsn? ReceivedLsn { get; init; }

    /// <summary>The process ID of the WAL receiver, which is new for each connection. It is not stored.</summary>
    public int? ReceiverProcess { get; init; }

    /// <summary>The end of all WAL that it has. WAL from an archive is replayed without being received.</summary>
    public Lsn WalEnd => Lsn.Max(Lsn, ReceivedLsn ?? Lsn);

    /// <summary>
    /// On a primary that came out of recovery, the end of the last replayed record. After a promotion, this is the fork
    /// point of its timeline; after a crash it is a later position, hence <see cref="WasStreaming"/>.
    /// </summary>
    public Lsn? RecoveryEnd { get; init; }

    /// <summary>
    /// True if the current postmaster has received WAL by streaming. On a primary, this proves that it was a standby
    /// before, so that <see cref="RecoveryEnd"/> is the fork point.
    /// </summary>
    public bool WasStreaming { get; init; }

    /// <summary>The position at which this postmaster was promoted; null if that is not proven.</summary>
    public Lsn? PromotionLsn => WasStreaming ? RecoveryEnd : null;

    /// <summary>True on timeline 1 below the fourth WAL segment, as after initdb.</summary>
    public bool IsNewlyInitialised => Timeline is { Value: 1 } && Lsn.Value < 3 * 16 * 1024 * 1024;

    /// <summary>Start time of the postmaster, by the server's clock.</summary>
    public required DateTimeOffset StartedAt { get; init; }

    /// <summary>The time by which the server's clock is ahead of Primacy's; zero if no difference is proven.</summary>
    public TimeSpan ClockOffset { get; init; }

    /// <summary>The server version as a number: 180004 for 18.4.</summary>
    public required int Version { get; init; }

    /// <summary>The setting cluster_name, which often is the standby's name at its upstream.</summary>
    public string ClusterName { get; init; } = "";

    /// <summary>The server's address of the probe's connection; null for a Unix socket.</summary>
    public string? Address { get; init; }

    /// <summary>Client backends without the probe; null if the role may not count them.</summary>
    public int? Clients { get; init; }

    /// <summary>Connections and waiting commits; null if the role may not see them.</summary>
    public ConnectionUsage? Usage { get; init; }

    /// <summary>True if new connections to a primary keep failing, although the probe's session works.</summary>
    public bool AreLoginsFailing { get; init; }

    /// <summary>The error of those logins; null if they time out, or do not fail.</summary>
    public string? LoginError { get; init; }

    /// <summary>Primacy's own sessions on this server, which show whether two names lead to one server.</summary>
    public ProbeSessions? Sessions { get; init; }

    /// <summary>The addresses of the host name if there are several; only one of them was probed.</summary>
    public EquatableArray<string> NameAddresses { get; init; }

    /// <summary>
    /// True if the server has another address than the one that was probed: a proxy, a load balancer or a translation
    /// of addresses is in between.
    /// </summary>
    public bool IsBehindProxy { get; init; }

    public string SynchronousStandbyNames { get; init; } = "";

    /// <summary>True unless synchronous_commit is off or local. Sessions can override it.</summary>
    public bool CommitsWaitForStandbys { get; init; }

    public FenceSettings? FenceSettings => FenceSettings.Parse(SynchronousStandbyNames);

    /// <summary>
    /// The quoted names of the databases that refuse clients, if Primacy has closed them or no database of an
    /// application is open; otherwise null.
    /// </summary>
    public string? ClosedDatabases { get; init; }

    /// <summary>True if a database has the mark that Primacy sets when it closes one.</summary>
    public bool HasMarkedDatabases { get; init; }

    /// <summary>True if a fence or closed databases keep clients from writing.</summary>
    public bool IsFenced => ClosedDatabases is not null || FenceSettings is not null;

    /// <summary>True if a person has approved its fence. The journal does not store this.</summary>
    public bool IsFenceChosen { get; init; }

    /// <summary>The HA managers whose library, slots or sessions are on the server.</summary>
    public HaManagers Managers { get; init; }

    /// <summary>
    /// Seconds by which a standby may lag by design, from recovery_min_apply_delay and max_standby_streaming_delay;
    /// negative if there is no limit.
    /// </summary>
    public double ReplayDelaySeconds { get; init; }

    /// <summary>True if replay is paused: on request, at a recovery target, or because of a setting.</summary>
    public bool IsReplayPaused { get; init; }

    /// <summary>True if PostgreSQL has paused because a limit is lower than the primary's; null if unknown.</summary>
    public bool? IsPausedByLimit { get; init; }

    /// <summary>The name of the recovery_target setting that a standby has; null if it has none.</summary>
    public string? RecoveryTarget { get; init; }

    /// <summary>The wait of replay at the last count of sessions.</summary>
    public ReplayWait ReplayWait { get; init; }

    /// <summary>
    /// Time since the last replayed commit on a standby, 0 on a primary; null if none was replayed. It includes the
    /// difference between their clocks, which <see cref="ReplicationLag"/> removes.
    /// </summary>
    public double? LagSeconds { get; init; }

    /// <summary>True if restore_command is set, so that a standby can replay from an archive.</summary>
    public bool HasArchive { get; init; }

    /// <summary>True if primary_conninfo is set, so that a standby is meant to stream.</summary>
    public bool HasPrimaryConninfo { get; init; }

    /// <summary>The running WAL receiver; null if there is none.</summary>
    public UpstreamLink? Upstream { get; init; }

    /// <summary>The servers that receive WAL from this one, without base backups.</summary>
    public EquatableArray<StandbyLink> Standbys { get; init; }

    /// <summary>Settings, slots and archiver; null in a state that was read from the journal.</summary>
    public ServerSetup? Setup { get; init; }

    /// <summary>Privileges that the role lacks, with the GRANT for each.</summary>
    public EquatableArray<MissingPrivilege> MissingPrivileges { get; init; }

    /// <summary>
    /// True if the role may not see the replication state. An empty <see cref="Upstream"/> and <see cref="Standbys"/>
    /// then prove nothing.
    /// </summary>
    public bool IsReplicationHidden => MissingPrivileges.Count > 0;
}

/// <summary>A reason why a standby does not replay the WAL that it has.</summary>
internal enum ReplayWait
{
    None,

    /// <summary>It waits for recovery_min_apply_delay.</summary>
    Delay,

    /// <summary>It waits for a conflicting query.</summary>
    Conflict,
}

/// <summary>The HA managers that can be recognised on a server.</summary>
[Flags]
internal enum HaManagers
{
    None = 0,
    Repmgr = 1,
    Patroni = 2,
    PgAutoFailover = 4,
}

/// <summary>The use of a server's connections by its clients.</summary>
/// <param name="Free">Connections left for ordinary roles.</param>
/// <param name="WaitingForStandbys">Sessions whose commit waits for a synchronous standby.</param>
/// <param name="LongestWaitSeconds">Time for which one of them is known to have waited.</param>
/// <param name="IsDiskFull">True if their writes are aborted and the server has no space for a file.</param>
/// <param name="WrappedDatabase">A database whose age makes the server refuse new transaction or multixact IDs.</param>
/// <param name="ReadOnlyDatabases">The databases of applications, if ALTER DATABASE has made all read-only.</param>
/// <param name="ClientAddresses">Up to three addresses of clients, as a list for people; null without any.</param>
/// <param name="CountedAt">The start of the count; null unless it is a primary with synchronous standbys.</param>
internal sealed record ConnectionUsage(
    int Free,
    int WaitingForStandbys = 0,
    double LongestWaitSeconds = 0,
    bool IsDiskFull = false,
    string? WrappedDatabase = null,
    string? ReadOnlyDatabases = null,
    string? ClientAddresses = null,
    DateTimeOffset? CountedAt = null
)
{
    /// <summary>The name of a client that uses a Unix socket.</summary>
    public const string LocalClient = "local";

    /// <summary>The addresses of clients in a transaction that is not stuck. They are not stored.</summary>
    public EquatableArray<string> ActiveHosts { get; init; }

    /// <summary>The <see cref="ClientCommit.Transaction"/> of each waiting session. They are not stored.</summary>
    public EquatableArray<uint> WaitingTransactions { get; init; }

    /// <summary>The last transactions that were seen to wait for long, and no longer do. They are not stored.</summary>
    public EquatableArray<uint> EndedWaits { get; init; }

    /// <summary>
    /// An estimate of the rollbacks of applications; null unless a primary has a fence. It is not stored.
    /// </summary>
    public long? Rollbacks { get; init; }

    /// <summary>The refusals that guards of other members show on this server. They are not stored.</summary>
    public EquatableArray<GuardRefusal> GuardRefusals { get; init; }

    /// <summary>The guard that runs beside this server; null if none does. It is not stored.</summary>
    public GuardStatus? Guard { get; init; }
}

/// <summary>Primacy's own sessions on a server, each as its process ID and start time.</summary>
/// <param name="Own">The probe's session.</param>
/// <param name="All">All sessions with the same application name.</param>
internal sealed record ProbeSessions(string Own, EquatableArray<string> All);

/// <summary>A privilege that the monitoring role lacks.</summary>
/// <param name="Description">The hidden information.</param>
/// <param name="Grant">The statement that grants access.</param>
internal sealed record MissingPrivilege(string Description, string Grant)
{
    /// <summary>Precedes the statement in advice, and marks it as a command to copy.</summary>
    public const string GrantPrefix = "To allow it: ";
}

/// <summary>The role according to <c>pg_is_in_recovery()</c>: a standby is in recovery, a primary is not.</summary>
internal enum ServerRole
{
    Primary,
    Standby,
}

/// <summary>A standby as listed by its upstream (a row of pg_stat_replication).</summary>
/// <param name="ClientAddress">The client's address; null for a Unix socket.</param>
/// <param name="State">startup, catchup or streaming.</param>
/// <param name="SyncState">async, potential, sync or quorum.</param>
/// <param name="ReplayLsn">The last replayed position reported by the standby.</param>
/// <param name="SecondsSinceReply">Time for which its last reply was seen unchanged; null if there was none.</param>
internal sealed record StandbyLink(
    string ApplicationName,
    string? ClientAddress,
    string State,
    string SyncState,
    Lsn? ReplayLsn,
    double? SecondsSinceReply = null
)
{
    /// <summary>
    /// Twice the default of wal_receiver_status_interval. A disconnected standby stays listed until wal_sender_timeout,
    /// one minute by default, and may have been promoted in the meantime.
    /// </summary>
    const double SilentSecondsMax = 20;

    /// <summary>A standby that receives WAL replies immediately, regardless of the interval.</summary>
    const double SilentSecondsWhileSentMax = 3;

    public bool IsStreaming => State == "streaming";

    public bool IsCatchingUp => State == "catchup";

    /// <summary>
    /// True for a logical subscriber or another client with a database. It is not a physical standby.
    /// </summary>
    public bool IsLogical { get; init; }

    /// <summary>True if it is streaming and has replied recently.</summary>
    public bool HasRecentReply => IsStreaming && SecondsSinceReply is not > SilentSecondsMax;

    /// <summary>
    /// Checks for a recent reply. If the standby is behind this position of its upstream, the shorter limit applies.
    /// </summary>
    public bool HasRecentReplyAt(Lsn upstream) =>
        HasRecentReply
        && (SecondsSinceReply is not > SilentSecondsWhileSentMax || ReplayLsn is not { } at || at >= upstream);

    /// <summary>
    /// True if a physical standby uses the default name. pg_receivewal and logical subscribers, which may run on the
    /// same hosts, have other names.
    /// </summary>
    public bool HasDefaultName => ApplicationName == "walreceiver";
}

/// <summary>
/// The system identifier created by initdb. All physical copies share it, so a different one proves another database
/// system. An equal one does not prove membership, because clones and restored backups have it too.
/// </summary>
internal readonly record struct SystemIdentifier(ulong Value)
{
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}

/// <summary>
/// The upstream of a standby, as reported by its WAL receiver (pg_stat_wal_receiver). The host may be a Service or a
/// virtual address.
/// </summary>
/// <param name="Status">The receiver's status: "streaming" when connected.</param>
/// <param name="ApplicationName">The standby's name at its upstream.</param>
/// <param name="SecondsSinceMessage">Time since the last message of the upstream, by the standby's clock.</param>
internal sealed record UpstreamLink(
    string Status,
    string? Host,
    int? Port,
    string? ApplicationName,
    string? SlotName,
    double? SecondsSinceMessage
)
{
    public bool IsStreaming => Status == "streaming";
}
