using System.Globalization;
using Primacy.Analysis;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The table of a cluster's instances.</summary>
/// <param name="OmittedCount">The number of instances that do not fit.</param>
internal sealed record InstanceTable(string Cluster, IReadOnlyList<InstanceRow> Rows, int OmittedCount)
{
    const int RowsMax = 40;

    /// <summary>
    /// Orders the instances: each primary with its standbys below it, then standbys without an upstream in the cluster,
    /// then instances that do not respond.
    /// </summary>
    public static InstanceTable Of(ClusterView view, Verdict headline, DateTimeOffset? now)
    {
        var rows = new List<InstanceRow>();
        var placed = new HashSet<InstanceId>();
        var answering = view.Members.Where(member => member.State is not null).ToArray();
        foreach (var primary in answering.Where(member => member.State!.Role is ServerRole.Primary))
            Place(primary, null, 0);
        // Then standbys whose upstream is not a member; the last pass takes cascades that form a ring.
        foreach (var head in answering.Where(member => view.Replication.UpstreamOf(member) is null))
            Place(head, null, 0);
        foreach (var rest in answering)
            Place(rest, null, 0);
        foreach (var silent in view.Members.Where(member => member.State is null))
            rows.Add(new InstanceRow(view, headline, silent, null, 0, now));
        return new(view.Cluster, [.. rows.Take(RowsMax)], Math.Max(0, rows.Count - RowsMax));

        void Place(Member member, Member? upstream, int depth)
        {
            if (!placed.Add(member.Id))
                return;
            rows.Add(new InstanceRow(view, headline, member, upstream, depth, now));
            foreach (var standby in answering.Where(one => one.State!.Role is ServerRole.Standby))
            {
                if (view.Replication.UpstreamOf(standby)?.Id == member.Id)
                    Place(standby, member, depth + 1);
            }
        }
    }
}

/// <summary>One instance in the replication tree.</summary>
internal sealed class InstanceRow(
    ClusterView view,
    Verdict headline,
    Member member,
    Member? upstream,
    int depth,
    DateTimeOffset? now
)
{
    const int DepthMax = 6;

    public string Name => PageText.Name(member.Id.Name);

    /// <summary>The number of upstreams above it, limited by the page's indentation.</summary>
    public int Depth => Math.Min(depth, DepthMax);

    public string? Follows => upstream is null ? null : PageText.Name(upstream.Id.Name);

    public string Role =>
        member.State?.Role.Word ?? (member.LastKnown?.Role is ServerRole.Primary ? "was primary" : "no response");

    /// <summary>primary, standby or silent: the CSS class of the row.</summary>
    public string Tone => member.State?.Role.Word ?? "silent";

    /// <summary>A highlighted remark, such as "keep".</summary>
    public string? Mark =>
        headline.Recommendation switch
        {
            _ when member.State is { IsFenced: true } && !headline.IsLeaking(member.Id) => "fenced",
            PrimaryRecommendation.Keep keep when keep.Instance == member.Id => "keep",
            PrimaryRecommendation.Keep when headline.Primaries.Any(id => id == member.Id) => "stop",
            _ when view.ForeignMembers.Any(foreigner => foreigner.Id == member.Id) => "other cluster",
            _ when member.State is { Role: ServerRole.Primary, IsReadOnly: true } => "read-only by default",
            _ => null,
        };

    public string? Timeline => member.State?.Timeline?.ToString();

    public string? Lsn => member.State?.Lsn.ToString();

    public string Clients => member.State?.Clients?.ToString(CultureInfo.InvariantCulture) ?? "hidden";

    public string Lag =>
        ReplicationLag.Of(view, member) switch
        {
            var (bytes, seconds) => HumanReadable.Lag(bytes, seconds),
            null => member.State?.Role is ServerRole.Primary ? "" : "unknown",
        };

    /// <summary>The reason why there is no response; null if there is one.</summary>
    public string? Failure => member.State is null ? PageText.Sentence(member.NoAnswerReason + Streaming) : null;

    public DisplayedTime? SeenAt =>
        DisplayedTime.Of(member.State is null ? member.LastKnown?.SeenAt : member.Newest!.At, now);

    string Streaming =>
        view.Replication.SenderTo(member) is { } sender ? $", but {sender.Id} reports that it is streaming" : "";
}
