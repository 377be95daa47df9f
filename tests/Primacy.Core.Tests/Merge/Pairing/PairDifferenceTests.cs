using Primacy.Merge.Proposals;
using Xunit;

namespace Primacy.Merge.Pairing;

/// <summary>
/// The differences that a pair may have, and the rows that other lost work needs. See <see cref="ShopRows"/> for the
/// notation.
/// </summary>
public sealed class PairDifferenceTests
{
    const string None = "no pair";
    const string Ada = "member,1,ada@shop,Ada";
    const string Again = "member,50,ada@shop,Ada";
    const string Eve = "member,7,eve@shop,Eve";
    const string Post = "post,1,Opening hours,We open at nine";
    const string Repost = "post,9,Opening hours,We open at nine";
    const string Uuid = "6f1c1c52-3d5e-4b53-9d0a-0c6f6a1f2b11";
    const string OtherUuid = "a2b7e0d4-91c8-4f6a-8e35-7d41c9b0e5f3";
    const string Letters = "a b c d e f g h i j k l m n o p q r";

    [Theory]
    [InlineData(Ada, Again, "")]
    [InlineData($"{Ada},first-secret", $"{Again},other-secret", "password Expected")]
    [InlineData($"{Ada},open", $"{Again},shut", None)]
    [InlineData($"{Ada},-,0,@0", $"{Again},-,0,-", "")]
    [InlineData($"{Ada},-,0,-", $"{Again},-,0,@600", "")]
    [InlineData("vote,1,7,open", "vote,9,7,closed", "choice Expected")]
    [InlineData("member,1,ada@shop,-", Again, "name Explained")]
    [InlineData($"member,1,ada@shop,- | {Eve} > {Eve}lyn", Again, "name Expected")]
    [InlineData($"{Ada},-,5 | {Eve},-,1 > {Eve},-,2", $"{Again},-,8", "credit Explained")]
    [InlineData("member,1,ada@shop,Ada", "member,50,ada@shop,-", None)]
    [InlineData("note,1,7,Ask Ada", "note,9,7,Ask Bob", None)]
    [InlineData("note,1,-,Ask Ada", "note,9,7,Ask Ada", "member Explained")]
    [InlineData($"charge,1,7,5,{Uuid}", $"charge,9,7,5,{OtherUuid}", "")]
    [InlineData("charge,1,7,5,eostyg3c5r", "charge,9,7,5,k2m4xq9zt1", "provider Expected")]
    [InlineData($"note,1,7,Pay {Uuid}", $"note,9,7,Pay {OtherUuid}", "text Expected")]
    [InlineData($"note,1,7,Pay {Uuid}", $"note,9,7,Pay {OtherUuid} | task,3,new,{Uuid}", None)]
    public void Value_ThatDiffers_NeedsAnExplanation(string lost, string primary, string differences) =>
        Assert.Equal(differences, ListDifferences(lost, primary));

    [Theory]
    [InlineData($"{Post},21,22,23,24,25", $"{Repost},21,22,23,24,26", "e Minor")]
    [InlineData($"{Post},21,22,23,25", $"{Repost},21,22,23,26", None)]
    [InlineData($"{Post},21,22,23,24,25,26", $"{Repost},21,22,23,24,27,28", None)]
    [InlineData("post,1,-,-,21,22,23,24,25,26", "post,9,-,-,21,22,23,24,25,27", None)]
    [InlineData($"{Post} | post,2,Old,Text > post,2,Old,Edited", "post,9,Opening hours,Closed", "body Edited")]
    [InlineData($"{Ada} | {Eve} > {Eve}lyn", "member,50,ada@shop,Bob", None)]
    public void Difference_NeedsRareWordsThatOutweighIt(string lost, string primary, string differences) =>
        Assert.Equal(differences, ListDifferences(lost, primary));

    [Theory]
    [InlineData($"{Letters} s open", $"{Letters} s shut", "open", "body Minor")]
    [InlineData($"{Letters} s open", $"{Letters} s shut", "other", None)]
    [InlineData($"{Letters} open", $"{Letters} shut", "open", None)]
    [InlineData($"{Letters} open now", $"{Letters} shut", "open now", "body Minor")]
    [InlineData($"{Letters} open now", $"{Letters} shut", "open", None)]
    [InlineData($"{Letters} open right now", $"{Letters} shut", "open right now", None)]
    public void Document_MayDifferInAFewWordsThatThePrimaryKnows(
        string lost,
        string again,
        string old,
        string result
    ) =>
        Assert.Equal(
            result,
            ListDifferences(
                $"post,1,Hours,{lost},21,22,23,24,25",
                $"post,9,Hours,{again},21,22,23,24,25 | old post,3,Other,{old}"
            )
        );

    [Theory]
    [InlineData($"{Eve} > {Eve}lyn", $"{Eve}lyn", "")]
    [InlineData($"{Eve} > {Eve}lyn", $"{Eve}line", "name Explained")]
    [InlineData($"{Eve},-,10 > {Eve},-,20", $"{Eve},-,35", "credit Expected")]
    [InlineData($"{Eve},-,0,@-900 > {Eve},-,0,@0", $"old {Eve},-,0,@-900", "")]
    [InlineData($"{Eve} > {Eve}lyn", $"old {Eve}", None)]
    [InlineData($"{Eve} > gone", $"old {Eve}", None)]
    [InlineData($"{Eve} > gone", "task,3,new,Other", "")]
    public void Repetition_HasAlsoChangedTheOlderRows(string change, string kept, string differences) =>
        Assert.Equal(differences, ListDifferences($"note,1,7,Ask Ada; {change}", $"note,9,7,Ask Ada; {kept}"));

    [Theory]
    [InlineData($"{Ada}; task,3,new,Greet", Again, "task Explained")]
    [InlineData($"{Ada}; task,3,new,Greet", $"{Again}; task,8,late,Bill", None)]
    [InlineData($"{Ada}; task,3,new,Greet; task,4,new,Bill", Again, None)]
    [InlineData($"{Ada}; task,3,new,Greet 1", $"{Again}; task,8,new,Greet 50", "")]
    [InlineData($"{Ada}; task,3,new,Greet 1", $"{Again}; task,8,new,Greet 51", None)]
    [InlineData($"{Ada} | {Ada} > gone", Again, None)]
    public void Row_WithoutATwin_MayBeGoneButNotReplaced(string lost, string primary, string differences) =>
        Assert.Equal(differences, ListDifferences(lost, primary));

    [Theory]
    [InlineData(Ada, 0, "")]
    [InlineData($"{Ada} | note,2,1,Hello | note,3,1,Again", 2, "id")]
    [InlineData($"{Ada} | note,2,7,Hello", 0, "")]
    [InlineData($"{Ada} | task,2,new,Greet 1", 0, "id")]
    [InlineData($"{Ada} | task,2,new,Write to: ada@shop", 0, "id")]
    [InlineData($"{Ada} | task,1,new,Greet Ada", 0, "")]
    [InlineData($"{Ada} | {Ada} > {Ada}line", 1, "id")]
    public void Twin_IsNamedIfOtherWorkMayNeedIt(string lost, int dependents, string columns)
    {
        var pair = Assert.Single(Search(lost, Again));

        Assert.Equal((dependents, columns), (pair.Dependents, ListNeeded(pair)));
    }

    [Fact]
    public void Twin_IsNamedIfPartOfTheLossIsNotCompared() =>
        Assert.Equal("id", ListNeeded(Assert.Single(new ShopRows().Search(Ada, Again, isWholeLoss: false).Pairs)));

    [Theory]
    [InlineData("note,2,1,Hello", "id", 0)]
    [InlineData($"{Ada},first-secret,0,@0,@5 > {Ada}line,first-secret,0,@0,@5", "id joined until", 1)]
    [InlineData($"{Ada},first-secret,0,@0,@5 > {Ada},first-secret,0,@0,@9", "id joined", 0)]
    [InlineData($"{Ada},first-secret,0,@0,@5 > gone; note,2,1,Bye", "", 0)]
    public void LaterChange_StartsFromTheTimesOfTheTwin_UnlessItMovesThem(string later, string columns, int changes)
    {
        var pairs = Search($"{Ada},first-secret,0,@0,@5 | {later}", $"{Again},other-secret,0,@600,@605");

        Assert.Equal((columns, changes), (string.Concat(pairs.Select(ListNeeded)), pairs.Sum(CountLaterChanges)));

        static int CountLaterChanges(WorkPair pair) => pair.LaterChanges.Count;
    }

    [Theory]
    [InlineData("task,9,new,Bill Ada", "update task: queue=done")]
    [InlineData("task,9,done,Bill Ada", "")]
    public void Row_ThatHasMovedToAnotherPartition_IsPairedWithItsFirstPlace(string primary, string later)
    {
        const string Lost = "task,1,new,Bill Ada | task,1,new,Bill Ada > gone; task,1,done,Bill Ada";

        var first = Search(Lost, primary).Where(pair => pair.Work[0].Id == 0);

        Assert.Equal(later, string.Join("; ", first.SelectMany(PairDescription.ListLaterChanges)));
    }

    internal static IReadOnlyList<WorkPair> Search(string lost, string primary) => new ShopRows(name =>
            name switch
            {
                "password" => ColumnRole.Secret,
                "choice" => ColumnRole.Status,
                _ => ColumnRole.Content,
            }
        ).Search(lost, primary).Pairs;

    static string ListDifferences(string lost, string primary) =>
        Search(lost, primary) is [var pair, ..]
            ? string.Join(
                ", ",
                from finding in pair.Findings
                where finding.Likeness > Likeness.Irrelevant
                select $"{finding.Column?.Name ?? finding.Table.Name} {finding.Likeness}"
            )
            : None;

    static string ListNeeded(WorkPair pair) =>
        string.Join(' ', pair.NeededRows.SelectMany(row => row.Columns).Select(column => column.Name));
}
