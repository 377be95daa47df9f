using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>Recognizes errors of replication connections, and the privilege that would avoid them.</summary>
internal static class ReplicationErrors
{
    const string HistoriesAndWal = "timeline histories and WAL";

    /// <summary>
    /// Returns the missing privilege that makes a replication connection fail; null for other errors.
    /// </summary>
    public static MissingPrivilege? FindMissingReplicationPrivilege(Exception exception, ConnectionSettings settings) =>
        (exception as ServerErrorException) switch
        {
            { SqlState: SqlStates.InsufficientPrivilege } => new(
                HistoriesAndWal,
                $"ALTER ROLE {SqlText.QuoteIdentifier(settings.User)} REPLICATION"
            ),
            { SqlState: SqlStates.TooManyConnections } error
                when error.MessageText.Contains("max_wal_senders", StringComparison.Ordinal) => new(
                HistoriesAndWal,
                "ALTER SYSTEM SET max_wal_senders to one more than are in use, and restart"
            ),
            { SqlState: SqlStates.InvalidAuthorizationSpecification } error
                when error.MessageText.Contains("pg_hba.conf", StringComparison.Ordinal) => new(
                HistoriesAndWal,
                $"host {settings.Database} {SqlText.QuoteIdentifier(settings.User)} ADDRESS scram-sha-256, a line of pg_hba.conf"
            ),
            _ => null,
        };

    /// <summary>Returns the missing privilege that is needed to list WAL files; null for other errors.</summary>
    public static MissingPrivilege? FindMissingFileListPrivilege(Exception exception, ConnectionSettings settings) =>
        exception is ServerErrorException { SqlState: SqlStates.InsufficientPrivilege }
            ? new(
                "the modification time of the history file",
                $"GRANT pg_monitor TO {SqlText.QuoteIdentifier(settings.User)}"
            )
            : null;

    public static bool IsWalRemoved(Exception exception) =>
        exception is ServerErrorException { SqlState: SqlStates.UndefinedFile };

    /// <summary>Returns whether the server or the network has failed, and not Primacy itself.</summary>
    public static bool IsExpected(Exception exception) =>
        ConnectionErrors.IsExpected(exception) || exception is InvalidDataException;
}
