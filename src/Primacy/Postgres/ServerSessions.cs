namespace Primacy.Postgres;

/// <summary>
/// The sessions of the whole process on one server. A smart shutdown waits for them without notifying them, so they are
/// ended together: by the server's probe when no other client is left, and without a probe as soon as it is noticed.
/// </summary>
internal sealed class ServerSessions
{
    static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1.5);

    /// <summary>Stands for all routers, whose sessions may continue on any server.</summary>
    static readonly (string Host, int Port) Routers = ("", 0);

    static readonly Dictionary<(string Host, int Port), ServerSessions> s_servers = [];

    readonly List<Session> _sessions = [];

    /// <summary>Adds a session until the result is disposed of.</summary>
    public static IDisposable Add(ConnectionSettings settings, PostgresConnection connection, bool isProbe)
    {
        var session = new Session(settings, connection, isProbe);
        lock (s_servers)
        {
            if (!s_servers.TryGetValue(session.Server, out var server))
                s_servers[session.Server] = server = new();
            server._sessions.Add(session);
            if (server._sessions.Count == 1 && !settings.IsRouter)
                _ = server.WatchAsync();
        }
        return session;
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

    async Task WatchAsync()
    {
        using var timer = new PeriodicTimer(CheckInterval, TimeProvider.System);
        while (await timer.WaitForNextTickAsync() && FindResponsible() is { } session)
        {
            if (
                !session.IsProbe
                && await ShutdownCheck.IsShuttingDownAsync(session.Settings, session.Connection.IsEncrypted)
                && FindResponsible() == session
            )
                Leave(session.Settings);
        }
    }

    /// <summary>Returns the probe's session, or else the newest; null if none is left.</summary>
    Session? FindResponsible()
    {
        lock (s_servers)
            return _sessions.Find(session => session.IsProbe) ?? _sessions.LastOrDefault();
    }

    sealed record Session(ConnectionSettings Settings, PostgresConnection Connection, bool IsProbe) : IDisposable
    {
        public (string Host, int Port) Server => Settings.IsRouter ? Routers : (Settings.Host, Settings.Port);

        public void Dispose()
        {
            lock (s_servers)
            {
                if (
                    s_servers.TryGetValue(Server, out var server)
                    && server._sessions.Remove(this)
                    && server._sessions is []
                )
                    s_servers.Remove(Server);
            }
        }
    }
}
