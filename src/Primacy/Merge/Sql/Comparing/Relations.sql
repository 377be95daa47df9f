-- Lists the ways in which a row refers to another, as far as the lost work has changed one of the two tables. They only
-- make work wait (Touches.sql), so a name is enough here. No value follows a key because of them.
--
--   a foreign key                  orders.user_id REFERENCES users
--   the answer "reference"         reference notes.about orders.id
--   a name that points to a table  notes.order_id, or "order_id" within JSON
--   a name beside a type           files.record_id, in the rows whose record_type is Order

-- Only a foreign key has "operators". The others may have patterns: one for the column "kind", and one that finds keys
-- within a longer value. "is_likely" means that a missing parent has probably been deleted.
CREATE TEMP TABLE merge_relations (
    child regclass, child_columns name[], parent regclass, parent_columns name[], operators oid[], collations oid[],
    is_enforced bool, is_likely bool, kind name, kind_pattern text, key_pattern text, id int);

-- Returns the type as which keys are compared with a column without a foreign key, and the form of such keys.
CREATE FUNCTION key_form(type oid) RETURNS TABLE (wide text, pattern text) STABLE LANGUAGE sql AS $$
    SELECT 'int8', '^-?[0-9]{1,18}$' WHERE is_number(type) UNION ALL
    SELECT 'uuid', '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' WHERE type = 'uuid'::regtype UNION ALL
    SELECT 'text', '.' FROM pg_type WHERE oid = type AND typcategory = 'S'
$$;

-- Returns the distinct results of an expression for the staged rows (as "b") of a table.
CREATE FUNCTION list_distinct(root regclass, expression text) RETURNS SETOF text LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE (SELECT string_agg(format('SELECT DISTINCT %s FROM %I AS b', expression, staged), ' UNION ')
                            FROM merge_tables AS t WHERE t.root = $1);
END $$;

-- The columns without a foreign key whose name may be that of a key, and the same for the fields of lost JSON.
CREATE TEMP VIEW merge_named_columns AS
WITH columns AS MATERIALIZED (
    SELECT rel, schema, attname AS col, attname::text AS name, NULL AS key_pattern, (
               SELECT min(k.attname) FROM pg_attribute AS k
                WHERE k.attrelid = rel AND k.attname ~* '(type|kind|class)$' AND a.attname ~* '._?id$'
                  AND regexp_replace(k.attname, '_?(type|kind|class)$', '', 'i')
                      = regexp_replace(a.attname, '_?id$', '', 'i')) AS kind
      FROM catalog_tables JOIN pg_attribute AS a ON attrelid = rel
     WHERE NOT is_partition AND attnum > 0
       AND (attname ~* '.(id|pk|fk)$|^(id|fk)_' OR lower(attname) IN (SELECT singular FROM merge_parents))
       AND EXISTS (SELECT FROM base_type(atttypid, -1) AS b, key_form(b.type))
       AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = rel AND contype = 'f' AND attnum = ANY (conkey))
    UNION ALL
    SELECT root, schema, c.name, field, format('"%s"\s*:\s*"?([\w-]+)', field), NULL
      FROM (SELECT DISTINCT root, name FROM merge_columns WHERE type = ANY ('{json,jsonb}'::regtype[])) AS c
      JOIN catalog_tables ON rel = root,
           list_distinct(root, format('(regexp_matches(b.%I::text, %L, ''g''))[1]', c.name,
                                      '"(\w{1,60}(?:_id|Id))"\s*:')) AS field)
SELECT * FROM columns AS c
 WHERE NOT EXISTS (SELECT FROM merge_decisions AS d
                    WHERE (root, d.col) = (rel, c.col) AND verb IN ('plain', 'reference', 'add', 'sum')
                      AND d.kind IS NULL AND (prefix IS NULL OR strpos(prefix, '"' || name || '"') > 0));

-- A name points to the tables that it fits best, and to those of other schemas only if its own has none. It also
-- counts beside a type, since product_type need not name a table.
CREATE PROCEDURE find_named_relations() LANGUAGE sql AS $$
    WITH columns AS MATERIALIZED (SELECT *, short_stem(name) AS stem FROM merge_named_columns),
    scores AS MATERIALIZED (
        SELECT stem, singular, score FROM (SELECT DISTINCT stem FROM columns) AS c,
               (SELECT DISTINCT singular FROM merge_parents) AS p, word_score(stem, singular) AS score WHERE score > 0),
    near AS MATERIALIZED (
        SELECT rel, c.col, kind, key_pattern, root, p.col AS key, score
          FROM columns AS c JOIN scores USING (stem) JOIN merge_parents AS p USING (singular, schema)
        UNION ALL
        SELECT rel, c.col, kind, key_pattern, root, p.col, 2 FROM columns AS c JOIN merge_parents AS p ON root = rel
         WHERE stem ~ '(^|_)(parent|root)$'),
    far AS (
        SELECT rel, c.col, kind, key_pattern, root, p.col AS key, score
          FROM (SELECT * FROM columns WHERE (rel, col) NOT IN (SELECT rel, col FROM near)) AS c
          JOIN scores USING (stem) JOIN merge_parents AS p USING (singular)),
    ranked AS (
        SELECT *, rank() OVER best, count(*) OVER best FROM (TABLE near UNION ALL TABLE far) AS named
        WINDOW best AS (PARTITION BY rel, col, key_pattern ORDER BY score DESC)),
    typed AS MATERIALIZED (
        SELECT *, CASE WHEN rel IN (SELECT root FROM merge_tables)
                       THEN ARRAY(SELECT list_distinct(rel, format('b.%I::text', kind))) END AS lost_kinds
          FROM columns WHERE kind IS NOT NULL)
    INSERT INTO merge_relations (child, child_columns, parent, parent_columns, is_likely, kind, kind_pattern,
                                 key_pattern)
    SELECT rel, ARRAY[col], root, ARRAY[key], score > 1 AND count = 1 AND kind IS NULL, NULL, NULL, key_pattern
      FROM ranked WHERE rank = 1 AND (rel, col) <> (root, key)
    UNION ALL
    SELECT rel, ARRAY[c.col], root, ARRAY[p.col], true, kind, pattern, NULL
      FROM typed AS c JOIN merge_parents AS p USING (schema),
           format('(?i)(^|\W)%ss?$', replace(singular, '_', '[\W_]*')) AS pattern
     WHERE root IN (SELECT (t).root FROM merge_modified)
        OR EXISTS (SELECT FROM unnest(lost_kinds) AS lost WHERE lost ~ pattern)
$$;

-- This precedes the gates, which need to know each table that is read.
CREATE PROCEDURE find_relations() LANGUAGE sql AS $$
    CALL list_parents();
    CALL find_named_relations();
    INSERT INTO merge_relations (child, child_columns, parent, parent_columns, is_likely, kind, kind_pattern,
                                 key_pattern)
    SELECT root, ARRAY[col], parent, ARRAY[parent_col], true, kind, '^' || quote_pattern(kind_value) || '$',
           CASE WHEN prefix IS NOT NULL OR NOT EXISTS (SELECT FROM key_form(type))
                THEN concat(quote_pattern(prefix), '"?([\w-]+)') END
      FROM merge_decisions WHERE verb = 'reference'
    UNION ALL
    -- A text may also be a list of numbers.
    SELECT root, ARRAY[col], parent, ARRAY[parent_col], true, kind, '^' || quote_pattern(kind_value) || '$',
           '(?<!\w)([0-9]+)(?!\w)'
      FROM merge_decisions JOIN pg_attribute ON (attrelid, attname) = (parent, parent_col), key_form(type)
     WHERE verb = 'reference' AND prefix IS NULL AND wide = 'text' AND is_number(atttypid);
    INSERT INTO merge_relations
    SELECT child, child_columns, parent, parent_columns, conpfeqop, collations, is_enforced, NOT is_enforced
      FROM merge_foreign_keys;
    DELETE FROM merge_relations
     WHERE root_of(parent) IN (SELECT root FROM merge_decisions WHERE verb = 'ignore' AND col IS NULL)
        OR child NOT IN (SELECT unnest(ancestors) FROM merge_tables WHERE rel IS NOT NULL)
           AND parent NOT IN (SELECT unnest((t).ancestors) FROM merge_modified);
    UPDATE merge_relations AS x SET id = n.row_number
      FROM (SELECT ctid, row_number() OVER () FROM merge_relations) AS n WHERE n.ctid = x.ctid;
    INSERT INTO merge_searched
    SELECT DISTINCT rel FROM merge_relations, unnest(ARRAY[child, parent]) AS rel WHERE operators IS NULL;
$$;

-- Returns an expression for the values of a row (as "a"), in the form of as_object if the merge has staged its table.
CREATE FUNCTION values_of(rel regclass) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN coalesce((SELECT as_object(t, 'a') FROM merge_tables AS t WHERE $1 = ANY (ancestors) LIMIT 1),
                    (SELECT format('jsonb_object(%L::text[], ARRAY[%s])', array_agg(attname),
                                   string_agg(format('nullif(left(concat(a.%I), 200), '''')', attname), ', '))
                       FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped));
END $$;

-- Returns a parent, or a child, with each of some keys that this server has written since the fork. A key is an array
-- of texts, and "n" its place. A likely parent that is missing is returned without content.
CREATE FUNCTION look_up(x merge_relations, finds_parents bool, keys jsonb)
RETURNS TABLE (n int, is_written bool, content jsonb) LANGUAGE plpgsql AS $$
DECLARE
    rel regclass := CASE WHEN finds_parents THEN x.parent ELSE x.child END;
    columns name[] := CASE WHEN finds_parents THEN x.parent_columns ELSE x.child_columns END;
    -- The operators of a foreign key take the parent (as "a") first, and the type of each side.
    aliases text[] := CASE WHEN finds_parents THEN '{b,a}' ELSE '{a,b}' END;
    types text[] := ARRAY(
        SELECT format_type((base_type(atttypid, -1)).type, -1)
          FROM unnest(CASE WHEN finds_parents THEN x.child_columns ELSE x.parent_columns END)
               WITH ORDINALITY AS c (name, i)
          JOIN pg_attribute ON attrelid = CASE WHEN finds_parents THEN x.child ELSE x.parent END AND attname = name
         ORDER BY i);
    valid text := '';
    is_wanted text := is_written_by_others();
BEGIN
    IF x.operators IS NULL THEN
        SELECT ARRAY[wide], pattern INTO types, valid FROM pg_attribute, base_type(atttypid, -1) AS b, key_form(b.type)
         WHERE (attrelid, attname) = (rel, columns[1]);
    END IF;
    IF finds_parents THEN
        is_wanted := format('%s OR "#transaction" IS NULL AND %L', is_newer_than_fork(), x.is_likely);
    ELSIF x.kind IS NOT NULL THEN
        is_wanted := format('%s AND concat(b.%I) ~ %L', is_wanted, x.kind, x.kind_pattern);
    END IF;
    RETURN QUERY
    SELECT (field ->> 0)::int, (field ->> 1)::bool, nullif(field -> 2, 'null') FROM ask_owner(rel, format($query$
        SELECT jsonb_build_array("#n", (%1$s) IS NOT FALSE, CASE WHEN "#transaction" IS NOT NULL THEN %2$s END) FROM (
            SELECT DISTINCT ON ("#n") "#n", %4$s.*
              FROM (SELECT n AS "#n", %5$s FROM jsonb_array_elements(%6$L) WITH ORDINALITY AS e (key, n)
                     WHERE key ->> 0 ~ %7$L OFFSET 0) AS %3$s
              LEFT JOIN (SELECT xmin::text::int8 AS "#transaction", *, %8$s FROM %9$s) AS %4$s ON %10$s
             WHERE %11$s ORDER BY "#n", "#transaction") AS a
        $query$, is_written_by_others(), values_of(rel), aliases[1], aliases[2],
        list('(key ->> %2$s - 1)::%1$s AS "#%2$s"', types), keys, valid, list('%I AS "#%s"', columns), whole(rel),
        coalesce(matches(x.operators, x.collations), 'a."#1" = b."#1"'), is_wanted)) AS answer,
           CAST(answer AS jsonb) AS field
     WHERE types IS NOT NULL;
END $$;
