-- Finds the values that may refer to a new row of the loser, in columns without a foreign key or a decision. Only the
-- value counts here: names would miss too many references.

-- The keys that the loser has created. A key is "renumbered", "deleted" again by the loser, or just "new" in a group.
CREATE TEMP TABLE merge_new_keys (root regclass, col name, value text, state text, g int, transaction int8);
CREATE TEMP TABLE merge_mentions (staged text, root regclass, col name, r int, g int, transaction int8, value text);

CREATE TEMP VIEW merge_matches AS
SELECT m.*, k.root AS parent, k.col AS parent_col, k.g AS parent_group, k.transaction AS parent_transaction, state
  FROM merge_mentions AS m JOIN merge_new_keys AS k USING (value) WHERE (m.root, m.col) <> (k.root, k.col);

-- The columns that may be references, with a condition for the staged rows (as "b") that no decision is about.
CREATE TEMP VIEW merge_undecided AS
SELECT c, coalesce('(' || decided || ') IS NOT TRUE', 'true') AS undecided FROM merge_columns AS c, LATERAL (
       SELECT string_agg(condition_of(d), ' OR ') AS decided, bool_or(kind IS NULL) AS is_complete
         FROM merge_decisions AS d
        WHERE (d.root, d.col) = (c.root, c.name) AND verb IN ('reference', 'plain', 'add')) AS d
 WHERE form IS NOT NULL AND number > 0 AND NOT is_generated AND is_complete IS NOT TRUE AND NOT has_foreign_key(c)
   AND (staged, name) NOT IN (SELECT staged, col FROM merge_serials);

-- Splits a text, an array or JSON into numbers and words, into names such as UUIDs and addresses, and into quoted
-- strings. Dates, times and escaped line breaks are left out.
CREATE FUNCTION parts_of(value text) RETURNS SETOF text STABLE LANGUAGE sql AS $$
    SELECT DISTINCT part
      FROM regexp_replace(value, '\m\d{4}-\d\d-\d\d([T ]\d\d:\d\d[0-9:.+-]*|\M)|\\[nrt]', ' ', 'g') AS rest,
           unnest(regexp_split_to_array(rest, '[^0-9A-Za-z]+') || regexp_split_to_array(rest, '[^0-9A-Za-z-]+')
                  || regexp_split_to_array(rest, '[][{}(),:;=/"''\s]+') || string_to_array(rest, '"')) AS part
     WHERE part <> '' AND part <> value
$$;

CREATE FUNCTION as_text(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE c.form WHEN 'bytes' THEN 'encode(b.%I, ''escape'')'
                              WHEN 'number' THEN 'trim_scale(b.%I::numeric)::text' ELSE 'b.%I::text' END, c.name)
$$;

-- Returns a query of everything in the loser's values of a column that could be a key, as (r, g, transaction, value).
CREATE FUNCTION possible_keys(c merge_columns, condition text) RETURNS text LANGUAGE sql AS $$
    SELECT '(' || string_agg(format('SELECT "#row" AS r, "#group" AS g, "#transaction" AS transaction, %s AS value '
                                    'FROM %I AS b WHERE %s AND %s AND %s', value, c.staged, sets(c), condition, filter),
                             ' UNION ALL ') || ')'
      FROM (SELECT as_text(c), format(CASE c.form WHEN 'number' THEN 'b.%1$I = trunc(b.%1$I) AND abs(b.%1$I) < 1e38'
                                                  ELSE 'b.%I IS NOT NULL' END, c.name)
            UNION ALL
            SELECT format('parts_of(%s)', as_text(c)), as_text(c) || ' COLLATE "C" ~ ''[^0-9A-Za-z]'''
             WHERE c.form IN ('text', 'bytes')) AS v (value, filter)
$$;

-- The export lacks a row that the loser has inserted and deleted again, but a log may still have its key. That shows as
-- a gap in the loser's numbers, and matters if this server has written a row with the number since.
CREATE FUNCTION find_deleted_keys(root regclass, col name, seq regclass) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    inserted text := changes(root, ARRAY[col], '{i}');
    last int8 := (SELECT value FROM merge_sequences AS s WHERE s.seq = $3);
    span record;
BEGIN
    EXECUTE format('SELECT least(min("#1"), $1) AS low, greatest(max("#1"), $1) AS high, count(*) FROM %s AS n',
                   inserted) INTO span USING last;
    IF span.count > 0 AND span.high::numeric - span.low >= span.count THEN
        INSERT INTO merge_new_keys SELECT root, col, value, 'deleted' FROM ask_owner(root, format(
            'SELECT %1$I FROM %2$s WHERE %1$I BETWEEN %3$s AND %4$s AND age(xmin) <= age(%5$L::xid) '
            'EXCEPT SELECT "#1" FROM %6$s AS n', col, whole(root), span.low, span.high,
            (SELECT first_transaction FROM merge_source),
            changes(root, ARRAY[col], '{i,o,d,m}', false))) AS value;
    END IF;
END $$;

CREATE PROCEDURE find_mentions() LANGUAGE plpgsql AS $$
DECLARE
    u merge_undecided;
BEGIN
    TRUNCATE merge_mentions;
    ANALYZE merge_new_keys;
    FOR u IN SELECT * FROM merge_undecided WHERE EXISTS (SELECT FROM merge_new_keys) LOOP
        EXECUTE format('INSERT INTO merge_mentions SELECT $1, $2, $3, * FROM %s AS k '
                       'WHERE value IN (SELECT value FROM merge_new_keys)', possible_keys(u.c, u.undecided))
          USING (u.c).staged, (u.c).root, (u.c).name;
    END LOOP;
    ANALYZE merge_mentions;
END $$;

CREATE PROCEDURE hold_mentions_of_changed_keys() LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO merge_new_keys SELECT root, col, old::text, 'renumbered' FROM merge_keys;
    CALL find_mentions();
    INSERT INTO merge_held SELECT DISTINCT g, dependent_reason() FROM merge_matches ON CONFLICT DO NOTHING;
END $$;

-- The columns that identify a row by themselves, and that are not references.
CREATE TEMP VIEW merge_key_columns AS
SELECT c FROM merge_columns AS c JOIN merge_tables AS t USING (staged)
 WHERE (staged, c.name) IN (SELECT staged, col FROM merge_serials)
    OR form IS NOT NULL AND EXISTS (
           SELECT FROM merge_indexes AS i WHERE i.rel = t.rel AND is_unique AND c.name = ANY (i.columns)
              AND (c.name = 'id' OR ARRAY[c.name] IN (i.keys, i.columns)
                   OR ARRAY[c.name] = ARRAY(SELECT unnest(i.keys) EXCEPT SELECT unnest(partition_keys(ancestors)))))
       AND NOT has_foreign_key(c) AND NOT is_decided(c, 'reference');

-- Extends the search to all keys of the loser. A merge that holds nothing back does not need that.
CREATE PROCEDURE find_mentions_of_new_keys() LANGUAGE plpgsql AS $$
DECLARE
    key record;
BEGIN
    FOR key IN SELECT (c).staged, (c).root, (c).name, as_text(c) AS value, sets(c) FROM merge_key_columns LOOP
        EXECUTE format('INSERT INTO merge_new_keys SELECT $1, $2, coalesce(k.old::text, %1$s), ''new'', "#group", '
                       '"#transaction" FROM %2$I AS b LEFT JOIN merge_keys AS k ON (k.root, k.col, k.new::text) = '
                       '($1, $2, %1$s) WHERE %3$s AND octet_length(%1$s) BETWEEN 1 AND 1000',
                       key.value, key.staged, key.sets) USING key.root, key.name;
    END LOOP;
    CALL find_mentions();
END $$;
