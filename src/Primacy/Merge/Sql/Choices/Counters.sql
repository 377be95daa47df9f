-- Recognises the version counters of optimistic locking, such as lock_version.
--
-- Both sides count on from the same number, so their values always conflict. The counter is added up like a sum: the
-- result is above both, so that a client with either version has to read the row again. It ties no transactions
-- together (Steps.sql), and is not a sign of repeated work (Repeats.sql).

CREATE FUNCTION is_named_as_version(name text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT singular(name) ~ ('^_*((lock|row|record|entity|object|opt|optimistic|optimistic_lock|jpa)_?)?'
                             '(version|revision|rev)(_(number|num|no|counter))?$|^_*opt_?lock$')
$$;

-- Each update that has changed the column has raised it by 1, and some have changed another column, too. A net change
-- may have one update for each transaction of its group.
CREATE FUNCTION counts_updates(c merge_columns) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
    result bool;
BEGIN
    EXECUTE format($query$
        SELECT bool_and(CASE WHEN o.%2$I || ' ' || b.%2$I ~ '^[0-9]{1,18} [0-9]{1,18}$'
                             THEN b.%2$I::int8 - o.%2$I::int8 BETWEEN 1 AND coalesce(m.count, 1)
                             ELSE false END)
               AND bool_or(cardinality(b."#columns") > 1)
          FROM %1$I AS b JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" = 'o'
          LEFT JOIN (SELECT g, count(*) FROM merge_transactions GROUP BY g) AS m ON m.g = b."#group"
         WHERE b."#change" = 'u' AND $1 = ANY (b."#columns") AND ($1 = ANY (o."#unknown")) IS NOT TRUE
        $query$, c.staged, c.name) INTO result USING c.number;
    RETURN result IS TRUE;
END $$;

-- A rule that a person has given for this column decides its value. A pattern such as *.* does not.
CREATE PROCEDURE find_version_counters() LANGUAGE plpgsql AS $$
DECLARE
    c merge_columns;
BEGIN
    FOR c IN SELECT m.* FROM merge_columns AS m JOIN merge_tables AS t USING (staged)
              WHERE form = 'integer' AND number > 0 AND NOT is_generated AND is_named_as_version(m.name)
                AND staged NOT IN (SELECT staged FROM merge_recorders) AND NOT is_decided(m, 'reference')
                AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = t.rel AND indisunique
                                   AND m.name = ANY (names(indrelid, indkey::int2[])))
                AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = t.rel AND contype = 'f'
                                   AND m.name = ANY (names(conrelid, conkey)))
    LOOP
        EXECUTE format('ANALYZE %I ("#row", "#change")', c.staged);
        CONTINUE WHEN NOT counts_updates(c);
        UPDATE merge_columns SET role = 'version' WHERE (root, name) = (c.root, c.name);
        CONTINUE WHEN EXISTS (SELECT FROM merge_decisions WHERE (root, col) = (c.root, c.name) AND NOT is_pattern
                                 AND verb = ANY (value_rules()));
        INSERT INTO merge_decisions (place, verb, root, col, type, is_pattern)
        VALUES ('a version counter', 'add', c.root, c.name, c.type, false);
        INSERT INTO merge_inferences
        VALUES ('add ' || name_of(c.root, c.name), 'it counts the versions of its row, and advances past both sides');
    END LOOP;
END $$;
