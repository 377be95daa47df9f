-- A wrong migration drops a column or table, and creates another one. Once it is skipped, later rows go to the object
-- that has that name here, if a person agrees.

-- The columns of the fork that get the later values of an added one, by their places in the export.
CREATE TEMP TABLE merge_replaced_columns (staged text, place int, added_place int, dropped_by int8, added_by int8);
-- The later updates that show no change of such a column. They may have set the value that the migration had left.
CREATE TEMP TABLE merge_possible_erasures (root regclass, col name, transaction int8);
-- The tables that get the rows of a new one, with the groups of those rows.
CREATE TEMP TABLE merge_replaced_tables (staged text, created_by int8, groups int[]);

-- Returns a condition for the staged rows that were committed after a transaction.
CREATE FUNCTION is_after(transaction int8) RETURNS text LANGUAGE sql AS $$
    SELECT format('"#transaction" IN (SELECT m.id FROM merge_transactions AS m WHERE m.committed > %L)', committed)
      FROM merge_transactions WHERE id = $1
$$;

-- Moves all changes of a table to a staged one with the same columns.
CREATE PROCEDURE move_changes(t merge_tables, target text) LANGUAGE plpgsql AS $$
DECLARE
    own CONSTANT name[] := '{#row,#net,#group,#transaction,#change,#columns,#unknown}';
BEGIN
    EXECUTE format('INSERT INTO %1$I (%2$s) SELECT %2$s FROM %3$I', target, list('%I', own || t.columns), t.staged);
    UPDATE merge_wide_rows SET staged = target WHERE staged = t.staged;
    DELETE FROM merge_tables WHERE staged = t.staged;
    DELETE FROM merge_columns WHERE staged = t.staged;
END $$;

-- The new table may use the keys of the former one again, so its rows count as those after a skipped TRUNCATE.
CREATE PROCEDURE map_replaced_tables() LANGUAGE plpgsql AS $$
DECLARE
    m record;
BEGIN
    FOR m IN
        SELECT t, created_by, former.staged AS former, coalesce(former.staged, t.staged) AS target
          FROM merge_tables AS t JOIN merge_creations USING (staged)
          LEFT JOIN merge_tables AS former ON former.rel = t.rel AND former.staged <> t.staged
         WHERE t.rel IS NOT NULL AND created_by IN (TABLE merge_stated_skips)
           AND t.staged NOT IN (SELECT staged FROM merge_generations)
           AND coalesce(former.columns = t.columns, (t.staged, t.rel::oid) IN (TABLE merge_namesakes))
    LOOP
        -- While both tables were in use, a trigger may have written each row to both.
        IF m.former IS NOT NULL THEN
            CONTINUE WHEN has_rows(format('SELECT FROM %I WHERE %s', m.former, is_after(m.created_by)));
        END IF;
        DELETE FROM merge_namesakes WHERE staged = (m.t).staged;
        EXECUTE format($query$
            WITH noted AS (INSERT INTO merge_replaced_tables SELECT $1, $2, array_agg(DISTINCT "#group") FROM %1$I
                            WHERE "#transaction" IS NOT NULL)
            INSERT INTO merge_generations (staged, number, first_row, last_row, ended_by)
            SELECT $1, $3, 0, 0, $2 UNION ALL SELECT $1, $3 + 1, min("#row"), max("#row"), NULL FROM %1$I
            $query$, (m.t).staged)
          USING m.target, m.created_by, (SELECT count(*) FROM merge_generations WHERE staged = m.target);
        IF m.former IS NOT NULL THEN
            CALL move_changes(m.t, m.former);
        END IF;
    END LOOP;
END $$;

-- The first update of a row after the drop has erased its former value. That is no change here, so each later step
-- begins with the last value that a transaction has set.
CREATE FUNCTION move_values(t merge_tables, r merge_replaced_columns) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_possible_erasures
        SELECT DISTINCT $1, $2, "#transaction" FROM %I WHERE "#change" = 'u' AND %s <> ALL ("#columns") AND %s
        $query$, t.staged, r.added_place, is_after(r.added_by)) USING t.root, t.columns[r.added_place];
    EXECUTE format($query$
        UPDATE %1$I SET "#columns" = array_remove("#columns", %4$s)
         WHERE %6$s OR "#change" = 'b' AND %5$s = ANY ("#columns");
        UPDATE %1$I SET "#columns" = array_replace("#columns", %5$s, %4$s),
                        %2$I = CASE WHEN "#change" IN ('i', 'u') THEN %3$I ELSE %2$I END
         WHERE (%7$s OR "#change" = 'b') AND ("#change" = 'i' OR %5$s = ANY ("#columns"));
        UPDATE %1$I SET "#columns" = array_remove("#columns", %5$s), %3$I = NULL;
        WITH versions AS (
            SELECT ctid AS place, coalesce("#net", "#row") AS net, %2$I AS value, "#is_set",
                   count(*) FILTER (WHERE "#is_set") OVER (PARTITION BY coalesce("#net", "#row")
                                                           ORDER BY "#row", "#change") AS number
              FROM %1$I, coalesce("#change" IN ('b', 'i') OR "#change" = 'u' AND %4$s = ANY ("#columns")) AS "#is_set"
             WHERE "#net" IS NOT NULL OR "#change" = 'b')
        UPDATE %1$I AS b SET %2$I = last.value FROM versions AS own JOIN versions AS last USING (net, number)
         WHERE b.ctid = own.place AND last."#is_set" AND NOT own."#is_set" AND %6$s
        $query$, t.staged, t.columns[r.place], t.columns[r.added_place], r.place, r.added_place,
        format('("#transaction" = %s OR %s)', r.dropped_by, is_after(r.dropped_by)), is_after(r.added_by));
    UPDATE merge_redefined SET missing = NULL WHERE (staged, name) = (t.staged, t.columns[r.added_place]);
END $$;

CREATE PROCEDURE map_replaced_columns() LANGUAGE sql AS $$
    WITH skipped AS MATERIALIZED (
        SELECT c.*, id, committed FROM merge_mapped_columns AS c JOIN merge_redefined USING (staged, name)
          JOIN merge_transactions ON id = changed_by WHERE id IN (TABLE merge_stated_skips) AND is_same_system())
    INSERT INTO merge_replaced_columns
    SELECT staged, dropped.place, added.place, dropped.id, added.id
      FROM skipped AS dropped JOIN skipped AS added USING (staged)
     WHERE dropped.change = 'dropped' AND NOT dropped.is_absent AND added.change = 'added'
       AND dropped.here = added.name AND dropped.committed <= added.committed;
    SELECT move_values(t, r) FROM merge_replaced_columns AS r JOIN merge_tables AS t USING (staged);
$$;

CREATE PROCEDURE hold_replacements() LANGUAGE plpgsql AS $$
DECLARE
    m record;
BEGIN
    PERFORM hold_values(c, format('SELECT "#group" FROM %I AS b WHERE %s AND %s',
                                  c.staged, sets(c), is_after(added_by)),
                        format('they were written to a new column of transaction %s, which is skipped', added_by))
       FROM merge_replaced_columns AS r JOIN merge_columns AS c ON (c.staged, c.number) = (r.staged, r.place);
    FOR m IN
        SELECT r.*, rel, quote_word(schema || '.' || c.name) AS name FROM merge_replaced_tables AS r
          JOIN merge_tables USING (staged) JOIN catalog_tables AS c USING (rel) WHERE NOT is_chosen(rel)
    LOOP
        PERFORM hold(format('SELECT unnest(%L::int[])', m.groups),
                     format('changed the new table %s of transaction %s, which is skipped', m.rel, m.created_by),
                     'swapped');
        INSERT INTO merge_doubts
        VALUES ('into ' || name_of(m.rel, NULL),
                format('Transaction %s, which is skipped, has created a new table %s. Should its later rows go to '
                       'the table that has this name now?', m.created_by, m.rel),
                example_of(m.staged, NULL, ''), m.groups, true, '{"Yes, add them to its rows"}',
                ARRAY['into ' || m.name]);
    END LOOP;
END $$;
