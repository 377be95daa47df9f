using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Classifies the exceptions of connections and queries, with the message of the server or the network. See
/// https://www.postgresql.org/docs/current/errcodes-appendix.html.
/// </summary>
/// <remarks>
/// PostgreSQL 13 reports hot_standby = off as starting up, so that standby counts as not following. A web server on the
/// port may be classified as silent and as not PostgreSQL in turns.
/// </remarks>
internal static class ProbeFailureClassifier
{
    const int DetailLengthMax = 300;
    const int ReadLengthMax = 3000;

    /// <summary>
    /// Classifies an exception. <paramref name="timeoutMessage"/> is the message for a timeout, which has none itself.
    /// </summary>
    public static ProbeOutcome.Failed Classify(Exception exception, string timeoutMessage)
    {
        var (failure, message) =
            Causes(exception).Select(Recognize).FirstOrDefault(found => found is { })
            ?? new ProbeOutcome.Failed(ProbeFailure.Protocol, Innermost(exception).Message);
        return new(
            failure,
            failure is ProbeFailure.TimedOut && message.Length == 0 ? timeoutMessage : OneLine(message)
        );
    }

    /// <summary>Returns whether the server cancelled a statement because of its timeout.</summary>
    public static bool IsTimeout(Exception exception) =>
        exception is ServerErrorException { SqlState: SqlStates.QueryCanceled };

    static ProbeOutcome.Failed? Recognize(Exception cause) =>
        cause switch
        {
            ConnectionFailureException classified => new(classified.Failure, classified.Message),
            ServerErrorException { SqlState: SqlStates.QueryCanceled }
            or TimeoutException
            or OperationCanceledException
            or SocketException { SocketErrorCode: SocketError.TimedOut } => new(ProbeFailure.TimedOut, ""),
            ServerErrorException error => new(ClassifyServerError(error), Message(error)),
            SocketException { SocketErrorCode: SocketError.TooManyOpenSockets } => new(
                ProbeFailure.Configuration,
                "Primacy has too many open files: raise its limit, LimitNOFILE in systemd or ulimit -n"
            ),
            SocketException dns when ClassifySocketError(dns.SocketErrorCode) is ProbeFailure.NameNotFound => new(
                ProbeFailure.NameNotFound,
                $"the DNS lookup of its name failed: {dns.Message}"
            ),
            SocketException socket => new(ClassifySocketError(socket.SocketErrorCode), socket.Message),
            EndOfStreamException => new(ProbeFailure.Disconnected, "it closed the connection without an error message"),
            // With TLS 1.3, a server rejects the client's certificate after the handshake.
            IOException { InnerException: { } inner } when inner.GetBaseException() is CryptographicException alert =>
                new(ProbeFailure.Tls, alert.Message),
            FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException => new(
                ProbeFailure.Configuration,
                cause.Message
            ),
            CryptographicException invalid => new(
                ProbeFailure.Configuration,
                $"a certificate or key is unusable: {invalid.Message}"
            ),
            AuthenticationException tls => new(ProbeFailure.Tls, Innermost(tls).Message),
            _ => null,
        };

    /// <summary>Classifies an error of the server, by its code because messages are localized.</summary>
    static ProbeFailure ClassifyServerError(ServerErrorException error) =>
        error.SqlState switch
        {
            SqlStates.CannotConnectNow when error.MessageText.Contains("shutting down", StringComparison.Ordinal) =>
                ProbeFailure.ShuttingDown,
            SqlStates.CannotConnectNow when error.Detail is "Hot standby mode is disabled." =>
                ProbeFailure.HotStandbyOff,
            SqlStates.CannotConnectNow => ProbeFailure.StartingUp,
            SqlStates.AdminShutdown or SqlStates.CrashShutdown => ProbeFailure.ShuttingDown,
            SqlStates.TooManyConnections when IsOwnLimit(error) => ProbeFailure.Permission,
            SqlStates.TooManyConnections => ProbeFailure.TooManyClients,
            SqlStates.InvalidCatalogName when IsDirectoryMissing(error) => ProbeFailure.ServerError,
            SqlStates.InvalidCatalogName or SqlStates.DatabaseDropped => ProbeFailure.DatabaseMissing,
            SqlStates.InsufficientPrivilege => ProbeFailure.Permission,
            // A database with ALLOW_CONNECTIONS false.
            SqlStates.ObjectNotInPrerequisiteState => ProbeFailure.Permission,
            SqlStates.LockNotAvailable => ProbeFailure.TimedOut,
            // Session timeouts, and a query that conflicts with replay on a standby.
            SqlStates.SerializationFailure
            or SqlStates.IdleInTransactionSessionTimeout
            or SqlStates.TransactionTimeout
            or SqlStates.IdleSessionTimeout => ProbeFailure.Disconnected,
            SqlStates.ProtocolViolation when IsPooler(error) => ProbeFailure.NotPostgres,
            SqlStates.ProtocolViolation
            or SqlStates.FeatureNotSupported
            or SqlStates.UndefinedFunction
            or SqlStates.UndefinedTable
            or SqlStates.UndefinedColumn => ProbeFailure.Protocol,
            ['2', '8', ..] => ProbeFailure.Authentication,
            // Invalid values and unknown names, as in the connection's options, and limits that the role has.
            ['2', '2', ..] or ['4', '2', ..] or ['5', '4', ..] or SqlStates.ConfigurationLimitExceeded =>
                ProbeFailure.Configuration,
            _ => ProbeFailure.ServerError,
        };

    /// <summary>
    /// Checks for a connection limit of the role or the database, which applies to Primacy and not to other clients.
    /// All limits have the same code; the name of the server's function is not localized.
    /// </summary>
    static bool IsOwnLimit(ServerErrorException error) =>
        error.Routine is "InitializeSessionUserId" or "CheckMyDatabase";

    /// <summary>Checks for a database whose directory is gone: only then do the details contain a path.</summary>
    static bool IsDirectoryMissing(ServerErrorException error) => error.Detail?.Contains('/') is true;

    /// <summary>
    /// Checks for an error of PgBouncer or a similar pooler. PostgreSQL always names the function that reports an
    /// error.
    /// </summary>
    static bool IsPooler(ServerErrorException error) => error.Routine is null;

    /// <summary>Returns the server's own message, with an explanation of what it means where it needs one.</summary>
    static string Message(ServerErrorException error)
    {
        var explanation = error.SqlState switch
        {
            // The system identifier has no other source.
            SqlStates.InsufficientPrivilege
                when error.MessageText.Contains("pg_control_system", StringComparison.Ordinal) =>
                "GRANT EXECUTE ON FUNCTION pg_control_system() to our role",
            SqlStates.FeatureNotSupported
                when error.MessageText.Contains("Aurora", StringComparison.OrdinalIgnoreCase) =>
                "Amazon Aurora does not replicate by WAL, so Primacy cannot monitor it",
            SqlStates.ProtocolViolation when IsPooler(error) =>
                "this is a connection pooler such as PgBouncer: declare the servers behind it",
            SqlStates.InvalidCatalogName when IsDirectoryMissing(error) =>
                $"{error.Detail} Its data directory is damaged or was removed",
            SqlStates.UndefinedFile or SqlStates.IoError =>
                "a file of the server is missing or unreadable, perhaps its data directory is damaged or was removed",
            SqlStates.DataCorrupted or SqlStates.IndexCorrupted => "its data is damaged",
            SqlStates.DiskFull => "its disk is full",
            _ when error.IsLockTableFull => ServerErrorException.FullLockTable,
            SqlStates.OutOfMemory => "it is out of memory",
            SqlStates.ConfigFileError => "its configuration files contain an error",
            _ => null,
        };
        return explanation is null ? error.MessageText : $"{error.MessageText}; {explanation}";
    }

    static ProbeFailure ClassifySocketError(SocketError error) =>
        error switch
        {
            SocketError.ConnectionRefused => ProbeFailure.Refused,
            SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain or SocketError.NoRecovery =>
                ProbeFailure.NameNotFound,
            SocketError.ConnectionReset
            or SocketError.ConnectionAborted
            or SocketError.Shutdown
            or SocketError.Disconnecting
            or SocketError.NotConnected => ProbeFailure.Disconnected,
            _ => ProbeFailure.Unreachable,
        };

    /// <summary>Returns the exception and its causes, the outermost first.</summary>
    static IEnumerable<Exception> Causes(Exception exception)
    {
        for (var cause = exception; cause is { }; cause = cause.InnerException)
            yield return cause;
    }

    static Exception Innermost(Exception exception) => Causes(exception).Last();

    static string OneLine(string message)
    {
        // The server's message may be very long.
        var beginning = message.AsSpan(0, Math.Min(message.Length, ReadLengthMax)).ToString();
        var line = string.Join(
            "; ",
            beginning.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
        );
        return line.Length <= DetailLengthMax ? line : string.Concat(line.AsSpan(0, DetailLengthMax), "…");
    }
}
