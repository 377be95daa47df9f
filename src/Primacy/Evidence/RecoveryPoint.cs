using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>The minimum recovery point in the control file of a standby, which every role may read.</summary>
internal sealed record RecoveryPoint(TimelineId Timeline, Lsn At)
{
    const string Sql = "SELECT min_recovery_end_timeline, min_recovery_end_lsn FROM pg_catalog.pg_control_recovery()";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns null if the server cannot be read.</summary>
    public static async Task<RecoveryPoint?> ReadAsync(
        ConnectionSettings standby,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(Timeout, time, cancellation);
        try
        {
            await using var server = await PostgresConnection.OpenAsync(standby, Timeout, deadline.Token);
            var row = await server.QueryRowAsync(Sql);
            return new(new(uint.Parse(row[0] ?? "", CultureInfo.InvariantCulture)), Lsn.Parse(row[1]));
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            return null;
        }
    }
}
