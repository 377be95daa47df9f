using Primacy.Merge;
using Xunit;

namespace Primacy.Tests.Merge;

public sealed class CommittedMergeTests
{
    const string Case = "\"case\": \"1\", \"fingerprint\": \"2\"";
    const string Refused = $$"""review skip 745 at 20260301030002.500000 '{ {{Case}}, "seen": []}'""";

    static readonly MergeResult Result = new("shop")
    {
        Fork = "0/A0",
        UnusedReviews = [Refused],
        FirstCommit = new(2026, 3, 1, 3, 0, 0, TimeSpan.Zero),
        LastCommit = new(2026, 3, 1, 3, 1, 0, TimeSpan.Zero),
    };

    [Fact]
    public void Decisions_HaveNeitherValuesNorLinesOfOtherLosses()
    {
        var options = new MergeOptions
        {
            Decisions = $$"""
                # ann@example.com
                SAME 740 741 AT 20260301030001.500000 '{"twins": ["ann@example.com # 1"]}'
                same 742 at 20260301030002.500000 '{"twins": [4711]}'
                review loser 743 at 20260301030002.500000 '{ {{Case}}, "seen": [["users", {"name": "O''Neil"}]]}'
                review answer 744 at 20260301030002.500000 '{ {{Case}}, "line": "plain notes.ref", "seen": ["pin"]}'
                same 600 at 20260201030002.500000 '{"twins": [4712]}'
                loser orders.status at 0/a0 # was 'paid'
                kept orders.status at 0/10
                reference notes.owner users.id when kind = 'secret' after secret
                """,
            KeptLines = [Refused, "plain items.quantity"],
            Answers = ["add 'the stock.amount'"],
            Proposals = ["wait 750 at 20260301030003.500000 '{\"twins\": [\"bob@example.com\"]}'"],
            Skips = new([760], Replaces: false),
        };

        Assert.Equal(
            [
                "same for 3 transactions: 740 741 742",
                "loser (from the report) for 1 transaction: 743",
                "skip for 1 transaction: 760",
                "wait (proposed) for 1 transaction: 750",
                "plain notes.ref (from the report)",
                "loser orders.status",
                "reference notes.owner users.id for some rows",
                "plain items.quantity",
                "add 'the stock.amount'",
            ],
            CommittedMerge.Of("db2", "postgres", options, Result).Decisions
        );
    }

    [Fact]
    public void Decisions_TensOfThousands_AreCountedAndStaySmall()
    {
        var lines = Enumerable.Range(1, 20_000).Select(id => $"same {id} at 20260301030002.500000\nadd t.c{id}");

        var merge = CommittedMerge.Of("db2", "postgres", new() { Decisions = string.Join('\n', lines) }, Result);

        Assert.Matches("^same for 20000 transactions: 1 2 .* 1000 and 19000 more$", merge.Decisions[0]);
        Assert.Equal("and 19800 more", merge.Decisions[^1]);
        Assert.InRange(merge.Decisions.Sum(line => line.Length), 1, 10_000);
    }
}
