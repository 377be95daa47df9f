using Primacy.Postgres;

namespace Primacy.Monitoring;

/// <summary>
/// Leaves a server whose smart shutdown only waits for Primacy. While other clients remain, they can commit, and
/// Primacy could not connect again to see or to stop that.
/// </summary>
/// <param name="read">Executes a prepared statement and returns its only value.</param>
internal sealed class ShutdownWatch(
    ConnectionSettings settings,
    PostgresConnection connection,
    Func<string, Task<string?>> read,
    ShutdownFlag flag,
    TimeProvider time
)
{
    /// <summary>It ends at the first client, whereas pg_stat_activity builds a row for each.</summary>
    const string HasClientsSql = $"""
        SELECT EXISTS (SELECT FROM pg_stat_get_backend_idset() AS id, pg_stat_get_activity(pg_stat_get_backend_pid(id))
                       WHERE pg_stat_get_backend_dbid(id) <> 0 AND {SessionQueries.IsOtherClient})::text
        """;

    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1.3);

    Task<bool> _isShuttingDown = Task.FromResult(false);
    long _checkedAt = time.GetTimestamp();
    bool _wasAlone;

    /// <summary>Called with each probe. It does not wait for the new connection that finds a shutdown.</summary>
    public async ValueTask CheckAsync()
    {
        if (!_isShuttingDown.IsCompleted)
            return;
        var isShuttingDown = await _isShuttingDown;
        if (!isShuttingDown && time.GetElapsedTime(_checkedAt) < Interval)
            return;
        if (!isShuttingDown && await flag.IsSetAsync() is { } isSet)
        {
            // The next probe acts on it. A fast shutdown has ended this session until then, and is not disturbed.
            (_checkedAt, _isShuttingDown) = (time.GetTimestamp(), Task.FromResult(isSet));
            return;
        }
        var isAlone = await read(HasClientsSql) is not "true";
        // A client that connects for a moment must not postpone the check by a whole interval.
        if (!isAlone && _wasAlone && time.GetElapsedTime(_checkedAt) < 2 * Interval)
            return;
        (_checkedAt, _wasAlone) = (time.GetTimestamp(), isAlone);
        if (!isAlone)
            return;
        if (isShuttingDown)
            ServerSessions.Leave(settings);
        else
            _isShuttingDown = ServerPing.IsShuttingDownAsync(settings, connection.IsEncrypted);
    }
}
