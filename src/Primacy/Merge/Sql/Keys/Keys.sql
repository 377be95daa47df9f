-- Gives inserted rows a new key if theirs is taken or reserved. They are computed, so a dry run uses no sequence.
-- Such a row waits for an answer. It has its key before that, so that all questions about it are asked at once.

-- Keys of earlier runs have no group.
CREATE TEMP TABLE merge_keys (root regclass, col name, old int8, new int8, g int);
-- The keys that this run gives out, unlike those of twins and earlier runs.
CREATE TEMP VIEW merge_given_keys AS
SELECT * FROM merge_keys WHERE g IS NOT NULL AND g NOT IN (SELECT g FROM merge_held WHERE state <> 'held');
CREATE TEMP TABLE merge_renumbered (r int);
-- The last value of each sequence on this server, before and after the merge.
CREATE TEMP TABLE merge_counters (seq regclass, step int8, low int8, high int8, before numeric, after numeric);

-- Returns the tables whose columns a sequence fills: by ownership, by a default, or because it is named after them.
CREATE FUNCTION tables_of(seq regclass) RETURNS SETOF oid STABLE LANGUAGE sql AS $$
    SELECT refobjid FROM pg_depend WHERE (classid, objid) = ('pg_class'::regclass, seq) AND refobjsubid > 0
    UNION ALL
    SELECT (SELECT adrelid FROM pg_attrdef WHERE oid = objid) FROM pg_depend
     WHERE (refclassid, refobjid, classid) = ('pg_class'::regclass, seq, 'pg_attrdef'::regclass)
    UNION ALL
    SELECT t.oid FROM pg_class AS s JOIN pg_class AS t USING (relnamespace)
     WHERE s.oid = seq AND t.relname = substring(s.relname, '^(.*?)(?:_id)?_seq$')::name
$$;

-- Leaves the sequences alone that give no new keys, and that the lost work has not moved beyond this server's value.
--
-- Reading that value locks a sequence until the commit, and a server has room for few locks. So it is not read if the
-- loser has not logged the sequence. A record covers the next 32 numbers, which leave no trace, so any logged sequence
-- may have been used, and for any table.
--
-- A gap logs all sequences, though. Those that only rollbacks have logged, and whose own tables have not changed, get a
-- quarter of the server's locks. The first are those that have given out numbers since their last record, then those
-- beside a changed table, and then those that only clients draw.
CREATE PROCEDURE select_sequences() LANGUAGE sql AS $$
    DELETE FROM merge_sequences
     WHERE seq IS NULL OR (value IS NULL OR NOT is_logged)
                       AND seq NOT IN (SELECT seq FROM merge_serials UNION SELECT seq FROM merge_restartable);
    DELETE FROM merge_sequences WHERE seq IN (
        SELECT seq FROM merge_sequences JOIN pg_sequence ON seqrelid = seq JOIN pg_class ON oid = seq
         WHERE CASE WHEN NOT is_committed
                    AND seq NOT IN (SELECT seq FROM merge_serials UNION SELECT seq FROM merge_restartable) THEN (
                   SELECT bool_and(own NOT IN (SELECT unnest(ancestors)::oid FROM merge_tables WHERE rel IS NOT NULL))
                     FROM tables_of(seq) AS own) END
         ORDER BY abs(last_logged::numeric - value) = 32 * abs(seqincrement::numeric) AND seqcache = 1,
                  relnamespace NOT IN (SELECT t.relnamespace FROM merge_tables JOIN pg_class AS t ON t.oid = root),
                  seq NOT IN (SELECT free.seq FROM merge_free_sequences AS free), seq
        OFFSET current_setting('max_locks_per_transaction')::int8 * current_setting('max_connections')::int8 / 4);
    DELETE FROM merge_sequences
     WHERE seq NOT IN (SELECT seq FROM merge_serials UNION SELECT seq FROM merge_restartable)
       AND (SELECT (value::numeric - pg_sequence_last_value(seq)) * seqincrement <= 0
              FROM pg_sequence WHERE seqrelid = seq);
    ANALYZE merge_sequences;
$$;

CREATE FUNCTION advance(seq regclass, value numeric) RETURNS void LANGUAGE sql AS $$
    UPDATE merge_counters SET after = value WHERE seq = $1 AND value BETWEEN low AND high AND (value - after) * step > 0
$$;

CREATE FUNCTION read_last_value(seq regclass, step int8) RETURNS SETOF numeric LANGUAGE sql AS $$
    SELECT ask_owner(seq, format(
        'SELECT last_value::numeric - CASE WHEN is_called THEN 0 ELSE %s END FROM %s', step, seq))::numeric
$$;

CREATE PROCEDURE read_sequences() LANGUAGE sql AS $$
    INSERT INTO merge_counters
    SELECT seq, seqincrement, seqmin, seqmax, last, last
      FROM (SELECT seq FROM merge_serials UNION SELECT seq FROM merge_sequences) AS s
      JOIN pg_sequence ON seqrelid = seq, read_last_value(seq, seqincrement) AS last;
    SELECT advance(seq, value) FROM merge_sequences;
$$;

-- Returns the keys that earlier runs have given, and those of twins. Lost references follow them, so they stay taken
-- after this server has deleted their rows.
CREATE FUNCTION list_inherited_keys() RETURNS SETOF merge_keys LANGUAGE sql AS $$
    SELECT * FROM merge_keys WHERE g IS NULL OR g IN (TABLE merge_done)
$$;

-- A key stays if the loser has chosen it: beyond its sequence's last block, or as that of a row which it has removed.
CREATE FUNCTION renumber(s merge_serials) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    is_rising bool := (SELECT step > 0 FROM merge_counters WHERE seq = s.seq);
    t merge_tables := (SELECT m FROM merge_tables AS m WHERE staged = s.staged);
    -- The texts compare any type, and nulls. Only the operator can use an index that begins with the rest of the key.
    has_same_rest text := concat(
        list('AND ROW(a.%1$I)::text = ROW(n.%1$I)::text', s.rest, ' '),
        (SELECT string_agg(format(' AND a.%1$I = n.%1$I', name), '') FROM columns_of(t)
          WHERE name = ANY (s.rest) AND is_required AND NOT is_opaque AND form IS NOT NULL));
    -- Under the locks, the rows have followed their keys already (MovedKeys.sql).
    followed int8[] := ARRAY(SELECT new FROM merge_keys AS k
                              WHERE (k.root, k.col) = (s.root, s.col) AND (SELECT has_locks()));
    inherited int8[] := ARRAY(SELECT new FROM list_inherited_keys() AS k WHERE (k.root, k.col) = (s.root, s.col));
    -- Each gets a query of its own, because an OR keeps the planner from making a join of EXISTS.
    signs text[] := ARRAY[
        format('EXISTS (SELECT FROM %2$s AS a WHERE a.%1$I = n.%1$I %3$s)', s.col, whole(s.root), has_same_rest),
        is_reserved(s.root, s.col, s.seq),
        CASE WHEN inherited = '{}' THEN 'false'
             ELSE format('n.%I IN (SELECT unnest(%L::int8[]))', s.col, inherited) END];
    queries text;
    last numeric;
    taken int8[];
    old_ids int8[];
    count int8;
BEGIN
    SELECT value::numeric + step - sign(step::numeric) INTO last
      FROM merge_sequences JOIN merge_counters USING (seq) WHERE seq = s.seq;
    -- The export could not read the sequence.
    IF NOT FOUND THEN
        EXECUTE format('SELECT %s("#1") FROM %s AS n', CASE WHEN is_rising THEN 'max' ELSE 'min' END,
                       changes(s.root, ARRAY[s.col], '{i}')) INTO last;
        PERFORM advance(s.seq, last);
    END IF;
    SELECT string_agg(format(
               'SELECT n.%1$I::int8, "#group"::int8 FROM %2$s AS n WHERE %3$s AND n.%1$I %4$s %5$L::numeric '
               'AND NOT EXISTS (SELECT FROM merge_held WHERE g = n."#group") '
               'AND n.%1$I NOT IN (SELECT unnest(%6$L::int8[])) '
               'AND NOT EXISTS (SELECT FROM %7$s AS o WHERE o."#1" = n.%1$I AND '
               -- The loser has removed these rows under their former keys.
               'o."#1" NOT IN (SELECT unnest(%8$L::int8[])))',
               s.col, typed(t, '{i}'), sign, CASE WHEN is_rising THEN '<=' ELSE '>=' END, last, followed,
               net_changes(s.root, ARRAY[s.col], '{o,d,m}'), inherited), ' UNION ')
      INTO queries FROM unnest(signs) AS sign WHERE sign <> 'false';
    taken := ask_owner(s.root, format('SELECT array_agg(key) || array_agg(g) FROM (%s) AS q (key, g)', queries));
    count := cardinality(taken) / 2;
    IF count > 0 AND may_be_shared(s) THEN
        old_ids := find_old_ids(s, taken[1:count], taken[count + 1:]);
    END IF;
    -- A row for which the sequence has no number left keeps its key, and is held back for it.
    INSERT INTO merge_keys
    SELECT s.root, s.col, old, after + n * step, g FROM merge_counters, (
           SELECT old, min(g) AS g, row_number() OVER (ORDER BY old)::numeric AS n
             FROM unnest(taken[1:count], taken[count + 1:]) AS u (old, g)
            WHERE NOT EXISTS (SELECT FROM merge_keys AS k WHERE (k.root, k.col, k.old) = (s.root, s.col, u.old))
              AND old NOT IN (SELECT unnest(old_ids))
            GROUP BY old) AS q
     WHERE seq = s.seq AND after + n * step BETWEEN low AND high;
    GET DIAGNOSTICS count = ROW_COUNT;
    IF count > 0 THEN
        UPDATE merge_counters SET after = after + count::numeric * step WHERE seq = s.seq;
        ANALYZE merge_keys;
    END IF;
    -- A row that was moved has an insert in each of its partitions. The key belongs to the first.
    IF count > 0 AND t.rel <> t.root THEN
        EXECUTE format('UPDATE merge_keys AS k SET g = n.min FROM (SELECT "#1", min(g) FROM %s AS i '
                       'WHERE g NOT IN (SELECT g FROM merge_held) GROUP BY 1) AS n '
                       'WHERE (root, col, old) = ($1, $2, n."#1") AND n.min < k.g',
                       changes(s.root, ARRAY[s.col], '{i}')) USING s.root, s.col;
    END IF;
END $$;

-- No index objects to a row that keeps the inherited key of a deleted row, but it would get that row's children.
CREATE PROCEDURE hold_inherited_keys() LANGUAGE sql AS $$
    SELECT hold_as_owner(root, format(
               'SELECT g FROM %1$s AS n WHERE "#1" IN (SELECT unnest(%2$L::int8[])) '
               'AND NOT EXISTS (SELECT FROM %3$s AS a WHERE a.%4$I = n."#1")', inserts, keys, whole(root), col),
               format('its %s.%I belonged to a row that the primary has deleted', root, col), 'key-taken')
      FROM (SELECT root, col, array_agg(new) AS keys FROM list_inherited_keys() AS i
             WHERE NOT EXISTS (SELECT FROM merge_keys AS k WHERE (k.root, k.col, k.old) = (i.root, i.col, i.new))
             GROUP BY 1, 2) AS inherited, changes(root, ARRAY[col], '{i}') AS inserts
     WHERE inserts IS NOT NULL
$$;

-- Runs an update of staged rows (as "b") that sets new keys, and returns whether it has changed any.
CREATE FUNCTION update_keys(statement text) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
    count int8;
BEGIN
    EXECUTE format('WITH changed AS (%s RETURNING b."#row") INSERT INTO merge_renumbered TABLE changed', statement);
    GET DIAGNOSTICS count = ROW_COUNT;
    RETURN count > 0;
END $$;

CREATE PROCEDURE set_new_keys() LANGUAGE sql AS $$
    SELECT update_keys(format('UPDATE %1$I AS b SET %2$I = k.new FROM merge_keys AS k WHERE b."#change" = ''i'' '
                              'AND (k.root::oid, k.col, k.old) = (%3$L, %2$L, b.%2$I)', staged, col, root::oid))
      FROM merge_tables JOIN (SELECT DISTINCT root, col FROM merge_keys) AS k USING (root)
$$;

CREATE PROCEDURE follow_keys() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM follow_reference(c, d) FROM merge_references;
    CALL set_new_keys();
    CALL follow_foreign_keys();
    CALL add_renumbered_cells();
END $$;

-- The new keys that no answer allows. That of a row which the loss has deleted again stays nowhere, unless a lasting
-- row refers to it.
CREATE TEMP VIEW merge_unallowed_keys AS
SELECT * FROM merge_given_keys
 WHERE (root, col) NOT IN (SELECT root, col FROM merge_decisions WHERE verb IN ('sequence', 'renumber'))
   AND ((root, g) IN (SELECT root, g FROM merge_writes WHERE change = 'i')
        OR g IN (SELECT parent_group FROM merge_links
                  WHERE parent IN (TABLE merge_renumbered) AND child IN (SELECT r FROM merge_writes)));

CREATE PROCEDURE hold_new_keys() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT g, format('needs a new key, because its %s.%I is taken', root, col), 'new-key', root
      FROM merge_unallowed_keys ORDER BY root ON CONFLICT DO NOTHING
$$;
