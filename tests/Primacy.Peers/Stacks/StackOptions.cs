namespace Primacy.Peers.Stacks;

/// <summary>The servers, clients and settings of a run. Both arms of a scenario use the same ones.</summary>
/// <param name="Manager">Either repmgr or Patroni.</param>
/// <param name="Clients">The clients. At least one must use a router.</param>
internal sealed record StackOptions(PeerKind Manager, params ClientKind[] Clients)
{
    public int Nodes { get; init; } = 3;

    /// <summary>The database of the application.</summary>
    public string Database { get; init; } = "orders";

    public string RepmgrDatabase { get; init; } = "repmgr";

    /// <summary>The database that Primacy connects to.</summary>
    public string PrimacyDatabase { get; init; } = "postgres";

    /// <summary>False leaves the role for repairs only pg_signal_backend and the owner of the database.</summary>
    public bool MayAlterSystem { get; init; } = true;

    /// <summary>False leaves <c>managers</c> out of Primacy's configuration.</summary>
    public bool ListsManager { get; init; } = true;

    /// <summary>Patroni's <c>synchronous_mode</c>.</summary>
    public bool IsSynchronous { get; init; }

    public int MaxLostTransactions { get; init; } = 100_000;

    /// <summary>Time after which repmgr, pgpool and the clients give up on a silent server.</summary>
    public int TimeoutSeconds { get; init; } = 2;

    /// <summary>Time for which a fault is left to the software before a person acts.</summary>
    public int ReactionSeconds { get; init; } = 15;
}

internal enum ClientKind
{
    /// <summary>Uses the usual route: pgpool, or HAProxy with Patroni's checks.</summary>
    Routed,

    /// <summary>Uses HAProxy with Primacy's checks, or the usual route in a run without Primacy.</summary>
    Checked,

    /// <summary>Connects only to db1, the first primary.</summary>
    Old,

    /// <summary>Tries all servers but db1.</summary>
    New,

    /// <summary>Tries all servers, db1 first.</summary>
    MultiHost,
}
