using Primacy.Metrics.Exposition;
using Primacy.Postgres;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// Progress of running VACUUM commands. See
/// https://www.postgresql.org/docs/current/progress-reporting.html#VACUUM-PROGRESS-REPORTING.
/// </summary>
internal sealed class StatProgressVacuumCollector : ICollector
{
    const string Prefix = "pg_stat_progress_vacuum_";

    /// <summary>The major version since which dead tuples are limited in bytes instead of rows.</summary>
    const int BytesSince = 17;

    /// <summary>
    /// Names the table only in its own database, because an OID cannot be resolved in another one. The schema public is
    /// left out, as with the default search_path.
    /// </summary>
    const string Sql = """
        SELECT coalesce(datname, 'unknown'),
               CASE WHEN datname = current_database() THEN regexp_replace(relid::regclass::text, '^public[.]', '')
                    ELSE relid::text END,
               phase, heap_blks_total, heap_blks_scanned, heap_blks_vacuumed, index_vacuum_count,
        """;

    const string From = " FROM pg_catalog.pg_stat_progress_vacuum";

    static readonly string[] Phases =
    [
        "initializing",
        "scanning heap",
        "vacuuming indexes",
        "vacuuming heap",
        "cleaning up indexes",
        "truncating heap",
        "performing final cleanup",
    ];

    readonly MetricFamily _phase = MetricFamily.Gauge(
        Prefix + "phase",
        "1 for the current phase of the vacuum, 0 for all others.",
        "datname",
        "relname",
        "phase"
    );

    readonly MetricFamily[] _numbers =
    [
        Number("heap_blks", "Total blocks of the table."),
        Number("heap_blks_scanned", "Scanned blocks of the table."),
        Number("heap_blks_vacuumed", "Vacuumed blocks of the table."),
        Number("index_vacuums", "Completed index vacuum cycles."),
        Number(
            "max_dead_tuples",
            "Dead rows (since PostgreSQL 17 bytes) that can be stored before an index vacuum cycle is needed."
        ),
        Number("num_dead_tuples", "Dead rows (since PostgreSQL 17 bytes) collected since the last index vacuum cycle."),
    ];

    public string Name => "stat_progress_vacuum";

    public IReadOnlyList<MetricFamily> Families => [_phase, .. _numbers];

    public void Collect(CollectorContext context)
    {
        var dead = context.Server.Version.IsAtLeast(BytesSince)
            ? "max_dead_tuple_bytes, dead_tuple_bytes"
            : "max_dead_tuples, num_dead_tuples";
        context.Query($"{Sql} {dead}{From}", row => AddSamples(row, context));
    }

    static MetricFamily Number(string name, string help) =>
        MetricFamily.Gauge(Prefix + name, help, "datname", "relname");

    void AddSamples(ResultRow row, CollectorContext context)
    {
        var (database, table, current) = (row.Label(0), row.Label(1), row.Label(2));
        foreach (var phase in Phases)
            context.Add(_phase, phase == current ? 1 : 0, database, table, phase);
        for (var i = 0; i < _numbers.Length; i++)
            context.Add(_numbers[i], row.Number(i + 3, otherwise: 0), database, table);
    }
}
