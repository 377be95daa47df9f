using Xunit;

namespace Primacy.Merge.Pairing;

/// <summary>See <see cref="Proposals.ShopRows"/> for the notation.</summary>
public sealed class PairDescriptionTests
{
    const string Ada = "member,1,ada@shop,Ada";
    const string Again = "member,50,ada@shop,Ada";
    const string Eve = "member,7,eve@shop,Eve";
    const string Forty = "This text has exactly forty characters..";

    [Theory]
    [InlineData(
        $"{Ada},same-secret,25",
        $"{Again},same-secret,25",
        "email=ada@shop, name=Ada, credit=25 (id 1, now 50)"
    )]
    [InlineData($"member,1,{Forty},Ada", $"member,50,{Forty},Ada", $"email={Forty}, name=Ada (id 1, now 50)")]
    [InlineData($"member,1,{Forty}!,Ada", $"member,50,{Forty}!,Ada", $"name=Ada, email={Forty}... (id 1, now 50)")]
    [InlineData(
        $"{Ada}; note,2,1,Hello; note,3,1,Bye; task,4,new,Greet",
        $"{Again}; note,8,50,Hello; note,9,50,Bye",
        "email=ada@shop, name=Ada (id 1, now 50); note: text=Hello, member=1 (1 of 2 rows); writes to task"
    )]
    public void Content_BeginsWithShortRareWords_AndHasNoSecret(string lost, string primary, string content) =>
        Assert.Equal($"member: {content}", PairDescription.DescribeContent(Find(lost, primary)));

    [Theory]
    [InlineData($"{Ada},first-secret", $"{Again},other-secret", "member.password")]
    [InlineData("member,1,ada@shop,-", Again, "member.name: 'NULL' lost, 'Ada' now")]
    [InlineData("vote,1,7,open", "vote,9,7,-", "vote.choice: 'open' lost, 'NULL' now")]
    [InlineData(
        $"vote,1,7,{Forty} yes",
        $"vote,9,7,{Forty} no",
        "vote.choice: '...y characters.. yes' lost, '...y characters.. no' now"
    )]
    [InlineData(
        $"{Ada},first-secret; task,3,,Greet",
        $"{Again},other-secret",
        "not on the primary: task: id=3, text=Greet | member.password"
    )]
    [InlineData(
        $"{Ada}; note,2,1,Hello; note,3,1,Bye; vote,4,1,open; vote,5,7,open",
        $"{Again}; note,8,50,Hello; note,9,50,Bye; vote,10,50,shut; vote,11,7,shut",
        "vote.choice: 'open' lost, 'shut' now (1 of 2 rows)"
    )]
    [InlineData(
        $"{Ada},-,25; note,2,1,Hello; task,3,new,Greet",
        $"{Again},-,25; note,8,50,Hello; note,9,50,Bye; task,12,new,Greet",
        "only on the primary: note: id=9, member=50, text=Bye"
    )]
    public void Differences_AreListedOnceForEachColumn_TheGravestFirst(string lost, string primary, string text) =>
        Assert.Equal(text, string.Join(" | ", PairDescription.ListDifferences(Find(lost, primary))));

    [Theory]
    [InlineData("@0,@1", "@700,@600", 600)]
    [InlineData("@0,@86400", "@700,@87100", 700)]
    [InlineData("@-900", "@700", null)]
    public void Repetition_IsDatedByTheEarliestTimeOfWriting(string lost, string again, int? seconds)
    {
        var pair = Find($"{Ada},-,0,{lost}", $"{Again},-,0,{again}");

        var delay = PairDescription.FindTimeOfRepetition(pair) - pair.Work[0].Committed;

        Assert.Equal(seconds, (int?)delay?.TotalSeconds);
    }

    [Fact]
    public void LaterChanges_AreTheLastOfEachKind()
    {
        var pair = Find(
            $"{Ada}; note,2,1,Hello | {Ada} > {Ada}line | {Ada}line > {Ada}m | {Ada}m,a > {Ada}m,b | note,2,1,Hello > gone",
            $"{Again}; note,8,50,Hello"
        );

        Assert.Equal(
            ["update member: name=Adam", "update member: password", "delete from note"],
            PairDescription.ListLaterChanges(pair)
        );
    }

    [Fact]
    public void Rows_AreListedWithTheirTwinsAndChanges()
    {
        var pair = Find(
            $"{Ada},same-secret; task,3,new,Greet; {Eve} > {Eve}lyn; note,4,7,Invite > gone",
            $"{Again},same-secret; {Eve}lyn"
        );

        Assert.Equal(
            [
                "lost:  member: id=1, email=ada@shop, name=Ada",
                "again: member: id=50, email=ada@shop, name=Ada",
                "lost:  task: id=3, queue=new, text=Greet",
                "again: not found",
                "lost update: member: id=7, email=eve@shop, name=Evelyn",
                "lost deletion: note: id=4, member=7, text=Invite",
            ],
            PairDescription.ListRows(pair)
        );
    }

    [Theory]
    [InlineData($"note,2,1,Hello; {Ada}", $"note,8,50,Hello; {Again}", "member")]
    [InlineData("member,1,-,-,-,25; note,2,1,Hello", "member,50,-,-,-,25; note,8,50,Hello", "note")]
    public void Pair_BelongsToTheTableOfItsRarestContent_AndToTheParent(string lost, string primary, string table) =>
        Assert.Equal(table, Find(lost, primary).MainTable.Name);

    static WorkPair Find(string lost, string primary) => Assert.Single(PairDifferenceTests.Search(lost, primary));
}
