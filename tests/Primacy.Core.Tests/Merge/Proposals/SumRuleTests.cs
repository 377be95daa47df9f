using Xunit;

namespace Primacy.Merge.Proposals;

/// <summary>The suggested sums. See <see cref="ShopRows"/> for the notation.</summary>
public sealed class SumRuleTests
{
    [Theory]
    [InlineData(
        3,
        "100 > {m},125; charge,{n},{k},25",
        "sum member.credit + charge.cents where charge.member = member.id"
    )]
    [InlineData(
        3,
        "100 > {m},75; charge,{n},{k},25",
        "sum member.credit - charge.cents where charge.member = member.id"
    )]
    [InlineData(3, "100 > {m},101; note,{n},{k},Hello", "sum member.credit + 1 where note.member = member.id")]
    [InlineData(3, "100 > {m},99; note,{n},{k},Hello > gone", "sum member.credit + 1 where note.member = member.id")]
    [InlineData(2, "100 > {m},125; charge,{n},{k},25", "")]
    [InlineData(3, "100 > {m},126; charge,{n},{k},25", "")]
    [InlineData(3, "100 > {m},125; charge,{n},99,25", "")]
    [InlineData(3, "0 > {m},25; charge,{n},{k},25", "")]
    [InlineData(3, "100 > {m},101; note,{n},{k},Receipt 101", "")]
    [InlineData(3, "100 > {m},101; note,{n},{k},After 100", "")]
    public void Column_IsProposedOnlyIfEnoughChangesFitItsRule(int count, string change, string line)
    {
        var lost = Repeat(count, $"{{m}},{change}");

        var proposals = new ShopRows().Search(lost, Repeat(count, "{m},7,-,@9")).Sums;

        Assert.Equal(line, string.Join('\n', proposals.SelectMany(one => one.Lines)));
    }

    [Theory]
    [InlineData("100 > {m},125; charge,{n},{k},25", "100 > {m},{n}", 3, true)]
    [InlineData("100 > {m},125; charge,{n},{k},25", "100 > {m},{n}", 4, false)]
    public void Column_NeedsHalfOfItsChanges(string fitting, string other, int others, bool isProposed)
    {
        var lost = $"{Repeat(3, $"{{m}},{fitting}")} | {Repeat(others, $"{{m}},{other}")}";

        Assert.Equal(isProposed, new ShopRows().Search(lost, Repeat(4, "{m},7,-,@9")).Sums is [_]);
    }

    [Fact]
    public void Column_OfRowsThatOnlyOneTransactionHasWritten_NeedsNoProposal() =>
        Assert.Empty(
            new ShopRows().Search(Repeat(3, "{m},100 > {m},125; charge,{n},{k},25"), Repeat(3, "old {m},100")).Sums
        );

    /// <summary>Repeats a transaction for several members. {m} is a row up to its credit, and {k} its key.</summary>
    static string Repeat(int count, string transaction) =>
        string.Join(
            " | ",
            Enumerable
                .Range(11, count)
                .Select(key =>
                    transaction
                        .Replace("{m}", "member,{k},-,-,-", StringComparison.Ordinal)
                        .Replace("{k}", $"{key}", StringComparison.Ordinal)
                        .Replace("{n}", $"{key + 500}", StringComparison.Ordinal)
                )
        );
}
