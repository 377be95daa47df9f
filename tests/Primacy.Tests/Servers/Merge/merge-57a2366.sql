-- Carries the transactions of 127.0.0.1:19740 in the database shop to 127.0.0.1:19741.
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

\set keys_file merge.shop.127.0.0.1%3A19740.keys.csv
\set held_file merge.shop.127.0.0.1%3A19740.held.csv
CALL pg_temp.check_target('shop', '127.0.0.1:19740', '7724170664805369331', '2026-12-28T02:07:10.4265130+00:00', '00000001', ARRAY[]::text[]);
CALL pg_temp.stage('merge_rows_1', '"public"."customer"', ARRAY['id', 'name']::name[], ARRAY['id']::name[], ARRAY['id', 'name']::name[]);
COPY merge_rows_1 ("#row", "#group", "#change", "#columns", "#fork", "id", "name") FROM STDIN;
1	0	i	\N	\N	1	ann
\.
CALL pg_temp.stage('merge_rows_2', '"public"."orders"', ARRAY['id', 'customer', 'note']::name[], ARRAY['id']::name[], ARRAY['id', 'customer', 'note']::name[]);
COPY merge_rows_2 ("#row", "#group", "#change", "#columns", "#fork", "id", "customer", "note") FROM STDIN;
2	1	i	\N	\N	1	1	ann
\.
COPY merge_transactions FROM STDIN;
0	740	2026-12-28 02:07:15.579389+00	False
1	741	2026-12-28 02:07:15.582367+00	False
\.
COPY merge_incomplete FROM STDIN;
\.
COPY merge_held FROM STDIN;
\.
COPY merge_sequences (name, value) FROM STDIN;
"public"."customer_id_seq"	1
"public"."orders_id_seq"	1
\.
-- Returns a condition for the changes (as "b") that set or remove one of these columns.
CREATE FUNCTION pg_temp.touches(t merge_tables, columns name[]) RETURNS text LANGUAGE sql AS $$
    SELECT format('coalesce(b."#columns" && %L, true)',
                  ARRAY(SELECT i FROM generate_subscripts(t.columns, 1) AS i WHERE t.columns[i] = ANY ($2)))
$$;

-- Returns a query of the changes of a table and its partitions, with these columns as #1, #2, ...; null without any.
CREATE FUNCTION pg_temp.changes(rel regclass, columns name[], kinds text, touching bool = true) RETURNS text
LANGUAGE sql AS $$
    SELECT '(' || string_agg(format(
               'SELECT "#row" AS r, "#group" AS g, %s FROM %I AS b WHERE "#change" = ANY (%L) AND %s',
               pg_temp.list('%I AS "#%s"', $2), staged, kinds,
               CASE WHEN touching THEN pg_temp.touches(t, $2) ELSE 'true' END), ' UNION ALL ') || ')'
      FROM merge_tables AS t WHERE $1 = ANY (ancestors)
$$;

-- Names a table with its partitions, but without tables that inherit from it.
CREATE FUNCTION pg_temp.whole(rel regclass) RETURNS text LANGUAGE sql AS $$
    SELECT CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || rel FROM pg_class WHERE oid = rel
$$;

-- Returns a query of the rows that the merge leaves as they are.
CREATE FUNCTION pg_temp.kept(rel regclass, selected text, condition text = 'true') RETURNS text LANGUAGE sql AS $$
    SELECT format('(SELECT %s FROM %s AS t WHERE (%s) AND NOT EXISTS (SELECT FROM merge_places AS p '
                  'WHERE p.rel = t.tableoid AND p.place = t.ctid))', selected, pg_temp.whole(rel), condition)
$$;

-- Returns a condition: after the merge, the parent table of a foreign key has no row (as "a") that matches.
CREATE FUNCTION pg_temp.lacks_parent(f merge_foreign_keys, operators oid[]) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(format('NOT EXISTS (SELECT FROM %s AS a WHERE %s)', query,
                             pg_temp.matches(operators, f.collations)), ' AND ')
      FROM unnest(ARRAY[pg_temp.kept(f.parent, pg_temp.list('%I AS "#%s"', f.parent_columns)),
                        pg_temp.changes(f.parent, f.parent_columns, '{i,u}', false)]) AS query WHERE query IS NOT NULL
$$;

CREATE FUNCTION pg_temp.hold(groups text, reason text) RETURNS void STRICT LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('INSERT INTO merge_held SELECT DISTINCT g, $1 FROM (%s) AS q (g) ON CONFLICT DO NOTHING', groups)
      USING reason;
END $$;

-- Keys that come from a sequence. The rest of such a key may only be a foreign key or a partition key: with a column
-- such as a version, several rows have the same number on purpose.
CREATE TEMP VIEW merge_serials AS
SELECT DISTINCT ON (staged, attname) staged, root, attname AS col, seq, rest
  FROM merge_tables AS t JOIN merge_indexes AS i USING (rel)
  JOIN pg_attribute ON attrelid IN (rel, root) AND attname = ANY (keys) JOIN pg_type AS y ON y.oid = atttypid, LATERAL (
       SELECT ARRAY(SELECT unnest(pg_temp.names(conrelid, conkey)) FROM pg_constraint
                     WHERE conrelid = rel AND contype = 'f') AS referring,
              ARRAY(SELECT unnest(keys) EXCEPT SELECT attname EXCEPT
                    SELECT unnest(pg_temp.names(partrelid, partattrs::int2[])) FROM pg_partitioned_table
                     WHERE partrelid = ANY (ancestors)) AS rest,
              CASE WHEN attidentity <> '' THEN pg_get_serial_sequence(attrelid::regclass::text, attname)::regclass
              ELSE (SELECT seqrelid::regclass FROM pg_attrdef AS d
                      JOIN pg_depend ON classid = d.tableoid AND objid = d.oid
                      JOIN pg_sequence ON seqrelid = refobjid AND refclassid = 'pg_class'::regclass
                     WHERE (adrelid, adnum) = (attrelid, attnum)
                       AND pg_get_expr(adbin, adrelid) ~ '^nextval[(].*::regclass[)]$' LIMIT 1) END AS seq) AS s
 WHERE is_unique AND seq IS NOT NULL AND attname <> ALL (referring) AND rest <@ referring
   AND cardinality(keys) = cardinality(expressions)
   AND coalesce(nullif(typbasetype, 0), y.oid) = ANY ('{int2,int4,int8,numeric}'::regtype[])
 ORDER BY staged, attname, cardinality(rest);

-- Returns whether a sequence could still give out this value.
CREATE FUNCTION pg_temp.is_behind(seq regclass, value int8) RETURNS bool STRICT LANGUAGE plpgsql AS $$
DECLARE
    result bool;
BEGIN
    EXECUTE format('SELECT $2 BETWEEN seqmin AND seqmax AND CASE WHEN $2 = last_value THEN NOT is_called '
                   'ELSE ($2 > last_value) = (seqincrement > 0) END FROM %s, pg_sequence WHERE seqrelid = $1', seq)
       INTO result USING seq, value;
    RETURN result;
END $$;

-- Gives way before a deadlock is detected, and then begins with what it had to wait for. ALTER SEQUENCE changes no
-- setting, but blocks other users of the sequence, and lets a rollback undo setval and nextval.
CREATE FUNCTION pg_temp.lock_all() RETURNS void LANGUAGE plpgsql SET lock_timeout = '500ms' AS $$
DECLARE
    locks text[] := ARRAY(
        SELECT format('LOCK %s IN EXCLUSIVE MODE', pg_temp.whole(root)) FROM merge_tables WHERE root IS NOT NULL UNION
        SELECT format('ALTER SEQUENCE %s INCREMENT %s', seqrelid::regclass, seqincrement) FROM pg_sequence
         WHERE seqrelid IN (SELECT seq FROM merge_serials UNION SELECT seq FROM merge_sequences) ORDER BY 1 DESC);
    lock text;
BEGIN
    FOR attempt IN 1..60 LOOP
        BEGIN
            FOREACH lock IN ARRAY locks LOOP
                EXECUTE lock;
            END LOOP;
            RETURN;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            locks := lock || array_remove(locks, lock);
        END;
    END LOOP;
    RAISE 'no lock was granted for: %', lock USING HINT = 'End the transactions that write to it, and repeat.';
END $$;

CREATE FUNCTION pg_temp.read_earlier_runs() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('primacy_merge'));
    IF to_regnamespace('primacy_merge') IS NULL THEN
        CREATE SCHEMA primacy_merge;
        CREATE TABLE primacy_merge.transactions (id int8, committed timestamptz);
        CREATE TABLE primacy_merge.keys (
            id int8, committed timestamptz, table_name text, column_name name, old int8, new int8);
        -- pg_dump fails if its role cannot read a table.
        GRANT USAGE ON SCHEMA primacy_merge TO PUBLIC;
        GRANT SELECT ON ALL TABLES IN SCHEMA primacy_merge TO PUBLIC;
        IF EXISTS (SELECT FROM pg_publication WHERE puballtables) THEN
            RAISE WARNING 'a publication includes the new tables of primacy_merge'
                  USING HINT = 'Create them on its subscribers, too.';
        END IF;
    ELSIF NOT (SELECT pg_has_role(nspowner, current_user, 'USAGE') FROM pg_namespace WHERE nspname = 'primacy_merge')
    THEN
        RAISE 'the schema primacy_merge belongs to another role' USING HINT = 'Run the script as that role.';
    END IF;
    INSERT INTO merge_held
    SELECT g, CASE WHEN count(e.id) < count(*) THEN 'changes a row that an earlier run has carried' END
      FROM merge_transactions LEFT JOIN primacy_merge.transactions AS e USING (id, committed)
     WHERE EXISTS (SELECT FROM primacy_merge.transactions) GROUP BY g HAVING count(e.id) > 0
        ON CONFLICT (g) DO UPDATE SET reason = excluded.reason;
    INSERT INTO merge_keys
    SELECT to_regclass(table_name), column_name, old, new
      FROM primacy_merge.keys JOIN merge_transactions USING (id, committed);
END $$;

-- Holds back the changes that this side has no table or column for, and numbers that both sides have changed.
CREATE FUNCTION pg_temp.check_columns(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    groups text := format('SELECT "#group" FROM %I', t.staged);
    col name;
BEGIN
    IF t.rel IS NULL THEN
        PERFORM pg_temp.hold(groups, format('the table %s does not exist', t.name));
        RETURN;
    END IF;
    FOR col IN SELECT unnest(t.columns) EXCEPT SELECT name FROM merge_columns WHERE rel = t.rel LOOP
        PERFORM pg_temp.hold(format('%s WHERE "#change" IN (''i'', ''u'') AND %I IS NOT NULL', groups, col),
                             format('the column %s.%I does not exist', t.name, col));
    END LOOP;
    IF (SELECT added <> '{}' FROM merge_options) THEN
        t.added := ARRAY(SELECT DISTINCT name FROM merge_sums WHERE rel = ANY (t.ancestors) AND name = ANY (t.columns));
        UPDATE merge_tables SET added = t.added WHERE staged = t.staged;
    END IF;
    FOR col IN EXECUTE format('SELECT DISTINCT jsonb_object_keys("#fork") FROM %I WHERE "#fork" <> ''{}''', t.staged)
    LOOP
        PERFORM pg_temp.hold(format('%s WHERE "#fork" ? %L', groups, col),
                             format('both sides changed %s.%s; if it is a sum, use -v add', t.root, col))
          WHERE col <> ALL (t.added);
    END LOOP;
END $$;

-- Finds the rows to update and delete, if they still have the old values, and completes the new values of updates.
CREATE FUNCTION pg_temp.locate(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    key record;
    guards text;
    merged text;
    matched name[] := ARRAY(SELECT name FROM merge_columns WHERE rel = t.rel AND name = ANY (t.matched));
    olds text := format('%I WHERE "#change" IN (''o'', ''d'')', t.staged);
    pairs text;
    has_rows bool;
BEGIN
    EXECUTE format('SELECT EXISTS (SELECT FROM %s)', olds) INTO has_rows;
    IF NOT has_rows THEN
        RETURN;
    END IF;
    SELECT string_agg(format(' AND (NOT %s OR ROW(a.%2$I)::text = ROW(b.%2$I)::text%s)',
               pg_temp.touches(t, ARRAY[name]), name,
               CASE WHEN name = ANY (t.added) THEN format(' OR num_nulls(a.%1$I, b.%1$I, n.%1$I) = 0', name) END), '')
               FILTER (WHERE name = ANY (t.columns) AND NOT is_generated),
           string_agg(format('%1$I = CASE WHEN %2$s = ANY (n."#columns") THEN %3$s ELSE a.%1$I END', name,
               coalesce(array_position(t.columns, name), 0),
               format(CASE WHEN name = ANY (t.added)
                           THEN 'coalesce(a.%1$I + (n.%1$I - coalesce((n."#fork" ->> %1$L)::numeric, b.%1$I)), n.%1$I)'
                           ELSE 'n.%I' END, name)), ', ')
      INTO guards, merged FROM merge_columns WHERE rel = t.rel;
    SELECT * INTO key FROM merge_indexes WHERE rel = t.rel AND is_primary AND keys <@ matched;
    IF FOUND THEN
        pairs := format('(SELECT ctid AS "#place", *, %1$s FROM ONLY %2$s) AS a JOIN (SELECT *, %1$s FROM %3$s) AS b '
                        'ON %4$s', pg_temp.list('%I AS "#%s"', key.keys), t.rel, olds,
                        pg_temp.matches(key.operators, key.collations));
    ELSE
        -- Of several equal rows, each change gets another one.
        pairs := format('(SELECT ctid AS "#place", *, %1$s AS "#text", row_number() OVER (PARTITION BY %1$s) AS "#n" '
                        'FROM ONLY %2$s WHERE %1$s IN (SELECT %1$s FROM %3$s)) AS a JOIN (SELECT *, %1$s AS "#text", '
                        'row_number() OVER (PARTITION BY %1$s ORDER BY "#group" IN (SELECT g FROM merge_held)) AS "#n" '
                        'FROM %3$s) AS b USING ("#text", "#n")',
                        format('ROW(%s)::text COLLATE "C"', pg_temp.list('%I', matched)), t.rel, olds);
    END IF;
    EXECUTE format('INSERT INTO merge_places SELECT b."#row", b."#group", $1, a."#place" FROM %s %s WHERE true %s',
                   pairs, CASE WHEN t.added <> '{}' THEN format(
                       'LEFT JOIN %I AS n ON n."#row" = b."#row" AND n."#change" = ''u''', t.staged) END, guards)
      USING t.rel::oid;
    PERFORM pg_temp.hold(format('SELECT "#group" FROM %s AND NOT EXISTS (SELECT FROM merge_places WHERE r = "#row")',
                                olds), format('a row of %s was changed since the export', t.name));
    IF merged IS NOT NULL THEN
        EXECUTE format('UPDATE %1$I AS n SET %2$s FROM merge_places AS p, ONLY %3$s AS a %4$s WHERE p.r = n."#row" '
                       'AND n."#change" = ''u'' AND p.rel = $1 AND a.ctid = p.place %5$s', t.staged, merged, t.rel,
                       CASE WHEN t.added <> '{}' THEN format(', %I AS b', t.staged) END,
                       CASE WHEN t.added <> '{}' THEN 'AND b."#row" = p.r AND b."#change" = ''o''' END)
          USING t.rel::oid;
    END IF;
END $$;

-- Gives inserted rows a new key if theirs is taken, unless the other side has chosen it: beyond the value of its
-- sequence, or as that of a row which it has removed.
CREATE FUNCTION pg_temp.renumber(s merge_serials) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    is_rising bool := (SELECT seqincrement > 0 FROM pg_sequence WHERE seqrelid = s.seq);
    last int8;
BEGIN
    SELECT value INTO last FROM merge_sequences WHERE seq = s.seq;
    -- The export could not read the sequence.
    IF NOT FOUND THEN
        EXECUTE format('SELECT %s("#1") FROM %s AS n', CASE WHEN is_rising THEN 'max' ELSE 'min' END,
                       pg_temp.changes(s.root, ARRAY[s.col], '{i}')) INTO last;
        PERFORM setval(s.seq, last) WHERE pg_temp.is_behind(s.seq, last);
    END IF;
    EXECUTE format('INSERT INTO merge_keys SELECT $1, $2, old, nextval($3), g FROM (SELECT n.%1$I AS old, '
                   'min("#group") AS g FROM %2$I AS n WHERE "#change" = ''i'' AND n.%1$I %6$s $4 '
                   'AND NOT EXISTS (SELECT FROM merge_held WHERE g = n."#group") '
                   'AND EXISTS (SELECT FROM %3$s AS a WHERE a.%1$I = n.%1$I %4$s) '
                   'AND NOT EXISTS (SELECT FROM %5$s AS o WHERE o."#1" = n.%1$I) '
                   'AND NOT EXISTS (SELECT FROM merge_keys AS k WHERE (k.root, k.col, k.old) = ($1, $2, n.%1$I)) '
                   'GROUP BY 1 ORDER BY 1) AS taken', s.col, s.staged, pg_temp.whole(s.root),
                   pg_temp.list('AND ROW(a.%1$I)::text = ROW(n.%1$I)::text', s.rest, ' '),
                   pg_temp.changes(s.root, ARRAY[s.col], '{o,d,x}'), CASE WHEN is_rising THEN '<=' ELSE '>=' END)
      USING s.root, s.col, s.seq, last;
    ANALYZE merge_keys;
END $$;

-- Sets the new keys, and copies them to the rows that refer to them. Those may be keys themselves.
CREATE FUNCTION pg_temp.follow_keys() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    f record;
    changed int8;
    parents regclass[];
    next regclass[] := ARRAY(SELECT unnest(ancestors) FROM merge_tables WHERE root IN (SELECT root FROM merge_keys));
BEGIN
    FOR f IN SELECT DISTINCT staged, root, col FROM merge_tables JOIN merge_keys USING (root) LOOP
        EXECUTE format('WITH changed AS (UPDATE %1$I AS n SET %2$I = k.new FROM merge_keys AS k '
                       'WHERE n."#change" = ''i'' AND (k.root, k.col, k.old) = ($1, $2, n.%2$I) RETURNING n."#row") '
                       'INSERT INTO merge_renumbered TABLE changed ON CONFLICT DO NOTHING', f.staged, f.col)
          USING f.root, f.col;
    END LOOP;
    WHILE next <> '{}' LOOP
        parents := next;
        next := '{}';
        ANALYZE merge_renumbered;
        FOR f IN SELECT k.*, staged, ancestors FROM merge_foreign_keys AS k JOIN merge_tables ON child = ANY (ancestors)
                  WHERE parent = ANY (parents) LOOP
            EXECUTE format('WITH changed AS (UPDATE %I AS n SET %s FROM merge_links AS l JOIN merge_renumbered AS m '
                           'ON m.r = l.parent JOIN %s AS a ON a.r = l.parent WHERE l.fk = $1 AND l.child = n."#row" '
                           'AND n."#change" IN (''i'', ''u'') AND NOT (SELECT %s FROM (SELECT %s) AS b) '
                           'RETURNING n."#row"), '
                           'noted AS (INSERT INTO merge_renumbered TABLE changed ON CONFLICT DO NOTHING) '
                           'SELECT count(*) FROM changed', f.staged, pg_temp.list('%I = a."#%s"', f.child_columns),
                           pg_temp.changes(f.parent, f.parent_columns, '{i,u}'),
                           pg_temp.matches(f.conpfeqop, f.collations), pg_temp.list('n.%I AS "#%s"', f.child_columns))
               INTO changed USING f.oid;
            IF changed > 0 THEN
                next := next || f.ancestors;
            END IF;
        END LOOP;
    END LOOP;
END $$;

-- Removes the changes of held groups, and of those that refer to their rows.
CREATE FUNCTION pg_temp.discard_held() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    IF NOT EXISTS (SELECT FROM merge_held) THEN
        RETURN;
    END IF;
    CREATE INDEX IF NOT EXISTS merge_links_parent ON merge_links (parent_group);
    WITH RECURSIVE held (g) AS (
        SELECT g FROM merge_held WHERE reason IS NOT NULL
        UNION SELECT child_group FROM held JOIN merge_links ON parent_group = g)
    INSERT INTO merge_held SELECT g, 'refers to a row of a transaction that is held back' FROM held
        ON CONFLICT DO NOTHING;
    ANALYZE merge_held;
    DELETE FROM merge_places WHERE g IN (SELECT g FROM merge_held);
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('DELETE FROM %I WHERE "#group" IN (SELECT g FROM merge_held)', t.staged);
    END LOOP;
END $$;

-- Holds back the groups that would violate a constraint, given the others.
CREATE FUNCTION pg_temp.check_constraints() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    c record;
    f merge_foreign_keys;
    children text;
BEGIN
    FOR c IN SELECT i.*, t.staged, pg_temp.touches(t, i.columns) AS touches,
                    pg_temp.list('%s AS "#%s"', expressions) AS selected
               FROM merge_tables AS t JOIN merge_indexes AS i USING (rel) LOOP
        PERFORM pg_temp.hold(
            format('SELECT g FROM (SELECT "#group" AS g, %s FROM %I AS b WHERE "#change" IN (''i'', ''u'') AND %s '
                   'AND (%s)) AS b WHERE EXISTS (SELECT FROM %s AS a WHERE %s)', c.selected, c.staged, c.touches,
                   c.condition, pg_temp.kept(c.rel, c.selected, c.condition),
                   pg_temp.matches(c.operators, c.collations, c.has_equal_nulls)),
            format('a key of %s belongs to another row', c.name));
    END LOOP;
    FOR c IN SELECT conname, name, staged, pg_get_expr(conbin, conrelid) AS expression
               FROM merge_tables JOIN pg_constraint ON conrelid = rel WHERE contype = 'c' LOOP
        PERFORM pg_temp.hold(
            format('SELECT "#group" FROM %I WHERE CASE WHEN "#change" IN (''i'', ''u'') THEN NOT (%s) END',
                   c.staged, c.expression), format('a row of %s would violate %I', c.name, c.conname));
    END LOOP;
    FOR f IN TABLE merge_foreign_keys LOOP
        PERFORM pg_temp.hold(
            'SELECT g FROM ' || pg_temp.changes(f.child, f.child_columns, '{i,u}') || ' AS b WHERE num_nulls('
                || pg_temp.list('b."#%2$s"', f.child_columns) || ') = 0 AND ' || pg_temp.lacks_parent(f, f.conpfeqop),
            format('refers to a row of %s that does not exist (%I)', f.parent, f.name));
        FOREACH children IN ARRAY ARRAY[pg_temp.kept(f.child, pg_temp.list('%I AS "#%s"', f.child_columns)),
                                        pg_temp.changes(f.child, f.child_columns, '{u}', false)] LOOP
            PERFORM pg_temp.hold(
                format('SELECT g FROM (SELECT g, %s FROM (SELECT p.g, %s FROM %s AS t JOIN merge_places AS p ON '
                       'p.rel = t.tableoid AND p.place = t.ctid WHERE p.r IN (SELECT r FROM ',
                       pg_temp.list('"#%2$s"', f.parent_columns), pg_temp.list('t.%I AS "#%s"', f.parent_columns),
                       pg_temp.whole(f.parent))
                    || pg_temp.changes(f.parent, f.parent_columns, '{o,d}') || ' AS o)) AS b WHERE '
                    || pg_temp.lacks_parent(f, f.conppeqop) || ') AS a WHERE EXISTS (SELECT FROM ' || children
                    || ' AS b WHERE ' || pg_temp.matches(f.conpfeqop, f.collations) || ')',
                format('removes a row of %s that %s refers to (%I)', f.parent, f.child, f.name));
        END LOOP;
    END LOOP;
END $$;

-- Triggers and rules that fire on replicas, too.
CREATE TEMP VIEW merge_triggers AS
SELECT format('ALTER TABLE ONLY %s DISABLE %s %I', rel::regclass, kind, name) AS disable,
       format('ALTER TABLE ONLY %s ENABLE %s %s %I', rel::regclass,
              CASE state WHEN 'A' THEN 'ALWAYS' ELSE 'REPLICA' END, kind, name) AS enable
  FROM (SELECT tgrelid, 'TRIGGER', tgname, tgenabled FROM pg_trigger UNION ALL
        SELECT ev_class, 'RULE', rulename, ev_enabled FROM pg_rewrite) AS t (rel, kind, name, state)
 WHERE state IN ('A', 'R') AND coalesce(pg_partition_root(rel), rel) IN (SELECT root FROM merge_tables);

-- An update of a key is a delete and an insert, so that rows can exchange their keys.
CREATE FUNCTION pg_temp.write_rows() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    t record;
    step int;
    statement text;
    triggers merge_triggers[] := ARRAY(SELECT one FROM merge_triggers AS one);
    joined CONSTANT text := 'merge_places AS p JOIN %I AS b ON b."#row" = p.r WHERE p.rel = $1 AND a.ctid = p.place';
BEGIN
    FOR statement IN SELECT disable FROM unnest(triggers) LOOP
        EXECUTE statement;
    END LOOP;
    FOR step IN 1..2 LOOP
        FOR t IN SELECT m.*, c.*, format('("#change" = ''u'' AND %s)', pg_temp.touches(m, c.fixed || ARRAY(
                            SELECT unnest(columns) FROM merge_indexes WHERE rel = m.rel))) AS is_replaced
                   FROM merge_tables AS m, LATERAL (
                        SELECT array_agg(name) FILTER (WHERE NOT is_generated) AS stored,
                               array_agg(name) FILTER (WHERE NOT is_generated AND name = ANY (assigned)) AS given,
                               array_agg(name) FILTER (WHERE NOT is_generated AND NOT is_identity) AS assignable,
                               array_agg(name) FILTER (WHERE is_identity) AS fixed
                          FROM merge_columns WHERE rel = m.rel) AS c
                  WHERE m.rel IS NOT NULL AND inserted + updated + deleted > 0 LOOP
            IF step = 1 THEN
                CONTINUE WHEN t.updated + t.deleted = 0;
                EXECUTE format('DELETE FROM ONLY %s AS a USING ' || joined || ' AND ("#change" = ''d'' OR %s)',
                               t.rel, t.staged, t.is_replaced) USING t.rel::oid;
                CONTINUE WHEN t.assignable IS NULL;
                EXECUTE format('UPDATE ONLY %s AS a SET %s FROM ' || joined || ' AND "#change" = ''u'' AND NOT %s',
                               t.rel, pg_temp.list('%1$I = b.%1$I', t.assignable), t.staged, t.is_replaced)
                  USING t.rel::oid;
                CONTINUE;
            END IF;
            FOR statement IN
                SELECT format('INSERT INTO %s %s OVERRIDING SYSTEM VALUE SELECT %s FROM %I AS b WHERE %s', t.root,
                              '(' || pg_temp.list('%I', columns) || ')', pg_temp.list('%I', columns), t.staged, rows)
                  FROM (VALUES (t.stored, t.is_replaced, t.updated), (t.given, '("#change" = ''i'')', t.inserted))
                       AS v (columns, rows, count) WHERE count > 0 LOOP
                EXECUTE statement;
            END LOOP;
        END LOOP;
    END LOOP;
    FOR statement IN SELECT enable FROM unnest(triggers) LOOP
        EXECUTE statement;
    END LOOP;
END $$;

CREATE FUNCTION pg_temp.merge() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
    f merge_foreign_keys;
    options merge_options := (SELECT o FROM merge_options AS o);
    held int8;
    changed text;
BEGIN
    SELECT string_agg(id::text, ', ') INTO changed
      FROM unnest(options.skipped) AS s (id) WHERE NOT EXISTS (SELECT FROM merge_transactions WHERE id = s.id);
    IF changed IS NOT NULL THEN
        RAISE 'skip: this script has no transaction %', changed;
    END IF;
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('ANALYZE %I', t.staged);
    END LOOP;
    ANALYZE merge_tables, merge_transactions;
    PERFORM pg_temp.check_functions(rel, NULL) FROM (
        SELECT unnest(ARRAY[child, parent]) FROM merge_foreign_keys EXCEPT SELECT rel FROM merge_tables) AS n (rel);
    UPDATE merge_sequences SET seq = to_regclass(name);
    DELETE FROM merge_sequences WHERE pg_temp.is_behind(seq, value) IS NOT TRUE
       AND (seq IN (SELECT s.seq FROM merge_serials AS s)) IS NOT TRUE;
    PERFORM pg_temp.lock_all();

    PERFORM pg_temp.read_earlier_runs();
    INSERT INTO merge_held
    SELECT g, CASE WHEN id = ANY (options.skipped) THEN 'named in -v skip'
                   ELSE 'changed definitions; repeat that, then use -v definitions_applied=1' END
      FROM merge_transactions
     WHERE id = ANY (options.skipped) OR changes_definitions AND NOT options.definitions_applied
        ON CONFLICT DO NOTHING;
    PERFORM pg_temp.check_columns(m) FROM merge_tables AS m;
    held := count(*) FROM merge_held;
    PERFORM pg_temp.locate(m) FROM merge_tables AS m WHERE rel IS NOT NULL;
    IF held < (SELECT count(*) FROM merge_held) AND NOT options.skip_changed THEN
        RAISE '%', (SELECT min(reason) FROM merge_held WHERE reason LIKE '% since the export')
              USING HINT = 'Nothing was applied. Export again, or hold such transactions back with -v skip_changed=1.';
    END IF;
    CREATE INDEX ON merge_places (place);
    ANALYZE merge_places, merge_held;

    FOR f IN TABLE merge_foreign_keys LOOP
        changed := 'INSERT INTO merge_links SELECT $1, b.r, b.g, a.r, a.g FROM '
            || pg_temp.changes(f.parent, f.parent_columns, '{i,u}') || ' AS a JOIN '
            || pg_temp.changes(f.child, f.child_columns, '{i,u}') || ' AS b ON '
            || pg_temp.matches(f.conpfeqop, f.collations);
        CONTINUE WHEN changed IS NULL;
        EXECUTE changed USING f.oid;
    END LOOP;
    ANALYZE merge_links;
    -- The other side may have given such a key to another row than this side.
    PERFORM pg_temp.hold(
        'SELECT g FROM ' || pg_temp.changes(child, child_columns, '{i,u}') || ' AS b WHERE num_nulls('
            || pg_temp.list('b."#%2$s"', child_columns) || ') = 0',
        format('refers to %s, which was not exported', parent))
       FROM merge_foreign_keys, merge_incomplete AS i
      WHERE parent IN (SELECT to_regclass(i.name) UNION SELECT relid FROM pg_partition_ancestors(to_regclass(i.name)));
    PERFORM setval(seq, value) FROM merge_sequences WHERE pg_temp.is_behind(seq, value);
    PERFORM pg_temp.renumber(s) FROM merge_serials AS s;
    PERFORM pg_temp.follow_keys();

    LOOP
        PERFORM pg_temp.discard_held();
        held := count(*) FROM merge_held;
        PERFORM pg_temp.check_constraints();
        EXIT WHEN held = (SELECT count(*) FROM merge_held);
    END LOOP;

    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('UPDATE merge_tables SET (inserted, updated, deleted, merged, renumbered) = (SELECT %s, '
                       'count("#fork"), count(m.r) FILTER (WHERE "#change" <> ''o'') FROM %I '
                       'LEFT JOIN merge_renumbered AS m ON m.r = "#row") WHERE staged = $1',
                       pg_temp.list('count(*) FILTER (WHERE "#change" = %L)', '{i,u,d}'), t.staged) USING t.staged;
    END LOOP;
    PERFORM pg_temp.write_rows();
    INSERT INTO primacy_merge.transactions
    SELECT id, committed FROM merge_transactions AS m WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = m.g);
    INSERT INTO primacy_merge.keys
    SELECT id, committed, root::text, col, old, new FROM merge_keys AS k
      JOIN (SELECT DISTINCT ON (g) * FROM merge_transactions WHERE EXISTS (SELECT FROM merge_keys)
             ORDER BY g, committed) AS first USING (g)
     WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g);
END $$;

DO $$ BEGIN PERFORM pg_temp.merge(); END $$;

CREATE TEMP VIEW merge_held_report AS
SELECT id AS transaction, committed, reason FROM merge_transactions JOIN merge_held USING (g) WHERE reason IS NOT NULL;
CREATE TEMP VIEW merge_key_report AS
SELECT table_name AS table, column_name AS column, old, new
  FROM primacy_merge.keys JOIN merge_transactions USING (id, committed);
SELECT count(*) FILTER (WHERE h.g IS NULL) AS carried, count(reason) AS held, count(h.g) - count(reason) AS earlier,
       count(reason) > 0 AS has_held, EXISTS (SELECT FROM merge_key_report) AS has_keys,
       EXISTS (SELECT FROM merge_tables WHERE inserted + updated + deleted > 0) AS has_rows
  FROM merge_transactions LEFT JOIN merge_held AS h USING (g) \gset
\pset pager off
\pset footer off
\if :has_rows
SELECT name AS table, inserted, updated, deleted, renumbered, merged FROM merge_tables
 WHERE inserted + updated + deleted > 0 ORDER BY 1;
\endif
\if :has_held
SELECT count(*) AS "held back", reason, min(committed) AS "first commit", max(committed) AS "last commit",
       array_to_string((array_agg(transaction ORDER BY committed))[1:3], ', ')
           || CASE WHEN count(*) > 3 THEN ', ...' ELSE '' END AS transactions
  FROM merge_held_report GROUP BY reason ORDER BY 3;
\endif
\echo Transactions: :carried carried, :held held back, :earlier carried by an earlier run.
\if :dry_run
ROLLBACK;
\echo Dry run: nothing was changed.
\else
COMMIT;
\echo Committed.
-- The merge has succeeded, even if the current directory is not writable.
\set ON_ERROR_STOP off
\if :has_keys
\echo Old and new keys: :keys_file
COPY (TABLE pg_temp.merge_key_report ORDER BY 1, 2, 3) TO STDOUT (FORMAT csv, HEADER) \g :keys_file
\endif
\if :has_held
\echo Held back: :held_file
COPY (TABLE pg_temp.merge_held_report ORDER BY 2) TO STDOUT (FORMAT csv, HEADER) \g :held_file
\endif
\endif

