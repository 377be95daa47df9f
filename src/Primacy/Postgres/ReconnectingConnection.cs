using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Keeps a connection between requests and opens it on demand. The server may have restarted or ended the idle
/// connection, which says nothing about its current state, so a request that fails on it is repeated once on a new one.
/// </summary>
internal abstract class ReconnectingClient<TConnection, TRequest, TResult> : IAsyncDisposable
    where TConnection : class, IAsyncDisposable
{
    volatile TConnection? _connection;

    public QueryDefects? Defects { get; set; }

    protected TConnection? Connection
    {
        get => _connection;
        set => _connection = value;
    }

    public async Task DisconnectAsync()
    {
        // Cleared first, so that a connection that fails to close is not used again.
        if (Interlocked.Exchange(ref _connection, null) is { } connection)
            await connection.DisposeAsync();
    }

    public virtual async ValueTask DisposeAsync() => await DisconnectAsync();

    protected async Task<TResult> SendAsync(TRequest request)
    {
        if (_connection is { } kept)
        {
            try
            {
                return await SendOnAsync(kept, request);
            }
            catch (Exception e) when (MayBeStale(e, request))
            {
                Defects?.Log(e);
                await DisconnectAsync();
            }
        }
        return await ConnectAndSendAsync(request);
    }

    protected abstract Task<TResult> SendOnAsync(TConnection connection, TRequest request);

    /// <summary>Opens a connection, stores it in <see cref="Connection"/>, and sends a request on it.</summary>
    protected abstract Task<TResult> ConnectAndSendAsync(TRequest request);

    /// <summary>Returns whether a new connection may avoid an error, and there is time left for one.</summary>
    protected abstract bool MayBeStale(Exception error, TRequest request);
}

/// <summary>Runs single queries. A server that does not respond costs one timeout and no second connection.</summary>
internal sealed class ReconnectingConnection(ConnectionSettings settings, TimeSpan timeout, TimeProvider time)
    : ReconnectingClient<PostgresConnection, (string Sql, CancellationToken End), QueryResult>
{
    readonly AbandonedLogins? _abandoned = settings.IsRouter ? new(time) : null;

    /// <summary>The timestamp of the latest login; null if the latest attempt has not succeeded.</summary>
    public long? LoggedInAt { get; private set; }

    /// <exception cref="TimeoutException">The server has not responded in time, or a router still hangs.</exception>
    public async Task<QueryResult> QueryAsync(string sql, CancellationToken cancellation)
    {
        if (_abandoned?.MustWait() is true)
            throw new TimeoutException(TimeoutMessage);
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            var result = await SendAsync((sql, deadline.Token));
            _abandoned?.ForgetAll();
            return result;
        }
        catch (Exception e)
        {
            await DisconnectAsync();
            if (!deadline.HasExpired && e is not TimeoutException)
                _abandoned?.ForgetAll();
            cancellation.ThrowIfCancellationRequested();
            if (deadline.HasExpired)
                throw new TimeoutException(TimeoutMessage, e);
            throw;
        }
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _abandoned?.ForgetAll();
    }

    /// <summary>Classifies an error of <see cref="QueryAsync"/>.</summary>
    public ProbeOutcome.Failed Classify(Exception exception) =>
        ProbeFailureClassifier.Classify(exception, TimeoutMessage);

    protected override async Task<QueryResult> SendOnAsync(
        PostgresConnection connection,
        (string Sql, CancellationToken End) request
    )
    {
        // The next attempt does not wait for a kept session, so that it shows whether logins hang, too.
        connection.Abandoned = null;
        await using var abort = connection.AbortOn(request.End);
        return await connection.QueryAsync(request.Sql);
    }

    protected override async Task<QueryResult> ConnectAndSendAsync((string Sql, CancellationToken End) request)
    {
        LoggedInAt = null;
        Connection = await PostgresConnection.OpenAsync(
            settings,
            SessionKind.Queries,
            timeout,
            time,
            request.End,
            _abandoned
        );
        LoggedInAt = time.GetTimestamp();
        return await Connection.QueryAsync(request.Sql);
    }

    protected override bool MayBeStale(Exception error, (string Sql, CancellationToken End) request) =>
        !request.End.IsCancellationRequested;

    string TimeoutMessage => $"no response within {timeout.TotalSeconds:0.###} s";
}
