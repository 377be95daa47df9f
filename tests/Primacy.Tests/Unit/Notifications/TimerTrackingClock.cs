using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;

namespace Primacy.Tests.Notifications;

/// <summary>A fake clock that shows its timers, so that a test advances it only when the tested code waits.</summary>
sealed class TimerTrackingClock(DateTimeOffset start) : FakeTimeProvider(start)
{
    readonly ConcurrentDictionary<ITimer, DateTimeOffset> _dueAt = new();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new TrackedTimer(this, base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, period));
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Waits until a timer is due after a time in the given range.</summary>
    public Task WaitForTimerAsync(TimeSpan min, TimeSpan max) =>
        Eventually.Holds(
            () => _dueAt.Values.Select(at => at - GetUtcNow()).Any(left => left >= min && left <= max),
            $"a timer is due in {min} to {max}"
        );

    sealed class TrackedTimer(TimerTrackingClock clock, ITimer timer) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            var dueAt = dueTime == Timeout.InfiniteTimeSpan ? DateTimeOffset.MaxValue : clock.GetUtcNow() + dueTime;
            var isChanged = timer.Change(dueTime, period);
            clock._dueAt[this] = dueAt;
            return isChanged;
        }

        public void Dispose()
        {
            clock._dueAt.TryRemove(this, out _);
            timer.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
