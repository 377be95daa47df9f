using Xunit;
using static Primacy.Merge.Proposals.ShopRows;

namespace Primacy.Merge.Proposals;

/// <summary>See <see cref="ShopRows"/> for the notation.</summary>
public sealed class UniqueRuleTests
{
    const string Ada = "member,1,ada@shop,Ada";
    const string Again = "member,50,ada@shop,Ada";
    const string Eve = "member,7,eve@shop,Eve";
    const string Uuid = "6f1c1c52-3d5e-4b53-9d0a-0c6f6a1f2b11";
    const string OtherUuid = "a2b7e0d4-91c8-4f6a-8e35-7d41c9b0e5f3";

    [Theory]
    [InlineData(Ada, Again)]
    [InlineData("member,1,ada42@shop", "member,50,ada42@shop")]
    [InlineData($"{Ada},{Hash},0", $"{Again},{OtherHash},0")]
    [InlineData($"{Ada},-,0,@-2,@86400", $"{Again},-,0,@600,@87002")]
    [InlineData($"{Ada},-,0,-,@86400", $"{Again},-,0,-,@86400")]
    [InlineData($"{Ada}; note,1,1,Welcome", $"{Again}; note,9,50,Welcome")]
    [InlineData($"{Ada}; note,1,-,Welcome", $"{Again}; note,9,-,Welcome")]
    [InlineData("vote,1,7,yes", "vote,9,7,yes")]
    [InlineData($"charge,1,7,0,{Uuid}", $"charge,9,7,0,{Uuid}")]
    [InlineData($"vote,1,7,yes; {Eve} > {Eve},voted", $"vote,9,7,yes; {Eve},voted")]
    [InlineData($"vote,1,7,yes; {Eve},-,0,@-900 > {Eve},-,0,@0", $"vote,9,7,yes; {Eve},-,0,@700")]
    [InlineData("vote,1,7,yes; note,3,7,Please vote > gone", "vote,9,7,yes")]
    public void Work_ThatIsEqualOrExplained_AndSharesANaturalKey_IsSkipped(string lost, string primary) =>
        Assert.Equal([0L], new ShopRows().Search(lost, primary).Unique);

    [Theory]
    // An amount may have been paid twice, however it is stored.
    [InlineData($"{Ada},-,2500", $"{Again},-,2500")]
    [InlineData("member,1,ada@shop,25.00 EUR", "member,50,ada@shop,25.00 EUR")]
    [InlineData("member,1,ada@shop,{\"cents\": 25}", "member,50,ada@shop,{\"cents\": 25}")]
    [InlineData($"vote,1,7,yes; {Eve},-,10 > {Eve},-,20", $"vote,9,7,yes; {Eve},-,20")]
    // A paid year and a trial; a later end without a time that dates the repetition; times before the loss or ahead.
    [InlineData($"{Ada},-,0,@0,@31536000", $"{Again},-,0,@600,@1210200")]
    [InlineData($"{Ada},-,0,@0,@86400", $"{Again},-,0,@600,@87011")]
    [InlineData($"{Ada},-,0,@0,@86400", $"{Again},-,0,@600,@86989")]
    [InlineData($"{Ada},-,0,-,@86400", $"{Again},-,0,-,@87000")]
    [InlineData($"{Ada},-,0,@0", $"{Again},-,0,@-11")]
    [InlineData($"{Ada},-,0,@0", $"{Again},-,0,@3611")]
    [InlineData($"{Ada},-,0,@0", $"{Again},-,0,-")]
    // A random value may be the ID of a second payment.
    [InlineData($"{Ada}; charge,1,1,0,{Uuid}", $"{Again}; charge,9,50,0,{OtherUuid}")]
    [InlineData($"{Ada},{Uuid}", $"{Again},{OtherUuid}")]
    [InlineData($"{Ada},{Hash}", $"{Again},{OtherUuid}")]
    // The key is counted, or there is none.
    [InlineData("member,1,INV-0041,Ada", "member,50,INV-0041,Ada")]
    [InlineData("note,1,7,Welcome", "note,9,7,Welcome")]
    [InlineData("member,1,-,Ada", "member,50,-,Ada")]
    // Only one of the rows has a parent.
    [InlineData($"{Ada}; note,1,-,Welcome", $"{Again}; note,9,7,Welcome")]
    // The lost work has more than the primary.
    [InlineData($"vote,1,7,yes; {Eve} > {Eve},voted", "vote,9,7,yes")]
    [InlineData($"{Ada}; note,1,1,Welcome", Again)]
    [InlineData($"{Ada} | {Ada} > {Ada},-,0,-,@5", Again)]
    [InlineData($"vote,1,7,yes; {Eve} > {Eve},voted", $"vote,9,7,yes; {Eve},left")]
    [InlineData($"vote,1,7,yes; {Eve} > {Eve},voted", $"vote,9,7,yes; old {Eve}")]
    [InlineData($"vote,1,7,yes; {Eve},-,10 > {Eve},voted,20", $"vote,9,7,yes; {Eve},voted,20")]
    [InlineData($"{Ada}; note,1,1,Welcome | note,1,1,Welcome > note,1,1,Read", $"{Again}; note,9,50,Welcome")]
    public void Pair_WithAnAmountOrAnUnexplainedValue_IsNotSkipped(string lost, string primary) =>
        Assert.Empty(new ShopRows().Search(lost, primary).Unique);

    [Fact]
    public void Pair_ThatChangesAnAddedColumn_IsNotSkipped()
    {
        var evidence = new ShopRows()
            .Add("member.credit")
            .Search($"vote,1,7,yes; {Eve},-,10 > {Eve},-,35", $"vote,9,7,yes; {Eve},-,110");

        Assert.Single(evidence.Pairs);
        Assert.Empty(evidence.Unique);
    }

    [Theory]
    [InlineData("0", new[] { 0L, 1 })]
    [InlineData("9", new long[0])]
    public void Child_IsSkippedOnlyWithItsParent(string credit, long[] skipped)
    {
        var evidence = new ShopRows().Search($"{Ada},-,{credit} | vote,1,1,yes", $"{Again},-,{credit} | vote,9,50,yes");

        Assert.Equal(2, evidence.Pairs.Count);
        Assert.Equal(skipped, evidence.Unique.Order());
    }

    [Theory]
    [InlineData("@87000", true)]
    [InlineData("@1210200", false)]
    public void AnswerRepeated_CoversAnAmount_ButNoOtherPeriod(string until, bool isDecided)
    {
        var evidence = new ShopRows().Search($"{Ada},-,9,@0,@86400", $"{Again},-,9,@600,{until}");

        Assert.Equal(isDecided, Assert.Single(evidence.Pairs).IsDecided(evidence.At));
    }
}
