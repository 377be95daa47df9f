using Primacy.Ledger;
using Primacy.Losses;
using Xunit;

namespace Primacy.Saving;

public sealed class RecordingPolicyTests
{
    /// <summary>After kill -9, a recording states the end that it had when it began.</summary>
    [Theory]
    [InlineData(false, 0x5000, "Survey")]
    [InlineData(true, 0x5000, "MarkSpare")]
    [InlineData(true, 0x5800, "")]
    public void Recording_WhileTheStandbyIsDown_IsSpareOnlyByItsSurveyedEnd(bool isSurveyed, ulong end, string step)
    {
        var cluster = new PolledLedger();
        cluster.Poll("a primary tl=1 lsn=0/5400", "b standby of=a", "c standby of=a");
        cluster.Poll("a primary tl=1 lsn=0/5900", "b refused", "c refused");
        var view = cluster.View;
        var facts = new SavingFacts(view, cluster.Branches, cluster.Ledger, new(true, true, true, false), default);
        var wal = new SavedCopy(CopyKind.Wal, new("a"), "wal", default)
        {
            System = view.System,
            To = new(end),
            LastCommit = isSurveyed ? new(end) : null,
        };
        var state = isSurveyed ? RecordingState.Surveyed : RecordingState.Ended;
        var recording = new StoredRecording(wal, state, view.Primaries[0].State!.StartedAt) { IsPrecaution = true };

        var policy = new RecordingPolicy(SavingStateMachine.Step(SavingState.Initial, facts).State, facts);

        Assert.Equal(step, $"{policy.Decide(recording)}");
    }
}
