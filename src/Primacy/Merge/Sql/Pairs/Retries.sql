-- Nothing searches for pairs in a group of several transactions. So the decision "repeated" on a unique key is followed
-- here, if this server has an equal row for each insert of a transaction, and has also made its other changes.

-- Numbers other than references are counted, and so clash by chance.
CREATE FUNCTION is_key_of_retries(t merge_tables, i merge_indexes) RETURNS bool LANGUAGE sql AS $$
    SELECT i.is_unique AND bool_or(is_decided(c, 'repeated') AND NOT is_decided(c, 'independent'))
       AND bool_and(NOT is_number(type) OR has_foreign_key(c)
                    OR is_named_as_key(name) AND name <> 'id' AND cardinality(i.keys) > 1)
      FROM columns_of(t) AS c WHERE name = ANY (i.columns)
$$;

-- Only references within a transaction may differ. All inserts are compared, so that a further retry does not cause
-- another search under the locks.
CREATE FUNCTION find_retried_rows(t merge_tables, keys name[]) RETURNS int[] LANGUAGE sql AS $$
    SELECT ARRAY(SELECT find_equal_rows(t, ARRAY(SELECT id FROM merge_transactions ORDER BY id), keys => keys || ARRAY(
        SELECT unnest(child_columns) FROM merge_foreign_keys
         WHERE child = ANY (t.ancestors) AND has_rows(format($query$
                   SELECT "#row" FROM %I
                    WHERE "#change" = 'i' AND "#group" IN (SELECT g FROM merge_held WHERE code = 'key-taken')
                   EXCEPT SELECT child FROM merge_links WHERE fk = %L AND child_group = parent_group
                   $query$, t.staged, oid)))))
$$;

-- Returns the transactions with a change of a table that this server lacks.
CREATE FUNCTION find_other_work(t merge_tables) RETURNS SETOF int8 LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        WITH own AS (
            SELECT "#transaction" AS id, "#row" AS r, coalesce("#net", "#row") AS net, "#change" AS change,
                   "#columns" AS numbers
              FROM %I WHERE "#group" IN (SELECT g FROM merge_held WHERE code = 'key-taken'))
        SELECT id FROM own
         WHERE change = 'i' AND r NOT IN (SELECT unnest($2))
            OR change IN ('d', 'm') AND net NOT IN (SELECT r FROM merge_disputed WHERE is_missing)
        UNION
        SELECT id FROM own JOIN merge_columns ON staged = $1 AND number = ANY (numbers) AND NOT is_generated
         WHERE change = 'o' AND (net, name) NOT IN (SELECT coalesce(net, r), col FROM merge_conflicts)
        $query$, t.staged) USING t.staged, find_retried_rows(t, '{}');
END $$;

CREATE FUNCTION find_retries() RETURNS SETOF int8 LANGUAGE plpgsql AS $$
DECLARE
    m record;
    retries int8[] := '{}';
    unsearched int[] := ARRAY(SELECT g FROM merge_held JOIN merge_transactions USING (g) WHERE code = 'key-taken'
                               GROUP BY g HAVING count(*) > 1);
BEGIN
    FOR m IN
        SELECT t, i.columns FROM merge_writable JOIN merge_indexes AS i ON i.rel = (t).rel
         WHERE unsearched <> '{}' AND (t).root IN (SELECT root FROM merge_held WHERE code = 'key-taken')
           AND is_key_of_retries(t, i)
    LOOP
        EXECUTE format($query$
            SELECT $1 || ARRAY(SELECT "#transaction" FROM %I WHERE "#row" IN (SELECT unnest($2))
                                  AND "#group" IN (SELECT g FROM merge_held WHERE (code, root) = ('key-taken', $3))
                                  AND "#group" IN (SELECT unnest($4)))
            $query$, (m.t).staged)
           INTO retries USING retries, find_retried_rows(m.t, m.columns), (m.t).root, unsearched;
    END LOOP;
    RETURN QUERY SELECT unnest(retries) EXCEPT SELECT find_other_work(t) FROM merge_writable WHERE retries <> '{}';
END $$;
