using System.Text;

namespace Primacy.Postgres;

internal sealed class ServerErrorException(string sqlState, string messageText) : Exception
{
    public const string FullLockTable =
        "its table of locks is full: end the transactions that hold many locks, or raise max_locks_per_transaction";

    public string SqlState => sqlState;

    /// <summary>True for "out of shared memory" from a lock. Only the setting in its hint tells it apart.</summary>
    public bool IsLockTableFull =>
        sqlState is SqlStates.OutOfMemory
        && Hint?.Contains("max_locks_per_transaction", StringComparison.Ordinal) is true;

    /// <summary>The server's message alone, which may be localized.</summary>
    public string MessageText => messageText;

    /// <summary>ERROR, FATAL or PANIC, never localized.</summary>
    public string? Severity { get; init; }

    public string? Detail { get; init; }

    public string? Hint { get; init; }

    /// <summary>The function in the server's source code that reported the error.</summary>
    public string? Routine { get; init; }

    public override string Message =>
        Detail is null ? $"{sqlState}: {messageText}" : $"{sqlState}: {messageText}\n\nDETAIL: {Detail}";

    /// <summary>
    /// Parses an ErrorResponse message. See https://www.postgresql.org/docs/current/protocol-error-fields.html.
    /// </summary>
    public static ServerErrorException Parse(ReadOnlySpan<byte> body, bool isLogin = false)
    {
        var fields = new Dictionary<char, string>();
        foreach (var range in body.Split((byte)0))
        {
            if (body[range] is [var type, .. var text])
                fields[(char)type] = Encoding.UTF8.GetString(text);
        }
        var severity = fields.GetValueOrDefault('V');
        return new(fields.GetValueOrDefault('C', ""), fields.GetValueOrDefault('M', ""))
        {
            Severity = severity,
            // The details of a failed statement may contain data of users.
            Detail = isLogin || severity is "FATAL" ? fields.GetValueOrDefault('D') : null,
            Hint = fields.GetValueOrDefault('H'),
            Routine = fields.GetValueOrDefault('R'),
        };
    }
}

/// <summary>Error codes of PostgreSQL. See https://www.postgresql.org/docs/current/errcodes-appendix.html.</summary>
internal static class SqlStates
{
    public const string ProtocolViolation = "08P01";
    public const string FeatureNotSupported = "0A000";
    public const string IdleInTransactionSessionTimeout = "25P03";
    public const string TransactionTimeout = "25P04";
    public const string InvalidAuthorizationSpecification = "28000";
    public const string InvalidPassword = "28P01";
    public const string InvalidCatalogName = "3D000";
    public const string InvalidSchemaName = "3F000";
    public const string SerializationFailure = "40001";
    public const string InsufficientPrivilege = "42501";
    public const string SyntaxError = "42601";
    public const string UndefinedColumn = "42703";
    public const string UndefinedObject = "42704";
    public const string DuplicateObject = "42710";
    public const string UndefinedFunction = "42883";
    public const string UndefinedTable = "42P01";
    public const string DiskFull = "53100";
    public const string OutOfMemory = "53200";
    public const string TooManyConnections = "53300";
    public const string ConfigurationLimitExceeded = "53400";
    public const string ObjectNotInPrerequisiteState = "55000";
    public const string LockNotAvailable = "55P03";
    public const string QueryCanceled = "57014";
    public const string AdminShutdown = "57P01";
    public const string CrashShutdown = "57P02";
    public const string CannotConnectNow = "57P03";
    public const string DatabaseDropped = "57P04";
    public const string IdleSessionTimeout = "57P05";
    public const string IoError = "58030";
    public const string UndefinedFile = "58P01";
    public const string ConfigFileError = "F0000";
    public const string DataCorrupted = "XX001";
    public const string IndexCorrupted = "XX002";
}
