-- Leaves out the transactions that a person has confirmed as done again, and lets what depends on their rows follow
-- the newer rows, their twins. Nothing is searched here: the decision names the twins that its question has shown.
--
--   same 740 at TIME '{"timeline":"00000002","twins":[["public.orders",{"id":"17"},{"id":"10001"}]]}'

-- "lost" has the values that identify an inserted row, and "again" those of its twin.
CREATE TEMP TABLE merge_named_twins (name text, lost jsonb, again jsonb);
-- The keys of the rows that repeated transactions have inserted. "new" is null for a row without a twin.
CREATE TEMP TABLE merge_twin_keys (root regclass, col name, old text, new text, g int, is_integer bool);
-- The parts of unique keys in which a twin differs, and which references cannot follow, such as a counted number.
CREATE TEMP TABLE merge_other_keys (root regclass, col name, r int, g int);

-- A shorter key can equal another value by chance.
CREATE TEMP VIEW merge_twin_tokens AS
SELECT old, new FROM merge_twin_keys WHERE NOT is_integer AND new IS NOT NULL AND old ~ '^[\w-]{16,}$';

CREATE TEMP VIEW merge_done AS SELECT g FROM merge_held WHERE state = 'done';

-- A further failover may have lost a twin, and given its key to another row. So twins count only on their timeline.
CREATE FUNCTION list_twins(named jsonb) RETURNS SETOF merge_named_twins LANGUAGE sql AS $$
    SELECT one ->> 0, one -> 1, one -> 2 FROM jsonb_array_elements(named -> 'twins') AS one
     WHERE named ->> 'timeline' = current_timeline() AND one::text NOT LIKE '%"#secret"%'
$$;

-- A person's answer takes precedence over a line of Primacy. Kept lines of Primacy may also skip pairs.
CREATE PROCEDURE read_pair_answers() LANGUAGE plpgsql AS $$
DECLARE
    contradicted int8;
BEGIN
    -- An undo log still has a proposal whose skip is cancelled. Its pair waits, even if the twin has changed since.
    UPDATE merge_transaction_lines SET verb = 'wait'
     WHERE (origin, verb) = ('accepted', 'same')
       AND ((SELECT replaces FROM merge_choice) OR id NOT IN (SELECT id FROM merge_comment_lines WHERE id IS NOT NULL));
    ANALYZE merge_transaction_lines, merge_transactions;
    WITH given AS (
        SELECT *, verb = 'wait' OR origin IN ('proposal', 'accepted') AS yields FROM merge_own_transaction_lines
         WHERE verb <> 'skip'),
    own AS (
        SELECT * FROM given WHERE NOT yields OR NOT ids && ARRAY(
            SELECT unnest(ids) FROM given WHERE verb IN ('same', 'distinct') AND NOT yields)),
    waits AS (INSERT INTO merge_waits SELECT DISTINCT ON (ids) ids, twins FROM own WHERE verb = 'wait'),
    named AS (
        INSERT INTO merge_named_twins SELECT DISTINCT t.* FROM own, list_twins(twins::jsonb) AS t WHERE verb = 'same')
    INSERT INTO merge_pair_answers SELECT DISTINCT unnest(ids), verb FROM own WHERE verb <> 'wait';
    ANALYZE merge_pair_answers, merge_named_twins;
    SELECT id INTO contradicted FROM merge_pair_answers GROUP BY id
    HAVING array_agg(verb) @> '{same,distinct}' OR array_agg(verb) @> '{redone,unrelated}';
    IF FOUND THEN
        RAISE '%: transaction % is decided both as the same and as other work', (SELECT file FROM merge_options),
              contradicted USING ERRCODE = 'config_file_error';
    END IF;
END $$;

-- The form in which the values of both servers are compared and named.
CREATE FUNCTION comparable(c merge_columns, value text) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN c.is_opaque THEN untyped(c, value)
                WHEN c.form = 'bytes' THEN format('encode(%s::bytea, ''escape'')', value)
                ELSE format('%s::%s::text', value, format_type(c.type, -1)) END || ' COLLATE "C"'
$$;

-- The columns by which a decision names a row.
CREATE FUNCTION naming_columns(t merge_tables) RETURNS name[] LANGUAGE sql AS $$
    SELECT coalesce((identity_of(t)).keys, ARRAY(SELECT col FROM merge_serials WHERE staged = t.staged))
$$;

CREATE FUNCTION find_twins(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    key merge_columns;
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_twins
        SELECT DISTINCT ON (b."#row") b."#row", n.again FROM %I AS b JOIN merge_named_twins AS n ON n.name = $1 AND %s
         WHERE b."#change" = 'i' AND b."#group" IN (TABLE merge_done) ORDER BY b."#row", length(n.again::text) DESC
        $query$, t.staged, (
            SELECT coalesce(string_agg(format('n.lost ->> %L = %s', name, comparable(c, format('b.%I', name))),
                                       ' AND '), 'false')
              FROM columns_of(t) AS c WHERE name = ANY (naming_columns(t)))) USING t.root::text;
    FOR key IN SELECT (c).* FROM merge_key_columns WHERE (c).staged = t.staged LOOP
        EXECUTE format($query$
            INSERT INTO merge_twin_keys
            SELECT $1, $2, %2$s, w.newer ->> $2, b."#group", $3
              FROM %1$I AS b LEFT JOIN merge_twins AS w ON w.r = b."#row"
             WHERE b."#change" = 'i' AND b."#group" IN (TABLE merge_done)
               AND CASE WHEN w.r IS NULL THEN %2$s IS NOT NULL ELSE w.newer ->> $2 <> %2$s END
            $query$, t.staged, comparable(key, format('b.%I', key.name)))
          USING key.root, key.name,
                (t.staged, key.name) IN (SELECT staged, col FROM merge_serials)
                OR key.form = 'integer' AND ARRAY[key.name] IN (SELECT columns FROM merge_indexes WHERE rel = t.rel);
    END LOOP;
END $$;

-- "quote" is the text around a key within a longer value.
CREATE FUNCTION replace_tokens(value text, tokens jsonb, quote text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    token record;
BEGIN
    FOR token IN SELECT * FROM jsonb_each_text(tokens) LOOP
        value := CASE WHEN value = token.key THEN token.value
                      ELSE replace(value, quote || token.key || quote, quote || token.value || quote) END;
    END LOOP;
    RETURN value;
END $$;

-- A random key such as a UUID is not met by chance, so it follows as a value, an element or a string of JSON. Within
-- other text it may name a file, and is asked about like a number.
CREATE FUNCTION follow_tokens(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT update_keys(format($query$
               UPDATE %1$I AS b SET %2$I = replace_tokens(%3$s, m.tokens, %4$L)::%5$s
                 FROM (SELECT r, jsonb_object_agg(old, new) AS tokens FROM %6$s AS p
                         JOIN merge_twin_tokens ON old = value GROUP BY r) AS m
                WHERE m.r = b."#row" AND b."#change" IN ('i', 'u')
               $query$, c.staged, c.name, as_text(c),
               CASE WHEN is_decided(c, 'reference') OR c.type = 'uuid[]'::regtype THEN '' ELSE '"' END,
               CASE WHEN c.is_opaque THEN 'text' ELSE format_type(c.type, -1) END,
               possible_keys(c, 'true', as_words(c))))
     WHERE has_foreign_key(c) OR is_decided(c, 'reference') OR c.type = 'uuid'::regtype OR NOT is_decided(c, 'plain')
$$;

-- A repeated update that points to its own new row, such as the latest revision, points to the twin here.
CREATE FUNCTION find_twin_updates(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    updates text := (
        SELECT string_agg(format(
                   'SELECT b."#row", %1$L, k.new::text FROM %2$I AS b JOIN merge_keys AS k '
                   'ON (k.root::oid, k.col, k.old) = (%3$L, %4$L, b.%1$I) WHERE b."#change" = ''u'' AND %5$s '
                   'AND b."#group" IN (TABLE merge_done)', c.name, c.staged, o.root::oid, o.col, sets(c)),
                   ' UNION ALL ')
          FROM columns_of(t) AS c, origin_of(c.root, c.name) AS o WHERE form = 'integer' AND o.root IS NOT NULL);
BEGIN
    IF updates IS NOT NULL THEN
        EXECUTE format('INSERT INTO merge_twins SELECT r, jsonb_object_agg(col, new) FROM (%s) AS u (r, col, new) '
                       'GROUP BY r', updates);
    END IF;
END $$;

-- In an export without versions, a group can have further transactions. These are held back, as after a skip.
CREATE PROCEDURE leave_out_repeated() LANGUAGE plpgsql AS $$
BEGIN
    -- What an earlier run has recorded holds until the opposite answer is given.
    INSERT INTO merge_pair_answers
    SELECT id, verb FROM merge_comment_lines
     WHERE id IS NOT NULL AND verb IS NOT NULL AND (SELECT replaces FROM merge_choice) IS NOT TRUE
       AND (id, CASE verb WHEN 'same' THEN 'distinct' ELSE 'unrelated' END) NOT IN (TABLE merge_pair_answers);
    -- A stored skip would count as the choice that a restore needs from a person.
    IF NOT EXISTS (TABLE merge_pair_answers) OR EXISTS (SELECT FROM merge_restore WHERE needs_choice) THEN
        RETURN;
    END IF;
    WITH repeated AS (
        SELECT id FROM merge_confirmed JOIN merge_transactions USING (id) LEFT JOIN merge_held USING (g)
         WHERE state IS DISTINCT FROM 'earlier'),
    skipped AS (INSERT INTO merge_skipped TABLE repeated ON CONFLICT DO NOTHING)
    INSERT INTO merge_held AS h
    SELECT g, format('changed the same rows as transaction %s, which was done again', min(r.id)),
           CASE WHEN count(r.id) = count(*) THEN 'repeated' ELSE 'skipped' END
      FROM merge_transactions LEFT JOIN repeated AS r USING (id) GROUP BY g HAVING count(r.id) > 0
        ON CONFLICT (g) DO UPDATE SET reason = excluded.reason, code = excluded.code WHERE h.code = 'skipped';
    PERFORM find_twins(t) FROM merge_writable;
    ANALYZE merge_twin_keys;
    INSERT INTO merge_keys
    SELECT root, col, old::int8, new::int8, g FROM merge_twin_keys WHERE is_integer AND new IS NOT NULL;
    PERFORM find_twin_updates(t) FROM merge_modified;
    PERFORM follow_tokens(c) FROM merge_columns AS c
      WHERE form IN ('whole', 'text', 'bytes') AND number > 0 AND NOT is_generated
        AND EXISTS (TABLE merge_twin_tokens);
    -- A value that still has such a key holds its transaction back (Mentions.sql).
    INSERT INTO merge_new_keys
    SELECT root, col, old, 'renumbered' FROM merge_twin_keys WHERE new IS NULL OR NOT is_integer;
END $$;

-- Runs when the staged rows have followed the keys of their twins.
CREATE FUNCTION find_other_keys(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_other_keys
        SELECT $1, $2, w.r, b."#group" FROM %I AS b JOIN merge_twins AS w ON w.r = b."#row"
         WHERE b."#change" = 'i' AND w.newer ? $2 AND w.newer ->> $2 IS DISTINCT FROM %s
        $query$, c.staged, comparable(c, format('b.%I', c.name))) USING c.root, c.name;
END $$;

-- A key that has not followed a twin is missing here, or belongs to another row.
CREATE PROCEDURE hold_children_without_twins() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (TABLE merge_done) THEN
        RETURN;
    END IF;
    PERFORM find_other_keys(c) FROM merge_columns AS c JOIN merge_tables AS t USING (staged)
      WHERE c.name IN (SELECT unnest(columns) FROM merge_indexes WHERE rel = t.rel);
    INSERT INTO merge_held
    SELECT child_group, format('refers to a row of transaction %s, which was done again, and cannot follow it to the '
                               'newer row', min(id)), 'parent-missing'
      FROM merge_links AS l JOIN merge_done ON g = parent_group JOIN merge_transactions USING (g)
      LEFT JOIN merge_other_keys AS k ON k.r = l.parent LEFT JOIN merge_foreign_keys AS f ON f.oid = fk
     WHERE l.parent NOT IN (SELECT r FROM merge_twins) OR k.col = ANY (parent_columns)
        OR fk IS NULL AND (k.root, k.col) IN (SELECT parent, parent_col FROM merge_decisions)
     GROUP BY child_group ON CONFLICT DO NOTHING;
    -- That includes the search for mentions of keys with several columns.
    IF EXISTS (TABLE merge_other_keys) THEN
        CALL find_dependents();
    END IF;
END $$;
