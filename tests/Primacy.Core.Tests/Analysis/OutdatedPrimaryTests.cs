using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>In most tests, b has taken over from a, and c has not followed it. Polls are separated by '|'.</summary>
public sealed class OutdatedPrimaryTests
{
    const string Failover =
        "a primary tl=1 lsn=0/5000; b standby of=a; c standby of=a"
        + "| a refused; c standby tl=1 lsn=0/5000; b primary tl=2 lsn=0/9000 recovered=0/5000 streamed";

    const string History = "lineage b tl=2 from=1@0/5000";

    [Theory]
    [InlineData("a", "b refused | a primary tl=1 lsn=0/5100 started=1s")]
    [InlineData("a", "b refused | a primary tl=2 lsn=0/A000 recovered=0/5000 started=1s")]
    [InlineData("a", "b refused | a standby tl=1 lsn=0/A000 started=1s | a primary tl=2 lsn=0/B000 started=1s")]
    [InlineData("a", $"{History} | b refused | a primary tl=2 lsn=0/B000 started=1s; lineage a tl=2 from=1@0/A000")]
    [InlineData("a", $"{History} | b refused | a primary tl=3 lsn=0/B000 started=1s; lineage a tl=3 from=1@0/5000")]
    [InlineData("c", "b refused | c primary tl=2 lsn=0/5100 recovered=0/5000 streamed")]
    [InlineData("c", "c authentication | c standby tl=1 lsn=0/5000 | b refused; c authentication")]
    [InlineData("c", "b primary tl=3 lsn=0/9100 started=1s | b refused | c primary tl=2 lsn=0/5100 streamed")]
    [InlineData("c", "b refused; c authentication")]
    [InlineData("c", "b refused; c primary tl=1 lsn=0/100 system=9 started=1s")]
    public void Primary_LacksTheWorkOfTheLastOne_IsCriticalAndTheBetterCopyIsNamed(string outdated, string polls)
    {
        var verdict = Run(polls).Assessment.Headline;

        Assert.Equal((Severity.Critical, outdated), (verdict.Severity, Assert.Single(verdict.Subjects).Name));
        Assert.Contains("b has the better copy: pause the HA manager", verdict.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("c standby of=b | b refused | c primary tl=3 lsn=0/9100 recovered=0/8000 streamed")]
    [InlineData("c standby of=b | b refused | c primary tl=2 lsn=0/8000 started=1s")]
    [InlineData("a standby of=b started=1s | a refused")]
    [InlineData("b refused | a primary tl=2 lsn=0/9100 recovered=0/9000 started=1s")]
    [InlineData("c authentication")]
    [InlineData("c authentication | b refused")]
    [InlineData("c authentication | b refused; c refused | c authentication")]
    [InlineData("c authentication | b refused; c refused | a authentication")]
    [InlineData("c standby of=b | b authentication | c standby tl=2 lsn=0/9000")]
    [InlineData("b refused | a authentication; c authentication")]
    [InlineData("c standby of=b | b authentication")]
    [InlineData("b authentication; c authentication")]
    public void Primary_ContinuesTheLastOneOrOnlyThePasswordChanged_IsNotOutdated(string polls) =>
        Assert.IsType<Detection.Absent>(Run(polls).Assessment.Of(VerdictCode.OutdatedPrimary));

    [Theory]
    [InlineData("a refused; c primary tl=2 lsn=0/6000 recovered=0/6000 streamed")]
    [InlineData("a standby tl=1 lsn=0/6000 started=1s | a primary tl=2 lsn=0/6000 recovered=0/6000 started=1s")]
    public void Promotion_AfterADrillWithTheSameTimelineNumber_IsNotOutdated(string polls)
    {
        const string Drill =
            "a primary tl=1 lsn=0/5000; b standby of=a; c standby of=a"
            + "| b primary tl=2 lsn=0/9000 recovered=0/5000 streamed | b refused";

        Assert.IsType<Detection.Absent>(Run(polls, Drill).Assessment.Of(VerdictCode.OutdatedPrimary));
    }

    [Theory]
    [InlineData("c primary tl=2 lsn=0/5100 recovered=0/5000 streamed; lineage c tl=2 from=1@0/4F00")]
    [InlineData("c primary tl=3 lsn=0/5100 recovered=0/5000 streamed; lineage c tl=3 from=1@0/5000")]
    public void BetterCopy_IsStartedAsAdvised_IsNotOutdatedInItsTurn(string promotion)
    {
        var step = Run(
            $"{History} | b refused | {promotion} | c refused | b primary tl=2 lsn=0/9100 started=1s; {History}"
        );

        Assert.IsType<Detection.Absent>(step.Assessment.Of(VerdictCode.OutdatedPrimary));
    }

    /// <summary>Returns the step at which the last poll has been repeated for six seconds.</summary>
    static ClusterStep Run(string polls, string before = Failover)
    {
        var cluster = new PollingSequence("a,b,c");
        foreach (var poll in $"{before}|{polls}".Split('|'))
            cluster.Look(poll.Split(';', StringSplitOptions.TrimEntries));
        cluster.Now += TimeSpan.FromSeconds(6);
        return cluster.Look();
    }
}
