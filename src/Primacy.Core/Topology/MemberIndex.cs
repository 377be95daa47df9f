namespace Primacy.Topology;

/// <summary>Finds members by the names, addresses and ports that servers use for each other.</summary>
internal sealed class MemberIndex(EquatableArray<Member> members)
{
    readonly bool _isIndexed = members.Count > ClusterView.UnindexedMax;

    Dictionary<string, UniqueMember> Names => field ??= Index<string>(ByName);

    Dictionary<string, UniqueMember> Addresses => field ??= Index<string>(ByAddress);

    Dictionary<(string, int), UniqueMember> Endpoints => field ??= Index<(string, int)>(ByEndpoint);

    /// <summary>
    /// Returns the member of a row in pg_stat_replication: by application name, or by address if that name is the
    /// default or is shared, like the cluster_name of Debian.
    /// </summary>
    public Member? Of(StandbyLink link)
    {
        var named = FindByName(link.ApplicationName).Only;
        if ((named is not null && !link.HasDefaultName) || link.ClientAddress is not { } address)
            return named;
        var found = FindByAddress(address).Only;
        return found is not null && (link.HasDefaultName || NameOf(found) == link.ApplicationName) ? found : named;
    }

    /// <summary>Returns the member at the host and port that a standby reports as its upstream.</summary>
    public Member? Of(UpstreamLink link) =>
        link is { Host: { } host, Port: { } port } ? FindByAddress(host, port).Only : null;

    UniqueMember FindByName(string name)
    {
        if (_isIndexed)
            return Names.GetValueOrDefault(name);
        UniqueMember found = default;
        foreach (var member in members)
        {
            if (member.Id.Name == name || member.Instance.Host == name || NameOf(member) == name)
                found = found.And(member);
        }
        return found;
    }

    UniqueMember FindByAddress(string address)
    {
        if (_isIndexed)
            return Addresses.GetValueOrDefault(address);
        UniqueMember found = default;
        foreach (var member in members)
        {
            if (member.KnownAddress == address)
                found = found.And(member);
        }
        return found;
    }

    UniqueMember FindByAddress(string host, int port)
    {
        if (_isIndexed)
            return Endpoints.GetValueOrDefault((host, port));
        UniqueMember found = default;
        foreach (var member in members)
        {
            if (member.Instance.Port == port && (member.Instance.Host == host || member.KnownAddress == host))
                found = found.And(member);
        }
        return found;
    }

    Dictionary<TKey, UniqueMember> Index<TKey>(Action<Dictionary<TKey, UniqueMember>, Member> add)
        where TKey : notnull
    {
        // Most members have a name, and a host or address that differs from it.
        var index = new Dictionary<TKey, UniqueMember>(2 * members.Count);
        foreach (var member in members)
            add(index, member);
        return index;
    }

    static void ByName(Dictionary<string, UniqueMember> index, Member member)
    {
        if (NameOf(member) is { } name)
            Add(index, name, member);
        Add(index, member.Id.Name, member);
        Add(index, member.Instance.Host, member);
    }

    static void ByAddress(Dictionary<string, UniqueMember> index, Member member)
    {
        if (member.KnownAddress is { } address)
            Add(index, address, member);
    }

    static void ByEndpoint(Dictionary<(string, int), UniqueMember> index, Member member)
    {
        Add(index, (member.Instance.Host, member.Instance.Port), member);
        if (member.KnownAddress is { } address)
            Add(index, (address, member.Instance.Port), member);
    }

    static void Add<TKey>(Dictionary<TKey, UniqueMember> index, TKey key, Member member)
        where TKey : notnull => index[key] = index.GetValueOrDefault(key).And(member);

    /// <summary>The application name it uses as a standby, if known.</summary>
    static string? NameOf(Member member) =>
        (member.State?.Upstream?.ApplicationName ?? member.LastKnown?.ApplicationName) is { Length: > 0 } name
            ? name
            : null;
}

/// <summary>The only member that matches a name or address; empty if there are several.</summary>
internal readonly record struct UniqueMember
{
    /// <summary>The member, if there is exactly one.</summary>
    public Member? Only { get; private init; }

    bool IsAmbiguous { get; init; }

    public UniqueMember And(Member member) =>
        IsAmbiguous || (Only is { } other && other.Id != member.Id)
            ? new() { IsAmbiguous = true }
            : new() { Only = member };
}
