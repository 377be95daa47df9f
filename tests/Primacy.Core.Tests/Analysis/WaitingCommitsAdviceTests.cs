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

    static string Summarize(params string[] lines) =>
        Assert
            .IsType<Detection.Present>(
                new PollingSequence("a,b,c").Look(lines).Assessment.Of(VerdictCode.WritesBlocked)
            )
            .Verdict.Summary;
}
