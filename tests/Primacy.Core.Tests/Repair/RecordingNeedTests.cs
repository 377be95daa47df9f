using Primacy.Topology;
using Primacy.Wal;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

public sealed class RecordingNeedTests
{
    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void Split_IsRecordedFromTheForkOnBothSides_UntilItEnds(string primary)
    {
        var need = DecideInSplit(new(new(0x5020)), Both, primary);

        Assert.Equal(new(new(0x5000)) { IsSplit = true, IsFork = true }, need);
        Assert.Equal(need, DecideInSplit(need, Both, primary));
        Assert.Null(RecordingNeed.Decide(need, Both.View, new(primary), split: null, wal: null));
    }

    [Fact]
    public void Split_WithoutAFork_IsRecordedAtOnce_FromTheEarliestKnownPosition()
    {
        var twins = new SplitCluster { Members = [Primary("a", 3, 0x5040), Primary("b", 3, 0x5100)], Comparisons = [] };
        var (early, late) = (twins.PolledAt(Noon), twins.PolledAt(Noon.AddSeconds(5)));
        RecordingNeed running = new(new(0x5020));

        Assert.Equal(new(new(0x5040)) { IsSplit = true }, DecideInSplit(null, early, "a"));
        Assert.Equal(running, DecideInSplit(running, early, "a"));
        Assert.Equal(new(new(0x5040)) { IsSplit = true }, DecideInSplit(null, late, "a"));
        Assert.Equal(running with { IsSplit = true }, DecideInSplit(running, late, "a"));
    }

    [Fact]
    public void Split_RecordedFromAnEstimate_GetsItsForkLater() =>
        Assert.Equal(
            new(new(0x5000)) { IsSplit = true, IsFork = true },
            DecideInSplit(new(new(0x5040)) { IsSplit = true }, Both, "a")
        );

    [Fact]
    public void Primary_IsRecordedWhileItsStandbyLacksWal()
    {
        UnreplicatedWal? wal = null;

        Assert.Null(Poll(second: 0, received: 0x5100));
        Assert.Equal(new(new(0x5100)), Poll(second: 1, received: 0x5100));
        Assert.NotNull(Poll(second: 2, received: 0x5200));
        Assert.Null(Poll(second: 6, received: 0x5200));

        RecordingNeed? Poll(int second, ulong received)
        {
            var primary = Primary("b", 4, 0x5200);
            var standby = Change(Standby("c", "b"), state => state with { Lsn = new(received) });
            var view = new SplitCluster { Members = [primary, standby] }
                .PolledAt(Noon.AddSeconds(second))
                .View;
            wal = UnreplicatedWal.Step(wal, view, primary.State!);
            return RecordingNeed.Decide(null, view, primary.Id, split: null, wal);
        }
    }

    [Fact]
    public void Server_IsGoneAfterARestart_OrIfItIsSilentAndHasASuccessor()
    {
        var (server, startedAt) = (new InstanceId("a"), Both.Members[0].State!.StartedAt);

        Assert.False(RecordingNeed.IsGone(Both.View, server, startedAt));
        Assert.True(RecordingNeed.IsGone(Both.View, server, startedAt.AddHours(-1)));
        Assert.False(RecordingNeed.IsGone(Both.With(Silent("a"), Standby("b", "a")).View, server, startedAt));
        Assert.True(RecordingNeed.IsGone(Both.With(Silent("a")).View, server, startedAt));
    }

    static RecordingNeed? DecideInSplit(RecordingNeed? current, SplitCluster cluster, string primary)
    {
        var split = cluster.Incidents.Single(one => one.IsFiringSplit) with { Verdict = cluster.Assessment.Split! };
        return RecordingNeed.Decide(current, cluster.View, new(primary), split, wal: null);
    }
}
