-- Reads the rows among which "primacy recover" searches for repeated work. Only its dry run loads this, before it
-- decides. Each query is limited, so that neither its time nor the client's memory grows with the size of a table.

-- The lost transactions that are compared: the latest ones, up to 16 MB, without bulk loads. Those that share a group
-- are not: their common row is staged with its last writer, so a pair would leave out an edit in place of the insert.
-- A migration that both sides have run is compared by its own rules (Reruns.sql).
CREATE TEMP TABLE merge_compared (id int8 PRIMARY KEY);
-- The tables of which not all lost or newer rows are compared.
CREATE TEMP TABLE merge_uncompared (root regclass);
CREATE TEMP TABLE merge_sizes (staged text, root regclass, id int8, rows int8, bytes int8, has_inserts bool);

CREATE PROCEDURE choose_compared() LANGUAGE plpgsql AS $$
DECLARE
    one merge_tables;
BEGIN
    FOR one IN SELECT (t).* FROM merge_writable LOOP
        EXECUTE format('INSERT INTO merge_sizes SELECT $1, $2, "#transaction", count(*), '
                       'sum(least(pg_column_size(b.*), 8000)), bool_or("#change" = ''i'') FROM %I AS b GROUP BY 3',
                       original_of(one)) USING one.staged, one.root;
    END LOOP;
    ANALYZE merge_sizes;
    WITH open AS (
        SELECT id, committed, g, sum(rows) AS rows, sum(bytes) AS bytes
          FROM merge_sizes JOIN merge_transactions USING (id) LEFT JOIN merge_held USING (g)
         WHERE state IS DISTINCT FROM 'earlier' AND NOT changes_definitions AND committed IS NOT NULL
           AND code IS DISTINCT FROM 'export' AND id NOT IN (TABLE merge_reruns)
         GROUP BY 1, 2, 3),
    single AS (SELECT g FROM merge_transactions GROUP BY g HAVING count(*) = 1),
    chosen AS (
        INSERT INTO merge_compared
        SELECT id FROM (SELECT id, sum(bytes) OVER (ORDER BY committed DESC, id)
                          FROM open JOIN single USING (g) WHERE rows <= 1000) AS o
         WHERE sum <= 16e6 RETURNING id)
    INSERT INTO merge_uncompared
    SELECT DISTINCT root FROM merge_sizes JOIN (SELECT id FROM open EXCEPT TABLE chosen) AS others USING (id)
     WHERE has_inserts;
    ANALYZE merge_compared;
END $$;

-- If a parent is not compared, its key may be that of a stranger here. So its children are not compared either.
CREATE PROCEDURE drop_unclear_children() LANGUAGE sql AS $$
    WITH RECURSIVE unclear_links AS MATERIALIZED (
        SELECT DISTINCT parent_group, child_group FROM merge_links
         WHERE parent_group <> child_group AND (parent_group NOT IN (SELECT g FROM merge_held WHERE state = 'earlier')
                                                OR EXISTS (SELECT FROM merge_keys WHERE g IS NULL))),
    children (g) AS (
        SELECT child_group FROM unclear_links
         WHERE parent_group NOT IN (SELECT g FROM merge_transactions JOIN merge_compared USING (id))
        UNION SELECT child_group FROM unclear_links JOIN children ON g = parent_group),
    dropped AS (
        DELETE FROM merge_compared WHERE id IN (SELECT id FROM merge_transactions JOIN children USING (g)) RETURNING id)
    INSERT INTO merge_uncompared SELECT DISTINCT root FROM merge_sizes JOIN dropped USING (id) WHERE has_inserts
$$;

CALL choose_compared();
CALL drop_unclear_children();

-- One staged table stands for all partitions.
CREATE TEMP TABLE merge_compared_tables AS
SELECT root, min(staged) AS staged, bool_or(has_inserts) AS has_inserts,
       (SELECT count(DISTINCT id) FROM merge_sizes WHERE root = s.root AND has_inserts) AS inserters
  FROM merge_sizes AS s JOIN merge_compared USING (id) GROUP BY root;

CREATE FUNCTION parent_of(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT name_of(root_of(parent), parent_columns[array_position(child_columns, c.name)]) FROM merge_foreign_keys
     WHERE root_of(child) = c.root AND c.name = ANY (child_columns)
    UNION ALL
    SELECT name_of(parent, parent_col) FROM merge_decisions
     WHERE (root, col, verb) = (c.root, c.name, 'reference') AND kind IS NULL AND c.form IN ('integer', 'whole')
     LIMIT 1
$$;

-- Translates the classification of Roles.sql to a name of ColumnRole. A hint can make the search find a pair, which
-- then waits.
CREATE FUNCTION compared_as(c merge_columns, is_unique bool) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN c.hint = 'status' THEN 'Status'
                WHEN c.role IN ('reference', 'key') THEN initcap(c.role)
                WHEN c.hint = 'key' AND (c.staged, c.name) IN (SELECT staged, col FROM merge_supposed_serials)
                THEN 'Key'
                WHEN c.hint = 'secret' AND NOT is_named_as_key(c.name) THEN 'Secret'
                WHEN c.hint IN ('key', 'reference') AND c.form IN ('integer', 'whole') AND NOT is_unique
                THEN 'Reference'
                ELSE 'Content' END
$$;

CREATE TEMP TABLE merge_compared_columns AS
WITH keys AS MATERIALIZED (SELECT (c).staged, (c).name FROM merge_key_columns),
tables AS MATERIALIZED (
    SELECT staged, rel, naming_columns(t) AS naming FROM merge_tables AS t JOIN merge_compared_tables USING (staged))
SELECT c, c.root, c.number, c.name, name_of(c.root, c.name) AS full_name, compared_as(c, is_unique) AS role,
       parent_of(c) AS parent, is_unique, c.name = ANY (naming) AS is_naming,
       CASE WHEN has_terms(c) THEN 'add'
            ELSE coalesce(answer_of(c), CASE WHEN is_decided(c, 'decline') THEN 'decline' END) END AS rule,
       is_number(type) AS is_number, is_timestamp(type) AS is_timestamp
  FROM tables AS t JOIN merge_columns AS c USING (staged),
       LATERAL (SELECT (c.staged, c.name) IN (TABLE keys)) AS u (is_unique)
 WHERE c.role <> 'derived' AND type <> 'tsvector'::regtype;

-- The unique keys. With the decision "repeated", an equal row with the same key needs no confirmation, unless the key
-- has a counted number.
CREATE TEMP VIEW merge_compared_keys AS
SELECT t.root, json_agg(m.name) AS columns,
       bool_or(is_decided(c, 'repeated') AND NOT is_decided(c, 'independent'))
           AND bool_and(NOT is_number((c).type) OR role = 'Reference') AS confirms_pairs
  FROM merge_compared_tables JOIN merge_tables AS t USING (root, staged) JOIN merge_indexes AS i USING (rel)
  JOIN merge_compared_columns AS m ON m.root = t.root AND m.name = ANY (i.columns)
 WHERE i.is_unique GROUP BY t.root, i.name
HAVING count(*) = max(cardinality(ARRAY(SELECT DISTINCT unnest(i.columns))));

-- Returns an expression for the values of a row, as an array of JSON. Of a long value, it has the beginning and a hash
-- of the rest. A huge one is not read, and equals no other.
CREATE FUNCTION compared_values(root regclass, alias text) RETURNS text LANGUAGE sql AS $$
    SELECT format('to_json(ARRAY(SELECT CASE WHEN length(v) > 4000 THEN concat(left(v, 4000), '' x'', '
                  'to_hex(hashtext(substr(v, 4001)))) ELSE v END FROM unnest(ARRAY[%s]::text[]) AS v))',
                  string_agg(format('CASE WHEN pg_column_size(%s) > 100000 THEN %L ELSE %s END',
                                    value, 'too large to compare, ' || alias, comparable(c, value)),
                             ', ' ORDER BY number))
      FROM merge_compared_columns, format('%s.%I', alias, name) AS value WHERE root = $1
$$;

-- Only a B-tree returns rows in their order.
CREATE FUNCTION has_ordered_index(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM pg_index WHERE indrelid = c.root AND indisvalid AND indpred IS NULL
                      AND names(indrelid, ARRAY[indkey[0]]) = ARRAY[c.name]
                      AND pg_index_column_has_property(indexrelid, 1, 'orderable'))
$$;

-- "changed" has the names of the columns that an update sets. "kept" is the row on this server. One that a merge or an
-- undo has written is not untouched, because that hides an earlier write of the application.
CREATE FUNCTION list_compared_changes(t merge_tables)
RETURNS TABLE (id int8, r int, before json, after json, changed json, kept json, is_untouched bool)
LANGUAGE plpgsql AS $$
DECLARE
    identity text := (SELECT format('ROW(%s)::text', string_agg(comparable(c, format('o.%I', name)), ', '))
                        FROM columns_of(t) AS c WHERE name = ANY (t.matched));
BEGIN
    RETURN QUERY EXECUTE format($query$
        WITH own AS MATERIALIZED (SELECT * FROM %1$I WHERE "#transaction" IN (TABLE merge_compared)),
        kept AS MATERIALIZED (
            SELECT DISTINCT ON (1) %4$s AS identity, %2$s AS content, NOT (%6$s) AS is_untouched FROM %5$I AS o
             WHERE "#change" = 'k' AND %4$s IN (SELECT %4$s FROM own AS o))
        SELECT b."#transaction", b."#row", CASE WHEN b."#change" <> 'i' THEN %2$s END,
               CASE WHEN b."#change" IN ('i', 'u') THEN %3$s END, to_json(names_at($1, b."#columns")),
               k.content, k.is_untouched
          FROM own AS b LEFT JOIN own AS o ON o."#row" = b."#row" AND o."#change" IN ('o', 'd', 'm')
          LEFT JOIN kept AS k ON k.identity = %4$s
         WHERE b."#change" <> 'o'
        $query$, original_of(t), compared_values(t.root, 'o'), compared_values(t.root, 'b'), identity, t.staged,
        is_newer_than_fork()) USING t.columns;
END $$;

-- Returns an aggregate of a column's values (as "v") in the lost inserts of all partitions.
CREATE FUNCTION aggregate_inserts(c merge_columns, aggregate text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    EXECUTE (SELECT format('SELECT (%s)::text FROM (%s) AS i (v, id)', aggregate, string_agg(
                        format('SELECT %I::%s, "#transaction" FROM %I WHERE "#change" = ''i''',
                               c.name, format_type(c.type, -1), original_of(t)), ' UNION ALL '))
               FROM merge_tables AS t WHERE root = c.root) INTO result;
    RETURN result;
END $$;

-- Returns the column that grows with each new row: a key from a sequence, or the time of creation. The application may
-- clear an optional time, so that comes last.
CREATE FUNCTION growing_column(root regclass) RETURNS merge_columns LANGUAGE sql AS $$
    SELECT (c).* FROM merge_compared_columns AS m, LATERAL (SELECT EXISTS (
               SELECT FROM merge_serials AS s JOIN pg_sequence ON seqrelid = seq
                WHERE (s.root, col) = (m.root, name) AND seqincrement > 0)) AS s (is_serial)
     WHERE root = $1 AND (is_serial OR (c).role = 'clock' AND NOT (c).is_touched)
     ORDER BY NOT (is_serial OR (c).has_default
                   OR (SELECT attnotnull FROM pg_attribute WHERE (attrelid, attname) = (m.root, m.name))),
              NOT has_ordered_index(c), NOT is_serial, number LIMIT 1
$$;

-- Returns conditions that find rows by an index, with the lost values of a column such as an address or a customer.
CREATE FUNCTION list_lookups(root regclass) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT format('%I = ANY (%L::%s[])', name,
                  aggregate_inserts(c, 'array_agg(DISTINCT v) FILTER (WHERE id IN (TABLE merge_compared))'),
                  format_type(i.type, -1))
      FROM merge_compared_columns JOIN indexed_columns($1) AS i USING (name)
     WHERE root = $1 AND role IN ('Content', 'Reference') AND i.type <> ALL ('{timestamp,timestamptz}'::regtype[])
     ORDER BY NOT is_unique, place LIMIT 2
$$;

-- Returns a condition for the last 1000 pages of a table, which have most of its new rows. PostgreSQL 13 cannot read a
-- range of places, and a page has at most 291 rows.
CREATE FUNCTION last_pages(root regclass) RETURNS text LANGUAGE sql AS $$
    SELECT format('ctid = ANY (ARRAY(SELECT format(''(%%s,%%s)'', page, line)::tid '
                  'FROM generate_series(%s, %s) AS page, generate_series(1, 291) AS line))',
                  greatest(0, pages - 1000), pages - 1)
      FROM (SELECT pg_relation_size(root) / current_setting('block_size')::int) AS s (pages)
$$;

-- Returns rows of a query of a table (as "a"), as arrays of: place, order of the writer, whether it is new, values.
-- "is_cut" means that there may be more.
CREATE FUNCTION read_compared(root regclass, is_new text, source text, most int, OUT rows text[], OUT is_cut bool)
LANGUAGE sql AS $$
    SELECT array_agg(answer), count(*) >= most OR sum(length(answer)) >= 300 * most FROM ask_owner(root, format($query$
        SELECT one FROM (
            SELECT one, sum(length(one)) OVER (ROWS UNBOUNDED PRECEDING) - length(one) AS before FROM (
                SELECT json_build_array("#place", "#writer", (%s) IS TRUE, %s)::text FROM %s LIMIT %s) AS r (one)) AS r
         WHERE before < 300 * %4$s
        $query$, is_new, compared_values(root, 'a'), source, most)) AS answer
$$;

-- The transactions of the merges of other losses since the fork. A merge of this loss has repeated nothing.
CREATE TEMP TABLE merge_other_merges (id int8);
-- The values of the growing columns in the rows that these merges have inserted. They outlast an update of their rows.
CREATE TEMP TABLE merge_other_inserts (root regclass, value text);

CREATE PROCEDURE find_other_merges() LANGUAGE plpgsql AS $$
DECLARE
    journal regclass;
    found_merges int8;
BEGIN
    FOR journal IN SELECT j.journal FROM merge_journals AS j WHERE is_readable LOOP
        EXECUTE format($query$
            INSERT INTO merge_other_merges
            SELECT "#transaction" FROM (SELECT xmin::text::int8 FROM pg_type WHERE typrelid = $1) AS t ("#transaction")
             WHERE %s AND NOT EXISTS (SELECT FROM %s AS j JOIN merge_transactions AS m
                                          ON (m.id, m.committed) = (j.transaction, j.committed))
            $query$, is_newer_than_fork(), journal) USING journal;
        GET DIAGNOSTICS found_merges = ROW_COUNT;
        CONTINUE WHEN found_merges = 0;
        CALL load_journal(journal);
        WITH growing AS MATERIALIZED (SELECT root, (growing_column(root)).name FROM merge_compared_tables)
        INSERT INTO merge_other_inserts
        SELECT root, after ->> name FROM merge_saved_rows JOIN growing ON root = root_of(target)
         WHERE change = 'i' AND after ->> name IS NOT NULL;
    END LOOP;
END $$;

CALL find_other_merges();

-- Returns the rows that this server has inserted since the fork, and some older ones, which show how often equal
-- rows occur by chance. A row can be listed twice.
CREATE FUNCTION list_newer_rows(t merge_tables) RETURNS SETOF text LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
    scanned_bytes_max CONSTANT int := 32 << 20;
    scanned_rows_max CONSTANT int := 200000;
    old_rows CONSTANT int := 200;
    most int := (SELECT 50000 / count(*) FROM merge_compared_tables WHERE has_inserts);
    growing merge_columns := growing_column(t.root);
    first text := CASE WHEN growing.name IS NOT NULL THEN aggregate_inserts(growing, 'min(v)') END;
    is_later text := quote_ident(growing.name) || ' >= ' || quote_literal(first);
    is_merged text := CASE WHEN growing.name IS NULL
        THEN (SELECT '"#transaction" = ANY (' || quote_literal(array_agg(id)) || '::int8[])' FROM merge_other_merges)
        ELSE (SELECT format('%I = ANY (%L::%s[])', growing.name, array_agg(value), format_type(growing.type, -1))
                FROM merge_other_inserts WHERE root = t.root HAVING count(*) > 0) END;
    is_indexed bool := first IS NOT NULL AND has_ordered_index(growing);
    is_new text := concat_ws(' OR ', concat_ws(' AND ', is_written_since_fork(t), is_later), is_merged);
    is_large bool := scanned_bytes_max < coalesce((SELECT sum(pg_relation_size(relid)) FROM pg_partition_tree(t.root)),
                                                  pg_relation_size(t.root));
    all_rows text := format('(SELECT concat(tableoid, ctid) AS "#place", -age(xmin) AS "#writer", '
                            'xmin::text::int8 AS "#transaction", * FROM %s', whole(t.root));
    is_complete bool := true;
    newer text := all_rows || ') AS a';
    older text := newer;
    part record;
BEGIN
    IF is_indexed THEN
        newer := format('%s WHERE %s ORDER BY %I LIMIT %s) AS a', all_rows, is_later, growing.name, scanned_rows_max);
        is_complete := ask_owner(t.root, 'SELECT count(*) FROM ' || newer)::int < scanned_rows_max;
        older := format('%s WHERE NOT %s ORDER BY %I DESC) AS a', all_rows, is_later, growing.name);
    ELSIF is_large THEN
        newer := format('%s WHERE %s) AS a', all_rows, last_pages(t.root));
        older := newer;
        is_complete := false;
    END IF;
    -- The rows of an earlier loss have lower keys and times than the lost ones, so that range of the index lacks them.
    IF is_merged IS NOT NULL THEN
        part := read_compared(t.root, is_new, format('%s WHERE %s', CASE WHEN is_indexed THEN all_rows || ') AS a'
                                                                         ELSE newer END, is_merged), most);
        RETURN QUERY SELECT unnest(part.rows);
        is_complete := is_complete AND NOT part.is_cut;
    END IF;
    part := read_compared(t.root, is_new, format('%s WHERE %s', newer, is_new), most);
    RETURN QUERY SELECT unnest(part.rows);
    IF part.is_cut OR NOT is_complete THEN
        INSERT INTO merge_uncompared VALUES (t.root);
        RETURN QUERY
        SELECT unnest(r.rows) FROM list_lookups(t.root) AS condition, read_compared(t.root, is_new, format(
            '%s WHERE %s LIMIT %s) AS a WHERE %s', all_rows, condition, scanned_rows_max, is_new), most / 4) AS r;
    ELSIF part.rows IS NULL AND is_merged IS NULL THEN
        RETURN;
    END IF;
    part := read_compared(t.root, is_new, format('%s WHERE NOT (%s)', older, is_new), old_rows);
    RETURN QUERY SELECT unnest(part.rows);
EXCEPTION WHEN lock_not_available OR insufficient_privilege THEN
    INSERT INTO merge_uncompared VALUES (t.root);
END $$;
