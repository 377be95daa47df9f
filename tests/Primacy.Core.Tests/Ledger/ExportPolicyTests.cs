using Primacy.Export.RowComparison;
using Primacy.Losses;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>What is saved of a cluster, and when its servers are exported.</summary>
public sealed class ExportPolicyTests
{
    static SavingPolicy Protected => new(HasBudget: true, ReadsRows: true, IsProtected: true, AllowsCatchUp: false);

    static SavedCopy[] Counted => [Side("a", 3), Side("b", 7)];

    [Theory]
    [InlineData(true, true, true, false, "reads saves continuous records")]
    [InlineData(true, true, false, false, "reads saves records")]
    [InlineData(true, false, true, false, "")]
    [InlineData(true, false, false, true, "records")]
    [InlineData(false, true, true, true, "reads")]
    public void SavingPolicy_FollowsFromTheFourSettings(
        bool hasBudget,
        bool rows,
        bool protect,
        bool catchUp,
        string expected
    )
    {
        var policy = new SavingPolicy(hasBudget, rows, protect, catchUp);
        (bool IsOn, string Name)[] parts =
        [
            (policy.ReadsRows, "reads"),
            (policy.SavesRows, "saves"),
            (policy.ExportsContinuously, "continuous"),
            (policy.RecordsUnreplicatedWal, "records"),
        ];

        Assert.Equal(expected, string.Join(' ', parts.Where(one => one.IsOn).Select(one => one.Name)));
    }

    [Fact]
    public void Split_IsExported_UntilOneExportHasAllSides()
    {
        Assert.True(
            ExportPolicy.IsDueInSplit(
                Protected,
                Counted,
                [
                    [Side("a", 3), Side("b", 6)],
                ],
                []
            )
        );
        Assert.False(ExportPolicy.IsDueInSplit(Protected, Counted, [Counted], []));
        Assert.False(ExportPolicy.IsDueInSplit(Protected with { ReadsRows = false }, Counted, [], []));
    }

    [Theory]
    [InlineData("b standby of=a", "a", false)]
    [InlineData("b standby of=a", "b", true)]
    [InlineData("b primary tl=2", "a", true)]
    public void Work_OfTheOnlyPrimary_IsNotExported(string other, string writer, bool isExported)
    {
        var view = new PollingSequence("a,b").Look("a primary", other).View;

        Assert.Equal(isExported, ExportPolicy.MayBeLost([new(writer)], view));
    }

    [Fact]
    public void Work_OfTheOnlyPrimaryThatAnswers_IsExported()
    {
        var cluster = new PollingSequence("a,b");
        cluster.Look("a primary", "b primary tl=2");

        Assert.True(ExportPolicy.MayBeLost([new("a")], cluster.Look("b timed-out").View));
    }

    [Fact]
    public void Split_WithAFencedLoser_IsNotExported_IfThatExportIsCompleteAndCurrent()
    {
        var loser = Side("a", 3);

        Assert.False(IsDue(Counted, loser));
        Assert.True(IsDue(Counted, loser with { Commits = 2 }));
        Assert.True(IsDue(Counted, loser with { From = new(1) }));
        Assert.True(IsDue(Counted, loser with { Gaps = [Gap.Unknown("")] }));
        Assert.True(IsDue([.. Counted, Side("c", 1)], loser));

        static bool IsDue(SavedCopy[] sides, SavedCopy fenced) =>
            ExportPolicy.IsDueInSplit(Protected, sides, [], [fenced]);
    }

    [Theory]
    [InlineData(3, 3, false, false)]
    [InlineData(3, 3, true, true)]
    [InlineData(4, 3, false, true)]
    [InlineData(2, 3, false, true)]
    [InlineData(null, 3, false, true)]
    [InlineData(3, null, false, true)]
    public void FencedServer_IsExportedAgain_UnlessTheFormerExportHasItsCommits(
        int? commits,
        int? exported,
        bool hasFailed,
        bool isDue
    )
    {
        Assert.Equal(isDue, ExportPolicy.IsDueAfterFence(Count(commits), Count(exported), hasFailed));

        static WorkCount? Count(int? number) => number is { } known ? new(known, null) : null;
    }

    [Fact]
    public void FencedServer_HasCommittedAPreparedTransaction_IsExportedAgain() =>
        Assert.True(ExportPolicy.IsDueAfterFence(new(3, DateTimeOffset.UnixEpoch), new(3, null), hasFailed: false));

    [Theory]
    [InlineData("Count", "UnreadDatabase", 0, "streaming")]
    [InlineData("Export", "PartlyReadDatabase", 3, "streaming")]
    [InlineData("Export", "UnreadDatabase", 5, null)]
    [InlineData("Export", "UnloggedTable", 4, null)]
    public void SavedWal_IsDecoded_IfTheQueriesOfAnExportHaveFailed(string kind, string gap, long rows, string? wal)
    {
        var loss = new Loss(new("a"), new("b"), new(3), new(0x5000));
        var streaming = new SavedCopy(CopyKind.Wal, new("a"), "streaming", new(0x5000));
        var earlier = streaming with { Path = "earlier", To = new(0x6000) };
        var decoded = earlier with { Kind = CopyKind.Export, Commits = 2, Applicable = 2 };
        var queried = new SavedCopy(Enum.Parse<CopyKind>(kind), new("a"), "rows", new(0x5000))
        {
            Commits = 5,
            Applicable = rows,
            Gaps = [new(Enum.Parse<GapKind>(gap), "shop", "It failed.")],
        };

        Assert.Equal(wal, ExportPolicy.FindFallback(loss, [streaming, earlier, decoded, queried]));
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void SavedWal_IsTheOnlyCopy_WhileItsExportMayLackRows(bool hasAllRows, bool isOnlyCopy)
    {
        var wal = new SavedCopy(CopyKind.Wal, new("a"), "wal", new(0x5000));
        var export = new LossExport(null, "rows", 5, ["A gap."]) { HasAllRows = hasAllRows };
        var loss = new Loss(new("a"), new("b"), new(3), new(0x5000)).Counted(5, isExact: true) with
        {
            Copies = new() { Exports = [export], Recording = new(null, "wal", null) },
        };

        Assert.Equal(isOnlyCopy, CopyPolicy.IsOnlyCopy([wal], [loss]));
    }

    static SavedCopy Side(string name, long commits) =>
        new(CopyKind.Export, new(name), "", default) { Commits = commits };
}
