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

    [Theory]
    [InlineData(0, 112)]
    [InlineData(160, 176)]
    public void Limit_OfAStrictArchive_IsTheEndOfTheFirstSegmentThatMayBeArchived(ulong archivedTo, ulong limit) =>
        Assert.Equal(new Lsn(limit), CatchUpLimit.OfArchive(_standby, 16, new(archivedTo)).End);

    [Theory]
    [InlineData(97, 0, null, null, 112)]
    [InlineData(70, 64, null, null, 112)]
    [InlineData(70, 0, null, null, null)]
    [InlineData(70, 0, 79, null, null)]
    [InlineData(70, 64, 80, null, 112)]
    [InlineData(70, 64, 79, 320, 240)]
    public void Limit_OfAFollower_IsWhatTheStandbyKeepsForIt(
        int follower,
        int kept,
        int? reservedFrom,
        int? reservedMax,
        int? limit
    )
    {
        var retention = new WalRetention(16, (ulong)kept, (ulong?)reservedMax)
        {
            ReservedFrom = reservedFrom is { } from ? new((ulong)from) : null,
        };

        var found = CatchUpLimit.OfFollowers(_standby, retention, [(new("db3"), new((ulong)follower))]);

        Assert.Equal((ulong?)limit, found?.End.Value);
    }

    [Theory]
    [InlineData(2, 0.01, 10, 8)]
    [InlineData(8, 0.01, 10, 16)]
    [InlineData(8, 4, 3, 3)]
    [InlineData(2, 9, 1, 0)]
    [InlineData(2, 0, -1, 0)]
    public void Pace_AfterAReplay_AllowsWhatTakesHalfOfTheTimeLeft(ulong last, double took, double left, ulong next) =>
        Assert.Equal(next << 20, ReplayPace.Next(last << 20, TimeSpan.FromSeconds(took), TimeSpan.FromSeconds(left)));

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

        Assert.Equal(3, CatchUpReceipt.AddTo(_loss, receipts).Branch.CaughtUp);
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
