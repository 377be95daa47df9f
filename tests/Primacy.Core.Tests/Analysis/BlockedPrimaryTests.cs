using Primacy.Failovers;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Analysis;

/// <summary>a is cut off from its synchronous standbys, and has two commits. b is promoted, and has none.</summary>
public sealed class BlockedPrimaryTests
{
    const string Synchronous = "sync-names=ANY+1+(a,b,c)";
    const string Former = $"a primary tl=1 lsn=0/5200 clients=2 {Synchronous}";
    const string Count = "compare a b forked=0/5000 a=2/2 b=0/0";
    const string Follower = "c standby of=b sync=quorum";

    readonly PollingSequence _cluster = new("a,b,c");
    readonly PrimarySuccession _succession;

    public BlockedPrimaryTests()
    {
        var healthy = _cluster.Look(
            $"a primary tl=1 lsn=0/5000 {Synchronous}",
            "b standby of=a sync=quorum",
            "c standby of=a sync=quorum"
        );
        _succession = PrimarySuccession.None.After(healthy).Next;
        _cluster.Look(Former, $"b primary tl=2 lsn=0/5100 recovered=0/5000 streamed {Synchronous}");
    }

    [Theory]
    [InlineData(2, "1@2s,2@1s", "b")]
    [InlineData(0, "1@2s,2@1s", "a")]
    [InlineData(2, "8@2s,9@1s", "a")]
    public void Commits_CountAsWorkOfClients_UnlessTheirOwnSessionsWait(int waiting, string commits, string kept)
    {
        var step = _cluster.Look($"{Former} waiting={waiting}", Follower, $"{Count} commits={commits}");

        Assert.Equal((kept, kept), (KeptBy(step), RouteOf(step)));
    }

    [Fact]
    public void CancelledWaits_LeaveTheChoiceToTheOperator_AndSendNoClientBack()
    {
        Assert.Equal(("b", "b"), After(waiting: 2, "1@1s,2@1s"));
        Assert.Equal(("b", "b"), After(waiting: 1, "1@2s,2@2s"));
        Assert.Equal((null, "b"), After(waiting: 1, "1@8s,2@8s"));
        Assert.Equal((null, "b"), After(waiting: 0, "1@9s,2@9s"));
        _cluster.Now += TimeSpan.FromSeconds(20);
        Assert.Equal("b", KeptBy(_cluster.Look("compare a b forked=0/5000 a=2/2 b=1/1 commits=1@9s,2@9s")));
    }

    [Fact]
    public void Route_AfterAllWaitsEndTogether_OutlastsAGapOfTheStandby_ButNotTheBlock()
    {
        After(waiting: 2, "1@1s,2@1s");

        Assert.Equal((null, "b"), After(waiting: 0, "1@9s,2@9s"));
        Assert.Equal("b", RouteOf(_cluster.Look("c refused")));
        Assert.Equal("a", RouteOf(_cluster.Look("a primary tl=1 lsn=0/5200 clients=2")));
    }

    [Fact]
    public void WaitingCommits_DoNotMakeTheOtherPrimaryOutdated() =>
        Assert.Equal(
            (null, "b"),
            After(waiting: 149, string.Join(',', Enumerable.Range(1, 150).Select(id => $"{id}@9s")))
        );

    [Fact]
    public void BypassingClients_ThatPause_KeepTheirServerUntilOthersHangThere()
    {
        Assert.Equal(("a", "a"), After(waiting: 0, "8@1s,9@1s"));
        Assert.Equal(("a", "a"), After(waiting: 0, "8@8s,9@8s"));
        Assert.Equal(("a", "a"), After(waiting: 1, "8@9s,9@9s"));
        Assert.Equal((null, "b"), After(waiting: 1, "8@9s,9@9s,1@1s"));
    }

    [Fact]
    public void Route_WhileFurtherClientsArriveAndWait_DoesNotWaitForACompleteCount() =>
        Assert.Equal(
            "b",
            RouteOf(_cluster.Look($"{Former} waiting=3", Follower, "compare a b forked=0/5000 a=2/2@0/5180 b=0/0"))
        );

    [Fact]
    public void WaitingCommits_StayInTheCountOfTheirSide()
    {
        var split = _cluster.Look($"{Former} waiting=2", Follower, Count).Assessment.Split!;

        Assert.Equal(2, split.Split!.Sides[0].ClientCommits);
        Assert.False(split.Recommendation!.LosesNothing);
    }

    [Theory]
    [InlineData("c standby of=a sync=quorum")]
    [InlineData("c refused")]
    public void Recommendation_WhileTheStandbyMayStillConfirm_Waits(string standby)
    {
        var step = _cluster.Look($"{Former} waiting=2", standby, Count);

        Assert.Equal((true, "a"), (step.Assessment.Split!.Recommendation!.IsPending, RouteOf(step)));
    }

    [Fact]
    public void Recommendation_ForAnIdlePrimaryThatLosesItsLastStandby_IsWithdrawn()
    {
        Assert.Equal("a", KeptBy(_cluster.Look("compare a b forked=0/5000 a=0/0 b=0/0")));
        Assert.Equal("b", KeptBy(_cluster.Look($"{Former} waiting=2", Follower, Count)));
    }

    [Fact]
    public void Recommendation_OutlastsARestartOfTheStandby()
    {
        _cluster.Look($"{Former} waiting=2", Follower, Count);
        _cluster.Now += TimeSpan.FromMinutes(1);

        Assert.Equal("b", RouteOf(_cluster.Look("c refused", Count)));
    }

    [Fact]
    public void Sessions_CountedBeforeTheLastCommit_DecideNothing()
    {
        var view = _cluster.Look($"{Former} waiting=1", Follower, Count).View;
        var stale = Repair.ProtectedSplits.Change(
            view.Members[0],
            state => state with { Usage = state.Usage! with { CountedAt = view.At.AddSeconds(-1) } }
        );
        view = new ClusterView(view.Cluster, view.At, view.System, [stale, .. view.Members.Skip(1)], view.Evidence);

        Assert.True(Analyzer.Analyze(view, new()).Split!.Recommendation!.IsPending);
    }

    [Fact]
    public void Route_AfterWaitsWereCancelled_StaysWithThePrimaryInUse()
    {
        const string Used = "compare a b forked=0/5000 a=2/2 b=9/9 commits=1@9s,2@9s";
        _cluster.Look(
            $"{Former} waiting=2 waited=9s",
            "b primary tl=2 lsn=0/5100 recovered=0/5000 streamed",
            "c refused",
            Used
        );

        var step = _cluster.Look($"{Former} waiting=1 waited=9s", Used);

        Assert.Null(KeptBy(step));
        Assert.Equal("b", RouteOf(step));
        Assert.Equal("b", RouteOf(_cluster.Look($"{Former} waiting=0", Used)));
    }

    [Fact]
    public void Route_WhileTheBlockedPrimaryDoesNotAnswer_StaysWithThePrimaryInUse()
    {
        After(waiting: 2, "1@1s,2@1s");
        Assert.Equal((null, "b"), After(waiting: 0, "1@9s,2@9s"));

        Assert.Equal("b", RouteOf(_cluster.Look("a timed-out")));
    }

    [Fact]
    public void WaitingHeartbeat_DoesNotRecommendAPromotionWithoutFollowers()
    {
        var step = _cluster.Look(
            $"{Former} waiting=1 waited=9s",
            "b primary tl=2 lsn=0/5100 recovered=0/5000 streamed",
            "c refused",
            "compare a b forked=0/5000 a=0/0 b=0/0"
        );

        Assert.NotEqual("b", KeptBy(step));
        Assert.NotEqual("b", RouteOf(step));
    }

    (string? Kept, string? Route) After(int waiting, string commits)
    {
        var count = commits.Split(',').Length;
        var step = _cluster.Look(
            $"{Former} waiting={waiting}",
            Follower,
            $"compare a b forked=0/5000 a={count}/{count} b=0/0 commits={commits}"
        );
        return (KeptBy(step), RouteOf(step));
    }

    static string? KeptBy(ClusterStep step) =>
        (step.Assessment.Split!.Recommendation as PrimaryRecommendation.Keep)?.Instance.Name;

    string? RouteOf(ClusterStep step) =>
        ClientRouting.Of(step.View, step.State.Incidents, _succession) is { IsKnown: true } routing
            ? routing.Primary?.Id.Name
            : null;
}
