namespace Primacy.Postgres;

/// <summary>
/// The sessions of the whole process on one server. A smart shutdown waits for them without notifying them, so they are
/// ended together: by the server's probe when no other client is left, and without a probe as soon as it is noticed.
/// </summary>
internal sealed class ServerSessions
{
    static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1.5);
    static readonly TimeSpan NewProbeAge = TimeSpan.FromSeconds(5);

    /// <summary>Stands for all routers, whose sessions may continue on any server.</summary>
    static readonly (string Host, int Port) Routers = ("", 0);

    static readonly Dictionary<(string Host, int Port), ServerSessions> s_servers = [];

    readonly List<Session> _sessions = [];
    bool _isWatched;

    /// <summary>Adds a session until the result is disposed of.</summary>
    public static IDisposable Add(ConnectionSettings settings, PostgresConnection connection, bool isProbe)
    {
        var session = new Session(settings, connection, isProbe);
        lock (s_servers)
        {
            if (!s_servers.TryGetValue(session.Server, out var server))
                s_servers[session.Server] = server = new();
            server._sessions.Add(session);
            server.StartWatchIfNeeded();
        }
        return session;
    }

    /// <summary>Checks whether a probe has logged in to a server within the last seconds.</summary>
    public static bool HasNewProbe(ConnectionSettings settings)
    {
        lock (s_servers)
            return s_servers.TryGetValue((settings.Host, settings.Port), out var server)
                && server._sessions.Exists(session => session.IsProbe && session.Age < NewProbeAge);
    }

    /// <summary>Ends all sessions on a server, and those on routers, which connect again.</summary>
    public static void Leave(ConnectionSettings settings)
    {
        lock (s_servers)
        {
            foreach (var address in new[] { (settings.Host, settings.Port), Routers })
            {
                if (!s_servers.Remove(address, out var server))
                    continue;
                server._sessions.ForEach(session => session.Connection.AbortForShutdown());
                server._sessions.Clear();
            }
        }
    }

    /// <summary>The thousands of servers that have a probe need no timer. Called under the lock.</summary>
    void StartWatchIfNeeded()
    {
        if (_isWatched || FindUnprobed() is not { Settings.IsRouter: false })
            return;
        _isWatched = true;
        _ = WatchAsync();
    }

    async Task WatchAsync()
    {
        using var timer = new PeriodicTimer(CheckInterval, TimeProvider.System);
        while (await timer.WaitForNextTickAsync() && FindUnprobed() is { } session)
        {
            if (
                await ServerPing.IsShuttingDownAsync(session.Settings, session.Connection.IsEncrypted)
                && FindUnprobed() == session
            )
                Leave(session.Settings);
        }
        lock (s_servers)
        {
            _isWatched = false;
            StartWatchIfNeeded();
        }
    }

    /// <summary>Returns the newest session; null if none is left, or if the server has a probe.</summary>
    Session? FindUnprobed()
    {
        lock (s_servers)
            return _sessions.Exists(session => session.IsProbe) ? null : _sessions.LastOrDefault();
    }

    sealed record Session(ConnectionSettings Settings, PostgresConnection Connection, bool IsProbe) : IDisposable
    {
        readonly long _openedAt = TimeProvider.System.GetTimestamp();

        public TimeSpan Age => TimeProvider.System.GetElapsedTime(_openedAt);

        public (string Host, int Port) Server => Settings.IsRouter ? Routers : (Settings.Host, Settings.Port);

        public void Dispose()
        {
            lock (s_servers)
            {
                if (!s_servers.TryGetValue(Server, out var server) || !server._sessions.Remove(this))
                    return;
                if (server._sessions is [])
                    s_servers.Remove(Server);
                else
                    server.StartWatchIfNeeded();
            }
        }
    }
}
