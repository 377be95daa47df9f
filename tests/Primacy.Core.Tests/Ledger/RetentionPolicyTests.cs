using Primacy.Losses;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The time for which a member keeps its WAL since the last checkpoint.</summary>
public sealed class RetentionPolicyTests
{
    const string Promotion = "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed";

    readonly PollingSequence _cluster = new("a,b");
    Retention? _retention;

    [Theory]
    [InlineData(8, true)]
    [InlineData(25, false)]
    public void Promotion_ThatWaitsForAPerson_FindsTheWalForADay(int hours, bool isKept)
    {
        Assert.False(IsKeptAfter(0, "a primary tl=3 lsn=0/5000", "b standby of=a"));
        Assert.True(IsKeptAfter(0, "a refused", "b standby"));

        IsKeptAfter(60 * hours);

        Assert.Equal(isKept, IsKeptAfter(0, Promotion));
        Assert.False(IsKeptAfter(16));
    }

    [Fact]
    public void MissedProbe_EndsNoSlot()
    {
        IsKeptAfter(0, "a primary tl=3 lsn=0/5000", "b standby of=a");
        IsKeptAfter(0, "a refused", "b standby");

        Assert.True(IsKeptAfter(0, "b timed-out"));
        Assert.True(IsKeptAfter(0, Promotion));
    }

    bool IsKeptAfter(int minutes, params string[] lines)
    {
        _cluster.Now += TimeSpan.FromMinutes(minutes);
        var view = _cluster.Look(lines).View;
        var member = view.Members.Single(one => one.Id == new InstanceId("b"));
        _retention = RetentionPolicy.Step(_retention, view, member, _ => null, () => true);
        return _retention is { IsOver: false };
    }
}
