using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>
/// Evaluates standby clusters, as at a second site: all members are standbys, and the first ones receive WAL from a
/// source that is not a member.
/// </summary>
internal static class StandbyClusters
{
    /// <summary>A standby whose upstream has disappeared reports that it is streaming for up to a minute.</summary>
    const double MessageAgeMax = 20;

    /// <summary>
    /// Checks whether the configuration or an HA manager declares a standby cluster. Old reports count too: a manager
    /// that does not respond has not changed its configuration.
    /// </summary>
    public static bool IsDeclared(ClusterView view, AnalysisPolicy policy)
    {
        if (policy.IsStandbyCluster)
            return true;
        foreach (var report in view.Evidence.ManagerReports)
        {
            if (report.IsStandbyCluster)
                return true;
        }
        return false;
    }

    public static (Member Member, ReplicationStatus Status)[] StatusOf(ClusterView view) =>
        view.GetOrCompute(static view => view.Members.Select(m => (m, StatusOf(view, m))).ToArray());

    /// <summary>Checks that a standby still streams from outside of the cluster, so that its source runs.</summary>
    public static bool HasLiveOutsideSource(ClusterView view, Member standby) =>
        standby.State is { Upstream: { Host: not null, SecondsSinceMessage: not > MessageAgeMax } }
        && IsFollowingOutside(view, standby);

    static ReplicationStatus StatusOf(ClusterView view, Member member) =>
        member.State switch
        {
            null => ReplicationStatus.Unanswered(view, member),
            { Role: ServerRole.Primary } => new(false, "is a primary"),
            var state when ReplicationStatus.DescribeStop(state, primary: null) is { } stop => new(false, stop),
            { Upstream.IsStreaming: true } state when IsFollowingOutside(view, member) => new(
                true,
                $"streams from {state.Upstream.Host ?? "a socket"}, outside of the cluster"
            ),
            { Upstream.IsStreaming: true } => FromMember(view, member, view.Replication.UpstreamOf(member)!),
            _ => ReplicationStatus.WithoutStream(view, member, lag: null),
        };

    /// <summary>A chain that ends at a standby with an upstream among the members is a circle.</summary>
    static ReplicationStatus FromMember(ClusterView view, Member member, Member upstream) =>
        view.Replication.RootOf(member) is { State.Role: ServerRole.Standby } root
        && view.Replication.UpstreamOf(root) is not null
            ? new(false, $"streams in a circle with {upstream.Id}, without a source")
            : new(true, $"streams from {upstream.Id}");

    static bool IsFollowingOutside(ClusterView view, Member member) =>
        member.State is { Upstream.IsStreaming: true } && view.Replication.UpstreamOf(member) is null;
}
