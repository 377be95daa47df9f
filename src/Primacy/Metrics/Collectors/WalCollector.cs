using Primacy.Metrics.Exposition;
using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>Number and size of WAL segments in pg_wal, without history, backup label and partial files.</summary>
internal sealed class WalCollector()
    : ViewCollector(
        "wal",
        "pg_catalog.pg_ls_waldir() WHERE name ~ '^[[:digit:]A-F]{24}$'",
        [],
        Gauge("segments", "Number of WAL segments on disk.", "count(*)"),
        Gauge("size_bytes", "Total size of the WAL segments on disk.", "sum(size)")
    );

internal sealed class StatArchiverCollector()
    : ViewCollector(
        "stat_archiver",
        "pg_catalog.pg_stat_archiver",
        [],
        Counter("archived_count", "WAL files archived."),
        Counter("failed_count", "Failed attempts to archive a WAL file."),
        Gauge(
            "last_archive_age",
            "Seconds since the last WAL file was archived; NaN if there was none.",
            "extract(epoch FROM now() - last_archived_time)"
        )
    )
{
    protected override double? WhereNull => double.NaN;
}

/// <summary>
/// Exports nothing, as in postgres_exporter since PostgreSQL 10. It exists so that configurations that name it stay
/// valid.
/// </summary>
internal sealed class XlogLocationCollector : ICollector
{
    public string Name => "xlog_location";

    public IReadOnlyList<MetricFamily> Families => [];

    public void Collect(CollectorContext context) { }
}
