-- Lists the rows that the lost rows refer to, directly or through others, as a payment does to its order's customer.
-- Only the dry run for a report loads this, after Listing.sql.

-- "versions" are the values that a row has had, not masked yet. The first is the one to show. They are null if the row
-- cannot be read.
CREATE TEMP TABLE merge_parent_rows (
    root regclass, col name, key text, depth int, versions json[], id int GENERATED ALWAYS AS IDENTITY,
    UNIQUE (root, col, key));
-- The references of these rows to further ones.
CREATE TEMP TABLE merge_parent_links (child int, col name, key text, parent regclass, parent_col name, is_guess bool);

CALL list_parents();
CREATE TEMP TABLE merge_pointing_columns AS
SELECT rel, col FROM merge_named_columns WHERE key_pattern IS NULL AND kind IS NULL;

-- The columns by which the rows of tables refer to others: by a foreign key, by a decision, or only by their name.
-- A decision may hold only for the rows in which the column "kind" has one value. A foreign key of several columns
-- counts if one of them identifies the parent alone.
CREATE FUNCTION list_references(rels regclass[])
RETURNS TABLE (col name, parent regclass, parent_col name, kind name, kind_value text, is_guess bool)
LANGUAGE sql AS $$
    SELECT c.attname, root_of(confrelid), p.attname, NULL::name, NULL, false
      FROM pg_constraint, unnest(conkey, confkey) AS k (own, other), pg_attribute AS c, pg_attribute AS p
     WHERE conrelid = ANY (rels::oid[]) AND contype = 'f' AND conparentid = 0
       AND (c.attrelid, c.attnum, p.attrelid, p.attnum) = (conrelid, own, confrelid, other)
       AND (cardinality(conkey) = 1 OR EXISTS (
                SELECT FROM pg_index WHERE (indrelid, indnkeyatts, indkey[0]) = (confrelid, 1, other)
                                       AND indisunique AND indpred IS NULL))
    UNION
    SELECT col, parent, parent_col, kind, kind_value, false FROM merge_decisions
     WHERE verb = 'reference' AND root = ANY (rels) AND prefix IS NULL
    UNION
    SELECT c.col, p.parent, p.parent_col, NULL, NULL, true FROM merge_pointing_columns AS c, LATERAL (
           SELECT * FROM named_parents(rel, c.col, ARRAY[short_stem(c.col)])
            ORDER BY score DESC, length(parent::text), parent LIMIT 1) AS p
     WHERE rel = ANY (rels)
$$;

CREATE FUNCTION list_lost_values(t merge_tables, col name) RETURNS SETOF text LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format('SELECT DISTINCT %1$I FROM %2$I WHERE %1$I IS NOT NULL', col, original_of(t));
END $$;

-- The values by which the lost rows refer to others.
CREATE TEMP TABLE merge_lost_references AS
WITH used AS MATERIALIZED (
    SELECT t, f.* FROM merge_tables AS t, list_references(t.ancestors) AS f
     WHERE t.rel IS NOT NULL AND f.col = ANY (t.columns))
SELECT (t).staged, (t).name, col, parent, parent_col, kind, kind_value, is_guess, key
  FROM used, list_lost_values(t, col) AS key;

-- Reads the versions of some rows. If the loss has inserted a row, this server may have given its key to another one,
-- which is left out. So is the key itself, because only the column that refers to it shows whether it is a secret.
CREATE FUNCTION read_parent_rows(parent regclass, parent_col name, keys text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    shown name[] := ARRAY(
        SELECT attname FROM pg_attribute, base_type(atttypid, -1) AS b
         WHERE attrelid = parent AND attnum > 0 AND NOT attisdropped AND attname <> parent_col
           AND hint_of(attname, atttypid) <> 'secret' AND NOT is_timestamp(b.type)
           AND b.type <> ALL ('{bool,bytea,tsvector}'::regtype[]) ORDER BY attnum);
    form record;
    lost text;
BEGIN
    SELECT wide, pattern INTO form FROM pg_attribute, base_type(atttypid, -1) AS b, key_form(b.type)
     WHERE (attrelid, attname) = (parent, parent_col);
    IF NOT FOUND THEN
        RETURN;
    END IF;
    SELECT string_agg(format($query$
               UNION ALL
               SELECT "#key", json_object($4, ARRAY[%1$s]::text[]), CASE WHEN "#change" = 'i' THEN 1 ELSE 3 END
                 FROM %2$I AS a JOIN (SELECT DISTINCT "#row", %3$I FROM %2$I WHERE %3$I IN (SELECT unnest($3))
                                     ) AS k ("#row", "#key") USING ("#row")
               $query$, (SELECT string_agg(CASE WHEN col = ANY (p.columns) THEN format('left(a.%I, 1000)', col)
                                                ELSE 'NULL' END, ', ' ORDER BY i)
                           FROM unnest(shown) WITH ORDINALITY AS c (col, i)), original_of(p), parent_col), '')
      INTO lost FROM merge_tables AS p WHERE parent = ANY (ancestors) AND parent_col = ANY (columns);
    EXECUTE format($query$
        WITH versions (key, content, rank) AS (
            SELECT answer::json ->> 0, answer::json -> 1, 2 FROM consult($1, $5) AS answer %s),
        ranked AS (SELECT *, min(rank) OVER (PARTITION BY key) AS best FROM versions)
        UPDATE merge_parent_rows AS p SET versions = known.versions
          FROM (SELECT key, array_agg(json_strip_nulls(content) ORDER BY rank) AS versions FROM ranked
                 WHERE (best, rank) <> (1, 2) GROUP BY key) AS known
         WHERE (p.root, p.col, p.key) = ($1, $2, known.key)
        $query$, lost)
      USING parent, parent_col, keys, shown::text[], format($query$
        SELECT json_build_array(%1$I::text, json_object(%2$L::text[], ARRAY[%3$s]::text[])) FROM %4$s
         WHERE %1$I = ANY (%5$L::%6$s[])
        $query$, parent_col, shown, list('nullif(left(concat(%I), 1000), '''')', shown), whole(parent),
        -- Without a foreign key, a value need not fit the type of the key.
        ARRAY(SELECT key FROM unnest(keys) AS key WHERE key ~ form.pattern), form.wide);
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation THEN
    RAISE WARNING 'the report lacks the rows of % that lost rows refer to: %', parent, SQLERRM;
END $$;

-- A reference within a table leads to another customer or comment, and is followed only from a lost row.
CREATE PROCEDURE find_parent_rows() LANGUAGE plpgsql AS $$
DECLARE
    depth_max CONSTANT int := 8;
BEGIN
    INSERT INTO merge_parent_rows SELECT DISTINCT parent, parent_col, key, 1 FROM merge_lost_references;
    FOR level IN 1..depth_max LOOP
        ANALYZE merge_parent_rows (root, col, key, depth);
        PERFORM read_parent_rows(root, col, array_agg(key)) FROM merge_parent_rows WHERE depth = level
          GROUP BY root, col;
        EXIT WHEN NOT FOUND;
        WITH further AS MATERIALIZED (
            SELECT root, f.* FROM (SELECT DISTINCT root FROM merge_parent_rows WHERE depth = level) AS tables,
                   list_references(ARRAY[root]) AS f WHERE parent <> root),
        links AS (
            INSERT INTO merge_parent_links
            SELECT DISTINCT id, f.col, value, parent, parent_col, is_guess
              FROM merge_parent_rows AS p JOIN further AS f USING (root), unnest(versions) AS version,
                   LATERAL (SELECT CASE f.col WHEN p.col THEN p.key ELSE version ->> f.col END) AS v (value)
             WHERE depth = level AND value IS NOT NULL
               AND (kind IS NULL OR coalesce(version ->> kind, '') = kind_value) RETURNING *)
        INSERT INTO merge_parent_rows SELECT DISTINCT parent, parent_col, key, level + 1 FROM links
            ON CONFLICT DO NOTHING;
    END LOOP;
END $$;

CALL find_parent_rows();

CREATE FUNCTION mask_parent(root regclass, version json) RETURNS json LANGUAGE sql AS $$
    SELECT coalesce(json_object_agg(key, left(mask(value, masking_hint(root::text, key, '')), 500) ORDER BY i), '{}')
      FROM json_each_text(version) WITH ORDINALITY AS c (key, value, i)
$$;
