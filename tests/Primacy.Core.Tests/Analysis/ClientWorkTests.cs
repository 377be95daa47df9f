using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>A split in which the standby c has not followed the promoted b, and gives a the majority.</summary>
public sealed class ClientWorkTests
{
    readonly PollingSequence _cluster = new("a,b,c");

    [Theory]
    [InlineData(true, 1, 300, null)]
    [InlineData(true, 1, 10, null)]
    [InlineData(true, 40, 81, null)]
    [InlineData(true, 40, 80, "a")]
    [InlineData(true, 1, 9, "a")]
    [InlineData(false, 1, 100, null)]
    [InlineData(false, 1, 99, "a")]
    [InlineData(false, 30, 300, "a")]
    public void Majority_DoesNotOutvoteMostOfTheWork(bool wasAbsent, int onOld, int onNew, string? kept)
    {
        Split(wasAbsent);

        Assert.Equal(kept, Count(onOld, onNew).Favourite?.Name);
    }

    [Fact]
    public void Recommendation_OfAMajority_EndsWhenClientsWorkElsewhere()
    {
        Split(wasAbsent: true);
        Assert.Equal("a", Count(1, 2).Favourite?.Name);

        Assert.Equal(
            new PrimaryRecommendation.Undecidable(
                "2 of 3 members support a, but clients have done most of their work on b",
                Basis: RecommendationBasis.ClientsElsewhere
            ),
            Count(1, 300)
        );
    }

    void Split(bool wasAbsent)
    {
        const string Old = "a primary tl=3 lsn=0/5100";
        _cluster.Look("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a");
        _cluster.Look(wasAbsent ? "a timed-out" : Old);
        _cluster.Look("b primary tl=4 lsn=0/9000 recovered=0/5000 streamed", "lineage b tl=4 from=3@0/5000");
        for (var poll = 0; poll < 20; poll++)
            _cluster.Look();
        _cluster.Look(Old);
    }

    PrimaryRecommendation Count(int onOld, int onNew) =>
        _cluster
            .Look($"compare a b forked=0/5000 a={onOld}/{onOld} b={onNew}/{onNew}")
            .Assessment.Split!.Recommendation!;
}
