-- Asks about lost values whose column may mean something else here, because only one side has converted or replaced it.

-- The columns of applications that this server has added or altered since the fork.
CREATE TEMP VIEW merge_altered_columns AS
WITH ids AS MATERIALIZED (SELECT first, count_ids_from(first) AS used FROM first_after_fork() AS first)
SELECT staged, attrelid, attname AS name, attnum, a.xmin AS altered_by
  FROM merge_tables JOIN pg_attribute AS a ON attrelid = rel, ids
 WHERE attnum > 0 AND NOT attisdropped AND without_epoch(a.xmin::text::int8 - first) < used;

-- Returns a query of the groups that cannot be applied without their values of a column.
CREATE FUNCTION groups_needing(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format('SELECT "#group" FROM %I AS b WHERE "#group" > carried_group() AND %s', c.staged, needs(c))
$$;

CREATE FUNCTION doubt_values(c merge_columns, query text, cause text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    name text := name_of(c.root, c.name);
    groups int[];
BEGIN
    EXECUTE format('SELECT array_agg(DISTINCT g) FROM (%s) AS q (g) JOIN merge_open USING (g)', query) INTO groups;
    INSERT INTO merge_doubts
    SELECT 'verbatim ' || name,
           format('The lost values of %s may have another unit or meaning, because %s. Should they be written as they '
                  'are? If not, enter the rows by hand, and skip their transactions with --skip=ID,...', name, cause),
           example_of(c.staged, NULL, c.name), groups, true,
           ARRAY['Yes, they mean the same, or I will correct them afterwards'],
           ARRAY[for_this_loss('verbatim ' || name)]
     WHERE groups IS NOT NULL;
END $$;

CREATE FUNCTION hold_values(c merge_columns, query text, cause text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF NOT c.is_generated AND NOT is_decided(c, 'verbatim') THEN
        PERFORM hold(query, format('its values of %s.%I may not fit, because %s', c.root, c.name, cause),
                     'definitions', c.root);
        PERFORM doubt_values(c, query, cause);
    END IF;
END $$;

-- The altered columns of tables that have left their file of the fork.
CREATE TEMP TABLE merge_rewritten_columns (LIKE merge_altered_columns, may_be_converted bool);

-- TYPE ... USING can keep the type, and VACUUM FULL also alters a column that was added with a default. But a
-- conversion replaces the column's default, the TOAST table and all rows, so one of these from the fork rules it out.
CREATE PROCEDURE find_rewritten_columns() LANGUAGE plpgsql AS $$
DECLARE
    searched_max CONSTANT int := 100000;
    first xid := without_epoch(first_after_fork())::text::xid;
    doubted oid;
BEGIN
    INSERT INTO merge_rewritten_columns
    SELECT a.*, age(first) >= ALL (
               SELECT age(d.xmin) FROM pg_attrdef AS d WHERE (adrelid, adnum) = (a.attrelid, a.attnum)
               UNION ALL SELECT age(toast.xmin) FROM pg_attribute AS toast WHERE toast.attrelid = reltoastrelid)
      FROM merge_altered_columns AS a JOIN pg_class ON oid = a.attrelid
      JOIN merge_columns AS c USING (staged, name)
      JOIN merge_layouts AS l ON (l.staged, at_fork, l.place) = (a.staged, a.attrelid, c.number)
     WHERE relfilenode <> l.file;
    FOREACH doubted IN ARRAY ARRAY(SELECT DISTINCT attrelid FROM merge_rewritten_columns WHERE may_be_converted) LOOP
        PERFORM ask_owner(doubted, format(
            'SELECT 1 FROM (SELECT xmin FROM ONLY %s LIMIT %s) AS r (writer) WHERE age(writer) > age(%L::xid) LIMIT 1',
            doubted::regclass, searched_max, first));
        IF FOUND THEN
            UPDATE merge_rewritten_columns SET may_be_converted = false WHERE attrelid = doubted;
        END IF;
    END LOOP;
END $$;

-- The columns that were altered by the transaction that has copied their table, or has rebuilt its indexes.
CREATE TEMP VIEW merge_compacted_columns AS
SELECT staged, name FROM merge_rewritten_columns
 WHERE NOT may_be_converted AND EXISTS (
       SELECT FROM pg_class AS c WHERE c.xmin = altered_by AND relfilenode <> oid
          AND oid = ANY (attrelid || ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = attrelid)));

-- A deletion writes no value, and is held anyway if its row has other values here.
CREATE PROCEDURE hold_own_conversions() LANGUAGE sql AS $$
    SELECT hold_values(c, format('%s AND ("#change" <> ''d'' OR %L)', groups_needing(c), c.name = ANY (t.matched)),
                       CASE WHEN a.attnum <> l.number THEN 'the current primary has given that name to another column'
                            ELSE 'the current primary has altered that column and rewritten its table' END)
      FROM merge_layouts AS l JOIN merge_columns AS c ON (c.staged, c.number) = (l.staged, l.place)
      JOIN merge_altered_columns AS a ON (a.staged, a.name, attrelid) = (c.staged, c.name, at_fork)
      JOIN merge_tables AS t ON t.staged = c.staged
     WHERE a.attnum <> l.number
        OR (c.staged, c.name) IN (SELECT staged, name FROM merge_rewritten_columns WHERE may_be_converted)
$$;

-- Of the rows from before a conversion, the export has only its results. No answer makes those right.
CREATE PROCEDURE hold_skipped_conversions() LANGUAGE plpgsql AS $$
DECLARE
    m record;
BEGIN
    FOR m IN
        SELECT c, id, format('(SELECT g FROM merge_transactions WHERE committed < %L)', committed) AS earlier,
               format('%s AND "#group" IN (SELECT g FROM merge_transactions JOIN merge_waiting ON transaction = id '
                      'WHERE cause = %s)', groups_needing(c), id) AS waiting
          FROM merge_layouts AS l JOIN merge_columns AS c ON (c.staged, c.number) = (l.staged, l.place)
          JOIN merge_skipped ON id = ANY (converted_by) JOIN merge_transactions USING (id)
    LOOP
        PERFORM hold(format('%s AND "#group" IN %s', m.waiting, m.earlier),
                     format('the export has its values of %s.%I only as transaction %s has converted them; get them '
                            'from a restore to just before that', (m.c).root, (m.c).name, m.id),
                     'definitions', (m.c).root);
        PERFORM hold_values(m.c, format('%s AND "#group" NOT IN %s', m.waiting, m.earlier),
                            format('they follow its conversion by transaction %s, which is skipped', m.id));
    END LOOP;
END $$;

-- Notes the lost writes that a migration of this server has not seen: one that the loser never ran, or one that has
-- updated them there, and is left out as repeated work.
CREATE PROCEDURE find_unmigrated_rows() LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
    redone int8[] := ARRAY(SELECT id FROM merge_migration_parts JOIN merge_confirmed USING (id));
BEGIN
    FOR t IN
        SELECT * FROM merge_tables WHERE staged IN (
            SELECT staged FROM merge_altered_columns JOIN merge_columns USING (staged, name)
             WHERE number IS NULL OR NOT EXISTS (SELECT FROM merge_transactions WHERE changes_definitions)
                                     AND (staged, name) NOT IN (TABLE merge_compacted_columns)
            EXCEPT TABLE merge_new_tables)
    LOOP
        EXECUTE format('INSERT INTO merge_unmigrated SELECT DISTINCT $1, "#transaction" FROM %I '
                       'WHERE "#change" IN (''i'', ''u'') AND "#group" NOT IN (SELECT g FROM merge_held)', t.staged)
          USING t.root;
    END LOOP;
    FOR t IN SELECT * FROM merge_tables WHERE has_steps AND redone <> '{}' LOOP
        EXECUTE format($query$
            INSERT INTO merge_unmigrated
            SELECT DISTINCT $1, b."#transaction" FROM %1$I AS b JOIN %1$I AS migrated USING ("#net")
             WHERE migrated."#transaction" = ANY ($2) AND migrated."#change" = 'u' AND b."#row" < migrated."#row"
               AND b."#change" IN ('i', 'u')
            $query$, original_of(t)) USING t.root, redone;
    END LOOP;
END $$;

-- This server's tables of migrations, with the number of records that the loser has written there.
CREATE TEMP TABLE merge_record_tables (root regclass, lost int8 DEFAULT 0);

-- They only yield a warning, so none is read that could delay or stop the merge. Each tenant may have its own.
CREATE PROCEDURE find_record_tables() LANGUAGE plpgsql AS $$
DECLARE
    tables_max CONSTANT int := 10;
    pages_max CONSTANT int := 1000;
    t merge_tables;
BEGIN
    INSERT INTO merge_record_tables
    SELECT rel FROM catalog_tables JOIN pg_class ON oid = rel
     WHERE recording_of(rel::text, rel) = 'known' AND relpages <= pages_max
       AND NOT (is_partition OR is_partitioned OR relrowsecurity)
       AND pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'USAGE')
       AND NOT EXISTS (SELECT FROM pg_locks WHERE relation = rel AND mode = 'AccessExclusiveLock')
     ORDER BY schema NOT IN (SELECT schema FROM catalog_tables JOIN merge_tables USING (rel)), rel LIMIT tables_max;
    INSERT INTO merge_searched SELECT root FROM merge_record_tables;
    FOR t IN SELECT * FROM merge_tables WHERE rel IN (SELECT root FROM merge_record_tables) LOOP
        EXECUTE format($query$
            UPDATE merge_record_tables SET lost = (
                SELECT count(DISTINCT coalesce(nullif("#net", 0), "#row")) FROM %I WHERE "#change" IN ('i', 'u'))
             WHERE root = $1
            $query$, t.staged) USING t.rel;
    END LOOP;
END $$;

-- A migration that only updates rows shows by its record, which does not name their tables.
CREATE PROCEDURE find_new_records() LANGUAGE plpgsql AS $$
DECLARE
    r merge_record_tables;
BEGIN
    FOR r IN TABLE merge_record_tables LOOP
        PERFORM ask_owner(r.root, format(
            'SELECT 1 FROM (SELECT xmin::text::int8 FROM ONLY %s) AS a ("#transaction") WHERE %s HAVING count(*) > %s',
            r.root, is_written_since_fork(NULL), r.lost));
        IF FOUND THEN
            INSERT INTO merge_unmigrated
            SELECT r.root, id, true FROM merge_transactions WHERE g NOT IN (SELECT g FROM merge_held);
        END IF;
    END LOOP;
END $$;
