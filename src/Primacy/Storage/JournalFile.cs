using System.Text.Json;
using Microsoft.Data.Sqlite;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// The journal's SQLite file with a single connection, which callers use one at a time. With WAL mode and
/// synchronous=FULL a transaction is durable when its commit returns. See https://www.sqlite.org/wal.html.
/// </summary>
internal sealed class JournalFile : IDisposable
{
    /// <summary>
    /// Only other programs, such as a database browser, can hold a lock on the file. That is handled like a full disk:
    /// monitoring continues and notifications are sent from memory. Microsoft.Data.Sqlite retries by itself until its
    /// own timeout, which is in whole seconds and 30 seconds by default, so both are set.
    /// </summary>
    const int BusyTimeoutMilliseconds = 250;

    const int BusyTimeoutSeconds = 1;

    readonly Lock _gate = new();
    readonly StateDirectory _directory;
    SqliteConnection _connection;
    bool _isCopy;

    JournalFile(StateDirectory directory, string path, SqliteConnection connection, bool isCopy)
    {
        _directory = directory;
        Path = path;
        _connection = connection;
        _isCopy = isCopy;
    }

    public string Path { get; }

    /// <summary>
    /// Opens the journal. If its disk is full, reads come from a <see cref="JournalCopy"/>, and each write tries to
    /// open the file again.
    /// </summary>
    /// <exception cref="Primacy.Monitoring.JournalException">The directory or the file cannot be used.</exception>
    public static JournalFile Open(string directory)
    {
        var owned = StateDirectory.Take(directory);
        var path = System.IO.Path.Combine(owned.Path, StateDirectory.JournalName);
        try
        {
            return new JournalFile(owned, path, Connect(path), isCopy: false);
        }
        catch (SqliteException exception) when (JournalErrors.IsDiskFault(exception))
        {
            return new JournalFile(owned, path, JournalCopy.Create(path), isCopy: true);
        }
        catch (SqliteException exception)
        {
            owned.Dispose();
            throw JournalErrors.From(exception, path);
        }
        catch
        {
            owned.Dispose();
            throw;
        }
    }

    static SqliteConnection Connect(string path)
    {
        // A pooled connection would keep the file open after Dispose.
        var settings = new SqliteConnectionStringBuilder
        {
            DataSource = path,
            Pooling = false,
            DefaultTimeout = BusyTimeoutSeconds,
        };
        var connection = new SqliteConnection(settings.ConnectionString);
        try
        {
            connection.Open();
            connection.Execute("PRAGMA busy_timeout = " + BusyTimeoutMilliseconds);
            connection.Execute("PRAGMA journal_mode = WAL");
            connection.Execute("PRAGMA synchronous = FULL");
            connection.Execute("PRAGMA foreign_keys = ON");
            JournalErrors.ThrowIfDamaged(connection, path);
            JournalSchema.Migrate(connection, path, copy: path + ".before-upgrade");
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    public T Read<T>(Func<SqliteConnection, T> read)
    {
        lock (_gate)
        {
            try
            {
                return read(_connection);
            }
            catch (Exception exception) when (JournalErrors.IsExpected(exception))
            {
                throw JournalErrors.From(exception, Path);
            }
        }
    }

    /// <summary>Runs the writes in one transaction, which is durable when this method returns.</summary>
    public void Write(Action<SqliteConnection> write)
    {
        lock (_gate)
        {
            try
            {
                if (_isCopy)
                    Reopen();
                using var transaction = _connection.BeginTransaction(deferred: false);
                write(_connection);
                transaction.Commit();
            }
            catch (Exception exception) when (JournalErrors.IsExpected(exception))
            {
                throw JournalErrors.From(exception, Path);
            }
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _connection.Dispose();
            _directory.Dispose();
        }
    }

    /// <summary>Replaces the copy by the file. Nothing is lost, because the copy is never written.</summary>
    void Reopen()
    {
        var connection = Connect(Path);
        _connection.Dispose();
        (_connection, _isCopy) = (connection, false);
    }
}

/// <summary>
/// Converts errors of the journal's file to messages that include a remedy. See https://www.sqlite.org/rescode.html.
/// </summary>
internal static class JournalErrors
{
    /// <summary>True if an error is caused by the file or its content, not by a bug.</summary>
    public static bool IsExpected(Exception exception) =>
        exception is SqliteException or JsonException or FormatException;

    /// <summary>True if the disk is full or fails, which can end while the service runs.</summary>
    public static bool IsDiskFault(SqliteException exception) => exception.SqliteErrorCode is 10 or 13;

    public static JournalException From(Exception exception, string path) =>
        new(
            (exception as SqliteException)?.SqliteErrorCode switch
            {
                null or 11 or 26 => Damaged(path, exception.Message),
                13 => $"The disk with the journal {path} is full. Free some space; Primacy then continues.",
                8 or 3 or 23 =>
                    $"This user has no permission to write the journal {path}. Grant it, or use another directory with --state.",
                14 =>
                    $"The journal {path} cannot be opened. Check that this user has permission to write to its directory.",
                5 or 6 =>
                    $"The journal {path} is locked by another program, such as a database browser. Close that program.",
                10 => $"The disk with the journal {path} reports an I/O error ({exception.Message}). Check the disk.",
                _ => $"The journal {path} cannot be used: {exception.Message}",
            },
            exception
        );

    /// <summary>Checks the whole file, which is small enough to do so whenever it is opened.</summary>
    public static void ThrowIfDamaged(SqliteConnection connection, string path)
    {
        var findings = connection.Query("PRAGMA quick_check(1)", row => row.GetString(0));
        if (findings is not ["ok"])
            throw new JournalException(Damaged(path, string.Join("; ", findings)));
    }

    static string Damaged(string path, string why) =>
        $"The journal {path} is damaged ({why}). Move it away together with its -wal and -shm files; Primacy then "
        + "starts a new one, without the history and the open incidents.";
}

/// <summary>Reads a journal without locking its directory, also while the service is running.</summary>
internal static class JournalReader
{
    /// <summary>Returns the state of a cluster at a point in time.</summary>
    /// <exception cref="JournalException">There is no journal, or it cannot be read.</exception>
    public static HistoricalView ViewAt(string directory, string cluster, DateTimeOffset at)
    {
        var path = Path.Combine(Path.GetFullPath(directory), StateDirectory.JournalName);
        if (!File.Exists(path))
            throw new JournalException($"There is no journal {path}. Give the directory of the service with --state.");
        return Read(
            path,
            connection =>
            {
                JournalSchema.ThrowIfOutdated(connection, path);
                return ClusterViewRows.At(connection, cluster, at);
            }
        );
    }

    /// <summary>Reads through a read-only connection of its own.</summary>
    public static T Read<T>(string path, Func<SqliteConnection, T> read)
    {
        var settings = new SqliteConnectionStringBuilder
        {
            DataSource = path,
            Mode = SqliteOpenMode.ReadOnly,
            Pooling = false,
        };
        try
        {
            using var connection = new SqliteConnection(settings.ConnectionString);
            connection.Open();
            return read(connection);
        }
        catch (Exception exception) when (JournalErrors.IsExpected(exception))
        {
            throw JournalErrors.From(exception, path);
        }
    }
}
