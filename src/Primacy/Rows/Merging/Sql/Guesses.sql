-- Guesses the meaning of a column. A guess proposes a decision or refuses one; it never changes a value.

-- Returns a name as lower-case words with underscores, the last one in the singular.
CREATE FUNCTION singular(name text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT regexp_replace(regexp_replace(
               lower(regexp_replace(regexp_replace(name, '([a-z])([A-Z])', '\1_\2', 'g'), '\W+', '_', 'g')),
               'ies$', 'y'), '(?<=ss|us|x|ch|sh)es$|(?<![su])s$', '')
$$;

CREATE FUNCTION is_named_as_key(name text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT singular(name) ~ '(^|_)(id|pk|fk|uuid)$'
$$;

CREATE FUNCTION is_named_as_sum(name text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT singular(name) ~ 'balance|(?<!ac|dis)count(er)?$|(^|_)(num|sum|total|amount|quantity|qty|stock|hit)(_|$)'
           AND NOT is_named_as_key(name)
$$;

CREATE FUNCTION stem_of(name text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT regexp_replace(singular(name), '_(id|pk|fk|uuid)$', '')
$$;

-- Rates how well a stem names a table: ticket for ticket, then parent_ticket for ticket, then user for auth_user.
CREATE FUNCTION name_score(stem text, singular text) RETURNS int IMMUTABLE LANGUAGE sql AS $$
    SELECT CASE WHEN stem = singular THEN 3
                WHEN right(stem, length(singular) + 1) = '_' || singular THEN 2
                WHEN right(singular, length(stem) + 1) = '_' || stem THEN 1 ELSE 0 END
$$;

-- Returns the column that may name the table which a column refers to, such as owner_type for owner_id.
CREATE FUNCTION kind_of(c merge_columns) RETURNS name LANGUAGE sql AS $$
    SELECT name FROM merge_columns, substring(stem_of(name), '^(.*?)_?(?:type|kind|class|model)$') AS stem
     WHERE staged = c.staged AND name <> c.name
       AND (stem = stem_of(c.name) OR stem IN ('', 'content') AND stem_of(c.name) IN ('object', 'target', 'entity'))
     ORDER BY stem = stem_of(c.name) DESC LIMIT 1
$$;

-- Returns whether each update of a column has set it to the key of a row that the same transaction has inserted.
CREATE FUNCTION is_set_to_new_keys(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT has_rows(updates) AND EXISTS (
               SELECT FROM merge_serials AS s WHERE NOT has_rows(format(
                   '%s EXCEPT SELECT "#transaction", %I FROM %I WHERE "#change" = ''i''', updates, s.col, s.staged)))
      FROM format('SELECT "#transaction", %I FROM %I AS b WHERE "#change" = ''u'' AND %s',
                  c.name, c.staged, sets(c)) AS updates
$$;

-- Returns whether a numeric column is a key or a reference, by its definition, a decision or its name.
CREATE FUNCTION is_reference(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT has_foreign_key(c) OR is_decided(c, 'reference')
        OR EXISTS (SELECT FROM merge_tables JOIN merge_indexes USING (rel)
                    WHERE staged = c.staged AND is_primary AND c.name = ANY (keys))
        OR is_named_as_key(c.name) AND NOT is_decided(c, 'plain')
$$;

CREATE FUNCTION may_be_sum(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT NOT is_reference(c) AND (is_decided(c, 'plain') OR is_named_as_sum(c.name) OR NOT is_set_to_new_keys(c))
$$;

CREATE FUNCTION propose_rule(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN is_number(c.type) AND is_named_as_sum(c.name) AND NOT is_reference(c)
                     AND NOT is_decided(c, 'add') THEN 'add'
                WHEN c.type = ANY ('{timestamp,timestamptz}'::regtype[]) THEN 'greatest' ELSE 'kept' END
$$;
