using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Opens connections that change a server. Their commits do not wait for standbys: those of a server that is cut off
/// from its standbys would never end.
/// </summary>
internal static class FencingSession
{
    const string SessionSettings =
        "SET default_transaction_read_only = off; SET synchronous_commit = local; SET lock_timeout = '5s'";

    public static async Task<PostgresConnection> OpenAsync(
        ConnectionSettings settings,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var connection = await PostgresConnection.OpenAsync(settings, timeout, cancellation);
        try
        {
            await connection.QueryAsync(SessionSettings);
            return connection;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }
}

/// <summary>Checks that the server behind a connection is the one in the plan.</summary>
internal static class ServerIdentityCheck
{
    const string Sql = """
        SELECT (SELECT system_identifier FROM pg_control_system())::text,
               CASE WHEN NOT pg_is_in_recovery()
                    THEN ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8::text END,
               (EXTRACT(EPOCH FROM pg_postmaster_start_time()) * 1000000)::int8::text
        """;

    /// <summary>Returns the difference as a sentence; null if it is the same server.</summary>
    public static async Task<string?> FindDifferenceAsync(PostgresConnection session, RepairTarget expected)
    {
        var row = await session.QueryRowAsync(Sql);
        var system = new SystemIdentifier((ulong)long.Parse(row[0]!, CultureInfo.InvariantCulture));
        if (system != expected.System)
            return $"{expected.Instance} has the system identifier {system}, expected {expected.System}.";
        if (row[1] is not { } number)
            return $"{expected.Instance} is no longer a primary.";
        var timeline = new TimelineId(uint.Parse(number, CultureInfo.InvariantCulture));
        return timeline != expected.Timeline
            ? $"{expected.Instance} is on timeline {timeline}, expected {expected.Timeline}."
            : FindRestart(row, expected);
    }

    /// <summary>Returns a sentence if another postmaster responds; null if it is the same one, in any role.</summary>
    public static async Task<string?> FindRestartAsync(PostgresConnection session, RepairTarget expected) =>
        FindRestart(await session.QueryRowAsync(Sql), expected);

    static string? FindRestart(string?[] row, RepairTarget expected)
    {
        var started = DateTimeOffset.UnixEpoch.AddMicroseconds(long.Parse(row[2]!, CultureInfo.InvariantCulture));
        return started == expected.StartedAt
            ? null
            : $"{expected.Instance} was started at {started:O}, expected {expected.StartedAt:O}.";
    }
}
