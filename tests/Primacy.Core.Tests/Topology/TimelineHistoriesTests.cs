using CsCheck;
using Xunit;

namespace Primacy.Topology;

/// <summary>The fork point of two histories is derived from their timeline switches.</summary>
public sealed class TimelineHistoriesTests
{
    [Fact]
    public void Nested_histories_fork_where_the_longer_one_left_the_other()
    {
        var (older, newer) = (
            Of(3, (1, 0x1000), (2, 0x3000)),
            Of(5, (1, 0x1000), (2, 0x3000), (3, 0x5000), (4, 0x6000))
        );
        Assert.Equal(new HistoryFork(new(0x5000), IsNested: true), TimelineHistories.FindFork(older, newer));
    }

    [Fact]
    public void Siblings_fork_at_the_earlier_switch_point() =>
        Assert.Equal(
            new HistoryFork(new(0x5000), IsNested: false),
            TimelineHistories.FindFork(Of(4, (3, 0x5100)), Of(4, (3, 0x5000)))
        );

    [Fact]
    public void Siblings_with_equal_switch_points_fork_there() =>
        Assert.Equal(
            new HistoryFork(new(0x5000), IsNested: false),
            TimelineHistories.FindFork(Of(4, (3, 0x5000)), Of(5, (3, 0x5000)))
        );

    [Fact]
    public void Equal_histories_have_no_known_fork() =>
        Assert.Null(TimelineHistories.FindFork(Of(4, (3, 0x5000)), Of(4, (3, 0x5000))));

    [Fact]
    public void Histories_without_a_common_timeline_have_no_known_fork() =>
        Assert.Null(TimelineHistories.FindFork(Of(1), Of(2)));

    [Fact]
    public void Unreadable_history_has_no_known_fork()
    {
        var hidden = Of(4) with { Switches = null };
        Assert.Null(TimelineHistories.FindFork(hidden, Of(4, (3, 0x5000))));
        Assert.Null(hidden.SwitchPointOf(new(3)));
    }

    [Fact]
    public void Switch_point_of_an_ancestor_is_known()
    {
        var history = Of(4, (2, 0x4000), (3, 0x5000));
        Assert.Equal(new Lsn(0x4000), history.SwitchPointOf(new(2)));
        Assert.Null(history.SwitchPointOf(new(4)));
    }

    [Fact]
    public void Fork_does_not_depend_on_the_order_of_histories() =>
        (from one in Any from other in Any select (one, other)).ForAll(
            (one, other) => Assert.Equal(TimelineHistories.FindFork(one, other), TimelineHistories.FindFork(other, one))
        );

    static readonly Gen<TimelineHistory> Any =
        from first in Gen.UInt[1, 2]
        from ends in Gen.ULong[0x5000, 0x5002].Array[0, 3]
        from last in Gen.UInt[5, 6]
        select Of(last, [.. ends.Order().Select((end, i) => (first + (uint)i, end))]);

    static TimelineHistory Of(uint timeline, params (uint Parent, ulong At)[] switches) =>
        new()
        {
            Instance = new("a"),
            At = default,
            StartedAt = default,
            Timeline = new(timeline),
            Switches = [.. switches.Select(s => new TimelineSwitch(new(s.Parent), new(s.At), ""))],
        };
}
