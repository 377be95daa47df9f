-- Links rows to the new rows that they refer to, by a foreign key or a decision, and lets them follow new keys.

-- "fk" is null for a decided reference.
CREATE TEMP TABLE merge_links (fk oid, child int, child_group int, parent int, parent_group int);

CREATE TEMP VIEW merge_references AS
SELECT c, d FROM merge_decisions AS d JOIN merge_columns AS c ON (c.root, c.name) = (d.root, d.col)
 WHERE verb = 'reference' AND form IS NOT NULL AND NOT has_foreign_key(c)
   AND (staged, name) NOT IN (SELECT staged, col FROM merge_serials WHERE is_drawn);

CREATE FUNCTION link_foreign_key(f merge_foreign_keys) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    pairs text := changes(f.parent, f.parent_columns, '{i,u}') || ' AS a JOIN '
        || changes(f.child, f.child_columns, '{i,u}') || ' AS b ON ' || matches(f.conpfeqop, f.collations);
BEGIN
    IF pairs IS NULL THEN
        RETURN;
    ELSIF 16384 > ALL (f.conpfeqop) AND NOT EXISTS (
        SELECT FROM merge_columns WHERE is_opaque AND name = ANY (f.parent_columns || f.child_columns)) THEN
        EXECUTE 'INSERT INTO merge_links SELECT $1, b.r, b.g, a.r, a.g FROM ' || pairs USING f.oid;
    ELSE
        INSERT INTO merge_links SELECT f.oid, n[1], n[2], n[3], n[4]
          FROM ask_owner(f.child, 'SELECT ARRAY[b.r, b.g, a.r, a.g] FROM ' || pairs) AS one, CAST(one AS int[]) AS n;
    END IF;
END $$;

CREATE FUNCTION quote_pattern(literal text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT regexp_replace(literal, '[][\\^$.|?*+(){}]', '\\\&', 'g')
$$;

-- Returns a regular expression for the numbers in a text that are keys.
CREATE FUNCTION key_pattern(prefix text) RETURNS text LANGUAGE sql AS $$
    SELECT coalesce('(?<=' || quote_pattern(prefix) || ')', '(?<![0-9A-Za-z])')
           || '-?[0-9]{1,18}(?![0-9A-Za-z])'
$$;

-- Returns a query of the keys in a decided reference, as (r, g, transaction, value).
CREATE FUNCTION referred_keys(c merge_columns, d merge_decisions) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN d.prefix IS NULL THEN possible_keys(c, condition_of(d), as_words(c))
           ELSE format('(SELECT "#row" AS r, "#group" AS g, "#transaction" AS transaction, w.value FROM %I AS b, '
                       'unnest((string_to_array(b.%I::text, %L))[2:]) AS p (part), LATERAL (VALUES (p.part), '
                       '(substring(p.part, ''^-?[0-9]+'')), (substring(p.part, ''^[0-9A-Za-z_-]+''))) AS w (value) '
                       'WHERE %s AND %s)', c.staged, c.name, d.prefix, sets(c), condition_of(d)) END
$$;

-- A mistyped prefix leaves the keys that it was meant for undecided. One that has no use in this merge is harmless.
CREATE PROCEDURE warn_of_unused_prefixes() LANGUAGE plpgsql AS $$
DECLARE
    unused record;
BEGIN
    FOR unused IN
        SELECT (d).place, (d).prefix FROM merge_references WHERE (d).prefix IS NOT NULL GROUP BY 1, 2
        HAVING NOT bool_or(has_rows(referred_keys(c, d))) AND bool_or(((d).root, (d).col) IN (
                   SELECT root, col FROM merge_suspects JOIN merge_slots USING (slot)))
    LOOP
        RAISE WARNING '%: no lost value has the prefix %', unused.place, quote_literal(unused.prefix)
              USING HINT = 'Only single quotes enclose a word. Double quotes are part of it.';
    END LOOP;
END $$;

CREATE FUNCTION link_reference(c merge_columns, d merge_decisions) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    parent merge_columns;
BEGIN
    FOR parent IN SELECT * FROM merge_columns WHERE (root, name) = (d.parent, d.parent_col) LOOP
        EXECUTE format('INSERT INTO merge_links SELECT NULL, k.r, k.g, b."#row", b."#group" FROM %s AS k JOIN %I AS b '
                       'ON b.%I::text = k.value AND %s', referred_keys(c, d), parent.staged, parent.name, sets(parent));
    END LOOP;
    PERFORM hold(format('SELECT k.g FROM %s AS k JOIN merge_new_keys AS n USING (value) WHERE state = ''deleted'' '
                        'AND (root::oid, col) = (%L, %L)', referred_keys(c, d), d.parent::oid, d.parent_col),
                 format('refers to a deleted row of %s, whose key belongs to another row here', d.parent),
                 'parent-deleted', c.root);
END $$;

-- Without enforcement, a child can outlive its parent, and would then refer to this server's row with that key.
CREATE PROCEDURE hold_references_to_deleted() LANGUAGE sql AS $$
    SELECT hold_as_owner(child, 'SELECT g FROM ' || changes(child, ARRAY[own], '{i,u}')
                                || format(' AS b WHERE b."#1"::text IN (SELECT unnest(%L::text[]))', keys),
                         format('refers to a deleted row of %s, whose key belongs to another row here', parent),
                         'parent-deleted')
      FROM merge_foreign_keys, unnest(child_columns, parent_columns) AS pair (own, far), LATERAL (
           SELECT array_agg(value) FROM merge_new_keys
            WHERE (root, col, state) = (root_of(parent), far, 'deleted')) AS deleted (keys)
     WHERE NOT is_enforced AND keys IS NOT NULL
$$;

-- Returns a condition for the values that may be the key of a row that is not merged.
CREATE FUNCTION may_be_missing(i merge_incomplete, columns name[], value text) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN i.key_column IS NULL OR columns <> ARRAY[i.key_column] THEN 'true'
           ELSE format('CASE WHEN concat(%1$s) ~ ''^-?[0-9]{1,19}$'' THEN concat(%1$s)::numeric BETWEEN %2$s AND %3$s '
                       'ELSE true END', value, i.low, i.high) END
$$;

-- The loser may have given a key of a table that is not merged to another row than this server.
CREATE PROCEDURE hold_references_to_incomplete() LANGUAGE sql AS $$
    SELECT hold_as_owner(child, 'SELECT g FROM ' || changes(child, child_columns, '{i,u}') || ' AS b WHERE num_nulls('
                                || list('b."#%2$s"', child_columns) || ') = 0 AND '
                                || may_be_missing(i, parent_columns, 'b."#1"'),
                         format('refers to %s, which %s', parent, why), 'parent-not-merged')
      FROM merge_foreign_keys JOIN merge_incomplete AS i ON root = root_of(parent);
    SELECT hold(format('SELECT g FROM %s AS k WHERE %s', referred_keys(c, d),
                       may_be_missing(i, ARRAY[(d).parent_col], 'value')),
                format('refers to %s, which %s', root, why), 'parent-not-merged', (c).root)
      FROM merge_references JOIN merge_incomplete AS i ON root = (d).parent;
    SELECT hold(format('SELECT g FROM %s AS k WHERE %s', possible_keys(c, undecided, rest),
                       may_be_missing(i, ARRAY[key_column], 'value')),
                format('%s.%I may refer to %s, which %s', (c).root, (c).name, i.root, why),
                'parent-not-merged', (c).root)
      FROM merge_undecided, merge_incomplete AS i JOIN catalog_tables AS t ON t.rel = i.root
     WHERE name_score(stem_of((c).name), singular(t.name)) > 0;
$$;

-- Returns the renumbered key that a column stands for: itself, or what it refers to, directly or not.
CREATE FUNCTION origin_of(INOUT root regclass, INOUT col name) LANGUAGE sql AS $$
    WITH RECURSIVE chain (root, col) AS (
        SELECT $1, $2
        UNION
        SELECT next.* FROM chain AS c, LATERAL (
            SELECT root_of(parent), parent_columns[array_position(child_columns, c.col)] FROM merge_foreign_keys
             WHERE root_of(child) = c.root AND c.col = ANY (child_columns)
            UNION ALL
            SELECT parent, parent_col FROM merge_decisions AS d
             WHERE (d.root, d.col, verb) = (c.root, c.col, 'reference') AND kind IS NULL) AS next)
    SELECT * FROM chain WHERE (root, col) IN (SELECT root, col FROM merge_keys) LIMIT 1
$$;

CREATE FUNCTION replace_keys(value text, pattern text, root oid, col name) RETURNS text STRICT LANGUAGE sql AS $$
    SELECT string_agg(part || coalesce(
               (SELECT new::text FROM merge_keys AS k WHERE (k.root, k.col, old) = ($3, $4, number::int8)), number, ''),
               '' ORDER BY i)
      FROM unnest(regexp_split_to_array(value, pattern), ARRAY(SELECT (regexp_matches(value, pattern, 'g'))[1]))
           WITH ORDINALITY AS p (part, number, i)
$$;

CREATE FUNCTION follow_reference(c merge_columns, d merge_decisions) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    key record;
    replaced text;
BEGIN
    SELECT root::oid, col INTO key FROM origin_of(d.parent, d.parent_col);
    IF key.root IS NULL THEN
        RETURN;
    ELSIF is_number(c.type) THEN
        PERFORM update_keys(format(
            'UPDATE %1$I AS b SET %2$I = k.new FROM merge_keys AS k WHERE (k.root::oid, k.col, k.old) = '
            '(%3$L, %4$L, b.%2$I) AND %5$s AND %6$s', c.staged, c.name, key.root, key.col, sets(c), condition_of(d)));
    ELSE
        CREATE INDEX IF NOT EXISTS merge_keys_old ON merge_keys (old);
        replaced := format('replace_keys(b.%I::text, %L, %L, %L)', c.name, key_pattern(d.prefix), key.root, key.col);
        PERFORM update_keys(format(
            'UPDATE %1$I AS b SET %2$I = %3$s::%4$s WHERE %5$s AND %6$s AND b.%2$I::text <> %3$s', c.staged, c.name,
            replaced, CASE WHEN c.is_opaque THEN 'text' ELSE format_type(c.type, -1) END, sets(c), condition_of(d)));
    END IF;
END $$;

-- Copies new keys along foreign keys. The referring columns may be keys themselves.
CREATE PROCEDURE follow_foreign_keys() LANGUAGE plpgsql AS $$
DECLARE
    f record;
    parents regclass[];
    next regclass[] := ARRAY(SELECT unnest(ancestors) FROM merge_tables WHERE EXISTS (SELECT FROM merge_renumbered));
BEGIN
    WHILE next <> '{}' LOOP
        parents := next;
        next := '{}';
        ANALYZE merge_renumbered;
        FOR f IN SELECT k.oid, t.staged, t.ancestors, c.name, p.staged AS parent, p.name AS parent_col
                   FROM merge_foreign_keys AS k JOIN merge_tables AS t ON child = ANY (t.ancestors)
                   JOIN merge_tables AS u ON parent = ANY (u.ancestors)
                  CROSS JOIN unnest(child_columns, parent_columns) AS pair (own, far)
                   JOIN merge_columns AS c ON (c.staged, c.name) = (t.staged, own)
                   JOIN merge_columns AS p ON (p.staged, p.name) = (u.staged, far)
                  WHERE parent = ANY (parents) AND is_number(c.type) AND is_number(p.type) LOOP
            IF update_keys(format(
                'UPDATE %1$I AS b SET %2$I = a.%4$I FROM merge_links AS l JOIN %3$I AS a ON a."#row" = l.parent '
                'WHERE l.fk = %5$L AND l.child = b."#row" AND l.parent IN (TABLE merge_renumbered) '
                'AND a."#change" IN (''i'', ''u'') AND b."#change" IN (''i'', ''u'') AND b.%2$I <> a.%4$I',
                f.staged, f.name, f.parent, f.parent_col, f.oid)) THEN
                next := next || f.ancestors;
            END IF;
        END LOOP;
    END LOOP;
END $$;
