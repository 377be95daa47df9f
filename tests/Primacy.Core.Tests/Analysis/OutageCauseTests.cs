using Primacy.Analysis.Detectors;
using Primacy.Incidents;
using Primacy.Repair;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>The first sentence of no-primary, after a crash in which b lacks 4 KiB and c lacks 8 KiB.</summary>
public sealed class OutageCauseTests
{
    const string NoCause = "No reachable member accepts writes.";

    [Theory]
    [InlineData("no-dcs", "Patroni cannot read its DCS (etcd, Consul …).")]
    [InlineData("leader-no-dcs a=primary", "Patroni on the last leader cannot read its DCS")]
    [InlineData("overdue a=primary", "Patroni's DCS (etcd, Consul …) probably has no quorum")]
    [InlineData("overdue a=primary age=31s", NoCause)]
    [InlineData("overdue a=primary paused", "Patroni is paused")]
    [InlineData("paused", "Patroni is paused")]
    [InlineData("max-lag=2048", "Every reachable standby lacks more than the 2.0 KiB")]
    [InlineData("max-lag=2048 a=primary", NoCause)]
    [InlineData("sync-mode b=standby c=standby", "Patroni has no synchronous standby")]
    [InlineData("sync-mode a=primary", NoCause)]
    [InlineData("stopped=b a=primary", NoCause)]
    [InlineData("stopped=b age=31s", NoCause)]
    [InlineData("max-lag=4096", NoCause)]
    [InlineData("paused age=31s", NoCause)]
    [InlineData("silent", NoCause)]
    public void Outage_UnderAManager_BeginsWithTheReportedCause(string report, string start)
    {
        var verdict = Crash($"claim Patroni {report}").Assessment.Headline;

        Assert.StartsWith(start, verdict.Summary, StringComparison.Ordinal);
        Assert.StartsWith(
            start is NoCause ? "Find out why" : "Check the cause",
            IncidentStatus.Of("orders", verdict).Next,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(38, false)]
    [InlineData(40, true)]
    public void Outage_AfterALongSilenceOfTheApi_NamesTheDcs_OnlyWhenTheServerIsGoneAsLong(int seconds, bool isNamed)
    {
        var polls = new PollingSequence("a,b");
        polls.Look("a primary tl=1 lsn=0/5000", "b standby of=a", "claim Patroni overdue lock-age=40s a=primary");
        polls.Now += TimeSpan.FromSeconds(seconds);

        var verdict = polls.Look("a refused", "b standby tl=1 lsn=0/5000").Assessment.Headline;

        Assert.Equal((VerdictCode.NoPrimary, isNamed), (verdict.Code, verdict.Has(CauseCode.DcsUnavailable)));
    }

    [Theory]
    [InlineData("a timed-out", true)]
    [InlineData("a refused", false)]
    public void Outage_OfTheDcs_WarnsOfAPromotion_WhileThePrimaryMayRun(string primary, bool warns)
    {
        var verdict = Crash("claim Patroni overdue a=primary", primary).Assessment.Headline;

        var next = IncidentStatus.Of("orders", verdict).Next!;
        Assert.StartsWith("Check the cause in the DCS", next, StringComparison.Ordinal);
        Assert.Equal(warns, next.Contains("Promote no standby by hand", StringComparison.Ordinal));
    }

    [Fact]
    public void Outage_WithoutARepmgrdOnAnyStandby_BeginsWithThat()
    {
        var verdict = Crash("claim repmgr stopped=b a=primary", "c refused").Assessment.Headline;

        Assert.StartsWith("repmgrd does not run on b", verdict.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("b=standby c=standby voters=b,c", "c refused", true)]
    [InlineData("b=standby c=standby voters=b,c", "c standby tl=1 lsn=0/3000", false)]
    // A server that only rejects Primacy may admit repmgrd.
    [InlineData("b=standby c=standby voters=b,c", "c authentication", false)]
    // Primacy does not probe the witness, which gives b a majority.
    [InlineData("b=standby c=standby w=witness voters=b,c,w", "c refused", false)]
    // An inactive or cascading standby does not vote.
    [InlineData("b=standby c=standby voters=b", "c refused", false)]
    [InlineData("b=standby c=standby voters=b,c age=31s", "c refused", false)]
    public void Outage_UnderRepmgr_NamesALostMajority_OnlyIfHalfOfTheVotersAreSilent(
        string nodes,
        string c,
        bool isLost
    )
    {
        var verdict =
            Crash($"claim repmgr a=primary {nodes}", c).Assessment.Of(VerdictCode.NoPrimary) as Detection.Present;

        Assert.Equal(isLost, verdict?.Verdict.Has(CauseCode.MajorityLost) is true);
        Assert.Equal(
            isLost,
            verdict?.Verdict.Summary.StartsWith("repmgrd needs a majority", StringComparison.Ordinal) is true
        );
    }

    [Theory]
    [InlineData(
        "claim repmgr a=primary b=standby c=standby voters=b,c",
        "Bring back the last primary, or the other members"
    )]
    [InlineData("claim repmgr a=primary paused", "Check the cause that the summary names.")]
    [InlineData("claim repmgr a=primary", "Give an HA manager time")]
    public void Outage_OfTwoSilentMembers_AdvisesWaiting_OnlyIfAPromotionCanFollow(string report, string advice)
    {
        var view = Crash(report, "a timed-out", "b standby of=a tl=1 lsn=0/4000", "c timed-out").View;

        var next = IncidentStatus.Of("orders", NoPrimary.DescribeSilence(view, "and the address fails")).Next;

        Assert.StartsWith(advice, next, StringComparison.Ordinal);
        Assert.EndsWith("Promote no standby by hand while the primary may still run.", next, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("000000010000000000000001", "a was failing to archive")]
    [InlineData(null, NoCause)]
    public void Outage_AfterAFailureToArchive_BeginsWithIt(string? failingFile, string start)
    {
        var primary = ProtectedSplits.Change(
            SplitCluster.Primary("a", 1, 0x5000),
            state => state with { Setup = new() { Archiver = new(false, 1, failingFile) } }
        );
        var before = LastPrimary.Update(null, new SplitCluster { Members = [primary], Comparisons = [] }.View);
        var crash = Crash();

        var assessment = LastPrimary.Update(before, crash.View)!.Apply(crash.Assessment, crash.View);

        Assert.StartsWith(start, assessment.Headline.Summary, StringComparison.Ordinal);
    }

    static ClusterStep Crash(params string[] reports)
    {
        var polls = new PollingSequence("a,b,c");
        polls.Look("a primary tl=1 lsn=0/5000", "b standby of=a tl=1 lsn=0/4000", "c standby of=a tl=1 lsn=0/3000");
        return polls.Look(["a refused", "b standby tl=1 lsn=0/4000", "c standby tl=1 lsn=0/3000", .. reports]);
    }
}
