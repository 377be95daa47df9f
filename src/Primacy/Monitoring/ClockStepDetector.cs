namespace Primacy.Monitoring;

/// <summary>Measures steps of the system clock against the monotonic clock. Not thread-safe.</summary>
internal sealed class ClockStepDetector(TimeProvider time)
{
    /// <summary>NTP slews both clocks alike, so a smaller difference is the time between the readings.</summary>
    static readonly TimeSpan StepMin = TimeSpan.FromMilliseconds(100);

    (DateTimeOffset Time, long Timestamp)? _last;

    /// <summary>Returns the step since the last call; zero if there was none.</summary>
    public TimeSpan TakeStep()
    {
        var (timestamp, now) = (time.GetTimestamp(), time.GetUtcNow());
        // A thread that was interrupted between the readings has not measured anything.
        if (time.GetElapsedTime(timestamp) > StepMin / 2)
            return TimeSpan.Zero;
        var step = _last is { } last ? now - last.Time - time.GetElapsedTime(last.Timestamp, timestamp) : TimeSpan.Zero;
        _last = (now, timestamp);
        return step.Duration() < StepMin ? TimeSpan.Zero : step;
    }
}
