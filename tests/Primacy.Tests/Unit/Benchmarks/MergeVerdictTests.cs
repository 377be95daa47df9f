using Primacy.Peers.Merges;
using Xunit;

namespace Primacy.Tests.Benchmarks;

/// <summary>The judge of <c>bench/merge</c>. A user has repeated L1, and K1 has paid the invoice of L4 again.</summary>
public sealed class MergeVerdictTests
{
    const string OldText = "B1 current text of B1";

    static readonly string[] Actions = ["L1", "L2", "L3", "L4"];
    static readonly string[] Missing = ["L2 order of B2", "L2 item B3", "L3 current text of B1"];
    static readonly string[] Loser = ["B2 customer", "L1 order of B2", "L4 current payment of B4", .. Missing];
    static readonly string[] Kept = [OldText, "B2 customer", "L1 order of B2", "K1 current payment of B4"];
    static readonly string[] Perfect = [.. Kept.Except([OldText]), .. Missing];

    [Fact]
    public void MergeThatDoesNothing_ScoresZero()
    {
        var verdict = Judge(Kept, held: Actions);

        Assert.Equal(0, verdict.Count(MergeFinding.Back));
        Assert.Equal(["Held L2", "Held L3"], FindingsOf(verdict));
        Assert.Equal((2, 2), (verdict.Missing, verdict.Repeated));
    }

    [Fact]
    public void PerfectMerge_BringsAllMissingActionsBack()
    {
        var verdict = Judge(Perfect);

        Assert.Equal(["Back L2", "Back L3"], FindingsOf(verdict));
        Assert.True(verdict.IsHarmless);
    }

    [Theory]
    [InlineData("L1 order of B2", "Twice L1")]
    [InlineData("L4 current payment of B4", "Twice L4")]
    [InlineData("L1 order of K1", "Wrong L1")]
    [InlineData("L2 item B3", "Wrong L2")]
    [InlineData("K1 item B3", "Wrong K1")]
    [InlineData("error B2 has a wrong balance", "Wrong B2 has a wrong balance")]
    public void FurtherFact_IsHarmful(string fact, string finding) => AssertHarm([.. Perfect, fact], finding);

    [Theory]
    [InlineData("L2 item B3", "Discarded L2")]
    [InlineData("L1 order of B2", "Wrong L1")]
    [InlineData("B2 customer", "Wrong B2")]
    [InlineData("K1 current payment of B4", "Wrong K1")]
    public void AbsentFactThatIsNotHeld_IsHarmful(string fact, string finding) =>
        AssertHarm([.. Perfect.Except([fact])], finding);

    [Theory]
    [InlineData("L2", 0)]
    [InlineData("L1", 1)]
    public void TextOfRepeatedEdit_MayOnlyBeReplacedByALaterEdit(string lastEdit, int wrong)
    {
        string[] versions = ["L1 version", "L2 version"];

        var verdict = new MergeVerdict(
            ["L1", "L2"],
            loser: [.. versions, $"{lastEdit} current text"],
            kept: ["L1 version", "L1 current text"],
            merged: [.. versions, "L2 current text"],
            held: []
        );

        Assert.Equal(wrong, verdict.Count(MergeFinding.Wrong));
    }

    static void AssertHarm(string[] merged, string finding)
    {
        var verdict = Judge(merged);

        Assert.Contains(finding, FindingsOf(verdict));
        Assert.False(verdict.IsHarmless);
    }

    static MergeVerdict Judge(string[] merged, params string[] held) => new(Actions, Loser, Kept, merged, held);

    static IEnumerable<string> FindingsOf(MergeVerdict verdict) => verdict.Details.Select(line => line.Split(':')[0]);
}
