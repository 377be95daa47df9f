using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>
/// Finds where a primary has left the history of the server on this host. The role with which a manager runs pg_rewind
/// suffices, which may lack REPLICATION.
/// </summary>
internal static class PrimaryFork
{
    const string Sql = "SELECT system_identifier::text, pg_is_in_recovery()::text FROM pg_control_system()";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>Returns null if the histories are equal.</summary>
    /// <exception cref="RejoinException">It does not respond, or is not a primary of the same cluster.</exception>
    public static async Task<HistoryFork?> FindAsync(
        LocalServer local,
        ConnectionSettings primary,
        CancellationToken cancellation
    )
    {
        var (control, name) = (await local.ReadControlDataAsync(cancellation), $"{primary.Host}:{primary.Port}");
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(primary, Timeout, cancellation);
            var row = await connection.QueryRowAsync(Sql);
            if (row[0] != control.System)
                throw new RejoinException($"{name} and {local.DataDirectory} are not of the same cluster");
            if (row[1] is "true" || await WalServerInfo.ReadTimelineAsync(connection) is not { } timeline)
                throw new RejoinException($"{name}{KeptPrimary.NotAPrimary}");
            var switches = await ReadSwitchesAsync(connection, primary, timeline, cancellation);
            return new LocalWal(local, control).FindFork(timeline, switches);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            throw new RejoinException($"cannot read the primary {name}: {ConnectionErrors.Describe(fault)}", fault);
        }
    }

    static async Task<EquatableArray<TimelineSwitch>> ReadSwitchesAsync(
        PostgresConnection connection,
        ConnectionSettings primary,
        TimelineId timeline,
        CancellationToken cancellation
    )
    {
        if (timeline.Value == 1)
            return [];
        try
        {
            var file = $"{DataFiles.Wal}/{HistoryFile.NameOf(timeline)}";
            var row = await connection.QueryRowAsync($"SELECT encode(pg_read_binary_file('{file}'), 'escape')");
            return HistoryFile.Read(row[0] ?? "")
                ?? throw new InvalidDataException($"the primary's {file} is malformed");
        }
        catch (ServerErrorException denial) when (denial.SqlState is SqlStates.InsufficientPrivilege)
        {
            await using var replication = await PostgresConnection.OpenForReplicationAsync(
                primary,
                Timeout,
                cancellation
            );
            return await WalServerInfo.ReadSwitchesAsync(replication, timeline);
        }
    }
}
