namespace Primacy.Postgres.Pipelining;

/// <summary>
/// A connection for several queries at once that may be slow; probes have their own. It is opened on demand, kept while
/// idle, and closed when a query exceeds its time limit.
/// </summary>
/// <param name="statementTimeout">The time limit for each statement, which the server enforces.</param>
internal sealed class PipelinedSession(
    ConnectionSettings settings,
    TimeSpan connectTimeout,
    TimeSpan statementTimeout,
    AdmissionControl admission,
    TimeProvider time
) : ReconnectingClient<PipelinedConnection, PipelinedSession.Batch, int>
{
    /// <summary>
    /// The additional time after which the connection is closed if the server has not enforced the timeout.
    /// </summary>
    static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(250);

    bool _hasFailed;

    /// <summary>The monotonic timestamp of the last attempt to connect; 0 if there was none.</summary>
    public long LastConnectAttempt { get; private set; }

    /// <summary>
    /// Sends all queries at once and processes their results one by one. Failures are recorded in the query concerned.
    /// </summary>
    public async Task ExecuteAsync(IEnumerable<PipelinedQuery> queries, CancellationToken cancellation)
    {
        var remaining = queries.Where(query => query.Budget.Remaining > TimeSpan.Zero).ToList();
        while (remaining.Count > 0)
        {
            if (cancellation.IsCancellationRequested)
            {
                remaining.ForEach(query => query.Fail(QueryFailure.Cancelled));
                break;
            }
            var done = await SendAsync(new Batch(remaining, cancellation));
            var retries = remaining.Take(done).Where(query => query.IsRetryRequested).ToArray();
            remaining.RemoveRange(0, done);
            remaining.AddRange(retries);
        }
        Connection?.ReleaseBuffer();
    }

    protected override Task<int> SendOnAsync(PipelinedConnection connection, Batch request) =>
        ExchangeAsync(connection, request, isKept: true);

    /// <summary>A failure to connect is recorded in all queries.</summary>
    protected override async Task<int> ConnectAndSendAsync(Batch request)
    {
        var (queries, cancellation) = request;
        try
        {
            using var permit = await (_hasFailed ? admission.ScrapeRetries : admission.ScrapeLogins).EnterAsync(
                cancellation
            );
            LastConnectAttempt = time.GetTimestamp();
            var session = new SessionParameters(SessionKind.Scraping, connectTimeout, statementTimeout);
            Connection = new(await new ConnectionStartup(settings, session, time).OpenAsync(cancellation));
            _hasFailed = false;
        }
        catch (Exception e)
        {
            _hasFailed = true;
            var failure = cancellation.IsCancellationRequested
                ? QueryFailure.Cancelled
                : QueryFailure.Of(e, connectTimeout);
            queries.ForEach(query => query.Fail(failure));
            return queries.Count;
        }
        return await ExchangeAsync(Connection, request, isKept: false);
    }

    protected override bool MayBeStale(Exception error, Batch request) => error is ServerErrorException or IOException;

    /// <summary>Returns the number of queries that have completed: all, unless the connection was lost.</summary>
    async Task<int> ExchangeAsync(PipelinedConnection connection, Batch batch, bool isKept)
    {
        var (queries, cancellation) = batch;
        using var deadline = new Deadline(Timeout.InfiniteTimeSpan, time, cancellation);
        await using var abort = connection.AbortOn(deadline.Token);
        var sending = connection.SendAsync(queries);
        for (var i = 0; i < queries.Count; i++)
        {
            var query = queries[i];
            var startTimestamp = time.GetTimestamp();
            deadline.Restart(query.Budget.Remaining + Grace);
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
                await AbortAsync(sending);
                if (
                    isKept
                    && i == 0
                    && query.Rows == 0
                    && !deadline.Token.IsCancellationRequested
                    && MayBeStale(e, batch)
                )
                    throw;
                query.Budget.Spend(time.GetElapsedTime(startTimestamp));
                if (cancellation.IsCancellationRequested)
                    query.Fail(QueryFailure.Cancelled with { IsTimeout = true, MayStillRun = true });
                else if (deadline.HasExpired)
                    query.Fail(QueryFailure.TimedOut(query.Budget.Limit));
                else
                    query.Fail(e);
                return i + 1;
            }
            // The timeout struck when the result was already complete, so the next query is not at fault.
            if (deadline.HasExpired)
            {
                await AbortAsync(sending);
                return i + 1;
            }
        }
        await sending;
        return queries.Count;
    }

    async Task AbortAsync(Task sending)
    {
        Connection?.Abort();
        await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await DisconnectAsync();
    }

    internal sealed record Batch(List<PipelinedQuery> Queries, CancellationToken Cancellation);
}
