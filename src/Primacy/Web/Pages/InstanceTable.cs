using System.Globalization;
using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The table of a cluster's instances.</summary>
/// <param name="Rows">One row per instance.</param>
/// <param name="OmittedCount">The number of instances that do not fit.</param>
internal sealed record InstanceTable(string Cluster, IReadOnlyList<InstanceRow> Rows, int OmittedCount)
{
    const int RowsMax = 40;

    public static InstanceTable Of(string cluster, IReadOnlyList<InstanceRow> rows) =>
        new(cluster, [.. rows.Take(RowsMax)], Math.Max(0, rows.Count - RowsMax));
}

/// <summary>One instance in the replication tree.</summary>
internal sealed record InstanceRow
{
    const int DepthMax = 6;

    public required string Name { get; init; }

    /// <summary>The number of upstreams above it, limited by the page's indentation.</summary>
    public required int Depth { get; init; }

    public string? Follows { get; init; }

    public required string Role { get; init; }

    /// <summary>primary, standby, foreign or silent: the CSS class of the row.</summary>
    public required string Tone { get; init; }

    /// <summary>A highlighted remark, such as "keep".</summary>
    public string? Mark { get; init; }

    public string? Timeline { get; init; }

    public string? Lsn { get; init; }

    public string? Clients { get; init; }

    public string? Lag { get; init; }

    /// <summary>The reason why there is no answer; null if there is one.</summary>
    public string? Failure { get; init; }

    public long? SeenAtMilliseconds { get; init; }

    public string SeenAge { get; init; } = "";

    public static InstanceRow Answered(Member member, Member? upstream, int depth, string? mark, DateTimeOffset? now)
    {
        var state = member.State!;
        return new InstanceRow
        {
            Name = PageText.Name(member.Id.Name),
            Depth = Math.Min(depth, DepthMax),
            Follows = upstream is null ? null : PageText.Name(upstream.Id.Name),
            Role = state.Role.Word,
            Tone = state.Role.Word,
            Mark = mark,
            Timeline = state.Timeline?.ToString(),
            Lsn = state.Lsn.ToString(),
            Clients = state.Clients?.ToString(CultureInfo.InvariantCulture) ?? "hidden",
            Lag = state.Role is Primacy.Topology.ServerRole.Primary ? "" : "unknown",
            SeenAtMilliseconds = member.Newest!.At.ToUnixTimeMilliseconds(),
            SeenAge = AgeText.Of(member.Newest.At, now),
        };
    }

    public static InstanceRow Silent(Member member, Member? sender, DateTimeOffset? now) =>
        new()
        {
            Name = PageText.Name(member.Id.Name),
            Depth = 0,
            Role = member.LastKnown?.Role is Primacy.Topology.ServerRole.Primary ? "was primary" : "no answer",
            Tone = "silent",
            Failure = PageText.Cut(
                sender is null
                    ? member.NoAnswerReason
                    : $"{member.NoAnswerReason}, but {sender.Id} reports that it is streaming",
                PageText.SentenceMax
            ),
            SeenAtMilliseconds = member.LastKnown?.SeenAt.ToUnixTimeMilliseconds(),
            SeenAge = member.LastKnown is { } remembered ? AgeText.Of(remembered.SeenAt, now) : "",
        };
}

/// <summary>
/// Orders instances for the table: each primary with its standbys below it, then standbys without an upstream in the
/// cluster, then instances that do not answer.
/// </summary>
internal static class InstanceRows
{
    public static IReadOnlyList<InstanceRow> Of(ClusterSnapshot snapshot, DateTimeOffset? now)
    {
        var rows = new List<InstanceRow>();
        var placed = new HashSet<InstanceId>();
        var answering = snapshot.View.Members.Where(member => member.State is not null).ToArray();
        foreach (var primary in answering.Where(member => member.State!.Role is ServerRole.Primary))
            Place(primary, null, 0);
        // Then standbys whose upstream is not a member; the last pass takes cascades that form a ring.
        foreach (var head in answering.Where(member => snapshot.View.Replication.UpstreamOf(member) is null))
            Place(head, null, 0);
        foreach (var rest in answering)
            Place(rest, null, 0);
        rows.AddRange(
            snapshot
                .View.Members.Where(member => member.State is null)
                .Select(member => InstanceRow.Silent(member, snapshot.View.Replication.SenderTo(member), now))
        );
        return rows;

        void Place(Member member, Member? upstream, int depth)
        {
            if (!placed.Add(member.Id))
                return;
            var row = InstanceRow.Answered(member, upstream, depth, MarkOf(snapshot, member), now);
            var lag = ReplicationLag.Of(snapshot.View, member);
            rows.Add(lag is var (bytes, seconds) ? row with { Lag = HumanReadable.Lag(bytes, seconds) } : row);
            foreach (var follower in answering)
            {
                if (
                    follower.State!.Role is ServerRole.Standby
                    && snapshot.View.Replication.UpstreamOf(follower)?.Id == member.Id
                )
                    Place(follower, member, depth + 1);
            }
        }
    }

    static string? MarkOf(ClusterSnapshot snapshot, Member member) =>
        snapshot.Assessment.Headline.Recommendation switch
        {
            _ when member.State is { IsFenced: true } => "fenced",
            PrimaryRecommendation.Keep keep when keep.Instance == member.Id => "keep",
            PrimaryRecommendation.Keep when IsConflicting(snapshot, member) => "stop",
            _ when snapshot.View.ForeignMembers.Any(foreigner => foreigner.Id == member.Id) => "other cluster",
            _ when member.State is { Role: ServerRole.Primary, IsReadOnly: true } => "read-only by default",
            _ => null,
        };

    static bool IsConflicting(ClusterSnapshot snapshot, Member member) =>
        snapshot.Assessment.Headline.Primaries.Any(id => id == member.Id);
}
