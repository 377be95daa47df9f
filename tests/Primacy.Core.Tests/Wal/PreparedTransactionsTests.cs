using System.Text;
using Primacy.Export.RowComparison;
using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

/// <summary>Every reader of a branch counts a transaction that stays prepared, and none that has ended.</summary>
public sealed class PreparedTransactionsTests
{
    const byte CommitPrepared = 0xB0;
    const byte AbortPrepared = 0xC0;

    readonly WalBuilder _wal = new(3 * WalBuilder.SegmentBytes);
    readonly Lsn _fork;
    readonly Lsn _last;

    public PreparedTransactionsTests()
    {
        _wal.Running(10);
        Prepare(10, "replicated");
        _fork = _wal.End;
        Prepare(11, "committed");
        End(11, CommitPrepared);
        Prepare(12, "open");
        _last = _wal.End;
        Prepare(13, "rolled back");
        End(13, AbortPrepared);
    }

    [Fact]
    public void Export_NamesThoseAfterTheFork()
    {
        var (changes, reader) = (new BranchChanges(_wal.Start, _fork, 100), new WalReader(_wal.Start));
        WalReaderExtensions.Feed(reader, _wal.Bytes);

        changes.AddAll(reader);

        Assert.Equal(["open"], changes.Prepared.ListAfter(_fork));
    }

    [Fact]
    public void CountOfASplit_IncludesThem()
    {
        var counter = new BranchCounter(_fork, WalBuilder.SegmentBytes, null);
        WalReaderExtensions.Feed(counter.Reader, _wal.Bytes);

        counter.Advance();

        Assert.Equal((2, _last), (counter.Counts!.ClientCommits, counter.Counts.LastCommit));
    }

    [Fact]
    public void SavedWal_IsNeededUpToTheLast()
    {
        var (survey, reader) = (new WalSurvey(_wal.Start), new WalReader(_wal.Start));
        WalReaderExtensions.Feed(reader, _wal.Bytes);

        while (reader.Read() is WalReadResult.Record)
            survey.Add(reader.Current);

        Assert.Equal(_last, survey.LastCommit);
    }

    [Fact]
    public void WalOnAMember_IsFetchedForThem()
    {
        var (scan, page) = (new BranchScan(_wal.Start, _fork, WalBuilder.SegmentBytes), new byte[WalBuilder.PageBytes]);
        _wal.Bytes.CopyTo(page, 0);

        scan.Add(_wal.Start, page);

        Assert.Equal((2, _last), (scan.Commits, scan.LastCommit));
    }

    void Prepare(uint id, string name)
    {
        _wal.Insert(id, 16384);
        _wal.Add(ResourceManager.Transaction, 0x10, id, [.. new byte[72], .. Encoding.UTF8.GetBytes(name), 0]);
    }

    void End(uint id, byte operation) =>
        _wal.Add(ResourceManager.Transaction, operation, 0, new TransactionEndBuilder { Prepared = id }.ToBytes(18));
}
