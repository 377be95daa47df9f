-- Lists the rows that both sides have changed. They are merged only if times or answers settle those changes.

CREATE TEMP TABLE merge_overlaps (staged text, g int, key text, loser text, kept text);

-- "rows" limits the search; null stands for all.
CREATE FUNCTION find_overlaps(t merge_tables, rows int[] = NULL) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    -- An export has null in place of a long value that an update has left alone. Then the age of the row decides.
    is_changed_here CONSTANT text := 'o.%1$I::text IS DISTINCT FROM k.%1$I::text AND %1$L <> ALL ($3) '
        'AND (o.%1$I IS NOT NULL OR %2$s = ANY (o."#columns") OR age(k."#transaction"::text::xid) <= age($2))';
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_overlaps
        SELECT $1, o."#group", %2$s, CASE o."#change" WHEN 'd' THEN 'deleted' WHEN 'm' THEN 'moved' ELSE %3$s END,
               CASE WHEN k."#row" IS NULL THEN 'deleted, or its key has changed'
                    ELSE coalesce(nullif(%4$s, ''), 'written again, with the values of the fork') END
          FROM %1$I AS o LEFT JOIN %1$I AS k ON k."#row" = o."#row" AND k."#change" = 'k'
          LEFT JOIN %1$I AS b ON b."#row" = o."#row" AND b."#change" = 'u'
         WHERE o."#change" IN ('o', 'd', 'm') AND o."#row" IN (SELECT r FROM merge_disputed)
           AND ($4 IS NULL OR o."#row" = ANY ($4))
           AND (k."#row" IS NULL OR o."#row" IN (SELECT r FROM merge_disputed WHERE is_written) %5$s)
           AND NOT EXISTS (SELECT FROM merge_held AS h WHERE h.g = o."#group" AND h.state <> 'held')
        $query$, t.staged, describe_row(t.staged, 'o', t.matched),
        describe_row(t.staged, 'b', t.columns, '%2$s = ANY (b."#columns")'),
        describe_row(t.staged, 'k', t.columns, is_changed_here), list('OR ' || is_changed_here, t.columns, ' '))
      USING t.staged, (SELECT first_transaction FROM merge_source),
            ARRAY(SELECT unnest(t.columns) EXCEPT SELECT name FROM columns_of(t) WHERE NOT is_generated), rows;
END $$;
