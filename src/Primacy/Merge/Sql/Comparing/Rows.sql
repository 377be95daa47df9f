-- Finds this server's version of each row that the loser has updated or removed.

-- The rows that this server may have changed, too. Only they are compared column by column. "is_written" means
-- that this server has written the row since the fork, whatever its values are now.
CREATE TEMP TABLE merge_disputed (r int, is_missing bool, is_written bool);

-- The tables that have such rows.
CREATE TEMP VIEW merge_modified AS SELECT t FROM merge_writable WHERE (t).modifications <> '{}';

-- Returns the index that identifies a row on both sides, if there is one.
CREATE FUNCTION identity_of(t merge_tables) RETURNS merge_indexes LANGUAGE plpgsql AS $$
BEGIN
    RETURN i FROM merge_indexes AS i
     WHERE rel = t.rel AND is_unique AND condition = 'true' AND cardinality(keys) = cardinality(expressions)
       AND keys <@ t.matched AND keys <@ ARRAY(SELECT name FROM columns_of(t) WHERE is_required)
     ORDER BY is_primary DESC, name LIMIT 1;
END $$;

-- Returns the first transaction ID after the fork. It is null for an undo, on another cluster, and for a script of 0.2,
-- whose old values are not those of the fork.
CREATE FUNCTION first_after_fork() RETURNS int8 LANGUAGE plpgsql AS $$
BEGIN
    RETURN coalesce((SELECT last_transaction + 1 FROM merge_fork),
                    (SELECT min(id) FROM merge_transactions WHERE NOT began_before_fork
                        AND EXISTS (SELECT FROM merge_transactions WHERE began_before_fork)),
                    (SELECT first_transaction::text::int8 FROM merge_source))
     WHERE EXISTS (SELECT FROM merge_transactions WHERE began_before_fork IS NOT NULL) AND is_same_system();
END $$;

-- An export names the first lost transaction of its own database. The old primary may have used many IDs elsewhere
-- before that one, and this server's rows with those IDs would seem to be from before the fork.
CREATE PROCEDURE begin_at_fork() LANGUAGE sql AS $$
    UPDATE merge_source SET first_transaction = without_epoch(last_transaction + 1)::text::xid FROM merge_fork
     WHERE without_epoch(first_transaction::text::int8 - last_transaction - 1) < 2 ^ 31
$$;

-- Returns how many IDs this server has used from one on. A quiet server may not have reached that of the loser yet.
CREATE FUNCTION count_ids_from(first int8) RETURNS int8 STRICT LANGUAGE plpgsql AS $$
BEGIN
    RETURN CASE WHEN n < 2 ^ 31 THEN n ELSE 0 END
      FROM without_epoch(txid_snapshot_xmax(txid_current_snapshot()) - first) AS n;
END $$;

-- Returns a condition for this server's versions (change k) that anything has written since the fork.
CREATE FUNCTION is_newer_than_fork() RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN format('("#transaction" - %L::int8) & 4294967295 < %L::int8', first, count_ids_from(first))
      FROM first_after_fork() AS first;
END $$;

-- The same for those that the application has written last. Merges and undos are recognised by the types of their
-- journals, and a rewrite of the table by the columns that it has changed.
CREATE FUNCTION is_written_since_fork(t merge_tables) RETURNS text LANGUAGE sql AS $$
    SELECT format('%s AND "#transaction" <> ALL (%L::int8[])', is_newer_than_fork(), ARRAY(
                      SELECT xmin::text FROM pg_type WHERE typnamespace = to_regnamespace('primacy_merge')
                      UNION SELECT xmin::text FROM pg_attribute WHERE attrelid = t.rel))
$$;

-- The same for all writers but the merges of this loss, and undos. A rewrite of the table hides who wrote before it.
CREATE FUNCTION is_written_by_others() RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN format('%s AND "#transaction" <> ALL (%L::int8[])', is_newer_than_fork(), ARRAY(
                      SELECT xmin::text FROM pg_type
                       WHERE typnamespace = to_regnamespace('primacy_merge')
                         AND (typname ~ '^undo_' OR typrelid IN (SELECT journal FROM merge_carried))));
END $$;

-- Returns a condition by which an index finds the rows that equal staged ones in some columns; "true" if none does.
CREATE FUNCTION narrow_by_index(t merge_tables, columns name[], changes "char"[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    c merge_columns := (SELECT m FROM columns_of(t) AS m JOIN indexed_columns(t.rel) USING (name)
                         WHERE name = ANY ($2) AND NOT is_opaque ORDER BY place LIMIT 1);
    wanted text[];
BEGIN
    IF c.name IS NULL THEN
        RETURN 'true';
    END IF;
    EXECUTE format('SELECT array_agg(DISTINCT %I::text) FROM %I WHERE "#change" = ANY ($1)', c.name, t.staged)
       INTO wanted USING changes;
    RETURN format('(%1$I = ANY (%2$L::%3$s[]) OR %1$I IS NULL AND %4$L)',
                  c.name, wanted, format_type(c.type, -1), array_position(wanted, NULL) IS NOT NULL);
END $$;

-- Returns a join of this server's rows (as "a") with a query of staged ones (as "b").
CREATE FUNCTION pair_rows(t merge_tables, rows text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    key merge_indexes := identity_of(t);
    olds text := rows || ' AS o';
    whole_row text;
BEGIN
    IF key.rel IS NOT NULL THEN
        -- The index compares periods by their overlap, but one that merely overlaps is that of another row.
        RETURN format('(SELECT ctid, xmin, *, %1$s FROM ONLY %2$s) AS a JOIN (SELECT *, %1$s FROM %3$s) AS b ON %4$s',
                      list('%I AS "#%s"', key.keys), t.rel, olds,
                      concat(matches(key.operators, key.collations), CASE WHEN key.has_period
                             THEN format(' AND a."#%1$s" = b."#%1$s"', cardinality(key.keys)) END));
    END IF;
    -- Without a key, only a row with all values of the fork is the same. Of several, each change gets another one,
    -- the oldest first.
    SELECT format('ROW(%s)::text COLLATE "C"', string_agg(quote_ident(name), ', ')) INTO whole_row
      FROM columns_of(t) WHERE name = ANY (t.matched);
    RETURN format('(SELECT ctid, xmin, *, %1$s AS "#text", '
                  'row_number() OVER (PARTITION BY %1$s ORDER BY age(xmin) DESC, ctid) AS "#n" '
                  'FROM ONLY %2$s WHERE %4$s AND %1$s IN (SELECT %1$s FROM %3$s)) AS a '
                  'JOIN (SELECT *, %1$s AS "#text", '
                  'row_number() OVER (PARTITION BY %1$s ORDER BY "#group" IN (SELECT g FROM merge_held)) AS "#n" '
                  'FROM %3$s) AS b USING ("#text", "#n")', whole_row, t.rel, olds,
                  narrow_by_index(t, t.matched, '{o,d,m}'));
END $$;

-- A row that both sides have deleted is left to Repeats.sql, unless this side may only have changed or moved it.
CREATE FUNCTION hold_missing_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    keys name[] := (identity_of(t)).keys;
    lasting name[] := ARRAY(SELECT unnest(keys) EXCEPT SELECT unnest(partition_keys(t.ancestors)));
    is_missing CONSTANT text := 'b."#row" IN (SELECT r FROM merge_disputed WHERE is_missing)';
BEGIN
    -- The rows of a hypertable are in its chunks, so a missing one may still exist.
    PERFORM hold(format('SELECT "#group" FROM %I AS b WHERE %s', t.staged, is_missing),
                 CASE WHEN t.staged IN (SELECT staged FROM merge_hypertables)
                      THEN 'changed a row that an earlier merge wrote to a new chunk; undo that merge, and merge again'
                      ELSE format('changed a row of %s, which has since become a hypertable; enter that by hand',
                                  t.name) END, 'extension', t.root) WHERE is_hypertable(t);
    PERFORM hold(format('SELECT "#group" FROM %I AS b WHERE "#change" = %L AND %s', t.staged, change, is_missing),
                 format('%s a row of %s that this server has %s', verb, t.name,
                        CASE WHEN keys IS NULL THEN 'changed or deleted; the table has no key' ELSE 'deleted' END),
                 'row-missing', t.root)
       FROM (VALUES ('o', 'updated'), ('m', 'moved'), ('d', 'deleted')) AS v (change, verb)
      WHERE change::"char" = ANY (t.modifications) AND (change <> 'd' OR keys IS NULL);
    IF t.rel <> t.root AND lasting <> '{}' THEN
        PERFORM hold_as_owner(t.rel,
            format('SELECT "#group" FROM %s AS b WHERE %s AND EXISTS (SELECT FROM %s AS a WHERE %s)',
                   net_rows(t, '{d}'), is_missing, t.root, list('a.%1$I = b.%1$I', lasting, ' AND ')),
            format('deleted a row of %s that this server may have moved', t.name), 'row-moved');
    END IF;
END $$;

-- Stages this server's versions of the rows that a query of staged ones returns.
CREATE FUNCTION stage_versions(t merge_tables, change "char", rows text) RETURNS void LANGUAGE sql AS $$
    SELECT run_as_owner(t.rel, format(
               'INSERT INTO %I ("#row", "#group", "#change", "#columns", "#place", "#transaction", "#differs" %s) '
               'SELECT b."#row", b."#group", %L, b."#columns", a.ctid, a.xmin::text::int8, false %s %s FROM %s',
               t.staged, string_agg(format(', %I', name), ''), change,
               string_agg(format(' OR %s::text COLLATE "C" IS DISTINCT FROM %s::text COLLATE "C"',
                                 untyped(c, format('a.%I', name)), untyped(c, format('b.%I', name))), '')
                   FILTER (WHERE number > 0),
               string_agg(', ' || untyped(c, format('a.%I', name)), ''), pair_rows(t, rows)))
      FROM columns_of(t) AS c
$$;

-- Stages this server's versions, and completes the new values of updates with them.
CREATE FUNCTION locate(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    canonical text;
    completed text;
BEGIN
    SELECT string_agg(format('%I = %s', name, untyped(c, typed)), ', ') FILTER (WHERE is_opaque),
           string_agg(format('%1$I = CASE WHEN %2$s THEN b.%1$I ELSE k.%1$I END', name, sets(c, true)), ', ')
      INTO canonical, completed FROM columns_of(t) AS c;
    -- Values from the WAL may be written differently than the type writes them.
    PERFORM run_as_owner(t.rel, format('UPDATE %I SET ', t.staged) || canonical || ' WHERE "#change" <> ''i''');
    PERFORM stage_versions(t, 'k', net_rows(t, '{o,d,m}'));
    EXECUTE format('INSERT INTO merge_places SELECT "#row", "#group", $1, "#place" FROM %I WHERE "#change" = ''k''',
                   t.staged) USING t.rel::oid;
    EXECUTE format('INSERT INTO merge_disputed SELECT "#row", count("#differs") = 0, %2$s FROM %1$I '
                   'WHERE "#change" NOT IN (''i'', ''u'', ''b'') AND "#net" IS NULL AND NOT "#is_held" '
                   'GROUP BY 1 HAVING bool_or("#differs") IS NOT FALSE OR count("#unknown") > 0 OR %2$s',
                   t.staged, format('bool_or("#change" = ''k'' AND %s AND "#row" NOT IN (TABLE merge_rebased)) IS TRUE',
                                    is_written_since_fork(t)));
    EXECUTE format('ANALYZE %I ("#row", "#change"), merge_places', t.staged);
    IF completed IS NOT NULL THEN
        PERFORM set_current_table(t.rel);
        EXECUTE format('UPDATE %1$I AS b SET %2$s FROM %1$I AS k WHERE k."#row" = b."#row" AND k."#change" = ''k'' '
                       'AND b."#change" = ''u''', t.staged, completed);
        PERFORM set_current_table(NULL);
    END IF;
END $$;

CREATE PROCEDURE locate_rows() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM locate(t) FROM merge_modified;
    INSERT INTO merge_disputed
    SELECT DISTINCT net, false, false FROM merge_reopened WHERE net NOT IN (SELECT r FROM merge_disputed)
    UNION ALL SELECT r, true, false FROM merge_orphaned_steps;
    UPDATE merge_disputed SET is_written = true WHERE r IN (SELECT net FROM merge_reopened WHERE col IS NULL);
    CREATE INDEX ON merge_places (place);
    ANALYZE merge_places, merge_held, merge_disputed;
END $$;
