namespace Primacy.Topology;

/// <summary>
/// The replication topology, as reported by both ends of each connection. The upstream host of a standby may be a
/// Service or a virtual address, so the map also uses the standbys that each possible upstream lists in
/// pg_stat_replication. It is built once per view, in linear time.
/// </summary>
internal sealed class ReplicationMap
{
    readonly Node[] _nodes;
    readonly Dictionary<InstanceId, Node>? _nodeByName;
    readonly MemberIndex _index;

    public ReplicationMap(EquatableArray<Member> members)
    {
        _nodes = new Node[members.Count];
        for (var i = 0; i < _nodes.Length; i++)
            _nodes[i] = new Node(members[i]);
        if (_nodes.Length > ClusterView.UnindexedMax)
            _nodeByName = _nodes.ToDictionary(node => node.Member.Id);
        _index = new MemberIndex(members);
        foreach (var upstream in members)
            AddStandbysOf(upstream);
        foreach (var node in _nodes)
        {
            if (FindUpstream(node) is not { } upstream)
                continue;
            node.Upstream = upstream;
            NodeOf(upstream)!.IsStreamedFrom = true;
        }
        foreach (var node in _nodes)
            node.Root = FindRoot(node);
    }

    /// <summary>Returns the member from which a standby receives WAL, if known.</summary>
    public Member? UpstreamOf(Member standby) => NodeOf(standby)?.Upstream;

    /// <summary>Returns the member that a row of pg_stat_replication stands for, if known.</summary>
    public Member? MemberOf(StandbyLink link) => _index.Of(link);

    /// <summary>Checks whether a reachable standby reports that it streams from this member.</summary>
    public bool HasStreamingStandby(Member member) => NodeOf(member) is { IsStreamedFrom: true };

    /// <summary>Returns the end of a standby's chain of upstreams: a primary, or the last known member.</summary>
    public Member? RootOf(Member standby) => NodeOf(standby)?.Root;

    /// <summary>
    /// Returns the reachable member whose WAL sender reports this member as streaming, if there is exactly one.
    /// </summary>
    public Member? SenderTo(Member member) => NodeOf(member)?.ReportedBy.Only;

    /// <summary>
    /// Checks that each upstream in a standby's chain lists the next standby. A standby with a dead connection reports
    /// that it is streaming until wal_receiver_timeout, while its upstream may already be another server.
    /// </summary>
    internal bool IsListedUpTo(Member standby, Member root)
    {
        for (var hop = 0; standby.Id != root.Id; hop++)
        {
            if (hop == _nodes.Length || UpstreamOf(standby) is not { } upstream || !Lists(upstream, standby))
                return false;
            standby = upstream;
        }
        return true;
    }

    /// <summary>Returns the physical standbys that a member lists as streaming and that are not declared.</summary>
    internal IEnumerable<StandbyLink> UnknownStandbysOf(Member upstream)
    {
        // Tools that only receive WAL, such as pg_receivewal, report no replay position.
        HashSet<InstanceId>? named = null;
        foreach (var link in upstream.State?.Standbys ?? [])
        {
            if (link is not { IsLogical: false, ReplayLsn: not null, HasRecentReply: true })
                continue;
            // A second standby with the name of a member is another server.
            if (
                _index.Of(link) is not { } member
                || (upstream.State!.Standbys.Count > 1 && !(named ??= []).Add(member.Id))
            )
                yield return link;
        }
    }

    /// <summary>Checks whether any member lists the standby as streaming.</summary>
    internal bool IsListed(Member standby) => NodeOf(standby) is { } node && node.ListedBy != default;

    bool Lists(Member upstream, Member standby)
    {
        if (NodeOf(standby)?.ListedBy.Only is { } only)
            return only.Id == upstream.Id;
        foreach (var link in upstream.State?.Standbys ?? [])
        {
            if (link.IsStreaming && _index.Of(link)?.Id == standby.Id)
                return true;
        }
        return false;
    }

    Node? NodeOf(Member member)
    {
        if (_nodeByName is { } index)
            return index.GetValueOrDefault(member.Id);
        foreach (var node in _nodes)
        {
            if (node.Member.Id == member.Id)
                return node;
        }
        return null;
    }

    void AddStandbysOf(Member upstream)
    {
        if (upstream.State is not { } state)
            return;
        foreach (var link in state.Standbys)
        {
            var standby = link.IsStreaming ? _index.Of(link) : null;
            if (standby is null || standby.Id == upstream.Id)
                continue;
            var node = NodeOf(standby)!;
            node.ListedBy = node.ListedBy.And(upstream);
            if (link.HasRecentReplyAt(state.Lsn) && !IsOutdated(upstream, link, standby))
                node.ReportedBy = node.ReportedBy.And(upstream);
        }
    }

    /// <summary>
    /// Checks for an entry that dates from before the standby became a primary, or a server of another database system.
    /// An upstream that was cut off keeps listing its former standby for a while. Positions decide instead of times,
    /// because the clock may have been changed: a promoted server has at least the position that it ever reported as a
    /// standby.
    /// </summary>
    static bool IsOutdated(Member upstream, StandbyLink link, Member standby) =>
        standby.LastKnown is { } seen
        && (
            seen.System != upstream.State!.System
            || (seen.Role is ServerRole.Primary && link.ReplayLsn.MayBeAtMost(seen.Lsn))
        );

    Member? FindUpstream(Node standby)
    {
        if (standby.Member.State?.Upstream is not { IsStreaming: true } link)
            return null;
        return _index.Of(link) is { } named && named.Id != standby.Member.Id ? named : standby.ListedBy.Only;
    }

    /// <summary>An unreachable standby is assigned to the member that reports it as streaming.</summary>
    Member? FindRoot(Node member)
    {
        var root = member.Member.State is null ? member.ReportedBy.Only : member.Upstream;
        for (var hop = 0; root is { State.Role: ServerRole.Standby } && hop < _nodes.Length; hop++)
            root = UpstreamOf(root);
        return IsInconsistent(member.Member, root) ? null : root;
    }

    /// <summary>
    /// A standby is never on a newer timeline than its primary. If it appears to be, a promotion happened between the
    /// two answers, and its current upstream is unknown.
    /// </summary>
    static bool IsInconsistent(Member standby, Member? root) => standby.State?.Timeline > root?.State?.Timeline;

    /// <summary>The position of one member in the topology.</summary>
    sealed class Node(Member member)
    {
        public Member Member { get; } = member;

        /// <summary>The members that list it as streaming.</summary>
        public UniqueMember ListedBy { get; set; }

        /// <summary>The members that list it as streaming and have received a recent reply.</summary>
        public UniqueMember ReportedBy { get; set; }

        public Member? Upstream { get; set; }

        public Member? Root { get; set; }

        public bool IsStreamedFrom { get; set; }
    }
}
