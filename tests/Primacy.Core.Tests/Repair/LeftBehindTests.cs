using Primacy.Analysis;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;

namespace Primacy.Repair;

/// <summary>The primary a has kept running and has had clients, while b was promoted. There is no quorum.</summary>
public sealed class LeftBehindTests
{
    const string Follower = "c standby of=b started=2m";
    const string Work = "a=20/20 b=30/30";

    readonly PollingSequence _cluster = new("a,b,c");
    ClusterStep _step;

    public LeftBehindTests() =>
        _step = _cluster.Look(
            "a primary tl=1 lsn=0/5000",
            "b standby of=a started=1m",
            "c standby of=a started=2m",
            "address vip a"
        );

    [Theory]
    [InlineData(Work)]
    [InlineData("a=3000/3000 b=1/1")]
    [InlineData("a=20/20 b=0/0")]
    [InlineData("a=0/0 b=0/0")]
    public void OldPrimary_LeftByTheMajorityAndTheAddress_IsFencedWhateverItsWork(string work)
    {
        Split(work, Follower, "address vip b");

        Assert.Equal("fence a now", Decide());
    }

    [Theory]
    [InlineData("c standby of=a started=2m", "address vip b")]
    [InlineData("c refused", "address vip b")]
    [InlineData(Follower, "address vip a")]
    [InlineData(Follower, "address vip b,b,a")]
    [InlineData(Follower, "address vip b,a,b,b,b,b,b,b,b,b")]
    [InlineData(Follower, "address vip timed-out")]
    public void OldPrimary_NotLeftByBoth_IsNotFenced(string standby, string address)
    {
        Split(Work, standby, address);

        for (var second = 0; second < 30; second++)
        {
            Assert.DoesNotContain("fence", Decide(), StringComparison.Ordinal);
            Pass(1);
        }
    }

    [Theory]
    [InlineData("a", "inconclusive")]
    [InlineData("timed-out", "inconclusive")]
    [InlineData("c", "fence a now")]
    [InlineData("b", "fence a now")]
    public void OldPrimary_ThatASecondAddressMayUse_IsNotFenced(string target, string expected)
    {
        Pass(1, "address other a");

        Split(Work, Follower, "address vip b", $"address other {target}");

        Assert.Equal(expected, Decide());
    }

    [Fact]
    public void PromotedStandby_ThatTheMajorityAndTheAddressNeverUsed_IsNotFencedAtOnce()
    {
        Split(Work, "c standby of=a started=2m");

        Assert.Equal("inconclusive", Decide());
    }

    [Fact]
    public void Recommendation_OutlastsAFailedLogin_ButNotTheReturnOfTheAddress()
    {
        Split("a=3000/3000 b=1/1", Follower, "address vip b");

        Pass(3, "address vip timed-out");
        Assert.Equal(new InstanceId("b"), _step.Assessment.Split!.Recommendation!.Favourite);
        Assert.DoesNotContain("fence", Decide(), StringComparison.Ordinal);

        Pass(3, "address vip a");
        Assert.IsType<PrimaryRecommendation.Undecidable>(_step.Assessment.Split!.Recommendation);
    }

    void Split(string work, params string[] changes) =>
        Pass(
            10,
            [
                "a primary tl=1 lsn=0/5200",
                "b primary tl=2 lsn=0/5100 recovered=0/5000 streamed started=1m",
                $"compare a b forked=0/5000 {work}",
                .. changes,
            ]
        );

    void Pass(int seconds, params string[] changes)
    {
        for (var end = _cluster.Now.AddSeconds(seconds); _cluster.Now < end; changes = [])
            _step = _cluster.Look(changes);
    }

    string Decide() =>
        OutcomeOf(
            new AutomationPolicy(Protect, _step.View, _step.Assessment, _step.State.Incidents, _ => Actions).Decide()
        );
}
