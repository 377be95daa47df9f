using CsCheck;
using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

public sealed class TransactionCounterTests
{
    const ulong Start = 3 * WalBuilder.SegmentBytes;
    const uint UserTable = 16384;
    const uint Statistics = 2619;

    [Fact]
    public void Commits_that_changed_rows_are_client_transactions()
    {
        var text = WithBaseline(10);
        text.Insert(10, UserTable);
        text.Commit(10);
        text.Insert(11, Statistics);
        text.Commit(11);
        text.Commit(12);

        var counted = WalReaderExtensions.Count(text, text.Start).Counts;

        Assert.Equal((3, 1), (counted.Commits, counted.ClientCommits));
        Assert.Equal(new DateTimeOffset(2000, 1, 1, 0, 0, 1, TimeSpan.Zero), counted.FirstCommitAt);
        Assert.Equal(text.End, counted.To);
    }

    [Fact]
    public void Listed_commits_are_those_of_clients_with_the_ID_that_their_session_shows()
    {
        var text = WithBaseline(10);
        text.Insert(12, UserTable);
        text.Commit(10, 12);
        text.Commit(11);

        var counted = WalReaderExtensions.Count(text, text.Start).ListCommits();

        Assert.Equal(new(10, counted.LastCommitAt), Assert.Single(counted.Newest));
    }

    [Fact]
    public void Changes_of_a_subtransaction_belong_to_its_parent()
    {
        var text = WithBaseline(10);
        text.Insert(12, UserTable);
        text.Commit(10, 11, 12);

        Assert.Equal(1, WalReaderExtensions.Count(text, text.Start).Counts.ClientCommits);
    }

    [Fact]
    public void Aborted_transactions_are_not_counted()
    {
        var text = WithBaseline(10);
        text.Insert(11, UserTable);
        text.Add(ResourceManager.Transaction, 0x20, 11, BitConverter.GetBytes(1L));
        text.Commit(10);

        var counted = WalReaderExtensions.Count(text, text.Start).Counts;

        Assert.Equal((1, 0), (counted.Commits, counted.ClientCommits));
    }

    [Fact]
    public void Transaction_that_may_have_started_earlier_is_a_client_transaction()
    {
        var text = WithBaseline(10);
        text.Commit(9);
        text.Commit(10);
        var unknown = new WalBuilder(Start);
        unknown.Commit(10);

        foreach (var one in (WalBuilder[])[text, unknown])
            Assert.Equal(1, WalReaderExtensions.Count(one, one.Start).Counts.ClientCommits);
    }

    [Fact]
    public void Every_commit_is_a_client_transaction_above_the_limit()
    {
        var text = WithBaseline(10);
        var reader = new WalReader(text.Start);
        WalReaderExtensions.Feed(reader, text.Bytes);
        Assert.Equal(WalReadResult.Record, reader.Read());
        var counter = new TransactionCounter(text.Start);
        counter.Add(reader.Current);
        for (var i = 0u; i < TransactionCounter.TransactionsMax; i++)
            Work(100 + i);
        Commit(11);
        Assert.Equal((1, 0), Counts(counter));

        Work(99);
        Commit(12);
        Assert.Equal((2, 1), Counts(counter));

        void Work(uint transaction) => Take(ResourceManager.Sequence, transaction, new byte[24]);
        void Commit(uint transaction) =>
            Take(
                ResourceManager.Transaction,
                transaction,
                [.. new byte[24], .. WalRecordBuilder.MainData(new byte[8])]
            );

        void Take(ResourceManager owner, uint transaction, byte[] bytes)
        {
            bytes[0] = (byte)bytes.Length;
            bytes[17] = (byte)owner;
            BitConverter.TryWriteBytes(bytes.AsSpan(4), transaction);
            counter.Add(new WalRecord(text.Start, text.End, WalFormat.All[^1], bytes));
        }
    }

    [Fact]
    public void Transaction_IDs_wrap_around()
    {
        var text = WithBaseline(uint.MaxValue);
        text.Commit(5);

        Assert.Equal(0, WalReaderExtensions.Count(text, text.Start).Counts.ClientCommits);
    }

    [Theory]
    [InlineData(nameof(ResourceManager.Sequence))]
    [InlineData(nameof(ResourceManager.LogicalMessage))]
    [InlineData(nameof(ResourceManager.Generic))]
    [InlineData("200")]
    public void Unknown_records_are_client_data(string owner)
    {
        var text = WithBaseline(10);
        text.Add(Enum.Parse<ResourceManager>(owner), 0, 10, [1, 2, 3]);
        text.Commit(10);

        Assert.Equal(1, WalReaderExtensions.Count(text, text.Start).Counts.ClientCommits);
    }

    [Fact]
    public void Transactions_in_progress_at_the_fork_belong_to_both_servers()
    {
        var (one, other) = (WithBaseline(10), WithBaseline(10));
        one.Insert(10, UserTable);
        other.Insert(10, UserTable);
        var fork = one.End;
        one.Commit(10);
        one.Commit(11);
        other.Commit(12);

        var comparer = WalReaderExtensions.Compare(one, other);

        Assert.Equal((WalRelation.Forked, fork), (comparer.Relation, comparer.To));
        Assert.Equal((2, 1), (comparer.OneSinceFork!.Counts.Commits, comparer.OneSinceFork.Counts.ClientCommits));
        Assert.Equal((1, 0), (comparer.OtherSinceFork!.Counts.Commits, comparer.OtherSinceFork.Counts.ClientCommits));
        Assert.Equal(fork, comparer.OneSinceFork.From);
    }

    [Fact]
    public void Server_that_is_behind_has_not_forked()
    {
        var (one, other) = (WithBaseline(10), WithBaseline(10));
        other.Commit(10);

        var comparer = WalReaderExtensions.Compare(one, other);

        Assert.Equal((WalRelation.Same, one.End), (comparer.Relation, comparer.To));
        Assert.True(comparer.NeedsOne && !comparer.NeedsOther);
    }

    [Fact]
    public void Transactions_of_the_server_that_is_ahead_are_counted()
    {
        var (one, other) = (WithBaseline(10), WithBaseline(10));
        other.Insert(10, UserTable);
        other.Commit(10);
        other.Commit(11);

        var comparer = WalReaderExtensions.Compare(one, other);

        Assert.Null(comparer.OneSinceFork);
        var counted = comparer.OtherSinceFork!.Counts;
        Assert.Equal((2, 1), (counted.Commits, counted.ClientCommits));
        Assert.Equal((one.End, other.End), (counted.From, counted.To));
        Assert.NotNull(counted.FirstCommitAt);
    }

    [Fact]
    public void Transactions_read_ahead_belong_to_the_branch_after_a_fork()
    {
        var (one, other) = (WithBaseline(10), WithBaseline(10));
        foreach (var text in (WalBuilder[])[one, other])
        {
            text.Insert(10, UserTable);
            text.Commit(10);
        }
        var fork = one.End;
        one.Commit(11);
        other.Insert(12, UserTable);
        other.Commit(12);
        other.Commit(13);
        var comparer = new WalComparer(one.Start);
        WalReaderExtensions.Feed(comparer.Other, other.Bytes);
        WalReaderExtensions.Feed(comparer.One, one.Bytes.AsSpan(0, (int)(WithBaseline(10).End.Value - Start)));
        comparer.Advance();
        Assert.True(comparer.CountOther());
        Assert.False(comparer.CountOne());
        Assert.Equal((3, 2), Counts(comparer.OtherSinceFork));

        WalReaderExtensions.Feed(comparer.One, one.Bytes.AsSpan((int)(comparer.One.Position.Value - Start)));
        comparer.Advance();
        comparer.CountOne();
        comparer.CountOther();

        Assert.Equal((WalRelation.Forked, fork), (comparer.Relation, comparer.To));
        Assert.Equal(((1, 0), (2, 1)), (Counts(comparer.OneSinceFork), Counts(comparer.OtherSinceFork)));
        Assert.Equal((fork, other.End), (comparer.OtherSinceFork!.From, comparer.OtherSinceFork.To));
    }

    [Fact]
    public void Result_does_not_depend_on_the_size_of_the_pieces() =>
        Gen.Select(Gen.UInt[10, 14].Array[0, 12], Gen.UInt[10, 14].Array[0, 12], Gen.UInt[10, 14].Array[0, 12])
            .Select(Gen.Int[1, 300].Array[1, 60])
            .ForAll(
                (work, pieces) =>
                {
                    var (one, other) = (WithBaseline(10), WithBaseline(10));
                    Write(one, [.. work.Item1, .. work.Item2]);
                    Write(other, [.. work.Item1, .. work.Item3]);

                    var (whole, piecewise) = (WalReaderExtensions.Compare(one, other), Piecewise(one, other, pieces));

                    Assert.Equal((whole.Relation, whole.To), (piecewise.Relation, piecewise.To));
                    Assert.Equal(whole.OneSinceFork?.Counts, piecewise.OneSinceFork?.Counts);
                    Assert.Equal(whole.OtherSinceFork?.Counts, piecewise.OtherSinceFork?.Counts);
                },
                iter: 1000
            );

    [Fact]
    public void Servers_without_common_records_forked_earlier()
    {
        var (one, other) = (WithBaseline(10), WithBaseline(11));

        var comparer = WalReaderExtensions.Compare(one, other);

        Assert.Equal(WalRelation.Apart, comparer.Relation);
        Assert.Equal(comparer.From, comparer.OneSinceFork!.From);
    }

    [Fact]
    public void Records_with_random_content_are_counted() =>
        Gen.Select(Gen.Int[0, 22], Gen.Byte, Gen.UInt[0, 9], Gen.Byte.Array[0, 300])
            .Array[1, 30]
            .ForAll(
                records =>
                {
                    var text = WithBaseline(5);
                    foreach (var (owner, operation, transaction, content) in records)
                        // A switch record requires an empty rest of the segment.
                        if (!(owner == 0 && (operation & 0xF0) == 0x40))
                            text.AddRaw((ResourceManager)owner, operation, transaction, content);

                    var counted = WalReaderExtensions.Count(text, text.Start).Counts;

                    Assert.Equal(text.End, counted.To);
                    Assert.True(counted.ClientCommits <= counted.Commits);
                },
                iter: 300
            );

    /// <summary>Even numbers are commits, odd ones a change followed by a commit.</summary>
    static void Write(WalBuilder text, uint[] transactions)
    {
        foreach (var transaction in transactions)
        {
            if (transaction % 2 == 1)
                text.Insert(transaction, UserTable);
            text.Commit(transaction);
        }
    }

    /// <summary>Feeds data to the two readers alternately and counts after each piece.</summary>
    static WalComparer Piecewise(WalBuilder one, WalBuilder other, int[] pieces)
    {
        var comparer = new WalComparer(one.Start);
        for (var i = 0; comparer.One.Position < one.End || comparer.Other.Position < other.End; i++)
        {
            var (text, reader) = pieces[i % pieces.Length] % 3 == 0 ? (one, comparer.One) : (other, comparer.Other);
            if (reader.Position >= text.End)
                (text, reader) = text == one ? (other, comparer.Other) : (one, comparer.One);
            // Only the reader that needs more data gets it.
            comparer.Advance();
            _ = (comparer.CountOne(), comparer.CountOther());
            var at = (int)(reader.Position.Value - Start);
            WalReaderExtensions.Feed(
                reader,
                text.Bytes.AsSpan(at, Math.Min(pieces[i % pieces.Length], text.Bytes.Length - at))
            );
        }
        comparer.Advance();
        _ = (comparer.CountOne(), comparer.CountOther());
        return comparer;
    }

    static (long Commits, long ClientCommits) Counts(TransactionCounter? counter) =>
        (counter!.Counts.Commits, counter.Counts.ClientCommits);

    static WalBuilder WithBaseline(uint next)
    {
        var text = new WalBuilder(Start);
        text.Running(next);
        return text;
    }
}
