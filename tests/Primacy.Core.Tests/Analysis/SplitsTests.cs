using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Analysis;

/// <summary>Details of a split: fork, impact, start time and votes.</summary>
public sealed class SplitsTests
{
    const string Older = "a primary tl=3 lsn=0/5400";
    const string Newer = "b primary tl=4 lsn=0/6000 recovered=0/5000 streamed";

    readonly PollingSequence _cluster = new("a,b,c,d,e");

    [Theory]
    [InlineData(new[] { "compare a b apart=0/5000" }, "0/5000", false)]
    [InlineData(new[] { "lineage b tl=4 from=3@0/5000" }, "0/5000", false)]
    [InlineData(new[] { "compare a b forked=0/5000" }, "0/5000", true)]
    [InlineData(new string[0], "0/5000", false)]
    public void Fork_is_exact_by_WAL_or_if_the_promoted_server_was_a_known_follower(
        string[] evidence,
        string fork,
        bool isExact
    )
    {
        var pair = Assert.Single(Look([Older, Newer, .. evidence]).Divergences);
        Assert.Equal((Lsn.Parse(fork), isExact), (pair.Fork, pair.IsExact));
    }

    [Fact]
    public void Missing_timeline_makes_the_fork_unknown()
    {
        var split = Look("a primary lsn=0/5400", Newer, "compare a b forked=0/5000 a=1/1 b=1/1");
        var pair = Assert.Single(split.Divergences);
        Assert.Equal((null, DivergenceState.Unknown), (pair.Fork, pair.State));
        Assert.Contains(
            "The fork point of a and b is unknown: only their WAL could show it.",
            split.Evidence.Select(e => e.Text)
        );
    }

    [Theory]
    [InlineData("a,b")]
    [InlineData("b,a")]
    public void Equal_positions_are_ordered_by_name(string declared)
    {
        var split = new PollingSequence(declared)
            .Look("a primary tl=3 lsn=0/5000", "b primary tl=3 lsn=0/5000")
            .Assessment.Headline;
        Assert.Equal(new InstanceId("a"), Assert.Single(split.Divergences).Newer);
    }

    [Fact]
    public void Up_to_four_primaries_are_compared_in_pairs_and_more_with_the_newest()
    {
        string[] four = [.. "abcd".Select((name, i) => $"{name} primary tl={3 + i} lsn=0/5000")];
        Assert.Equal(6, Look(four).Divergences.Count);
        Assert.Equal(["e"], Look("e primary tl=7 lsn=0/5000").Divergences.Select(d => d.Newer.Name).Distinct());
        Assert.Equal(4, Look().Divergences.Count);
    }

    /// <summary>Counts that did not start at an exact fork are ignored.</summary>
    [Theory]
    [InlineData(nameof(WalRelation.Forked), 0x5000, true)]
    [InlineData(nameof(WalRelation.Forked), 0x4f00, false)]
    [InlineData(nameof(WalRelation.Apart), 0x5000, false)]
    public void Transaction_count_must_start_at_the_exact_fork(string kinship, ulong from, bool isCounted)
    {
        var step = _cluster.Look(Older, "b primary tl=4 lsn=0/6000");
        var tally = new TransactionCounts(new Lsn(from), Lsn.Parse("0/6000"), 2, 1, null, null);
        var compared = new WalComparison
        {
            One = new("a"),
            Other = new("b"),
            At = _cluster.Now,
            OneStartedAt = ObservationBuilder.Started,
            OtherStartedAt = ObservationBuilder.Started,
            Relation = Enum.Parse<WalRelation>(kinship),
            Fork = Lsn.Parse("0/5000"),
            OneWrote = tally,
            OtherWrote = tally,
        };
        var view = step.View;
        var again = new ClusterView(
            view.Cluster,
            view.At,
            view.System,
            view.Members,
            new() { WalComparisons = [compared] }
        );

        var pair = Assert.Single(Divergences.Between(again, [.. again.Primaries]));

        Assert.Equal(isCounted ? (tally, tally) : (null, null), (pair.OlderWrote, pair.NewerWrote));
    }

    [Theory]
    [InlineData(null, false, false, "an unknown amount of WAL of its own, 2 clients connected")]
    [InlineData(0UL, true, true, "no WAL past the fork, 2 clients connected; no client work so far")]
    [InlineData(0UL, false, false, "an unknown amount of WAL past the fork, 2 clients connected")]
    [InlineData(1024UL, true, false, "1.0 KiB of WAL past the fork, 2 clients connected")]
    [InlineData(1024UL, false, false, "at least 1.0 KiB of WAL past the fork, 2 clients connected")]
    public void Side_description_shows_amount_and_clients(ulong? bytes, bool isExact, bool isNothing, string words) =>
        Assert.Equal(
            words,
            new SplitSide
            {
                Instance = new("a"),
                Lsn = default,
                Bytes = bytes,
                IsExact = isExact,
                Clients = 2,
                NothingLost = isNothing,
            }.Harm
        );

    [Fact]
    public void Side_of_three_starts_at_the_earliest_fork()
    {
        var split = Look(
            "a primary tl=3 lsn=0/5400",
            "b primary tl=4 lsn=0/5600",
            "c primary tl=5 lsn=0/6000",
            "compare a b forked=0/5400 a=0/0@0/5400 b=1/1",
            "compare a c forked=0/5000 a=2/2 c=1/1",
            "compare b c forked=0/5200 b=3/3 c=1/1"
        ).Split!;
        Assert.Equal(
            [("a", "0/5000", false), ("b", "0/5200", false), ("c", "0/5000", false)],
            split.Sides.Select(side => (side.Instance.Name, side.Fork.ToString(), side.NothingLost))
        );
    }

    [Fact]
    public void Summary_of_three_primaries_describes_the_worst_exact_pair()
    {
        var split = Look(
            "a primary tl=3 lsn=0/5400",
            "b primary tl=4 lsn=0/5600",
            "c primary tl=5 lsn=0/6000 recovered=0/5100 streamed",
            "compare a b forked=0/5000 a=2/2 b=3/3"
        );
        Assert.Contains(
            "since the fork at 0/5000 a has 2 client transactions, b 3.",
            split.Summary,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Split_starts_when_a_former_primary_is_restarted()
    {
        _cluster.Look("a primary tl=3 lsn=0/5000", "b timed-out");
        _cluster.Look("a timed-out", "b primary tl=4 lsn=0/6000");
        _cluster.Look();
        Assert.Equal(
            ObservationBuilder.ServerTime(3_601_700),
            Look("a primary tl=3 lsn=0/5400 started=3601700ms").Split!.Since
        );
        // The start time is in the future because of the server's clock, so the first observation counts.
        Assert.Equal(PollingSequence.Noon.AddSeconds(1), Look("a primary tl=3 lsn=0/5400 started=62m").Split!.Since);
    }

    /// <summary>Before both servers were primaries, a quorum may have named the one that has been replaced.</summary>
    [Theory]
    [InlineData("age=0s", nameof(VoteWeight.Quorum))]
    [InlineData("age=1ms", nameof(VoteWeight.Hint))]
    public void Quorum_decides_if_asked_after_the_last_promotion(string age, string weight)
    {
        _cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a");
        var vote = Look(Older, Newer, $"claim Patroni quorum {age} b=primary").Split!.Votes[^1];
        Assert.Equal(Enum.Parse<VoteWeight>(weight), vote.Weight);
    }

    [Theory]
    [InlineData("a=standby b=standby", "names no primary")]
    [InlineData("a=primary b=primary", "names a and b")]
    [InlineData("x=primary", "names x")]
    public void Manager_without_exactly_one_primary_has_no_vote(string claim, string reason)
    {
        var split = Look(Older, Newer, $"claim Patroni quorum {claim}");
        Assert.Equal((null, reason), (split.Split!.Votes[^1].For, split.Split.Votes[^1].Reason));
    }

    [Fact]
    public void Evidence_of_a_vote_names_the_member_but_not_the_manager()
    {
        var split = Look(Older, Newer, "c standby of=a", "claim Patroni b=primary");
        Assert.Contains(new EvidenceItem(new("c"), "c votes for a: it follows a."), split.Evidence);
        Assert.Contains(
            new EvidenceItem(null, "Patroni (patroni.test) votes for b: it names b, without a quorum."),
            split.Evidence
        );
    }

    [Fact]
    public void Three_primaries_are_compared_in_pairs_without_foreign_ones()
    {
        _cluster.Look("a primary tl=3 lsn=0/5000", "b primary tl=3 lsn=0/5100", "d primary tl=3 lsn=0/5000 system=9");
        Assert.Single(_cluster.Look().EvidenceRequests.OfType<EvidenceRequest.CompareWal>());
        Assert.Equal(
            3,
            _cluster.Look("c primary tl=3 lsn=0/5200").EvidenceRequests.OfType<EvidenceRequest.CompareWal>().Count()
        );
    }

    [Theory]
    [InlineData(299_999, 0)]
    [InlineData(300_000, 1)]
    public void Missing_privilege_is_checked_again_after_five_minutes(int milliseconds, int asked)
    {
        _cluster.Look("a primary tl=3 lsn=0/5000");
        var first = _cluster.Look("lineage a hidden");
        Assert.Empty(first.EvidenceRequests);
        _cluster.Now += TimeSpan.FromMilliseconds(milliseconds - 500);
        Assert.Equal(asked, _cluster.Look().EvidenceRequests.Count);
    }

    Verdict Look(params string[] lines) => _cluster.Look(lines).Assessment.Headline;
}
