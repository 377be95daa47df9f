using System.Globalization;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// A connection that is kept between queries and reopened on demand. A server that does not answer costs one timeout
/// and no second connection.
/// </summary>
internal sealed class ReconnectingConnection(ConnectionSettings settings, TimeSpan timeout, TimeProvider time)
    : IAsyncDisposable
{
    PostgresConnection? _connection;

    /// <summary>Runs a statement.</summary>
    /// <exception cref="TimeoutException">The server has not answered in time.</exception>
    public async Task<QueryResult> QueryAsync(string sql, CancellationToken cancellation)
    {
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            if (_connection is { } existing)
            {
                try
                {
                    await using var abort = existing.AbortOn(deadline.Token);
                    return await existing.QueryAsync(sql);
                }
                catch (Exception) when (!deadline.Token.IsCancellationRequested)
                {
                    // The server may have ended the idle connection, which says nothing about its current state.
                    await DisconnectAsync();
                }
            }
            _connection = await PostgresConnection.OpenAsync(settings, timeout, deadline.Token);
            return await _connection.QueryAsync(sql);
        }
        catch (Exception e)
        {
            await DisconnectAsync();
            cancellation.ThrowIfCancellationRequested();
            if (deadline.HasExpired)
                throw new TimeoutException(TimeoutMessage, e);
            throw;
        }
    }

    /// <summary>Classifies an error of <see cref="QueryAsync"/>.</summary>
    public ProbeOutcome.Failed Classify(Exception exception) =>
        ProbeFailureClassifier.Classify(exception, TimeoutMessage);

    public async ValueTask DisposeAsync() => await DisconnectAsync();

    string TimeoutMessage =>
        string.Create(CultureInfo.InvariantCulture, $"no answer within {timeout.TotalSeconds:0.###} s");

    async Task DisconnectAsync()
    {
        if (Interlocked.Exchange(ref _connection, null) is { } connection)
            await connection.DisposeAsync();
    }
}
