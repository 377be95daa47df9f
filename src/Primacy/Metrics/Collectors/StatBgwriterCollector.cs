using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>Statistics of the background writer and, before PostgreSQL 17, of the checkpointer.</summary>
internal sealed class StatBgwriterCollector()
    : ViewCollector(
        "stat_bgwriter",
        "pg_catalog.pg_stat_bgwriter",
        [],
        Total("checkpoints_timed", "Scheduled checkpoints.").Until(16),
        Total("checkpoints_req", "Requested checkpoints.").Until(16),
        Total("checkpoint_write_time", "Milliseconds spent writing files in checkpoints.").Until(16),
        Total("checkpoint_sync_time", "Milliseconds spent syncing files in checkpoints.").Until(16),
        Total("buffers_checkpoint", "Buffers written by checkpoints.").Until(16),
        Total("buffers_clean", "Buffers written by the background writer."),
        Total(
            "maxwritten_clean",
            "Cleaning scans that the background writer stopped because it had written too many buffers."
        ),
        Total("buffers_backend", "Buffers written by backends.").Until(16),
        Total("buffers_backend_fsync", "Fsync calls executed by backends.").Until(16),
        Total("buffers_alloc", "Buffers allocated."),
        Total("stats_reset", "Unix time at which the statistics were last reset.")
    );

/// <summary>Usage of the shared buffers, from the extension pg_buffercache; since PostgreSQL 16.</summary>
internal sealed class BuffercacheSummaryCollector()
    : ViewCollector(
        "buffercache_summary",
        Function,
        [],
        Gauge("buffers_used", "Used shared buffers."),
        Gauge("buffers_unused", "Unused shared buffers."),
        Gauge("buffers_dirty", "Dirty shared buffers."),
        Gauge("buffers_pinned", "Pinned shared buffers."),
        Gauge("usagecount_avg", "Mean usage count of the used shared buffers.")
    )
{
    const string Function = "pg_buffercache_summary()";

    protected override int Since => 16;

    protected override string Complete(string sql, CollectorContext context) =>
        sql.Replace(Function, context.Call("pg_buffercache", Function), StringComparison.Ordinal);
}

/// <summary>Statistics of the checkpointer, which has its own view since PostgreSQL 17.</summary>
internal sealed class StatCheckpointerCollector()
    : ViewCollector(
        "stat_checkpointer",
        "pg_catalog.pg_stat_checkpointer",
        [],
        Total("num_timed", "Scheduled checkpoints."),
        Total("num_requested", "Requested checkpoints, including those caused by the amount of WAL."),
        Total("restartpoints_timed", "Scheduled restartpoints, including those that replace a failed one."),
        Total("restartpoints_req", "Requested restartpoints."),
        Total("restartpoints_done", "Performed restartpoints."),
        Total("write_time", "Milliseconds spent writing files in checkpoints and restartpoints."),
        Total("sync_time", "Milliseconds spent syncing files in checkpoints and restartpoints."),
        Total("buffers_written", "Buffers written in checkpoints and restartpoints."),
        Total("stats_reset", "Unix time at which the statistics were last reset.")
    )
{
    protected override int Since => 17;
}
