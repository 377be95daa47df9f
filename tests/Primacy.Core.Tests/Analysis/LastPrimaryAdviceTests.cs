using Primacy.Analysis.Detectors;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>The member that an outage names as the last primary, after a has died with the highest position.</summary>
public sealed class LastPrimaryAdviceTests
{
    const string Promoted = "b primary tl=4 lsn=0/6000 recovered=0/5000 streamed; c standby of=b";
    const string Waiting = "c standby tl=4 lsn=0/6000";

    [Theory]
    [InlineData("b", Promoted, $"b refused; {Waiting}")]
    [InlineData(null, Promoted, $"b standby tl=4 lsn=0/6000 started=9s; {Waiting}")]
    [InlineData(null, $"b standby tl=4 lsn=0/6000 started=9s; {Waiting}")]
    [InlineData("b", Promoted, "a primary tl=3 lsn=0/90000 started=9s", $"a refused; b refused; {Waiting}")]
    [InlineData("b", Promoted, "a primary tl=3 lsn=0/90000 started=9s fenced", $"b refused; {Waiting}", "a refused")]
    [InlineData("a")]
    public void LastPrimary_IsTheOneThatServedLast(string? expected, params string[] polls)
    {
        var step = ShortScenario.At(
            "a,b,c",
            ["a primary tl=3 lsn=0/90000; b standby lsn=0/5000; c standby lsn=0/5000", "a refused", .. polls]
        );

        Assert.Equal(expected, MostAdvanced.FindFormerPrimary(step.View)?.Id.Name);
    }
}
