-- Guesses the meaning of a column. A guess alone never changes a value: a person must confirm it.

-- The keys that a name can point to.
CREATE TEMP TABLE merge_parents (root regclass, col name, schema name, singular text, key_stem text);

-- Returns a name as lower-case words with underscores, the last one in the singular. The plural does not tell "company"
-- from "movie", so the singular of "movie" is "movy", too.
CREATE FUNCTION singular(name text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT regexp_replace(regexp_replace(regexp_replace(
               lower(regexp_replace(regexp_replace(name, '([a-z])([A-Z])', '\1_\2', 'g'), '\W+', '_', 'g')),
               'people$', 'person'), 'ies?(?![a-z])', 'y'),
               '(?<=ss|[^ao]us|x|ch|sh)es$|(?<![su])s$|(?<=child)ren$', '')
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

-- The same, with the lowest rating for a role of a user, and for an abbreviation.
CREATE FUNCTION word_score(word text, singular text) RETURNS int IMMUTABLE LANGUAGE sql AS $$
    SELECT greatest(name_score(word, singular),
                    CASE WHEN singular = 'user' OR right(singular, 5) = '_user'
                         THEN (word ~ '(^|_)(u|author|creator|poster|owner|assignee|assigned_to|by)$')::int END,
                    (length(word) > 2 AND starts_with(singular, word) AND strpos(singular, '_') = 0)::int)
$$;

-- Like is_named_as_key and stem_of, but also for names without an underscore, such as userid.
CREATE FUNCTION may_be_key(name text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT singular(name) ~ 'id$|(^|_)(pk|fk)$|^(id|fk)_'
$$;

CREATE FUNCTION short_stem(name text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT regexp_replace(singular(name), '_?(uu)?id$|(^|_)(pk|fk)$|^(id|fk)_', '')
$$;

-- Returns whether a stem may stand for a row of any table.
CREATE FUNCTION is_generic(stem text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT stem ~ ('(^|_)(|object|target|entity|item|record|row|res|resource|ref|reference|subject|source|instance'
                   '|owner|parent|key|value|old|new|arg|argument|param|data|payload)$')
$$;

-- The columns whose lost values name tables, such as the column "collection" of a history.
CREATE TEMP TABLE merge_naming_columns (root regclass, col name);

-- More than half of the distinct values must name a table. Only the first rows are read.
CREATE PROCEDURE find_table_names() LANGUAGE plpgsql AS $$
DECLARE
    tables text[] := ARRAY(SELECT DISTINCT singular(name) FROM catalog_tables WHERE NOT is_partition);
    c merge_columns;
BEGIN
    FOR c IN SELECT m.* FROM merge_columns AS m JOIN pg_type ON oid = type
              WHERE typcategory IN ('S', 'E') AND number > 0 LOOP
        EXECUTE format($query$
            INSERT INTO merge_naming_columns
            SELECT $1, $2 FROM (SELECT DISTINCT value FROM (
                SELECT left(%I::text, 130) FROM %I WHERE %1$I IS NOT NULL LIMIT 100) AS first (value)) AS v
            HAVING 2 * count(*) FILTER (WHERE singular(substring(value, '[^.]*$')) IN (SELECT unnest($3))) > count(*)
            $query$, c.name, c.staged) USING c.root, c.name, tables;
    END LOOP;
END $$;

-- Returns the column that may name the table which a column refers to, such as owner_type for owner_id.
CREATE FUNCTION kind_of(c merge_columns) RETURNS name LANGUAGE plpgsql AS $$
BEGIN
    RETURN coalesce((SELECT min(kind) FROM merge_decisions WHERE (root, col) = (c.root, c.name)), (
        SELECT name FROM merge_columns, short_stem(c.name) AS own,
                         substring(stem_of(name), '^(.*?)_?(?:type|kind|class|model|table)(?:_name)?$') AS stem
         WHERE staged = c.staged AND name <> c.name AND name ~* 'type|kind|class|model|table' AND own <> ''
           AND (stem = own OR stem IN ('', 'content') AND is_generic(own) AND own !~ 'parent$')
         ORDER BY stem = own DESC, name LIMIT 1), (
        SELECT min(col) FROM merge_naming_columns, short_stem(c.name) AS own
         WHERE root = c.root AND col <> c.name AND own <> '' AND own !~ 'parent$'
           AND (is_generic(own) OR may_be_key(c.name)
                AND NOT EXISTS (SELECT FROM catalog_tables WHERE name_score(own, singular(name)) > 0))));
END $$;

-- Returns an expression for the kind of a row (as "b").
CREATE FUNCTION value_of_kind(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT coalesce('coalesce(b.' || quote_ident(kind_of(c)) || '::text, '''')', 'NULL::text')
$$;

CREATE PROCEDURE list_parents() LANGUAGE sql AS $$
    INSERT INTO merge_parents
    SELECT rel, attname, schema, singular(name),
           CASE WHEN (rel, attname) IN (SELECT root, col FROM merge_serials) AND NOT is_generic(short_stem(attname))
                THEN short_stem(attname) END
      FROM catalog_tables JOIN pg_index ON indrelid = rel
      JOIN pg_attribute ON (attrelid, attnum) = (indrelid, indkey[0])
     WHERE indisprimary AND NOT is_partition AND NOT EXISTS (SELECT FROM merge_parents)
       AND (indnkeyatts = 1 OR is_partitioned
            AND names(rel, (indkey::int2[])[1:indnkeyatts - 1]) <@ partition_keys(ARRAY[rel]))
$$;

-- Returns the tables that these words may name, as word_score rates them. Of tables with the same name, only the one
-- beside the child counts.
CREATE FUNCTION named_parents(child regclass, col name, words text[])
RETURNS TABLE (parent regclass, parent_col name, score int) LANGUAGE sql AS $$
    SELECT root, col, score FROM (
        SELECT p.root, p.col, max(score) AS score, rank() OVER (
                   PARTITION BY p.singular ORDER BY p.schema <> (SELECT schema FROM catalog_tables WHERE rel = child))
          FROM merge_parents AS p, unnest(words) AS word, greatest(
                   word_score(word, p.singular), name_score(word, key_stem) - 1,
                   CASE WHEN p.root = child AND word ~ '(^|_)(parent|root)$' THEN 2 END) AS score
         WHERE score > 0 AND (p.root, p.col) <> (child, $2) GROUP BY p.root, p.col, p.singular, p.schema) AS named
     WHERE rank = 1
$$;

-- Returns whether each update of a column has set it to the key of a row that the same transaction has inserted.
CREATE FUNCTION is_set_to_new_keys(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT has_rows(updates) AND EXISTS (
               SELECT FROM (SELECT * FROM merge_serials JOIN merge_scopes USING (root)
                             WHERE scope IN (SELECT unnest(reach) FROM merge_scopes WHERE root = c.root) OFFSET 0) AS s
                WHERE NOT has_rows(format(
                   '%s EXCEPT SELECT "#transaction", %I FROM %I WHERE "#change" = ''i''', updates, s.col, s.staged)))
      FROM format('SELECT "#transaction", %I FROM %I AS b WHERE "#change" = ''u'' AND %s',
                  c.name, c.staged, sets(c)) AS updates
$$;

-- Returns whether a column is a key or a reference, by its definition or a decision.
CREATE FUNCTION is_reference(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT has_foreign_key(c) OR is_decided(c, 'reference')
        OR EXISTS (SELECT FROM merge_tables JOIN merge_indexes USING (rel)
                    WHERE staged = c.staged AND is_primary AND c.name = ANY (keys))
$$;

-- Returns whether a person may decide to add up a column.
CREATE FUNCTION may_be_sum(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT NOT is_reference(c) AND (is_decided(c, 'plain') OR c.hint = 'sum'
                                    OR NOT is_named_as_key(c.name) AND NOT is_set_to_new_keys(c))
$$;

-- Checks whether both runs of a migration explain all conflicts of a column. Their changes must not be added.
CREATE FUNCTION is_set_by_migration(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    WITH with_other_work AS (
        SELECT g FROM merge_transactions
         WHERE id NOT IN (SELECT id FROM merge_migration_parts EXCEPT SELECT find_seeding_parts()))
    SELECT bool_and(loser IS NOT DISTINCT FROM kept AND g NOT IN (TABLE with_other_work)) IS TRUE
      FROM merge_conflicts, merge_options
     WHERE definitions_applied AND (staged, col) = (c.staged, c.name) AND rule IS NULL
$$;
