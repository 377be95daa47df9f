using Xunit;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

public sealed class FenceLeakTests
{
    FenceLeak _leak = new(Noon.AddSeconds(-1));

    [Fact]
    public void After_CountCatchesUpOrStartsAgain_ReportsOnlyLaterCommits()
    {
        Assert.False(HasLeaked(end: 0x9000, countedTo: 0x6000, commits: 10));
        Assert.False(HasLeaked(end: 0x9000, countedTo: 0x8000, commits: 30));
        Assert.False(HasLeaked(end: 0x9000, countedTo: 0x9000, commits: 40));
        Assert.False(HasLeaked(end: 0x9100, countedTo: 0x6000, commits: 10));
        Assert.False(HasLeaked(end: 0x9100, countedTo: 0x9100, commits: 40));
        Assert.True(HasLeaked(end: 0x9900, countedTo: 0x9200, commits: 41));
        Assert.False(HasLeaked(end: 0x9900, countedTo: 0x9900, commits: 41));
    }

    bool HasLeaked(uint end, uint countedTo, int commits)
    {
        var comparison = Forked("a", "b", 0x5000, 2, 2) with
        {
            OneWrote = new(new(0x5000), new(countedTo), commits, commits, null, null),
        };
        var view = new SplitCluster
        {
            Members = [Primary("a", 3, end), Primary("b", 4, 0x5100)],
            Comparisons = [comparison],
        }.View;
        (_leak, var hasLeaked) = _leak.After(view, view.Members[0]);
        return hasLeaked;
    }
}
