-- A failover can lose a merge. Its rows are then in two exports: in that of the "original" transactions, and in that of
-- the server which ran the merge. Whichever is merged first carries them, and the other one leaves them out.
--
-- If the first loser is the primary again, it has the originals without any journal. Its postmaster proves that. After
-- a restart, or if the merge was lost twice, a third branch would look the same, so a person decides. Only a server
-- that forked later than the origin certainly lacks them.
--
-- A failover can also lose an undo. Its rows are not applied, because the journal of its merge has to go with them: it
-- is held back until the undo was repeated here. If its merge is lost, too, the export has the net result of both.

-- The transactions whose rows this server has got by the merge "run". "is_indirect" means by way of a lost one.
CREATE TEMP TABLE merge_received (id int8, committed timestamptz, is_indirect bool, run int8);
-- The rows that this server's merges have inserted for the originals of a lost merge.
CREATE TEMP TABLE merge_received_rows (lost_merge int8, root regclass, hash text);

-- The lost undos of merges whose rows this server still has.
CREATE TEMP VIEW merge_missing_undos AS
SELECT DISTINCT transaction AS id FROM merge_undos AS u JOIN merge_received AS r USING (id, committed)
 WHERE r.run = u.run OR is_indirect;

-- The lost merges of which this server has some originals, or all, and the lost undos that it has repeated.
CREATE TEMP VIEW merge_repeated AS
SELECT transaction AS id, count(is_indirect) = count(*) AS is_complete
  FROM merge_originals LEFT JOIN merge_received USING (id, committed) GROUP BY 1 HAVING count(is_indirect) > 0
UNION
SELECT transaction, true FROM merge_undos
 WHERE transaction NOT IN (TABLE merge_missing_undos) AND NOT EXISTS (SELECT FROM merge_transactions WHERE id = run);

-- The originals, with the group of their merge.
CREATE TEMP VIEW merge_inherited AS
SELECT g, o.id, o.committed FROM merge_originals AS o JOIN merge_transactions AS t ON t.id = o.transaction;

-- All merges and undos that the export names.
CREATE TEMP VIEW merge_lost_runs AS
SELECT transaction FROM merge_originals UNION SELECT unnest(ARRAY[transaction, run]) FROM merge_undos;

CREATE FUNCTION read_received(journal regclass) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_received
        SELECT transaction, committed, entry = 'original', (SELECT transaction FROM %1$s WHERE entry = 'run') FROM %1$s
         WHERE entry = 'original' OR entry = 'transaction' AND EXISTS (TABLE merge_lost_runs)
        $query$, journal);
    EXECUTE format($query$
        WITH tables AS MATERIALIZED (SELECT name, root_of((facts ->> 'rel')::oid) FROM %1$s WHERE entry = 'table')
        INSERT INTO merge_received_rows
        SELECT o.transaction, root_of, md5(b.after) FROM %1$s AS b JOIN tables USING (name)
          JOIN %1$s AS m ON m.transaction = b.transaction AND m.entry = 'transaction'
          JOIN merge_originals AS o ON (o.id, o.committed) = (m.transaction, m.committed)
         WHERE b.entry = 'row' AND b.change = 'i' AND EXISTS (TABLE merge_originals)
        $query$, journal);
END $$;

-- Further transactions of the export may refer to the carried ones, whose keys have changed on the way.
CREATE PROCEDURE read_indirect_runs() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM read_received(journal) FROM merge_journals WHERE is_readable;
    INSERT INTO merge_received
    SELECT id, committed, false FROM primacy_merge.transactions WHERE EXISTS (SELECT FROM merge_originals);
    ANALYZE merge_received, merge_originals, merge_undos;
    INSERT INTO merge_carried
    SELECT id FROM merge_received JOIN merge_transactions USING (id, committed) WHERE is_indirect
        ON CONFLICT DO NOTHING;
    IF FOUND THEN
        INSERT INTO merge_held
        SELECT g, 'a part of this copy came back with a later loss; undo that merge, and merge this copy first',
               'merged-indirectly'
          FROM merge_transactions ON CONFLICT DO NOTHING;
    END IF;
END $$;

-- The history of a lost merge describes the loser. Exports before 0.4 do not name their merges.
CREATE PROCEDURE omit_lost_history() LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    FOR t IN SELECT * FROM merge_tables WHERE name ~ '^"?primacy_merge"?[.]' LOOP
        EXECUTE format('DELETE FROM %I WHERE "#transaction" IN (TABLE merge_lost_runs)', t.staged);
        PERFORM hold(format('SELECT "#group" FROM %I', t.staged),
                     'belongs to a lost merge, or changed its rows; merge the copy of the earlier loss again',
                     'unnamed-merge');
    END LOOP;
END $$;

-- Returns those of some lost merges that have inserted a row with another key or value than this server's merge.
CREATE FUNCTION find_differing_merges(t merge_tables, merges int8[]) RETURNS SETOF int8 LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT DISTINCT id FROM (
            SELECT b."#transaction", md5(%s) FROM %I AS b WHERE b."#change" = 'i' AND b."#transaction" = ANY ($1)
            EXCEPT ALL SELECT lost_merge, hash FROM merge_received_rows WHERE root = $2) AS others (id)
        $query$, as_record(t, 'b'), t.staged) USING merges, t.root;
END $$;

-- A merge that has inserted the same rows here is repeated work, and each row is its own twin (Twins.sql). So later
-- transactions can build on it.
CREATE PROCEDURE pass_equal_merges() LANGUAGE plpgsql AS $$
DECLARE
    merges int8[] := ARRAY(SELECT id FROM merge_repeated WHERE is_complete
                           EXCEPT SELECT unnest(ARRAY[transaction, run]) FROM merge_undos);
    one merge_tables;
BEGIN
    IF merges = '{}' THEN
        RETURN;
    END IF;
    merges := ARRAY(SELECT unnest(merges) EXCEPT SELECT find_differing_merges(t, merges) FROM merge_tables AS t);
    UPDATE merge_held SET code = 'repeated'
     WHERE code = 'repeated-merge' AND g NOT IN (SELECT g FROM merge_transactions WHERE id <> ALL (merges));
    FOR one IN TABLE merge_tables LOOP
        EXECUTE format('INSERT INTO merge_twins SELECT "#row", ''{}'' FROM %I '
                       'WHERE "#change" = ''i'' AND "#group" IN (TABLE merge_done)', one.staged);
    END LOOP;
    ANALYZE merge_twins;
END $$;

-- If the rows may have other keys here, those that refer to them must be held back, too.
CREATE PROCEDURE hold_repeated_merges() LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO merge_received
    SELECT id, committed, false FROM merge_originals JOIN merge_origins USING (transaction)
     WHERE origin = origin_of(pg_postmaster_start_time());
    INSERT INTO merge_held
    SELECT g, 'belongs to a lost undo, or changed its rows; take that merge back again with --undo, and repeat this',
           'lost-undo'
      FROM merge_missing_undos JOIN merge_transactions USING (id) ON CONFLICT DO NOTHING;
    INSERT INTO merge_held
    SELECT g, 'belongs to a lost merge or undo, or changed its rows, and this server has repeated that',
           'repeated-merge'
      FROM merge_repeated JOIN merge_transactions USING (id) ON CONFLICT DO NOTHING;
    CALL pass_equal_merges();
    INSERT INTO merge_held
    SELECT g, 'belongs to a lost merge, or changed its rows, and they may have come from this server''s own branch; '
              'if they are missing here, repeat with --other-branch', 'own-merge'
      FROM merge_origins AS m JOIN merge_transactions ON id = transaction, merge_options, merge_branch
     WHERE substring(origin FROM '^fork=([0-9A-F]+/[0-9A-F]+) ')::pg_lsn >= fork::pg_lsn AND NOT other_branch
       AND EXISTS (SELECT FROM merge_originals AS o WHERE o.transaction = m.transaction
                      AND (NOT is_same_system() OR coalesce(status_of(o.id), 'committed') = 'committed'))
        ON CONFLICT DO NOTHING;
END $$;

-- When the holds have spread, a group of which nothing is missing counts as carried earlier.
CREATE PROCEDURE settle_repeated_merges() LANGUAGE sql AS $$
    UPDATE merge_held SET reason = NULL, code = 'carried'
     WHERE code IN ('repeated-merge', 'repeated') AND EXISTS (TABLE merge_lost_runs)
       AND g NOT IN (SELECT g FROM merge_transactions WHERE id NOT IN (SELECT id FROM merge_repeated WHERE is_complete))
$$;
