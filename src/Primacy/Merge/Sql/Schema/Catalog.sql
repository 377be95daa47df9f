-- Reads the definitions of this server. Nothing here opens a table.

CREATE FUNCTION names(rel oid, numbers int2[]) RETURNS name[] LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(SELECT attname FROM unnest(numbers) WITH ORDINALITY AS n (number, i)
                   JOIN pg_attribute ON attrelid = rel AND attnum = number ORDER BY i);
END $$;

CREATE FUNCTION root_of(rel oid) RETURNS regclass STABLE LANGUAGE sql AS $$
    SELECT coalesce(pg_partition_root(rel), rel::regclass)
$$;

CREATE FUNCTION base_type(INOUT type oid, INOUT typmod int) LANGUAGE plpgsql AS $$
BEGIN
    WHILE EXISTS (SELECT FROM pg_type WHERE oid = type AND typtype = 'd') LOOP
        SELECT typbasetype, typtypmod INTO type, typmod FROM pg_type WHERE oid = type;
    END LOOP;
END $$;

CREATE FUNCTION is_number(type oid) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT type = ANY ('{int2,int4,int8,numeric,float4,float8}'::regtype[])
$$;

CREATE FUNCTION columns_of(t merge_tables) RETURNS SETOF merge_columns ROWS 10 LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT * FROM merge_columns WHERE staged = t.staged ORDER BY number, name;
END $$;

CREATE FUNCTION partition_keys(ancestors regclass[]) RETURNS name[] LANGUAGE sql AS $$
    SELECT ARRAY(SELECT unnest(names(partrelid, partattrs::int2[])) FROM pg_partitioned_table
                  WHERE partrelid = ANY (ancestors))
$$;

-- Returns the columns of simple types with which an index begins. The first "place" has the most distinct values.
CREATE FUNCTION indexed_columns(rel regclass) RETURNS TABLE (name name, type regtype, place int8) LANGUAGE sql AS $$
    SELECT a.attname, b.type,
           row_number() OVER (ORDER BY n_distinct < 0 DESC NULLS LAST, abs(n_distinct) DESC, a.attnum)
      FROM pg_attribute AS a JOIN pg_class AS c ON c.oid = attrelid JOIN pg_namespace AS n ON n.oid = relnamespace
      LEFT JOIN pg_stats AS s ON (schemaname, tablename, s.attname, inherited) = (nspname, relname, a.attname, false),
           base_type(atttypid, -1) AS b
     WHERE attrelid = rel
       AND b.type = ANY ('{int2,int4,int8,numeric,uuid,text,varchar,date,timestamp,timestamptz}'::regtype[])
       AND a.attnum IN (SELECT indkey[0] FROM pg_index WHERE indrelid = rel AND indisvalid AND indpred IS NULL)
$$;

CREATE TEMP VIEW catalog_tables AS
SELECT c.oid::regclass AS rel, nspname AS schema, relname AS name, relispartition AS is_partition,
       relkind = 'p' AS is_partitioned
  FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = relnamespace
 WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384 AND nspname <> 'primacy_merge';

-- Unique indexes and exclusion constraints. "columns" includes those of expressions and conditions.
CREATE TEMP VIEW catalog_indexes AS
SELECT indrelid AS rel, indexrelid::regclass AS name, indisprimary AS is_primary, indisunique AS is_unique,
       indisunique AND indisexclusion AS has_period,
       coalesce(pg_get_expr(indpred, indrelid), 'true') AS condition, k.expressions, k.collations,
       coalesce((SELECT conexclop FROM pg_constraint WHERE conindid = indexrelid AND conexclop IS NOT NULL),
                k.operators) AS operators,
       coalesce(to_jsonb(i) ->> 'indnullsnotdistinct' = 'true', false) AS has_equal_nulls,
       names(indrelid, k.numbers) AS keys,
       names(indrelid, k.numbers || ARRAY(
           SELECT refobjsubid::int2 FROM pg_depend
            WHERE classid = 'pg_class'::regclass AND objid = indexrelid AND refobjid = indrelid)) AS columns
  FROM pg_index AS i, LATERAL (
       SELECT array_agg(pg_get_indexdef(indexrelid, n + 1, false) ORDER BY n) AS expressions,
              array_agg(indcollation[n] ORDER BY n) AS collations, array_agg(indkey[n] ORDER BY n) AS numbers,
              array_agg(amopopr ORDER BY n) AS operators
         FROM generate_series(0, indnkeyatts - 1) AS n
         JOIN pg_opclass AS c ON c.oid = indclass[n]
         LEFT JOIN pg_amop ON (amopfamily, amoplefttype, amoprighttype, amopstrategy)
                              = (opcfamily, opcintype, opcintype, 3)) AS k
 WHERE (indisunique OR indisexclusion) AND indisready AND indrelid = ANY (ARRAY(SELECT rel::oid FROM merge_tables));

-- NOT ENFORCED exists from PostgreSQL 18 on.
CREATE FUNCTION is_enforced(k pg_constraint) RETURNS bool LANGUAGE sql AS $$
    SELECT to_jsonb(k) ->> 'conenforced' IS DISTINCT FROM 'false'
$$;

-- The merge follows all foreign keys, but checks only the enforced ones. A period is the last column of its key.
CREATE TEMP VIEW catalog_foreign_keys AS
SELECT oid, conname AS name, conrelid::regclass AS child, names(conrelid, conkey) AS child_columns,
       confrelid::regclass AS parent, names(confrelid, confkey) AS parent_columns, conppeqop,
       conpfeqop, ARRAY(SELECT attcollation FROM unnest(confkey) WITH ORDINALITY AS n (number, i)
                          JOIN pg_attribute ON attrelid = confrelid AND attnum = number ORDER BY i) AS collations,
       is_enforced(k), coalesce(to_jsonb(k) ->> 'conperiod' = 'true', false) AS has_period,
       confmatchtype = 'f' AS is_full_match
  FROM pg_constraint AS k
 WHERE contype = 'f' AND conparentid = 0
   AND ARRAY[conrelid, confrelid]::regclass[] && ARRAY(SELECT unnest(ancestors) FROM merge_tables);

CREATE TEMP TABLE merge_indexes (LIKE catalog_indexes);
CREATE TEMP TABLE merge_foreign_keys (LIKE catalog_foreign_keys);
CREATE INDEX ON merge_foreign_keys (child);

-- Keys with a sequence, and the rest of their columns. They are not "drawn" if the loser's clients have chosen them.
CREATE TEMP TABLE merge_serials (
    staged text, root regclass, col name, seq regclass, rest name[], is_drawn bool DEFAULT true);

CREATE FUNCTION has_foreign_key(c merge_columns) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM merge_tables JOIN merge_foreign_keys ON child = ANY (ancestors)
                    WHERE staged = c.staged AND c.name = ANY (child_columns));
END $$;

CREATE PROCEDURE read_catalog() LANGUAGE sql AS $$
    ANALYZE merge_tables, merge_columns;
    INSERT INTO merge_indexes TABLE catalog_indexes;
    INSERT INTO merge_foreign_keys TABLE catalog_foreign_keys;
    ANALYZE merge_indexes, merge_foreign_keys;
    UPDATE merge_incomplete SET root = root_of(to_regclass(name));
    UPDATE merge_sequences SET seq = (SELECT seqrelid FROM pg_sequence WHERE seqrelid = to_regclass(name));
    ANALYZE merge_sequences;
    CALL find_serials();
$$;
