namespace Primacy.Topology;

/// <summary>
/// The other sites of a cluster's database: monitored clusters that have followed it, or that it has followed.
/// </summary>
internal sealed record OtherSites(EquatableArray<OtherSite> Related)
{
    /// <summary>The former sites that the configuration declares to be separate.</summary>
    public EquatableArray<string> Separate { get; init; }

    /// <summary>The servers at all sites whose branches are not abandoned yet.</summary>
    public EquatableArray<InstanceId> Writers { get; init; }
}

/// <summary>The newest check of another site.</summary>
/// <param name="View">Null until all of its members have been probed.</param>
/// <param name="Undisputed">Its only primary, if none of its other members has a claim.</param>
internal sealed record OtherSite(string Name, ClusterView? View, InstanceId? Undisputed = null);

/// <summary>Names the members of other sites as "east/db1", because two sites may use the same names.</summary>
internal static class RemoteMembers
{
    public static InstanceId NameOf(string site, InstanceId member) => new($"{site}/{member}");

    /// <summary>Returns the parts of such a name; null for another one, such as that of a socket.</summary>
    public static (string Site, InstanceId Member)? Split(InstanceId name) =>
        name.Name.Split('/', 2) is [[_, ..] site, var member] ? (site, new(member)) : null;
}
