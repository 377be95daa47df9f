using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy;

/// <summary>A step of Primacy's clock after a failover from a to b.</summary>
public sealed class ClockStepTests
{
    readonly PollingSequence _cluster = new("a,b");

    public ClockStepTests()
    {
        _cluster.Look("a primary tl=3 lsn=0/5400", "b standby of=a");
        _cluster.Look("a refused", "b standby lsn=0/5348 streamed");
        _cluster.Look("b primary tl=4 lsn=0/53A8 recovered=0/5348 streamed");
        _cluster.Look();
    }

    LastKnownState Promoted => _cluster.State.LastKnown.Instances[1];

    [Theory]
    [InlineData(-300, true)]
    [InlineData(-300, false)]
    [InlineData(300, true)]
    public void Step_KeepsTheDistancesOfAllEvents(int seconds, bool isMeasured)
    {
        var before = ListDistances();

        _cluster.StepClock(TimeSpan.FromSeconds(seconds), isMeasured);
        _cluster.Look();

        Assert.Equal(before, ListDistances());
        Assert.True(ForkDetection.IsRoleChangeObserved(Promoted));
        Assert.InRange((_cluster.Now - Promoted.RoleSince).TotalSeconds, 0.5, 1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void RoleChange_RightAfterAStepBack_IsObservedOnlyIfTheStepWasMeasured(bool isMeasured)
    {
        _cluster.StepClock(TimeSpan.FromHours(-1), isMeasured);
        _cluster.Look("b standby tl=4 lsn=0/53A8 started=1s");

        Assert.Equal(isMeasured, ForkDetection.IsRoleChangeObserved(Promoted));
    }

    [Fact]
    public void RoleChange_SeenOnlyInTheSecondPollAfterAnUnmeasuredStepBack_IsNotObserved()
    {
        _cluster.StepClock(TimeSpan.FromHours(-1), isMeasured: false);
        _cluster.Look("b refused");
        _cluster.Look("b standby tl=4 lsn=0/53A8 started=1s");

        Assert.False(ForkDetection.IsRoleChangeObserved(Promoted));
    }

    [Theory]
    [InlineData(-300)]
    [InlineData(300)]
    public void Probe_SentBeforeTheStep_KeepsItsPlaceInTheOrder(int seconds)
    {
        _cluster.StepClock(TimeSpan.FromSeconds(seconds), isMeasured: true);
        _cluster.Look($"b primary tl=4 lsn=0/53A8 recovered=0/5348 streamed age={seconds}s");

        Assert.InRange(Promoted.SeenAt, Promoted.RoleSince, _cluster.Now);
    }

    [Fact]
    public void Shift_MovesEveryTimeOfPrimacy()
    {
        var times = typeof(LastKnownState)
            .GetProperties()
            .Where(one => (Nullable.GetUnderlyingType(one.PropertyType) ?? one.PropertyType) == typeof(DateTimeOffset))
            .ToList();
        var known = Promoted with { };
        times.ForEach(one => one.SetValue(known, PollingSequence.Noon));

        var shifted = known.Shift(TimeSpan.FromHours(1));

        var unmoved = times.Where(one => Equals(one.GetValue(shifted), PollingSequence.Noon));
        Assert.Equal([nameof(LastKnownState.StartedAt)], unmoved.Select(one => one.Name));
    }

    TimeSpan?[] ListDistances()
    {
        var broken = _cluster.State.Incidents.Single(one => one.Code is VerdictCode.ReplicationBroken);
        DateTimeOffset?[] times =
        [
            _cluster.State.LastKnown.Instances[0].SeenAt,
            Promoted.OtherRoleSeenAt,
            broken.Since,
        ];
        return [.. times.Select(time => time - Promoted.RoleSince)];
    }
}
