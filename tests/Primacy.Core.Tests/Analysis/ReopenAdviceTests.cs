using Primacy.Repair;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>The advice while the only primary that responds is fenced.</summary>
public sealed class ReopenAdviceTests
{
    const string Fence = "sync-names=primacy_fence";
    const string Promoted = "b primary tl=4 lsn=0/5900 recovered=0/5000 streamed";
    const string History = "lineage b tl=4 from=3@0/5000";

    readonly PollingSequence _cluster = new("a,b,c");

    public ReopenAdviceTests() => _cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a");

    [Theory]
    [InlineData("b refused", "c standby tl=4 lsn=0/5900", "Start b, or else promote c with SELECT pg_promote().")]
    [InlineData("b refused", "c standby tl=4 lsn=0/5900 patroni", "or else promote c with 'patronictl failover'.")]
    [InlineData("b refused", "c refused", "Start b.")]
    [InlineData("b timed-out", "c standby tl=4 lsn=0/5900", "or make sure that it is stopped and promote c")]
    [InlineData("b timed-out", "c refused", "b may still accept writes")]
    public void ReturnedPrimary_AfterItsSuccessorFails_IsNotAdvisedToOpen(string b, string c, string expected)
    {
        _cluster.Look("a refused", Promoted, "c standby of=b", History);
        _cluster.Look($"a primary tl=3 lsn=0/5200 started=1s {Fence}");

        var step = _cluster.Look(b, c);

        var verdict = Assert.IsType<Detection.Present>(step.Assessment.Of(VerdictCode.WritesBlocked)).Verdict;
        Assert.Contains("a lacks the WAL that b and c have", verdict.Summary, StringComparison.Ordinal);
        Assert.Contains(expected, verdict.Summary, StringComparison.Ordinal);
        Assert.DoesNotContain("--reopen", verdict.Summary, StringComparison.Ordinal);
        Assert.DoesNotContain(verdict.Evidence, one => one.Text.StartsWith("To lift", StringComparison.Ordinal));
        var plan = RepairCaseFinder.Find(step.View, step.Assessment, step.State.Incidents);
        Assert.EndsWith(
            "Only if those commits are lost for good, lift the fence: primacy plan orders --reopen",
            Assert.Single(Assert.IsType<RepairCaseResult.Refused>(plan).Refusals).Remedy,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void PromotedPrimary_AfterTheKeptOneFails_IsComparedWithTheOlderTimeline()
    {
        _cluster.Look("a primary tl=3 lsn=0/7000", $"{Promoted} {Fence}", History);
        _cluster.Look("a primary tl=3 lsn=0/8000");

        var view = _cluster.Look("a refused", "c standby tl=3 lsn=0/8000").View;

        Assert.EndsWith(
            "Start a, or else promote c with SELECT pg_promote().",
            ReopenAdvice.FindWarning(view, view.Primaries[0]),
            StringComparison.Ordinal
        );
    }

    /// <summary>Starting the primary that a failover has replaced would be the worse choice.</summary>
    [Theory]
    [InlineData("fenced")]
    [InlineData(Fence)]
    public void NewestPrimary_BesideAnAbandonedBranch_IsAdvisedToOpen(string fence)
    {
        _cluster.Look("a primary tl=3 lsn=0/5200", "b standby lsn=0/5000", "c standby lsn=0/5000");
        _cluster.Look("a refused", Promoted, "c standby of=b", History);
        _cluster.Now += TimeSpan.FromMinutes(1);

        var step = _cluster.Look($"{Promoted} {fence}");

        Assert.NotEmpty(step.View.DivergedMembers);
        Assert.EndsWith("primacy plan orders --reopen", step.Assessment.Headline.Summary, StringComparison.Ordinal);
    }
}
