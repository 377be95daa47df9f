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

    [Theory]
    [InlineData("a primary tl=1 lsn=0/5900", "b refused", true)]
    [InlineData("a refused", "b standby tl=1 lsn=0/5400", false)]
    [InlineData("a refused", "b primary tl=2 lsn=0/5500", false)]
    [InlineData("a primary tl=1 lsn=0/5900", "b primary tl=2 lsn=0/5500", false)]
    public void Precaution_GivesWay_OnlyWhileItsServerIsTheOnlyPrimary(string a, string b, bool givesWay)
    {
        var cluster = new PolledLedger();
        cluster.Poll("a primary tl=1 lsn=0/5400", "b standby of=a");
        var wal = new SavedCopy(CopyKind.Wal, new("a"), "wal", default) { System = cluster.View.System };
        var recording = new StoredRecording(wal, RecordingState.Ended, cluster.View.Primaries[0].State!.StartedAt)
        {
            IsPrecaution = true,
        };

        cluster.Poll(a, b);

        Assert.Equal(givesWay, recording.CanGiveWay(cluster.View, cluster.Ledger.Losses));
    }
}
