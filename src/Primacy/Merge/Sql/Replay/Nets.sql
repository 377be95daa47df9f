-- Folds the applied steps of a row into one net change.
--
-- A net change is staged with a group of its own. It first leads from the base to the loser's last values, for the
-- comparison with this server. Then it leads from this server's row to the result of the steps that are not held back:
-- each column gets its last value, and a sum their differences.

-- The groups that the last fold has left out, and the rows that it has computed.
CREATE TEMP TABLE merge_withdrawn (g int PRIMARY KEY);
CREATE TEMP TABLE merge_folded (LIKE merge_nets);
-- The rows with applied steps. "r", "g" and "transaction" are those of the last one, and "removal" is its change if it
-- removes the row. The steps have "changed" columns, and the "written" ones get the value of a step in "sources".
CREATE TEMP TABLE merge_folds (
    LIKE merge_nets, r int, g int, transaction int8, removal "char", changed int[], written int[], sources jsonb,
    sums jsonb);

-- The groups of net changes are numbered below those of all transactions.
CREATE FUNCTION net_group(net int) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT carried_group() - net $$;

CREATE FUNCTION net_of_group(g int) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT carried_group() - g $$;

CREATE FUNCTION is_net_group(g int) RETURNS bool IMMUTABLE LANGUAGE sql AS $$ SELECT g < carried_group() $$;

CREATE TEMP VIEW merge_applied_steps AS
SELECT * FROM merge_steps AS s WHERE NOT EXISTS (SELECT FROM merge_withdrawn WHERE g = s.g);

CREATE TEMP VIEW merge_applied_cells AS
SELECT * FROM merge_cells AS c WHERE NOT EXISTS (SELECT FROM merge_withdrawn WHERE g = c.g);

CREATE PROCEDURE fold_steps() LANGUAGE sql AS $$
    DELETE FROM merge_folds WHERE net IN (SELECT net FROM merge_folded);
    WITH columns AS (
        SELECT net, col, number, max(r) FILTER (WHERE NOT is_dropped) AS source, sum(difference)
          FROM merge_applied_cells WHERE net IN (SELECT net FROM merge_folded) GROUP BY 1, 2, 3),
    cells AS (
        SELECT net, array_agg(number) AS changed, array_agg(number) FILTER (WHERE source IS NOT NULL) AS written,
               jsonb_object_agg(col, source) AS sources, jsonb_object_agg(col, sum) AS sums FROM columns GROUP BY net)
    INSERT INTO merge_folds
    SELECT n.*, r, g, transaction, CASE WHEN change IN ('d', 'm') THEN change END, changed, coalesce(written, '{}'),
           sources, sums
      FROM merge_folded AS n JOIN merge_steps USING (net) LEFT JOIN cells USING (net)
     WHERE r IN (SELECT max(r) FROM merge_applied_steps WHERE net IN (SELECT net FROM merge_folded) GROUP BY net)
       AND (change <> 'u' OR first IS NOT NULL
            OR changed IS NOT NULL AND net NOT IN (SELECT r FROM merge_disputed WHERE is_missing));
    ANALYZE merge_folds (staged, net, first, r, removal);
$$;

-- Returns an expression for a column of a row (as "a") after a fold (as "f"). A sum that equals the value of its last
-- step is written as that step wrote it. Of two times of change, the later one stays.
CREATE FUNCTION folded_value(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format('CASE WHEN f.sources ->> %1$L IS NULL THEN a.%1$I ELSE (SELECT %3$s FROM %2$I AS s '
                  'WHERE s."#row" = (f.sources ->> %1$L)::int AND s."#net" IS NOT NULL AND s."#change" = ''u'') END',
                  c.name, c.staged,
                  CASE WHEN rule_of(c) = 'add' THEN format('CASE WHEN %1$s <> %2$s THEN (%1$s)::%3$s ELSE %4$s END',
                                                           total, exact_number(c, last), c.staged_type, last)
                       WHEN rule_of(c) = 'greatest' AND c.staged IN (SELECT staged FROM merge_late_cells)
                       THEN format('greatest(%s, CASE WHEN f.net IN (SELECT net FROM merge_conflicts WHERE col = %2$L) '
                                   'THEN a.%2$I END)', last, c.name)
                       WHEN c.is_touched AND EXISTS (
                                SELECT FROM merge_conflicts WHERE (staged, col) = (c.staged, c.name) AND is_time)
                       THEN format('greatest(%s, CASE WHEN f.net IN (SELECT r FROM merge_conflicts WHERE col = %2$L) '
                                   'THEN a.%2$I END)', last, c.name)
                       ELSE last END)
      FROM format('s.%I', c.name) AS last,
           format('coalesce(a.%1$I::text::numeric, 0) + (f.sums ->> %1$L)::numeric', c.name) AS total
$$;

-- For the comparison, a removed row also gets an update: its removal may be held back alone.
CREATE FUNCTION stage_nets(t merge_tables, is_for_comparison bool) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    written int[] := ARRAY(SELECT DISTINCT unnest(f.written) FROM merge_folds AS f WHERE staged = t.staged);
    names text;
    results text;
BEGIN
    SELECT string_agg(format(', %I', name), ''),
           string_agg(', ' || CASE WHEN number = ANY (written) THEN folded_value(c) ELSE format('a.%I', name) END, '')
      INTO names, results FROM columns_of(t) AS c;
    PERFORM set_current_table(t.root);
    EXECUTE format($query$
        DELETE FROM %1$I WHERE "#row" IN (SELECT net FROM merge_folded) AND "#change" IN ('i', 'u');
        UPDATE %1$I AS b
           SET "#change" = CASE b."#change" WHEN 'k' THEN 'k' ELSE coalesce(f.removal, 'o') END,
               "#transaction" = CASE b."#change" WHEN 'k' THEN b."#transaction" ELSE f.transaction END,
               "#columns" = CASE WHEN f.removal IS NULL THEN f.changed END, "#is_held" = f.net IS NULL
          FROM merge_folded AS n LEFT JOIN merge_folds AS f USING (net) WHERE n.net = b."#row";
        INSERT INTO %1$I ("#row", "#group", "#transaction", "#change", "#columns" %2$s)
        SELECT f.net, net_group(f.net), f.transaction, CASE WHEN f.first IS NULL THEN 'u' ELSE 'i' END::"char",
               CASE WHEN f.first IS NULL THEN f.written END %3$s
          FROM merge_folds AS f JOIN %1$I AS a ON a."#row" = coalesce(f.first, f.net)
         WHERE f.net IN (SELECT net FROM merge_folded)
           AND CASE WHEN f.first IS NOT NULL THEN f.removal IS NULL
                    ELSE %4$L OR f.removal IS NULL AND a."#change" = 'k' END;
        ANALYZE %1$I ("#row", "#net", "#group", "#change")
        $query$, t.staged, names, results, is_for_comparison);
    PERFORM set_current_table(NULL);
END $$;

CREATE TEMP VIEW merge_folded_tables AS
SELECT t FROM merge_writable WHERE (t).staged IN (SELECT staged FROM merge_folded);

-- Held steps take part in the comparison, so that all questions are asked at once. Skipped ones do not.
CREATE PROCEDURE open_nets() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM list_steps(t) FROM merge_replayed;
    ANALYZE merge_steps, merge_cells, merge_held;
    PERFORM explain_lost_changes(t, c, key) FROM merge_checked_sums;
    IF EXISTS (TABLE merge_steps) THEN
        CALL classify_cells();
        CALL free_renewals();
        CALL find_bases();
        INSERT INTO merge_withdrawn SELECT DISTINCT g FROM merge_transactions JOIN merge_skipped USING (id);
        INSERT INTO merge_folded TABLE merge_nets;
        ANALYZE merge_nets, merge_folded, merge_withdrawn;
        CALL fold_steps();
        PERFORM stage_nets(t, true) FROM merge_folded_tables;
    END IF;
    PERFORM blame_steps(NULL);
END $$;

-- Folds all rows, or those of which further steps were held back since the last call.
CREATE PROCEDURE fold_nets(folds_all bool) LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (TABLE merge_nets) THEN
        RETURN;
    END IF;
    DELETE FROM merge_folded;
    WITH withdrawn AS (INSERT INTO merge_withdrawn SELECT g FROM merge_held ON CONFLICT DO NOTHING RETURNING g)
    INSERT INTO merge_folded
    SELECT * FROM merge_nets WHERE folds_all OR net IN (SELECT net FROM merge_steps JOIN withdrawn USING (g));
    IF NOT FOUND THEN
        RETURN;
    END IF;
    ANALYZE merge_folded, merge_withdrawn;
    CALL fold_steps();
    PERFORM stage_nets(t, false) FROM merge_folded_tables;
    DELETE FROM merge_places AS p WHERE is_net_group(g) AND NOT EXISTS (SELECT FROM merge_folds WHERE net = p.r);
    INSERT INTO merge_renumbered
    SELECT DISTINCT net FROM merge_applied_steps WHERE folds_all AND r IN (TABLE merge_renumbered);
END $$;
