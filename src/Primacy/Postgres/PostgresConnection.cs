using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>An open connection, which sends and receives the messages of PostgreSQL's protocol.</summary>
/// <remarks>
/// A deadline shuts the socket down, so that everything that waits for the server fails at once. A cancel request would
/// need a second connection, which a frozen server never answers. Npgsql cancels that way, and has further faults here:
/// it takes the greeting of a web or SSH server for a length and reserves a gigabyte, returns no results behind the
/// first failed query of a scrape, confirms WAL on receipt, and does not follow libpq's rules for files and variables.
/// </remarks>
internal sealed class PostgresConnection(Socket socket, TimeProvider time) : IAsyncDisposable
{
    const int RowsMax = 10_000;
    const int ResultBytesMax = 16 << 20;

    static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);

    CancellationTokenRegistration _abort;
    Stream _stream = new NetworkStream(socket, ownsSocket: true);
    volatile bool _isAborted;
    ConnectionFailureException? _silence;

    /// <summary>
    /// Ends the reads of a session that <see cref="Abandoned"/> may take over. After a shutdown for reading, the notice
    /// that PgBouncer sends to a queued client would reset the connection, although that client keeps its slot.
    /// </summary>
    CancellationTokenSource? _reads;

    /// <summary>The address of the server; null for a Unix socket.</summary>
    public IPEndPoint? RemoteEndPoint => socket.RemoteEndPoint as IPEndPoint;

    /// <summary>The process of the session on the server's host.</summary>
    public int ProcessId { get; set; }

    /// <summary>The major version that the server has reported at the login; 0 if it has reported none.</summary>
    public int ServerMajor { get; set; }

    public QueryQueue Queries => field ??= new(this);

    /// <summary>The certificate of the server; null without TLS.</summary>
    public X509Certificate2? ServerCertificate => (_stream as SslStream)?.RemoteCertificate as X509Certificate2;

    public bool IsEncrypted => _stream is SslStream;

    /// <summary>True for a replication connection, which cannot prepare statements.</summary>
    public bool IsWalSender { get; init; }

    /// <summary>Its entry in <see cref="ServerSessions"/>.</summary>
    public IDisposable? Registration { get; set; }

    /// <summary>Takes over the socket if the connection is aborted; null to close it.</summary>
    public AbandonedLogins? Abandoned { get; set; }

    /// <summary>True if Primacy has ended it, so that its server can shut down.</summary>
    public bool HasLeftForShutdown { get; private set; }

    public bool HasSentCertificate => _stream is SslStream { LocalCertificate: not null };

    /// <summary>
    /// The size above which a message is rejected without being read. WAL comes in messages of at most 128 KiB; only
    /// rows of users' tables need more than the default.
    /// </summary>
    public int MessageBytesMax { get; set; } = 1 << 20;

    /// <summary>Creates the error for a message of a length that exceeds <see cref="MessageBytesMax"/>.</summary>
    public Func<int, Exception> MessageTooLarge { get; set; } =
        length => MessageFraming.ProtocolViolation($"it announces a message of {length} bytes");

    /// <summary>
    /// The time for which the server may be silent during a query; null if the caller has a deadline. A server that is
    /// frozen or cut off does not enforce its statement_timeout.
    /// </summary>
    TimeSpan? SilenceMax { get; set; }

    /// <summary>Messages to be sent next.</summary>
    public ArrayBufferWriter<byte> Output { get; private set; } = new();

    public ReceiveBuffer Input { get; } = new();

    /// <summary>The body of the message that was read last, valid until the next one is read.</summary>
    public ReadOnlyMemory<byte> Message { get; private set; }

    /// <summary>Opens a connection for the queries of one task, also on a server that is full.</summary>
    public static Task<PostgresConnection> OpenAsync(
        ConnectionSettings settings,
        TimeSpan timeout,
        CancellationToken cancellation
    ) =>
        OpenWithSilenceLimitAsync(
            settings,
            new(SessionKind.Queries, timeout, timeout) { EntersFullServer = true },
            TimeProvider.System,
            cancellation
        );

    /// <summary>Opens a connection that accepts the commands of the replication protocol, besides queries.</summary>
    public static Task<PostgresConnection> OpenForReplicationAsync(
        ConnectionSettings settings,
        TimeSpan timeout,
        CancellationToken cancellation
    ) => OpenAsync(settings, SessionKind.Replication, timeout, TimeProvider.System, cancellation);

    /// <summary>Opens a connection like that of a standby, which accepts no queries.</summary>
    public static Task<PostgresConnection> OpenAsStandbyAsync(
        ConnectionSettings settings,
        TimeSpan timeout,
        CancellationToken cancellation
    ) => OpenAsync(settings, SessionKind.Standby, timeout, TimeProvider.System, cancellation);

    /// <summary>Opens a connection whose queries fail if the server stays silent.</summary>
    /// <param name="timeout">The time limit for connecting and, enforced by the server, for each statement.</param>
    /// <param name="cancellation">Aborts the connection, also after it was opened.</param>
    /// <param name="abandoned">See <see cref="Abandoned"/>.</param>
    public static Task<PostgresConnection> OpenAsync(
        ConnectionSettings settings,
        SessionKind kind,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellation,
        AbandonedLogins? abandoned = null
    ) => OpenWithSilenceLimitAsync(settings, new(kind, timeout, timeout) { Abandoned = abandoned }, time, cancellation);

    static async Task<PostgresConnection> OpenWithSilenceLimitAsync(
        ConnectionSettings settings,
        SessionParameters session,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var connection = await OpenAsync(settings, session, time, cancellation);
        // A server that works reports its own timeout first, which leaves the connection usable.
        connection.SilenceMax = 2 * session.StatementTimeout;
        return connection;
    }

    /// <summary>Opens a connection for a caller with deadlines of its own.</summary>
    /// <param name="cancellation">Aborts the connection, also after it was opened.</param>
    public static async Task<PostgresConnection> OpenAsync(
        ConnectionSettings settings,
        SessionParameters session,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var connection = await new ConnectionStartup(settings, session, time).OpenAsync(cancellation);
        connection._reads = session.Abandoned is null ? null : new();
        connection._abort = connection.AbortOn(cancellation);
        return connection;
    }

    /// <summary>Encrypts the connection, after the server has agreed to that.</summary>
    public Task StartTlsAsync(ConnectionSettings settings)
    {
        var tls = new SslStream(_stream);
        _stream = tls;
        return TlsHandshake.RunAsync(tls, settings);
    }

    /// <summary>Ends everything that is in progress. The connection cannot be used afterwards.</summary>
    public void Abort()
    {
        _isAborted = true;
        try
        {
            socket.Shutdown(_reads is null ? SocketShutdown.Both : SocketShutdown.Send);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection is already closed.
        }
        _reads?.Cancel();
    }

    public void AbortForShutdown()
    {
        HasLeftForShutdown = true;
        Abort();
    }

    /// <summary>Ends a login as psql does before it prompts for a password. The server would log any message.</summary>
    public async Task AbandonLoginAsync()
    {
        if (_stream is SslStream tls)
            await tls.ShutdownAsync();
        Abort();
    }

    /// <summary>Aborts the connection when a token is cancelled, until the registration is disposed of.</summary>
    public CancellationTokenRegistration AbortOn(CancellationToken cancellation) =>
        cancellation.UnsafeRegister(static connection => ((PostgresConnection)connection!).Abort(), this);

    /// <summary>Runs statements without preparing them, and returns all their rows. Calls may overlap.</summary>
    /// <exception cref="ServerErrorException">The server reports an error.</exception>
    public Task<QueryResult> QueryAsync(string sql) => QueryAsync(PreparedQuery.Simple(sql));

    /// <summary>
    /// Runs commands that cannot share a transaction and then a query, up to the first error. That takes one round
    /// trip, except on a WAL sender, which lacks the extended protocol.
    /// </summary>
    /// <exception cref="ServerErrorException">The server reports an error.</exception>
    public async Task<QueryResult> QueryAfterAsync(IReadOnlyList<string> commands, string sql)
    {
        if (!IsWalSender)
            return await QueryAsync(new PreparedQuery("", sql) { PrecedingCommands = commands });
        foreach (var command in commands)
            await QueryAsync(command);
        return await QueryAsync(sql);
    }

    /// <inheritdoc cref="QueryAsync(string)"/>
    public Task<QueryResult> QueryAsync(PreparedQuery query) =>
        Queries.RunAsync(query, reader => ReadResultAsync(reader, query));

    async Task<QueryResult> ReadResultAsync(RowReader reader, PreparedQuery query)
    {
        var rows = new List<string?[]>();
        var (bytes, bytesMax) = (0L, Math.Max(ResultBytesMax, MessageBytesMax));
        while (await reader.ReadAsync() is { } row)
        {
            if (rows.Count == RowsMax)
                throw MessageFraming.ProtocolViolation($"it returns more than {RowsMax} rows");
            if ((bytes += Message.Length) > bytesMax)
                throw MessageFraming.ProtocolViolation($"it returns more than {bytesMax} bytes");
            rows.Add(row.ToArray());
        }
        return new QueryResult(query.Columns?.Names ?? [], rows);
    }

    /// <summary>Runs a statement that returns one row.</summary>
    /// <exception cref="ServerErrorException">The server reports an error.</exception>
    public async Task<string?[]> QueryRowAsync(string sql) =>
        (await QueryAsync(sql)).Rows is [var row, ..]
            ? row
            : throw MessageFraming.ProtocolViolation($"it returns no row");

    /// <summary>Sends the messages in <see cref="Output"/>.</summary>
    public async Task SendAsync()
    {
        if (_silence is { })
            throw _silence;
        var sending = _stream.WriteAsync(Output.WrittenMemory);
        await (sending.IsCompleted || SilenceMax is not { } limit ? sending : new(WaitAsync(sending.AsTask(), limit)));
        Output.ResetWrittenCount();
    }

    /// <summary>Frees the memory of long statements, after which only short messages are sent.</summary>
    public void ShrinkOutput() => Output = new();

    /// <summary>Reads the next message into <see cref="Message"/>, and returns its type.</summary>
    /// <param name="error">
    /// An error that the server has reported before. It explains a loss of the connection better than the network does.
    /// </param>
    public async ValueTask<char> ReadMessageAsync(ServerErrorException? error = null)
    {
        char type;
        int start;
        int length;
        while (!Input.TryReadMessage(out type, out start, out length))
        {
            if (length > MessageBytesMax)
                throw MessageTooLarge(length);
            try
            {
                await Input.ReceiveAsync(_stream, _reads?.Token ?? default);
            }
            catch (OperationCanceledException)
            {
                throw error ?? (Exception)new EndOfStreamException();
            }
            catch (IOException) when (error is { })
            {
                throw error;
            }
        }
        Message = Input.Buffer.AsMemory(start, length);
        return type;
    }

    /// <summary>Reads the next message of the answer to a query, within <see cref="SilenceMax"/>.</summary>
    /// <inheritdoc cref="ReadMessageAsync"/>
    public ValueTask<char> ReadAnswerAsync(ServerErrorException? error)
    {
        var reading = ReadMessageAsync(error);
        return reading.IsCompleted || SilenceMax is not { } limit ? reading : new(WithinAsync(reading.AsTask(), limit));

        async Task<char> WithinAsync(Task<char> message, TimeSpan timeout)
        {
            await WaitAsync(message, timeout);
            return await message;
        }
    }

    public async ValueTask DisposeAsync()
    {
        Registration?.Dispose();
        await _abort.DisposeAsync();
        var heir = _isAborted ? Abandoned : null;
        if (!_isAborted && Output.WrittenCount == 0)
            await SendTerminateAsync();
        _isAborted = true;
        if (heir is null)
            await _stream.DisposeAsync();
        else
            heir.Add(socket, _stream);
    }

    /// <summary>Aborts the connection if an operation takes too long. Later queries fail with the same error.</summary>
    async Task WaitAsync(Task operation, TimeSpan limit)
    {
        try
        {
            await operation.WaitAsync(limit, time);
        }
        catch (TimeoutException)
        {
            var server = RemoteEndPoint?.ToString() ?? "the server";
            _silence = new ConnectionFailureException(
                ProbeFailure.TimedOut,
                $"{server} did not respond for {limit.TotalSeconds:0.#} s"
            );
            Abort();
            await operation.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw _silence;
        }
    }

    /// <summary>Without this message, the server would log a lost connection.</summary>
    async Task SendTerminateAsync()
    {
        using var deadline = new CancellationTokenSource(CloseTimeout);
        await using var abort = AbortOn(deadline.Token);
        FrontendMessages.Terminate(Output);
        await SendAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}

/// <summary>The result of a query, with all values in PostgreSQL's text format.</summary>
internal sealed record QueryResult(string[] Columns, IReadOnlyList<string?[]> Rows)
{
    /// <summary>Returns a value by the name of its column; null if it is NULL or there is no such column.</summary>
    public string? Get(string?[] row, string column) =>
        Array.IndexOf(Columns, column) is var index and >= 0 ? row[index] : null;
}
