using Xunit;

namespace Primacy.Wal;

/// <summary>An operator's definitions at a promotion, Primacy's merges, and the work of clients.</summary>
public sealed class BookkeepingTests
{
    const uint Functions = 1255;
    const uint LargeObjects = 2613;
    const uint UserTable = 16384;
    const byte InsertRow = 0x00;
    const byte LockRow = 0x60;
    const long PromotedAt = 500_000_000;

    [Theory]
    [InlineData(true, 59, Functions, 0)]
    [InlineData(true, 60, Functions, 1)]
    [InlineData(true, -60, Functions, 1)]
    [InlineData(false, 1, Functions, 1)]
    [InlineData(true, 1, UserTable, 1)]
    [InlineData(true, 1, LargeObjects, 1)]
    [InlineData(true, 1, CatalogFiles.Roles, 1)]
    public void Definition_IsBookkeeping_OnlySoonAfterAPromotionByAnOperatorWithAScript(
        bool hasScript,
        int seconds,
        uint relation,
        int clientCommits
    )
    {
        var wal = Start(isPromoted: true);
        wal.CommittedAt = PromotedAt + seconds * 1_000_000L;
        wal.Insert(11, Functions);
        wal.Insert(11, relation);
        wal.Commit(10, 11);

        Assert.Equal((1, clientCommits), Count(wal, hasScript ? OperatorWrites.Definitions : OperatorWrites.Roles));
    }

    [Fact]
    public void Definition_OnAServerThatWasNotPromoted_IsClientWork()
    {
        var wal = Start(isPromoted: false);
        wal.Insert(10, Functions);
        wal.Commit(10);

        Assert.Equal((1, 1), Count(wal, OperatorWrites.Definitions));
    }

    [Theory]
    [InlineData(LockRow, CatalogFiles.AccessMethods, 1)]
    [InlineData(LockRow, UserTable, 2)]
    [InlineData(InsertRow, CatalogFiles.AccessMethods, 2)]
    public void Transaction_IsAMerge_OnlyWithTheLockThatNeedsASuperuser(
        byte operation,
        uint relation,
        int clientCommits
    )
    {
        var wal = Start(isPromoted: true);
        wal.Insert(11, UserTable);
        wal.Insert(12, UserTable);
        wal.Insert(10, UserTable);
        wal.Change(ResourceManager.Heap, operation, 10, relation);
        wal.Commit(12);
        wal.Commit(10, 11);

        Assert.Equal((2, clientCommits), Count(wal, OperatorWrites.None));
        Assert.Equal(2, WalReaderExtensions.Count(wal, wal.Start).Counts.ClientCommits);
    }

    static WalBuilder Start(bool isPromoted)
    {
        var wal = new WalBuilder(3 * WalBuilder.SegmentBytes) { CommittedAt = PromotedAt };
        wal.Running(10);
        if (isPromoted)
            wal.Add(ResourceManager.Xlog, 0x90, 0, [.. BitConverter.GetBytes(PromotedAt), .. new byte[8]]);
        return wal;
    }

    static (long, long) Count(WalBuilder wal, OperatorWrites writes)
    {
        var counts = WalReaderExtensions.Count(wal, wal.Start, new(new HashSet<RelationFile>(), writes)).Counts;
        return (counts.Commits, counts.ClientCommits);
    }
}
