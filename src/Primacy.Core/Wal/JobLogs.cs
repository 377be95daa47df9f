namespace Primacy.Wal;

/// <summary>The run logs of pg_cron and TimescaleDB. Jobs, and the rows that they change, are client work.</summary>
internal static class JobLogs
{
    public static EquatableArray<TablePattern> Tables { get; } =
    [
        new(null, "cron", "job_run_details"),
        new(null, "_timescaledb_internal", "bgw_job_stat"),
        new(null, "_timescaledb_internal", "bgw_job_stat_history"),
        new(null, "_timescaledb_internal", "bgw_policy_chunk_stats"),
        new(null, "_timescaledb_internal", "job_errors"),
    ];

    public static bool IsTable(string schema, string name) =>
        Tables.Any(one => one.Schema == schema && one.Name == name);

    /// <summary>pg_cron draws the number of a run in a transaction of its own.</summary>
    public static bool IsSequence(string schema, string name) => (schema, name) is ("cron", "runid_seq");
}
