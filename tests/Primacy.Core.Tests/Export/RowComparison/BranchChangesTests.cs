using Primacy.Topology;
using Primacy.Wal;
using Xunit;

namespace Primacy.Export.RowComparison;

public sealed class BranchChangesTests
{
    const ulong Start = 3 * WalBuilder.SegmentBytes;
    const uint Table = 16384;
    const uint Catalog = 2619;
    const byte TruncateFile = 0x20;

    static readonly RelationFile File = new(1663, 5, Table);

    readonly WalBuilder _wal = new(Start);

    public BranchChangesTests() => _wal.Running(10);

    [Fact]
    public void Only_committed_transactions_count()
    {
        Insert(10, 1);
        Insert(11, 2);
        Insert(12, 3);
        _wal.Commit(10);
        _wal.Add(ResourceManager.Transaction, 0x20, 11, BitConverter.GetBytes(1L));

        var changes = Read();

        Assert.Equal((1, 1), (changes.Commits, changes.Files[File].Rows.InsertedCount));
    }

    [Fact]
    public void Transactions_without_rows_of_users_do_not_count()
    {
        _wal.Insert(10, Catalog);
        _wal.Commit(10);

        Assert.Equal((0, 0), (Read().Commits, Read().Files.Count));
    }

    /// <summary>PostgreSQL 18.6 names the page of the visibility map whose bit a change clears.</summary>
    [Theory]
    [InlineData(HeapRecord.Delete, 1)]
    [InlineData(HeapRecord.HotUpdate, 3)]
    public void Page_of_the_visibility_map_is_not_the_former_page_of_a_row(byte operation, byte blockId)
    {
        _wal.AddRaw(
            ResourceManager.Heap,
            operation,
            10,
            [
                .. WalRecordBuilder.Block(Table, block: 7),
                .. WalRecordBuilder.Block(null, blockId, fork: 2, block: 0),
                .. WalRecordBuilder.MainData([0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 6, 0]),
            ]
        );
        _wal.Commit(10);

        Assert.Equal([new RowPosition(7, 5)], Read().Files[File].Rows.ChangedRows);
    }

    [Fact]
    public void Commit_before_the_fork_is_not_a_change()
    {
        Insert(10, 1);
        _wal.Commit(10);
        var fork = _wal.End;
        Insert(11, 2);
        _wal.Commit(11);

        var changes = Read(fork);

        Assert.Equal((1, 1), (changes.Commits, changes.Files[File].Rows.InsertedCount));
    }

    [Fact]
    public void Transaction_that_was_open_at_the_fork_counts()
    {
        Insert(10, 1);
        var fork = _wal.End;
        _wal.Commit(10);

        Assert.Equal(1, Read(fork).Files[File].Rows.InsertedCount);
    }

    [Fact]
    public void Changes_of_subtransactions_are_applied_in_their_order()
    {
        Insert(10, 1);
        Delete(11, 1);
        Insert(12, 1);
        _wal.Commit(10, 11, 12);

        Assert.Equal(1, Read().Files[File].Rows.InsertedCount);
    }

    /// <summary>The place of a row that ON CONFLICT has withdrawn is free before its transaction ends.</summary>
    [Fact]
    public void Withdrawn_row_does_not_remove_its_successor()
    {
        Insert(10, 1);
        Delete(10, 1);
        Insert(11, 1);
        _wal.Commit(11);
        _wal.Commit(10);

        var changes = Read();

        Assert.Equal(1, changes.Files[File].Rows.InsertedCount);
        Assert.Equal(0, changes.Log!.Files[File].Find(changes.Files[File].Rows.Present.Single().At)?.Transaction);
        changes.Log.JoinWriters(changes.Log.Files[File], []);
        Assert.Equal(1, changes.Log.FindGroup(1));
    }

    [Fact]
    public void Transactions_that_share_rows_without_exported_versions_form_a_group()
    {
        foreach (var id in (uint[])[10, 11, 12])
        {
            Insert(id, (ushort)id);
            _wal.Commit(id);
        }
        Delete(13, 12);
        Delete(13, 10);
        _wal.Commit(13);

        var log = Read().Log!;

        Assert.Equal([10u, 11u, 12u, 13u], log.Transactions.Select(transaction => transaction.Id));
        Assert.True(log.JoinWriters(log.Files[File], log.Files[File].Transient.Select(row => row.Previous)));
        Assert.Equal([0, 1, 2, 3], Enumerable.Range(0, 4).Select(log.FindGroup));
        Assert.False(log.JoinWriters(log.Files[File], []));
        Assert.Equal([0, 1, 0, 0], Enumerable.Range(0, 4).Select(log.FindGroup));
    }

    [Fact]
    public void Many_open_transactions_keep_their_own_rows()
    {
        var ids = Enumerable.Range(10, 300).ToArray();
        foreach (var row in ids.Concat(ids.Select(id => id + 1000)))
            Insert((uint)row % 1000, (ushort)row);
        var committed = ids.Where(id => id % 3 == 0).ToArray();
        foreach (var id in committed)
        {
            _wal.Commit((uint)id);
            Insert((uint)id + 1024, 1);
        }

        Assert.Equal(
            committed.Concat(committed.Select(id => id + 1000)),
            Read(sizeMax: 1000).Files[File].Rows.Present.Select(row => (int)row.At.Offset).Order()
        );
    }

    [Fact]
    public void Unreadable_change_is_counted()
    {
        _wal.Add(ResourceManager.Heap, 0x00, 10, [1, 0, 0]);
        Assert.Equal(1, Read().UnreadableRecords);
    }

    /// <summary>VACUUM removes empty blocks at the end, which others may fill again before it commits.</summary>
    [Fact]
    public void Truncation_by_vacuum_removes_no_rows()
    {
        _wal.Add(
            ResourceManager.Storage,
            TruncateFile,
            10,
            [.. BitConverter.GetBytes(7), .. Bytes(File), .. BitConverter.GetBytes(7)]
        );
        Insert(11, 1);
        _wal.Commit(11);
        _wal.Commit(10);

        Assert.Equal(1, Read().Files[File].Rows.InsertedCount);
    }

    [Fact]
    public void Commits_that_may_have_started_earlier_are_counted()
    {
        _wal.Commit(9);
        Assert.Equal(1, Read().CommitsWithUnknownStart);
    }

    [Fact]
    public void Reading_ends_at_the_limit()
    {
        for (ushort row = 1; row <= 5; row++)
            Insert(10, row);
        _wal.Commit(10);

        var changes = Read(sizeMax: 4);

        Assert.Equal((true, 0L), (changes.IsOverLimit, changes.Commits));
    }

    [Theory]
    [InlineData(4)]
    [InlineData(1000)]
    public void Changes_that_cancel_out_do_not_count_towards_the_limit(int sizeMax)
    {
        for (uint id = 10; id < 1010; id++)
        {
            Insert(id, 1);
            Delete(id, 1);
            _wal.Commit(id);
        }

        var changes = Read(sizeMax: sizeMax);

        Assert.Equal((false, 1000L, 0), (changes.IsOverLimit, changes.Commits, changes.Files[File].Rows.Size));
        Assert.Equal(sizeMax < 1000, changes.Log!.IsFull);
    }

    [Fact]
    public void Updated_rows_count_once_towards_the_limit()
    {
        for (byte row = 10; row < 16; row++)
        {
            Add(HeapRecord.HotUpdate, row, [0, 0, 0, 0, row, .. new byte[7], (byte)(row + 100)]);
            _wal.Commit(row);
        }

        var changes = Read(sizeMax: 4);

        Assert.Equal((true, 4L), (changes.IsOverLimit, changes.Commits));
    }

    [Fact]
    public void Transactions_that_a_snapshot_does_not_contain_are_left_out()
    {
        Insert(10, 1);
        Insert(11, 2);
        Insert(12, 3);
        _wal.Commit(10);
        _wal.Commit(11);
        _wal.Commit(12);

        var changes = Read(snapshot: TransactionSnapshot.Parse("11:12:11"));

        Assert.Equal(1, changes.Files[File].Rows.InsertedCount);
    }

    [Theory]
    [InlineData("")]
    [InlineData("1:x:")]
    [InlineData("1:2:y")]
    public void Malformed_snapshot_is_rejected(string text) => Assert.Null(TransactionSnapshot.Parse(text));

    [Theory]
    [InlineData(null, 6)]
    [InlineData(2, 4)]
    [InlineData(4, 5)]
    public void More_commits_than_sessions_show_the_start_of_newer_transactions(int? sessions, int unknown)
    {
        var wal = new WalBuilder(Start);
        foreach (var id in (uint[])[uint.MaxValue, 12, 10, 13, 11, 14])
            wal.Commit(id);
        var reader = new WalReader(wal.Start);
        var changes = new BranchChanges(wal.Start, wal.Start, 100) { ConcurrentMax = sessions };
        WalReaderExtensions.Feed(reader, wal.Bytes);

        changes.AddAll(reader);

        Assert.Equal(unknown, changes.CommitsWithUnknownStart);
    }

    void Insert(uint transaction, ushort row) => Add(0x00, transaction, BitConverter.GetBytes(row));

    void Delete(uint transaction, ushort row) => Add(0x10, transaction, [0, 0, 0, 0, .. BitConverter.GetBytes(row)]);

    void Add(byte operation, uint transaction, byte[] main) =>
        _wal.AddRaw(
            ResourceManager.Heap,
            operation,
            transaction,
            [.. WalRecordBuilder.Block(Table), .. WalRecordBuilder.MainData([.. main, 0])]
        );

    static byte[] Bytes(RelationFile file) =>
        [
            .. BitConverter.GetBytes(file.Tablespace),
            .. BitConverter.GetBytes(file.Database),
            .. BitConverter.GetBytes(file.Number),
        ];

    BranchChanges Read(Lsn? fork = null, int sizeMax = 100, TransactionSnapshot? snapshot = null)
    {
        var reader = new WalReader(_wal.Start);
        var changes = new BranchChanges(_wal.Start, fork ?? _wal.Start, sizeMax) { Log = new(sizeMax) };
        if (snapshot is { })
            changes.RestrictTo(File.Database, snapshot);
        WalReaderExtensions.Feed(reader, _wal.Bytes);
        changes.AddAll(reader);
        Assert.Null(reader.Error);
        return changes;
    }
}
