namespace Primacy.Guarding;

/// <summary>A question that is asked in the background, so that a silent host delays nothing else.</summary>
/// <param name="ask">Asks once, within a time limit.</param>
internal sealed class RepeatedQuestion(Func<CancellationToken, Task> ask, TimeProvider time) : IAsyncDisposable
{
    /// <summary>The least time from one question to the next. It ends before every second reading.</summary>
    static readonly TimeSpan Spacing = 1.5 * GuardState.Interval;

    readonly CancellationTokenSource _stop = new();
    Task _asking = Task.CompletedTask;
    volatile bool _isWanted;

    /// <summary>Asks from now on, or ends after the present question. Rethrows an unexpected error.</summary>
    public void Continue(bool isWanted)
    {
        _isWanted = isWanted;
        if (!_asking.IsCompleted)
            return;
        _asking.GetAwaiter().GetResult();
        if (isWanted)
            _asking = RepeatAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    async Task RepeatAsync()
    {
        do await Task.WhenAll(ask(_stop.Token), Task.Delay(Spacing, time, _stop.Token));
        while (_isWanted);
    }
}
