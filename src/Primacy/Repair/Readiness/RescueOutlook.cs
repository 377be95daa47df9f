using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair.Readiness;

/// <summary>States whether the commits that a failover loses would be saved before the member is rewound.</summary>
/// <param name="ExportsRows">Whether the service may save rows of the cluster.</param>
internal sealed record RescueOutlook(bool ExportsRows, HaManagers Managers, bool IsPod, HookState? Hook)
{
    const string NotSaved = "The service would not save lost commits before a rewind";

    /// <param name="others">The member's other requirements, on which a rescue depends.</param>
    public RepairRequirement Judge(IReadOnlyList<RepairRequirement> others)
    {
        string[] open = [.. others.Where(one => !one.IsMet && !one.IsUnknown).Select(one => one.Name)];
        var slow = others.FirstOrDefault(one => one is { IsMet: false, IsUnknown: true } && DependsOn(one.Name));
        var obstacle =
            !ExportsRows ? $"{NotSaved}: set 'exportRows: true' and a 'maxMiB' above 0 under 'splits'."
            : Array.Find(open, name => name is "server" or "record" or "rows") is { } name
                ? $"{NotSaved}: see '{name}'."
            : slow is not null ? $"It is not known whether lost commits would be saved: see '{slow.Name}'."
            : null;
        var service = obstacle ?? "The service records commits that no standby receives, while it reaches the server.";
        // The hook of a pod runs at each start, and that of a host only before pg_rewind.
        var callsHook = IsPod || !open.Contains("rewind");
        var detail = $"{service} {DescribeHost(callsHook)}";
        var isMet = obstacle is null && Hook is HookState.Installed && callsHook;
        return new("rescue", isMet, detail) { IsOptional = true };
    }

    bool DependsOn(string name) => name is "server" or "record" or "rows" || (name is "rewind" && !IsPod);

    string DescribeHost(bool callsHook) =>
        Hook switch
        {
            HookState.Installed when callsHook => "The member's hook saves the rest.",
            HookState.Installed => "The member's hook runs only before pg_rewind: see 'rewind'.",
            HookState.Unknown => LossDescription.DescribeRefusedFetch(IsPod),
            null => "It cannot see whether the member has a hook.",
            _ when IsPod => "The pod has no hook that saves the rest.",
            _ when (Managers & (HaManagers.Patroni | HaManagers.Repmgr)) is not HaManagers.None && callsHook =>
                "To save all of them, run on the member: primacy hooks install",
            _ => "To save all of them, run 'primacy rescue' or 'primacy rejoin' before its data is replaced.",
        };
}
