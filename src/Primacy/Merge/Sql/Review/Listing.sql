-- Lists the transactions and their rows for people. Only a dry run of "primacy recover" loads this, after its steps.
-- The values are those of the loser, before any key was changed. A row without versions belongs to its last writer.

CREATE TEMP VIEW merge_transaction_list AS
SELECT id, committed, changes_definitions, r.reason,
       g IN (SELECT g FROM merge_held WHERE code = 'export') AS lacks_rows,
       CASE WHEN id IN (TABLE merge_skipped) THEN 'skipped' WHEN r.transaction IS NOT NULL THEN 'held'
            WHEN g IN (SELECT g FROM merge_held) THEN 'earlier' ELSE 'ready' END AS state,
       CASE WHEN id IN (TABLE merge_skipped) AND id IN (SELECT id FROM merge_confirmed) THEN 'repeated'
            WHEN id IN (TABLE merge_skipped) THEN 'skipped' WHEN r.transaction IS NOT NULL THEN 'waiting'
            WHEN g IN (SELECT g FROM merge_held) THEN 'applied' ELSE 'ready' END AS fate,
       CASE WHEN decider LIKE '%,proposal' THEN 'Primacy''s proposal' ELSE substr(decider, 4) END AS decided_by
  FROM merge_transactions LEFT JOIN list_deciders() USING (id)
  LEFT JOIN merge_held_report AS r (transaction, at) ON r.transaction = id;

CREATE FUNCTION count_by_transaction(t merge_tables)
RETURNS TABLE (id int8, inserted int8, updated int8, deleted int8) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT id, count(*) FILTER (WHERE change = 'i'), count(*) FILTER (WHERE change = 'u'),
               count(*) FILTER (WHERE change IN ('d', 'm'))
          FROM (SELECT "#transaction", "#row", "#change" FROM %I WHERE "#change" NOT IN ('o', 'b')) AS c (id, r, change)
         GROUP BY id
        $query$, original_of(t));
END $$;

-- An update has the columns that identify its row, and those that it changes. Unknown values are left out.
-- "context" has the other values of the row before its first lost update, as far as they are exported.
CREATE FUNCTION list_lost_rows(t merge_tables)
RETURNS TABLE (id int8, number int, change text, before json, after json, context json) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT id, r, CASE change WHEN 'i' THEN 'insert' WHEN 'u' THEN 'update' ELSE 'delete' END, v.*
          FROM (SELECT b."#transaction", b."#row", b."#change", b."#columns", o."#unknown", to_jsonb(o.*),
                       to_jsonb(b.*), coalesce(to_jsonb(f.*), to_jsonb(o.*))
                  FROM %1$I AS b LEFT JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" IN ('o', 'd', 'm')
                  LEFT JOIN (SELECT DISTINCT ON (1) coalesce("#net", "#row") AS "#of", * FROM %1$I
                              WHERE "#change" = 'b' OR "#change" = 'i' AND "#net" IS NOT NULL ORDER BY 1, "#row") AS f
                    ON f."#of" = b."#net" AND b."#change" = 'u'
                 WHERE b."#change" NOT IN ('o', 'b') OFFSET 0
               ) AS c (id, r, change, changed, unknown, at_fork, at_end, at_first), LATERAL (
               SELECT json_object_agg(name, at_fork -> name ORDER BY i)
                          FILTER (WHERE is_shown AND change <> 'i' AND (i = ANY (unknown)) IS NOT TRUE),
                      json_object_agg(name, CASE WHEN change = 'i' OR i = ANY (changed) THEN at_end ELSE at_fork END
                                            -> name ORDER BY i) FILTER (WHERE is_shown AND change IN ('i', 'u')),
                      json_object_agg(name, at_first -> name ORDER BY i)
                          FILTER (WHERE NOT is_shown AND at_first ->> name IS NOT NULL)
                 FROM (SELECT *, change <> 'u' OR i = ANY (changed) OR name = ANY ($2) AS is_shown
                         FROM unnest($1) WITH ORDINALITY AS n (name, i)) AS n) AS v
        $query$, original_of(t)) USING t.columns::text[], t.matched::text[];
END $$;

-- Takes a row and the hints of its columns as objects.
CREATE FUNCTION mask_row(row_values json, hints jsonb) RETURNS json LANGUAGE sql AS $$
    SELECT json_object_agg(key, mask(value, hints ->> key) ORDER BY i)
      FROM json_each_text(row_values) WITH ORDINALITY AS c (key, value, i)
$$;

-- The keys of rows that are applied, would be, or were entered again.
CREATE TEMP VIEW merge_listed_keys AS
SELECT DISTINCT root, col, old, new FROM merge_keys AS k
 WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g AND state = 'held');
