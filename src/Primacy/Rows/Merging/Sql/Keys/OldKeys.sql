-- Finds the IDs that existed at the fork. In a key such as (id, since), a lost row may have one of them on purpose.
-- It then belongs to the rows that this server has with that ID, and must not get a new one.

-- The last number that each sequence may have given out before the fork, if the export shows that.
CREATE TEMP TABLE merge_fork_values (seq regclass, value numeric);

-- PostgreSQL logs a sequence 32 values and its cache ahead, and a promoted standby continues after the logged value.
-- Only the first value since the fork tells that: a later one may come from setval.
-- A file that no sequence has here may be that of any, so the furthest counts: that leads to a question. This precedes
-- the locks, which give sequences new files.
CREATE PROCEDURE find_fork_values() LANGUAGE sql AS $$
    INSERT INTO merge_fork_values
    SELECT seqrelid, CASE WHEN seqincrement > 0 THEN coalesce(own.earliest - ahead, other.low - ahead, seqmax)
                          ELSE coalesce(own.earliest - ahead, other.high - ahead, seqmin) END
      FROM pg_sequence LEFT JOIN merge_draws AS own ON file = pg_relation_filenode(seqrelid),
           LATERAL (SELECT (32 + seqcache::numeric) * seqincrement) AS a (ahead), LATERAL (
           SELECT max(d.earliest), min(d.earliest) FROM merge_draws AS d
            WHERE d.file <> 0 AND d.file NOT IN (SELECT relfilenode FROM pg_class WHERE relkind = 'S')
              AND pg_relation_filenode(seqrelid) <> seqrelid) AS other (low, high)
     WHERE seqrelid IN (SELECT seq FROM merge_serials) AND EXISTS (TABLE merge_draws) AND is_same_system()
$$;

CREATE FUNCTION may_be_shared(s merge_serials) RETURNS bool LANGUAGE sql AS $$
    SELECT NOT EXISTS (SELECT FROM pg_index WHERE indrelid = s.root AND indisunique AND indpred IS NULL
                          AND indnkeyatts = 1 AND names(indrelid, ARRAY[indkey[0]]) = ARRAY[s.col])
$$;

-- Returns the IDs that a row from before the fork has, or that an earlier run has inserted. No index may begin with
-- the ID, but the old rows can be read before the locks. Their age is estimated only for exports of earlier releases.
CREATE FUNCTION find_proven_ids(s merge_serials) RETURNS SETOF int8 LANGUAGE sql AS $$
    SELECT ask_once(s.root, format(
               'SELECT "#1"::int8 FROM %3$s AS n JOIN %2$s AS a ON a.%1$I = n."#1" WHERE age(a.xmin) >= age(%4$L::xid) '
               'UNION SELECT "#1"::int8 FROM %3$s AS n WHERE g IN (SELECT unnest(%5$L::int[]))',
               s.col, whole(s.root), changes(s.root, ARRAY[s.col], '{i}'),
               CASE WHEN EXISTS (SELECT FROM merge_fork, merge_draws WHERE last_transaction IS NULL) THEN NULL
                    ELSE without_epoch(first_after_fork() - 1) END,
               ARRAY(SELECT g FROM merge_held WHERE state = 'earlier' ORDER BY g)))::int8
$$;

-- Takes the IDs that seem to be taken, with their groups, and returns those that must not be renumbered.
--
-- An ID is doubtful if the sequence had passed it at the fork, but this server has written all of its rows since. They
-- may have been updated, or the sequence may have been set back.
CREATE FUNCTION find_old_ids(s merge_serials, ids int8[], groups int8[]) RETURNS int8[] LANGUAGE plpgsql AS $$
DECLARE
    proven int8[] := ARRAY(SELECT find_proven_ids(s));
    name text := name_of(s.root, s.col);
    doubtful int8[];
    held int[];
    first_choice int;
BEGIN
    SELECT array_agg(id), array_agg(DISTINCT g) INTO doubtful, held
      FROM unnest(ids, groups) AS u (id, g), merge_fork_values JOIN merge_counters USING (seq)
     WHERE seq = s.seq AND (id - value) * step <= 0 AND id NOT IN (SELECT unnest(proven))
       AND NOT EXISTS (SELECT FROM merge_decisions WHERE (verb, root, col) = ('sequence', s.root, s.col));
    IF doubtful IS NOT NULL THEN
        PERFORM hold(format('SELECT unnest(%L::int[])', held),
                     format('its %s may be meant to be that of another row', name), 'key-taken', s.root);
        -- The first answer ends all renumbering, so it waits until the rows that need a new ID are merged.
        first_choice := CASE WHEN EXISTS (SELECT unnest(ids) EXCEPT SELECT unnest(proven || doubtful))
                             THEN 2 ELSE 1 END;
        INSERT INTO merge_doubts
        VALUES ('sequence ' || name,
                format('A lost row has the same %s as a row of the current primary. Do they belong together?', name),
                format('%I=%s', s.col, doubtful[1]), held, true,
                (ARRAY['Yes: never renumber this column, not even after a later loss',
                       'No: give the lost rows new IDs'])[first_choice:],
                (ARRAY[format('sequence %s none', name),
                       format('sequence %s %s', name, quote_word(s.seq::text))])[first_choice:]);
    END IF;
    RETURN proven || doubtful;
END $$;
