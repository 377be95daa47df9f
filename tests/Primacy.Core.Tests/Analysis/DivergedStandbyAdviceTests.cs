using Primacy.Incidents;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Analysis;

/// <summary>The advice for the standby c, which was ahead of b when that was promoted.</summary>
public sealed class DivergedStandbyAdviceTests
{
    [Theory]
    [InlineData(false, "Rejoin c as the summary describes")]
    [InlineData(true, "Save the standby's rows")]
    public void Standby_WasAheadOfThePromotedOne_IsToBeRejoined_WhereThatCommandRuns(bool inPods, string next)
    {
        var polls = new PollingSequence("a,b,c");
        polls.Look("a primary tl=3 lsn=0/5400", "b standby of=a lsn=0/5000", "c standby of=a lsn=0/5100");
        var seen = polls
            .Look("a refused", "b primary tl=4 lsn=0/5200 recovered=0/5000 streamed", "c standby tl=3 lsn=0/5100")
            .View;
        ClusterView view = new(seen.Cluster, seen.At, seen.System, seen.Members, seen.Evidence, seen.DivergedMembers)
        {
            InPods = inPods,
        };

        var status = IncidentStatus.Of("orders", Analyzer.Analyze(view, new AnalysisPolicy()).Headline);

        Assert.StartsWith(next, status.Next, StringComparison.Ordinal);
        Assert.Equal(!inPods, status.Headline.Contains("primacy rejoin -D DIR", StringComparison.Ordinal));
    }
}
