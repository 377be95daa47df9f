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

    /// <summary>Further primaries to stop. Each one requires a separate plan.</summary>
    public EquatableArray<RepairTarget> Others { get; init; }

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

    /// <summary>True if a router that Primacy may move does not send writes to the primary to keep.</summary>
    public bool NeedsRouterMove { get; init; }

    /// <summary>
    /// True if Patroni runs on a member. It rejoins servers itself, and <c>primacy rejoin</c> refuses them.
    /// </summary>
    public bool IsUnderPatroni { get; init; }

    /// <summary>All votes, one sentence each.</summary>
    public EquatableArray<string> Votes { get; init; }

    /// <summary>The side of the losing primary, with the data that exists only there.</summary>
    public required SplitSide LoserSide { get; init; }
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
}
