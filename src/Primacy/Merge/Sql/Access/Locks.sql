-- Keeps the time short in which writers wait. A run decides everything once, without locks. Under the locks, it only
-- follows what clients have changed meanwhile (ChangedRows.sql, MovedKeys.sql), checks the keys again, and writes. It
-- gives way if that takes much longer than expected.
--
-- It takes all locks at once. Writers queue behind a request for a lock, so an attempt ends after half a second,
-- before a client detects a deadlock. The next one follows a pause, and begins with what it had to wait for.

-- One row, with the time that writers are expected to wait, and the time that deciding has taken. A run that has its
-- locks gives way at the "deadline".
CREATE TEMP TABLE merge_wait (expected interval, decided interval, deadline timestamptz);

CREATE FUNCTION has_locks() RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM merge_wait WHERE deadline IS NOT NULL)
$$;

-- The work under the locks is estimated: for the journal and the commit, for the check of each key and parent, for
-- each row, and for each of its indexes.
CREATE FUNCTION estimate_wait() RETURNS interval LANGUAGE sql AS $$
    SELECT '100ms' + ((SELECT count(*) FROM merge_indexes) + (SELECT count(*) FROM merge_foreign_keys)
                      + (SELECT count(DISTINCT relation) FROM merge_parent_keys)) * interval '3ms'
           + coalesce(sum((inserted + updated + deleted)
                          * (3 + (SELECT count(*) FROM pg_index WHERE indrelid = rel))), 0) * interval '15us'
      FROM merge_tables
$$;

-- Run.sql and Undo.sql define decide_steps, validate_steps and record_steps.
CREATE PROCEDURE decide_without_locks() LANGUAGE plpgsql AS $$
BEGIN
    CALL decide_steps();
    INSERT INTO merge_wait VALUES (estimate_wait(), clock_timestamp() - now());
END $$;

-- Each lock, with the table that is held back without it. ALTER SEQUENCE changes no setting, but blocks other users of
-- the sequence, and lets a rollback undo setval.
CREATE TEMP VIEW merge_locks AS
SELECT format('LOCK %s IN EXCLUSIVE MODE', whole((t).root)) AS statement, (t).root FROM merge_writable
UNION
SELECT format('LOCK %s IN ACCESS SHARE MODE', whole(rel)), rel
  FROM merge_foreign_keys, unnest(ARRAY[child, parent]) AS rel
 WHERE root_of(rel) NOT IN (SELECT root FROM merge_unreadable)
UNION
SELECT format('ALTER SEQUENCE %s INCREMENT %s', w.seq, seqincrement), root
  FROM merge_writable_sequences AS w JOIN pg_sequence ON seqrelid = w.seq
  LEFT JOIN merge_serials AS s ON s.seq = w.seq AND root NOT IN (SELECT root FROM merge_troubles);

-- A grant to a stand-in changes the table's row in pg_class, so autovacuum waits to store its statistics there. It then
-- does not give way as usual, because a request for its lock ends as a deadlock.
CREATE PROCEDURE cancel_waiting_autovacuum() LANGUAGE sql AS $$
    SELECT pg_stat_clear_snapshot();
    SELECT pg_cancel_backend(pid) FROM pg_stat_activity AS a
     WHERE CASE WHEN backend_type = 'autovacuum worker' AND query NOT LIKE '%(to prevent wraparound)'
                     AND current_setting('is_superuser')::bool
                THEN pg_backend_pid() = ANY (pg_blocking_pids(pid)) END
       AND EXISTS (SELECT FROM pg_locks AS l JOIN merge_writable ON (t).root = root_of(relation) WHERE l.pid = a.pid);
$$;

CREATE PROCEDURE lock_all() LANGUAGE plpgsql AS $$
DECLARE
    attempts CONSTANT int := 15;
    locks text[] := ARRAY(SELECT DISTINCT statement FROM merge_locks ORDER BY 1 DESC);
    lock text;
    deadline timestamptz;
    -- If a client's change is the first thing that holds work back, its dependents have to be searched for.
    allowed interval := (SELECT '5s' + 3 * expected + least(decided, '30s') FROM merge_wait);
BEGIN
    IF (SELECT dry_run FROM merge_options) THEN
        RETURN;
    END IF;
    -- Autovacuum gives way only to a request that has waited for this time. It needs a superuser.
    PERFORM set_config('deadlock_timeout', '100ms', true) WHERE current_setting('is_superuser')::bool;
    FOR attempt IN 1..attempts LOOP
        CALL cancel_waiting_autovacuum();
        deadline := clock_timestamp() + '500ms';
        BEGIN
            FOREACH lock IN ARRAY locks LOOP
                PERFORM set_config('lock_timeout',
                    greatest(1, 1000 * date_part('epoch', deadline - clock_timestamp()))::int::text, true);
                EXECUTE lock;
            END LOOP;
            -- Writers would also wait for any lock that is needed later, and for a client that stalls.
            SET LOCAL lock_timeout = '400ms';
            SET LOCAL idle_in_transaction_session_timeout = '20s';
            SET LOCAL tcp_user_timeout = '20s';
            -- This limits the next statement, and not the running one.
            PERFORM set_config('statement_timeout', ceil(1000 * date_part('epoch', allowed))::int::text, true);
            UPDATE merge_wait SET deadline = clock_timestamp() + allowed;
            RETURN;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            locks := lock || array_remove(locks, lock);
        END;
        PERFORM pg_sleep(2);
    END LOOP;
    PERFORM set_current_table(root) FROM merge_locks WHERE statement = lock;
    RAISE 'no lock was granted for: %', lock
          USING ERRCODE = 'lock_not_available', HINT = 'End the transactions that write to it, and repeat.';
END $$;

CREATE PROCEDURE write_under_locks() LANGUAGE plpgsql AS $$
DECLARE
    wait merge_wait := (SELECT w FROM merge_wait AS w);
BEGIN
    IF has_locks() THEN
        CALL hold_late_troubles();
        CALL validate_steps();
        PERFORM count_changes(t) FROM merge_tables AS t;
        CALL write_rows();
        CALL drop_stand_ins();
        CALL record_steps();
    END IF;
EXCEPTION WHEN query_canceled THEN
    IF clock_timestamp() < wait.deadline THEN
        RAISE;
    END IF;
    RAISE 'gave way to the application, whose writes had waited much longer than the expected % s; nothing was changed',
          round(date_part('epoch', wait.expected)::numeric, 1)
          USING ERRCODE = 'query_canceled', HINT = 'Repeat this when the server is less busy.';
END $$;
