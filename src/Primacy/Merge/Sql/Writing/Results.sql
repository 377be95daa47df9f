-- The results of a merge or an undo. "primacy recover" reads them before the transaction ends.

CREATE TEMP VIEW merge_summary AS
SELECT count(*) FILTER (WHERE h.g IS NULL) AS carried,
       count(*) FILTER (WHERE state = 'held' AND s.id IS NULL) AS held,
       count(*) FILTER (WHERE state = 'earlier') AS earlier, count(s.id) AS skipped,
       min(committed) AS first_commit, max(committed) AS last_commit,
       (SELECT printable(string_agg(name, ', ')) FROM merge_incomplete WHERE is_omitted) AS omitted,
       (SELECT fork FROM merge_branch), (SELECT timeline FROM merge_source)
  FROM merge_transactions LEFT JOIN merge_held AS h USING (g) LEFT JOIN merge_skipped AS s USING (id);

CREATE TEMP VIEW merge_held_report AS
SELECT id AS transaction, committed, printable(reason) AS reason
  FROM merge_transactions JOIN merge_held USING (g) WHERE state = 'held' AND id NOT IN (TABLE merge_skipped);

-- Quoted names cannot be formulas of a spreadsheet.
CREATE TEMP VIEW merge_key_report AS
SELECT root::text AS table, quote_ident(col) AS column, old, new FROM merge_keys AS k
 WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g);

-- The rows in which an answer replaces this server's newer value.
CREATE TEMP VIEW merge_overwritten_report AS
SELECT name_of(root, col) AS name, count(DISTINCT coalesce(net, r)) AS rows
  FROM merge_conflicts AS x JOIN merge_tables USING (staged)
 WHERE rule = 'loser' AND loser IS DISTINCT FROM kept AND NOT EXISTS (SELECT FROM merge_held WHERE g = x.g)
 GROUP BY root, col;

CREATE TEMP VIEW merge_overlap_report AS
SELECT name AS table, key, loser, kept, CASE WHEN h.g IS NULL THEN 'merged'
                                             WHEN net_of_group(g) IN (SELECT net FROM merge_folds) THEN 'partly merged'
                                             ELSE 'held back' END AS result
  FROM merge_overlaps JOIN merge_tables USING (staged) LEFT JOIN (
       SELECT g FROM merge_held UNION SELECT net_group(net) FROM merge_steps JOIN merge_held USING (g)) AS h USING (g);

-- Returns the first changes of each table with the values that they write, except those of earlier runs.
CREATE FUNCTION show_rows(limit_per_table int)
RETURNS TABLE ("table" text, change text, is_held bool, "values" text, transaction int8) LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    FOR t IN SELECT * FROM merge_tables ORDER BY name LOOP
        RETURN QUERY EXECUTE format($query$
            SELECT $1, CASE "#change" WHEN 'i' THEN 'insert' WHEN 'u' THEN 'update' ELSE 'delete' END, "#is_held", %s,
                   "#transaction"
              FROM %I AS b
             WHERE "#change" IN ('i', 'u', 'd', 'm') AND "#group" >= carried_group()
               AND NOT EXISTS (SELECT FROM merge_held AS h WHERE h.g = b."#group" AND h.state = 'earlier')
             ORDER BY "#row" LIMIT $2
            $query$,
            describe_row(t.staged, 'b', t.columns,
                         'b."#change" <> ''u'' OR %2$s = ANY (b."#columns") OR %1$L = ANY ($3)'),
            t.staged) USING t.name, limit_per_table, t.matched;
    END LOOP;
END $$;
