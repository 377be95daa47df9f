-- Remembers the conflicts of held steps. A run that writes their row for other steps hides that the application has
-- written it, and so does its undo. Bases.sql reads them from the journal of a run.

-- Returns a name for each step that is the same in all exports, and shows no value.
CREATE FUNCTION name_steps(t merge_tables, steps int[]) RETURNS TABLE (r int, name text) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT b."#row", md5(ROW($2, m.id, m.committed %s)::text)
          FROM %I AS b JOIN merge_transactions AS m ON m.id = b."#transaction"
         WHERE b."#change" IN ('o', 'd', 'm') AND b."#row" IN (SELECT unnest($1))
        $query$, list(', b.%I', t.matched, ''), original_of(t)) USING steps, t.root::oid;
END $$;

-- "col" is null for a deletion, and for a step that waits because this server has written its row.
CREATE TEMP VIEW merge_open_disputes AS
WITH disputes AS MATERIALIZED (
    SELECT staged, net, col, min(r) AS r FROM merge_conflicts JOIN merge_withdrawn USING (g) WHERE net IS NOT NULL
     GROUP BY 1, 2, 3
    UNION ALL
    SELECT staged, net, NULL, r FROM merge_steps JOIN merge_withdrawn USING (g)
     WHERE (change IN ('d', 'm') OR r IN (SELECT r FROM merge_touches WHERE kind = 'row'))
       AND net IN (SELECT r FROM merge_disputed WHERE is_written)),
names AS MATERIALIZED (
    SELECT n.* FROM merge_replayed, name_steps(t, ARRAY(SELECT r FROM disputes WHERE staged = (t).staged)) AS n)
SELECT net, col, name FROM disputes LEFT JOIN names USING (r);

CREATE PROCEDURE reopen_undone_disputes() LANGUAGE plpgsql AS $$
DECLARE
    journals text := (
        SELECT string_agg(format('SELECT name, col FROM %s WHERE entry = ''dispute''', oid::regclass), ' UNION ')
          FROM pg_class
         WHERE relnamespace = to_regnamespace('primacy_merge') AND relkind = 'm' AND relispopulated
           AND relname ~ '^undo_');
BEGIN
    IF journals IS NULL THEN
        RETURN;
    END IF;
    CALL check_history_owner();
    IF has_rows(journals) THEN
        EXECUTE format($query$
            WITH names AS MATERIALIZED (
                SELECT n.* FROM merge_replayed,
                                name_steps(t, ARRAY(SELECT r FROM merge_steps WHERE staged = (t).staged)) AS n)
            INSERT INTO merge_reopened
            SELECT net, col FROM (%s) AS disputes JOIN names USING (name) JOIN merge_steps USING (r)
            $query$, journals);
    END IF;
END $$;
