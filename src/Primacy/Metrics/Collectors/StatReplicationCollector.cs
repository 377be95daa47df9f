using Primacy.Postgres;
using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>Connected standbys and other WAL receivers, without Primacy's own.</summary>
internal sealed class StatReplicationCollector()
    : ViewCollector(
        "stat_replication",
        $"""
        (SELECT *, CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END AS written
           FROM pg_catalog.pg_stat_replication WHERE application_name <> '{SessionParameters.WalReaderName}') AS r
        """,
        [new("application_name"), new("client_addr"), new("slot_name", "pid"), new("state")],
        Gauge("pg_current_wal_lsn_bytes", "Current WAL position of the server in bytes.", "(written - '0/0')::float8"),
        Gauge(
            "pg_wal_lsn_diff",
            "Bytes of WAL that the standby has not replayed yet.",
            "(written - replay_lsn)::float8"
        ),
        Unknown("reply_time", "Unix time at which the last reply was sent, by the standby's clock.")
    )
{
    protected override double? WhereNull => double.NaN;
}

/// <summary>Replay lag of a standby. The role itself is exported from the probes.</summary>
internal sealed class ReplicationCollector()
    : ViewCollector(
        "replication",
        """
        (SELECT greatest(0, extract(epoch FROM now() - pg_last_xact_replay_timestamp())) AS age) AS replay
        """,
        [],
        Gauge(
            "lag_seconds",
            "Seconds since the last replayed transaction; 0 if all received WAL is replayed.",
            """
            CASE WHEN pg_is_in_recovery() AND pg_last_wal_receive_lsn() IS DISTINCT FROM pg_last_wal_replay_lsn()
                 THEN age END
            """
        ),
        Gauge("last_replay_seconds", "Seconds since the last replayed transaction; 0 if none was replayed.", "age")
    );

/// <summary>State of a standby's WAL receiver. As in postgres_exporter, only if it uses a replication slot.</summary>
internal sealed class StatWalReceiverCollector()
    : ViewCollector(
        "stat_wal_receiver",
        "pg_catalog.pg_stat_wal_receiver WHERE slot_name IS NOT NULL",
        [new("upstream_host", "substring(conninfo FROM 'host=''?([^ '']*)')"), new("slot_name"), new("status")],
        Position("receive_start_lsn", "WAL position at which the WAL receiver was started in bytes."),
        Position("flushed_lsn", "Last WAL position received and flushed to disk in bytes."),
        Gauge("receive_start_tli", "Timeline on which the WAL receiver was started."),
        Gauge("received_tli", "Timeline of the last WAL position received and flushed."),
        Time("last_msg_send_time", "Unix time at which the last message was sent, by the sender's clock."),
        Time("last_msg_receipt_time", "Unix time at which the last message was received."),
        Position("latest_end_lsn", "Last WAL position reported to the sender in bytes."),
        Time("latest_end_time", "Unix time at which the last WAL position was reported to the sender."),
        Gauge(
            "upstream_node",
            "Node ID of the upstream, from the name of a repmgr slot.",
            "substring(slot_name FROM 'repmgr_slot_([0-9]*)')"
        )
    )
{
    protected override double? WhereNull => null;

    static ViewMetric Position(string column, string help) =>
        Counter(column, help, $"({column} - '0/0') % 4503599627370496");

    static ViewMetric Time(string column, string help) => Counter(column, help, $"extract(epoch FROM {column})");
}
