using System.Runtime.ExceptionServices;

namespace Primacy.Postgres;

/// <summary>
/// Sends the queries of a connection without waiting for earlier answers, and reads the answers in the same order.
/// Queries that are started together thus take one round trip. Each runs even if an earlier one reports an error.
/// </summary>
/// <remarks>
/// Scrapes know all their queries in advance, and <see cref="Pipelining.PipelinedSession"/> sends those in one write,
/// with a time limit and a retry for each. Both leave the protocol to <see cref="RowReader"/>.
/// </remarks>
internal sealed class QueryQueue(PostgresConnection connection)
{
    readonly Lock _gate = new();
    readonly RowReader _rows = new(connection);
    Task _lastSent = Task.CompletedTask;
    Task _lastRead = Task.CompletedTask;

    /// <summary>The error that has left an answer unread, so that later answers cannot be found.</summary>
    ExceptionDispatchInfo? _interruption;

    /// <summary>Waits for all queries, and throws the error of the first, which may have caused the others.</summary>
    public static async Task WhenAllAsync(params Task[] queries)
    {
        await Task.WhenAll(queries).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var query in queries)
            await query;
    }

    /// <param name="read">Reads the answer to its end. It must not run a query.</param>
    public async Task<T> RunAsync<T>(PreparedQuery query, Func<RowReader, Task<T>> read)
    {
        var turn = new TaskCompletionSource();
        Task sent;
        Task earlier;
        lock (_gate)
        {
            sent = _lastSent = SendAsync(query, _lastSent);
            (earlier, _lastRead) = (_lastRead, turn.Task);
        }
        try
        {
            await earlier;
            await sent;
            return await ReadAsync(query, read);
        }
        finally
        {
            turn.SetResult();
        }
    }

    async Task SendAsync(PreparedQuery query, Task earlier)
    {
        await earlier;
        query.IsSimple |= connection.IsWalSender;
        query.Write(connection.Output);
        await connection.SendAsync();
    }

    async Task<T> ReadAsync<T>(PreparedQuery query, Func<RowReader, Task<T>> read)
    {
        _interruption?.Throw();
        _rows.Expect(query);
        try
        {
            return await read(_rows);
        }
        catch (Exception fault) when (!_rows.IsComplete)
        {
            _interruption = ExceptionDispatchInfo.Capture(fault);
            connection.Abort();
            throw;
        }
    }
}
