using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>A split that a plan can end.</summary>
internal sealed record RepairCase
{
    /// <summary>Key of the incident.</summary>
    public required string Incident { get; init; }

    public required RepairTarget Keep { get; init; }

    public required RepairTarget Loser { get; init; }

    /// <summary>Further primaries to stop.</summary>
    public EquatableArray<RepairTarget> Others { get; init; }

    /// <summary>The further primaries that are not replaced with the loser.</summary>
    public IEnumerable<RepairTarget> Remaining => Others.Where(other => Pods?.Contains(other.Instance) is not true);

    /// <summary>Standbys that have replayed WAL of the loser's branch, and are not replaced with it.</summary>
    public EquatableArray<InstanceId> Stranded { get; init; }

    /// <summary>Standbys of the loser, one of which repmgr would promote if the loser stopped.</summary>
    public EquatableArray<InstanceId> Successors { get; init; }

    /// <summary>The exact fork point, where the losing primary's branch starts.</summary>
    public required Lsn Fork { get; init; }

    /// <summary>The reason for keeping this primary, as a sentence.</summary>
    public required string Decision { get; init; }

    /// <summary>True if an operator decided because the evidence does not.</summary>
    public required bool IsOperatorDecision { get; init; }

    /// <summary>
    /// Members and HA managers that support another primary, one sentence each. Only an operator can overrule them.
    /// </summary>
    public EquatableArray<string> Warnings { get; init; }

    /// <summary>The pods that are replaced with the loser's; null unless the cluster is repaired in that way.</summary>
    public LosingPods? Pods { get; init; }

    /// <summary>True if a router that Primacy may move does not send writes to the primary to keep.</summary>
    public bool NeedsRouterMove { get; init; }

    /// <summary>True if Primacy knows a router or a quorum that clients follow.</summary>
    public bool IsRoutingKnown { get; init; }

    /// <summary>True if the primary to keep accepts writes, and no other does.</summary>
    public bool KeepsOnlyWriter { get; init; }

    /// <inheritdoc cref="SplitDetails.AreClientsCutOff"/>
    public bool AreClientsCutOff { get; init; }

    /// <summary>
    /// True if Patroni runs on a member. It rejoins servers itself, and <c>primacy rejoin</c> refuses them.
    /// </summary>
    public bool IsUnderPatroni { get; init; }

    /// <summary>True if the loser archives its WAL.</summary>
    public bool IsLoserArchived { get; init; }

    public ClusterPlatform Platform { get; init; }

    /// <inheritdoc cref="RejoinLogin"/>
    public EquatableArray<string> Login { get; init; }

    /// <summary>The manager whose lock in Kubernetes the primary to keep holds; null if it holds none.</summary>
    public string? LockManager { get; init; }

    /// <summary>All votes, one sentence each.</summary>
    public EquatableArray<string> Votes { get; init; }

    /// <summary>The side of the losing primary, with the data that exists only there.</summary>
    public required SplitSide LoserSide { get; init; }

    /// <summary>The transactions of that side which a merge has applied or skipped, for people.</summary>
    public long MergedCommits { get; init; }
}

/// <summary>
/// The members that side with a losing primary. One that stayed would promote itself, or make the loser start as a
/// primary again.
/// </summary>
/// <param name="Members">Standbys that do not stream from the kept primary, and primaries without client work.</param>
/// <param name="Objections">The objections of these members and of pgpool, which end with their pods.</param>
internal sealed record LosingPods(EquatableArray<RepairTarget> Members, EquatableArray<Refusal> Objections)
{
    /// <summary>The members that were down before their deletion. They may never start again.</summary>
    public EquatableArray<InstanceId> Down { get; init; }

    public bool Contains(InstanceId instance) => Members.Any(one => one.Instance == instance);
}

/// <summary>The result of looking for a split that can be repaired.</summary>
internal abstract record RepairCaseResult
{
    RepairCaseResult() { }

    /// <summary>A split that can be repaired.</summary>
    public sealed record Open(RepairCase Case) : RepairCaseResult;

    /// <summary>No repair is possible, for the given reasons.</summary>
    public sealed record Refused(EquatableArray<Refusal> Refusals) : RepairCaseResult;
}

/// <summary>
/// The exact server that was analysed. All values are verified immediately before each action, because names and
/// addresses can be reassigned and pods can be recreated.
/// </summary>
/// <param name="Host">Host name, address or socket directory at which it was reached.</param>
/// <param name="Port">TCP port, or the number in the socket's name.</param>
/// <param name="StartedAt">Start time of its postmaster, by the server's clock.</param>
internal sealed record RepairTarget(
    string Cluster,
    InstanceId Instance,
    string Host,
    int Port,
    SystemIdentifier System,
    TimelineId Timeline,
    DateTimeOffset StartedAt
)
{
    public Instance ToInstance() => new(Instance, Host, Port);

    public bool IsAt(Instance declared) => (Instance, Host, Port) == (declared.Id, declared.Host, declared.Port);
}
