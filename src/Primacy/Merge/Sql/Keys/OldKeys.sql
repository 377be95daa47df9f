-- Finds the IDs that existed at the fork. In a key such as (id, since), a lost row may have one of them on purpose.
-- It then belongs to the rows that this server has with that ID, and must not get a new one.

-- The last number that each sequence may have given out before the fork, if the export shows that. It depends on
-- whether the loser has first used it by nextval or by setval, whose records look the same.
CREATE TEMP TABLE merge_fork_values (seq regclass, if_drawn numeric, if_set numeric);

-- PostgreSQL logs a sequence 32 values and its cache ahead, and a promoted standby continues after the logged value.
-- After a setval, only as many numbers are new as the further records can have drawn.
-- A file of an unknown sequence may be that of any which has left its own, so each counts: that leads to a question.
-- This precedes the locks, which give sequences new files.
CREATE PROCEDURE find_fork_values() LANGUAGE sql AS $$
    WITH draws AS MATERIALIZED (
        SELECT d.*, coalesce(to_regclass(name)::oid,
                             (SELECT min(oid) FROM pg_class WHERE relkind = 'S' AND file IN (oid, relfilenode))) AS own
          FROM merge_draws AS d WHERE file <> 0)
    INSERT INTO merge_fork_values
    SELECT seqrelid, earliest - ahead,
           CASE WHEN seqincrement > 0 THEN coalesce(greatest(earliest, high - (records - 1) * ahead), seqmax)
                ELSE coalesce(least(earliest, low - (records - 1) * ahead), seqmin) END
      FROM pg_sequence AS s LEFT JOIN draws ON own = seqrelid OR own IS NULL
       AND pg_relation_filenode(seqrelid) <> seqrelid AND NOT EXISTS (SELECT FROM draws WHERE own = s.seqrelid),
           LATERAL (SELECT (32 + seqcache::numeric) * seqincrement) AS a (ahead)
     WHERE seqrelid IN (SELECT seq FROM merge_serials) AND EXISTS (TABLE merge_draws) AND is_same_system()
$$;

-- The first record is that of a nextval if the loser's inserts begin with the number that it would have drawn.
CREATE FUNCTION fork_value_of(s merge_serials, taken int8[]) RETURNS numeric LANGUAGE sql AS $$
    SELECT value FROM merge_fork_values JOIN merge_counters USING (seq), LATERAL (
        SELECT CASE WHEN if_drawn <> ALL (taken) AND has_rows(format('SELECT FROM %s AS n WHERE "#1" = %L::numeric',
                                                               changes(s.root, ARRAY[s.col], '{i}'), if_drawn + step))
                    THEN if_drawn ELSE if_set END) AS v (value)
     WHERE seq = s.seq ORDER BY value * step DESC LIMIT 1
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
    at_fork numeric := fork_value_of(s, ids);
    doubtful int8[];
    held int[];
    first_choice int;
BEGIN
    SELECT array_agg(id) INTO doubtful FROM unnest(ids) AS id, merge_counters
     WHERE seq = s.seq AND (id - at_fork) * step <= 0 AND id NOT IN (SELECT unnest(proven))
       AND NOT EXISTS (SELECT FROM merge_decisions WHERE (verb, root, col) = ('sequence', s.root, s.col));
    -- An ID that a client has only reserved belongs to no row.
    IF doubtful IS NOT NULL THEN
        doubtful := ask_owner(s.root, format(
            'SELECT array_agg(DISTINCT %1$I::int8) FROM %2$s WHERE %1$I IN (SELECT unnest(%3$L::int8[]))',
            s.col, whole(s.root), doubtful));
    END IF;
    IF doubtful IS NOT NULL THEN
        held := ARRAY(SELECT DISTINCT g FROM unnest(ids, groups) AS u (id, g) WHERE id IN (SELECT unnest(doubtful)));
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
