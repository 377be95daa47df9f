using Primacy.Monitoring;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class ClockStepDetectorTests
{
    [Theory]
    [InlineData(-300_000, -300_000)]
    [InlineData(300_000, 300_000)]
    [InlineData(20, 0)]
    public void Step_IsReportedOnce_WithoutTheElapsedTime(int milliseconds, int expected)
    {
        var clock = new SteppedClock();
        var detector = new ClockStepDetector(clock);
        Assert.Equal(TimeSpan.Zero, detector.TakeStep());

        (clock.Elapsed, clock.Ahead) = (TimeSpan.FromHours(1), TimeSpan.FromMilliseconds(milliseconds));

        Assert.Equal(TimeSpan.FromMilliseconds(expected), detector.TakeStep());
        Assert.Equal(TimeSpan.Zero, detector.TakeStep());
    }

    sealed class SteppedClock : TimeProvider
    {
        public TimeSpan Elapsed { get; set; }

        public TimeSpan Ahead { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Elapsed.Ticks;

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch + Elapsed + Ahead;
    }
}
