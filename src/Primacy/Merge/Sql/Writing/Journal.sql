-- Saves what a run has written, and reads it for an undo or for a better export of the same branch.
--
-- A journal is a materialized view, primacy_merge.run_000001 and so on. Standbys have it like a table, but it is not
-- part of a publication FOR ALL TABLES, whose subscribers would stop at a table that they lack.

-- The columns of a journal, and the one that was loaded last. Later releases must read these entries:
--   run          the "transaction" of the merge. "facts" has the branch, and the oldest transaction that was running.
--                "name" is the origin of the transactions
--   table        "name" is the staged table, and "facts" has the columns of its rows
--   decision     "facts" has a reference or a rule
--   proposal     "name" is the line of an accepted proposal, or from a report. It holds for later runs of the same loss
--   paired       "name" is the skip_mark of a transaction that such a line has left out
--   transaction  a carried transaction
--   original     a transaction that a carried one has merged on the loser (LostMerges.sql)
--   base         a transaction of an earlier run that this one has continued; "before" is the time of its commit
--   row          its values at the "fork" and on the "loser", and on this server "before" and "after" the run, each as
--                the text of a record. "fork" is null if it equals "before", and "loser" if it equals "after".
--                "numbers" are the columns that the loser has updated, and "facts" those for which a rule has chosen
--                the value. "rel" is the partition that has received the row.
--   sum          "before" is an array of transactions, and "after" that of their differences (SavedNets.sql)
--   value        the sum "col" of the row "r" was set, and not added to (Sums.sql)
--   dispute      the column "col" of the row "r" is still disputed by the step "name" (Disputes.sql)
--   key          the old key "before" and the new one "after", in the table "rel"
--   link         "numbers" are the groups that the group refers to, or shares a row with
--   sealed       a piece of the text of another entry, in the further column "sealed" (create_journal). "numbers" are
--                the number of that entry, and the start of the piece
CREATE TEMP TABLE merge_journal (
    entry text, g int, transaction int8, committed timestamptz, name text, col name, r int, change "char",
    rel oid, numbers int[], fork text, loser text, before text, after text, facts jsonb);

-- A pruned journal has no rows any more (Prune.sql).
CREATE TEMP VIEW merge_journals AS
SELECT oid::regclass AS journal, relname, right(relname, 6)::int AS number, relispopulated AS is_readable,
       relname ~ '^pruned' AS is_pruned FROM pg_class
 WHERE relnamespace = to_regnamespace('primacy_merge') AND relkind = 'm' AND relname ~ '^(run|pruned)_[0-9]{6}$';

-- The rows of the loaded journal, with their values by the names of the columns. "source" is the table of the export,
-- and "target" the one that has the row: a new key can belong to another partition.
CREATE TEMP TABLE merge_saved_rows (
    source oid, target oid, r int, g int, transaction int8, change "char", changed text[], ruled text[],
    fork jsonb, loser jsonb, before jsonb, after jsonb);
CREATE TEMP VIEW merge_saved_shares AS
SELECT s.r, s.col, t.g, id, difference
  FROM merge_journal AS s, unnest(s.before::int8[], s.after::numeric[]) AS u (id, difference)
  JOIN merge_journal AS t ON t.transaction = id AND t.entry = 'transaction' WHERE s.entry = 'sum';
CREATE TEMP VIEW merge_saved_tables AS
SELECT j.name AS staged, t.* FROM merge_journal AS j,
       jsonb_to_record(facts) AS t (rel oid, name text, columns name[], matched name[], saved name[], identity name[])
 WHERE entry = 'table';

-- Changes that were derived from a journal, until stage_changes moves them into the staged tables.
CREATE TEMP TABLE merge_changes (
    staged text, r int, g int, transaction int8, change "char", changed text[], unknown text[], old jsonb, new jsonb,
    net int);

-- Returns a query of entries. It takes the expressions of some columns; the others are null.
CREATE FUNCTION entries(entry text, source text, VARIADIC columns_and_values text[]) RETURNS text LANGUAGE sql AS $$
    SELECT format('SELECT %L::text, %s FROM %s', entry, string_agg(format('(%s)::%s',
                  coalesce(jsonb_object(columns_and_values) ->> attname::text, 'NULL'), atttypid::regtype),
                  ', ' ORDER BY attnum), source)
      FROM pg_attribute WHERE attrelid = 'merge_journal'::regclass AND attnum > 1
$$;

CREATE FUNCTION as_record(t merge_tables, alias text) RETURNS text LANGUAGE sql AS $$
    SELECT format('CASE WHEN %s."#row" IS NOT NULL THEN ROW(%s)::text END',
                  alias, list(alias || '.%I', ARRAY(SELECT name FROM columns_of(t))))
$$;

CREATE FUNCTION row_entries(t merge_tables) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT entries('row', format($from$
               %I AS b LEFT JOIN (SELECT * FROM %I WHERE "#change" = 'i' AND "#row" IN (
                   TABLE merge_renumbered UNION ALL SELECT net FROM merge_folds)) AS l ON l."#row" = b."#row"
               WHERE b."#change" = 'i' AND b."#net" IS NULL AND NOT b."#is_held" $from$, t.staged, original_of(t)),
               'name', quote_literal(t.staged), 'g', 'b."#group"', 'transaction', 'b."#transaction"', 'r', 'b."#row"',
               'change', 'b."#change"', 'rel', 'b."#partition"',
               'loser', as_record(t, 'l'), 'after', as_record(t, 'b'))
    UNION ALL
    SELECT entries('row', format($from$
               %1$I AS o LEFT JOIN %2$I AS l ON l."#row" = o."#row" AND l."#change" = 'u'
                AND l."#row" IN (TABLE merge_renumbered UNION SELECT r FROM merge_disputed
                                 UNION SELECT net FROM merge_folds)
               LEFT JOIN %1$I AS k ON k."#row" = o."#row" AND k."#change" = 'k'
               LEFT JOIN %1$I AS b ON b."#row" = o."#row" AND b."#change" = 'u'
               LEFT JOIN (SELECT coalesce(net, r) AS r, jsonb_agg(DISTINCT col) AS ruled FROM merge_conflicts
                           WHERE staged = %1$L AND rule <> 'equal' AND g NOT IN (TABLE merge_withdrawn)
                           GROUP BY 1) AS x ON x.r = o."#row"
               WHERE o."#change" IN ('o', 'd', 'm') AND o."#net" IS NULL AND NOT o."#is_held"
               $from$, t.staged, original_of(t)),
               'name', quote_literal(t.staged), 'g', 'o."#group"', 'transaction', 'o."#transaction"', 'r', 'o."#row"',
               'change', 'coalesce(b."#change", ''d'')', 'rel', 'b."#partition"', 'numbers', 'o."#columns"',
               'fork', format('CASE WHEN k."#differs" IS NOT FALSE THEN %s END', as_record(t, 'o')),
               'loser', as_record(t, 'l'),
               'before', as_record(t, 'k'), 'after', as_record(t, 'b'), 'facts', 'x.ruled')
     WHERE t.modifications <> '{}'
$$;

-- The view reads a function, which returns the query once and the view's own rows from then on. So the view does not
-- depend on temporary tables, and REFRESH leaves it as it is.
--
-- A member of pg_read_all_data can read any journal, but not the rows that row security hides. Row security is not
-- available for a view, and on a table it would make dumps fail. So if a table of the merge has it, the entries with
-- values are sealed: they are stored as the type gtsvector, which has no casts or operators, and of which PostgreSQL
-- prints only the size, if its first four bytes have the flag 1. Only a superuser can create the function that
-- converts it back. That type is never moved to a TOAST table, so it is cut into pieces that fit into a page.
CREATE PROCEDURE create_journal(name text, query text, comment text) LANGUAGE plpgsql AS $$
DECLARE
    is_sealed CONSTANT bool := name ~ '^run' AND EXISTS (
        SELECT FROM merge_saved_tables JOIN pg_class ON oid IN (rel, root_of(rel)) WHERE relrowsecurity);
    definition CONSTANT text := format(
        'CREATE OR REPLACE FUNCTION primacy_merge.%I() RETURNS TABLE (%s%s) STABLE LANGUAGE sql AS ', name,
        (SELECT string_agg(format('%I %s', attname, atttypid::regtype), ', ' ORDER BY attnum) FROM pg_attribute
          WHERE attrelid = 'merge_journal'::regclass AND attnum > 0),
        CASE WHEN is_sealed THEN ', sealed gtsvector' END);
BEGIN
    IF is_sealed THEN
        CREATE FUNCTION seal(bytea) RETURNS gtsvector STRICT LANGUAGE internal AS 'byteasend';
        query := format($query$
            WITH j (entry) AS (%s)
            SELECT *, NULL::gtsvector FROM j WHERE entry <> ALL (%2$L)
            UNION ALL
            SELECT piece.*, primacy_merge_run.seal('\x01010101'::bytea || substr(bytes, start, 4000))
              FROM (SELECT row_number() OVER (), convert_to(j::text, getdatabaseencoding()) FROM j
                     WHERE entry = ANY (%2$L)) AS e (i, bytes), generate_series(1, length(bytes), 4000) AS start,
                   json_populate_record(NULL::merge_journal,
                                        json_build_object('entry', 'sealed', 'numbers', ARRAY[i, start])) AS piece
            $query$, query, '{row,sum,proposal}');
    END IF;
    EXECUTE definition || quote_literal(query);
    EXECUTE format('CREATE MATERIALIZED VIEW primacy_merge.%1$I AS SELECT * FROM primacy_merge.%1$I()', name);
    EXECUTE definition || quote_literal(format('TABLE primacy_merge.%I', name));
    EXECUTE format('COMMENT ON MATERIALIZED VIEW primacy_merge.%I IS %L', name, comment);
END $$;

-- Returns the source from which a query reads all entries of a journal, including the sealed ones.
CREATE FUNCTION open_journal(journal regclass) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_attribute WHERE (attrelid, attname) = (journal, 'sealed')) THEN
        RETURN journal;
    END IF;
    IF to_regproc('unseal') IS NULL THEN
        CREATE FUNCTION unseal(gtsvector) RETURNS bytea STRICT LANGUAGE internal AS 'byteasend';
        REVOKE ALL ON FUNCTION unseal FROM PUBLIC;
    END IF;
    RETURN format($query$(
        SELECT %2$s FROM %1$s WHERE entry <> 'sealed'
        UNION ALL
        SELECT (e).* FROM (
            SELECT convert_from(string_agg(substr(unseal(sealed), 5), '' ORDER BY numbers), getdatabaseencoding())
                   ::merge_journal FROM %1$s WHERE entry = 'sealed' GROUP BY numbers[1]) AS opened (e))
        $query$, journal, list('%I', ARRAY(SELECT attname FROM pg_attribute
                                            WHERE attrelid = 'merge_journal'::regclass AND attnum > 0
                                            ORDER BY attnum)));
END $$;

-- Collects the entries that do not belong to a group.
CREATE PROCEDURE describe_run() LANGUAGE sql AS $$
    TRUNCATE merge_journal;
    INSERT INTO merge_journal (entry, name, facts)
    SELECT 'run', origin_of(started),
           jsonb_build_object('fork', (SELECT fork FROM merge_branch), 'timeline', timeline, 'side', side,
                              'end', (TABLE merge_branch_end),
                              'oldest', without_epoch(txid_snapshot_xmin(txid_current_snapshot())))
      FROM merge_source
    UNION ALL
    SELECT 'table', staged, jsonb_build_object(
               'rel', rel::oid, 'name', name, 'columns', columns, 'matched', matched,
               'saved', ARRAY(SELECT c.name FROM columns_of(t) AS c), 'identity', coalesce(
                   (identity_of(t)).keys, ARRAY(SELECT c.name FROM columns_of(t) AS c WHERE NOT is_generated)))
      FROM merge_tables AS t WHERE rel IS NOT NULL
    UNION ALL
    SELECT 'decision', NULL, to_jsonb(d) || jsonb_build_object('root', root::oid, 'parent', parent::oid)
      FROM merge_decisions AS d WHERE verb = 'reference'
    UNION ALL
    SELECT 'decision', NULL, jsonb_build_object('verb', rule, 'root', root::oid, 'col', name)
      FROM merge_columns AS c, rule_of(c) AS rule WHERE rule IN ('add', 'greatest')
    UNION ALL
    SELECT 'proposal', line, NULL FROM merge_stored_lines WHERE origin = 'proposal'
    UNION ALL
    SELECT 'proposal', line, NULL FROM merge_new_reviews
    UNION ALL
    SELECT 'paired', skip_mark(id, committed), NULL FROM merge_transactions
     WHERE id IN (SELECT unnest(ids) FROM merge_new_reviews WHERE leaves_out AND problem IS NULL);
    INSERT INTO merge_journal (entry, r, col, name) SELECT 'dispute', net, col, name FROM merge_open_disputes;
    INSERT INTO merge_journal (entry, r, col) SELECT 'value', r, col FROM merge_summed_rows WHERE NOT is_explained;
    UPDATE merge_journal SET transaction = without_epoch(txid_current()) WHERE entry = 'run';
$$;

CREATE PROCEDURE save_journal() LANGUAGE plpgsql AS $$
DECLARE
    carried CONSTANT text := ' AS m WHERE NOT EXISTS (SELECT FROM merge_held AS h WHERE h.g = m.g) AND m.g IS NOT NULL';
    name text := (SELECT 'run_' || to_char(coalesce(max(number), 0) + 1, 'FM000000') FROM merge_journals);
    comment text := format('fork=%s timeline=%s time=%s', (SELECT fork FROM merge_branch),
                           (SELECT timeline FROM merge_source), floor(date_part('epoch', clock_timestamp()))::int8);
    queries text[] := ARRAY(SELECT row_entries(t) FROM merge_writable) || ARRAY[
        'TABLE merge_journal',
        entries('transaction', 'merge_transactions' || carried,
                'g', 'g', 'transaction', 'id', 'committed', 'committed'),
        entries('original', 'merge_inherited' || carried, 'g', 'g', 'transaction', 'id', 'committed', 'committed'),
        entries('base', 'merge_bases', 'transaction', 'id', 'before', 'committed'),
        entries('sum', 'merge_shares', 'col', 'col', 'r', 'r', 'before', 'transactions', 'after', 'differences'),
        entries('key', 'merge_keys' || carried, 'g', 'g', 'rel', 'root', 'col', 'col',
                'before', 'old', 'after', 'new'),
        entries('link', 'merge_needed_groups' || carried, 'g', 'g', 'numbers', 'parents')];
BEGIN
    IF has_rows('SELECT FROM merge_transactions' || carried) THEN
        CALL describe_run();
        CALL save_all_nets();
        ANALYZE merge_renumbered;
        CALL create_journal(name, array_to_string(queries, ' UNION ALL '), comment);
    END IF;
END $$;

-- Returns the values of some columns.
CREATE FUNCTION pick(row_values jsonb, columns text[]) RETURNS jsonb IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
    RETURN (SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM jsonb_each(row_values) WHERE key = ANY (columns));
END $$;

-- Returns the columns that both rows have, with different values.
CREATE FUNCTION differences(one jsonb, other jsonb) RETURNS text[] IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(SELECT key FROM jsonb_each(one) WHERE value <> other -> key);
END $$;

CREATE FUNCTION names_at(columns name[], numbers int[]) RETURNS text[] IMMUTABLE LANGUAGE sql AS $$
    SELECT ARRAY(SELECT columns[number]::text FROM unnest(numbers) AS number)
$$;

CREATE FUNCTION numbers_of(columns name[], names text[]) RETURNS int[] IMMUTABLE STRICT LANGUAGE sql AS $$
    SELECT array_agg(number) FROM generate_subscripts(columns, 1) AS number WHERE columns[number] = ANY (names)
$$;

-- The owner of a table has reported the partitions of its rows, so only those of the same table are believed.
CREATE PROCEDURE load_journal(journal regclass) LANGUAGE plpgsql AS $$
DECLARE
    t merge_saved_tables;
BEGIN
    TRUNCATE merge_journal, merge_saved_rows;
    EXECUTE format('INSERT INTO merge_journal SELECT * FROM %s AS j', open_journal(journal));
    ANALYZE merge_journal (entry, name, g, transaction);
    FOR t IN TABLE merge_saved_tables LOOP
        EXECUTE format('CREATE TYPE saved_row AS (%s)', list('%I text', t.saved));
        EXECUTE $query$
            INSERT INTO merge_saved_rows
            SELECT $2, CASE WHEN root_of(rel) = root_of($2)
                                 OR rel IN (SELECT inhrelid FROM pg_inherits WHERE inhparent = $2) THEN rel ELSE $2 END,
                   r, g, transaction, change, names_at($3, numbers),
                   ARRAY(SELECT jsonb_array_elements_text(facts)), to_jsonb(coalesce(fork, before)::saved_row),
                   to_jsonb(coalesce(loser, after)::saved_row), to_jsonb(before::saved_row), to_jsonb(after::saved_row)
              FROM merge_journal WHERE entry = 'row' AND name = $1
            $query$ USING t.staged, t.rel, t.columns;
        DROP TYPE saved_row;
    END LOOP;
    -- A sum counts only with the shares that were carried, and have not been taken back.
    WITH totals AS (SELECT r, col::text, sum(difference), min(id) AS first FROM merge_saved_shares GROUP BY 1, 2),
    sums AS (
        SELECT r, min(first) AS first, jsonb_object_agg(col, sum) FILTER (WHERE sum IS NOT NULL) AS added
          FROM totals GROUP BY r)
    UPDATE merge_saved_rows AS s
       SET transaction = first, loser = loser || add_up(fork, added), after = after || add_up(before, added)
      FROM sums WHERE sums.r = s.r;
    ANALYZE merge_saved_rows (source, target, r, g, transaction, change);
END $$;

CREATE FUNCTION add_up(row_values jsonb, added jsonb) RETURNS jsonb IMMUTABLE LANGUAGE sql AS $$
    SELECT coalesce(jsonb_object_agg(key, ((row_values ->> key)::numeric + value::numeric)::text), '{}')
      FROM jsonb_each_text(added)
$$;

-- Returns the staged table for rows of a journal, which is created if the export has none.
CREATE FUNCTION stage_saved(target oid, name text, columns name[], matched name[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    created text := 'merge_saved_' || target;
    existing text := (SELECT min(staged) FROM merge_tables WHERE rel = target OR staged = created);
BEGIN
    IF existing IS NULL THEN
        name := coalesce((SELECT rel::text FROM catalog_tables WHERE rel = target), name);
        CALL stage(created, name, 0, columns, matched);
    END IF;
    RETURN coalesce(existing, created);
END $$;

CREATE PROCEDURE stage_changes() LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    FOR t IN SELECT * FROM merge_tables WHERE staged IN (SELECT staged FROM merge_changes) LOOP
        EXECUTE format($query$
            INSERT INTO %1$I
            SELECT b.* FROM merge_changes AS c,
                   LATERAL (VALUES (CASE c.change WHEN 'u' THEN 'o' ELSE c.change END, c.old), (c.change, c.new))
                   AS v (change, row_values),
                   jsonb_populate_record(NULL::%1$I, v.row_values || jsonb_build_object(
                       '#row', c.r, '#group', c.g, '#transaction', c.transaction, '#change', v.change,
                       '#columns', CASE c.change WHEN 'u' THEN coalesce(numbers_of($2, c.changed), '{}') END,
                       '#unknown', numbers_of($2, c.unknown), '#is_held', false, '#net', c.net)) AS b
             WHERE c.staged = $1 AND v.row_values IS NOT NULL
            $query$, t.staged) USING t.staged, t.columns;
    END LOOP;
    TRUNCATE merge_changes;
END $$;
