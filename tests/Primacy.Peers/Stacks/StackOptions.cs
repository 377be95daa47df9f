namespace Primacy.Peers.Stacks;

/// <summary>The servers, clients and settings of a run. Both arms of a scenario use the same ones.</summary>
/// <param name="Manager">repmgr, Patroni, or failovers by hand.</param>
internal sealed record StackOptions(PeerKind Manager)
{
    public int Nodes { get; init; } = 3;

    public ClientOptions RoutedClient { get; init; } = new(ClientRoute.Router);

    public ClientOptions DirectClient { get; init; } = new(ClientRoute.Fixed);

    /// <summary>The database of the application.</summary>
    public string Database { get; init; } = "orders";

    /// <summary>True if commits wait for one standby.</summary>
    public bool IsSynchronous { get; init; }

    /// <summary>True sets <c>wal_keep_size</c>, which the manual advises for rewinds.</summary>
    public bool KeepsWal { get; init; }

    /// <summary>True if a primary that fails has ended a segment which its standbys lack.</summary>
    public bool LosesAcrossSegments { get; init; }

    /// <summary>True sets <c>archive_mode</c>, with a command that stores nothing.</summary>
    public bool Archives { get; init; }

    /// <summary>Settings of PostgreSQL that replace those of the lab.</summary>
    public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();

    /// <summary>Lines of pg_hba.conf that precede those of the lab.</summary>
    public IReadOnlyList<string> FirstAccessRules { get; init; } = [];

    /// <summary>True runs <c>primacy hooks install</c> on each member, in the arm with Primacy.</summary>
    public bool HasHooks { get; init; }

    /// <summary>True divides the nodes into a cluster and its standby cluster, under Patroni.</summary>
    public bool HasSites { get; init; }

    /// <summary>False shortens Primacy's waiting times, so that all automation acts before the operator does.</summary>
    public bool HasDefaultTimes { get; init; }

    /// <summary>True leaves the times of Patroni and repmgr at their defaults, instead of shortening them.</summary>
    public bool HasDefaultManagerTimes { get; init; }

    /// <summary>libpq's timeouts in repmgr's conninfo; null derives them from <see cref="TimeoutSeconds"/>.</summary>
    public string? RepmgrTimeouts { get; init; }

    /// <summary>True makes the host after the last node repmgr's witness.</summary>
    public bool HasWitness { get; init; }

    /// <summary>True lets <c>primacy init</c> add the gap and the application's address, as in a new file.</summary>
    public bool HasChoicesOfInit { get; init; }

    public int MaxLostTransactions { get; init; } = 100_000;

    public RejoinSetup Rejoin { get; init; }

    /// <summary>True if each event ends with a <see cref="LossFollowUp"/>.</summary>
    public bool FollowsUpLosses { get; init; }

    /// <summary>Time after which managers, routers and clients give up on a silent server.</summary>
    public int TimeoutSeconds { get; init; } = 2;

    /// <summary>Time for which a fault is left to the software before a person acts.</summary>
    public int ReactionSeconds => 3 * TimeoutSeconds;

    public override string ToString() =>
        $"{Manager}, {Nodes} members{(IsSynchronous ? ", synchronous" : "")}{(KeepsWal ? ", keeps WAL" : "")}, "
        + (HasSites ? "at two sites, " : "")
        + (LosesAcrossSegments ? "loses across segments, " : "")
        + (HasHooks ? "with hooks, " : "")
        + $"database {Database}, rejoin {Rejoin} up to {MaxLostTransactions}; {RoutedClient}; {DirectClient}";
}

/// <summary>The commands in Primacy's configuration. Patroni needs none.</summary>
internal enum RejoinSetup
{
    Working,
    Missing,
    Failing,
}

/// <param name="Reconnects">True opens a connection for each commit; false keeps one until it fails.</param>
internal sealed record ClientOptions(
    ClientRoute Route,
    CommitStyle Style = CommitStyle.Plain,
    int CommitsPerSecond = 10,
    bool Reconnects = false
)
{
    public override string ToString() => $"{Route} {Style} {CommitsPerSecond}/s{(Reconnects ? " reconnecting" : "")}";
}

internal enum ClientRoute
{
    /// <summary>The usual router of the stack: PgBouncer, pgpool, or HAProxy with Patroni's checks.</summary>
    Router,

    /// <summary>HAProxy with Primacy's checks, or the usual router in a run without Primacy.</summary>
    Checked,

    /// <summary>Only the server that was the primary before the event.</summary>
    Fixed,

    /// <summary>That server first, and then the others.</summary>
    MultiHost,
}

internal enum CommitStyle
{
    /// <summary>Autocommit, after the check of <c>target_session_attrs=read-write</c>.</summary>
    Plain,

    /// <summary><c>BEGIN READ WRITE</c>, as Go's lib/pq sends it.</summary>
    ReadWrite,

    /// <summary>The same with <c>synchronous_commit = off</c>.</summary>
    Asynchronous,

    /// <summary>The same, and a slow commit is cancelled, which PostgreSQL answers with success.</summary>
    Cancelling,
}
