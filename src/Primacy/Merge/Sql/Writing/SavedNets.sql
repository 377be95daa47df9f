-- Prepares the net changes for the journal. An undo takes back all writers of a row together, except for sums.

-- The rows from which an undo can take the share of each transaction. Beside exact sums, only touches were applied.
CREATE TEMP TABLE merge_divisible (net int);

CREATE TEMP VIEW merge_shares AS
SELECT c.net AS r, col, array_agg(transaction) AS transactions,
       array_agg(difference) FILTER (WHERE difference IS NOT NULL AND NOT is_dropped) AS differences
  FROM merge_applied_cells AS c JOIN merge_steps USING (r) WHERE c.net IN (TABLE merge_divisible) GROUP BY 1, 2;

-- The groups that an undo has to leave if it leaves "g".
CREATE TEMP VIEW merge_needed_groups AS
SELECT g, array_agg(needed) AS parents
  FROM (SELECT child_group, parent_group FROM merge_links
        UNION
        SELECT pair.* FROM merge_applied_steps AS s JOIN merge_folds AS f USING (net),
                           LATERAL (VALUES (s.g, f.g), (f.g, s.g)) AS pair
         WHERE net NOT IN (TABLE merge_divisible)) AS e (g, needed)
 WHERE g <> needed GROUP BY g;

-- Adds net changes to the original texts, as far as a later run needs them: with the loser's key, and with its values
-- where a rule has chosen others. A row that is not divisible is saved in the group of its last step.
CREATE FUNCTION save_nets(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    names name[] := ARRAY(SELECT name FROM columns_of(t));
BEGIN
    EXECUTE format($query$
        WITH last AS (
            SELECT net, col::text, max(r) AS r FROM merge_conflicts
             WHERE staged = $1 AND net IS NOT NULL AND g NOT IN (TABLE merge_withdrawn) GROUP BY 1, 2),
        ruled AS (
            SELECT last.net, last.col, to_jsonb(l.*) ->> last.col AS value
              FROM last JOIN %2$I AS l ON l."#row" = last.r AND l."#change" = 'u'
            UNION ALL
            SELECT f.net, col, CASE WHEN sums ->> col::text IS NULL THEN fork
                                    ELSE (fork::numeric + (sums ->> col::text)::numeric)::text END
              FROM merge_conflicts AS x JOIN merge_folds AS f ON f.net = x.r WHERE x.staged = $1)
        INSERT INTO %2$I ("#row", "#group", "#change" %3$s)
        SELECT b."#row", b."#group", b."#change" %4$s
          FROM merge_folds AS f JOIN %1$I AS b ON b."#row" = f.net AND b."#change" IN ('i', 'u')
          JOIN %2$I AS l ON l."#row" = f.r AND l."#change" <> 'o'
          LEFT JOIN (SELECT net, jsonb_object_agg(col, value) AS own FROM ruled GROUP BY net) AS x ON x.net = f.net
        $query$, t.staged, original_of(t), list(', %I', names, ''),
        list(', CASE WHEN %1$L = ANY ($2) THEN l.%1$I WHEN x.own ? %1$L THEN x.own ->> %1$L '
             'WHEN b.%1$I IS NOT NULL THEN concat(b.%1$I) END', names, '')) USING t.staged, t.matched;
    EXECUTE format('UPDATE %I SET "#group" = f.g FROM merge_folds AS f '
                   'WHERE f.net = "#row" AND f.net NOT IN (TABLE merge_divisible)', t.staged);
END $$;

CREATE PROCEDURE save_all_nets() LANGUAGE sql AS $$
    INSERT INTO merge_divisible
    SELECT net FROM merge_applied_cells JOIN (
           SELECT staged, number, type, rule_of(c) AS rule FROM merge_columns AS c
            WHERE staged IN (SELECT (t).staged FROM merge_replayed) OFFSET 0) AS c USING (staged, number)
     WHERE net IN (SELECT net FROM merge_folds WHERE first IS NULL AND removal IS NULL) GROUP BY net
    HAVING bool_or(kind = 'sum') AND bool_and(CASE kind WHEN 'sum' THEN type <> ALL ('{float4,float8}'::regtype[])
                                                                        AND old <> 0
                                                        ELSE is_touch OR rule IS NOT DISTINCT FROM 'greatest' END);
    ANALYZE merge_divisible;
    SELECT save_nets(t) FROM merge_writable WHERE (t).has_steps;
$$;
