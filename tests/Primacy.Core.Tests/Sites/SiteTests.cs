using Primacy.Analysis;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Wal;
using Xunit;

namespace Primacy.Sites;

/// <summary>The site east has the primary a and its standby b. In the standby cluster west, c follows a.</summary>
public sealed class SiteTests
{
    const string History = "lineage c from=1@0/5000";
    const string Promoted = "c primary tl=2 lsn=0/5100 recovered=0/5000 streamed";
    const string Returned = "a primary tl=1 lsn=0/7000 started=10m";

    readonly SimulatedSites _sites = new("east=a,b", "west=c");

    public SiteTests()
    {
        West.IsStandbyCluster = true;
        _sites.Run(2, "a primary tl=1 lsn=0/5000", "b standby of=a", "c standby of=a");
    }

    SimulatedSite East => _sites["east"];

    SimulatedSite West => _sites["west"];

    [Fact]
    public void StandbyCluster_FollowsAMonitoredCluster_BothAreLinkedAndHealthy()
    {
        _sites.Run(90);

        Assert.Equal(("west", "east"), (Assert.Single(_sites.Links).Follower, _sites.Links[0].Source));
        Assert.Equal([VerdictCode.Healthy, VerdictCode.Healthy], [East.Headline.Code, West.Headline.Code]);
        Assert.Empty(_sites.Fired);
    }

    [Fact]
    public void Promotion_AfterTheSourceHasFailed_IsRecordedWithItsLossAtThePromotedSite()
    {
        FailOver();

        var loss = Assert.Single(West.Abandoned);
        Assert.Equal(("east/a", "c", 0x1000UL), (loss.Instance.Name, loss.Kept.Name, loss.Bytes));
        Assert.Contains("c took over from east/a", Assert.Single(West.Promotions), StringComparison.Ordinal);
        Assert.Empty(East.Abandoned);
        // Its advice would be to start the former primary.
        Assert.DoesNotContain(VerdictCode.NoPrimary, East.Firing);
    }

    [Fact]
    public void FailedSite_GetsTheTimeOfAFailoverToFollow_AndThenAWarning()
    {
        FailOver();

        _sites.Run(45);
        Assert.DoesNotContain(VerdictCode.ReplicationBroken, East.Fired);

        _sites.Run(60);
        Assert.Contains(VerdictCode.ReplicationBroken, East.Firing);
    }

    [Fact]
    public void Source_ReturnsAsAPrimary_BothSitesAlertWithoutASplitToRepair_AlsoAfterARestart()
    {
        FailOver();
        _sites.Run(4, Returned, "b standby of=a");

        Assert.All([East, West], AssertConflict);

        _sites.Restart();
        West.IsPolled = false;
        _sites.Run(20);
        Assert.Contains(VerdictCode.UnexpectedPrimary, East.Firing);
        Assert.NotEqual(VerdictCode.Healthy, East.Headline.Code);
        West.IsPolled = true;
        _sites.Run(1);

        Assert.All([East, West], AssertConflict);
        Assert.Single(_sites.Fired, "east unexpected-primary");
        Assert.Empty(East.Abandoned);
        Assert.Single(West.Abandoned);
    }

    [Fact]
    public void Source_ReturnsAndPromotesItsStandby_TheAbandonedTimelineIsNoSecondLoss()
    {
        FailOver();
        _sites.Run(2, "b standby tl=1 lsn=0/6000 started=10m");
        _sites.Run(1, "b primary tl=2 lsn=0/6100 recovered=0/6000 started=10m");
        _sites.Run(4, "lineage b from=1@0/6000");

        Assert.Empty(East.Abandoned);
        Assert.All(West.Abandoned, one => Assert.True(one.IsSameBranch(West.Abandoned[0])));
    }

    [Fact]
    public void Conflict_EndsWithTheReturnedSite_ItsLaterCommitsAreALossToo()
    {
        FailOver();
        _sites.Run(4, Returned, "b standby of=a");
        _sites.Run(7, "a refused", "b refused");

        Assert.Empty(West.Firing);
        Assert.Equal(0x2000UL, West.Abandoned[^1].Bytes);
    }

    [Fact]
    public void Patroni_EndsTheStandbyClusterBesideARunningSource_BothSitesAlert()
    {
        (West.IsStandbyCluster, West.IsManaged) = (false, true);
        _sites.Links.Clear();
        _sites.Run(2, "claim Patroni standby-cluster c=standby");
        _sites.Run(4, Promoted, History, "claim Patroni c=primary");

        Assert.All([East, West], AssertConflict);
    }

    [Fact]
    public void Drill_EndsWithThePromotedSite_ItsCommitsAreMissingOnTheSource()
    {
        _sites.Run(4, Promoted, History, "a primary tl=1 lsn=0/6000", "b standby of=a");
        _sites.Run(7, "c refused");
        _sites.Run(1, "a refused");
        _sites.Run(5, Returned, "b standby of=a");

        Assert.Equal(VerdictCode.Healthy, East.Headline.Code);
        Assert.Equal("west/c", Assert.Single(East.Abandoned).Instance.Name);
        Assert.Empty(West.Abandoned);
        Assert.Empty(East.Promotions);
    }

    [Fact]
    public void Drill_SourceFailsOverMeanwhile_ThatLossStaysWithTheSource()
    {
        _sites.Run(4, Promoted, History, "a primary tl=1 lsn=0/6000", "b standby of=a lsn=0/5800");
        _sites.Run(30, "a refused", "b standby tl=1");
        _sites.Run(2, "b primary tl=2 lsn=0/5900 recovered=0/5800 streamed", "lineage b from=1@0/5800");

        Assert.Equal(("a", "b"), (Assert.Single(East.Abandoned).Instance.Name, East.Abandoned[0].Kept.Name));
        Assert.Empty(West.Abandoned);
        Assert.All([East, West], AssertConflict);
    }

    [Fact]
    public void Drill_PrimaryOfTheSourceFails_TheSourceAlerts()
    {
        _sites.Run(4, Promoted, History, "a primary tl=1 lsn=0/6000", "b standby of=a");
        _sites.Run(120, "a refused", "b standby tl=1");

        Assert.Contains(VerdictCode.NoPrimary, East.Firing);
    }

    [Fact]
    public void Promotion_BesideASourceThatIsNotMonitored_IsUnexpected()
    {
        var sites = new SimulatedSites("middle=b", "west=c");
        (sites["middle"].IsStandbyCluster, sites["west"].IsStandbyCluster) = (true, true);
        sites.Run(2, "b standby of=10.0.0.1 tl=1 lsn=0/5000", "c standby of=b");
        sites.Run(40, Promoted, History);

        Assert.Contains(VerdictCode.UnexpectedPrimary, sites["west"].Firing);
    }

    [Fact]
    public void Conflict_InAMaintenanceWindow_IsNotMuted()
    {
        _sites.Run(4, Promoted, History, "a primary tl=1 lsn=0/6000", "b standby of=a");
        var conflict = West.Last!.State.Incidents.Single(one => one.Code is VerdictCode.UnexpectedPrimary);
        var window = new Muting.MaintenanceWindow
        {
            Id = "1",
            Cluster = "west",
            From = conflict.Since,
            Until = conflict.Since.AddHours(1),
            By = "operator",
            Reason = "switch of sites",
        };

        Assert.False(window.Covers(conflict));
    }

    [Fact]
    public void Conflict_OnePrimaryBecomesUnreachable_LastsUntilItsSiteIsRemoved()
    {
        _sites.Run(4, Promoted, History, "a primary tl=1 lsn=0/6000", "b standby of=a");
        _sites.Run(120, "a timed-out", "b timed-out");

        Assert.All([East, West], AssertConflict);
        Assert.Empty(West.Abandoned);

        _sites.Remove("east");
        West.IsStandbyCluster = false;
        _sites.Run(7);

        Assert.Empty(West.Firing);
        Assert.Equal(0x1000UL, Assert.Single(West.Abandoned).Bytes);
    }

    [Fact]
    public void Promotion_WhileTheSourceIsUnreachable_IsAnIsolatedPrimary()
    {
        _sites.Run(5, "a timed-out", "b timed-out", "c standby tl=1");
        _sites.Run(7, Promoted, History);

        Assert.Equal([VerdictCode.IsolatedPrimarySuspected], West.Firing);
        Assert.Equal([new("east/a")], West.Headline.Subjects);
        Assert.Single(West.Abandoned);
    }

    [Fact]
    public void Source_ReturnsWhileThePromotedSiteIsDown_IsOutdatedAndTakesOverNothing()
    {
        FailOver();
        _sites.Run(2, "c refused");
        _sites.Run(15, Returned, "b standby of=a");

        Assert.Contains(VerdictCode.OutdatedPrimary, East.Firing);
        Assert.Contains(VerdictCode.NoPrimary, West.Firing);
        Assert.Null(West.Branches.Undisputed);
        Assert.Empty(East.Abandoned);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void PlannedSwitch_AlertsNobody_EvenIfTheSourceIsPolledLate(bool isLate)
    {
        East.IsPolled = !isLate;
        _sites.Run(1, "a refused", "b standby tl=1", "c standby tl=1");
        West.IsStandbyCluster = false;
        _sites.Run(8, Promoted, History);
        East.IsPolled = true;
        _sites.Run(12);
        _sites.Run(120, "a standby of=c started=10m", "b standby of=a");

        Assert.Empty(_sites.Fired);
        Assert.Equal([VerdictCode.Healthy, VerdictCode.Healthy], [East.Headline.Code, West.Headline.Code]);
        Assert.Single(West.Promotions);
    }

    [Fact]
    public void PromotedSite_IsStillConfiguredAsAStandbyCluster_IsOnlyAConfigurationFault()
    {
        _sites.Run(1, "a refused", "b standby tl=1");
        _sites.Run(1, Promoted, History);
        _sites.Run(120, "a standby of=c started=10m", "b standby of=a");

        Assert.Equal(["west configuration-fault"], _sites.Fired);
    }

    [Fact]
    public void FailoverOfTheSource_IsNoLossOfTheStandbyCluster()
    {
        _sites.Run(1, "a primary tl=1 lsn=0/6000");
        _sites.Run(1, "a refused");
        _sites.Run(
            2,
            "b primary tl=2 lsn=0/5100 recovered=0/5000 streamed",
            "lineage b from=1@0/5000",
            "c standby of=b"
        );

        Assert.Equal("a", Assert.Single(East.Abandoned).Instance.Name);
        Assert.Empty(West.Abandoned);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    public void Separation_DeclaredBeforeOrAfterThePromotion_LeavesNoAlertAndNoLoss(int secondsAfter)
    {
        West.IsStandbyCluster = false;
        _sites.Run(secondsAfter, Promoted, History, "a primary tl=1 lsn=0/6000", "b standby of=a");
        _sites.Separations = [new("west", "east")];
        _sites.Run(60);

        Assert.Equal([VerdictCode.Healthy, VerdictCode.Healthy], [East.Headline.Code, West.Headline.Code]);
        Assert.Empty(East.Firing.Concat(West.Firing));
        Assert.Empty(East.Abandoned.Concat(West.Abandoned));
    }

    [Theory]
    [InlineData("s standby of=a", "s primary tl=2 lsn=0/5100 recovered=0/5000 streamed")]
    [InlineData("s primary tl=1 lsn=0/5000", "s primary tl=1 lsn=0/5100")]
    public void StagingCopy_WithTheSameSystemIdentifier_NeverCounts(string start, string later)
    {
        var sites = new SimulatedSites("east=a", "west=c", "staging=s");
        sites["west"].IsStandbyCluster = true;
        sites.Run(5, "a primary tl=1 lsn=0/5000", "c standby of=a", start);
        sites.Run(90, later, "a primary tl=1 lsn=0/6000");

        Assert.Equal(["west"], SiteLink.FindSites("east", sites.Links, []));
        Assert.Empty(sites.Fired);
        Assert.Empty(sites["staging"].Abandoned);
    }

    [Theory]
    [InlineData("via=balancer")]
    [InlineData("as=a")]
    [InlineData("as=b")]
    public void StandbyCluster_BehindALoadBalancerOrWithANameOfItsSource_IsLinked(string setting)
    {
        _sites.Links.Clear();
        _sites.Run(1, $"c standby of=a {setting}");

        Assert.Single(_sites.Links);
    }

    [Theory]
    [InlineData(true, 1, "0/4000", true)]
    [InlineData(false, 1, "0/4000", false)]
    [InlineData(true, 2, "0/4000", false)]
    [InlineData(true, 1, "0/6000", false)]
    public void StandbyCluster_ReplaysAnArchive_IsLinkedToThePrimaryThatWritesIt(
        bool archives,
        int timeline,
        string position,
        bool isLinked
    )
    {
        _sites.Run(1, $"c standby archive tl={timeline} lsn={position}");
        var (view, primary) = (East.Last!.View, East.Last.View.Primaries[0]);
        var state = primary.State! with { Setup = new() { Archiver = archives ? new(false, 1, null) : null } };
        var member = primary with { Newest = primary.Newest! with { Outcome = new ProbeOutcome.Answered(state) } };
        var source = new ClusterView(view.Cluster, view.At, view.System, [member], view.Evidence);

        Assert.Equal(isLinked, SiteLink.Find(West.Last!.View, [source]) is not null);
    }

    [Fact]
    public void Sites_OfAChain_AreCutOnlyWhereASeparationIsDeclared()
    {
        SiteLink[] links = [new("b", "a", default), new("c", "b", default), new("d", "a", default)];

        Assert.Equal(["a", "b", "d"], SiteLink.FindSites("c", links, []));
        Assert.Equal(["b"], SiteLink.FindSites("c", links, [new("a", "b")]));
        Assert.Equal(["d"], SiteLink.FindSites("a", links, [new("a", "b")]));
    }

    [Fact]
    public void Recording_OfAReturnedSite_BeginsAtTheForkAndOnlyAtTheOtherSite()
    {
        FailOver();
        _sites.Run(4, Returned, "b standby of=a");
        var view = West.Last!.Sites!.View;
        var (own, remote) = (view.Primaries[0], view.Primaries[1]);

        var wal = UnreplicatedWal.Step(null, view, remote.State!);
        Assert.Equal(Lsn.Parse("0/5000"), RecordingNeed.Decide(null, view, remote.Id, null, wal)?.From);
        Assert.Null(UnreplicatedWal.Step(null, view, own.State!));
    }

    /// <summary>The whole of east fails with WAL that c lacks, and c is promoted later.</summary>
    void FailOver()
    {
        _sites.Run(1, "a primary tl=1 lsn=0/6000", "c standby tl=1");
        _sites.Run(15, "a refused", "b refused");
        West.IsStandbyCluster = false;
        _sites.Run(10, Promoted, History);
    }

    static void AssertConflict(SimulatedSite site)
    {
        Assert.Equal(VerdictCode.UnexpectedPrimary, site.Headline.Code);
        Assert.Contains(VerdictCode.UnexpectedPrimary, site.Firing);
        Assert.Null(site.Last!.Assessment.Split);
    }
}
