using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Finds out how a server treats new connections, which SQL does not show. Like pg_isready, it starts a connection and
/// ends it at the request for a password.
/// </summary>
internal static class ServerPing
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>The least time between two checks of the process, which may watch thousands of idle servers.</summary>
    static readonly TimeSpan Spacing = TimeSpan.FromMilliseconds(5);

    static readonly SemaphoreSlim s_turn = new(1);

    /// <summary>Checks for a smart shutdown. Probes and scrapes report all other errors.</summary>
    /// <param name="isEncrypted">Whether the server has admitted a session with TLS, or one without.</param>
    public static async Task<bool> IsShuttingDownAsync(ConnectionSettings settings, bool isEncrypted) =>
        await TryAsync(settings, isEncrypted, Timeout, networkTimeout: null)
            is ServerErrorException { SqlState: SqlStates.CannotConnectNow };

    /// <summary>
    /// Returns the failure of a login that every client would have; null if there is none. A name that Primacy cannot
    /// resolve shows nothing about them, and a shutdown is reported as such.
    /// </summary>
    public static async Task<ProbeOutcome.Failed?> FindCommonFailureAsync(
        ConnectionSettings settings,
        bool isEncrypted,
        TimeSpan timeout
    ) =>
        await TryAsync(settings, isEncrypted, timeout, networkTimeout: timeout) is { } error
        && error is not OperationCanceledException
        && !LoginErrors.IsAboutOwnLogin(error)
        && ProbeFailureClassifier.Classify(error, "")
            is { Failure: not (ProbeFailure.NameNotFound or ProbeFailure.ShuttingDown) } failed
            ? failed
            : null;

    /// <summary>Returns the error; null if the server would admit a session.</summary>
    static async Task<Exception?> TryAsync(
        ConnectionSettings settings,
        bool isEncrypted,
        TimeSpan timeout,
        TimeSpan? networkTimeout
    )
    {
        await s_turn.WaitAsync();
        await Task.Delay(Spacing, TimeProvider.System);
        s_turn.Release();
        using var deadline = new CancellationTokenSource(timeout);
        var isResolved = false;
        try
        {
            // A name server that does not respond says nothing about the database server.
            if (!settings.IsSocket)
                await KnownAddresses.Shared.ResolveAsync(settings.Host, deadline.Token);
            isResolved = true;
            var session = new SessionParameters(SessionKind.Queries, timeout, timeout)
            {
                NetworkTimeout = networkTimeout,
            };
            await new ConnectionStartup(settings, session, TimeProvider.System).PingAsync(isEncrypted, deadline.Token);
            return null;
        }
        catch (Exception fault)
        {
            return isResolved && deadline.IsCancellationRequested ? new TimeoutException() : fault;
        }
    }
}
