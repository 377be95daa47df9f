# Typical custom queries of users, in the YAML styles that they use.
wild_replication:
  query: |
    SELECT CASE WHEN NOT pg_is_in_recovery() THEN 0
                ELSE GREATEST(0, EXTRACT(EPOCH FROM (now() - pg_last_xact_replay_timestamp()))) * 0 END AS lag,
           CASE WHEN pg_is_in_recovery() THEN 1 ELSE 0 END AS is_replica
  master: true
  metrics:
    - lag:
        usage: "GAUGE"
        description: "Replication lag behind master in seconds"
    - is_replica:
        usage: "GAUGE"
        description: "Indicates if this host is a replica"
wild_postmaster:
  query: "SELECT pg_postmaster_start_time as start_time_seconds from pg_postmaster_start_time()"
  master: true
  metrics:
    - start_time_seconds:
        usage: "GAUGE"
        description: "Time at which postmaster started"
wild_database:
  query: "SELECT d.datname, d.oid AS datid, d.datallowconn, age(d.datfrozenxid) * 0 AS age FROM pg_catalog.pg_database d"
  master: true
  cache_seconds: 30
  metrics:
    - datname:
        usage: "LABEL"
        description: "Name of the database"
    - datid:
        usage: "LABEL"
        description: "Its object"
    - datallowconn:
        usage: "LABEL"
        description: "Whether anybody may connect"
    - age:
        usage: "GAUGE"
        description: "How old its oldest transaction is"
wild_stat_user_tables:
  query: |
    SELECT current_database() datname, schemaname, relname, seq_scan * 0 AS seq_scan, n_live_tup,
           COALESCE(last_vacuum, '1970-01-01Z') AS last_vacuum, last_analyze, vacuum_count
      FROM pg_stat_user_tables
  metrics:
    - datname: { usage: "LABEL", description: "Name of current database" }
    - schemaname: { usage: "LABEL", description: "Name of the schema that this table is in" }
    - relname: { usage: "LABEL", description: "Name of this table" }
    - seq_scan: { usage: "COUNTER", description: "Number of sequential scans initiated on this table" }
    - n_live_tup: { usage: "GAUGE", description: "Estimated number of live rows" }
    - last_vacuum: { usage: "GAUGE", description: "Last time at which this table was manually vacuumed" }
    - last_analyze: { usage: "GAUGE", description: "Last time at which this table was manually analyzed" }
    - vacuum_count: { usage: "COUNTER", description: "Number of times this table has been manually vacuumed" }
wild_settings:
  query: |
    SELECT name, setting, unit, vartype FROM pg_settings
     WHERE vartype IN ('bool', 'integer', 'real') AND name NOT LIKE '%transaction%' AND name NOT LIKE 'extra%'
       AND name <> 'statement_timeout'
  metrics:
    - name: { usage: "LABEL", description: "Name" }
    - unit: { usage: "LABEL", description: "Unit" }
    - vartype: { usage: "LABEL", description: "Type" }
    - setting: { usage: "GAUGE", description: "Value" }
wild_roles:
  query: "SELECT * FROM pg_roles WHERE rolname NOT LIKE 'pg\\_%'"
  metrics:
    - rolname: { usage: "LABEL", description: "Name" }
    - rolpassword: { usage: "DISCARD", description: "None of anybody's business" }
    - rolconnlimit: { usage: "GAUGE", description: "How many connections it may have" }
wild_slots:
  query: |
    SELECT slot_name, slot_type, active::int, pg_wal_lsn_diff(
             CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END, restart_lsn
           ) * 0 AS retained_bytes
      FROM pg_replication_slots
  metrics:
    - slot_name: { usage: "LABEL", description: "Name" }
    - slot_type: { usage: "LABEL", description: "Type" }
    - active: { usage: "GAUGE", description: "Whether it is in use" }
    - retained_bytes: { usage: "GAUGE", description: "WAL that is kept for it" }
