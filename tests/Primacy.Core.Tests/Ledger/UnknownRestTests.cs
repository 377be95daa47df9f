using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The recording of a crashed primary is merged, and may lack the commits of its last moment.</summary>
public sealed class UnknownRestTests
{
    static readonly LossMerge Merge = new("shop", default, Carried: 7, Held: 0, Exported: 7, End: "0/5200");

    readonly PolledLedger _cluster = new();

    public UnknownRestTests()
    {
        _cluster.Poll("a primary tl=3 lsn=0/5200", "b standby lsn=0/5000", "c standby lsn=0/5000");
        _cluster.Poll(
            "a refused",
            "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed",
            "c standby of=b",
            "lineage b tl=4 from=3@0/5000"
        );
        Wait();
    }

    Incident Newest => _cluster.Ledger.Incidents[^1];

    string[] Notified => [.. _cluster.Notified.Select(one => $"{one.Kind} {one.Incident.Verdict.Severity}")];

    [Fact]
    public void Merge_ResolvesTheAlert_AndLeavesOneWarning()
    {
        Update(WithMerge);
        Wait();
        Wait();

        Assert.Equal(["Fired Critical", "Resolved Critical", "Fired Warning"], Notified);
    }

    [Fact]
    public void EndOfTheWal_FoundInTime_SendsNoWarning()
    {
        Update(WithMerge);
        Update(loss => loss.Counted(7, isExact: true));
        Wait();

        Assert.Equal(["Fired Critical", "Resolved Critical"], Notified);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void FurtherCommitOrUndo_IsCriticalAgain_AlsoAfterADismissal(bool isUndo, bool isDismissed)
    {
        Update(WithMerge);
        if (isDismissed)
            _cluster.Apply(_cluster.Ledger.Dismiss(Newest.Key, "Dismissed."));

        Update(loss => isUndo ? loss.WithMerges([Merge with { Carried = 0, Held = 7 }]) : loss.Counted(8, false));
        Wait();

        Assert.Equal(["Fired Critical", "Resolved Critical", "Fired Critical"], Notified);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Dismissal_AtAnotherReplica_AppliesOnlyWhileTheMergeHolds(bool isMerged)
    {
        var other = _cluster.Ledger.Update(Newest.Key, WithMerge);
        var shared = Assert.Single(other.Dismiss(other.Incidents[^1].Key, "Dismissed.").Losses).AsSharedBy("other");
        if (isMerged)
            Update(WithMerge);

        Assert.Equal(isMerged, Assert.Single(_cluster.Ledger.AddShared(shared).Losses).Outcome is not null);
    }

    [Fact]
    public void Warning_AtANewReplica_IsNotCritical()
    {
        Update(WithMerge);

        var other = new LossLedger("orders", [], _cluster.Now).AddShared(_cluster.Ledger.Losses[0].AsSharedBy("other"));

        Assert.True(Assert.Single(other.Incidents).Verdict.IsUnconfirmed);
    }

    [Fact]
    public void Service_KilledAfterTheFirstWrite_StillEndsWithOneWarning()
    {
        var critical = Newest;
        var written = _cluster.Ledger.Update(critical.Key, WithMerge).Changes[0].Incident;

        var restarted = new LossLedger("orders", [critical, written], _cluster.Now).Update(critical.Key, WithMerge);

        Assert.True(Assert.Single(restarted.Incidents, one => one.ResolvedAt is null).Verdict.IsUnconfirmed);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Warning_IsDelayed_OnlyIfNothingShowsThatTheWalWentOn(bool endsWithShutdown)
    {
        var found = new FoundWal(new("a"), IsLeftover: true, new(0x5200), Wal.BranchEnding.EndOfFile)
        {
            LastCommit = new(0x5100),
            EndsWithSwitch = true,
            EndsWithShutdown = endsWithShutdown,
        };
        _cluster.Apply(FetchPolicy.AddContinuation(_cluster.Ledger, Newest.Loss!, found));

        Update(WithMerge);

        Assert.Equal(endsWithShutdown, Muting.DeliveryDecisions.FindReminderDelay(Newest, _cluster.Now) is not null);
    }

    [Fact]
    public void Count_LeavesOutTheBookkeepingOfItsExport()
    {
        var export = new SavedCopy(CopyKind.Export, new("a"), "rows", new(0x5000)) { Commits = 10, Bookkeeping = 3 };

        var loss = Newest.Loss!.WithReadingsOf([export]);

        Assert.Equal((7, 12), (loss.Missing, loss.Counted(12, isExact: false).Missing));
    }

    static Loss WithMerge(Loss loss) => loss.WithMerges([Merge]);

    void Update(Func<Loss, Loss> change) => _cluster.Apply(_cluster.Ledger.Update(Newest.Key, change));

    void Wait()
    {
        _cluster.Now += TimeSpan.FromSeconds(30);
        _cluster.Poll();
    }
}
