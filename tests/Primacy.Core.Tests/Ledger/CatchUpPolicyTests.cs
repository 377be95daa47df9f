using Primacy.Losses;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

public sealed class CatchUpPolicyTests
{
    const string History = "1@0/10 2";

    readonly WalHolder _standby = Holder("db2", 100);

    readonly Loss _loss = new(new("db1"), new("db2"), new(2), new(200));

    [Fact]
    public void Sources_AreTheMembersAheadOnTheSameHistory_WithThePrimaryLast()
    {
        var decision = Decide(
            [Branch(History)],
            [],
            Holder("db1", 400) with
            {
                IsStandby = false,
            },
            Holder("behind", 50),
            Holder("near", 200),
            Holder("far", 300),
            Holder("twin", 900) with
            {
                Lineage = Lineage.Parse("1@0/20 2"),
            },
            Holder("foreign", 900) with
            {
                System = new(8),
            }
        );

        Assert.Equal(["far", "near", "db1"], decision.Sources.Select(one => one.Id.Name));
        Assert.Equal((null, new Lsn(400)), (decision.Obstacle, decision.KnownEnd));
    }

    [Fact]
    public void KnownEnd_OfAStoppedPrimary_IsItsLastPositionUnlessItWasSynchronous()
    {
        Assert.Equal(new Lsn(500), Decide([Branch(History)], []).KnownEnd);
        Assert.Null(Decide([Branch(History) with { Synchronous = new("*", default, 1, default) }], []).KnownEnd);
    }

    [Theory]
    [InlineData("1@0/20 2", 7)]
    [InlineData("1@0/10 2@0/90 3", 7)]
    [InlineData(History, 8)]
    public void Standby_WithoutTheLastPrimarysHistory_IsOutdated(string history, ulong system) =>
        Assert.True(
            Decide([Branch(history) with { System = new(system) }], []) is { IsOutdated: true, Obstacle: not null }
        );

    [Fact]
    public void Standby_BeforeAForkOfItsTimeline_IsLeftAlone()
    {
        Assert.NotNull(Decide([Branch(History), Branch(History)], []).Obstacle);
        Assert.NotNull(Decide([Branch(History)], [_loss]).Obstacle);
        Assert.Null(Decide([Branch(History)], [_loss with { Fork = new(90) }]).Obstacle);
    }

    [Fact]
    public void Receipts_CountOnlyWhatTheNewPrimaryHasReplayed()
    {
        CatchUpReceipt[] receipts =
        [
            new(_standby, new(150), 1),
            new(_standby, new(200), 2),
            new(_standby, new(201), 4),
            new(Holder("db3", 100), new(200), 8),
            new(_standby with { Lineage = Lineage.Parse("1") }, new(9), 16),
        ];

        Assert.Equal(3, CatchUpReceipt.AddTo(_loss, receipts).CaughtUp);
    }

    static WalHolder Holder(string name, ulong end) => new(new(name), new(7), Lineage.Parse(History), new(end), true);

    static LiveBranch Branch(string history) =>
        new(new("db1"), new(7), Lineage.Parse(history).Timeline)
        {
            Lineage = Lineage.Parse(history),
            Reached = new(500),
        };

    CatchUpDecision Decide(LiveBranch[] branches, Loss[] losses, params WalHolder[] others)
    {
        var member = new Member(new(_standby.Id, "db2", 5432), null, null);
        var view = new ClusterView("orders", default, new(7), [member], SupplementaryEvidence.None);
        return CatchUpPolicy.Decide(_standby, others, view, branches, losses);
    }
}
