using Primacy.Analysis;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>
/// A commit that a synchronous primary has written, but not replicated. Its WAL does not show whether it has waited.
/// </summary>
public sealed class UnconfirmedCommitTests
{
    readonly PolledLedger _cluster = new();

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public void Commit_WhoseClientMayHaveSeenASuccess_IsCritical_AlsoBesideWaitingSessions(int waiting)
    {
        _cluster.Poll($"a primary tl=3 lsn=0/5000 sync-names=b waiting={waiting}", "b standby of=a", "c standby of=a");
        _cluster.Poll(
            "a refused",
            "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed",
            "c standby of=b",
            "lineage b tl=4 from=3@0/5000"
        );
        Update(loss => loss with { Branch = loss.Branch with { LowestSetting = CommitSetting.Remote } });
        Assert.Equal(LossEnding.NothingLost, Assert.Single(_cluster.Ledger.Losses).Outcome?.Kind);

        Update(loss => loss.Counted(1, isExact: true));
        _cluster.Now += TimeSpan.FromSeconds(5);
        _cluster.Poll();

        var alert = Assert.Single(_cluster.Notified).Incident;
        Assert.Equal((Severity.Critical, 1), (alert.Verdict.Severity, alert.Loss!.Missing));
    }

    void Update(Func<Loss, Loss> change) =>
        _cluster.Apply(_cluster.Ledger.Update(_cluster.Ledger.Incidents[^1].Key, change));
}
