using Primacy.Analysis;
using Primacy.Ledger;
using Xunit;

namespace Primacy.Incidents;

/// <summary>Histories that resemble a fault, and the faults that they resemble.</summary>
public sealed class FalseAlertTests
{
    const string Primary = "a primary tl=3 lsn=0/5000";
    const string Promoted = "b primary tl=4 lsn=0/9000 recovered=0/5068 streamed";
    const string History = "lineage b tl=4 from=3@0/5068";
    const string BothWritten = "compare a b forked=0/5068 a=3/3 b=2/2";

    readonly PolledLedger _cluster = new();
    readonly List<IncidentEvent> _sent = [];
    readonly List<ClusterStep> _steps = [];

    public FalseAlertTests() => Pass(5, Primary, "b standby of=a", "c standby of=a");

    string Sent => string.Join(", ", _sent.Select(one => $"{one.Kind} {one.Incident.Code}"));

    [Theory]
    [InlineData("a standby of=b lsn=0/9000 hidden started=9s")]
    [InlineData("a standby lsn=0/9000 archive started=9s")]
    [InlineData("a standby lsn=0/9000 conninfo started=9s")]
    public void FormerPrimary_AdvancesWithoutShowingItsTimeline_HasNotDiverged(string standby)
    {
        Pass(1, "a refused");
        Pass(1, Promoted, History, "c standby of=b");

        Pass(20, standby);

        Assert.All(_steps, step => Assert.Empty(step.View.DivergedMembers));
        Assert.False(Assert.Single(_cluster.Ledger.Losses).IsCertain);
    }

    [Fact]
    public void Standby_AheadBeforeThePromotion_HasDivergedWithoutShowingItsTimeline()
    {
        Pass(2, "a refused", "b standby lsn=0/5068", "c standby lsn=0/6000");

        Pass(2, Promoted, History);

        Assert.Equal(0x6000UL - 0x5068, Assert.Single(_cluster.Ledger.Losses).Bytes);
    }

    [Fact]
    public void Standby_OnTheLosingBranch_IsOneAlert()
    {
        Pass(2, "a refused", "b standby lsn=0/5068", "c standby lsn=0/6000");

        Pass(200, Promoted, History, "a standby of=b started=9s");

        Assert.Equal("Fired StandbyOnLosingBranch", Sent);
    }

    [Theory]
    [InlineData(25, "")]
    [InlineData(31, ", Fired ReplicationBroken")]
    public void Restart_OfAllMembers_GivesTheStandbysTheirTimeToReturn(int seconds, string expected)
    {
        Pass(20, "b refused", "c refused");
        Pass(40, "a refused");

        Pass(seconds, $"{Primary} started=1m");

        Assert.Equal($"Fired NoPrimary, Resolved NoPrimary{expected}", Sent);
    }

    [Fact]
    public void Time_InWhichAFindingIsUndetermined_DoesNotCountTowardItsAlert()
    {
        Pass(5, "b refused");
        Pass(60, "a timed-out", "c timed-out");

        Pass(20, Primary, "c standby of=a");

        Assert.DoesNotContain("ReplicationBroken", Sent, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0/5000", 1, "a refused", true)]
    [InlineData("0/5000", 1, "a standby lsn=0/5068 started=9s", true)]
    [InlineData("0/5000", 24, "a shutting-down", true)]
    [InlineData("0/5000", 24, "a refused", false)]
    [InlineData("0/5000", 24, "a standby lsn=0/5068 started=9s", false)]
    [InlineData("0/5068", 1, "a refused", false)]
    [InlineData("0/6000", 1, "a refused", false)]
    public void Promotion_IsASwitchover_UnlessTheFormerPrimaryHasCrashed(
        string last,
        int downSeconds,
        string former,
        bool isSwitchover
    )
    {
        Pass(1, $"a primary tl=3 lsn={last}");
        Pass(downSeconds, "a refused", "b standby lsn=0/5068", "c standby lsn=0/5068");

        Pass(1, Promoted, former);

        Assert.Equal(isSwitchover, _steps[^1].Assessment.Headline.Code is VerdictCode.SwitchoverInProgress);
    }

    [Fact]
    public void Partition_WhoseStandbyJoinsTheNewPrimary_NeverAsksForAChoice()
    {
        Split();
        Pass(20, "c standby of=b");

        Assert.Equal([NextAction.None, NextAction.Plan], Actions());
    }

    [Fact]
    public void Partition_WhoseStandbyJoinsNoPrimary_AsksForAChoiceAfter15Seconds()
    {
        Split();
        Assert.Equal([NextAction.None], Actions());

        Pass(6);

        Assert.Equal([NextAction.None, NextAction.Choose], Actions());
    }

    void Split() =>
        Pass(
            10,
            "a primary tl=3 lsn=0/6000 clients=2",
            $"{Promoted} clients=2",
            "c standby lsn=0/5068 conninfo",
            "lineage a",
            History,
            BothWritten
        );

    NextAction[] Actions() =>
        [
            .. _steps
                .SelectMany(step => step.State.Incidents.Where(one => one.IsFiringSplit))
                .Select(split => IncidentStatus.Of(split).Action)
                .Distinct(),
        ];

    /// <summary>Changes the cluster, and polls it for a time.</summary>
    void Pass(double seconds, params string[] changes)
    {
        for (var end = _cluster.Now.AddSeconds(seconds); _cluster.Now < end; changes = [])
        {
            _steps.Add(_cluster.Poll(changes));
            _sent.AddRange(_steps[^1].Events.Where(one => one.IsNotified));
        }
    }
}
