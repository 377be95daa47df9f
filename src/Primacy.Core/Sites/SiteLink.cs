using Primacy.Topology;

namespace Primacy.Sites;

/// <summary>
/// The fact that a standby cluster has followed another monitored cluster. It makes them sites of one database, which
/// an equal system identifier does not: a copy for staging has that, too.
/// </summary>
internal sealed record SiteLink(string Follower, string Source, SystemIdentifier System)
{
    /// <summary>An archive delivers complete WAL segments, so a standby lags by up to two of them.</summary>
    const ulong ArchiveLagBytesMax = 2 * 16 * 1024 * 1024;

    /// <summary>Returns the link of a standby cluster to the one that it follows now; null if none is shown.</summary>
    /// <param name="others">The other monitored clusters.</param>
    public static SiteLink? Find(ClusterView follower, IEnumerable<ClusterView> others)
    {
        if (follower is not { System: { } system, Primaries.Count: 0 })
            return null;
        var copies = others.Where(one => one.System == system && one.Cluster != follower.Cluster).ToList();
        var heads = follower.Standbys.Where(one => follower.Replication.UpstreamOf(one) is null).ToList();
        var sources = copies.FindAll(copy => heads.Exists(head => StreamsFrom(head, copy)));
        if (sources is [] && !heads.Exists(head => head.State!.Upstream is not null))
            sources = copies.FindAll(copy => heads.Exists(head => ReplaysArchiveOf(follower, head, copy)));
        return sources is [var source] ? new(follower.Cluster, source.Cluster, system) : null;
    }

    /// <summary>Returns the clusters that links connect with one, directly or through others.</summary>
    /// <param name="separations">The pairs that are declared to be separate.</param>
    public static EquatableArray<string> FindSites(
        string cluster,
        IReadOnlyList<SiteLink> links,
        EquatableArray<SiteSeparation> separations
    )
    {
        List<string> sites = [cluster];
        for (var i = 0; i < sites.Count; i++)
        {
            foreach (var link in links)
            {
                if (link.FindOther(sites[i]) is not { } other || sites.Contains(other))
                    continue;
                if (!separations.Any(one => one.IsBetween(other, cluster) || one.IsBetween(other, sites[i])))
                    sites.Add(other);
            }
        }
        return [.. sites.Skip(1).Order(StringComparer.Ordinal)];
    }

    string? FindOther(string cluster) =>
        cluster == Follower ? Source
        : cluster == Source ? Follower
        : null;

    /// <summary>Both ends have to report the connection, because names and addresses repeat between sites.</summary>
    static bool StreamsFrom(Member standby, ClusterView source)
    {
        if (standby.State is not { Upstream: { IsStreaming: true } upstream } state)
            return false;
        var members = new MemberIndex(source.Members);
        return source
            .Members.Where(one => one.State is not null && one.State.Timeline == state.Timeline)
            .Any(one => ListForeign(one).Any(link => one.Id == members.Of(upstream)?.Id || IsOwn(link)));

        // A standby may have the name of the server that it follows.
        IEnumerable<StandbyLink> ListForeign(Member sender) =>
            sender
                .State!.Standbys.Where(link => link.IsStreaming && members.Of(link)?.Id == sender.Id)
                .Concat(source.Replication.UnknownStandbysOf(sender));

        bool IsOwn(StandbyLink link) =>
            link.HasDefaultName
                ? link.ClientAddress is { } address && address == state.Address
                : link.ApplicationName == upstream.ApplicationName;
    }

    /// <summary>
    /// No connection shows the source of an archive. A standby that advances close behind a primary which archives the
    /// same timeline has its WAL.
    /// </summary>
    static bool ReplaysArchiveOf(ClusterView follower, Member standby, ClusterView source) =>
        standby is { State: { HasArchive: true } state, LastKnown: { } known }
        && known.LsnAdvancedAt > known.StartObservedAt
        && source.Primaries is [{ State: { Setup.Archiver: not null } primary }]
        && (follower.HistoryOf(standby)?.Timeline ?? known.Timeline) == primary.Timeline
        && state.Lsn <= primary.Lsn
        && primary.Lsn.BytesSince(state.Lsn) <= ArchiveLagBytesMax;
}

/// <summary>Two clusters that were sites of one database, and are declared to be separate databases now.</summary>
internal sealed record SiteSeparation(string One, string Other)
{
    public bool IsBetween(string one, string other) => (One, Other) == (one, other) || (One, Other) == (other, one);
}
