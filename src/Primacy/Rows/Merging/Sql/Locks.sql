-- Takes all locks of a real run at once. Writers queue behind a request for a lock, so an attempt ends after half a
-- second, before a deadlock is detected. The next one follows a pause, and begins with what it had to wait for.
-- ALTER SEQUENCE changes no setting, but blocks other users of the sequence, and lets a rollback undo setval.
CREATE PROCEDURE lock_all() LANGUAGE plpgsql AS $$
DECLARE
    locks text[] := ARRAY(
        SELECT format('LOCK %s IN EXCLUSIVE MODE', whole(root)) FROM merge_tables WHERE root IS NOT NULL
        UNION
        SELECT format('LOCK %s IN ACCESS SHARE MODE', whole(rel))
          FROM merge_foreign_keys, unnest(ARRAY[child, parent]) AS rel
        UNION
        SELECT format('ALTER SEQUENCE %s INCREMENT %s', seqrelid::regclass, seqincrement) FROM pg_sequence
         WHERE seqrelid IN (SELECT seq FROM merge_serials UNION SELECT seq FROM merge_sequences) ORDER BY 1 DESC);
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
            -- Writers would also wait for any lock that is needed later.
            SET LOCAL lock_timeout = '400ms';
            RETURN;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            locks := lock || array_remove(locks, lock);
        END;
        PERFORM pg_sleep(2);
    END LOOP;
    RAISE 'no lock was granted for: %', lock USING HINT = 'End the transactions that write to it, and repeat.';
END $$;
