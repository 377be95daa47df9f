using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>Statistics of the background writer and, before PostgreSQL 17, of the checkpointer.</summary>
internal sealed class StatBgwriterCollector()
    : ViewCollector(
        "stat_bgwriter",
        "pg_catalog.pg_stat_bgwriter",
        [],
        Counter("checkpoints_timed_total", "Scheduled checkpoints.", "checkpoints_timed").Until(16),
        Counter("checkpoints_req_total", "Requested checkpoints.", "checkpoints_req").Until(16),
        Counter(
                "checkpoint_write_time_total",
                "Milliseconds spent writing files in checkpoints.",
                "checkpoint_write_time"
            )
            .Until(16),
        Counter(
                "checkpoint_sync_time_total",
                "Milliseconds spent syncing files in checkpoints.",
                "checkpoint_sync_time"
            )
            .Until(16),
        Counter("buffers_checkpoint_total", "Buffers written by checkpoints.", "buffers_checkpoint").Until(16),
        Counter("buffers_clean_total", "Buffers written by the background writer.", "buffers_clean"),
        Counter(
            "maxwritten_clean_total",
            "Cleaning scans that the background writer stopped because it had written too many buffers.",
            "maxwritten_clean"
        ),
        Counter("buffers_backend_total", "Buffers written by backends.", "buffers_backend").Until(16),
        Counter("buffers_backend_fsync_total", "Fsync calls executed by backends.", "buffers_backend_fsync").Until(16),
        Counter("buffers_alloc_total", "Buffers allocated.", "buffers_alloc"),
        Counter("stats_reset_total", "Unix time at which the statistics were last reset.", "stats_reset")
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
        Counter("num_timed_total", "Scheduled checkpoints.", "num_timed"),
        Counter(
            "num_requested_total",
            "Requested checkpoints, including those caused by the amount of WAL.",
            "num_requested"
        ),
        Counter(
            "restartpoints_timed_total",
            "Scheduled restartpoints, including those that replace a failed one.",
            "restartpoints_timed"
        ),
        Counter("restartpoints_req_total", "Requested restartpoints.", "restartpoints_req"),
        Counter("restartpoints_done_total", "Performed restartpoints.", "restartpoints_done"),
        Counter("write_time_total", "Milliseconds spent writing files in checkpoints and restartpoints.", "write_time"),
        Counter("sync_time_total", "Milliseconds spent syncing files in checkpoints and restartpoints.", "sync_time"),
        Counter("buffers_written_total", "Buffers written in checkpoints and restartpoints.", "buffers_written"),
        Counter("stats_reset_total", "Unix time at which the statistics were last reset.", "stats_reset")
    )
{
    protected override int Since => 17;
}
