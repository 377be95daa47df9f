-- Waits for another merge in a transaction of its own, so that the snapshot of a dry run has that merge's result.
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL statement_timeout = 0;
DO $$
DECLARE
    key int8 := hashtext('primacy_merge');
BEGIN
    PERFORM set_config(name, '0', true) FROM pg_settings WHERE name = 'transaction_timeout';
    IF pg_is_in_recovery() THEN
        RAISE 'This server is a standby. Run the merge on the kept primary.';
    ELSIF NOT pg_try_advisory_xact_lock(key) THEN
        RAISE WARNING 'waiting for process %, which has the lock of merges',
                      (SELECT min(pid) FROM pg_locks JOIN pg_database ON oid = database
                        WHERE locktype = 'advisory' AND granted AND datname = current_database()
                          AND objsubid = 1 AND classid::int8 << 32 | objid::int8 = key)
              USING HINT = 'If it does not run a merge, end it with pg_terminate_backend.';
        PERFORM pg_advisory_xact_lock(key);
    END IF;
END $$;
COMMIT;
