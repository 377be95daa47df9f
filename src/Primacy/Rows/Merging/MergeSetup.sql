--
-- Run it with psql as a superuser. It is one transaction, and writers of its tables wait while it is applied.
--
--   -v dry_run=1              print the result, and change nothing
--   -v add=TABLE.COLUMN,...   merge these numbers by adding the difference
--   -v skip=ID,...            hold back these transactions
--   -v skip_changed=1         hold back transactions whose rows were changed since the export, instead of stopping
--   -v definitions_applied=1  carry transactions that changed definitions, after you have repeated those changes
--   -v trust_functions=1      let constraints and indexes call functions of other roles, with your rights
--
-- Transactions that changed the same row form a group, which is carried or held back as a whole. The schema
-- primacy_merge records what was carried, so that neither this script nor a later export carries it again.
\set ON_ERROR_STOP on
\set QUIET on
\encoding UTF8
\if :{?dry_run} \else \set dry_run 0 \endif
\if :{?add} \else \set add '' \endif
\if :{?skip} \else \set skip '' \endif
\if :{?skip_changed} \else \set skip_changed 0 \endif
\if :{?definitions_applied} \else \set definitions_applied 0 \endif
\if :{?trust_functions} \else \set trust_functions 0 \endif
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL search_path = pg_catalog, pg_temp;
-- The rows already have the effects of triggers, rules and cascades. Foreign keys are checked below.
SET LOCAL session_replication_role = replica;
SET LOCAL standard_conforming_strings = on;
SET LOCAL datestyle = 'ISO, YMD';
SET LOCAL intervalstyle = 'postgres';
SET LOCAL timezone = 'UTC';
SET LOCAL extra_float_digits = 1;
SET LOCAL xmloption = content;
SET LOCAL array_nulls = on;
SET LOCAL row_security = off;
SET LOCAL statement_timeout = 0;
SET LOCAL client_min_messages = warning;
SET LOCAL default_statistics_target = 10;
SET LOCAL work_mem = '64MB';
SET LOCAL jit = off;
DISCARD TEMP;

CREATE TEMP TABLE merge_options AS
SELECT :'dry_run'::bool AS dry_run, :'skip_changed'::bool AS skip_changed,
       :'definitions_applied'::bool AS definitions_applied, string_to_array(:'add', ',') AS added,
       string_to_array(:'skip', ',')::int8[] AS skipped, :'trust_functions'::bool AS trust_functions,
       ARRAY(SELECT oid FROM pg_proc WHERE NOT pg_has_role(proowner, current_user, 'USAGE')
                AND pronamespace <> 'pg_catalog'::regnamespace) AS untrusted;
CREATE TEMP TABLE merge_transactions (g int, id int8, committed timestamptz, changes_definitions bool);
-- The other side's last values; null for a sequence that was never used.
CREATE TEMP TABLE merge_sequences (name text, value int8, seq regclass);
-- Groups that are not carried. Those that an earlier run has carried have no reason.
CREATE TEMP TABLE merge_held (g int PRIMARY KEY, reason text);
-- Tables of which the other side has written rows that are not in this script.
CREATE TEMP TABLE merge_incomplete (name text);
CREATE TEMP TABLE merge_tables (
    staged text, name text, rel regclass, root regclass, ancestors regclass[], columns name[], matched name[],
    assigned name[], added name[] DEFAULT '{}',
    inserted int8, updated int8, deleted int8, merged int8, renumbered int8);
-- The row of this server that an update or delete applies to.
CREATE TEMP TABLE merge_places (r int, g int, rel oid, place tid);
-- Rows that refer to a key which the other side has created.
CREATE TEMP TABLE merge_links (fk oid, child int, child_group int, parent int, parent_group int);
CREATE TEMP TABLE merge_keys (root regclass, col name, old int8, new int8, g int);
CREATE TEMP TABLE merge_renumbered (r int PRIMARY KEY);

CREATE FUNCTION pg_temp.names(rel oid, numbers int2[]) RETURNS name[] LANGUAGE sql AS $$
    SELECT ARRAY(SELECT attname FROM unnest(numbers) WITH ORDINALITY AS n (number, i)
                   JOIN pg_attribute ON attrelid = rel AND attnum = number ORDER BY i)
$$;

-- Formats each item, with its number as the second argument.
CREATE FUNCTION pg_temp.list(pattern text, items text[], separator text = ', ') RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(format(pattern, item, i), separator ORDER BY i) FROM unnest(items) WITH ORDINALITY AS n (item, i)
$$;

CREATE TEMP VIEW merge_columns AS
SELECT attrelid AS rel, attname AS name, attgenerated <> '' AS is_generated, attidentity = 'a' AS is_identity
  FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped;

-- Unique indexes and exclusion constraints. "columns" includes those of expressions and conditions.
CREATE TEMP VIEW merge_indexes AS
SELECT indrelid AS rel, indexrelid::regclass AS name, indisprimary AS is_primary, indisunique AS is_unique,
       coalesce(pg_get_expr(indpred, indrelid), 'true') AS condition, k.expressions, k.collations,
       coalesce((SELECT conexclop FROM pg_constraint WHERE conindid = indexrelid AND conexclop IS NOT NULL),
                k.operators) AS operators,
       coalesce(to_jsonb(i) ->> 'indnullsnotdistinct' = 'true', false) AS has_equal_nulls,
       pg_temp.names(indrelid, k.numbers) AS keys,
       pg_temp.names(indrelid, k.numbers || ARRAY(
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
 WHERE (indisunique OR indisexclusion) AND indisready;

-- Compares the columns #1, #2, ... of "a" and "b" with exactly the operators of an index or foreign key.
CREATE FUNCTION pg_temp.matches(operators oid[], collations oid[], has_equal_nulls bool = false) RETURNS text
LANGUAGE sql AS $$
    SELECT string_agg(format('(a."#%1$s"%2$s OPERATOR(%3$s.%4$s) b."#%1$s"%5$s%6$s%7$s)', i,
               CASE WHEN l.typtype <> 'p' THEN '::' || format_type(l.oid, -1) END, oprnamespace::regnamespace, oprname,
               CASE WHEN r.typtype <> 'p' THEN '::' || format_type(r.oid, -1) END,
               ' COLLATE ' || nullif(collations[i], 0)::regcollation::text,
               CASE WHEN has_equal_nulls THEN format(' OR a."#%1$s" IS NULL AND b."#%1$s" IS NULL', i) END), ' AND ')
      FROM generate_subscripts(operators, 1) AS i JOIN pg_operator AS o ON o.oid = operators[i]
      JOIN pg_type AS l ON l.oid = oprleft JOIN pg_type AS r ON r.oid = oprright
$$;

CREATE TEMP VIEW merge_foreign_keys AS
SELECT oid, conname AS name, conrelid::regclass AS child, pg_temp.names(conrelid, conkey) AS child_columns,
       confrelid::regclass AS parent, pg_temp.names(confrelid, confkey) AS parent_columns, conppeqop,
       conpfeqop, ARRAY(SELECT attcollation FROM unnest(confkey) WITH ORDINALITY AS n (number, i)
                          JOIN pg_attribute ON attrelid = confrelid AND attnum = number ORDER BY i) AS collations
  FROM pg_constraint
 WHERE contype = 'f' AND conparentid = 0 AND coalesce(to_jsonb(pg_constraint) ->> 'conenforced', 'true') = 'true'
   AND ARRAY[conrelid, confrelid]::regclass[] && ARRAY(SELECT unnest(ancestors) FROM merge_tables);

-- The columns that are merged by their difference.
CREATE TEMP VIEW merge_sums AS
SELECT attrelid AS rel, attname AS name, names
  FROM merge_options, pg_attribute JOIN pg_class AS c ON c.oid = attrelid JOIN pg_type AS t ON t.oid = atttypid
  JOIN pg_namespace AS n ON n.oid = relnamespace,
       LATERAL (SELECT ARRAY[relname || '.' || attname, nspname || '.' || relname || '.' || attname] AS names) AS f
 WHERE added <> '{}' AND names && added
   AND coalesce(nullif(typbasetype, 0), t.oid) = ANY ('{int2,int4,int8,numeric,float4,float8}'::regtype[]);

-- Stops if the server runs the other side's branch, or the database is another one.
CREATE PROCEDURE pg_temp.check_target(database text, side text, system text, started timestamptz, timeline text,
                                      exported text[]) LANGUAGE plpgsql AS $$
DECLARE
    wanted text;
BEGIN
    IF current_database() <> database THEN
        RAISE 'this script is for the database %, not for %', database, current_database();
    ELSIF pg_postmaster_start_time() = started OR left(pg_walfile_name(pg_current_wal_lsn()), 8) = timeline
          AND (pg_control_system()).system_identifier::text = system THEN
        RAISE 'this server is on the branch of %, which already has these transactions', side;
    END IF;
    UPDATE merge_options AS o SET added = o.added || exported;
    FOR wanted IN SELECT unnest(added) FROM merge_options EXCEPT SELECT unnest(names) FROM merge_sums LOOP
        -- A column that the export names may belong to another database.
        IF wanted = ANY (exported) THEN
            RAISE WARNING '--add: % is not a numeric column of this database', wanted;
        ELSE
            RAISE 'add: % is not a numeric column of this database', wanted USING HINT = 'Write TABLE.COLUMN.';
        END IF;
    END LOOP;
END $$;

-- Stops if reading or writing a table may run what a role with fewer rights than the present one has chosen: its own
-- functions, or others that run queries or have effects.
CREATE FUNCTION pg_temp.check_functions(rel regclass, assigned name[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    functions text;
    is_foreign bool := (SELECT NOT pg_has_role(relowner, current_user, 'USAGE') FROM pg_class WHERE oid = rel);
BEGIN
    IF (SELECT trust_functions OR untrusted = '{}' AND NOT is_foreign FROM merge_options) THEN
        RETURN;
    END IF;
    WITH RECURSIVE tables (oid) AS (
        SELECT rel::oid UNION SELECT relid FROM pg_partition_tree(pg_partition_root(rel))
    ), parts (classid, objid) AS (
        SELECT classid, objid FROM pg_depend
         WHERE refclassid = 'pg_class'::regclass AND refobjid = ANY (ARRAY(TABLE tables))
           AND (classid IN ('pg_class'::regclass, 'pg_statistic_ext'::regclass)
                OR classid = 'pg_constraint'::regclass AND assigned IS NOT NULL)
        UNION SELECT 'pg_class'::regclass, oid FROM tables
        UNION SELECT 'pg_type'::regclass, atttypid FROM pg_attribute
               WHERE attrelid = rel AND attnum > 0 AND assigned IS NOT NULL
        UNION SELECT d.tableoid, d.oid FROM pg_attrdef AS d JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
               WHERE adrelid = rel AND assigned IS NOT NULL AND (attgenerated <> '' OR attname <> ALL (assigned))
        -- A cast to a domain runs its constraints.
        UNION SELECT next.* FROM parts AS p, LATERAL (
            SELECT refclassid, refobjid FROM pg_depend AS d
             WHERE (d.classid, d.objid, refclassid) = (p.classid, p.objid, 'pg_type'::regclass) AND objsubid = 0
            UNION ALL SELECT t.tableoid, atttypid FROM pg_type AS t JOIN pg_attribute ON attrelid = typrelid
                       WHERE (t.tableoid, t.oid) = (p.classid, p.objid)
            UNION ALL SELECT tableoid, oid FROM pg_constraint
                       WHERE p.classid = 'pg_type'::regclass AND contypid = p.objid AND p.objid <> 0) AS next
    ), called (oid) AS (
        SELECT CASE WHEN refclassid = 'pg_proc'::regclass THEN refobjid ELSE oprcode::oid END
          FROM parts JOIN pg_depend USING (classid, objid)
          LEFT JOIN pg_operator AS o ON refclassid = 'pg_operator'::regclass AND o.oid = refobjid
         WHERE classid <> 'pg_type'::regclass
        INTERSECT SELECT unnest(untrusted) FROM merge_options
        UNION
        SELECT f.oid FROM parts
          LEFT JOIN pg_constraint AS c ON (c.tableoid, c.oid) = (classid, objid)
          LEFT JOIN pg_attrdef AS a ON (a.tableoid, a.oid) = (classid, objid)
         CROSS JOIN regexp_matches(coalesce(conbin, adbin)::text, 'funcid ([0-9]{1,10}) ', 'g') AS id
          JOIN pg_proc AS f ON f.oid = id[1]::oid
         WHERE is_foreign AND (provolatile = 'v' OR proname ~ '_to_xml')
           AND proname !~ '^(nextval|random|clock_timestamp|gen_random_uuid|uuidv[47]|uuid_generate_v[14])$'
    )
    SELECT string_agg(oid::regprocedure::text, ', ') INTO functions FROM called;
    IF functions IS NOT NULL THEN
        RAISE '% uses functions of another role, which would run with your rights: %', rel, functions
              USING HINT = 'Review them, and repeat with -v trust_functions=1.';
    END IF;
END $$;

-- Creates the table for the changes of a table. It has the columns of both sides, without domains, and:
--   #change   i inserted, d deleted; u and o are the new and the old values of an update; x has the numbers
--             of a deleted row that this side has changed or deleted, too
--   #columns  the numbers in "columns" that an update changes; it has no other values but those in "matched"
--   #fork     set if this side has changed the row, too: the values at the fork of numbers that both have changed
CREATE PROCEDURE pg_temp.stage(staged text, name text, columns name[], matched name[], assigned name[])
LANGUAGE plpgsql AS $$
DECLARE
    target regclass := (SELECT oid FROM pg_class WHERE oid = to_regclass(name) AND relkind IN ('r', 'p'));
    present name[] := ARRAY(SELECT c.name FROM merge_columns AS c WHERE rel = target);
BEGIN
    PERFORM pg_temp.check_functions(target, assigned);
    INSERT INTO merge_tables VALUES (staged, coalesce(target::text, name), target,
        coalesce(pg_partition_root(target), target),
        ARRAY(SELECT target UNION SELECT relid FROM pg_partition_ancestors(target)), columns, matched, assigned);
    EXECUTE format('CREATE TEMP TABLE %I AS SELECT 0 AS "#row", 0 AS "#group", NULL::"char" AS "#change", '
                   'NULL::int[] AS "#columns", NULL::jsonb AS "#fork" %s %s %s WITH NO DATA', staged,
                   pg_temp.list(', coalesce(%1$I, NULL) AS %1$I', present, ''),
                   pg_temp.list(', NULL::text AS %I', ARRAY(SELECT unnest(columns) EXCEPT SELECT unnest(present)), ''),
                   'FROM ' || target);
END $$;
