namespace Primacy.Postgres;

/// <summary>
/// Permits one connection attempt at a time to each server, for the whole process. A server starts a process for each
/// attempt, so that one that is slow to accept them would be slowed down further by more. A server that has just
/// admitted a probe may be a returned primary. Each role, and its replication connections, then have a turn of their
/// own, because a fence needs those logins side by side.
/// </summary>
internal static class ServerLocks
{
    static readonly Dictionary<LoginKind, ServerLock> s_locks = [];

    /// <summary>Waits until earlier attempts have ended. The result is disposed of when this one has ended.</summary>
    public static async Task<IDisposable> EnterAsync(
        ConnectionSettings settings,
        SessionParameters session,
        CancellationToken cancellation
    )
    {
        var kind = ServerSessions.HasNewProbe(settings)
            ? new LoginKind(settings.Host, settings.Port, settings.User, session.IsWalSender)
            : new LoginKind(settings.Host, settings.Port);
        ServerLock? entry;
        lock (s_locks)
        {
            if (!s_locks.TryGetValue(kind, out entry))
                s_locks[kind] = entry = new ServerLock(kind);
            entry.Users++;
        }
        try
        {
            await entry.Semaphore.WaitAsync(cancellation);
            return entry;
        }
        catch
        {
            entry.RemoveUser();
            throw;
        }
    }

    readonly record struct LoginKind(string Host, int Port, string? User = null, bool IsWalSender = false);

    sealed class ServerLock(LoginKind kind) : IDisposable
    {
        public SemaphoreSlim Semaphore { get; } = new(1);

        /// <summary>The number of attempts that hold the lock or wait for it.</summary>
        public int Users { get; set; }

        public void Dispose()
        {
            Semaphore.Release();
            RemoveUser();
        }

        public void RemoveUser()
        {
            lock (s_locks)
            {
                if (--Users == 0)
                    s_locks.Remove(kind);
            }
        }
    }
}
