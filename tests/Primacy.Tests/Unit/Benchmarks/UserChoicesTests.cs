using Primacy.Peers.Merges;
using Xunit;

namespace Primacy.Tests.Benchmarks;

public sealed class UserChoicesTests
{
    [Fact]
    public void LaterActionsAndOtherSeeds_MakeOtherChoices()
    {
        var lost = Act(new("1"), Tags('L'));

        Assert.Equal(lost, Act(new("1"), Tags('L')));
        Assert.Empty(lost.Values.Intersect(Act(new("1"), Tags('K')).Values));
        Assert.Empty(lost.Values.Intersect(Act(new("2"), Tags('L')).Values));
    }

    [Fact]
    public void RandomQuarter_IsRepeatedOnTheSameObjects()
    {
        HashSet<string> everRepeated = [];
        foreach (var seed in Enumerable.Range(1, 50))
        {
            var choices = new UserChoices($"{seed}");
            var lost = Act(choices, Tags('L'));

            var repeated = Act(choices, choices.SelectRepeated(Tags('L'), 10));

            Assert.Equal(10, repeated.Count);
            Assert.All(repeated, one => Assert.Equal(lost[one.Key], one.Value));
            everRepeated.UnionWith(repeated.Keys);
        }
        Assert.Equal(40, everRepeated.Count);
    }

    static string[] Tags(char side) => [.. Enumerable.Range(1, 40).Select(number => $"{side}{number}")];

    /// <summary>Each action creates an object with a parent and an amount.</summary>
    static Dictionary<string, (string Parent, int Amount)> Act(UserChoices choices, string[] tags)
    {
        Dictionary<string, (string, int)> created = [];
        foreach (var tag in tags)
        {
            string[] objects = [.. Tags('B'), .. created.Keys];
            choices.Begin(tag);
            created[tag] = (objects[choices.Pick(objects)], choices.Draw(int.MaxValue));
        }
        return created;
    }
}
