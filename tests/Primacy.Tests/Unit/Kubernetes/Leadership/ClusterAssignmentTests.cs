using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

public sealed class ClusterAssignmentTests
{
    static readonly string[] Clusters = [.. Enumerable.Range(0, 3000).Select(number => $"shop.orders-{number}")];
    static readonly EquatableArray<string> Three = ["primacy-0", "primacy-1", "primacy-2"];

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 2)]
    [InlineData(5, 3)]
    [InlineData(null, 3)]
    public void Each_cluster_has_its_number_of_replicas_and_the_shares_are_even(int? configured, int expected)
    {
        var assignment = new ClusterAssignment(Three, configured);

        Assert.All(
            Clusters,
            cluster => Assert.Equal(expected, Three.Count(one => assignment.IsAssigned(one, cluster)))
        );
        Assert.All(Three, one => Assert.InRange(Share(assignment, one).Count, expected * 900, expected * 1100));
    }

    [Fact]
    public void Joining_replica_has_its_share_before_the_others_give_it_up_and_nothing_else_moves()
    {
        var (before, after) = (new ClusterAssignment(Three, 1), new ClusterAssignment([.. Three, "primacy-3"], 1));
        var taken = Share(before, "primacy-3");

        Assert.InRange(taken.Count, 675, 825);
        Assert.Equal(taken, Share(after, "primacy-3"));
        Assert.All(Three, one => Assert.Equal(Share(before, one).Except(taken), Share(after, one)));
    }

    [Fact]
    public void Replicas_count_from_their_second_heartbeat_until_they_miss_three_except_during_an_outage()
    {
        var duration = TimeSpan.FromSeconds(15);
        var start = new LeaseState("a", duration);
        var record = new LeaseRecord { Replicas = ReplicaRegistry.Empty.Heartbeats.Add("b", 2).Add("c", 1) };
        var (read, later) = (start.Read(record, duration, duration), 4 * duration);

        Assert.Empty(start.FindEstablishedReplicas(duration));
        Assert.Equal("b", Assert.Single(read.FindEstablishedReplicas(duration)));
        Assert.Empty(read.Read(record, later, later).FindEstablishedReplicas(later));
        Assert.Equal("b", Assert.Single(read.Disconnected(2 * duration).FindEstablishedReplicas(later)));
    }

    static List<string> Share(ClusterAssignment assignment, string replica) =>
        [.. Clusters.Where(cluster => assignment.IsAssigned(replica, cluster))];
}
