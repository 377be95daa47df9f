namespace Primacy.Lab;

internal sealed record LabOptions
{
    public const int InstancesMax = 9;

    public string Name { get; init; } = "default";

    public int Instances { get; init; } = 3;

    /// <summary>The major version of PostgreSQL; null for the newest on this machine.</summary>
    public int? PostgresMajor { get; init; }

    /// <summary>The programs of a particular installation; null to select one by its version.</summary>
    public Binaries.PostgresBinaries? Binaries { get; init; }

    /// <summary>The size of WAL segments in MiB, at most 32; null for that of initdb.</summary>
    public int? WalSegmentMebibytes { get; init; }

    public LabNetworkKind Network { get; init; } = LabNetworkKind.Proxy;

    /// <summary>
    /// The command that runs the proxy as a separate process; the lab's directory is appended. With null, the proxy
    /// runs in this process, and the lab cannot outlive it.
    /// </summary>
    public IReadOnlyList<string>? ProxyCommand { get; init; }
}

internal enum LabNetworkKind
{
    /// <summary>A proxy in front of each server on the loopback interface. Requires no privileges.</summary>
    Proxy,

    /// <summary>
    /// A network namespace with its own IP address for each server, connected by a bridge. Requires root.
    /// </summary>
    Namespaces,
}
