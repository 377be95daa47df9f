using Primacy.Metrics.Exposition;
using Primacy.Postgres;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// Statements with the highest total execution time, from the extension pg_stat_statements. See
/// https://www.postgresql.org/docs/current/pgstatstatements.html.
/// </summary>
internal sealed class StatStatementsCollector : ICollector
{
    /// <summary>The major version since which shared, local and temporary blocks have separate columns.</summary>
    const int SharedSince = 17;

    const int Labels = 3;

    const string Extension = "pg_stat_statements";

    readonly MetricFamily[] _numbers =
    [
        Of("calls_total", "Number of executions of the statement."),
        Of("seconds_total", "Seconds spent executing the statement."),
        Of("rows_total", "Rows that the statement returned or modified."),
        Of("block_read_seconds_total", "Seconds that the statement spent reading blocks."),
        Of("block_write_seconds_total", "Seconds that the statement spent writing blocks."),
    ];

    readonly MetricFamily _text = MetricFamily.Counter(
        "pg_stat_statements_query_id",
        "Always 1; the label query has the text of the statement with this queryid.",
        "queryid",
        "query"
    );

    public string Name => "stat_statements";

    public IReadOnlyList<MetricFamily> Families => [.. _numbers, _text];

    public void Collect(CollectorContext context)
    {
        var filter = context.Server.Statements;
        var exported = new HashSet<string>();
        context.Query(
            Sql(filter, context),
            row =>
            {
                var (user, database, statement) = (row.Label(0), row.Label(1), row.Label(2));
                for (var i = 0; i < _numbers.Length; i++)
                    context.Add(_numbers[i], row.Number(i + Labels, otherwise: 0), user, database, statement);
                if (filter.HasText && exported.Add(statement))
                    context.Add(_text, 1, statement, row.Label(Labels + _numbers.Length));
            }
        );
    }

    static MetricFamily Of(string name, string help) =>
        MetricFamily.Counter("pg_stat_statements_" + name, help, "user", "datname", "queryid");

    /// <summary>
    /// Sums the rows of a statement: pg_stat_statements has one for each way of execution, and no queryid for
    /// statements that the role may not read. Leaves out the fastest tenth, as postgres_exporter does.
    /// </summary>
    static string Sql(StatementFilter filter, CollectorContext context)
    {
        var shared = context.Server.Version.IsAtLeast(SharedSince) ? "shared_" : "";
        return $"""
            SELECT pg_get_userbyid(s.userid), d.datname, coalesce(s.queryid::text, 'unknown'),
                   sum(s.calls), sum(s.total_exec_time) / 1000, sum(s.rows),
                   sum(s.{shared}blk_read_time) / 1000, sum(s.{shared}blk_write_time) / 1000,
                   min(left(s.query, {filter.TextLength}))
              FROM {context.Call(Extension, $"{Extension}({filter.HasText})")} AS s
              CROSS JOIN (SELECT percentile_cont(0.1) WITHIN GROUP (ORDER BY total_exec_time) AS time
                            FROM {context.Call(Extension, $"{Extension}(false)")}) AS short
              JOIN pg_catalog.pg_database AS d ON d.oid = s.dbid
             WHERE s.total_exec_time > short.time
               AND d.datname <> ALL ({SqlText.ArrayOf(filter.ExcludedDatabases, "name")})
               AND pg_get_userbyid(s.userid) <> ALL ({SqlText.ArrayOf(filter.ExcludedUsers, "name")})
             GROUP BY s.userid, d.datname, s.queryid
             ORDER BY sum(s.total_exec_time) DESC LIMIT {filter.Limit}
            """;
    }
}
