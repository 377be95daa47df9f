namespace Primacy;

/// <summary>A time limit for an operation that can also be cancelled.</summary>
internal sealed class Deadline : IDisposable
{
    readonly CancellationTokenSource _timer;
    readonly CancellationTokenSource _linked;

    public Deadline(TimeSpan limit, TimeProvider time, params ReadOnlySpan<CancellationToken> cancellations)
    {
        _timer = new CancellationTokenSource(limit, time);
        _linked = CancellationTokenSource.CreateLinkedTokenSource([_timer.Token, .. cancellations]);
    }

    /// <summary>Cancelled when the time is up or the operation is cancelled.</summary>
    public CancellationToken Token => _linked.Token;

    public bool HasExpired => _timer.IsCancellationRequested;

    /// <summary>Sets a new limit, counted from now, unless the deadline has expired.</summary>
    public void Restart(TimeSpan limit) => _timer.CancelAfter(limit);

    public Task ExpireAsync() => _timer.CancelAsync();

    public void Dispose()
    {
        _linked.Dispose();
        _timer.Dispose();
    }
}
