-- Adds the changes of both sides to a number, in each row in which child rows explain them on both.
--
--   sum users.credit + topups.cents where topups.user_id = users.id
--   sum posts.replies + 1 where comments.post_id = posts.id
--
-- Several lines for one column are added up. Any other row is an ordinary conflict, as after a stocktaking.
-- The planner takes these joins for a few rows, so nested loops are turned off.

-- "amount" is null if the children are counted.
CREATE TEMP TABLE merge_terms (root regclass, col name, key name, sign int, child regclass, link name, amount name);
-- The rows with lost changes of such a sum. "base" is the value at the fork, with what earlier runs have added.
CREATE TEMP TABLE merge_summed_rows (staged text, col name, r int, base numeric, is_explained bool);

-- The answer "add" needs no evidence. A column without terms is added up only in the rows that a report has decided.
CREATE TEMP VIEW merge_checked_sums AS
SELECT t, c, key FROM (SELECT root, col AS name, coalesce(min(key)::name, col) AS key FROM merge_decisions
                         LEFT JOIN merge_terms USING (root, col) WHERE verb = 'sum' GROUP BY root, col) AS s
  JOIN merge_columns AS c USING (root, name) JOIN merge_tables AS t USING (staged)
 WHERE number > 0 AND answer_of(c) IS DISTINCT FROM 'add' AND EXISTS (SELECT FROM merge_decisions WHERE verb = 'sum');

CREATE FUNCTION has_terms(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT is_decided(c, 'sum') AND (c.root, c.name) IN (SELECT root, col FROM merge_terms)
$$;

CREATE FUNCTION read_sum(l merge_lines) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    terms merge_terms[] := ARRAY(
        SELECT (own.root, own.col, key.col, l.sign, link.root, link.col, amount.col)::merge_terms
          FROM find_names(l.name) AS own JOIN find_names(l.key) AS key USING (root), find_names(l.link) AS link
          LEFT JOIN find_names(l.amount) AS amount ON amount.root = link.root AND is_number(amount.type)
         WHERE num_nulls(own.col, key.col, link.col) = 0 AND (l.amount IS NULL OR amount.col IS NOT NULL));
BEGIN
    IF cardinality(terms) <> 1 THEN
        RAISE '%: the sum % does not name exactly one column in each place', l.place, l.name
              USING ERRCODE = 'config_file_error',
                    HINT = 'Write, for example: sum users.credit + topups.cents where topups.user_id = users.id';
    END IF;
    INSERT INTO merge_terms SELECT * FROM unnest(terms) EXCEPT TABLE merge_terms;
    -- An amount is no reference, even if it equals the key of a lost row.
    INSERT INTO merge_decisions (place, verb, root, col, is_pattern)
    SELECT l.place, 'plain', child, amount, false FROM unnest(terms) WHERE amount IS NOT NULL;
END $$;

CREATE FUNCTION as_number(value text) RETURNS numeric IMMUTABLE LANGUAGE sql AS $$
    SELECT CASE WHEN value COLLATE "C" ~ '^-?[0-9]+[.]?[0-9]*$' THEN value::numeric END
$$;

-- Returns a query of what the lost changes of a child table add, as: transaction, key of the parent, amount.
-- An update has only the values that it changes.
CREATE FUNCTION lost_shares(s merge_terms, child merge_tables) RETURNS text LANGUAGE sql AS $$
    SELECT format($query$
        SELECT b."#transaction", %2$s, CASE WHEN b."#change" IN ('i', 'u') THEN 1 ELSE -1 END * (%3$s) * %4$s
          FROM %1$I AS b LEFT JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" = 'o' WHERE b."#change" <> 'b'
        $query$, original_of($2), min(value) FILTER (WHERE used = s.link), s.sign,
        coalesce('as_number(' || min(value) FILTER (WHERE used = s.amount) || ')', '1'))
      FROM unnest(array_remove(ARRAY[s.link, s.amount], NULL)) AS used,
           format('CASE WHEN %2$s THEN b.%1$I ELSE o.%1$I END', used, touches($2, ARRAY[used])) AS value
$$;

-- The steps of a row that is not explained build on each other, like those of any value (Steps.sql).
CREATE FUNCTION explain_lost_changes(t merge_tables, c merge_columns, key name) RETURNS void
LANGUAGE plpgsql SET enable_nestloop = off AS $$
DECLARE
    shares text := (
        SELECT string_agg(lost_shares(s, m), ' UNION ALL ')
          FROM merge_terms AS s JOIN merge_tables AS m ON m.root = s.child WHERE (s.root, col) = (c.root, c.name));
BEGIN
    EXECUTE format($query$
        WITH shares AS (SELECT id, key, sum(amount) FROM (%4$s) AS s (id, key, amount) GROUP BY 1, 2),
        changes AS MATERIALIZED (
            SELECT coalesce(b."#net", b."#row") AS r, b."#row" AS step, b."#transaction" AS id, o.%3$I AS key,
                   b."#change" = 'i' AS is_insert, as_number(o.%2$I) AS old, as_number(b.%2$I) AS new
              FROM %1$I AS b JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" IN ('i', 'o') WHERE %5$s)
        INSERT INTO merge_summed_rows
        SELECT $1, $2, r, (array_agg(old ORDER BY step))[1]
                          + coalesce(sum(new - old) FILTER (WHERE id IN (SELECT id FROM merge_carried)), 0),
               bool_and(is_insert OR (new - old = shares.sum) IS TRUE)
          FROM changes LEFT JOIN shares USING (id, key) GROUP BY r
        $query$, original_of(t), c.name, key, coalesce(shares, 'SELECT 0, NULL, 0'), sets(c)) USING c.staged, c.name;
    ANALYZE merge_summed_rows;
    UPDATE merge_summed_rows AS s SET is_explained = verb = 'add' FROM merge_row_answers AS a
     WHERE (a.r, a.col) = (s.r, s.col);
    UPDATE merge_cells SET difference = NULL
     WHERE (staged, col) = (c.staged, c.name)
       AND net NOT IN (SELECT r FROM merge_summed_rows WHERE col = c.name AND is_explained);
END $$;

-- Returns a condition by which an index finds the children that this server has inserted since the fork, or null.
CREATE FUNCTION has_later_serial(child merge_tables) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    serial name := (
        SELECT col FROM merge_serials JOIN pg_sequence ON seqrelid = seq JOIN indexed_columns(child.root) ON name = col
         WHERE staged = child.staged AND seqincrement > 0 ORDER BY place LIMIT 1);
    first text;
BEGIN
    IF serial IS NOT NULL THEN
        EXECUTE (SELECT format('SELECT min(v) FROM (%s) AS i (v)', string_agg(
                            format('SELECT %I FROM %I WHERE "#change" = ''i''', serial, staged), ' UNION ALL '))
                   FROM merge_tables WHERE root = child.root) INTO first;
    END IF;
    RETURN quote_ident(serial) || ' >= ' || quote_literal(first);
END $$;

-- If both sides have changed the same child, only one of these changes may stay.
CREATE FUNCTION find_contested_parents(s merge_terms) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
    one merge_columns;
BEGIN
    FOR one IN SELECT * FROM merge_columns AS c
                WHERE root = s.child AND name IN (s.link, s.amount) AND answer_of(c) IS DISTINCT FROM 'add' LOOP
        RETURN QUERY EXECUTE format('SELECT %I::text FROM %I WHERE "#row" IN '
                                    '(SELECT r FROM merge_conflicts WHERE (staged, col) = ($1, $2))',
                                    s.link, one.staged) USING one.staged, one.name;
    END LOOP;
END $$;

-- Returns what this server's children add to each of some parents: those since the fork, or all. Writers may wait for
-- this, so it reads a limited number of rows, and returns nothing if that is not enough.
CREATE FUNCTION read_shares(s merge_terms, keys text[], is_newer bool) RETURNS TABLE (parent text, share numeric)
LANGUAGE plpgsql AS $$
DECLARE
    rows_max CONSTANT int := 500000;
    child merge_tables := (SELECT t FROM merge_tables AS t WHERE root = s.child LIMIT 1);
    by_link text := (
        SELECT format('%I = ANY (%L::%s[])', i.name, keys,
                      CASE k.form WHEN 'integer' THEN 'int8' ELSE format_type(k.type, -1) END)
          FROM indexed_columns(s.child) AS i JOIN merge_columns AS k ON (k.root, k.name) = (s.root, s.key)
         WHERE i.name = s.link AND (i.type = k.type OR k.form = 'integer' AND is_number(i.type)) LIMIT 1);
    shares jsonb;
BEGIN
    IF child.rel IS NULL THEN
        RETURN;
    END IF;
    SELECT answer INTO shares FROM ask_owner(s.child, format($query$
        SELECT coalesce(jsonb_object_agg(link, sum) FILTER (WHERE link IN (SELECT unnest(%L::text[]))), '{}')
          FROM (SELECT link::text, sum(amount) FILTER (WHERE %s), count(*)
                  FROM (SELECT %I, %s, xmin::text::int8 FROM %s WHERE %s LIMIT %s) AS c (link, amount, "#transaction")
                 GROUP BY c.link) AS parents HAVING coalesce(sum(count), 0) < %7$s
        $query$, keys, CASE WHEN is_newer THEN is_written_since_fork(child) ELSE 'true' END, s.link,
        coalesce(quote_ident(s.amount), '1'), whole(s.child),
        concat_ws(' AND ', 'true', by_link, CASE WHEN is_newer THEN has_later_serial(child) END), rows_max)) AS answer;
    RETURN QUERY SELECT k, s.sign * as_number(coalesce(shares ->> k, '0')) FROM unnest(keys) AS k
                  WHERE shares IS NOT NULL AND (k IN (SELECT find_contested_parents(s))) IS NOT TRUE;
END $$;

-- Returns those of some rows whose value on this server is explained: it has moved by its newer children, or else it
-- equals all of them.
CREATE FUNCTION find_explained_rows(c merge_columns, key name, rows int[]) RETURNS int[]
LANGUAGE plpgsql SET enable_nestloop = off AS $$
DECLARE
    is_newer bool;
    explained int[] := '{}';
BEGIN
    FOREACH is_newer IN ARRAY '{true,false}'::bool[] LOOP
        EXECUTE format($query$
            WITH open AS MATERIALIZED (
                SELECT e.r, k.%2$I::text AS parent,
                       as_number(k.%3$I::text) - CASE WHEN $4 THEN e.base ELSE 0 END AS moved
                  FROM merge_summed_rows AS e JOIN %1$I AS k ON k."#row" = e.r AND k."#change" = 'k'
                 WHERE (e.staged, e.col) = ($1, $3) AND e.is_explained
                   AND e.r IN (SELECT unnest($5) EXCEPT SELECT unnest($6))),
            terms AS (SELECT s FROM merge_terms AS s WHERE (root, col) = ($2, $3)),
            shares AS MATERIALIZED (
                SELECT parent, sum(share) AS moved
                  FROM terms, read_shares(s, ARRAY(SELECT DISTINCT parent FROM open), $4)
                 WHERE EXISTS (TABLE open) GROUP BY parent HAVING count(share) = (SELECT count(*) FROM terms))
            SELECT $6 || ARRAY(SELECT r FROM open JOIN shares USING (parent, moved))
            $query$, c.staged, key, c.name) INTO explained USING c.staged, c.root, c.name, is_newer, rows, explained;
    END LOOP;
    RETURN explained;
END $$;

-- A busy row and its children are read at different times, so they may not agree. Such a row has changed since it was
-- read, and is therefore judged again under the locks (ChangedRows.sql).
CREATE FUNCTION explain_conflicts(t merge_tables, c merge_columns, key name) RETURNS void
LANGUAGE plpgsql SET enable_nestloop = off AS $$
DECLARE
    open int[] := ARRAY(
        SELECT r FROM merge_conflicts JOIN merge_summed_rows USING (staged, col, r)
         WHERE (staged, col) = (c.staged, c.name) AND is_explained AND verdict IS NULL
           AND num_nulls(fork, loser, kept) = 0);
    explained int[] := find_explained_rows(c, key, open);
BEGIN
    IF cardinality(explained) < cardinality(open) THEN
        explained := explained || ARRAY(SELECT unnest(open) INTERSECT SELECT find_changed_rows(t));
    END IF;
    UPDATE merge_conflicts SET verdict = 'add' WHERE col = c.name AND r IN (SELECT unnest(explained));
    WITH refused AS (SELECT r FROM merge_conflicts WHERE (staged, col) = (c.staged, c.name) AND verdict IS NULL),
    summed AS (UPDATE merge_summed_rows SET is_explained = false WHERE col = c.name AND r IN (TABLE refused)),
    folds AS (UPDATE merge_folds SET sums = sums - c.name::text WHERE net IN (TABLE refused))
    UPDATE merge_cells SET kind = 'value', difference = NULL WHERE col = c.name AND net IN (TABLE refused);
END $$;

-- After an earlier run has added the shares of later steps, the lost value of a step would erase them.
CREATE FUNCTION is_partly_added(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT is_decided(c, 'sum') AND EXISTS (
        SELECT FROM merge_conflicts WHERE (staged, col) = (c.staged, c.name) AND net IN (SELECT net FROM merge_resumed))
$$;
