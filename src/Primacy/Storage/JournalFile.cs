using System.Text.Json;
using Microsoft.Data.Sqlite;
using Primacy.Monitoring;
using Primacy.Repair;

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

    static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The whole file is checked and may be upgraded. systemd waits 90 s for a start.</summary>
    static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(60);

    readonly string _directoryPath;
    readonly JournalThread _thread;
    readonly DiskReserve _reserve;
    StateDirectory? _directory;
    SqliteConnection? _connection;
    bool _isCopy;

    /// <summary>The reason why this process no longer uses the file; null while it does.</summary>
    volatile string? _abandoned;

    JournalFile(string directory)
    {
        _directoryPath = directory;
        _thread = new JournalThread(directory);
        _reserve = new DiskReserve(directory);
        Path = System.IO.Path.Combine(directory, StateDirectory.JournalName);
    }

    public string Path { get; }

    /// <summary>A problem that was found at the start, as sentences; null if there was none.</summary>
    public string? Warning { get; private set; }

    /// <summary>True if nothing is read or written until a restart.</summary>
    public bool IsAbandoned => _abandoned is not null;

    /// <inheritdoc cref="IRepairStore.Reserve"/>
    public ReserveState Reserve { get; private set; }

    /// <inheritdoc cref="JournalThread.HasHung"/>
    public bool HasHung => _thread.HasHung;

    /// <summary>
    /// Opens the journal, and sets a damaged one aside. If it cannot be written, reads come from a
    /// <see cref="JournalCopy"/>, and each write tries to open the file again. If it cannot even be read, it is
    /// abandoned: what was decided without its silences, vetoes and incidents must not be written into it later.
    /// </summary>
    /// <exception cref="JournalException">Another process uses the directory.</exception>
    public static JournalFile Open(string directory)
    {
        var file = new JournalFile(System.IO.Path.GetFullPath(directory));
        try
        {
            file.OpenOrCopy();
        }
        catch (JournalException fault) when (!fault.IsInUse)
        {
            file.Warning = file.Abandon(fault.Message);
        }
        catch
        {
            file.Dispose();
            throw;
        }
        return file;
    }

    void OpenOrCopy()
    {
        try
        {
            Run(TakeDirectory, 2 * CallTimeout);
            Run(() => _connection = ConnectOrReplace(), OpenTimeout);
        }
        catch (JournalException fault) when (!fault.IsInUse)
        {
            if (Run(() => _connection = JournalCopy.TryCreate(Path), OpenTimeout) is null)
                throw;
            _isCopy = true;
        }
    }

    StateDirectory TakeDirectory() => _directory ??= StateDirectory.Take(_directoryPath);

    SqliteConnection ConnectOrReplace()
    {
        try
        {
            return Connect(Path);
        }
        catch (SqliteException damage) when (JournalErrors.IsDamage(damage))
        {
            var kept = TakeDirectory().SetJournalAside();
            Warning =
                $"The journal {Path} was damaged ({damage.Message}) and is kept as {kept}. The new one lacks its "
                + "history, open incidents, silences and instructions for repairs.";
            return Connect(Path);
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
            JournalErrors.ThrowIfDamaged(connection);
            JournalSchema.Migrate(connection, path, copy: path + ".before-upgrade");
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    public T Read<T>(Func<SqliteConnection, T> read) => Use(() => read(_connection!));

    /// <summary>Runs the writes in one transaction, which is durable when this method returns.</summary>
    public void Write(Action<SqliteConnection> write)
    {
        try
        {
            Use(() =>
            {
                Commit(write);
                _reserve.Fill();
                return true;
            });
        }
        catch (JournalException fault)
        {
            var isFull = fault.InnerException is SqliteException cause && JournalErrors.MayLackSpace(cause);
            Reserve =
                !isFull ? ReserveState.Unused
                : _reserve.HasSpace ? ReserveState.InUse
                : ReserveState.Spent;
            throw;
        }
    }

    /// <summary>
    /// Writes a decision about a repair, which may use the <see cref="DiskReserve"/>. It must never take place after it
    /// was reported as failed, so it waits for a disk that hangs.
    /// </summary>
    public void WriteDecision(Action<SqliteConnection> write) =>
        Use(
            () =>
            {
                CommitWithReserve(write);
                return true;
            },
            waitsForOutcome: true
        );

    /// <summary>Throws if the file is abandoned or hangs.</summary>
    public void ThrowIfUnavailable()
    {
        if (_abandoned is { } reason)
            throw new JournalException(reason);
        _thread.ThrowIfHanging();
    }

    public void Dispose()
    {
        try
        {
            Run(Close, CallTimeout);
        }
        catch (Exception fault) when (fault is JournalException or ObjectDisposedException)
        {
            // It hangs, or is already closed.
        }
        _thread.Dispose();

        bool Close()
        {
            _connection?.Dispose();
            _directory?.Dispose();
            return true;
        }
    }

    void Commit(Action<SqliteConnection> write)
    {
        if (_isCopy)
            Reopen();
        using var transaction = _connection!.BeginTransaction(deferred: false);
        write(_connection);
        transaction.Commit();
    }

    void CommitWithReserve(Action<SqliteConnection> write)
    {
        while (true)
        {
            try
            {
                Commit(write);
                return;
            }
            catch (SqliteException fault) when (JournalErrors.MayLackSpace(fault))
            {
                if (!_reserve.TryRelease())
                    throw;
            }
        }
    }

    T Use<T>(Func<T> call, bool waitsForOutcome = false)
    {
        ThrowIfUnavailable();
        try
        {
            return Run(call, CallTimeout, waitsForOutcome);
        }
        // Writes may still succeed in a damaged file, and their notifications would never be read.
        catch (JournalException fault) when (JournalErrors.IsDamage(fault.InnerException))
        {
            throw new JournalException(Abandon(fault.Message), fault);
        }
    }

    T Run<T>(Func<T> call, TimeSpan timeout, bool waitsForOutcome = false)
    {
        try
        {
            return _thread.Run(call, timeout, waitsForOutcome);
        }
        catch (Exception exception) when (JournalErrors.IsExpected(exception))
        {
            throw JournalErrors.From(exception, Path);
        }
    }

    string Abandon(string reason) =>
        _abandoned = $"{reason} Until it is restarted, Primacy monitors and notifies without a journal or repairs.";

    /// <summary>Replaces the copy by the file. Nothing is lost, because the copy is never written.</summary>
    void Reopen()
    {
        TakeDirectory();
        var connection = Connect(Path);
        _connection!.Dispose();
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
        exception is SqliteException or JsonException or FormatException or IOException or UnauthorizedAccessException;

    public static bool IsDamage(Exception? exception) => exception is SqliteException { SqliteErrorCode: 11 or 26 };

    /// <summary>Checks for SQLITE_FULL, IOERR_WRITE as with a quota, and IOERR_SHMSIZE for the WAL's index.</summary>
    public static bool MayLackSpace(SqliteException exception) =>
        exception.SqliteExtendedErrorCode is 13 or 778 or 4874;

    public static JournalException From(Exception exception, string path) =>
        new(
            (exception as SqliteException)?.SqliteErrorCode switch
            {
                null when exception is JsonException or FormatException =>
                    $"An entry of the journal {path} is damaged ({exception.Message}).",
                11 or 26 => $"The journal {path} is damaged ({exception.Message}). A restart sets it aside.",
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
    public static void ThrowIfDamaged(SqliteConnection connection)
    {
        var findings = connection.Query("PRAGMA quick_check(1)", row => row.GetString(0));
        if (findings is not ["ok"])
            throw new SqliteException(string.Join("; ", findings), errorCode: 11);
    }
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
