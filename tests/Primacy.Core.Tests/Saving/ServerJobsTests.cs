using Primacy.Ledger;
using Primacy.Repair;
using Primacy.Topology;
using Xunit;

namespace Primacy.Saving;

/// <summary>The standby b lacks WAL of the primary a. A check is incomplete after a change of an address.</summary>
public sealed class ServerJobsTests
{
    readonly PolledLedger _cluster = new();
    SavingState _state = SavingState.Initial;
    TimeSpan _clock;
    string _standby = "b refused";

    [Fact]
    public void Recording_DuringAnIncompleteCheck_GoesOn()
    {
        Run(isComplete: true);
        var recorded = Assert.Single(Recorded);

        Run(isComplete: false);

        Assert.Equal([recorded], Recorded);
    }

    [Fact]
    public void Recording_BeforeTheFirstCompleteCheck_DoesNotBegin()
    {
        Run(isComplete: false);

        Assert.Empty(Recorded);
    }

    /// <summary>The members of another site are missing until its check is complete.</summary>
    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    public void Recording_OfAServerThatTheViewLacks_EndsOnlyAfterACompleteCheck(bool isComplete, int recordings)
    {
        Run(isComplete: true);

        Run(isComplete, members => members.Skip(1));

        Assert.Equal(recordings, Recorded.Count);
    }

    [Fact]
    public void Recording_OfAPrimaryThatAnswersAtAnotherAddress_GoesOn_AndStaysTheOnlyOne()
    {
        Run(isComplete: true);
        var recorded = Assert.Single(Recorded);

        Run(
            isComplete: true,
            members => members.Select(one => one with { Instance = one.Instance with { Port = 6432 } })
        );

        Assert.Equal([recorded], Recorded);
    }

    [Fact]
    public void Recording_AfterALag_GoesOnForFiveMinutes_SoThatTheNextLagCopiesNothingAgain()
    {
        Run(isComplete: true);
        var recorded = Assert.Single(Recorded);
        _standby = "b standby of=a";

        for (var minute = 0; minute < 4; minute++)
        {
            _cluster.Now += TimeSpan.FromMinutes(1);
            Run(isComplete: true);
            Assert.Equal([recorded], Recorded);
            Assert.True(_state.Streams[recorded].Need is { IsReplicated: true, IsRolling: false });
        }
        _cluster.Now += TimeSpan.FromMinutes(1);
        Run(isComplete: true);

        Assert.Empty(Recorded);
    }

    List<RepairTarget> Recorded =>
        [
            .. _state
                .Attempts.Where(one => one.Value is { IsRunning: true, IsStopping: false })
                .Select(one => one.Key)
                .OfType<SavingJob.Record>()
                .Select(job => job.Target),
        ];

    void Run(bool isComplete, Func<IEnumerable<Member>, IEnumerable<Member>>? change = null)
    {
        for (var poll = 0; poll < 4; poll++, _clock += TimeSpan.FromSeconds(0.5))
        {
            _cluster.Poll("a primary tl=1 lsn=0/5900", _standby, "c standby of=a");
            var view = _cluster.View;
            if (change is not null)
                view = new(view.Cluster, view.At, view.System, [.. change(view.Members)], view.Evidence);
            var facts = new SavingFacts(
                view,
                _cluster.Branches,
                _cluster.Ledger,
                new(HasBudget: true, ReadsRows: true, IsProtected: true, AllowsCatchUp: false),
                _clock
            );
            _state = SavingStateMachine.Step(_state, facts with { IsComplete = isComplete }).State;
        }
    }
}
