using System.Net.Sockets;
using System.Runtime.ExceptionServices;
using System.Text;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Opens one connection: socket, TLS, startup message and login. See
/// https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-START-UP.
/// </summary>
internal sealed class ConnectionStartup(ConnectionSettings settings, SessionParameters session, TimeProvider time)
{
    const int QuotedBytesMax = 64;

    /// <summary>The part of the time limit after which a silent server is checked for another protocol.</summary>
    const double SilenceShare = 0.9;

    /// <summary>Cancelled shortly before the time limit.</summary>
    CancellationToken _almostOver;

    /// <summary>Whether the server has agreed to TLS, so that an attempt without it would differ.</summary>
    bool _hasTriedTls;

    PostgresLogin? _login;

    /// <exception cref="TimeoutException">The time limit for connecting is exceeded.</exception>
    public async Task<PostgresConnection> OpenAsync(CancellationToken cancellation)
    {
        try
        {
            var connection = await OpenInTurnAsync(cancellation);
            // A smart shutdown does not wait for WAL senders.
            if (!connection.IsWalSender)
                connection.Registration = ServerSessions.Add(settings, connection, session.IsProbe);
            return connection;
        }
        catch (ServerErrorException full)
            when (session.EntersFullServer
                && ProbeFailureClassifier.Classify(full, "").Failure is ProbeFailure.TooManyClients
            )
        {
            if (await TryOpenAsWalSenderAsync(cancellation) is { } sender)
                return sender;
            throw;
        }
    }

    /// <summary>Starts a connection and ends it without credentials, in a way that the server does not log.</summary>
    /// <exception cref="ServerErrorException">The server rejects it.</exception>
    public async Task PingAsync(bool isEncrypted, CancellationToken cancellation)
    {
        var socket = await ServerSocket.ConnectAsync(settings, session, time, cancellation);
        await using var connection = new PostgresConnection(socket, time);
        await using var abort = connection.AbortOn(cancellation);
        await SendStartupAsync(connection, socket, isEncrypted ? SslMode.Require : SslMode.Disable);
        try
        {
            await new PostgresLogin(connection, settings with { RequireAuth = AuthenticationMethods.None }).RunAsync(
                cancellation
            );
        }
        catch (ConnectionFailureException refusal) when (refusal.Failure is ProbeFailure.Authentication)
        {
            await connection.AbandonLoginAsync();
        }
    }

    /// <summary>WAL senders run queries and have their own slots. Two are left for standbys and recordings.</summary>
    async Task<PostgresConnection?> TryOpenAsWalSenderAsync(CancellationToken cancellation)
    {
        const string LeavesSlots =
            "SELECT current_setting('max_wal_senders')::int4 - count(*) >= 2 FROM pg_stat_get_wal_senders()";
        using var deadline = new Deadline(session.ConnectTimeout, time, cancellation);
        PostgresConnection? sender = null;
        try
        {
            var startup = new ConnectionStartup(settings, session with { Kind = SessionKind.Replication }, time);
            sender = await startup.OpenInTurnAsync(deadline.Token);
            await using var abort = sender.AbortOn(deadline.Token);
            if (await sender.QueryRowAsync(LeavesSlots) is ["t"])
                return sender;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            // The caller reports that the server is full.
        }
        if (sender is not null)
            await sender.DisposeAsync();
        return null;
    }

    async Task<PostgresConnection> OpenInTurnAsync(CancellationToken cancellation)
    {
        CredentialFiles.Check(settings);
        using var almostOver = new CancellationTokenSource(session.ConnectTimeout * SilenceShare, time);
        _almostOver = almostOver.Token;
        using var deadline = new Deadline(session.ConnectTimeout, time, cancellation);
        try
        {
            while (true)
            {
                using var only = await ServerLocks.EnterAsync(settings, session, deadline.Token);
                try
                {
                    return await OpenWithFallbackAsync(deadline.Token);
                }
                catch (SocketException e)
                    when (e.SocketErrorCode is SocketError.TimedOut && session.NetworkTimeout is null)
                {
                    // The network is silent. Other callers get their turn before the next attempt.
                }
            }
        }
        catch (Exception) when (deadline.Token.IsCancellationRequested)
        {
            cancellation.ThrowIfCancellationRequested();
            throw new TimeoutException();
        }
    }

    /// <summary>
    /// With sslmode "prefer" and "allow", tries the other kind of connection if the first kind is rejected. Unlike
    /// libpq, it does not repeat a login that has failed for another reason, such as a full server.
    /// </summary>
    async Task<PostgresConnection> OpenWithFallbackAsync(CancellationToken cancellation)
    {
        var mode = settings.IsSocket ? SslMode.Disable : settings.SslMode;
        try
        {
            return await OpenAsync(mode is SslMode.Allow ? SslMode.Disable : mode, cancellation);
        }
        catch (Exception first)
            when ((mode is SslMode.Allow || (mode is SslMode.Prefer && _hasTriedTls)) && MayDependOnTls(first))
        {
            try
            {
                return await OpenAsync(mode is SslMode.Allow ? SslMode.Require : SslMode.Disable, cancellation);
            }
            catch (Exception second) when (MayDependOnTls(second))
            {
                ExceptionDispatchInfo.Throw(first);
                throw;
            }
        }
    }

    /// <summary>A failed LDAP or PAM login has the same code as a rejection by pg_hba.conf.</summary>
    bool MayDependOnTls(Exception error) =>
        _login is not { IsRequested: true }
        && (
            error is ServerErrorException rejection
                ? rejection.SqlState is SqlStates.InvalidAuthorizationSpecification
                : ProbeFailureClassifier.Classify(error, "").Failure is ProbeFailure.Tls or ProbeFailure.Configuration
        );

    async Task<PostgresConnection> OpenAsync(SslMode mode, CancellationToken cancellation)
    {
        var socket = await ServerSocket.ConnectAsync(settings, session, time, cancellation);
        session.OnHostReached?.Invoke();
        var connection = new PostgresConnection(socket, time)
        {
            IsWalSender = session.IsWalSender,
            Abandoned = session.Abandoned,
        };
        try
        {
            await using (connection.AbortOn(cancellation))
            {
                if (settings is { IsSocket: true, RequirePeer: { } peer })
                    ServerSocket.CheckPeer(socket, peer);
                await SendStartupAsync(connection, socket, mode);
                _login = new PostgresLogin(connection, settings);
                await _login.RunAsync(cancellation);
                ServerSocket.ConfigureForSession(socket, session);
            }
            cancellation.ThrowIfCancellationRequested();
            return connection;
        }
        catch
        {
            connection.Abort();
            await connection.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Sends the startup message, and checks that the first response is one of PostgreSQL's protocol.
    /// </summary>
    async Task SendStartupAsync(PostgresConnection connection, Socket socket, SslMode mode)
    {
        if (mode is not SslMode.Disable)
            await RequestTlsAsync(connection, socket, mode);
        FrontendMessages.Startup(connection.Output, session.ForStartup(settings));
        await connection.SendAsync();
        // These messages are short, so that the first byte of their length is zero.
        if (
            mode is SslMode.Disable
            && await ReceiveFirstAsync(socket, SocketFlags.Peek)
                is not [(byte)'R' or (byte)'E' or (byte)'N' or (byte)'v', .. [] or [0, ..]]
                    and var response
        )
            throw Unexpected(response);
    }

    async Task RequestTlsAsync(PostgresConnection connection, Socket socket, SslMode mode)
    {
        FrontendMessages.TlsRequest(connection.Output);
        await connection.SendAsync();
        // Exactly one byte: anything behind it would not be protected by TLS.
        switch (await ReceiveFirstAsync(socket, SocketFlags.None))
        {
            case [(byte)'S']:
                _hasTriedTls = true;
                await connection.StartTlsAsync(settings);
                break;
            case [(byte)'N'] when mode is SslMode.Prefer:
                break;
            case [(byte)'N']:
                throw new ConnectionFailureException(ProbeFailure.Tls, "the server does not support TLS");
            case var response:
                throw Unexpected(response);
        }
    }

    /// <summary>
    /// Receives the first bytes. Web servers only answer after the end of a line, so that a silent server is sent one
    /// shortly before the attempt is given up.
    /// </summary>
    async Task<byte[]> ReceiveFirstAsync(Socket socket, SocketFlags flags)
    {
        var response = new byte[QuotedBytesMax];
        var receiving = socket.ReceiveAsync(response.AsMemory(), flags).AsTask();
        await ((Task)receiving).WaitAsync(_almostOver).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var isSilent = !receiving.IsCompleted && socket.Available == 0;
        if (isSilent)
            await socket.SendAsync("\r\n\r\n"u8.ToArray().AsMemory());
        var count = await receiving;
        // PostgreSQL's responses are a single byte or contain a zero. It cannot continue after the line end.
        if (isSilent && (count <= 1 || response.AsSpan(0, count).Contains((byte)0)))
            throw new TimeoutException();
        return count > 0 ? response[..count] : throw new EndOfStreamException();
    }

    /// <summary>
    /// Describes a first response. A full pgpool sends an error message, and a server that cannot start a process "E"
    /// and plain text. Their codes are not used, because TLS has not proven the sender.
    /// </summary>
    static ConnectionFailureException Unexpected(ReadOnlySpan<byte> response) =>
        response switch
        {
            [(byte)'E', 0, _, _, _, .. var fields] => Rejected(
                Encoding.UTF8.GetBytes(ServerErrorException.Parse(fields).MessageText)
            ),
            [(byte)'E', >= (byte)'a' and <= (byte)'z', ..] => Rejected(response[1..]),
            _ => new(ProbeFailure.NotPostgres, $"it responds with \"{Quote(response)}\""),
        };

    static ConnectionFailureException Rejected(ReadOnlySpan<byte> reason) =>
        new(ProbeFailure.ServerError, $"it rejects the connection with \"{Quote(reason)}\"");

    /// <summary>Returns the first line of a response, with unprintable bytes as dots.</summary>
    static string Quote(ReadOnlySpan<byte> response)
    {
        var end = response.IndexOfAny((byte)'\r', (byte)'\n');
        var text = new StringBuilder();
        foreach (var b in end > 0 ? response[..end] : response)
            text.Append(b is >= 0x20 and < 0x7f ? (char)b : '.');
        return text.ToString();
    }
}
