using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>
/// The addresses of Patroni's REST API: the configured ones, and one for each declared member that Patroni lists.
/// Requests carry credentials, so a response only selects the port. The host always comes from the configuration.
/// </summary>
internal sealed class PatroniAddresses(EquatableArray<Uri> configured, EquatableArray<Instance> members)
{
    /// <summary>An address is kept when Patroni no longer lists its member, as after that Patroni has ended.</summary>
    readonly Dictionary<InstanceId, Uri> _ofMember = [];

    /// <summary>All addresses, the configured ones first.</summary>
    public EquatableArray<Uri> All => [.. configured.Union(_ofMember.Values)];

    public void Learn(PatroniClusterResponse cluster)
    {
        foreach (var reported in (cluster.Members ?? []).OfType<PatroniMember>())
        {
            var member =
                members.FirstOrDefault(one => IsAt(one, reported))
                ?? members.FirstOrDefault(one => one.Id.Name == reported.Name);
            if (member is not null && FindAddress(member, reported.ApiUrl) is { } address)
                _ofMember[member.Id] = address;
        }
    }

    /// <summary>Returns the holders of a leader key. A learned address may be an alias of a configured one.</summary>
    public PatroniResponse[] FindLeaders(PatroniResponse[] responses)
    {
        var holders = responses.Where(one => one is { HoldsLeaderKey: true, Cluster: not null }).ToArray();
        var listed = holders.Where(one => configured.Contains(one.Url)).ToArray();
        var learned = holders.ExceptBy(listed.Select(one => one.LeaderName), one => one.LeaderName);
        return [.. listed, .. learned];
    }

    /// <summary>
    /// Returns the members without an answer at their address; none if as many other servers have answered at
    /// configured addresses, which may be those of proxies.
    /// </summary>
    public EquatableArray<InstanceId> FindSilent(PatroniResponse[] responses)
    {
        var answers = responses.Where(one => one.Status is not null).ToArray();
        var assigned = answers.Where(one => _ofMember.ContainsValue(one.Url)).ToArray();
        var otherServers = answers.Select(ServerOf).Except(assigned.Select(ServerOf)).Count();
        var silent = members
            .Select(one => one.Id)
            .Where(member => !assigned.Any(one => one.Url == _ofMember.GetValueOrDefault(member)))
            .ToEquatableArray();
        return silent.Count > otherServers ? silent : [];

        static string ServerOf(PatroniResponse answer) => answer.Status!.PostmasterStartTime ?? $"{answer.Url}";
    }

    static bool IsAt(Instance member, PatroniMember reported) =>
        member.Port == reported.Port && member.Host.Equals(reported.Host, StringComparison.OrdinalIgnoreCase);

    Uri? FindAddress(Instance member, string? apiUrl)
    {
        if (!Uri.TryCreate(apiUrl, UriKind.Absolute, out var reported) || reported.Scheme is not ("http" or "https"))
            return null;
        if (configured.FirstOrDefault(one => (one.Host, one.Port) == (reported.Host, reported.Port)) is { } listed)
            return listed;
        // A response cannot turn TLS off.
        var scheme = configured.Any(one => one.Scheme is "https") ? "https" : reported.Scheme;
        return Uri.CheckHostName(member.Host) is UriHostNameType.Unknown
            ? null
            : new UriBuilder(scheme, member.Host, reported.Port).Uri;
    }
}
