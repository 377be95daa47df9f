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

    /// <summary>Returns the server behind a connection. The timeline of a standby is the default value.</summary>
    public static async Task<RepairTarget> IdentifyAsync(PostgresConnection session, string cluster, Instance instance)
    {
        var row = await session.QueryRowAsync(Sql);
        return new(
            cluster,
            instance.Id,
            instance.Host,
            instance.Port,
            new((ulong)long.Parse(row[0]!, CultureInfo.InvariantCulture)),
            row[1] is { } timeline ? new(uint.Parse(timeline, CultureInfo.InvariantCulture)) : default,
            DateTimeOffset.UnixEpoch.AddMicroseconds(long.Parse(row[2]!, CultureInfo.InvariantCulture))
        );
    }

    /// <summary>Returns the difference as a sentence; null if it is the same server.</summary>
    public static async Task<string?> FindDifferenceAsync(PostgresConnection session, RepairTarget expected)
    {
        var found = await IdentifyAsync(session, expected.Cluster, expected.ToInstance());
        if (found.System != expected.System)
            return $"{expected.Instance} has the system identifier {found.System}, expected {expected.System}.";
        if (found.Timeline == default)
            return $"{expected.Instance} is no longer a primary.";
        return found.Timeline != expected.Timeline
            ? $"{expected.Instance} is on timeline {found.Timeline}, expected {expected.Timeline}."
            : FindRestart(found, expected);
    }

    /// <summary>Returns a sentence if another postmaster responds; null if it is the same one, in any role.</summary>
    public static async Task<string?> FindRestartAsync(PostgresConnection session, RepairTarget expected) =>
        FindRestart(await IdentifyAsync(session, expected.Cluster, expected.ToInstance()), expected);

    static string? FindRestart(RepairTarget found, RepairTarget expected) =>
        found.StartedAt == expected.StartedAt
            ? null
            : $"{expected.Instance} was started at {found.StartedAt:O}, expected {expected.StartedAt:O}.";
}
