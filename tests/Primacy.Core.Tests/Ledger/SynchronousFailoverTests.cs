using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>A failover to the only synchronous standby, without a known commit after the fork at 0/5000.</summary>
public sealed class SynchronousFailoverTests
{
    const string Ending = "No synchronous commit of a was lost, and Primacy has found no other.";

    readonly PolledLedger _cluster = new();

    [Theory]
    [InlineData("0/5000", 0, true)]
    [InlineData("0/5200", 0, false)]
    [InlineData("0/5200", 0x5100, false)]
    [InlineData("0/5200", 0x5200, true)]
    public void Failover_IsSilentIfAllObservedWalIsReplicatedOrRead(string last, ulong saved, bool isSilent)
    {
        var wal = new SavedCopy(CopyKind.Wal, new("a"), "wal", default)
        {
            Timeline = new(3),
            To = new(saved),
            LastCommit = new(0x4F00),
        };
        FailOver(last);

        _cluster.Apply(_cluster.Ledger.WithCopies(saved > 0 ? [wal] : [], _cluster.View, _cluster.Branches));
        _cluster.Now += TimeSpan.FromMinutes(1);
        _cluster.Poll();

        Assert.Equal(isSilent, _cluster.Notified is []);
        Assert.Equal(isSilent ? Ending : null, Assert.Single(_cluster.Ledger.Losses).Outcome?.Text);
    }

    [Fact]
    public void Outage_Ends_DoesNotRuleOutALoss()
    {
        FailOver("0/5000");
        var outage = _cluster.Ledger.Incidents[^1] with
        {
            Verdict = new() { Code = VerdictCode.NoPrimary, Summary = "" },
            Phase = IncidentPhase.Resolved,
            Kept = new("b"),
            Loss = null,
        };

        var ended = _cluster.Ledger.WithOutageLoss(new(IncidentEventKind.Resolved, default, outage)).Incident;

        Assert.Equal((false, false), (ended.HasOpenLoss, ended.IsLossless));
    }

    void FailOver(string last)
    {
        _cluster.Poll("a primary tl=3 lsn=0/5000 sync-names=b", "b standby of=a", "c standby of=a");
        _cluster.Poll($"a primary tl=3 lsn={last} sync-names=b");
        _cluster.Poll(
            "a refused",
            "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed",
            "c standby of=b",
            "lineage b tl=4 from=3@0/5000"
        );
        _cluster.Apply(
            _cluster.Ledger.Update(
                _cluster.Ledger.Incidents[^1].Key,
                loss => loss with { Branch = loss.Branch with { LowestSetting = CommitSetting.Remote } }
            )
        );
    }
}
