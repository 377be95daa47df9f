-- Lists what each transaction did to a row that several have changed.
--
-- Each of these changes is a "step". It is staged like any other change, so that definitions, references and new keys
-- concern only its own transaction. What is compared with this server, and written, is their net change (Nets.sql).

-- "first" is the step that inserts the row, and null if the row has a base.
CREATE TEMP TABLE merge_nets (staged text, net int, first int);
-- The steps that are still missing on this server. Those of a row are in the order of "r".
CREATE TEMP TABLE merge_steps (staged text, net int, r int, g int, transaction int8, change "char");
-- The columns that their updates set:
--   kind        sum: its "difference" is added; free: it does not build on the former value; value: it may do so
--   is_touch    it only shows that the row was written, as updated_at does
--   ahead       the seconds by which a time follows the commit
--   is_renewed  a time is not that of an event, and has only moved on, unlike the end of a revoked right
--   old, new    hashes of the values; 0 for null
--   is_dropped  this server's value stays
CREATE TEMP TABLE merge_cells (
    staged text, net int, r int, g int, col name, number int, kind text, is_touch bool, difference numeric,
    ahead float8, old int8, new int8, is_renewed bool, is_dropped bool DEFAULT false);

CREATE TEMP VIEW merge_replayed AS SELECT t FROM merge_tables AS t WHERE has_steps AND rel IS NOT NULL;

-- The export learns only at its end which transactions share a row without versions.
CREATE PROCEDURE tie_groups() LANGUAGE plpgsql AS $$
DECLARE
    rows text;
BEGIN
    IF NOT EXISTS (TABLE merge_ties) THEN
        RETURN;
    END IF;
    ANALYZE merge_ties;
    FOR rows IN SELECT staged FROM merge_tables UNION SELECT 'merge_wide_rows' LOOP
        EXECUTE format('UPDATE %I SET "#group" = tie.g FROM merge_ties AS tie WHERE tie.own = "#group"', rows);
    END LOOP;
END $$;

-- Returns an expression for a number with all of its digits; null if it is not finite.
CREATE FUNCTION exact_number(c merge_columns, value text) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE c.form WHEN 'integer' THEN '%s::numeric'
                              ELSE 'CASE WHEN %1$s::text !~ ''[NI]'' THEN %1$s::text::numeric END' END, value)
$$;

-- Returns a query of the cell of a column in an update (from "o" to "b") of a transaction (as "m").
CREATE FUNCTION cell_of(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format($query$
               SELECT %1$L::name, %2$s, %3$L, %4$L::bool, (%5$s)::numeric,
                      (%6$s)::float8 - date_part('epoch', m.committed),
                      coalesce(hashtextextended(o.%1$I::text COLLATE "C", 0), 0),
                      coalesce(hashtextextended(b.%1$I::text COLLATE "C", 0), 0), %7$s
                WHERE %2$s = ANY (b."#columns")
               $query$, c.name, c.number,
               CASE WHEN rule = 'add' THEN 'sum' WHEN rule = 'greatest' OR is_touch THEN 'free' ELSE 'value' END,
               is_touch,
               CASE WHEN rule = 'add' THEN exact_number(c, format('b.%I', c.name)) || ' - '
                                           || exact_number(c, format('coalesce(o.%I, 0)', c.name)) ELSE 'NULL' END,
               format(CASE WHEN is_time THEN 'date_part(''epoch'', b.%I)'
                           WHEN is_number(c.type) AND rule IS DISTINCT FROM 'add'
                           THEN 'CASE WHEN b.%1$I > 1000000000 THEN as_seconds(b.%1$I::text, ''int8'') END'
                           ELSE 'NULL' END, c.name),
               format(CASE WHEN c.is_touched THEN 'true'
                           WHEN c.hint = 'event' OR NOT (is_time OR is_number(c.type)) THEN 'false'
                           ELSE '(o.%1$I <= b.%1$I) IS TRUE' END, c.name))
      FROM rule_of(c) AS rule, LATERAL (SELECT c.is_generated, is_timestamp(c.type)) AS x (is_touch, is_time)
$$;

CREATE FUNCTION list_steps(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    cells text := (SELECT string_agg(cell_of(c), ' UNION ALL ') FROM columns_of(t) AS c WHERE number > 0);
BEGIN
    EXECUTE format('INSERT INTO merge_steps SELECT $1, "#net", "#row", "#group", "#transaction", "#change" FROM %I '
                   'WHERE "#net" IS NOT NULL AND "#change" <> ''o''', t.staged) USING t.staged;
    EXECUTE format('CREATE INDEX ON %I ("#row") WHERE "#net" IS NOT NULL AND "#change" = ''u''', t.staged);
    IF cells IS NULL THEN
        RETURN;
    END IF;
    EXECUTE format($query$
        INSERT INTO merge_cells
        SELECT $1, b."#net", b."#row", b."#group", v.col, v.number,
               CASE WHEN s.is_stamp THEN 'free' ELSE v.kind END, (v.is_touch OR s.is_stamp AND v.is_renewed) IS TRUE,
               v.difference, v.ahead, v.old, v.new, v.is_renewed
          FROM %1$I AS b JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" = 'o'
          JOIN merge_transactions AS m ON m.id = b."#transaction",
               LATERAL (%2$s) AS v (col, number, kind, is_touch, difference, ahead, old, new, is_renewed),
               -- One cell cannot tell a time zone from an interval, so classify_cells recognises local times.
               LATERAL (SELECT follows_commit(v.ahead, 'timestamptz')) AS s (is_stamp)
         WHERE b."#net" IS NOT NULL AND b."#change" = 'u'
        $query$, t.staged, cells) USING t.staged;
END $$;

-- A local time, or the end of a session, keeps its distance from the commits. A sum that is set to null is none.
CREATE PROCEDURE classify_cells() LANGUAGE sql AS $$
    UPDATE merge_cells AS c SET kind = 'free', is_touch = is_renewed
      FROM (SELECT r, number, least(abs(ahead - lag(ahead) OVER steps), abs(ahead - lead(ahead) OVER steps))
              FROM merge_cells
             WHERE kind = 'value' AND ahead IS NOT NULL
               AND (staged, col) IN (SELECT staged, name FROM merge_columns WHERE NOT is_number(type))
            WINDOW steps AS (PARTITION BY net, number ORDER BY r)) AS times (r, number, drift)
     WHERE (c.r, c.number) = (times.r, times.number) AND drift < 10;
    UPDATE merge_cells SET kind = 'value', difference = NULL
     WHERE (net, number) IN (SELECT net, number FROM merge_cells WHERE kind = 'sum' AND difference IS NULL);
$$;

-- A step needs the insert of its row, and a move to another partition all earlier steps, whose values it takes along.
-- A transaction that only deletes, such as the cleanup of a queue, has nothing to do where the insert stays out,
-- unless this server may have got the row in another way.
CREATE PROCEDURE find_needed_steps() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (TABLE merge_nets) THEN
        RETURN;
    END IF;
    EXECUTE format($query$
        INSERT INTO merge_prerequisites
        SELECT i.g, s.g FROM merge_steps AS i JOIN merge_steps AS s USING (net)
         WHERE i.change = 'i' AND (s.g IN (%s) OR i.g IN (
                   TABLE merge_redone UNION
                   SELECT g FROM merge_held WHERE code IN ('prepared', 'migration', 'not-continued', 'repeated-merge',
                                                           'own-merge', 'unnamed-merge', 'lost-undo')))
        UNION
        SELECT s.g, m.g FROM merge_steps AS m JOIN merge_steps AS s USING (net) WHERE m.change = 'm'
        $query$, list('SELECT "#group" FROM %I WHERE "#change" IN (''i'', ''u'')',
                      ARRAY(SELECT staged FROM merge_tables), ' UNION '));
    -- A later step would erase the sign of repeated work, and the next run would apply that work unasked.
    WITH signs AS MATERIALIZED (
        SELECT net, s.r, s.g, unnest(columns) AS col FROM merge_judged_repeats JOIN merge_steps AS s USING (r)
         WHERE verb IS NULL AND s.g NOT IN (SELECT g FROM merge_transactions JOIN merge_skipped USING (id))),
    cells AS (
        SELECT net, r, col, lead(g) OVER same_column AS next, g FROM merge_cells
         WHERE (net, col) IN (SELECT net, col FROM signs) WINDOW same_column AS (PARTITION BY net, col ORDER BY r))
    INSERT INTO merge_prerequisites
    SELECT g, next FROM cells JOIN (SELECT net, col, min(r) FROM signs GROUP BY 1, 2) AS first USING (net, col)
     WHERE r >= first.min
    UNION SELECT signs.g, d.g FROM signs JOIN merge_steps AS d USING (net) WHERE d.change = 'd';
END $$;

-- A step that sets one column of a foreign key also needs the new keys that its other columns have got.
CREATE PROCEDURE add_renumbered_cells() LANGUAGE sql AS $$
    INSERT INTO merge_cells (staged, net, r, g, col, number, kind, is_touch)
    SELECT DISTINCT s.staged, net, r, g, c.name, c.number, 'free', true
      FROM merge_foreign_keys AS f JOIN merge_links AS l ON fk = f.oid JOIN merge_steps AS s ON r = l.child
      JOIN merge_columns AS c ON c.staged = s.staged AND c.name = ANY (child_columns) AND is_number(type)
     WHERE cardinality(child_columns) > 1 AND change = 'u' AND l.parent IN (TABLE merge_renumbered)
       AND NOT EXISTS (SELECT FROM merge_cells AS x WHERE (x.r, x.col) = (s.r, c.name))
$$;
