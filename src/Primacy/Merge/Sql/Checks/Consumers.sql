-- A logical consumer has its own connection, so it may have received commits that the new primary lacks. It would get
-- their rows again from the merge: a subscriber stops at the duplicate key, and other consumers repeat an event.

-- The logical slots of this database that no decision allows, with the merged tables that each can receive. Only the
-- plugin pgoutput is limited to publications. Which of them a slot uses is known only to its consumer.
CREATE TEMP VIEW merge_consumers AS
SELECT slot_name AS slot, t.staged, t.root FROM pg_replication_slots, merge_tables AS t
 WHERE slot_type = 'logical' AND database = current_database() AND rel IS NOT NULL
   AND (plugin <> 'pgoutput' OR EXISTS (SELECT FROM pg_publication WHERE puballtables)
        OR EXISTS (SELECT FROM pg_publication_rel WHERE prrelid = ANY (ancestors))
        OR EXISTS (SELECT FROM pg_depend JOIN pg_class ON relnamespace = refobjid
                    WHERE classid = to_regclass('pg_catalog.pg_publication_namespace')
                      AND refclassid = 'pg_namespace'::regclass AND oid = ANY (ancestors)))
   AND NOT EXISTS (SELECT FROM merge_lines AS l WHERE verb = 'consumer' AND lower(l.name) IN (slot_name, '*'));

CREATE PROCEDURE hold_published_rows() LANGUAGE sql AS $$
    SELECT hold(format('SELECT "#group" FROM %I', staged),
                format('the consumer of the logical slot %s may already have its rows', min(slot)), 'consumer', root)
      FROM merge_consumers GROUP BY staged, root
$$;

-- The first answer is about this loss only, since the consumer may have the commits of the next one.
CREATE FUNCTION doubt_consumer(wanted name) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    groups int[];
BEGIN
    EXECUTE (SELECT format('SELECT ARRAY(SELECT g FROM merge_held WHERE state = ''held'' AND g IN (%s))',
                           string_agg(format('SELECT "#group" FROM %I', staged), ' UNION '))
               FROM merge_consumers WHERE slot = wanted) INTO groups;
    INSERT INTO merge_doubts
    SELECT 'consumer ' || slot,
           format('The logical slot %s sends changes of %s to a subscriber or another consumer, which may have '
                  'received the lost commits before the failover. A subscriber would stop at their keys, or have them '
                  'twice. Can it take these rows?', slot, string_agg(DISTINCT root::text, ', ')),
           '', groups, true,
           ARRAY['Yes, it lacks them, or I have removed them there', 'Yes, now and after any loss: it ignores repeats'],
           ARRAY[for_this_loss('consumer ' || slot), 'consumer ' || slot]
      FROM merge_consumers WHERE slot = wanted GROUP BY slot;
END $$;
