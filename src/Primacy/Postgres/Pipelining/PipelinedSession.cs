namespace Primacy.Postgres.Pipelining;

/// <summary>
/// A connection for several queries at once that may be slow; probes have their own. It is opened on demand, kept while
/// idle, and closed when a query exceeds its time limit.
/// </summary>
/// <param name="settings">The connection settings, including the database.</param>
/// <param name="connectTimeout">The time limit for connecting.</param>
/// <param name="statementTimeout">The time limit for each statement, which the server enforces.</param>
/// <param name="throttle">Limits the number of concurrent connection attempts.</param>
/// <param name="time">The clock.</param>
internal sealed class PipelinedSession(
    ConnectionSettings settings,
    TimeSpan connectTimeout,
    TimeSpan statementTimeout,
    ConnectionThrottle throttle,
    TimeProvider time
) : IAsyncDisposable
{
    /// <summary>
    /// The additional time after which the connection is closed if the server has not enforced the timeout.
    /// </summary>
    static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(250);

    PipelinedConnection? _connection;
    bool _hasFailed;

    /// <summary>The monotonic timestamp of the last attempt to connect; 0 if there was none.</summary>
    public long LastConnectAttempt { get; private set; }

    /// <summary>
    /// Sends all queries at once and processes their results one by one. Failures are recorded in the query concerned.
    /// </summary>
    public async Task ExecuteAsync(IEnumerable<PipelinedQuery> queries, CancellationToken cancellation)
    {
        var remaining = queries.Where(query => query.Budget.Remaining > TimeSpan.Zero).ToList();
        // After a restart of the server the first query fails on the old connection, which says nothing about the
        // query.
        var mayBeStale = _connection is { };
        while (remaining.Count > 0 && await GetConnectionAsync(remaining, cancellation) is { } connection)
        {
            var done = await ExchangeAsync(connection, remaining, mayBeStale, cancellation);
            mayBeStale = false;
            var retries = remaining.Take(done).Where(query => query.IsRetryRequested).ToArray();
            remaining.RemoveRange(0, done);
            remaining.AddRange(retries);
        }
        _connection?.ReleaseBuffer();
    }

    public async Task DisconnectAsync()
    {
        // Cleared first, so that a connection that fails to close is not used again.
        if (Interlocked.Exchange(ref _connection, null) is { } connection)
            await connection.DisposeAsync();
    }

    public async ValueTask DisposeAsync() => await DisconnectAsync();

    /// <summary>
    /// Returns the open connection; null if connecting failed, which is then recorded in all queries.
    /// </summary>
    async Task<PipelinedConnection?> GetConnectionAsync(List<PipelinedQuery> queries, CancellationToken cancellation)
    {
        if (cancellation.IsCancellationRequested)
        {
            queries.ForEach(query => query.Fail(QueryFailure.Cancelled));
            return null;
        }
        if (_connection is { } existing)
            return existing;
        try
        {
            _connection = await ConnectAsync(cancellation);
            _hasFailed = false;
            return _connection;
        }
        catch (Exception e)
        {
            _hasFailed = true;
            var failure = cancellation.IsCancellationRequested
                ? QueryFailure.Cancelled
                : QueryFailure.Of(e, connectTimeout);
            queries.ForEach(query => query.Fail(failure));
            return null;
        }
    }

    async Task<PipelinedConnection> ConnectAsync(CancellationToken cancellation)
    {
        using var permit = await throttle.EnterAsync(_hasFailed, cancellation);
        LastConnectAttempt = time.GetTimestamp();
        var session = new SessionParameters(SessionKind.Scraping, connectTimeout, statementTimeout);
        return new PipelinedConnection(await new ConnectionStartup(settings, session, time).OpenAsync(cancellation));
    }

    /// <summary>Returns the number of queries that have completed: all, unless the connection was lost.</summary>
    async Task<int> ExchangeAsync(
        PipelinedConnection connection,
        List<PipelinedQuery> queries,
        bool mayBeStale,
        CancellationToken cancellation
    )
    {
        using var queryTimeout = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        await using var onTimeout = connection.AbortOn(queryTimeout.Token);
        await using var onCancellation = connection.AbortOn(cancellation);
        var sending = connection.SendAsync(queries);
        for (var i = 0; i < queries.Count; i++)
        {
            var query = queries[i];
            var startTimestamp = time.GetTimestamp();
            queryTimeout.CancelAfter(query.Budget.Remaining + Grace);
            try
            {
                var failure = await connection.ReceiveAsync(query);
                query.Budget.Spend(time.GetElapsedTime(startTimestamp));
                if (failure is null)
                    query.Complete();
                else if (!query.IsRetryRequested)
                    query.Fail(failure);
            }
            catch (Exception e)
            {
                await DisconnectAsync(sending);
                if (
                    mayBeStale
                    && i == 0
                    && query.Rows == 0
                    && !queryTimeout.IsCancellationRequested
                    && IsConnectionLoss(e, cancellation)
                )
                    return 0;
                query.Budget.Spend(time.GetElapsedTime(startTimestamp));
                query.Fail(
                    cancellation.IsCancellationRequested
                        ? QueryFailure.Cancelled with
                        {
                            IsTimeout = true,
                            MayStillRun = true,
                        }
                    : queryTimeout.IsCancellationRequested ? QueryFailure.TimedOut(query.Budget.Limit)
                    : QueryFailure.Of(e, query.Budget.Limit)
                );
                return i + 1;
            }
            // The timeout struck when the result was already complete, so the next query is not at fault.
            if (queryTimeout.IsCancellationRequested)
            {
                await DisconnectAsync(sending);
                return i + 1;
            }
        }
        await sending;
        return queries.Count;
    }

    /// <summary>True if the connection was lost for a reason unrelated to the query.</summary>
    static bool IsConnectionLoss(Exception failure, CancellationToken cancellation) =>
        !cancellation.IsCancellationRequested && failure is (ServerErrorException or IOException);

    async Task DisconnectAsync(Task sending)
    {
        _connection?.Abort();
        await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await DisconnectAsync();
    }
}

/// <summary>
/// Limits the number of connections that are opened at once, so that an outage of a site does not cause a storm of
/// connection attempts. Servers whose last attempt failed have a limit of their own and do not delay the others.
/// </summary>
internal sealed class ConnectionThrottle : IDisposable
{
    public const int MaxConnecting = 16;

    public const int MaxReconnecting = 8;

    readonly SemaphoreSlim _connecting = new(MaxConnecting);
    readonly SemaphoreSlim _reconnecting = new(MaxReconnecting);

    /// <summary>Waits for permission to connect.</summary>
    /// <param name="isRetry">Whether the last attempt to connect to this server failed.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>A permit to dispose of when the attempt has ended.</returns>
    public async Task<IDisposable> EnterAsync(bool isRetry, CancellationToken cancellation)
    {
        var limit = isRetry ? _reconnecting : _connecting;
        await limit.WaitAsync(cancellation);
        return new Permit(limit);
    }

    public void Dispose()
    {
        _connecting.Dispose();
        _reconnecting.Dispose();
    }

    sealed class Permit(SemaphoreSlim limit) : IDisposable
    {
        public void Dispose() => limit.Release();
    }
}
