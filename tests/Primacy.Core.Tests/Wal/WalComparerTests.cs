using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

/// <summary>Comparison of two servers: its start, and transactions of the server that is ahead.</summary>
public sealed class WalComparerTests
{
    const ulong Start = 3 * WalBuilder.SegmentBytes;
    const uint UserTable = 16384;

    [Fact]
    public void Compared_range_ends_with_the_last_common_record()
    {
        var (one, other) = (WithBaseline(), WithBaseline());
        foreach (var text in (WalBuilder[])[one, other])
            text.Commit(10);

        var comparer = WalReaderExtensions.Compare(one, other);

        Assert.Equal((new Lsn(Start + 40), one.End), (comparer.From, comparer.To));
        Assert.Equal(WalRelation.Same, comparer.Relation);
        Assert.True(comparer.HasBaseline);
        Assert.False(comparer.HasForked);
    }

    [Theory]
    [InlineData("commit", true)]
    [InlineData("backup", true)]
    [InlineData("promotion", true)]
    [InlineData("nothing", false)]
    public void Equal_records_count_only_with_proof_of_a_common_past(string proof, bool isProven)
    {
        var (one, other) = (WithBaseline(), WithBaseline());
        foreach (var text in (WalBuilder[])[one, other])
        {
            if (proof == "commit")
                text.Commit(10);
            if (proof == "backup")
                text.Add(ResourceManager.Xlog, 0x50, 0, new byte[8]);
        }
        Lsn[] promotions = proof == "promotion" ? [one.End] : [new(Start - 8), new(one.End.Value + 8)];
        var same = WalReaderExtensions.Compare(one, other);
        one.Commit(11);
        other.Commit(12);
        var forked = WalReaderExtensions.Compare(one, other);
        same.Promotions = forked.Promotions = promotions;

        Assert.Equal(isProven ? WalRelation.Same : WalRelation.Unknown, same.ProvenRelation);
        Assert.Equal(isProven ? WalRelation.Forked : WalRelation.Apart, forked.ProvenRelation);
    }

    [Fact]
    public void Count_WalEndsInsideARecord_ReachesItsEnd()
    {
        var (one, other) = (WithBaseline(), WithBaseline());
        one.Running(20);
        other.Running(21);
        var comparer = WalReaderExtensions.Compare(one, other);
        var written = one.Bytes.Length;
        one.Add(ResourceManager.LogicalMessage, 0, 7, new byte[WalBuilder.PageBytes]);

        one.Bytes.AsMemory(written..WalBuilder.PageBytes).CopyTo(comparer.One.GetMemory(WalBuilder.PageBytes));
        comparer.One.Advance(WalBuilder.PageBytes - written);
        comparer.CountOne();

        Assert.Equal(new Lsn(Start + WalBuilder.PageBytes), comparer.OneSinceFork!.Counts.To);
    }

    [Fact]
    public void Servers_with_different_first_records_forked_earlier()
    {
        // One server has the end of a long record where the other one has its first record.
        var text = new WalBuilder(Start);
        text.Add(ResourceManager.LogicalMessage, 0, 7, new byte[2 * WalBuilder.SegmentBytes - 50_000]);
        text.Insert(7, UserTable);
        var later = text.Bytes.AsSpan((int)WalBuilder.SegmentBytes).ToArray();
        var earlier = new WalBuilder(Start + WalBuilder.SegmentBytes);
        earlier.Add(ResourceManager.LogicalMessage, 0, 7, new byte[WalBuilder.SegmentBytes]);

        foreach (var isFirst in (bool[])[true, false])
        {
            var comparer = new WalComparer(earlier.Start);
            WalReaderExtensions.Feed(comparer.One, isFirst ? earlier.Bytes : later);
            WalReaderExtensions.Feed(comparer.Other, isFirst ? later : earlier.Bytes);
            comparer.Advance();

            Assert.Equal((WalRelation.Apart, new Lsn(earlier.Start.Value + 40)), (comparer.Relation, comparer.From));
            Assert.Equal(comparer.From, comparer.OneSinceFork!.From);
            Assert.Equal(comparer.From, comparer.OtherSinceFork!.From);
            Assert.Null(comparer.To);
        }
    }

    [Fact]
    public void Either_server_can_be_ahead()
    {
        foreach (var isFirst in (bool[])[true, false])
        {
            var (one, other) = (WithBaseline(), WithBaseline());
            var ahead = isFirst ? one : other;
            ahead.Insert(10, UserTable);
            ahead.Commit(10);

            var comparer = WalReaderExtensions.Compare(one, other);

            var (since, none) = isFirst
                ? (comparer.OneSinceFork, comparer.OtherSinceFork)
                : (comparer.OtherSinceFork, comparer.OneSinceFork);
            Assert.Null(none);
            Assert.Equal((1, ahead.End), (since!.Counts.ClientCommits, since.To));
            Assert.Equal((!isFirst, isFirst), (comparer.NeedsOne, comparer.NeedsOther));
        }
    }

    [Fact]
    public void Forked_servers_are_counted_while_data_is_available()
    {
        var (one, other) = (WithBaseline(), WithBaseline());
        one.Commit(10);
        other.Commit(11);
        var comparer = WalReaderExtensions.Compare(one, other);
        Assert.True(comparer.HasForked);

        one.Commit(12);
        WalReaderExtensions.Feed(comparer.One, one.Bytes.AsSpan((int)(comparer.One.Position.Value - Start)));

        Assert.True(comparer.CountOne());
        Assert.True(comparer.CountOther());
        Assert.Equal((2, 1), (comparer.OneSinceFork!.Counts.Commits, comparer.OtherSinceFork!.Counts.Commits));
    }

    [Fact]
    public void First_commit_is_the_first_one_missing_on_the_other_server()
    {
        var (one, other) = (WithBaseline(), WithBaseline());
        foreach (var text in (WalBuilder[])[one, other])
        {
            text.Insert(10, UserTable);
            text.Commit(10);
        }
        var common = one.End;
        other.Commit(11);
        other.CommittedAt = 9_000_000;
        other.Insert(12, UserTable);
        other.Commit(12);
        var comparer = new WalComparer(one.Start);
        WalReaderExtensions.Feed(comparer.Other, other.Bytes);
        WalReaderExtensions.Feed(comparer.One, one.Bytes.AsSpan(0, (int)(WithBaseline().End.Value - Start)));
        comparer.Advance();
        comparer.CountOther();
        WalReaderExtensions.Feed(comparer.One, one.Bytes.AsSpan((int)(comparer.One.Position.Value - Start)));

        comparer.Advance();

        var counted = comparer.OtherSinceFork!.Counts;
        Assert.Equal((common, 2, 1), (counted.From, counted.Commits, counted.ClientCommits));
        Assert.Equal(new DateTimeOffset(2000, 1, 1, 0, 0, 9, TimeSpan.Zero), counted.FirstCommitAt);
    }

    /// <summary>Records ahead of the other server are kept in memory, so their number is limited.</summary>
    [Fact]
    public void Counting_ahead_stops_at_the_limit()
    {
        const int Limit = 1 << 18;
        var (one, other) = (WithBaseline(), WithBaseline());
        for (var i = 0; i < Limit; i++)
            other.AddRaw(ResourceManager.LogicalMessage, 0, 0, []);
        var counted = other.End;
        other.Commit(10);
        var comparer = new WalComparer(one.Start);
        WalReaderExtensions.Feed(comparer.One, one.Bytes);
        WalReaderExtensions.Feed(comparer.Other, other.Bytes);
        comparer.Advance();

        Assert.False(comparer.CountOther());

        Assert.Equal((counted, 0), (comparer.OtherSinceFork!.To, comparer.OtherSinceFork.Counts.Commits));
    }

    static WalBuilder WithBaseline()
    {
        var text = new WalBuilder(Start);
        text.Running(10);
        return text;
    }
}
