using Primacy.Metrics.Exposition;
using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>Sessions by database and state, including 0 for combinations without sessions.</summary>
internal sealed class StatActivityCollector()
    : ViewCollector(
        "stat_activity",
        """
        pg_catalog.pg_database AS d
          CROSS JOIN unnest(ARRAY['active', 'idle', 'idle in transaction', 'idle in transaction (aborted)',
            'fastpath function call', 'disabled']) AS doing(state)
          LEFT JOIN pg_catalog.pg_stat_activity AS a
            ON a.datname = d.datname AND a.state = doing.state AND a.pid <> pg_backend_pid()
         GROUP BY d.datname, doing.state, a.usename, a.application_name, a.backend_type, a.wait_event_type, a.wait_event
        """,
        [
            new("datname", "d.datname"),
            new("state", "doing.state"),
            new("usename"),
            new("application_name"),
            new("backend_type"),
            new("wait_event_type"),
            new("wait_event"),
        ],
        Gauge("count", "Number of sessions, without this one.", "count(a.pid)"),
        Gauge(
            "max_tx_duration",
            "Age of the oldest of their transactions in seconds; 0 if there is none.",
            "extract(epoch FROM now() - min(a.xact_start))"
        )
    );

/// <summary>Number and age of open transactions, without those of autovacuum and of this session.</summary>
internal sealed class LongRunningTransactionsCollector()
    : ViewCollector(
        "long_running_transactions",
        """
        pg_catalog.pg_stat_activity
         WHERE xact_start IS NOT NULL AND state IS DISTINCT FROM 'idle' AND pid <> pg_backend_pid()
           AND query NOT LIKE 'autovacuum:%'
        """,
        [],
        Gauge("", "Open transactions.", "count(*)"),
        Gauge(
            "oldest_timestamp_seconds",
            "Age of the oldest open transaction in seconds (not a timestamp); 0 if there is none.",
            "extract(epoch FROM clock_timestamp() - min(xact_start))"
        )
    );

/// <summary>Histogram of the time that sessions have been idle.</summary>
internal sealed class ProcessIdleCollector : ICollector
{
    static readonly double[] Bounds = [1, 2, 5, 15, 30, 60, 90, 120, 300];

    static readonly string Sql = $"""
        SELECT application_name, state, sum(age::bigint), count(*),
               {string.Join(", ", Bounds.Select(bound => $"count(*) FILTER (WHERE age <= {bound})"))}
          FROM (SELECT application_name, state, extract(epoch FROM now() - state_change) AS age
                  FROM pg_catalog.pg_stat_activity
                 WHERE starts_with(state, 'idle') AND pid <> pg_backend_pid()) AS idle
         GROUP BY application_name, state
        """;

    readonly MetricFamily _seconds = MetricFamily.Histogram(
        "pg_process_idle_seconds",
        "Seconds for which sessions have been idle.",
        "application_name",
        "state"
    );

    public string Name => "process_idle";

    public IReadOnlyList<MetricFamily> Families => [_seconds];

    public void Collect(CollectorContext context) =>
        context.Query(
            Sql,
            row =>
            {
                var below = new KeyValuePair<double, double>[Bounds.Length];
                for (var i = 0; i < below.Length; i++)
                    below[i] = KeyValuePair.Create(Bounds[i], row.Number(i + 4, otherwise: 0));
                var (sum, count) = (row.Number(2, otherwise: 0), row.Number(3, otherwise: 0));
                context.AddHistogram(_seconds, below, sum, count, row.Label(0), row.Label(1));
            }
        );
}

/// <summary>Autovacuum workers and the tables that they process.</summary>
internal sealed class StatActivityAutovacuumCollector()
    : ViewCollector(
        "stat_activity_autovacuum",
        "pg_catalog.pg_stat_activity WHERE query LIKE 'autovacuum:%'",
        [new("relname", "split_part(query, '.', 2)")],
        Gauge(
            "timestamp_seconds",
            "Unix time at which the worker started with the table.",
            "extract(epoch FROM xact_start)"
        )
    )
{
    protected override double? WhereNull => null;
}
