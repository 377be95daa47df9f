using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// The statements that read details and the number of clients, every few seconds and whenever something has changed.
/// Other probes use <see cref="PositionQuery"/>.
/// </summary>
/// <remarks>
/// Functions of a primary fail during recovery, and a promotion may happen while a statement runs. So each has a check
/// of its own, and only the first column determines the role. See
/// https://www.postgresql.org/docs/current/functions-admin.html. The replay position stays in memory after recovery: on
/// a promoted primary it is the switch point that the history file contains, and it is null after a clean start.
///
/// Settings of Primacy's own role, database or session are not those of other clients. They do not count for
/// default_transaction_read_only, although they hide the server's own value.
/// </remarks>
internal static class ProbeQuery
{
    const string Position = """
        SELECT CASE WHEN pg_is_in_recovery() THEN NULL ELSE pg_current_wal_lsn() END,
               CASE WHEN pg_is_in_recovery() THEN NULL ELSE pg_walfile_name(pg_current_wal_lsn()) END,
               pg_last_wal_receive_lsn(),
               pg_last_wal_replay_lsn(),
               pg_postmaster_start_time(),
               CASE WHEN current_setting('default_transaction_read_only')::bool
                    THEN (SELECT source NOT IN ('database', 'user', 'database user', 'client', 'session')
                            FROM pg_settings WHERE name = 'default_transaction_read_only')
                    ELSE false END,
               current_setting('default_transaction_read_only')
        """;

    const string Receiver = """
               now(),
               pg_last_xact_replay_timestamp(),
               receiver.pid,
               receiver.status,
               receiver.received_tli
        """;

    /// <summary>Settings, archiver, and logical or lost slots. Every role may read them.</summary>
    /// <remarks>
    /// An archive_command can contain secrets, so only its hash leaves the server. Before PostgreSQL 15, reading the
    /// archiver's statistics waits for the statistics collector, up to ten seconds. Columns of slots that a version
    /// lacks resolve to those of the outer query, "absent".
    /// </remarks>
    const string Setup = $$"""
               (SELECT string_agg(current_setting(name), ',')
                  FROM unnest('{{{ServerSetup.LimitNames}}}'::text[]) AS name),
               current_setting('full_page_writes')::bool
                   AND 'on' IN (current_setting('data_checksums'), current_setting('wal_log_hints')),
               current_setting('synchronous_commit') NOT IN ('off', 'local'),
               current_setting('recovery_min_apply_delay') <> '0',
               current_setting('synchronized_standby_slots', true),
               CASE WHEN current_setting('archive_command') NOT IN ('true', '/bin/true', '/usr/bin/true', ':', 'cd .')
                    THEN NULLIF(current_setting('archive_mode'), 'off') END,
               hashtext(NULLIF(concat(current_setting('archive_library', true), current_setting('archive_command')), '')),
               CASE WHEN current_setting('archive_mode') <> 'off' AND current_setting('server_version_num')::int4 >= 150000
                    THEN (SELECT last_failed_wal FROM pg_stat_get_archiver()
                           WHERE last_failed_time > GREATEST(last_archived_time, pg_postmaster_start_time())) END,
               NULLIF(current_setting('primary_slot_name'), ''),
               (SELECT (SELECT string_agg(CASE WHEN slot_type = 'physical' THEN slot_name::text ELSE
                                          format('%s,%s,%s,%s,%s', slot_name, confirmed_flush_lsn, failover, synced,
                                                 wal_status = 'lost' OR conflicting) END, ' ')
                          FROM pg_get_replication_slots()
                         WHERE (slot_type = 'logical' OR wal_status = 'lost') AND NOT temporary)
                  FROM (SELECT false, false, false) AS absent (failover, synced, conflicting))
        """;

    /// <summary>
    /// Everything except the number of clients: a row for each standby, with the server's own columns repeated, or one
    /// row without standby columns if there is none. pg_stat_replication would build a row for every session.
    /// </summary>
    public const string Details = $"""
        {Position},
        {Receiver},
               control.system_identifier,
               current_setting('server_version_num')::int4,
               current_setting('cluster_name'),
               host(inet_server_addr()),
               inet_server_port(),
               current_setting('restore_command') <> '',
               CASE WHEN NOT pg_has_role('pg_read_all_stats', 'USAGE') THEN quote_ident(current_user) END,
               receiver.sender_host,
               receiver.sender_port,
               receiver.slot_name,
               receiver.conninfo,
               EXTRACT(EPOCH FROM clock_timestamp() - receiver.last_msg_receipt_time)::float8,
               current_setting('synchronous_standby_names'),
               CASE WHEN current_setting('max_standby_streaming_delay') = '-1' THEN -1
                    ELSE EXTRACT(EPOCH FROM current_setting('recovery_min_apply_delay')::interval
                                            + current_setting('max_standby_streaming_delay')::interval)
                    END::float8,
               CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END,
               CASE WHEN NOT pg_is_in_recovery() THEN NULL
                    WHEN current_setting('recovery_target') <> '' THEN 'recovery_target'
                    WHEN current_setting('recovery_target_lsn') <> '' THEN 'recovery_target_lsn'
                    WHEN current_setting('recovery_target_name') <> '' THEN 'recovery_target_name'
                    WHEN current_setting('recovery_target_time') <> '' THEN 'recovery_target_time'
                    WHEN current_setting('recovery_target_xid') <> '' THEN 'recovery_target_xid' END,
               CASE WHEN pg_is_in_recovery() AND pg_has_role('pg_read_all_settings', 'USAGE')
                    THEN current_setting('primary_conninfo') <> '' ELSE false END,
               sender.pid,
               session.application_name,
               host(session.client_addr),
               sender.state,
               sender.sync_state,
               sender.replay_lsn,
               sender.reply_time,
               session.datid IS NOT NULL,
        {Setup},
               {PositionQuery.EndedTransactions}
          FROM pg_control_system() AS control
         CROSS JOIN pg_stat_get_wal_receiver() AS receiver
          LEFT JOIN (pg_stat_get_wal_senders() AS sender
                     CROSS JOIN LATERAL (SELECT application_name, client_addr, datid
                                           FROM pg_stat_get_activity(sender.pid) LIMIT 1) AS session)
                ON sender.state <> 'backup' AND session.application_name <> '{SessionParameters.WalReaderName}'
        """;

    /// <summary>
    /// Disables timeouts that the role or the database may have set, and that older versions do not know.
    /// </summary>
    public const string DisableTimeouts = """
        SELECT count(set_config(name, '0', false))
          FROM pg_settings
         WHERE name IN ('idle_session_timeout', 'lock_timeout', 'transaction_timeout') AND setting <> '0'
        """;

    /// <summary>
    /// The number of client connections and of free ones, the sessions whose commit waits for standbys, the probe's own
    /// session and all of Primacy, the signs of HA managers, the wait of replay, some addresses of clients, the
    /// refusals of guards, the age of the newest session, the running guard, and the hosts of active clients. It costs
    /// a server 6 µs per session.
    /// Managers and the caller of pg_promote are not clients. Nor is a session that is logging in, which PostgreSQL 18
    /// and later list without a name: it may be Primacy's own.
    /// </summary>
    public const string Clients = $"""
        SELECT count(*) FILTER (WHERE is_application)::int4,
               (current_setting('max_connections')::int4 - current_setting('superuser_reserved_connections')::int4
                   - COALESCE(current_setting('reserved_connections', true)::int4, 0)
                   - count(*) FILTER (WHERE is_client))::int4,
               string_agg(concat(backend_xid, '@', id, '@', EXTRACT(EPOCH FROM xact_start)), ' ')
                   FILTER (WHERE wait_event = 'SyncRep'),
               string_agg(id, ' ') FILTER (WHERE pid = pg_backend_pid()),
               string_agg(id, ' ') FILTER (WHERE application_name = current_setting('application_name')),
               count(*) FILTER (WHERE {SessionQueries.IsPatroni}) > 0,
               CASE WHEN pg_has_role('pg_read_all_settings', 'USAGE')
                    THEN current_setting('shared_preload_libraries') END,
               max(wait_event_type || ' ' || wait_event) FILTER (WHERE backend_type = 'startup'),
               array_to_string((array_agg(DISTINCT host(client_addr))
                                    FILTER (WHERE is_application AND client_addr IS NOT NULL))[1:4], ' '),
               {SessionQueries.HasPgAutoFailover},
               {GuardStatement.Aggregate},
               EXTRACT(EPOCH FROM clock_timestamp() - max(backend_start) FILTER (WHERE is_application))::float8,
               {GuardSessionName.Aggregate},
               string_agg(DISTINCT COALESCE(host(client_addr), '{ConnectionUsage.LocalClient}'), ' ')
                   FILTER (WHERE is_application AND state <> 'idle' AND state_change > now() - interval '10 s')
          FROM (SELECT *, pid || '@' || EXTRACT(EPOCH FROM backend_start) AS id,
                       backend_type = 'client backend' AS is_client,
                       {SessionQueries.IsApplication} AND state <> 'starting'
                           AND wait_event IS DISTINCT FROM 'Promote' AS is_application
                  FROM pg_stat_activity) AS session
         WHERE backend_type IN ('client backend', 'startup') OR pid = pg_backend_pid()
        """;

    /// <summary>
    /// Checks whether a paused standby is within a record. PostgreSQL only pauses there for a change of the primary's
    /// limits that it cannot follow, after it has written the end of that record to the control file.
    /// </summary>
    public const string PausedByLimit =
        "SELECT (min_recovery_end_lsn > pg_last_wal_replay_lsn())::text FROM pg_control_recovery()";

    /// <summary>The database that has used up the transaction or multixact IDs, but for PostgreSQL's reserve.</summary>
    public const string WrappedDatabase = """
        SELECT min(quote_ident(datname)) FROM pg_database
         WHERE datconnlimit <> -2
           AND GREATEST(age(datfrozenxid), mxid_age(datminmxid)) >= 2147483647
               - CASE WHEN current_setting('server_version_num')::int4 < 140000 THEN 1000000 ELSE 3000000 END
        """;

    /// <summary>The open databases of applications if all are read-only by default, and no role is exempt.</summary>
    public const string ReadOnlyDatabases = $"""
        WITH setting AS (SELECT setdatabase, setrole, split_part(item, '=', 2)::bool AS is_on
                           FROM pg_db_role_setting, unnest(setconfig) AS item
                          WHERE starts_with(item, 'default_transaction_read_only='))
        SELECT CASE WHEN (SELECT bool_and(is_on) FROM setting) THEN
               (SELECT left(string_agg(quote_ident(datname), ', ' ORDER BY datname), 1000) FROM pg_database
                 WHERE NOT datistemplate AND NOT {DatabaseQueries.IsClosed} AND datname <> 'repmgr'
                   AND (datname <> current_database() OR {DatabaseQueries.HasTables})
                HAVING bool_and(oid IN (SELECT setdatabase FROM setting WHERE setrole = 0))) END
        """;

    /// <summary>The oldest file that has waited for the archiver for more than ten seconds.</summary>
    public const string OverdueArchiveFile = """
        SELECT min(left(name, -6)) FROM pg_ls_archive_statusdir()
         WHERE name LIKE '%.ready' AND modification < now() - interval '10 s'
        """;

    /// <summary>A database for whose collation this server has another version. It needs PostgreSQL 15.</summary>
    public const string MissortedDatabase = """
        SELECT min(quote_ident(datname)) FROM pg_database
         WHERE datallowconn AND datcollversion <> pg_database_collation_actual_version(oid)
        """;

    /// <summary>Indexes of the columns of <see cref="Details"/>.</summary>
    public enum Column
    {
        Written,
        WalFile,
        Received,
        Replayed,
        StartedAt,
        IsReadOnly,
        ReadOnlySetting,
        Now,
        ReplayedCommitAt,
        ReceiverProcess,
        ReceiverStatus,
        ReceivedTimeline,
        System,
        Version,
        ClusterName,
        Address,
        Port,
        HasArchive,
        BlindRole,
        SenderHost,
        SenderPort,
        SlotName,
        Conninfo,
        SilentSeconds,
        SynchronousStandbyNames,
        ReplayDelay,
        IsReplayPaused,
        RecoveryTarget,
        HasPrimaryConninfo,
        SenderProcess,
        StandbyName,
        StandbyAddress,
        StandbyState,
        SyncState,
        StandbyReplayed,
        StandbyRepliedAt,
        IsLogical,
        Limits,
        IsRewindable,
        CommitsWaitForStandbys,
        IsDelayed,
        SynchronizedStandbySlots,
        ArchiveMode,
        ArchiveCommandHash,
        FailingArchiveFile,
        PrimarySlotName,
        Slots,
        EndedTransactions,
    }
}
