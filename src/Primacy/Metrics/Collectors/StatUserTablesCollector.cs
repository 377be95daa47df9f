using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

/// <summary>Cumulative statistics of each table of the connected database.</summary>
internal sealed class StatUserTablesCollector()
    : ViewCollector(
        "stat_user_tables",
        "pg_catalog.pg_stat_user_tables",
        [new("datname", "current_database()"), new("schemaname"), new("relname")],
        Counter("seq_scan", "Sequential scans on the table."),
        Counter("seq_tup_read", "Rows read by sequential scans."),
        Counter("idx_scan", "Index scans on the table."),
        Counter("idx_tup_fetch", "Rows fetched by index scans."),
        Counter("n_tup_ins", "Rows inserted."),
        Counter("n_tup_upd", "Rows updated."),
        Counter("n_tup_del", "Rows deleted."),
        Counter("n_tup_hot_upd", "Rows updated without new index entries (HOT)."),
        Gauge("n_live_tup", "Estimated number of live rows."),
        Gauge("n_dead_tup", "Estimated number of dead rows."),
        Gauge("n_mod_since_analyze", "Estimated number of rows modified since the last analyze."),
        Gauge("last_vacuum", "Unix time at which the table was last manually vacuumed; 0 for never."),
        Gauge("last_autovacuum", "Unix time at which autovacuum last vacuumed the table; 0 for never."),
        Gauge("last_analyze", "Unix time at which the table was last manually analyzed; 0 for never."),
        Gauge("last_autoanalyze", "Unix time at which autovacuum last analyzed the table; 0 for never."),
        Counter("vacuum_count", "Number of times the table was manually vacuumed."),
        Counter("autovacuum_count", "Number of times autovacuum vacuumed the table."),
        Counter("analyze_count", "Number of times the table was manually analyzed."),
        Counter("autoanalyze_count", "Number of times autovacuum analyzed the table."),
        Gauge("index_size_bytes", "Size of the table's indexes in bytes.", "pg_indexes_size(relid)"),
        Gauge(
            "table_size_bytes",
            "Size of the table in bytes, including TOAST, free space map and visibility map, without indexes.",
            "pg_table_size(relid)"
        )
    );

/// <summary>Block reads and cache hits of each index of the connected database.</summary>
internal sealed class StatioUserIndexesCollector()
    : ViewCollector(
        "statio_user_indexes",
        "pg_catalog.pg_statio_user_indexes",
        [new("schemaname"), new("relname"), new("indexrelname")],
        Total("idx_blks_read", "Blocks of the index read from files."),
        Total("idx_blks_hit", "Blocks of the index found in shared buffers.")
    );

/// <summary>Block reads and cache hits of each table of the connected database.</summary>
internal sealed class StatioUserTablesCollector()
    : ViewCollector(
        "statio_user_tables",
        "pg_catalog.pg_statio_user_tables",
        [new("datname", "current_database()"), new("schemaname"), new("relname")],
        Counter("heap_blocks_read", "Blocks of the table read from files.", "heap_blks_read"),
        Counter("heap_blocks_hit", "Blocks of the table found in shared buffers.", "heap_blks_hit"),
        Counter("idx_blocks_read", "Blocks of its indexes read from files.", "idx_blks_read"),
        Counter("idx_blocks_hit", "Blocks of its indexes found in shared buffers.", "idx_blks_hit"),
        Counter("toast_blocks_read", "Blocks of its TOAST table read from files.", "toast_blks_read"),
        Counter("toast_blocks_hit", "Blocks of its TOAST table found in shared buffers.", "toast_blks_hit"),
        Counter("tidx_blocks_read", "Blocks of its TOAST table's index read from files.", "tidx_blks_read"),
        Counter("tidx_blocks_hit", "Blocks of its TOAST table's index found in shared buffers.", "tidx_blks_hit")
    );
