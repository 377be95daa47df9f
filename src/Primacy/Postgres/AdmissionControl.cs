namespace Primacy.Postgres;

/// <summary>
/// Limits the work that a service does at a time, so that thousands of servers do not make one another time out.
/// Servers that fail have limits of their own and do not hold up the others.
/// An overload would not end by itself: late answers look like trouble, and trouble causes more work.
/// </summary>
internal sealed class AdmissionControl(TimeProvider time)
{
    /// <summary>The time for which a probe's login counts while the host is silent, which costs nothing.</summary>
    public static readonly TimeSpan HandshakeTime = TimeSpan.FromMilliseconds(500);

    /// <summary>The time for which it counts from the TCP handshake on.</summary>
    public static readonly TimeSpan LoginTime = TimeSpan.FromSeconds(5);

    /// <summary>The first login of each probe.</summary>
    public Limiter FirstLogins { get; } = Limiter.Of(128, time);

    /// <summary>Logins of probes to servers that are slow or have rejected one.</summary>
    public Limiter FailingLogins { get; } = Limiter.Of(32, time);

    /// <summary>
    /// Logins of probes to servers that are absent or have just closed the session. Each may return as a second
    /// primary.
    /// </summary>
    public Limiter UrgentLogins { get; } = Limiter.Of(1024, time);

    /// <summary>Logins of scrapes, including those of ad hoc targets.</summary>
    public Limiter ScrapeLogins { get; } = Limiter.Of(16, time);

    /// <summary>Logins of scrapes to servers whose last one failed.</summary>
    public Limiter ScrapeRetries { get; } = Limiter.Of(8, time);

    /// <summary>Clusters that are checked more often than usual. An outage may affect thousands.</summary>
    public Limiter FastPolling { get; } = Limiter.Of(64, time);

    /// <summary>Routine checks that are ahead of other work in the thread pool.</summary>
    public Limiter RoutineChecks { get; } = Limiter.Of(8, time);

    /// <summary>Timeline histories that are read in advance, as those of all servers are after a start.</summary>
    public Limiter HistoryReads { get; } = Limiter.Of(128, time);
}

/// <summary>Hands out a limited number of permits.</summary>
/// <param name="free">Never disposed of: it has no wait handle, and a permit may outlive the service.</param>
internal sealed class Limiter(SemaphoreSlim free, TimeProvider time)
{
    public int Max { get; } = free.CurrentCount;

    public static Limiter Of(int max, TimeProvider time) => new(new SemaphoreSlim(max), time);

    public async ValueTask<Permit> EnterAsync(CancellationToken cancellation)
    {
        await free.WaitAsync(cancellation);
        return new Permit(free, time);
    }

    public Permit? TryEnter() => free.Wait(0) ? new Permit(free, time) : null;
}

/// <summary>A place in a <see cref="Limiter"/>, until it is disposed of or expires.</summary>
internal sealed class Permit(SemaphoreSlim free, TimeProvider time) : IDisposable
{
    ITimer? _expiry;
    bool _isReleased;

    /// <summary>Frees the place after a time from now, so that the next task starts while this one continues.</summary>
    public void ExpireAfter(TimeSpan lifetime)
    {
        _expiry ??= time.CreateTimer(_ => Release(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _expiry.Change(lifetime, Timeout.InfiniteTimeSpan);
    }

    public void Dispose()
    {
        _expiry?.Dispose();
        Release();
    }

    void Release()
    {
        if (!Interlocked.Exchange(ref _isReleased, true))
            free.Release();
    }
}
