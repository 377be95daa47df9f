-- Finds the lost inserts whose content this server has inserted, too. It runs when the rows have their new keys, so a
-- child of a new row equals no other.

-- Returns the columns that a repetition has in common with its original. A client may draw the key, as a CUID.
CREATE FUNCTION repeated_columns(t merge_tables) RETURNS SETOF merge_columns LANGUAGE sql AS $$
    SELECT * FROM columns_of(t) AS c
     WHERE role = 'reference' OR role = 'content' AND hint <> 'key' AND CASE
               WHEN form = 'text' AND ARRAY[name] IN (SELECT keys FROM merge_indexes WHERE rel = t.rel)
               THEN NOT is_random(c) ELSE true END
$$;

-- Returns conditions by which indexes find such rows in a large table. Its newer rows have keys above the highest old
-- one, apart from the numbers that a client has reserved.
CREATE FUNCTION narrow_to_newer(t merge_tables, columns name[]) RETURNS text LANGUAGE sql AS $$
    SELECT concat(narrow_by_index(t, columns, '{i}'), (
               SELECT format(' AND %1$I > (SELECT least(max(old), %2$L) - %3$s FROM (SELECT %1$I::int8 FROM (SELECT '
                             '%1$I, xmin::text::int8 AS "#transaction" FROM %4$s) AS o WHERE NOT (%5$s) '
                             'ORDER BY o.%1$I DESC LIMIT 1) AS o (old))', col,
                             (SELECT min(key::int8) FROM list_distinct(t.root, format('b.%I::text', col)) AS key),
                             1000 * seqincrement * seqcache, whole(t.root), is_newer_than_fork())
                 FROM merge_serials JOIN pg_sequence ON seqrelid = seq JOIN columns_of(t) AS c ON c.name = col
                WHERE merge_serials.staged = t.staged AND rest = '{}' AND is_drawn AND seqincrement > 0
                  AND form = 'integer' LIMIT 1))
$$;

-- A row whose content has a unique key is held back for that key, which no answer about repeated work could free.
CREATE FUNCTION find_equal_inserts(t merge_tables, rows int[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    scanned_bytes_max CONSTANT int := 32 << 20;
    content name[];
    lost text;
    equal int[];
BEGIN
    SELECT array_agg(name), string_agg(typed, ', ') INTO content, lost FROM repeated_columns(t);
    IF content IS NULL THEN
        RETURN;
    END IF;
    equal := ARRAY(SELECT ask_owner(t.root, format($query$
        SELECT "#row" FROM %1$I WHERE "#change" = 'i' AND "#row" IN (SELECT unnest(%2$L::int[]))
           AND NOT ROW(%4$s) IS NULL %5$s AND ROW(%3$s)::text COLLATE "C" IN (
                   SELECT ROW(%4$s)::text FROM (SELECT xmin::text::int8 AS "#transaction", * FROM %6$s) AS a
                    WHERE %7$s AND %8$s)
        $query$, t.staged, rows, lost, list('%I', content),
        (SELECT string_agg(format('AND num_nulls(%s) > 0', list('%I', keys)), ' ') FROM merge_indexes
          WHERE rel = t.rel AND is_unique AND condition = 'true' AND cardinality(keys) = cardinality(expressions)
            AND keys <@ content),
        CASE WHEN is_hypertable(t) THEN t.root::text ELSE whole(t.root) END, is_written_by_others(),
        CASE WHEN t.rel = t.root AND NOT is_hypertable(t) AND pg_relation_size(t.rel) < scanned_bytes_max THEN 'true'
             ELSE narrow_to_newer(t, content) END))::int);
    IF equal <> '{}' THEN
        EXECUTE format('INSERT INTO merge_repeats SELECT ''equal-insert'', $1, $2, ''{NULL}'', "#row", "#group", '
                       '"#transaction", %s FROM %I AS b WHERE "#change" = ''i'' AND "#row" IN (SELECT unnest($3))',
                       describe_row(t.staged, 'b', content), t.staged) USING t.staged, t.root, equal;
    END IF;
END $$;

CREATE PROCEDURE find_all_equal_inserts() LANGUAGE sql AS $$
    SELECT find_equal_inserts(t, rows) FROM merge_tables AS t JOIN (
           SELECT staged, array_agg(r) AS rows FROM merge_writes
            WHERE change = 'i' AND r NOT IN (SELECT r FROM merge_repeats)
              AND transaction NOT IN (TABLE merge_untied_reruns) GROUP BY staged) AS inserts USING (staged)
$$;
