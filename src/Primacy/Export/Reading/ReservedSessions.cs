using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Postgres;

namespace Primacy.Export.Reading;

/// <summary>
/// Sessions that were opened before a fence closed their databases. They stay usable, so that the rows can be read
/// when nothing changes any more.
/// </summary>
internal sealed class ReservedSessions : IAsyncDisposable
{
    const int DatabasesMax = 20;

    /// <summary>The limit for each later statement, too.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>The fence waits for the logins, and every moment without it loses commits.</summary>
    static readonly TimeSpan LoginTimeout = TimeSpan.FromSeconds(2);

    readonly ConcurrentDictionary<(string Host, int Port, string Database), Reservation> _sessions = new();

    /// <summary>Opens a session in each database, as far as that is possible.</summary>
    public Task ReserveAsync(ConnectionSettings server, IEnumerable<string> databases, TimeProvider time) =>
        Task.WhenAll(databases.Take(DatabasesMax).Select(name => ReserveAsync(server with { Database = name }, time)));

    /// <summary>Returns the process IDs of the sessions on a server.</summary>
    public IEnumerable<int> ProcessesOn(ConnectionSettings server) =>
        _sessions.Where(one => IsOn(one.Key, server)).Select(one => one.Value.Process);

    /// <summary>Waits until the session of a database is free, and takes it; null if none is reserved.</summary>
    public async Task<Loan?> BorrowAsync(ConnectionSettings database, CancellationToken cancellation)
    {
        var key = (database.Host, database.Port, database.Database);
        if (_sessions.GetValueOrDefault(key) is not { } session)
            return null;
        await session.Turn.WaitAsync(cancellation);
        if (await TryQueryAsync(session.Connection, "SELECT"))
            return new Loan(session, session.Connection.AbortOn(cancellation));
        // The server was restarted, and its databases may be open again.
        session.Turn.Release();
        if (_sessions.TryRemove(new(key, session)))
            await session.Connection.DisposeAsync();
        return null;
    }

    /// <summary>Ends the sessions on all servers but those that are still closed.</summary>
    public void ReleaseAllBut(Func<(string Host, int Port), bool> isNeeded, TimeProvider time)
    {
        foreach (var (key, session) in _sessions)
        {
            var isSettled = time.GetElapsedTime(session.OpenedAt) > 4 * Timeout;
            if (isSettled && !isNeeded((key.Host, key.Port)) && _sessions.TryRemove(new(key, session)))
                _ = CloseAsync(session);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var session in _sessions.Values)
            await CloseAsync(session);
    }

    static bool IsOn((string Host, int Port, string Database) key, ConnectionSettings server) =>
        (key.Host, key.Port) == (server.Host, server.Port);

    async Task ReserveAsync(ConnectionSettings database, TimeProvider time)
    {
        var abort = new CancellationTokenSource(LoginTimeout, time);
        PostgresConnection? connection = null;
        try
        {
            connection = await PostgresConnection.OpenAsync(database, Timeout, abort.Token);
            var process = (await connection.QueryRowAsync("SELECT pg_backend_pid()::text"))[0]!;
            abort.CancelAfter(System.Threading.Timeout.InfiniteTimeSpan);
            var key = (database.Host, database.Port, database.Database);
            if (_sessions.TryRemove(key, out var former))
                _ = CloseAsync(former);
            _sessions[key] = new(connection, int.Parse(process, CultureInfo.InvariantCulture), time.GetTimestamp());
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            // The export reports the database that it cannot read.
            if (connection is not null)
                await connection.DisposeAsync();
        }
        finally
        {
            abort.Dispose();
        }
    }

    static async Task CloseAsync(Reservation session)
    {
        await session.Turn.WaitAsync();
        await session.Connection.DisposeAsync();
        session.Turn.Release();
    }

    /// <summary>Returns false if the connection is broken or closed.</summary>
    public static async Task<bool> TryQueryAsync(PostgresConnection connection, string sql)
    {
        try
        {
            await connection.QueryAsync(sql);
            return true;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault) || fault is ObjectDisposedException)
        {
            return false;
        }
    }

    internal sealed record Reservation(PostgresConnection Connection, int Process, long OpenedAt)
    {
        public SemaphoreSlim Turn { get; } = new(1);
    }

    /// <summary>The use of a reserved session. The borrower ends any transaction that it begins.</summary>
    internal sealed class Loan(Reservation session, CancellationTokenRegistration abort) : IAsyncDisposable
    {
        public PostgresConnection Connection => session.Connection;

        public async ValueTask DisposeAsync()
        {
            await abort.DisposeAsync();
            session.Turn.Release();
        }
    }
}
