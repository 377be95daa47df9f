using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Web.Pages;

/// <summary>
/// A diagram of the replication topology: primaries at the left, standbys to the right of their upstream, and
/// interrupted replication as a dashed line.
/// </summary>
/// <param name="OmittedCount">The number of instances that do not fit.</param>
internal sealed record TopologyDiagram(
    string Cluster,
    IReadOnlyList<TopologyNode> Nodes,
    IReadOnlyList<TopologyEdge> Edges,
    int OmittedCount
)
{
    const int NodesMax = 20;
    const int Left = 26;
    const int Top = 6;
    const int ColumnPitch = 206;
    const int RowPitch = 74;
    const int DepthMax = 5;

    public int Width => Nodes.Count == 0 ? 0 : Nodes.Max(node => node.RightX) + Top;

    public int Height => Nodes.Count == 0 ? 0 : Nodes.Max(node => node.Y) + TopologyNode.Height + Top;

    /// <summary>Diagrams with more than two columns scroll on a phone instead of shrinking.</summary>
    public string Size => Width > Left + 2 * ColumnPitch ? "wide" : "narrow";

    /// <summary>The diagram as text, for screen readers.</summary>
    public string Description =>
        PageText.Cut(
            string.Join(
                ' ',
                Nodes
                    .Select(node => $"{node.FullName}: {node.Role}, {node.Detail}.")
                    .Concat(Edges.Select(edge => edge.Description))
                    .Prepend($"Replication topology of {Cluster}.")
            ),
            PageText.DescriptionMax
        );

    public static TopologyDiagram Of(ClusterSnapshot snapshot)
    {
        var view = snapshot.View;
        var placements = view.Members.Select(member => NodePlacement.Of(view, member)).ToArray();
        var (nodes, edges) = (new Dictionary<InstanceId, TopologyNode>(), new List<TopologyEdge>());
        // Primaries first, then other top-level instances; the last pass takes the rest, such as rings.
        foreach (var top in placements.Where(placement => placement.Member.State is { Role: ServerRole.Primary }))
            Place(top, 0);
        foreach (var top in placements.Where(IsTop))
            Place(top, 0);
        foreach (var rest in placements)
            Place(rest, 0);
        foreach (var promoted in placements.Where(placement => placement.Link == "parted"))
            Connect(promoted);
        return new TopologyDiagram(snapshot.Cluster, [.. nodes.Values], edges, placements.Length - nodes.Count);

        void Place(NodePlacement placement, int depth)
        {
            if (nodes.Count == NodesMax || nodes.ContainsKey(placement.Member.Id))
                return;
            var x = Left + Math.Min(depth, DepthMax) * ColumnPitch;
            // The first standby stands beside its upstream, the others below.
            var y = nodes.Count == 0 ? Top : nodes.Values.Max(node => node.Y) + RowPitch;
            if (IsFirstStandby(placement, depth))
                y -= RowPitch;
            var node = TopologyNode.Of(snapshot, placement.Member, x, y);
            nodes.Add(placement.Member.Id, node);
            if (!IsTop(placement) && nodes.TryGetValue(placement.Upstream!.Id, out var from))
                edges.Add(Edge(from, node, placement));
            foreach (var next in placements.Where(other => !IsTop(other) && other.Upstream?.Id == placement.Member.Id))
                Place(next, depth + 1);
        }

        bool IsFirstStandby(NodePlacement placement, int depth) =>
            depth is > 0 and <= DepthMax && nodes.Count > 0 && nodes.Keys.Last() == placement.Upstream?.Id;

        void Connect(NodePlacement placement)
        {
            if (
                nodes.TryGetValue(placement.Member.Id, out var node)
                && nodes.TryGetValue(placement.Upstream!.Id, out var from)
            )
                edges.Add(Bracket(from, node, placement.Describe()));
        }
    }

    /// <summary>A promoted primary is at the top level, beside its former upstream.</summary>
    static bool IsTop(NodePlacement placement) => placement.Upstream is null || placement.Link == "parted";

    static TopologyEdge Edge(TopologyNode from, TopologyNode to, NodePlacement placement)
    {
        var (x, y, endX, endY) = (from.RightX, from.MiddleY, to.X, to.MiddleY);
        var path =
            y == endY
                ? $"M{x} {y}H{endX}"
                : $"M{x} {y}h16Q{x + 24} {y} {x + 24} {y + 8}V{endY - 8}Q{x + 24} {endY} {x + 32} {endY}H{endX}";
        return new TopologyEdge(
            path,
            placement.Link,
            placement.Describe(),
            (x + endX) / 2,
            y == endY ? y : (y + endY) / 2
        );
    }

    /// <summary>Draws a bracket at the left side, between two top-level instances.</summary>
    static TopologyEdge Bracket(TopologyNode from, TopologyNode to, string sentence)
    {
        var (y, endY) = (from.MiddleY, to.MiddleY);
        var turn = y < endY ? 8 : -8;
        return new TopologyEdge(
            $"M{Left} {y}H20Q12 {y} 12 {y + turn}V{endY - turn}Q12 {endY} 20 {endY}H{Left}",
            "cut",
            sentence,
            12,
            (y + endY) / 2
        );
    }
}

/// <summary>The position of an instance in the replication topology.</summary>
/// <param name="Upstream">Its current or former upstream; null for a top-level instance.</param>
/// <param name="Link">The link to the upstream: streams, doubtful, cut or parted.</param>
internal sealed record NodePlacement(Member Member, Member? Upstream = null, string Link = "")
{
    /// <summary>Returns the link as a sentence. The instance must have an upstream.</summary>
    public string Describe()
    {
        var (name, upstream) = (PageText.Name(Member.Id.Name), PageText.Name(Upstream!.Id.Name));
        return Link switch
        {
            "streams" => $"{name} streams from {upstream}.",
            "doubtful" => $"{name} does not respond, but {upstream} reports that it is streaming.",
            "parted" => $"{name} streamed from {upstream} until it was promoted.",
            _ => $"{name} used to stream from {upstream}, but no longer does.",
        };
    }

    /// <summary>Finds the upstream of an instance: the current one, the reported one, or the last known one.</summary>
    public static NodePlacement Of(ClusterView view, Member member)
    {
        if (member.State is { Role: ServerRole.Primary })
            return Top(view, member);
        if (view.Replication.UpstreamOf(member) is { } upstream && upstream.Id != member.Id)
            return new(member, upstream, "streams");
        if (member.State is null && !view.IsDown(member) && view.Replication.SenderTo(member) is { } sender)
            return new(member, sender, "doubtful");
        if (member.LastKnown?.Role is ServerRole.Primary)
            return Top(view, member);
        return Followed(view, member) is { } former ? new(member, former, "cut") : new(member);
    }

    /// <summary>
    /// A primary has no upstream; a promoted one is linked to its former primary, where the two forked.
    /// </summary>
    static NodePlacement Top(ClusterView view, Member member) =>
        Followed(view, member) is { } former && IsOrWasPrimary(view, former)
            ? new(member, former, "parted")
            : new(member);

    static Member? Followed(ClusterView view, Member member) =>
        member.LastKnown?.FollowedPrimary is { } id && id != member.Id ? view[id] : null;

    static bool IsOrWasPrimary(ClusterView view, Member member) =>
        member.State is { Role: ServerRole.Primary } || (member.State is null && view.WasPrimary(member));
}

/// <summary>A line of the diagram from an upstream to its standby.</summary>
/// <param name="Path">The d attribute of an SVG path.</param>
/// <param name="Tone">streams, doubtful or cut.</param>
/// <param name="Description">The relation as a sentence.</param>
/// <param name="CutX">The horizontal position of the sign for an interrupted link.</param>
/// <param name="CutY">Its vertical position.</param>
internal sealed record TopologyEdge(string Path, string Tone, string Description, int CutX, int CutY)
{
    public bool IsCut => Tone == "cut";
}

/// <summary>An instance in the topology diagram.</summary>
/// <param name="Role">The role: "primary", "standby", "no response".</param>
/// <param name="Tone">keep, goes, primary, standby, idle, lost, silent or foreign: the CSS class.</param>
/// <param name="Detail">"timeline 2, 3 clients", or the reason why there is no response.</param>
internal sealed record TopologyNode(string FullName, string Role, string Tone, string Detail, int X, int Y)
{
    public const int Width = 158;
    public const int Height = 58;

    const int NameMax = 16;
    const int DetailMax = 23;

    public string Name => PageText.Cut(FullName, NameMax);

    public int MiddleY => Y + Height / 2;

    public int RightX => X + Width;

    public static TopologyNode Of(ClusterSnapshot snapshot, Member member, int x, int y)
    {
        var (role, tone) = RoleOf(snapshot, member);
        return new(PageText.Name(member.Id.Name), role, tone, PageText.Cut(DetailOf(member), DetailMax), x, y);
    }

    static (string Role, string Tone) RoleOf(ClusterSnapshot snapshot, Member member)
    {
        var view = snapshot.View;
        var isConflicting = snapshot.Assessment.Headline.Primaries.Any(id => id == member.Id);
        return (member.State, snapshot.Assessment.Headline.Recommendation) switch
        {
            (null, _) when view.IsDown(member) => ("down", "silent"),
            (null, _) when view.WasPrimary(member) => ("no response, was primary", "lost"),
            (null, _) => ("no response", "silent"),
            _ when view.ForeignMembers.Any(foreigner => foreigner.Id == member.Id) => ("of another cluster", "foreign"),
            ({ Role: ServerRole.Primary }, PrimaryRecommendation.Keep keep) when keep.Instance == member.Id => (
                "primary, keep",
                "keep"
            ),
            ({ Role: ServerRole.Primary }, PrimaryRecommendation.Keep) when isConflicting => ("primary, stop", "goes"),
            ({ Role: ServerRole.Primary }, PrimaryRecommendation.Undecidable) => ("primary, undecided", "goes"),
            ({ Role: ServerRole.Primary }, _) => ("primary", "primary"),
            _ when member.State.Upstream is { IsStreaming: true } => ("standby", "standby"),
            _ => ("standby, not streaming", "idle"),
        };
    }

    /// <summary>WAL positions are only in the table, since they change with every observation.</summary>
    static string DetailOf(Member member) =>
        member.State switch
        {
            { Clients: { } clients } state =>
                $"{HumanReadable.Timeline(state.Timeline)}, {HumanReadable.Clients(clients)}",
            { } state => HumanReadable.Timeline(state.Timeline),
            null => member.Newest?.Failure?.Sentence ?? "not probed yet",
        };
}
