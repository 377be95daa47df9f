using Primacy.Postgres;

namespace Primacy.Monitoring;

/// <summary>
/// Finds out whether the disk of a primary is full. No view shows that, and reads continue to succeed. So when writing
/// transactions have been aborted, a query is made to spill to a small temporary file, which needs no privilege and
/// writes no WAL.
/// </summary>
internal sealed class FullDiskCheck(PostgresConnection connection, TimeProvider time)
{
    /// <summary>Only transactions that write have an ID.</summary>
    const string LastAborted = """
        SELECT max(id)
          FROM txid_snapshot_xmax(txid_current_snapshot()) AS upcoming, generate_series(upcoming - 4, upcoming - 1) AS id
         WHERE txid_status(id) = 'aborted'
        """;

    const string Spill = """
        SET LOCAL work_mem = '64kB'; SET LOCAL temp_tablespaces = ''; SELECT count(*) FROM generate_series(1, 5000)
        """;

    /// <summary>Limits the temporary files on a server whose clients roll back all the time.</summary>
    static readonly TimeSpan SpillInterval = TimeSpan.FromMinutes(1);

    string? _lastAborted;
    long? _spilledAt;
    bool _isFull;

    public async Task<bool> IsFullAsync()
    {
        try
        {
            if (!_isFull && !await IsSuspectedAsync())
                return false;
            _spilledAt = time.GetTimestamp();
            await connection.QueryAsync(Spill);
            return _isFull = false;
        }
        catch (ServerErrorException error) when (error.Severity is "ERROR")
        {
            // Other errors, such as a temp_file_limit of our role, say nothing about the server.
            return _isFull = error.SqlState is SqlStates.DiskFull;
        }
    }

    async Task<bool> IsSuspectedAsync()
    {
        if (_spilledAt is { } at && time.GetElapsedTime(at) < SpillInterval)
            return false;
        if (await connection.QueryRowAsync(LastAborted) is not [{ } aborted] || aborted == _lastAborted)
            return false;
        _lastAborted = aborted;
        return true;
    }
}
