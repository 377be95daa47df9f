using Primacy.Analysis.Choice;
using Primacy.Analysis.Detectors;
using Primacy.Incidents;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Analysis;

/// <summary>An example of each case of the table. a is the primary of b and c, until b is promoted.</summary>
public sealed class PrimaryChoiceTests
{
    const string Healthy = "a primary tl=1 lsn=0/5000; b standby of=a; c standby of=a";
    const string Old = "a primary tl=1 lsn=0/5200";
    const string New = "b primary tl=2 lsn=0/5100 recovered=0/5000 streamed";
    const string Split = $"{Old}; {New}";
    const string Fork = "compare a b forked=0/5000";
    const string WorkOnBoth = $"{Fork} a=2/2 b=3/3";
    const string Unreadable = "compare a b hidden";
    const string Quorum = "claim Patroni quorum a=standby b=primary";

    const string Synchronous = "sync-names=ANY+1+(a,b,c)";
    const string Blocked = $"{Old} clients=2 {Synchronous}";
    const string Able = $"{New} {Synchronous}; c standby of=b sync=quorum";
    const string TwoCommits = $"{Fork} a=2/2 b=0/0";

    /// <summary>The primary to keep, and the polls after the healthy one. "+1m" lets time pass.</summary>
    static readonly Dictionary<string, (string? Kept, string[] Polls)> Examples = new()
    {
        ["chosen"] = ("b", [$"{Split}; {WorkOnBoth}", $"{Old} fenced=chosen"]),
        ["remaining"] = (
            "c",
            [
                $"{Split}; {WorkOnBoth}",
                $"{Old} fenced; {New} fenced; c primary tl=3 lsn=0/5100 recovered=0/5000 streamed",
            ]
        ),
        ["fenced-late"] = ("a", [$"{Split}; {Fork} a=2/2 b=0/0", $"{New} fenced; {WorkOnBoth}"]),
        ["clients-moved"] = (
            null,
            [
                $"{Blocked} waiting=2; {Able}; {TwoCommits} commits=1@1s,2@1s",
                $"{Blocked}; {TwoCommits} commits=1@9s,2@9s",
            ]
        ),
        ["held"] = ("a", [$"{Split}; {WorkOnBoth}", "c refused"]),
        ["quorum"] = ("b", [$"{Split}; {WorkOnBoth}; {Quorum}"]),
        ["quorum-awaited"] = (null, [$"{Split}; {WorkOnBoth}; {Quorum} age=1s"]),
        ["role-unknown"] = (null, [$"{Split}; {Fork} a=2/2 b=0/0; claim Patroni quorum a=standby b=crowned"]),
        ["only-managed"] = ("b", [$"{Old}; {New} patroni; {WorkOnBoth}"]),
        ["waits-awaited"] = (null, [$"{Blocked} waiting=1; {Able}; {TwoCommits} commits=1@1s,8@1s"]),
        ["clients-hang"] = (null, [$"{Blocked} waiting=1; {Able}; {TwoCommits} commits=8@9s,1@1s"]),
        ["maybe-acknowledged"] = (null, [$"{Blocked}; {Able}; {TwoCommits} commits=8@9s,9@9s"]),
        ["standbys-awaited"] = (null, [$"{Blocked} waiting=2; {New} {Synchronous}; c refused; {TwoCommits}"]),
        ["acknowledging"] = ("b", [$"{Blocked} waiting=2; {Able}; {TwoCommits}"]),
        ["waits-uncounted"] = (null, [$"{Blocked} waiting=2; {Able}; {Fork} a=2/2@0/5180 b=0/0 refused", "+1m"]),
        ["returned"] = ("b", ["a refused", "+10s", New, "+10s", $"{Old} started=2h; {Fork} a=2/2@0/5200@1m..2m b=3/3"]),
        ["comparison-awaited"] = (null, [Split]),
        ["left-behind"] = (
            "b",
            [$"{Split} started=1m; c standby of=b; address vip b", "+2s", "+2s", $"{Fork} a=300/300 b=1/1"]
        ),
        ["possible-drill"] = (null, [$"{Old} clients=2; {New}; {Fork} a=0/0 b=3/3"]),
        ["idle-with-clients"] = (null, [$"{Old}; {New} clients=2; {Fork} b=0/0"]),
        ["count-behind"] = (null, [$"{Split}; {Fork} a=2/2 b=0/0@0/5080"]),
        ["router-awaited"] = (null, [$"{Split}; {Fork} a=0/0 b=0/0; claim pgpool closed"]),
        ["nothing-lost"] = ("a", [$"{Split}; {Fork} a=2/2 b=0/0"]),
        ["outdated"] = (null, [$"{Split}; c refused; {Fork} a=300/300 b=1/1"]),
        ["majority-outweighed"] = (null, [$"{Split}; {Fork} a=1/1 b=300/300"]),
        ["majority-unused"] = (null, [$"{Old}; {New} clients=2; {Unreadable}"]),
        ["majority-bypassed"] = (null, [$"{Split} started=1m; {WorkOnBoth}", "address vip b", "+2s", "+2s"]),
        ["majority"] = ("a", [$"{Split}; {WorkOnBoth}"]),
        ["votes-awaited"] = (null, [$"{Split}; c standby tl=1 lsn=0/5000 conninfo; {WorkOnBoth}"]),
        ["undecided"] = (null, [$"{Split}; c refused; {WorkOnBoth}"]),
    };

    public static TheoryData<string> Labels => [.. Cases.Select(one => one.Label)];

    static IEnumerable<ChoiceCase> Cases => PrimaryChoice.Table.SelectMany(group => group);

    [Theory]
    [MemberData(nameof(Labels))]
    public void Case_DecidesItsExample_AndNoPassChangesTheResult(string label)
    {
        var (kept, polls) = Examples[label];

        var (step, choice) = Run(polls);

        Assert.Equal((label, kept), (choice.Case.Label, choice.Kept?.Name));
        Assert.Equal(choice.Recommendation, step.Assessment.Split!.Recommendation);
    }

    [Fact]
    public void Choice_OutlastsAReload_UntilTheWalIsComparedAgain()
    {
        var (step, choice) = Run([$"{Split}; c refused; {Fork} a=2/2 b=0/0", "+2m", $"{New} fenced", "reload"]);

        Assert.Equal("a", choice.Kept?.Name);
        Assert.DoesNotContain(step.Events, one => one.IsNotified);
    }

    [Fact]
    public void Manual_HasTheCasesOfTheTable_InTheirOrder()
    {
        var documented =
            from line in File.ReadLines(RepositoryRoot.Combine("docs", "design", "recommendation.md"))
            where line.StartsWith("| `", StringComparison.Ordinal)
            let cells = line.Split('|', StringSplitOptions.TrimEntries)
            select (cells[1].Trim('`'), Enum.Parse<ChoiceOutcome>(cells[3], ignoreCase: true));

        Assert.Equal(Cases.Select(one => (one.Label, one.Outcome)), documented);
    }

    [Theory]
    [InlineData(null, "address vip timed-out")]
    [InlineData(null, $"{New} started=2m; address vip timed-out")]
    [InlineData("a", "address vip a")]
    public void AddressOnTheSuccessor_LeavesTheChoiceOpen_UntilItHasReturnedToTheMajority(string? kept, string change)
    {
        var (_, choice) = Run([.. Examples["majority-bypassed"].Polls, change, .. Enumerable.Repeat("+2s", 20)]);

        Assert.Equal(kept, choice.Kept?.Name);
    }

    static (ClusterStep Step, PrimaryChoice Choice) Run(string[] polls)
    {
        var cluster = new PollingSequence("a,b,c");
        var (before, step) = (cluster.State, cluster.Look(Healthy.Split("; ")));
        foreach (var poll in polls)
        {
            var isPause = poll.StartsWith('+');
            if (isPause)
                cluster.Now += ScenarioDuration.Parse(poll[1..]);
            (before, step) = (cluster.State, cluster.Look(isPause ? [] : poll.Split("; ")));
        }
        var history = OpenSplit.HistoryOf(before.Incidents, step.View);
        return (step, PrimaryChoice.Of(MultiplePrimaries.Of(step.View)!, history));
    }
}
