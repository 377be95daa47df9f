-- The tables that take the export. In all files, "r" is the number of a change and "g" that of its group.
-- A group is one transaction, or all writers of a row of which the export has only the net change.

-- The losing side. "added" has the columns that an export up to release 0.8 was told to add up.
CREATE TEMP TABLE merge_source (
    database text, side text, system text, started timestamptz, timeline text, first_transaction xid, added text[]);
-- The start of its branch, and the number of exported commits in all databases.
CREATE TEMP TABLE merge_branch (fork text, commits int8);
-- The number of those that only changed options or sent messages, which all files list. Empty if there are none.
CREATE TEMP TABLE merge_listed_commits (commits int8);
-- How far the export has read the branch. Exports before 0.4 leave it empty.
CREATE TEMP TABLE merge_branch_end (lsn text);
-- The highest transaction that was committed before the fork, if the export has seen one. Empty up to release 0.4.
CREATE TEMP TABLE merge_fork (last_transaction int8);
-- The range of the values that the loser has logged in the file of a sequence; 0 for a file that it has created. A row
-- without values shows that the list is complete. Empty up to release 0.5.
CREATE TEMP TABLE merge_draws (file oid, earliest int8, low int8, high int8, records int8, name text);
CREATE TEMP TABLE merge_transactions (
    g int, id int8, committed timestamptz, changes_definitions bool, began_before_fork bool);
-- The positions in the WAL of each transaction's first and last change of a row. Empty up to release 0.7.
CREATE TEMP TABLE merge_spans (id int8, first numeric, last numeric);
-- The transactions that are merges themselves, with those that each has carried (LostMerges.sql).
CREATE TEMP TABLE merge_originals (transaction int8, id int8, committed timestamptz);
-- The server from which each of these merges has taken them, as origin_of describes it.
CREATE TEMP TABLE merge_origins (transaction int8, origin text);
-- The transactions that are undos, with those that each has taken back. "run" is the transaction of their merge.
CREATE TEMP TABLE merge_undos (transaction int8, id int8, committed timestamptz, run int8);
-- The loser's last values; null for a sequence that was never used. It "is_logged" if the lost WAL has a record of it,
-- and "is_committed" if that record may belong to a committed transaction. "last_logged" is the highest value in these
-- records. Exports up to release 0.8 state none of the three.
CREATE TEMP TABLE merge_sequences (
    name text, value int8, seq regclass, is_logged bool DEFAULT true, is_committed bool DEFAULT true, last_logged int8);
-- Groups that are not carried. Steps decide by "state", "code" and the table "root"; "reason" is only for people.
-- docs/design/merge.md lists the codes. A group that an earlier run has carried has no reason.
CREATE TEMP TABLE merge_held (
    g int PRIMARY KEY, reason text, code text NOT NULL DEFAULT 'export', root regclass,
    state text GENERATED ALWAYS AS (
        CASE code WHEN 'carried' THEN 'earlier' WHEN 'repeated' THEN 'done' ELSE 'held' END) STORED);
-- The transactions whose changes are staged with a group of their "own", but belong to the group "g".
CREATE TEMP TABLE merge_ties (own int, g int);
-- Whether the export has all versions of its rows, also of those that were deleted again. Empty up to release 0.5.
CREATE TEMP TABLE merge_log (is_complete bool);
-- The values that this server's row has in place of those of a repeated change, as texts by their columns (Bases.sql).
CREATE TEMP TABLE merge_twins (r int, newer jsonb);
-- Changes of definitions, roles and large objects, and truncations. A person has to repeat them, unless TimescaleDB
-- manages their object. "change" is only for people, and steps decide by the codes of DdlKind. Exports up to release
-- 0.6 name no transaction.
CREATE TEMP TABLE merge_unapplied (
    change text, transaction int8, action text, object text, table_name text, is_managed bool);
-- The columns that the loser has added, renamed or dropped (Migrations.sql). "number" is their attnum, or for an added
-- one the highest attnum at the fork. "missing" is the value that it got in existing rows.
CREATE TEMP TABLE merge_redefined (
    staged text, at_fork oid, name name, change text, number int, missing text, changed_by int8);
-- Each exported column, by its "place" in the export (Conversions.sql). Empty up to release 0.5.
--   number        its attnum; null if the loser has added it
--   file          that of its table at the fork; null if the loser has both altered the column and left that file
--   converted_by  the transactions that have changed its type
CREATE TEMP TABLE merge_layouts (staged text, at_fork oid, place int, number int, file oid, converted_by int8[]);
-- The names that it has given to labels of enums.
CREATE TEMP TABLE merge_labels (at_fork oid, label text);
-- Its new tables whose name another table had at the fork.
CREATE TEMP TABLE merge_namesakes (staged text, at_fork oid);
-- The creator of each of its new tables. Empty up to release 0.6.
CREATE TEMP TABLE merge_creations (staged text, created_by int8);
-- The transactions whose rows only fit the definitions that another one has changed. By "kind", that has changed a
-- type, dropped a column, or removed rows that the export therefore lacks.
CREATE TEMP TABLE merge_waiting (transaction int8, cause int8, kind text);
-- The changes of a table up to each TRUNCATE or DROP, and after the last. "file" is that of the fork, for a TRUNCATE.
CREATE TEMP TABLE merge_generations (
    staged text, at_fork oid, number int, first_row int, last_row int, ended_by int8, file oid);
-- Tables of which the loser has written rows that are not merged, and the range of their new keys, if known.
CREATE TEMP TABLE merge_incomplete (
    name text, why text DEFAULT 'was not exported', root regclass, key_column name, low int8, high int8,
    is_omitted bool DEFAULT false);
-- "columns" are those of the loser, and "matched" identify a row there. "modifications" are the values of #change
-- in the export, except i.
CREATE TEMP TABLE merge_tables (
    staged text, name text, rel regclass, root regclass, ancestors regclass[], columns name[], matched name[],
    inserted int8, updated int8, deleted int8, merged int8, renumbered int8, modifications "char"[], has_steps bool,
    new_keys int8);
CREATE INDEX ON merge_tables (staged);
CREATE INDEX ON merge_tables (root);
-- The columns that these tables have on this server:
--   number     the place in the loser's columns; null if it lacks the column
--   type       the type without domains
--   is_opaque  the type is not built in, so that its values are staged as text: reading them may run a role's code
--   typed      the expression for a staged value with its type and collation
--   form       how it could hold a key: integer, number, whole (the value as it is), text, bytes; null if it cannot
--   role, hint, is_touched, renewal, is_settled  its meaning (Roles.sql)
CREATE TEMP TABLE merge_columns (
    staged text, root regclass, name name, number int, type regtype, staged_type text, declared_type text,
    is_opaque bool, is_domain bool, typed text, form text, is_generated bool, is_identity bool, is_required bool,
    has_default bool, role text, hint text, is_touched bool, renewal float8, is_settled bool,
    PRIMARY KEY (staged, name));

CREATE FUNCTION exact_time(moment timestamptz) RETURNS text LANGUAGE sql AS $$
    SELECT to_char(moment AT TIME ZONE 'UTC', 'YYYYMMDDHH24MISS.US')
$$;

-- Names a postmaster on one side of the export's fork.
CREATE FUNCTION origin_of(started timestamptz) RETURNS text LANGUAGE sql AS $$
    SELECT format('fork=%s started=%s', fork, exact_time(started)) FROM merge_branch
$$;

CREATE FUNCTION describe_columns(t merge_tables) RETURNS SETOF merge_columns LANGUAGE sql AS $$
    SELECT t.staged, t.root, attname, array_position(t.columns, attname), y.oid::regtype,
           CASE WHEN is_opaque THEN 'text' ELSE format_type(y.oid, b.typmod) END, format_type(atttypid, atttypmod),
           is_opaque, y.oid <> atttypid,
           concat(quote_ident(attname), CASE WHEN is_opaque THEN '::' || format_type(y.oid, b.typmod) END,
                  CASE WHEN attcollation NOT IN (0, 100) THEN ' COLLATE ' || attcollation::regcollation::text END),
           CASE WHEN y.oid = ANY ('{int2,int4,int8}'::regtype[]) THEN 'integer'
                WHEN is_number(y.oid) THEN 'number'
                WHEN y.oid = ANY ('{uuid,oid}'::regtype[]) THEN 'whole'
                WHEN y.oid = 'bytea'::regtype THEN 'bytes'
                WHEN y.typcategory IN ('S', 'A', 'C', 'U') AND y.oid <> 'tsvector'::regtype THEN 'text' END,
           attgenerated <> '', attidentity = 'a', attnotnull OR d.typnotnull,
           atthasdef OR attidentity <> '' OR d.typdefaultbin IS NOT NULL, 'content', hint_of(attname, y.oid), false,
           NULL::float8, false
      FROM pg_attribute JOIN pg_type AS d ON d.oid = atttypid, base_type(atttypid, atttypmod) AS b
      JOIN pg_type AS y ON y.oid = b.type, LATERAL (SELECT y.oid >= 16384 AS is_opaque) AS o
     WHERE attrelid = t.rel AND attnum > 0 AND NOT attisdropped
$$;

-- Creates the table for the changes of a table, which is found by its OID at the fork, or else by its name. It has
-- the columns of both sides, as text until Values.sql converts them, and:
--   #change   i inserted, d deleted, m moved to another partition; u and o are the new values of an update and those
--             at the fork; k is this server's version of a row that the loser has updated or removed; b is the base
--             of a row with steps (Bases.sql); n is a newer version than k (ChangedRows.sql)
--   #net      in a step, the number of the net change of its row (Steps.sql)
--   #columns  the numbers of the columns that an update changes; of the others, o has the matched and short values
--   #unknown  the numbers of the columns whose value at the fork is unknown
--   #place    the position of this server's version
--   #differs  that version is not the same as the exported one of the fork
--   #partition  the partition that has received a written row
-- Only the tables of applications are found. A forged export must not write to catalogs, or to the merge's own tables.
CREATE PROCEDURE stage(staged text, name text, at_fork oid, columns name[], matched name[]) LANGUAGE plpgsql AS $$
DECLARE
    target regclass := find_target(staged, name, at_fork);
    t merge_tables;
BEGIN
    -- WAL has no value of a virtual column.
    matched := ARRAY(SELECT m FROM unnest(matched) AS m
                      WHERE m NOT IN (SELECT attname FROM pg_attribute WHERE attrelid = target AND attgenerated = 'v'));
    INSERT INTO merge_tables
    VALUES (staged, coalesce(target::text, name), target, root_of(target),
            ARRAY(SELECT target UNION SELECT relid FROM pg_partition_ancestors(target)), columns, matched)
    RETURNING * INTO t;
    INSERT INTO merge_columns SELECT * FROM describe_columns(t);
    EXECUTE format('CREATE TEMP TABLE %I ("#row" int, "#group" int, "#transaction" int8, "#change" "char", '
                   '"#is_held" bool DEFAULT false, "#columns" int[], "#unknown" int[], "#place" tid, '
                   '"#differs" bool, "#partition" oid, "#net" int %s)', staged,
                   (SELECT string_agg(format(', %I text', coalesce(c.name, l)), '')
                      FROM columns_of(t) AS c FULL JOIN unnest(columns) AS l ON l = c.name));
    CALL catch_wide_rows(staged);
END $$;
