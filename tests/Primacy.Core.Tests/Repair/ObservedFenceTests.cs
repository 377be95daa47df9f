using Primacy.Analysis;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

public sealed class ObservedFenceTests
{
    EquatableArray<ObservedFence> _fences;

    [Fact]
    public void CommitBehindAFence_IsALeak_UntilNoneHasFollowedFor15Seconds()
    {
        Assert.False(Poll(second: 0, commits: 2).IsLeaking);
        Assert.False(Poll(second: 1, commits: 3).IsLeaking);
        Assert.True(Poll(second: 2, commits: 4).IsLeaking);
        Assert.True(Poll(second: 16, commits: 4).IsLeaking);
        Assert.False(Poll(second: 17, commits: 4).IsLeaking);
    }

    [Fact]
    public void Count_IsBehind_UntilItHasReachedTheFenceOnce()
    {
        Assert.True(Poll(second: 0, commits: 1, counted: 0x20).IsCountBehind);
        Assert.True(Poll(second: 1, commits: 1, counted: 0x20).IsCountBehind);
        Assert.False(Poll(second: 2, commits: 2).IsCountBehind);
        Assert.False(Poll(second: 3, commits: 2, written: 0x80).IsCountBehind);
    }

    /// <summary>Returns the fenced side. Its WAL is given in bytes after the fork.</summary>
    SplitSide Poll(int second, int commits, ulong written = 0x40, ulong counted = 0x40)
    {
        var cluster = new SplitCluster { Comparisons = [Forked("a", "b", 0x5000, commits, counted)] }
            .With(Fenced(Primary("a", 3, 0x5000 + written)))
            .PolledAt(Noon.AddSeconds(second));
        _fences = ObservedFence.Update(_fences, cluster.View);
        return ObservedFence
            .Apply(cluster.Assessment, _fences, cluster.View)
            .Split!.Split!.Sides.Single(side => side.IsFenced);
    }
}
