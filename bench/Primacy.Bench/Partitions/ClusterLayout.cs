using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>The HA manager and the members of a cluster. Patroni's etcd always has a host of its own.</summary>
internal sealed record ClusterLayout(PeerKind Manager, int Members, bool HasWitness = false)
{
    public static readonly ClusterLayout[] All =
    [
        new(PeerKind.Repmgr, 3),
        new(PeerKind.Patroni, 3),
        new(PeerKind.Repmgr, 2),
        new(PeerKind.Patroni, 2),
        new(PeerKind.Repmgr, 2, HasWitness: true),
    ];

    /// <summary>The settings that the stacks change to save time or memory, with PostgreSQL's defaults.</summary>
    static readonly Dictionary<string, string> DefaultSettings = new()
    {
        ["shared_buffers"] = "128MB",
        ["fsync"] = "on",
        ["wal_retrieve_retry_interval"] = "5s",
    };

    public bool IsPatroni => Manager is PeerKind.Patroni;

    public StackOptions Options =>
        new(Manager)
        {
            Nodes = Members,
            HasWitness = HasWitness,
            Settings = DefaultSettings,
            // The manual asks for wal_keep_size, which Patroni sets by default.
            KeepsWal = !IsPatroni,
            HasChoicesOfInit = true,
            HasDefaultTimes = true,
            HasDefaultManagerTimes = true,
            // As in repmgr's manual. After an interruption, a standby then waits for TCP's next retransmission.
            RepmgrTimeouts = "connect_timeout=2",
            MaxLostTransactions = 0,
            FollowsUpLosses = true,
            TimeoutSeconds = 5,
        };

    public override string ToString() =>
        $"{(IsPatroni ? "patroni" : "repmgr")}-{Members}{(HasWitness ? "-witness" : "")}";
}
