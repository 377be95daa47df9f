using Primacy.Ledger;
using Xunit;

namespace Primacy.Saving;

/// <summary>The standby b lacks WAL of the primary a. A check is incomplete after a change of an address.</summary>
public sealed class ServerJobsTests
{
    readonly PolledLedger _cluster = new();
    SavingState _state = SavingState.Initial;
    TimeSpan _clock;

    [Fact]
    public void Recording_DuringAnIncompleteCheck_GoesOn()
    {
        Run(isComplete: true);
        Assert.True(IsRecording);

        Run(isComplete: false);

        Assert.True(IsRecording);
    }

    [Fact]
    public void Recording_BeforeTheFirstCompleteCheck_DoesNotBegin()
    {
        Run(isComplete: false);

        Assert.False(IsRecording);
    }

    bool IsRecording =>
        _state.Attempts.Any(one => one is { Key: SavingJob.Record, Value: { IsRunning: true, IsStopping: false } });

    void Run(bool isComplete)
    {
        for (var poll = 0; poll < 4; poll++, _clock += TimeSpan.FromSeconds(0.5))
        {
            _cluster.Poll("a primary tl=1 lsn=0/5900", "b refused", "c standby of=a");
            var facts = new SavingFacts(
                _cluster.View,
                _cluster.Branches,
                _cluster.Ledger,
                new(HasBudget: true, ExportRows: null, IsProtected: true, AllowsCatchUp: false),
                _clock
            );
            _state = SavingStateMachine.Step(_state, facts with { IsComplete = isComplete }).State;
        }
    }
}
