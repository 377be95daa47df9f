using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Xunit;

namespace Primacy.Tests.Evidence;

public sealed class ThrottledBackgroundTaskTests
{
    static readonly TimeSpan Pause = TimeSpan.FromSeconds(5);

    readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task StartIfDue_ResultNotTaken_DoesNotStartAgain()
    {
        var result = new TaskCompletionSource<string?>();
        var started = 0;
        var task = new ThrottledBackgroundTask<string>(_ => default, _time);
        for (var attempt = 0; attempt < 3; attempt++)
        {
            task.StartIfDue(_ =>
            {
                Interlocked.Increment(ref started);
                return result.Task;
            });
            Assert.False(task.TryTakeResult());
        }
        result.SetResult("found");
        await task.Completion;
        Assert.True(task.TryTakeResult());
        Assert.Equal((1, "found"), (started, task.LatestResult));
    }

    [Fact]
    public async Task StartIfDue_WithinPause_DoesNotStart()
    {
        var started = 0;
        var task = new ThrottledBackgroundTask<string>(_ => new(Pause), _time);
        await AttemptAsync();
        _time.Advance(Pause / 2);
        await AttemptAsync();
        Assert.Equal(1, started);
        _time.Advance(Pause);
        await AttemptAsync();
        Assert.Equal(2, started);

        async Task AttemptAsync()
        {
            task.StartIfDue(_ => Task.FromResult<string?>($"{++started}"));
            await task.Completion;
            task.TryTakeResult();
        }
    }

    [Fact]
    public async Task TryTakeResult_LaterAttemptFindsNothing_KeepsResult()
    {
        var task = new ThrottledBackgroundTask<string>(latest => new(latest is null ? Pause : TimeSpan.Zero), _time);
        task.StartIfDue(_ => Task.FromResult<string?>("found"));
        await task.Completion;
        task.TryTakeResult();
        string? earlier = null;
        task.StartIfDue(previous =>
        {
            earlier = previous;
            return Task.FromResult<string?>(null);
        });
        await task.Completion;
        Assert.False(task.TryTakeResult());
        Assert.Equal(("found", "found"), (earlier, task.LatestResult));
    }

    [Theory]
    [InlineData(true, true, 1)]
    [InlineData(false, true, 2)]
    [InlineData(false, false, 1)]
    public async Task EndCycle_NotRequested_SkipsPauseAfterFailure(bool isRequested, bool isFailure, int attempts)
    {
        var started = 0;
        var task = new ThrottledBackgroundTask<string>(_ => new(Pause, isFailure), _time);
        await RunCycleAsync(true);
        await RunCycleAsync(isRequested);
        await RunCycleAsync(true);
        Assert.Equal(attempts, started);

        async Task RunCycleAsync(bool request)
        {
            if (request)
                task.StartIfDue(_ => Task.FromResult<string?>($"{++started}"));
            await task.Completion;
            task.TryTakeResult();
            task.EndCycle();
        }
    }

    [Fact]
    public async Task EndCycle_NotRequestedWhileRunning_SkipsPauseAfterFailure()
    {
        var result = new TaskCompletionSource<string?>();
        var started = 0;
        var task = new ThrottledBackgroundTask<string>(_ => new(Pause, IsAfterFailure: true), _time);
        Start();
        task.EndCycle();
        task.EndCycle();
        result.SetResult(null);
        await task.Completion;
        task.TryTakeResult();
        Start();
        await task.Completion;
        Assert.Equal(2, started);

        void Start() =>
            task.StartIfDue(_ =>
            {
                started++;
                return result.Task;
            });
    }
}
