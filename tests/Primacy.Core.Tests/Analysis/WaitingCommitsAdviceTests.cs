using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>The advice for commits that wait for synchronous standbys.</summary>
public sealed class WaitingCommitsAdviceTests
{
    [Theory]
    [InlineData("ANY+2+(b,c)", "", "c is catching up. Wait for that, or", "'ANY 1 (b, c)'")]
    [InlineData("ANY+2+(b,c)", "waiting=2", "c is catching up. Wait for that, or", "'ANY 1 (b, c)'")]
    [InlineData("ANY+3+(b,c,d)", "", "c is catching up. d is missing.", "'ANY 1 (b, c, d)'")]
    public void Standby_ThatCatchesUp_IsNamed_AndNotCounted(string names, string usage, string finding, string value)
    {
        var summary = Summarize(
            $"a primary tl=1 lsn=0/5000 sync-names={names} clients=9 {usage}",
            "b standby of=a sync=quorum",
            "c standby of=a sync=potential status=catchup"
        );

        Assert.Contains(finding, summary, StringComparison.Ordinal);
        Assert.Contains($"SET synchronous_standby_names = {value}", summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("strict-mode", "b refused", "c refused", "allow the HA manager", true)]
    [InlineData("strict-mode", "b refused", "c standby of=a", "check that Patroni on a runs", true)]
    [InlineData("strict-mode", "b standby of=a sync=sync", "c refused", "stop the stalled standby", true)]
    [InlineData("sync-mode", "b refused", "c refused", "check that Patroni on a runs", false)]
    [InlineData("sync-mode", "b standby of=a sync=sync", "c refused", "stop the stalled standby", false)]
    public void SynchronousMode_GetsTheStepThatWorks(string mode, string b, string c, string step, bool endsStrictMode)
    {
        var summary = Summarize(
            "a primary tl=1 lsn=0/5000 sync-names=b clients=9 waiting=2 waited=12s",
            b,
            c,
            $"claim Patroni {mode} a=primary"
        );

        Assert.Contains($", or {step}", summary, StringComparison.Ordinal);
        Assert.Equal(endsStrictMode, summary.Contains("without a synchronous standby", StringComparison.Ordinal));
    }

    static string Summarize(params string[] lines) =>
        Assert
            .IsType<Detection.Present>(
                new PollingSequence("a,b,c").Look(lines).Assessment.Of(VerdictCode.WritesBlocked)
            )
            .Verdict.Summary;
}
