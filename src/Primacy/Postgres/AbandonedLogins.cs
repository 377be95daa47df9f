using System.Net.Sockets;

namespace Primacy.Postgres;

/// <summary>The connections of one caller that have timed out, and that a router still holds.</summary>
/// <remarks>
/// pgpool does not notice that a client has left while it waits for a backend, nor does PgBouncer while the client is
/// queued. Each further attempt would take another of their processes or slots. So the socket stays open after its
/// shutdown, and its TCP state shows when the router has closed it, too. Unix sockets have no such state.
/// </remarks>
internal sealed class AbandonedLogins(TimeProvider time)
{
    /// <summary>
    /// A router may hold a connection for ever, although it serves new ones. The next attempt has to end before the
    /// last report is outdated, and before a repair gives up waiting for a router, both after 30 seconds.
    /// </summary>
    static readonly TimeSpan Pause = TimeSpan.FromSeconds(15);

    readonly List<Login> _logins = [];

    /// <summary>Takes over a connection that was shut down.</summary>
    /// <param name="stream">The owner of the socket.</param>
    public void Add(Socket socket, Stream stream)
    {
        if (!ServerSocket.IsHeldByPeer(socket))
        {
            stream.Dispose();
            return;
        }
        ServerSocket.ConfigureForLogin(socket);
        _logins.Add(new(socket, stream, time.GetTimestamp()));
    }

    /// <summary>Checks whether the next attempt has to wait, and closes the connections that were released.</summary>
    public bool MustWait()
    {
        Close(one => !ServerSocket.IsHeldByPeer(one.Socket));
        return _logins is [.., var newest] && time.GetElapsedTime(newest.AbandonedAt) < Pause;
    }

    /// <summary>Stops waiting for the connections on which not a single byte has arrived.</summary>
    public void ForgetUnanswered() => Close(one => !ServerSocket.HasReceived(one.Socket));

    public void ForgetAll() => Close(_ => true);

    void Close(Predicate<Login> condition)
    {
        foreach (var login in _logins.FindAll(condition))
        {
            _logins.Remove(login);
            login.Stream.Dispose();
        }
    }

    sealed record Login(Socket Socket, Stream Stream, long AbandonedAt);
}
