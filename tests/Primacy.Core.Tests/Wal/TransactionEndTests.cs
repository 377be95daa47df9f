using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

/// <summary>
/// Commit and abort records. A commit that could not be parsed, or that may have started before the first record,
/// counts as a client transaction.
/// </summary>
public sealed class TransactionEndTests
{
    const ulong Start = 3 * WalBuilder.SegmentBytes;
    const byte Commit = 0x80;
    const byte CommitPrepared = 0xB0;
    const byte AbortPrepared = 0xC0;
    const uint UserTable = 16384;

    static readonly TransactionEndBuilder Rich = new()
    {
        NamesDatabase = true,
        Subtransactions = [11, 12],
        Statistics = 2,
        Invalidations = 3,
        Prepared = 10,
    };

    [Theory]
    [InlineData(0xD110, 15)]
    [InlineData(0xD116, 17)]
    [InlineData(0xD118, 18)]
    [InlineData(0xD122, 19)]
    public void All_parts_of_a_transaction_end_are_parsed(int magic, int major)
    {
        Assert.Equal((1, 0), Count(Rich.ToBytes(major), magic));
        Assert.Equal((1, 1), Count(Rich.ToBytes(major), magic, before: text => text.Insert(12, UserTable)));
        Assert.Equal((1, 1), Count((Rich with { Files = 1 }).ToBytes(major), magic));
    }

    [Fact]
    public void Truncated_transaction_end_is_invalid()
    {
        TransactionEndBuilder[] ends =
        [
            Rich,
            Rich with
            {
                Prepared = null,
            },
            new() { Subtransactions = [11, 12] },
            new() { Statistics = 1 },
            new() { Invalidations = 1 },
        ];
        foreach (var whole in (byte[][])[.. ends.Select(end => end.ToBytes(18)), new byte[8]])
        {
            foreach (var length in Enumerable.Range(0, whole.Length - 1))
                Assert.Equal((1, 1), Count(whole[..length]));
        }
    }

    [Fact]
    public void Invalid_commit_has_no_time()
    {
        var text = Running();
        text.Add(ResourceManager.Transaction, Commit, 10, [1, 2, 3]);

        var counted = WalReaderExtensions.Count(text, text.Start).Counts;

        Assert.Equal((1, 1), (counted.Commits, counted.ClientCommits));
        Assert.Null(counted.FirstCommitAt);
    }

    [Fact]
    public void Commit_without_main_data_is_invalid()
    {
        var text = Running();
        text.AddRaw(ResourceManager.Transaction, Commit, 10, [.. WalRecordBuilder.Block(1, data: 12), .. new byte[12]]);

        Assert.Equal(1, WalReaderExtensions.Count(text, text.Start).Counts.ClientCommits);
    }

    [Fact]
    public void Commit_that_exceeds_the_kept_size_is_a_client_transaction() =>
        Assert.Equal((1, 1), Count(new byte[WalRecordBuilder.KeptBytesMax]));

    [Fact]
    public void Short_transaction_end_contains_only_its_time()
    {
        var text = Running();
        text.Insert(10, UserTable);
        text.Add(ResourceManager.Transaction, 0x00, 10, BitConverter.GetBytes(2_000_000L));
        text.Add(ResourceManager.Transaction, 0x50, 11, new byte[8]);

        var counted = WalReaderExtensions.Count(text, text.Start).Counts;

        Assert.Equal((1, 1), (counted.Commits, counted.ClientCommits));
        Assert.Equal(new DateTimeOffset(2000, 1, 1, 0, 0, 2, TimeSpan.Zero), counted.FirstCommitAt);
    }

    [Fact]
    public void Prepared_transaction_ends_with_its_own_ID()
    {
        var text = Running();
        text.Insert(12, UserTable);
        text.Add(
            ResourceManager.Transaction,
            AbortPrepared,
            0,
            new TransactionEndBuilder { Prepared = 12 }.ToBytes(18)
        );
        text.Insert(13, UserTable);
        text.Add(
            ResourceManager.Transaction,
            CommitPrepared,
            0,
            new TransactionEndBuilder { Prepared = 12 }.ToBytes(18)
        );
        text.Add(
            ResourceManager.Transaction,
            CommitPrepared,
            0,
            new TransactionEndBuilder { Prepared = 13 }.ToBytes(18)
        );

        var counted = WalReaderExtensions.Count(text, text.Start).Counts;

        Assert.Equal((2, 1), (counted.Commits, counted.ClientCommits));
    }

    [Fact]
    public void Client_transaction_with_several_changes_is_counted_once()
    {
        Assert.Equal(
            (1, 1),
            Count(new TransactionEndBuilder { Files = 1 }.ToBytes(18), before: text => text.Insert(10, UserTable))
        );
        Assert.Equal(
            (1, 1),
            Count(
                new TransactionEndBuilder { Subtransactions = [11] }.ToBytes(18),
                before: text =>
                {
                    text.Insert(10, UserTable);
                    text.Insert(11, UserTable);
                }
            )
        );
    }

    /// <summary>Commit times come from the server; values outside the range of the calendar are ignored.</summary>
    [Theory]
    [InlineData(-63_082_281_600_000_000, true)]
    [InlineData(-63_082_281_600_000_001, false)]
    [InlineData(252_455_615_999_999_999, true)]
    [InlineData(252_455_616_000_000_000, false)]
    [InlineData(long.MinValue, false)]
    [InlineData(long.MaxValue, false)]
    public void Commit_time_outside_the_calendar_is_ignored(long microseconds, bool isTime)
    {
        var text = Running();
        text.CommittedAt = microseconds;
        text.Insert(10, UserTable);
        text.Commit(10);

        var counted = WalReaderExtensions.Count(text, text.Start).Counts;

        Assert.Equal((1, isTime), (counted.ClientCommits, counted.FirstCommitAt is { }));
    }

    [Fact]
    public void First_and_last_client_commits_are_recorded()
    {
        var text = Running();
        foreach (var (transaction, second) in ((uint, long)[])[(10, 3), (11, 4), (12, 5)])
        {
            text.CommittedAt = second * 1_000_000;
            text.Insert(transaction, UserTable);
            text.Commit(transaction);
        }
        text.CommittedAt = 6_000_000;
        text.Commit(13);

        var counted = WalReaderExtensions.Count(text, text.Start).Counts;

        var epoch = new DateTimeOffset(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);
        Assert.Equal((epoch.AddSeconds(3), epoch.AddSeconds(5)), (counted.FirstCommitAt, counted.LastCommitAt));
    }

    static (long Commits, long ClientCommits) Count(
        byte[] end,
        int magic = WalBuilder.Magic18,
        Action<WalBuilder>? before = null
    )
    {
        var text = new WalBuilder(Start, (ushort)magic);
        text.Running(10);
        before?.Invoke(text);
        text.Add(ResourceManager.Transaction, Commit, 10, end);
        var counted = WalReaderExtensions.Count(text, text.Start).Counts;
        return (counted.Commits, counted.ClientCommits);
    }

    static WalBuilder Running()
    {
        var text = new WalBuilder(Start);
        text.Running(10);
        return text;
    }
}
