using Primacy.Metrics.Exposition;
using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// State of replication slots. See https://www.postgresql.org/docs/current/view-pg-replication-slots.html.
/// </summary>
internal sealed class ReplicationSlotCollector : ICollector
{
    /// <summary>postgres_exporter has the second one since 0.20.</summary>
    static readonly string[] Prefixes = ["pg_replication_slot_", "pg_replication_slots_"];

    const string Sql = """
        SELECT slot_name, slot_type, wal_status, active, confirmed_flush_lsn - '0/0', safe_wal_size,
               CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END - '0/0'
          FROM pg_catalog.pg_replication_slots
        """;

    readonly MetricFamily[] _current = Of("slot_current_wal_lsn", "Current WAL position of the server in bytes.");
    readonly MetricFamily[] _confirmed = Of(
        "slot_confirmed_flush_lsn",
        "Confirmed flush position of an active logical slot in bytes; 0 for a physical slot."
    );
    readonly MetricFamily[] _active = Of("slot_is_active", "1 if the slot is in use.");
    readonly MetricFamily[] _safe = Of(
        "safe_wal_size_bytes",
        "Bytes of WAL that can be written before the slot is in danger of being lost."
    );
    readonly MetricFamily[] _status = Of(
        "wal_status",
        "Always 1; the label wal_status has the availability of the WAL that the slot requires.",
        "wal_status"
    );

    public string Name => "replication_slot";

    public IReadOnlyList<MetricFamily> Families => [.. _current, .. _confirmed, .. _active, .. _safe, .. _status];

    public void Collect(CollectorContext context) =>
        context.Query(
            Sql,
            row =>
            {
                var (name, type, isActive) = (row.Label(0), row.Label(1), row.Number(3, otherwise: 0));
                Add(context, _current, row.Number(6, otherwise: 0), name, type);
                Add(context, _active, isActive, name, type);
                if (isActive > 0)
                    Add(context, _confirmed, row.Number(4, otherwise: 0), name, type);
                if (!row.IsNull(5))
                    Add(context, _safe, row.Number(5), name, type);
                if (!row.IsNull(2))
                    Add(context, _status, 1, name, type, row.Label(2));
            }
        );

    static void Add(
        CollectorContext context,
        MetricFamily[] families,
        double? value,
        params ReadOnlySpan<string?> labels
    )
    {
        foreach (var family in families)
            context.Add(family, value, labels);
    }

    static MetricFamily[] Of(string name, string help, params string[] labels) =>
        Array.ConvertAll(
            Prefixes,
            prefix => MetricFamily.Gauge(prefix + name, help, ["slot_name", "slot_type", .. labels])
        );
}

/// <summary>Replication slots and the amount of WAL that each retains.</summary>
internal sealed class ReplicationSlotsCollector()
    : ViewCollector(
        "replication_slots",
        "pg_catalog.pg_replication_slots",
        [new("slot_name"), new("database")],
        Gauge("active", "1 if the slot is in use."),
        Gauge(
            "pg_wal_lsn_diff",
            "Bytes of WAL that the slot retains.",
            """
            CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END - restart_lsn
            """
        )
    )
{
    protected override double? WhereNull => double.NaN;
}
