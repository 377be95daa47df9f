-- Takes all locks of a real run at once. Writers queue behind a request for a lock, so an attempt ends after half a
-- second, before a deadlock is detected. The next one follows a pause, and begins with what it had to wait for.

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

CREATE PROCEDURE lock_all() LANGUAGE plpgsql AS $$
DECLARE
    locks text[] := ARRAY(SELECT DISTINCT statement FROM merge_locks ORDER BY 1 DESC);
    lock text;
    deadline timestamptz;
BEGIN
    FOR attempt IN 1..15 LOOP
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
