using Primacy.Losses;
using Xunit;

namespace Primacy.Incidents;

/// <summary>A loss never shrinks, and is only exact or closed with a proof.</summary>
public sealed class LossEvidenceTests
{
    static readonly Loss Unknown = new(new("a"), new("b"), new(3), null);
    static readonly LostTable Orders = new("shop", "public.orders", 7, 0, 0);

    [Fact]
    public void TwoAccounts_InEitherOrder_KeepWhatEachKnows()
    {
        var one = Unknown with { Fork = new(0x5000), Reached = new(0x5200), Holders = [new("a")], Split = "split" };
        var other = Unknown with { Reached = new(0x5100), Holders = [new("c")], Commits = 7, Failure = "No space." };
        var expected = one with { Commits = 7, Failure = "No space." };

        Assert.Equal(expected with { Holders = [new("a"), new("c")] }, one.With(other));
        Assert.Equal(expected with { Holders = [new("c"), new("a")] }, other.With(one));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(7, false)]
    public void AccountThatFindsNothing_ClosesNoCountedLoss(int commits, bool isClosed)
    {
        var combined = (Unknown with { Commits = commits }).With(Unknown with { Outcome = "Nothing was lost." });

        Assert.Equal(isClosed, combined.Outcome is not null);
    }

    [Theory]
    [InlineData(false, 0, true, 7, false)]
    [InlineData(false, 7, false, 7, false)]
    [InlineData(false, 7, true, 7, true)]
    [InlineData(true, 7, false, 7, true)]
    [InlineData(true, 9, false, 9, false)]
    public void CountAfterSeven_IsExactOnlyIfTheLargestWas(
        bool wasExact,
        long count,
        bool isExact,
        long total,
        bool endsExact
    )
    {
        var loss = Unknown.WithCount(7, wasExact, [Orders]).WithCount(count, isExact);

        Assert.Equal(Unknown with { Commits = total, IsExact = endsExact, Tables = [Orders] }, loss);
    }

    [Fact]
    public void ExactCount_IsALowerBoundAgain_AfterTheServerHasReturnedAsAPrimary() =>
        Assert.False(Unknown.WithCount(7, isExact: true).With(Unknown with { Split = "split" }).IsExact);

    [Theory]
    [InlineData(true, true, "")]
    [InlineData(false, true, " More may be on a: rescue its rows before a rewind.")]
    [InlineData(false, false, " Commits that the export lacks cannot be ruled out.")]
    public void Merge_ClosesALossWithItsLastDatabase_AndSaysWhatMayRemain(bool isExact, bool hasCopy, string rest)
    {
        var loss = Unknown.WithCount(7, isExact) with { Holders = hasCopy ? [new("a")] : [] };
        LossMerge shop = new("shop", DateTimeOffset.UnixEpoch, Carried: 4, Held: 0, Exported: 7);

        Assert.Null(loss.WithMerges([shop]).Outcome);
        Assert.Equal(
            $"The merge has brought back 7 transactions of a.{rest}",
            loss.WithMerges([shop, shop with { Database = "billing", Carried = 3 }]).Outcome
        );
    }

    [Theory]
    [InlineData("shop", 7, true)]
    [InlineData("shop billing", 7, false)]
    [InlineData("", 7, false)]
    [InlineData("shop", 9, false)]
    public void Merge_OfFewerCommitsThanCounted_ClosesALossOnlyIfNoOtherDatabaseCanHaveTheRest(
        string databases,
        long laterCount,
        bool isClosed
    )
    {
        var loss = Unknown
            .WithCount(7, isExact: false, [Orders], [.. databases.Split(' ', StringSplitOptions.RemoveEmptyEntries)])
            .WithCount(laterCount, isExact: true);

        var merged = loss.WithMerges([new("shop", DateTimeOffset.UnixEpoch, Carried: 4, Held: 0, laterCount)]);

        Assert.Equal(isClosed, merged.Outcome is not null);
        Assert.Equal(
            databases.Contains("billing", StringComparison.Ordinal),
            LossDescription
                .VerdictOf(merged)
                .Evidence.Any(one => one.Text.Contains("billing", StringComparison.Ordinal))
        );
    }

    [Theory]
    [InlineData(true, false, "")]
    [InlineData(false, true, "Run 'primacy rescue' on the host of a")]
    [InlineData(false, false, "Look for DIR.rescue on a")]
    public void Merge_OfALowerBound_StillHasANextStep(bool isExact, bool hasCopy, string next)
    {
        var loss = Unknown.WithCount(7, isExact) with { Holders = hasCopy ? [new("a")] : [] };

        var merged = loss.WithMerges([new("shop", DateTimeOffset.UnixEpoch, Carried: 7, Held: 0, Exported: 7)]);

        Assert.Equal(next, (LossDescription.StatusOf("orders", merged).Next ?? "").Split(',')[0]);
    }

    [Theory]
    [InlineData("shop", "shop")]
    [InlineData("$(shop)", "DATABASE")]
    public void Rescue_AfterARecording_IsNews_AndItsCommandHasOnlyAPlainName(string database, string shown)
    {
        var recorded = Unknown.WithExport(new(null, "splits", 6, []), [Orders]);

        var rescued = recorded.WithExport(new("host", "rescue", 7, []), [Orders], [database]);

        Assert.NotEqual(recorded.News, rescued.News);
        Assert.Equal(
            $"PGDATABASE={shown} psql -h HOST -U postgres -v dry_run=1 -f {shown}/merge.loser.sql",
            LossDescription.StatusOf("orders", rescued).Command
        );
    }
}
