using Primacy.Topology;

namespace Primacy.Repair.Readiness;

/// <summary>States whether the commits that a failover loses would be saved before the member is rewound.</summary>
/// <param name="ExportsRows">Whether the service may save rows of the cluster.</param>
internal sealed record RescueOutlook(bool ExportsRows, HaManagers Managers, bool IsPod)
{
    const string NotSaved = "The service would not save lost commits before a rewind";

    /// <param name="others">The member's other requirements, on which a rescue depends.</param>
    public RepairRequirement Judge(IEnumerable<RepairRequirement> others)
    {
        string[] open = [.. others.Where(one => !one.IsMet).Select(one => one.Name)];
        var obstacle =
            !ExportsRows ? $"{NotSaved}: set 'exportRows: true' under 'splits'."
            : Array.Find(open, name => name is "server" or "record" or "rows") is { } name
                ? $"{NotSaved}: see '{name}'."
            : null;
        var service = obstacle ?? "The service records commits that no standby receives, while it reaches the server.";
        var detail = IsPod ? service : $"{service} {DescribeHost(isRewound: !open.Contains("rewind"))}";
        // Primacy cannot verify the part on the member's host, so that is never reported as met.
        return new("rescue", obstacle is null && IsPod, detail) { IsOptional = true };
    }

    string DescribeHost(bool isRewound) =>
        (Managers & (HaManagers.Patroni | HaManagers.Repmgr)) is not HaManagers.None && isRewound
            ? "To save all of them, the manager has to call the wrapper for pg_rewind; Primacy cannot see if it does."
            : "To save all of them, run 'primacy rescue' or 'primacy rejoin' before its data is replaced.";
}
