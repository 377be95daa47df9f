using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Monitoring;

internal sealed record ClusterOptions
{
    public required string Name { get; init; }

    public required EquatableArray<InstanceOptions> Instances { get; init; }

    /// <summary>Labels that notification routes match.</summary>
    public EquatableArray<ClusterLabel> Labels { get; init; }

    /// <summary>Interval from the start of one check to the start of the next.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// Time after which an instance that has not responded counts as unreachable.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>HA managers and poolers that are queried in addition to the instances.</summary>
    public ManagerOptions Managers { get; init; } = ManagerOptions.None;

    /// <summary>The addresses that are known to be those of the application.</summary>
    public EquatableArray<WriteAddress> WriteAddresses { get; init; }

    /// <summary>The addresses that Primacy tries. Without known ones, these are the configured pgpools.</summary>
    public IEnumerable<WriteAddress> Addresses =>
        WriteAddresses.Count > 0 || Managers.IsDiscovered
            ? WriteAddresses
            : Managers.Pgpools.Select(one => WriteAddress.OfPgpool(one, AddressOrigin.Pgpool));

    /// <summary>Whether repairs may be carried out.</summary>
    public RepairMode Repair { get; init; }

    /// <inheritdoc cref="SessionParameters.EntersFullServer"/>
    public bool EntersFullServers => Repair is not RepairMode.Observe;

    public RepairOptions RepairOptions { get; init; } = RepairOptions.Default;

    /// <summary>The role that stops servers by SQL; null for that of the probes.</summary>
    public RepairLogin? RepairLogin { get; init; }

    public ClusterPolicy Policy { get; init; } = ClusterPolicy.Default;

    public OperatorWrites OperatorWrites { get; init; }

    /// <summary>
    /// The tables that are known to be bookkeeping: the listed ones, and those of a configured repmgr.
    /// </summary>
    public EquatableArray<TablePattern> Bookkeeping =>
        Managers.Repmgr is { } repmgr
            ? [.. RepairOptions.Bookkeeping, new(repmgr.Database, "repmgr", null)]
            : RepairOptions.Bookkeeping;
}

/// <summary>A role for repairs, so that the everyday role needs no privileges beyond monitoring.</summary>
/// <param name="PasswordFile">The file with its password; null if it needs none, or for the .pgpass file.</param>
internal sealed record RepairLogin(string User, string? PasswordFile)
{
    /// <inheritdoc cref="ConnectionSettings.PasswordRefusal"/>
    public string? PasswordRefusal { get; init; }

    /// <summary>Returns the settings of a server with this role.</summary>
    public ConnectionSettings ApplyTo(ConnectionSettings connection) =>
        connection with
        {
            User = User,
            Password = null,
            PasswordFile = PasswordFile,
            PasswordRefusal = PasswordRefusal,
        };
}

/// <summary>A label of a cluster, which notification routes match.</summary>
internal sealed record ClusterLabel(string Name, string Value);

internal sealed record InstanceOptions(Instance Instance, ConnectionSettings Connection);

/// <summary>Returns the currently configured clusters, whether they have been checked or not.</summary>
internal delegate IReadOnlyList<ClusterOptions> WatchedClusters();
