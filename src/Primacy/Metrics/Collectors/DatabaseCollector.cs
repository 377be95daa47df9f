using Primacy.Metrics.Exposition;
using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>Size and connection limit of each database that is not excluded.</summary>
internal sealed class DatabaseCollector : ICollector
{
    /// <summary>
    /// Without the right to read a database's size, <c>pg_database_size</c> would fail the whole query.
    /// </summary>
    const string Sql = """
        SELECT datname, datconnlimit,
               CASE WHEN has_database_privilege(oid, 'CONNECT') OR pg_has_role('pg_read_all_stats', 'USAGE')
                    THEN pg_database_size(oid) END
          FROM pg_catalog.pg_database
        """;

    readonly MetricFamily _size = MetricFamily.Gauge(
        "pg_database_size_bytes",
        "Disk space used by the database.",
        "datname"
    );
    readonly MetricFamily _limit = MetricFamily.Gauge(
        "pg_database_connection_limit",
        "Maximum number of concurrent connections to the database; -1 for no limit.",
        "datname"
    );

    public string Name => "database";

    public IReadOnlyList<MetricFamily> Families => [_size, _limit];

    public void Collect(CollectorContext context) =>
        context.Query(
            Sql,
            row =>
            {
                var name = row.Label(0);
                if (context.Server.IsExcluded(name))
                    return;
                context.Add(_limit, row.Number(1, otherwise: 0), name);
                if (!row.IsNull(2))
                    context.Add(_size, row.Number(2), name);
            }
        );
}

/// <summary>Distance of each database from transaction ID and multixact wraparound.</summary>
internal sealed class DatabaseWraparoundCollector()
    : ViewCollector(
        "database_wraparound",
        "pg_catalog.pg_database WHERE datallowconn",
        [new("datname")],
        Gauge(
            "age_datfrozenxid_seconds",
            "Age of the oldest unfrozen transaction ID, in transactions (not seconds).",
            "age(datfrozenxid)"
        ),
        Gauge(
            "age_datminmxid_seconds",
            "Age of the oldest multixact ID, in multixacts (not seconds).",
            "mxid_age(datminmxid)"
        )
    );
