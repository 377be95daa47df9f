using Primacy.Recovery;
using Primacy.Rows.Merging;
using Xunit;

namespace Primacy.Tests.Recovery;

public sealed class CommittedMergeTests
{
    static readonly MergeResult Result = new("shop")
    {
        Fork = "0/A0",
        FirstCommit = new(2026, 3, 1, 3, 0, 0, TimeSpan.Zero),
        LastCommit = new(2026, 3, 1, 3, 1, 0, TimeSpan.Zero),
    };

    [Fact]
    public void Decisions_HaveNeitherValuesNorLinesOfOtherLosses()
    {
        var options = new MergeOptions
        {
            Decisions = """
                # ann@example.com
                SAME 740 741 AT 2026-03-01T03:00:01.5Z '{"email": "ann@example.com # 1"}'
                same 742 at 2026-03-01T03:00:02Z 4711
                review loser 743 at 2026-03-01T03:00:02Z '{"seen": [["users", {"name": "O''Neil"}]]}'
                review answer 744 at 2026-03-01T03:00:02Z '{"line": "plain notes.ref", "seen": ["secret"]}'
                same 600 at 2026-02-01T03:00:02Z 4712
                loser orders.status at 0/a0 # was 'paid'
                kept orders.status at 0/10
                reference notes.owner users.id when kind = 'secret' after secret
                """,
            Answers = ["add 'the stock.amount'"],
            Proposals = ["wait 750 at 2026-03-01T03:00:03Z 'bob@example.com'"],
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
                "add 'the stock.amount'",
            ],
            CommittedMerge.Of("db2", "postgres", options, Result).Decisions
        );
    }

    [Fact]
    public void Decisions_TensOfThousands_AreCountedAndStaySmall()
    {
        var lines = Enumerable.Range(1, 20_000).Select(id => $"same {id} at 2026-03-01T03:00:02Z 'key'\nadd t.c{id}");

        var merge = CommittedMerge.Of("db2", "postgres", new() { Decisions = string.Join('\n', lines) }, Result);

        Assert.Matches("^same for 20000 transactions: 1 2 .* 1000 and 19000 more$", merge.Decisions[0]);
        Assert.Equal("and 19800 more", merge.Decisions[^1]);
        Assert.InRange(merge.Decisions.Sum(line => line.Length), 1, 10_000);
    }
}
