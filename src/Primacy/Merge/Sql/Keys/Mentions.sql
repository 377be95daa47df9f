-- Finds the values that may refer to a new row of the loser, in columns without a foreign key or a decision. Only the
-- value counts here: names would miss too many references.

-- The keys that the loser has created. A key is "renumbered", "deleted" again by the loser, or just "new" in a group.
CREATE TEMP TABLE merge_new_keys (
    root regclass, col name, value text, state text, g int, transaction int8, scope int);
-- Evidence.sql explains "slot" and its parts.
CREATE TEMP TABLE merge_mentions (
    staged text, root regclass, col name, r int, g int, transaction int8, value text, kind name, kind_value text,
    prefix text, slot text);
CREATE TEMP TABLE merge_compound_matches (
    LIKE merge_mentions, parent regclass, parent_col name, parent_group int, parent_transaction int8);
-- The matches that are only chance (Coincidences.sql).
CREATE TEMP TABLE merge_unrelated (slot text, r int, value text, parent regclass, parent_col name);

CREATE TEMP VIEW merge_matches AS
SELECT m.*, k.root AS parent, k.col AS parent_col, k.g AS parent_group, k.transaction AS parent_transaction, state
  FROM merge_mentions AS m JOIN merge_scopes USING (root),
       LATERAL (SELECT * FROM merge_new_keys AS k WHERE k.scope = ANY (reach) AND k.value = m.value OFFSET 0) AS k
 WHERE (m.root, m.col) <> (k.root, k.col) AND NOT EXISTS (
           SELECT FROM merge_unrelated AS u
            WHERE (u.slot, u.r, u.value, u.parent, u.parent_col) = (m.slot, m.r, m.value, k.root, k.col))
UNION ALL
SELECT *, CASE WHEN (parent_group, parent, parent_col) IN (SELECT g, root, col FROM merge_other_keys)
               THEN 'renumbered' ELSE 'new' END FROM merge_compound_matches;

CREATE FUNCTION as_text(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE c.form WHEN 'bytes' THEN 'encode(b.%I, ''escape'')'
                              WHEN 'number' THEN 'trim_scale(b.%I::numeric)::text' ELSE 'b.%I::text' END, c.name)
$$;

-- Like as_text, but without escaped bytes, whose digits are not numbers of the value.
CREATE FUNCTION as_words(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE c.form WHEN 'bytes' THEN 'regexp_replace(%s, ''\\(\\|[0-7]{3})'', '' '', ''g'')' ELSE '%s' END,
                  as_text(c))
$$;

-- Like as_words, but without the keys after a decided prefix. The rest of the value stays undecided.
CREATE FUNCTION undecided_words(c merge_columns) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    key CONSTANT text := '(?:[0-9A-Fa-f]{8}(?:-[0-9A-Fa-f]+){4}|-?[0-9A-Za-z]+)';
    result text := as_words(c);
    d merge_decisions;
BEGIN
    FOR d IN SELECT * FROM merge_decisions WHERE (root, col) = (c.root, c.name) AND prefix <> '' LOOP
        -- The decision of order= as plain says nothing about work_order=.
        result := format('regexp_replace(%s, CASE WHEN %s THEN %L ELSE ''^$'' END, '' '', ''g'')',
                         result, condition_of(d),
                         concat(CASE WHEN d.verb = 'plain' AND d.prefix ~ '^\w' THEN '(?<![A-Za-z_])' END,
                                quote_pattern(d.prefix), key));
    END LOOP;
    RETURN result;
END $$;

-- The columns that may be references. For the staged rows (as "b"), "undecided" is the condition that no decision is
-- about the whole value, "rest" its undecided text, and "needs_prefix" the condition that its other parts are plain.
CREATE TEMP VIEW merge_undecided AS
SELECT c, coalesce('(' || decided || ') IS NOT TRUE', 'true') AS undecided, undecided_words(c) AS rest,
       coalesce(needs_prefix, 'false') AS needs_prefix FROM merge_columns AS c, LATERAL (
       SELECT string_agg(condition_of(d), ' OR ') FILTER (WHERE prefix IS NULL) AS decided,
              string_agg(condition_of(d), ' OR ') FILTER (WHERE prefix = '') AS needs_prefix,
              bool_or(kind IS NULL AND prefix IS NULL) AS is_complete
         FROM merge_decisions AS d
        WHERE (d.root, d.col) = (c.root, c.name) AND verb IN ('reference', 'plain', 'add', 'sum')) AS d
 WHERE form IS NOT NULL AND number > 0 AND NOT is_generated AND is_complete IS NOT TRUE AND NOT has_foreign_key(c)
   AND (staged, name) NOT IN (SELECT staged, col FROM merge_serials WHERE is_drawn);

-- Removes dates, times and escaped line breaks.
CREATE FUNCTION without_times(value text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT regexp_replace(value, '\m\d{4}-\d\d-\d\d([T ]\d\d:\d\d[0-9:.+-]*|\M)|\\[nrt]', E'\n', 'g')
$$;

-- Splits a text, an array or JSON into numbers and words, into names such as UUIDs and addresses, and into quoted
-- strings.
CREATE FUNCTION parts_of(value text) RETURNS SETOF text STABLE LANGUAGE sql AS $$
    SELECT DISTINCT part FROM without_times(value) AS rest,
           unnest(regexp_split_to_array(rest, '[^0-9A-Za-z]+') || regexp_split_to_array(rest, '[^0-9A-Za-z-]+')
                  || regexp_split_to_array(rest, '[][{}(),:;=/"''\s]+') || string_to_array(rest, '"')) AS part
     WHERE part <> '' AND part <> value
$$;

-- Returns the numbers of a value, each with the word and the signs before it. The prefix is empty at the beginning, in
-- a list of numbers, and in a mail address, whose words are names. It is null if no word says what the number is.
CREATE FUNCTION numbers_in(value text) RETURNS TABLE (prefix text, number text) STABLE LANGUAGE sql AS $$
    SELECT '', value WHERE value !~ '[^0-9]' AND length(value) BETWEEN 1 AND 18
    UNION ALL
    SELECT CASE WHEN i = 1 AND starts_with(value, m[2]) OR has_no_prefixes THEN '' ELSE m[1] END, m[2]
      FROM (SELECT value ~ '^[][{}, 0-9]*$|^[\w.-]+@[\w.-]+$' OFFSET 0) AS v (has_no_prefixes),
           regexp_matches(without_times(value) COLLATE "C",
                          '("?[A-Za-z][A-Za-z_.]*[ -/:-@[-`{-~]{1,4})?(?<![0-9A-Za-z])([0-9]+)(?![0-9A-Za-z])', 'g')
           WITH ORDINALITY AS n (m, i)
     WHERE value ~ '[^0-9]' AND length(m[2]) <= 18
$$;

CREATE FUNCTION slot_of(root oid, col name, kind_value text, prefix text) RETURNS text STABLE LANGUAGE sql AS $$
    SELECT format('%s %I %s %s', root, col, md5(kind_value), md5(prefix))
$$;

CREATE FUNCTION may_hold_key(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE c.form WHEN 'number' THEN 'b.%1$I = trunc(b.%1$I) AND abs(b.%1$I) < 1e38'
                              ELSE 'b.%I IS NOT NULL' END, c.name)
$$;

-- Returns a query of everything in the loser's values of a column that could be a key, as (r, g, transaction, value).
-- "words" is the expression whose parts count.
CREATE FUNCTION possible_keys(c merge_columns, condition text, words text) RETURNS text LANGUAGE sql AS $$
    SELECT '(' || string_agg(format('SELECT "#row" AS r, "#group" AS g, "#transaction" AS transaction, %s AS value '
                                    'FROM %I AS b WHERE %s AND %s AND %s', value, c.staged, sets(c), condition, filter),
                             ' UNION ALL ') || ')'
      FROM (SELECT as_text(c), may_hold_key(c)
            UNION ALL
            SELECT format('parts_of(%s)', words), as_text(c) || ' COLLATE "C" ~ ''[^0-9A-Za-z]'''
             WHERE c.form IN ('text', 'bytes')) AS v (value, filter)
$$;

-- Returns a query of the undecided values of a column that meet a condition, in the form of merge_mentions.
CREATE FUNCTION mentions_in(u merge_undecided, wanted text) RETURNS text LANGUAGE sql AS $$
    SELECT format($query$
        WITH k AS MATERIALIZED (SELECT * FROM %6$s AS k WHERE %7$s)
        SELECT %1$L, %2$L::oid, %3$L, k.*, %4$L, %5$s, p.prefix, slot_of(%2$L, %3$L, %5$s, p.prefix)
          FROM k JOIN %1$I AS b ON b."#row" = k.r AND b."#change" IN ('i', 'u') %8$s
         WHERE EXISTS (TABLE k) AND (p.prefix <> '' OR NOT (%9$s))
        $query$, (u.c).staged, (u.c).root::oid, (u.c).name, kind_of(u.c), value_of_kind(u.c),
        possible_keys(u.c, u.undecided, u.rest), wanted,
        CASE WHEN (u.c).form IN ('text', 'bytes') THEN format($join$
            LEFT JOIN (SELECT DISTINCT b."#row" AS r, n.* FROM %I AS b,
                              LATERAL (SELECT * FROM numbers_in(%s) UNION ALL SELECT '', %s) AS n
                        WHERE b."#row" IN (SELECT r FROM k) AND b."#change" IN ('i', 'u')) AS p
                   ON (p.r, p.number) = (k.r, k.value)
            $join$, (u.c).staged, u.rest, as_text(u.c)) ELSE ', (SELECT ''''::text) AS p (prefix)' END,
        u.needs_prefix)
$$;

CREATE PROCEDURE find_mentions() LANGUAGE plpgsql AS $$
DECLARE
    key record;
    u merge_undecided;
    longest int;
BEGIN
    FOR key IN SELECT (c).*, as_text(c) AS value, sets(c) FROM merge_key_columns LOOP
        EXECUTE format('INSERT INTO merge_new_keys SELECT $1, $2, %1$s, ''new'', "#group", "#transaction" '
                       'FROM %2$I AS b WHERE %3$s AND '
                       || CASE key.form WHEN 'integer' THEN 'b.%4$I IS NOT NULL'
                                        ELSE 'octet_length(%1$s) BETWEEN 1 AND 1000' END,
                       key.value, key.staged, key.sets, key.name) USING key.root, key.name;
    END LOOP;
    UPDATE merge_new_keys AS k SET scope = s.scope FROM merge_scopes AS s WHERE s.root = k.root;
    CREATE INDEX ON merge_new_keys (scope, value);
    ANALYZE merge_new_keys;
    longest := max(octet_length(value)) FROM merge_new_keys;
    FOR u IN SELECT * FROM merge_undecided WHERE longest > 0 LOOP
        EXECUTE 'INSERT INTO merge_mentions ' || mentions_in(u, format(
            'octet_length(value) <= %s AND value IN (SELECT value FROM merge_new_keys '
            'WHERE scope = ANY (%L) AND (root::oid, col) <> (%L, %L))',
            longest, (SELECT reach FROM merge_scopes WHERE root = (u.c).root), (u.c).root::oid, (u.c).name));
    END LOOP;
    ANALYZE merge_mentions;
END $$;

-- "replacer" is the group of the last step that has replaced the value, or removed its row.
CREATE TEMP VIEW merge_dated_matches AS
SELECT m.g, parent_group, state, coalesce(removal.g, CASE WHEN last.step[1] > m.r THEN last.step[2] END) AS replacer
  FROM merge_matches AS m LEFT JOIN merge_steps AS s ON s.r = m.r
  LEFT JOIN merge_steps AS removal ON removal.net = s.net AND removal.change IN ('d', 'm')
  LEFT JOIN (SELECT net, col, max(ARRAY[r, g]) AS step FROM merge_cells WHERE kind <> 'sum' GROUP BY 1, 2) AS last
         ON (last.net, last.col) = (s.net, m.col);

-- The matches with a replacer. They are not written as long as that is applied.
CREATE TEMP TABLE merge_passing_mentions (LIKE merge_dated_matches);

CREATE PROCEDURE list_passing_mentions() LANGUAGE sql AS $$
    INSERT INTO merge_passing_mentions
    SELECT * FROM merge_dated_matches WHERE replacer IS NOT NULL EXCEPT TABLE merge_passing_mentions
$$;

-- doubt_references replaces this reason and the next by an exact one.
CREATE PROCEDURE hold_mentions_of_changed_keys() LANGUAGE sql AS $$
    INSERT INTO merge_held SELECT DISTINCT g, 'may refer to a row whose key has changed', 'dependent'
      FROM merge_dated_matches WHERE state <> 'new' AND replacer IS NULL ON CONFLICT DO NOTHING
$$;

-- Returns whether it has held back a further group.
CREATE FUNCTION hold_lasting_mentions() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO merge_held SELECT g, 'may refer to a row that is held back, or whose key has changed', 'dependent'
      FROM merge_passing_mentions
     WHERE replacer IN (SELECT g FROM merge_held)
       AND (state <> 'new' OR parent_group IN (SELECT g FROM merge_held AS h WHERE h.state = 'held'))
        ON CONFLICT DO NOTHING;
    RETURN FOUND;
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

-- Unique keys of several columns, such as the number of an issue within its project. "c" is each part that is not a
-- reference. Keys with a column that identifies the row by itself are found through that.
CREATE TEMP VIEW merge_compound_keys AS
SELECT c, i.keys, p.parts, p.is_set FROM merge_tables AS t JOIN merge_indexes AS i USING (rel)
  JOIN merge_columns AS c ON c.staged = t.staged AND c.name = ANY (i.keys), LATERAL (
       SELECT string_agg(as_text(p), ', ') AS parts, string_agg(sets(p), ' OR ') AS is_set, count(*)
         FROM merge_columns AS p WHERE p.staged = t.staged AND p.name = ANY (i.keys) AND p.form IS NOT NULL) AS p
 WHERE is_unique AND p.count > 1 AND c.form IS NOT NULL AND NOT has_foreign_key(c) AND NOT is_decided(c, 'reference')
   AND NOT EXISTS (SELECT FROM merge_key_columns AS k WHERE (k.c).staged = t.staged AND (k.c).name = ANY (i.keys));

CREATE TEMP TABLE merge_new_compounds (
    root regclass, col name, keys name[], value text, parts text[], g int, transaction int8);
-- The values in the loser's rows that equal a part of such a key. Only undecided ones have a slot.
CREATE TEMP TABLE merge_parts (LIKE merge_mentions);

CREATE PROCEDURE collect_parts() LANGUAGE plpgsql AS $$
DECLARE
    wanted CONSTANT text := 'SELECT unnest(parts) FROM merge_new_compounds';
    query text;
BEGIN
    ANALYZE merge_new_compounds;
    FOR query IN
        SELECT mentions_in(u, format('value IN (%s)', wanted)) FROM merge_undecided AS u
        UNION ALL
        SELECT format('SELECT %1$L, NULL, NULL, "#row", "#group", "#transaction", %2$s FROM %1$I AS b '
                      'WHERE "#change" IN (''i'', ''u'') AND %2$s IN (%3$s)', staged, as_text(c), wanted)
          FROM merge_columns AS c
         WHERE form IS NOT NULL AND (staged, name) NOT IN (SELECT staged, col FROM merge_serials)
    LOOP
        EXECUTE 'INSERT INTO merge_parts ' || query;
    END LOOP;
    ANALYZE merge_parts;
END $$;

-- A row may refer to such a key if it has all of its parts. The search begins with the rarest one.
CREATE PROCEDURE find_mentions_of_compound_keys() LANGUAGE plpgsql AS $$
DECLARE
    key merge_compound_keys;
BEGIN
    FOR key IN TABLE merge_compound_keys LOOP
        EXECUTE format('INSERT INTO merge_new_compounds SELECT $1, $2, $3, %s, ARRAY[%s], "#group", "#transaction" '
                       'FROM %I AS b WHERE %s', as_text(key.c), key.parts, (key.c).staged, key.is_set)
          USING (key.c).root, (key.c).name, key.keys;
    END LOOP;
    IF NOT EXISTS (SELECT FROM merge_new_compounds) THEN
        RETURN;
    END IF;
    CALL collect_parts();
    WITH frequencies AS (SELECT value AS part, count(*) FROM merge_parts GROUP BY 1),
    wanted AS (
        SELECT DISTINCT ON (k.ctid) k.*, part FROM merge_new_compounds AS k, unnest(parts) AS u (part)
          JOIN frequencies USING (part) ORDER BY k.ctid, count),
    contents AS (SELECT staged, r, array_agg(DISTINCT value) AS parts FROM merge_parts GROUP BY 1, 2),
    pairs AS MATERIALIZED (
        SELECT k.*, staged, r FROM wanted AS k JOIN (SELECT *, unnest(parts) AS part FROM contents) AS b USING (part)
         WHERE b.parts @> k.parts)
    INSERT INTO merge_compound_matches
    SELECT m.*, k.root, k.col, k.g, k.transaction
      FROM pairs AS k JOIN merge_parts AS m USING (staged, r, value)
     -- Most rows have a 0 somewhere. It tells nothing beside another part, such as the title beside a namespace.
     WHERE (value <> '0' OR (k.root, k.keys, k.parts) NOT IN (
                SELECT root, keys, parts FROM merge_new_compounds WHERE value <> '0'))
       AND slot IS NOT NULL AND m.g <> k.g AND (m.root <> k.root OR m.col <> ALL (k.keys))
       AND NOT EXISTS (SELECT FROM merge_group_spans AS own, merge_group_spans AS parent
                        WHERE own.g = m.g AND parent.g = k.g AND own.last < parent.first AND value ~ '^[0-9]+$');
    INSERT INTO merge_mentions
    SELECT staged, root, col, r, g, transaction, value, kind, kind_value, prefix, slot FROM merge_compound_matches
    EXCEPT TABLE merge_mentions;
END $$;
