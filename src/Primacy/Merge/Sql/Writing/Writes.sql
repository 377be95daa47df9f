-- Writes the changes that are not held back.

-- Triggers and rules that fire on replicas, too.
CREATE TEMP VIEW merge_triggers AS
SELECT format('ALTER TABLE ONLY %s DISABLE %s %I', rel::regclass, kind, name) AS disable,
       format('ALTER TABLE ONLY %s ENABLE %s %s %I', rel::regclass,
              CASE state WHEN 'A' THEN 'ALWAYS' ELSE 'REPLICA' END, kind, name) AS enable
  FROM (SELECT tgrelid, 'TRIGGER', tgname, tgenabled FROM pg_trigger UNION ALL
        SELECT ev_class, 'RULE', rulename, ev_enabled FROM pg_rewrite) AS t (rel, kind, name, state)
 WHERE state IN ('A', 'R') AND coalesce(pg_partition_root(rel), rel) IN (
           SELECT (t).root FROM merge_writable WHERE (t).inserted + (t).updated + (t).deleted > 0);

-- Returns a condition for the updates (as "b") that are a delete and an insert, so that rows can exchange their keys.
CREATE FUNCTION is_replaced(t merge_tables) RETURNS text LANGUAGE sql AS $$
    SELECT touches(t, partition_keys(t.ancestors) || ARRAY(
        SELECT name FROM columns_of(t) WHERE is_identity
        UNION SELECT unnest(columns) FROM merge_indexes WHERE rel = t.rel))
$$;

CREATE FUNCTION change_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    joined CONSTANT text := 'merge_places AS p JOIN %s AS b ON b."#row" = p.r WHERE p.rel = %L AND a.ctid = p.place';
    assignable name[] := ARRAY(SELECT name FROM columns_of(t) WHERE NOT is_generated AND NOT is_identity);
BEGIN
    PERFORM run_as_owner(t.rel, format('DELETE FROM ONLY %s AS a USING ' || joined || ' AND %s',
                                       t.rel, net_rows(t, '{d,m,u}'), t.rel::oid, is_replaced(t)));
    IF assignable <> '{}' THEN
        PERFORM run_as_owner(t.rel, format(
            'UPDATE ONLY %s AS a SET %s FROM ' || joined || ' AND b."#columns" <> ''{}'' AND NOT %s',
            t.rel, list('%1$I = b.%1$I', assignable), net_rows(t, '{u}'), t.rel::oid, is_replaced(t)));
    END IF;
END $$;

-- In a new row, the columns that the loser lacks get their defaults. The journal needs what this server has chosen, so
-- those values and the partition are copied back. RETURNING has the order of the inserted rows.
CREATE FUNCTION insert_rows(t merge_tables, kind text, condition text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    given name[] := ARRAY(SELECT name FROM columns_of(t) WHERE NOT is_generated AND (number > 0 OR kind = 'u'));
    rows text := format('%s AS b WHERE %s', net_rows(t, ARRAY[kind]::text), condition);
    statement text := format('INSERT INTO %s %s OVERRIDING SYSTEM VALUE SELECT %s FROM %s',
                             t.root, '(' || list('%I', given) || ')', list('%I', given), rows);
    chosen text := (SELECT string_agg(format(', %I = %s', name, untyped(c, format('a.%I', name))), '')
                      FROM columns_of(t) AS c WHERE name <> ALL (given));
BEGIN
    IF chosen IS NOT NULL OR t.rel <> t.root OR is_hypertable(t) THEN
        statement := format($query$
            WITH written AS (%s ORDER BY "#row" RETURNING tableoid, *)
            UPDATE %I AS b SET "#partition" = a.tableoid %s
              FROM (SELECT *, row_number() OVER () AS "#n" FROM written) AS a
              JOIN (SELECT "#row", row_number() OVER (ORDER BY "#row") AS "#n" FROM %s) AS n USING ("#n")
             WHERE b."#row" = n."#row" AND b."#change" = %L
            $query$, statement, t.staged, chosen, rows, kind);
    END IF;
    PERFORM run_as_owner(t.rel, statement);
END $$;

-- "renumbered" includes the rows that only refer to a new key, and "new_keys" does not.
CREATE FUNCTION count_changes(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    has_new_key text := list(' OR b.%s', ARRAY(
        SELECT format('%I BETWEEN %s AND %s', col, min(new), max(new)) FROM merge_keys
         WHERE root = t.root AND g IS NOT NULL AND g NOT IN (TABLE merge_done) GROUP BY col), '');
BEGIN
    EXECUTE format($query$
        UPDATE merge_tables SET (inserted, updated, deleted, renumbered, merged, new_keys) = (
            SELECT count(*) FILTER (WHERE "#change" = 'i'), count(*) FILTER (WHERE "#change" = 'u'),
                   count(*) FILTER (WHERE "#change" = 'k'), count(n.r), count(x.r),
                   count(n.r) FILTER (WHERE "#change" = 'i' AND (false %s))
              FROM %I AS b LEFT JOIN (SELECT DISTINCT r FROM merge_renumbered) AS n ON n.r = "#row"
              LEFT JOIN (SELECT DISTINCT coalesce(net, r) AS r FROM merge_conflicts) AS x ON x.r = "#row"
             WHERE NOT "#is_held" AND "#net" IS NULL
               AND ("#change" IN ('i', 'u') OR "#change" = 'k' AND "#columns" IS NULL))
         WHERE staged = $1
        $query$, has_new_key, t.staged) USING t.staged;
END $$;

CREATE PROCEDURE write_rows() LANGUAGE plpgsql AS $$
DECLARE
    triggers merge_triggers[] := ARRAY(SELECT one FROM merge_triggers AS one);
    statement text;
BEGIN
    FOR statement IN SELECT disable FROM unnest(triggers) LOOP
        EXECUTE statement;
    END LOOP;
    PERFORM change_rows(t) FROM merge_tables AS t WHERE updated + deleted > 0;
    PERFORM insert_rows(t, 'u', is_replaced(t)) FROM merge_tables AS t WHERE updated > 0;
    PERFORM insert_rows(t, 'i', 'true') FROM merge_tables AS t WHERE inserted > 0;
    FOR statement IN SELECT enable FROM unnest(triggers) LOOP
        EXECUTE statement;
    END LOOP;
    -- This comes last: only the rollback of the whole transaction takes it back, and not that for a table in trouble.
    PERFORM setval(seq, after::int8) FROM merge_counters JOIN merge_writable_sequences USING (seq)
      WHERE after <> before;
END $$;
