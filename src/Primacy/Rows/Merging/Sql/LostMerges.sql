-- A failover can lose a merge. Its rows are then in two exports: in that of the "original" transactions, and in that of
-- the server which ran the merge. Whichever is merged first carries them, and the other one leaves them out.

-- The transactions whose rows this server has got by a merge. "is_indirect" means by way of a lost one.
CREATE TEMP TABLE merge_received (id int8, committed timestamptz, is_indirect bool);

-- The lost merges of which this server has some originals, or all.
CREATE TEMP VIEW merge_repeated AS
SELECT transaction AS id, count(is_indirect) = count(*) AS is_complete
  FROM merge_originals LEFT JOIN merge_received USING (id, committed) GROUP BY 1 HAVING count(is_indirect) > 0;

CREATE FUNCTION read_received(journal regclass) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_received SELECT transaction, committed, entry = 'original' FROM %s
         WHERE entry = 'original' OR entry = 'transaction' AND EXISTS (SELECT FROM merge_originals)
        $query$, journal);
END $$;

-- Further transactions of the export may refer to the carried ones, whose keys have changed on the way.
CREATE PROCEDURE read_indirect_runs() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM read_received(journal) FROM merge_journals WHERE is_readable;
    INSERT INTO merge_received
    SELECT id, committed, false FROM primacy_merge.transactions WHERE EXISTS (SELECT FROM merge_originals);
    ANALYZE merge_received, merge_originals;
    INSERT INTO merge_carried
    SELECT id FROM merge_received JOIN merge_transactions USING (id, committed) WHERE is_indirect
        ON CONFLICT DO NOTHING;
    IF FOUND THEN
        INSERT INTO merge_held
        SELECT g, 'a part of this copy came back with a later loss; undo that merge, and merge this copy first'
          FROM merge_transactions ON CONFLICT DO NOTHING;
    END IF;
END $$;

-- The history of a lost merge describes the loser.
CREATE PROCEDURE omit_lost_history() LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    FOR t IN SELECT * FROM merge_tables WHERE name ~ '^"?primacy_merge"?[.]' LOOP
        EXECUTE format('DELETE FROM %I WHERE "#transaction" IN (SELECT transaction FROM merge_originals)', t.staged);
    END LOOP;
END $$;

CREATE FUNCTION repeated_reason() RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT 'belongs to a lost merge, or changed its rows, and this server has merged the same copy'
$$;

-- The rows may have other keys here, so those that refer to them must be held back, too.
CREATE PROCEDURE hold_repeated_merges() LANGUAGE sql AS $$
    INSERT INTO merge_held SELECT g, repeated_reason() FROM merge_repeated JOIN merge_transactions USING (id)
        ON CONFLICT DO NOTHING
$$;

-- When the holds have spread, a group of which nothing is missing counts as carried earlier.
CREATE PROCEDURE settle_repeated_merges() LANGUAGE sql AS $$
    UPDATE merge_held SET reason = NULL
     WHERE reason = repeated_reason()
       AND g NOT IN (SELECT g FROM merge_transactions WHERE id NOT IN (SELECT id FROM merge_repeated WHERE is_complete))
$$;
