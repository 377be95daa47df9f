using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// The statement of most probes, which costs a server little more than an empty one. It reads only what can change
/// during a session: a session does not survive a restart, and a primary keeps its role and timeline until then.
/// </summary>
internal static class PositionQuery
{
    /// <summary>It takes no transaction ID, and reads no statistics.</summary>
    public const string EndedTransactions = "pg_snapshot_xmax(pg_current_snapshot())::text::int8";

    const string OfPrimary =
        $"SELECT current_setting('default_transaction_read_only'), pg_current_wal_lsn(), {EndedTransactions}";

    const string OfStandby = """
        SELECT pg_is_in_recovery(), pid, status, received_tli,
               pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn(),
               date_part('epoch', now() - pg_last_xact_replay_timestamp())
          FROM pg_stat_get_wal_receiver()
        """;

    public static string For(ServerRole role) => role is ServerRole.Primary ? OfPrimary : OfStandby;

    /// <summary>Returns the new position; null if more has changed, so that the details have to be read.</summary>
    public static ServerPosition? Read(ResultRow row, ServerPosition earlier) =>
        earlier.Role is ServerRole.Primary ? ReadPrimary(row, earlier) : ReadStandby(row, earlier);

    static ServerPosition? ReadPrimary(ResultRow row, ServerPosition earlier) =>
        row.Text(0) == earlier.ReadOnlySetting
            ? earlier with
            {
                Lsn = Lsn.Parse(row.GetString(1)),
                EndedTransactions = row.GetInt64(2),
            }
            : null;

    static ServerPosition? ReadStandby(ResultRow row, ServerPosition earlier)
    {
        var isInRecovery = row.GetBoolean(0);
        (int?, string?) receiver = (row.IsNull(1) ? null : row.GetInt32(1), row.Text(2));
        TimelineId? timeline = row.IsNull(3) ? null : new((uint)row.GetInt32(3));
        if (!isInRecovery || receiver != earlier.Receiver || timeline != earlier.Timeline)
            return null;
        return earlier with
        {
            Lsn = row.Text(4) is { } replayed ? Lsn.Parse(replayed) : default,
            Received = row.Text(5) is { } received ? Lsn.Parse(received) : null,
            LagSeconds = row.IsNull(6) ? null : Math.Max(0, row.GetDouble(6)),
        };
    }
}
