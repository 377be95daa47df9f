using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>The reasons that replication-broken names.</summary>
public sealed class ReplicationCauseTests
{
    [Fact]
    public void OldPrimary_ThatPatroniCannotStart_IsRebuiltOnlyAfterAFailedRewind()
    {
        var polls = new PollingSequence("a,b");
        polls.Look("a primary tl=1 lsn=0/5000", "b standby of=a");

        var step = polls.Look(
            "a refused",
            "b primary tl=2 lsn=0/6000",
            "claim Patroni a=standby start-failed b=primary"
        );

        Assert.Contains(
            "Patroni cannot start it. Remove the cause that the manager's log on a names. If a rewind has failed,",
            Assert.IsType<Detection.Present>(step.Assessment.Of(VerdictCode.ReplicationBroken)).Verdict.Summary,
            StringComparison.Ordinal
        );
    }
}
