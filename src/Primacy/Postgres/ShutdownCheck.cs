namespace Primacy.Postgres;

/// <summary>
/// Finds a smart shutdown, which SQL does not show. Like pg_isready, it starts a connection and ends it at the request
/// for a password.
/// </summary>
internal static class ShutdownCheck
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>The least time between two checks of the process, which may watch thousands of idle servers.</summary>
    static readonly TimeSpan Spacing = TimeSpan.FromMilliseconds(5);

    static readonly SemaphoreSlim s_turn = new(1);

    /// <param name="isEncrypted">Whether the server has admitted a session with TLS, or one without.</param>
    public static async Task<bool> IsShuttingDownAsync(ConnectionSettings settings, bool isEncrypted)
    {
        await s_turn.WaitAsync();
        await Task.Delay(Spacing, TimeProvider.System);
        s_turn.Release();
        using var deadline = new CancellationTokenSource(Timeout);
        try
        {
            var session = new SessionParameters(SessionKind.Queries, Timeout, Timeout);
            await new ConnectionStartup(settings, session, TimeProvider.System).PingAsync(isEncrypted, deadline.Token);
            return false;
        }
        // Probes and scrapes report all other errors.
        catch (Exception fault)
        {
            return fault is ServerErrorException { SqlState: SqlStates.CannotConnectNow };
        }
    }
}
