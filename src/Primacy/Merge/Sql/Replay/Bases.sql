-- Finds the "base" of a row with steps: the values that this server is expected to have before the missing ones.
--
-- The export has the base at the fork. Steps that an earlier run has applied, or that were done again, move it on.

-- The steps of earlier runs in rows that have further ones.
CREATE TEMP TABLE merge_resumed (staged text, net int, r int, transaction int8);
-- Their rows in one journal. "image" has the values that the next steps begin with.
CREATE TEMP TABLE merge_images (net int, r int, target oid, image jsonb);
-- The columns that those runs have added up.
CREATE TEMP TABLE merge_former_sums (root oid, col name);
-- The disputes that they have left open. The base of these columns stays.
CREATE TEMP TABLE merge_reopened (net int, col name);
-- The rows whose base the application has written on this server, by repeating steps.
CREATE TEMP TABLE merge_rebased (net int);
-- The cells that a repeated step has replaced, with the hash of its value.
CREATE TEMP TABLE merge_passed_cells (r int, col name, hash int8);
-- The missing steps of rows that repeated work has deleted. They may have been repeated, too.
CREATE TEMP TABLE merge_orphaned_steps (r int);

CREATE FUNCTION find_resumed_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        WITH steps AS MATERIALIZED (
            SELECT b."#net" AS net, b."#row" AS r, b."#group" AS g, c.id,
                   bool_or(c.id IS NULL OR b."#group" IN (TABLE merge_continued)) OVER same_row AS is_open,
                   bool_or(c.id IS NOT NULL AND c.journal IS NULL) OVER same_row AS lacks_journal
              FROM %I AS b LEFT JOIN merge_carried AS c ON c.id = b."#transaction"
             WHERE b."#net" IS NOT NULL AND b."#change" <> 'o' WINDOW same_row AS (PARTITION BY b."#net")),
        resumed AS (INSERT INTO merge_resumed SELECT $1, net, r, id FROM steps WHERE is_open AND id IS NOT NULL)
        INSERT INTO merge_held
        SELECT g, 'changes a row that an earlier run has carried', 'not-continued' FROM steps
         WHERE lacks_journal AND id IS NULL ON CONFLICT DO NOTHING
        $query$, t.staged) USING t.staged;
END $$;

-- The same export has other names for its columns once a migration is repeated (Migrations.sql).
CREATE FUNCTION rename_values(row_values jsonb, former name[], present name[]) RETURNS jsonb IMMUTABLE
LANGUAGE sql AS $$
    SELECT CASE WHEN former = present OR cardinality(former) <> cardinality(present) THEN row_values
                ELSE (SELECT jsonb_object_agg(coalesce(present[array_position(former, key::name)]::text, key), value)
                        FROM jsonb_each(row_values)) END
$$;

-- A journal names the last applied step of a row. It is recognised by the key of its base, or else by that in the step.
CREATE PROCEDURE find_images(t merge_tables, saved merge_saved_tables) LANGUAGE plpgsql AS $$
BEGIN
    TRUNCATE merge_exported, merge_images;
    EXECUTE format($query$
        INSERT INTO merge_exported (net, g, transaction, old, new)
        SELECT s.net, b."#group", s.transaction, to_jsonb(base.*), to_jsonb(b.*)
          FROM merge_resumed AS s JOIN %1$I AS b ON b."#row" = s.r AND b."#change" <> 'o'
          LEFT JOIN %1$I AS base ON base."#row" = s.net
         WHERE s.transaction IN (SELECT transaction FROM merge_saved_rows WHERE source = $1)
        $query$, t.staged) USING saved.rel;
    CALL normalize_values(t, saved.rel);
    WITH carried AS (
        SELECT s.*, has_base, key, row_number() OVER (PARTITION BY transaction, has_base, key ORDER BY r) AS n
          FROM merge_saved_rows AS s, LATERAL (VALUES (true, fork), (false, loser)) AS v (has_base, known),
               pick(known, saved.matched) AS key
         WHERE source = saved.rel AND known IS NOT NULL AND transaction IN (SELECT transaction FROM merge_exported)),
    exported AS (
        SELECT net, transaction, old IS NOT NULL AS has_base, key,
               row_number() OVER (PARTITION BY transaction, old IS NOT NULL, key ORDER BY net) AS n
          FROM merge_exported, pick(rename_values(coalesce(old, new), t.columns, saved.columns), saved.matched) AS key)
    INSERT INTO merge_images
    SELECT DISTINCT ON (net) net, r, target, rename_values(
               CASE WHEN change = 'i' THEN after
                    ELSE CASE WHEN has_base THEN '{}' ELSE fork END
                         || (pick(after, changed) || pick(loser, ruled)) - coalesce(disputed, '{}') END,
               saved.columns, t.columns)
      FROM carried JOIN exported USING (transaction, has_base, key, n)
      LEFT JOIN (SELECT r, array_agg(col::text) AS disputed FROM merge_journal WHERE entry = 'dispute' GROUP BY r) AS d
     USING (r) ORDER BY net, r;
    DELETE FROM merge_reopened WHERE net IN (SELECT net FROM merge_images);
    INSERT INTO merge_reopened SELECT net, col FROM merge_images JOIN merge_journal USING (r) WHERE entry = 'dispute';
    ANALYZE merge_images;
END $$;

-- A new key may have put an inserted row into another partition, where its later steps have to find it.
CREATE FUNCTION move_steps(t merge_tables, target oid) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    moved_to text := stage_saved(target, t.name, t.columns, t.matched);
BEGIN
    EXECUTE format($query$
        WITH moved AS (
            DELETE FROM %1$I WHERE coalesce("#net", "#row") IN (SELECT net FROM merge_images WHERE target = $1)
            RETURNING *)
        INSERT INTO %2$I SELECT b.* FROM moved AS m, jsonb_populate_record(NULL::%2$I, to_jsonb(m.*)
               || jsonb_build_object('#columns', coalesce(numbers_of($3, names_at($2, m."#columns")), m."#columns"))
               ) AS b
        $query$, t.staged, moved_to)
      USING target, t.columns, (SELECT columns FROM merge_tables WHERE staged = moved_to);
    UPDATE merge_resumed SET staged = moved_to WHERE net IN (SELECT net FROM merge_images AS i WHERE i.target = $2);
END $$;

-- Moves bases past the loaded journal, and leaves only its other rows to Continuation.sql.
CREATE FUNCTION follow_journal(t merge_tables, saved merge_saved_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    CALL find_images(t, saved);
    EXECUTE format($query$
        WITH former AS (DELETE FROM %1$I WHERE "#row" IN (SELECT net FROM merge_images) RETURNING *)
        INSERT INTO %1$I
        SELECT b.* FROM merge_images AS m LEFT JOIN former AS f ON f."#row" = m.net
          LEFT JOIN %1$I AS i ON i."#net" = m.net AND i."#change" = 'i',
               jsonb_populate_record(NULL::%1$I, coalesce(to_jsonb(f.*), to_jsonb(i.*)) || coalesce(m.image, '{}')
                   || jsonb_build_object('#row', m.net, '#net', NULL, '#group', net_group(m.net), '#transaction', NULL,
                                         '#change', 'b')) AS b
        $query$, t.staged);
    PERFORM move_steps(t, target) FROM merge_images WHERE target <> saved.rel GROUP BY target;
    DELETE FROM merge_saved_rows WHERE r IN (SELECT r FROM merge_images);
    INSERT INTO merge_former_sums
    SELECT (facts ->> 'root')::oid, facts ->> 'col' FROM merge_journal
     WHERE entry = 'decision' AND facts ->> 'verb' = 'add';
END $$;

-- Returns an expression for a value of a repeated step (as "b"), or for that of its twin (as "w").
CREATE FUNCTION repeated_value(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format('CASE WHEN w.newer ? %1$L THEN (w.newer ->> %1$L)::%2$s ELSE b.%1$I END', c.name, c.staged_type)
$$;

-- Lets later steps change the rows that this server has in place of some inserts.
CREATE FUNCTION rebase_inserts(t merge_tables, inserts int[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE (SELECT format($query$
        WITH inserts AS (SELECT * FROM %1$I WHERE "#row" IN (SELECT unnest($1)) AND "#change" = 'i' AND "#net" > 0),
        rebased AS (INSERT INTO merge_rebased SELECT "#net" FROM inserts)
        INSERT INTO %1$I ("#row", "#group", "#change" %2$s)
        SELECT b."#net", net_group(b."#net"), 'b' %3$s FROM inserts AS b LEFT JOIN merge_twins AS w ON w.r = b."#row"
         WHERE NOT EXISTS (SELECT FROM %1$I AS base WHERE base."#row" = b."#net")
        $query$, t.staged, string_agg(format(', %I', name), ''), string_agg(', ' || repeated_value(c), ''))
               FROM columns_of(t) AS c) USING inserts;
END $$;

-- The cells with the state of their groups, which is null for those that are still missing.
CREATE TEMP VIEW merge_cell_states AS
SELECT c.*, nullif(state, 'held') AS state FROM merge_cells AS c LEFT JOIN merge_held USING (g);

-- A repeated update is the base of the next one. After a missing one, its value was computed without that.
CREATE PROCEDURE rebase_updates() LANGUAGE plpgsql AS $$
DECLARE
    c merge_columns;
BEGIN
    FOR c IN SELECT * FROM merge_columns
              WHERE (staged, name) IN (SELECT staged, col FROM merge_cell_states WHERE state = 'done') LOOP
        EXECUTE format($query$
            WITH cells AS (
                SELECT *, bool_and(state IS NOT NULL) OVER (PARTITION BY net ORDER BY r) AS is_leading
                  FROM merge_cell_states WHERE (staged, col) = ($1, $2)),
            last AS (SELECT DISTINCT ON (net) net, r, state FROM cells WHERE is_leading ORDER BY net, r DESC)
            UPDATE %1$I AS base SET %2$I = %3$s
              FROM last JOIN %1$I AS b ON b."#row" = last.r AND b."#change" = 'u'
              LEFT JOIN merge_twins AS w ON w.r = last.r
             WHERE base."#row" = last.net AND last.state = 'done'
            $query$, c.staged, c.name, repeated_value(c)) USING c.staged, c.name;
    END LOOP;
END $$;

-- A step that was held back must not replace the value of a later one that is applied. Its share of a sum is missing.
CREATE PROCEDURE drop_overtaken_cells() LANGUAGE sql AS $$
    WITH overtaken AS MATERIALIZED (
        SELECT c.*, root, (root::oid, col) IN (TABLE merge_former_sums) AS was_added
          FROM merge_cell_states AS c JOIN merge_tables USING (staged)
          JOIN (SELECT net, number, max(r) FROM merge_cell_states WHERE state = 'earlier' GROUP BY 1, 2) AS applied
         USING (net, number) WHERE state IS NULL AND r < applied.max),
    dropped AS (DELETE FROM merge_cells WHERE (r, number) IN (SELECT r, number FROM overtaken WHERE NOT was_added))
    INSERT INTO merge_held
    SELECT g, format('an earlier run has added up %s.%I without it; decide that column with add again', root, col),
           'not-continued', root
      FROM overtaken WHERE was_added AND kind <> 'sum' ON CONFLICT DO NOTHING
$$;

-- A missing step must not undo a later, repeated one unasked: that may have revoked the right which it grants.
CREATE PROCEDURE dispute_passed_steps() LANGUAGE sql AS $$
    INSERT INTO merge_reopened
    SELECT DISTINCT net, col FROM merge_cell_states JOIN merge_passed_cells USING (r, col)
     WHERE state IS NULL AND kind <> 'sum' AND NOT is_touch;
    WITH steps AS MATERIALIZED (SELECT s.*, state FROM merge_steps AS s LEFT JOIN merge_held USING (g)),
    passed AS (
        SELECT DISTINCT c.r, c.g, change FROM merge_cell_states AS c JOIN steps AS removal USING (net)
         WHERE c.state IS NULL AND NOT is_touch AND removal.state = 'done' AND change IN ('d', 'm')
           AND net NOT IN (SELECT net FROM steps WHERE change = 'i' AND coalesce(state, 'held') = 'held')),
    orphaned AS (INSERT INTO merge_orphaned_steps SELECT r FROM passed WHERE change = 'd')
    INSERT INTO merge_held
    SELECT g, 'updated a row that repeated work has moved to another partition', 'row-moved' FROM passed
     WHERE change = 'm' ON CONFLICT DO NOTHING;
$$;

-- Leaves only the missing steps, of rows that have not been removed for good.
CREATE PROCEDURE pass_present_steps() LANGUAGE sql AS $$
    CALL drop_overtaken_cells();
    SELECT rebase_inserts(t, ARRAY(SELECT r FROM merge_twins)) FROM merge_replayed;
    CALL rebase_updates();
    INSERT INTO merge_passed_cells
    SELECT c.r, c.col, done.new FROM merge_cells AS c JOIN (
           SELECT DISTINCT ON (net, number) * FROM merge_cell_states WHERE state = 'done' ORDER BY net, number, r DESC
           ) AS done USING (net, number) WHERE c.r < done.r;
    CALL dispute_passed_steps();
    INSERT INTO merge_rebased SELECT net FROM merge_steps JOIN merge_held USING (g) WHERE state = 'done';
    -- A repeated merge does not explain a write by the application.
    DELETE FROM merge_rebased WHERE net IN (
        SELECT net FROM merge_steps JOIN merge_done USING (g) WHERE transaction IN (TABLE merge_lost_runs));
    DELETE FROM merge_steps WHERE net IN (
        SELECT net FROM merge_steps JOIN merge_held USING (g) WHERE change IN ('d', 'm') AND state <> 'held');
    DELETE FROM merge_steps WHERE g IN (SELECT g FROM merge_held WHERE state <> 'held');
    DELETE FROM merge_cells AS c WHERE NOT EXISTS (SELECT FROM merge_steps WHERE r = c.r);
$$;

CREATE PROCEDURE find_bases() LANGUAGE plpgsql AS $$
DECLARE
    one merge_tables;
BEGIN
    IF EXISTS (SELECT FROM merge_held WHERE state <> 'held') THEN
        CALL pass_present_steps();
    END IF;
    CALL reopen_undone_disputes();
    INSERT INTO merge_nets SELECT staged, net, min(r) FILTER (WHERE change = 'i') FROM merge_steps GROUP BY 1, 2;
    FOR one IN SELECT (t).* FROM merge_replayed LOOP
        PERFORM hold(format('SELECT net_group(net) FROM merge_nets WHERE staged = %1$L AND first IS NULL '
                            'EXCEPT SELECT "#group" FROM %1$I WHERE "#change" = ''b''', one.staged),
                     format('changes a row of %s whose insert was merged or repeated, but cannot be found', one.name),
                     'not-continued', one.root);
    END LOOP;
END $$;
