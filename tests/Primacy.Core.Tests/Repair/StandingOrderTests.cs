using Primacy.Topology;
using Xunit;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The order to close a, which is unreachable, while b is the primary.</summary>
public sealed class StandingOrderTests
{
    static readonly SplitCluster Split = new();
    static readonly SplitCluster Away = Split.With(Silent("a"));
    static readonly StandingOrder Order = new(new("a"), new("b"), new(4), "anna");

    [Fact]
    public void Create_NeedsUnreachableMemberAndOnePrimary()
    {
        Assert.Equal(Order, StandingOrder.Create(Away.View, new("a"), "anna").Order);
        Assert.Equal("'x' is not a member of orders.", Refusal(Away, "x"));
        Assert.Equal("b responds. If it is a second primary, request a plan.", Refusal(Away, "b"));
        Assert.Equal("Exactly one primary must respond, got 0.", Refusal(Away.With(Silent("b")), "a"));

        static string? Refusal(SplitCluster cluster, string name) =>
            StandingOrder.Create(cluster.View, new(name), "anna").Refusal;
    }

    [Fact]
    public void FindTarget_NeverClosesLastOrElectedPrimary()
    {
        var elected = Report("Patroni", "etcd", ("a", ServerRole.Primary, "leader")) with { HasQuorum = true };

        Assert.Equal(Split.Case().Loser, Order.FindTarget(Split.View));
        Assert.Null(Order.FindTarget(Away.View));
        Assert.Null(Order.FindTarget(Split.With(Silent("b")).View));
        Assert.Null(Order.FindTarget((Split with { Claims = [elected] }).View));
    }

    [Fact]
    public void FindEnd_RolesChanged_EndsOrder()
    {
        Assert.Null(Order.FindEnd(Split.View));
        Assert.Null(Order.FindEnd(Away.With(Silent("b")).View));
        Assert.Equal("a has returned as a standby.", Order.FindEnd(Split.With(Standby("a", "b")).View));
        Assert.Equal("b is no longer the primary on timeline 4.", Order.FindEnd(Away.With(Standby("b", "c")).View));
        Assert.NotNull(Order.FindEnd(Away.With(Primary("b", 6, 0x6000)).View));
    }
}
