using Primacy.Losses;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>Two reverts to one snapshot: the first has lost 20 transactions, and the second one 12.</summary>
public sealed class MergeResultsTests
{
    const string FirstEnd = "0/5400";
    const string SecondEnd = "0/5300";

    LossLedger _ledger = new LossLedger("orders", [], At(10)).Add(Revert(10, 20, FirstEnd));
    SavedCopy[] _copies = [];

    IEnumerable<long> Missing => _ledger.Losses.OrderBy(one => one.Branch.SeenAt).Select(one => one.Missing);

    [Theory]
    [InlineData(15, 5, 20, true)]
    [InlineData(0, 20, 20, false)]
    [InlineData(10, 5, 15, false)]
    public void Loss_OnlyAwaitsDecisions_IfAMergeHasSeenAllOfIt(int carried, int held, int exported, bool awaits)
    {
        Read(30, Merge(carried, held, exported, FirstEnd));

        Assert.Equal(awaits, _ledger.Losses.Single().AwaitsDecisions());
    }

    [Fact]
    public void HeldAndSkippedTransactions_OfOneTwin_DoNotCountForTheOther()
    {
        RevertAgain();

        Read(30, Merge(12, 0, 12, SecondEnd, skipped: 3), Merge(15, 2, 20, FirstEnd, skipped: 3));

        Assert.Equal([2, 0], Missing);
        Assert.Equal(0, Assert.Single(_ledger.Losses, one => one.IsMerged).Merges[0].Skipped);
    }

    [Theory]
    [InlineData(FirstEnd, 5, 0)]
    [InlineData(SecondEnd, 0, 5)]
    [InlineData(null, 5, 5)]
    public void Undo_OpensTheTwinThatItHasTakenBack(string? end, long first, long second)
    {
        RevertAgain();
        MergeLogLine[] merges = [Merge(20, 0, 20, FirstEnd), Merge(12, 0, 12, SecondEnd)];
        Read(30, merges);

        Read(40, [.. merges, Merge(15, 5, 20, FirstEnd) with { Undone = 5, UndoneEnd = end }]);

        Assert.Equal([first, second], Missing);
    }

    [Fact]
    public void LostMerge_BesideTheResultOfTheTwin_OpensItsLossAgain()
    {
        Read(15, Merge(20, 0, 20, FirstEnd));
        RevertAgain();

        Read(30, Merge(12, 0, 12, SecondEnd));

        Assert.Equal([20, 0], Missing);
        Assert.Equal(20, Assert.Single(_ledger.Losses, one => one.Outcome is null).Missing);
    }

    [Theory]
    [InlineData(12, 0)]
    [InlineData(20, 20)]
    public void Merge_OfATwinWithTheSameEnd_NeverClosesTheOther(long commits, long first)
    {
        RevertAgain(commits, FirstEnd);

        Read(30, Merge(20, 0, 20, FirstEnd));

        Assert.Equal([first, commits], Missing);
    }

    [Fact]
    public void Merge_OfAnExportThatEndsBeforeTheCount_IsRecognised()
    {
        RevertAgain();
        _copies = [new(CopyKind.Export, new("a"), "rows", new(0x5000)) { To = new(0x53F0), CurrentAt = At(5) }];

        Read(30, Merge(20, 0, 20, "0/53F0"));

        Assert.Equal([0, 12], Missing);
    }

    [Fact]
    public void Merge_ThatHasSurvivedARevert_StaysWhenItsSchemaIsDropped()
    {
        Read(15, Merge(20, 0, 20, FirstEnd));
        _ledger = _ledger.Add(Revert(20, 12, "0/7000") with { Fork = new(0x5F00) });
        Read(30, Merge(20, 0, 20, FirstEnd));

        Read(40);

        Assert.Equal([0, 12], Missing);
    }

    void RevertAgain(long commits = 12, string end = SecondEnd) => _ledger = _ledger.Add(Revert(20, commits, end));

    void Read(int minute, params MergeLogLine[] lines)
    {
        var reading = new MergeReading(new("a"), Lineage.Parse("1"), At(minute), true, [new("shop", [.. lines])]);
        foreach (var (incident, _) in _ledger.Entries.Where(one => one.Loss.Fork == new Lsn(0x5000)))
            _ledger = _ledger.Update(incident.Key, loss => MergeResults.Apply(_ledger, loss, reading, _copies));
    }

    static DateTimeOffset At(int minute) => DateTimeOffset.UnixEpoch.AddMinutes(minute);

    static MergeLogLine Merge(long carried, long held, long exported, string end, long skipped = 0) =>
        new(new LossMerge("shop", default, carried, held, exported, end, skipped) { CommittedBefore = new(0x6000) });

    static Loss Revert(int minute, long commits, string end) =>
        new Loss(new("a"), new("a"), new(1), new(0x5000))
        {
            Branch = new()
            {
                Reached = Lsn.Parse(end),
                SeenAt = At(minute - 1),
                Revert = new(At(minute), null),
            },
        }.Counted(commits, isExact: true, to: Lsn.Parse(end));
}
