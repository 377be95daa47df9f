-- Turns the sums in a script of release 0.4 or 0.5 into steps. Such a script has only the net change of a row that
-- several transactions have updated, but lists what each has added to its numbers.

-- The transactions that changed a column of such a row. "differences" is null unless all values are exact numbers.
-- "is_stamp" means that each has set the time of its commit. Without a "number", they have changed nothing.
CREATE TEMP TABLE merge_increments (
    staged text, r int, number int, transactions int8[], differences numeric[], is_stamp bool);
-- The groups that the transactions would have without these rows.
CREATE TEMP TABLE merge_subgroups (transaction int8, g int);
-- The rows whose versions do not follow from that. They remain one change.
CREATE TEMP TABLE merge_unversioned (r int);
CREATE TEMP TABLE merge_old_steps (staged text, net int, r int, g int, id int8, committed timestamptz);

-- A reference that was replaced again may be to a row that was deleted since, which such a script lacks.
CREATE FUNCTION find_unversioned_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_unversioned
        SELECT DISTINCT i.r FROM merge_increments AS i JOIN %I AS o ON o."#row" = i.r AND o."#change" = 'o'
         WHERE o."#unknown" IS NOT NULL OR o."#group" IN (SELECT g FROM merge_held)
            OR cardinality(i.transactions) > 1
               AND CASE WHEN i.differences IS NULL THEN NOT i.is_stamp
                                                        OR hint_of($1[i.number], 'timestamptz'::regtype) = 'event'
                        ELSE $1[i.number] = ANY ($2) OR is_named_as_key($1[i.number]) END
        $query$, t.staged) USING t.columns, ARRAY(
            SELECT unnest(names(conrelid, conkey)) FROM pg_constraint WHERE conrelid = t.rel AND contype = 'f');
END $$;

-- Joins the subgroups that have changed one of those rows, by union-find. Each points to a lower one, or to itself.
CREATE PROCEDURE join_subgroups() LANGUAGE plpgsql AS $$
DECLARE
    lower int[] := '{}';
    highest int := (SELECT coalesce(max(g), 0) FROM merge_subgroups);
    one int;
    other int;
BEGIN
    FOR g IN 0..highest LOOP
        lower[g] := g;
    END LOOP;
    FOR one, other IN
        SELECT g, min(g) OVER (PARTITION BY r)
          FROM merge_increments JOIN merge_unversioned USING (r), unnest(transactions) AS u (transaction)
          JOIN merge_subgroups USING (transaction)
    LOOP
        WHILE lower[one] <> one OR lower[other] <> other LOOP
            lower[one] := lower[lower[one]];
            lower[other] := lower[lower[other]];
            one := lower[one];
            other := lower[other];
        END LOOP;
        lower[greatest(one, other)] := least(one, other);
    END LOOP;
    FOR g IN 0..highest LOOP
        lower[g] := lower[lower[g]];
    END LOOP;
    UPDATE merge_subgroups SET g = lower[g] WHERE g <> lower[g];
END $$;

-- A time of change that a later step has replaced is that of its commit. A generated column belongs to the last step.
CREATE FUNCTION derive_steps(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        WITH nets AS MATERIALIZED (
            SELECT o."#row" AS net, o."#transaction" AS last, o."#columns" AS numbers, to_jsonb(o.*) AS fork,
                   to_jsonb(o.*) || pick(to_jsonb(b.*), names_at($2, b."#columns")) AS final
              FROM %1$I AS o JOIN %1$I AS b ON b."#row" = o."#row" AND b."#change" = 'u'
             WHERE o."#change" = 'o' AND o."#row" IN (SELECT net FROM merge_old_steps)),
        shares AS MATERIALIZED (
            SELECT r AS net, number, id, sum(difference) AS difference
              FROM merge_increments, unnest(transactions, differences) AS u (id, difference)
             WHERE staged = $1 AND number IS NOT NULL GROUP BY 1, 2, 3
            UNION ALL
            SELECT net, n, last, NULL FROM nets, unnest(numbers) AS n
             WHERE NOT EXISTS (SELECT FROM merge_increments WHERE (r, number) = (net, n))),
        versions AS (
            SELECT net, r, col, x.id IS NOT NULL AS is_set,
                   CASE WHEN count(x.id) OVER so_far = 0 THEN fork ->> col
                        WHEN count(x.id) OVER so_far = count(x.id) OVER same_column THEN final ->> col
                        WHEN count(difference) OVER so_far > 0
                        THEN ((fork ->> col)::numeric + sum(difference) OVER so_far)::text
                        ELSE (max(committed) FILTER (WHERE x.id IS NOT NULL) OVER so_far)::text END AS value
              FROM merge_old_steps JOIN nets USING (net)
              JOIN (SELECT DISTINCT net, number, $2[number]::text AS col FROM shares) AS c USING (net)
              LEFT JOIN shares AS x USING (net, number, id)
            WINDOW same_column AS (PARTITION BY net, number), so_far AS (same_column ORDER BY r)),
        steps AS (
            SELECT r, array_agg(col) FILTER (WHERE is_set) AS changed, jsonb_object_agg(col, value) AS new
              FROM versions GROUP BY r)
        INSERT INTO merge_changes
        SELECT $1, r, g, id, 'u', changed, NULL,
               fork || coalesce(lag(new) OVER (PARTITION BY net ORDER BY r), '{}'), fork || new, net
          FROM steps JOIN merge_old_steps USING (r) JOIN nets USING (net)
        $query$, t.staged) USING t.staged, t.columns;
    EXECUTE format($query$
        DELETE FROM %1$I WHERE "#change" = 'u' AND "#row" IN (SELECT net FROM merge_old_steps);
        UPDATE %1$I SET "#change" = 'b', "#group" = net_group("#row"), "#transaction" = NULL
         WHERE "#row" IN (SELECT net FROM merge_old_steps)
        $query$, t.staged);
END $$;

-- A group that the export holds back stays as it is.
CREATE PROCEDURE convert_old_sums() LANGUAGE plpgsql AS $$
DECLARE
    rows text;
    last_row int;
BEGIN
    EXECUTE 'ANALYZE merge_increments (r), merge_subgroups, merge_transactions'
            || list(', %I ("#row", "#change")', ARRAY(SELECT staged FROM merge_tables), '');
    INSERT INTO merge_unversioned SELECT "#row" FROM merge_wide_rows;
    PERFORM find_unversioned_rows(t) FROM merge_tables AS t;
    DELETE FROM merge_subgroups WHERE transaction IN (SELECT id FROM merge_transactions JOIN merge_held USING (g));
    CALL join_subgroups();
    FOR rows IN SELECT staged FROM merge_tables UNION SELECT 'merge_wide_rows' LOOP
        EXECUTE format('UPDATE %I SET "#group" = s.g FROM merge_subgroups AS s '
                       'WHERE s.transaction = "#transaction" AND s.g <> "#group"', rows);
        EXECUTE format('SELECT greatest($1, max("#row")) FROM %I', rows) INTO last_row USING last_row;
    END LOOP;
    -- The transactions were loaded in the order of their commits, whatever the clock did.
    INSERT INTO merge_old_steps
    SELECT staged, r, last_row + row_number() OVER (ORDER BY r, m.ctid), s.g, id, committed
      FROM (SELECT DISTINCT staged, r, unnest(transactions) AS id FROM merge_increments AS i
             WHERE NOT EXISTS (SELECT FROM merge_unversioned WHERE r = i.r)) AS writers
      JOIN merge_transactions AS m USING (id) JOIN merge_subgroups AS s ON s.transaction = id;
    UPDATE merge_transactions AS m SET g = s.g FROM merge_subgroups AS s WHERE s.transaction = id AND s.g <> m.g;
    -- The planner cannot estimate the lengths of the arrays.
    SET LOCAL enable_nestloop = off;
    PERFORM derive_steps(t) FROM merge_tables AS t WHERE staged IN (SELECT staged FROM merge_old_steps);
    SET LOCAL enable_nestloop = on;
    CALL stage_changes();
END $$;
