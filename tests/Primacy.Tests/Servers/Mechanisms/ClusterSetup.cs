using Primacy.Lab;

namespace Primacy.Tests.Mechanisms;

/// <summary>Options of a monitored cluster.</summary>
internal sealed record ClusterSetup
{
    /// <summary>Number and name of the mechanism, as in the report.</summary>
    public required string Mechanism { get; init; }

    /// <summary>The major version of PostgreSQL; null for the newest installed one.</summary>
    public int? Major { get; init; }

    public LabNetworkKind Network { get; init; } = LabNetworkKind.Proxy;

    /// <summary>Number of servers. The first one is the primary, the others stream from it.</summary>
    public int Servers { get; init; } = 3;

    /// <summary>Names of the declared members, starting with server 1. Further servers are not members.</summary>
    public IReadOnlyList<string> Members { get; init; } = ["node-1", "node-2", "node-3"];
}
