-- Fits the lost rows to this server, which may or may not have repeated the loser's migrations.
--
-- A row is applied before a migration only if repeating the migration afterwards gives the loser's result.

-- A new table does not exist here as long as its name belongs to the table of the fork.
CREATE PROCEDURE map_tables() LANGUAGE sql AS $$
    WITH absent AS (
        UPDATE merge_tables AS t SET name = name || ' (new)', rel = NULL, root = NULL, ancestors = '{NULL}'
          FROM merge_namesakes AS n WHERE (n.staged, at_fork) = (t.staged, rel::oid) RETURNING t.staged)
    DELETE FROM merge_columns WHERE staged IN (TABLE absent)
$$;

-- The name that each exported column has here. A column of the fork is found by its number. An added one is found by
-- its name, unless that still belongs to a column of the fork.
CREATE TEMP VIEW merge_mapped_columns AS
SELECT t.staged, c.name, c.place, r.change, a.attname IS NULL AND r.change IN ('added', 'dropped') AS is_absent,
       CASE WHEN r.change IS NULL THEN c.name
            WHEN a.attname IS NOT NULL THEN a.attname
            WHEN EXISTS (SELECT FROM pg_attribute WHERE attrelid = t.rel AND attname = c.name)
            THEN format('(%s) %s', r.change, c.name)::name ELSE c.name END AS here
  FROM merge_tables AS t CROSS JOIN unnest(t.columns) WITH ORDINALITY AS c (name, place)
  LEFT JOIN merge_redefined AS r ON (r.staged, r.name, r.at_fork) = (t.staged, c.name, t.rel::oid)
  LEFT JOIN pg_attribute AS a ON attrelid = t.rel AND NOT attisdropped
        AND CASE r.change WHEN 'added' THEN attname = r.name AND attnum > r.number ELSE attnum = r.number END
 WHERE t.staged IN (SELECT staged FROM merge_redefined);

-- Stages tables again with those names, and without the values of columns that both sides have dropped.
CREATE PROCEDURE map_columns() LANGUAGE plpgsql AS $$
DECLARE
    m record;
    t merge_tables;
    own CONSTANT text := '"#row", "#net", "#group", "#transaction", "#change", "#columns", "#unknown"';
    place_of_gone int;
BEGIN
    FOR m IN
        SELECT staged, array_agg(here ORDER BY place) AS columns, count(DISTINCT here) = count(*) AS is_distinct,
               coalesce(array_agg(here ORDER BY place) FILTER (
                   WHERE c.name = ANY (matched) AND (is_absent AND matched = x.columns) IS NOT TRUE), '{}') AS matched,
               coalesce(array_agg(place::int) FILTER (WHERE is_absent AND change = 'dropped'), '{}') AS gone
          FROM merge_mapped_columns AS c JOIN merge_tables AS x USING (staged) WHERE is_same_system()
         GROUP BY staged HAVING bool_or(is_absent OR here <> c.name)
    LOOP
        SELECT * INTO t FROM merge_tables WHERE staged = m.staged;
        IF NOT m.is_distinct THEN
            PERFORM hold(format('SELECT "#group" FROM %I', t.staged),
                         format('both sides have renamed columns of %s', t.name), 'no-column', t.root);
            CONTINUE;
        END IF;
        DELETE FROM merge_tables WHERE staged = t.staged;
        DELETE FROM merge_columns WHERE staged = t.staged;
        UPDATE merge_redefined SET name = m.columns[array_position(t.columns, name)]
         WHERE staged = t.staged AND name = ANY (t.columns);
        EXECUTE format('ALTER TABLE %I RENAME TO merge_unmapped', t.staged);
        CALL stage(t.staged, t.name, t.rel, m.columns, m.matched);
        EXECUTE format('INSERT INTO %I (%s, %s) SELECT %2$s, %4$s FROM merge_unmapped; DROP TABLE merge_unmapped',
                       t.staged, own, list('%I', m.columns), list('%I', t.columns));
        FOREACH place_of_gone IN ARRAY m.gone LOOP
            EXECUTE format('UPDATE %I SET %I = NULL, "#columns" = array_remove("#columns", $1)',
                           t.staged, m.columns[place_of_gone]) USING place_of_gone;
        END LOOP;
        EXECUTE format('DELETE FROM %I WHERE "#columns" = ''{}''', t.staged);
    END LOOP;
END $$;

-- Gives renamed labels of enums the names that they still have here. An export has the last name of each label, so a
-- value with a former name means another label, which has got that name since.
CREATE PROCEDURE map_labels() LANGUAGE plpgsql AS $$
DECLARE
    m record;
BEGIN
    PERFORM hold(format(CASE WHEN c.type = typarray THEN 'SELECT "#group" FROM %I WHERE %3$L = ANY (%2$I::text[])'
                             ELSE 'SELECT "#group" FROM %I WHERE %I = %L' END, staged, c.name, enumlabel),
                 format('needs the lost renaming of a label of %s; repeat that', y.oid::regtype), 'definitions', c.root)
       FROM merge_labels JOIN pg_enum AS e ON e.oid = at_fork JOIN pg_type AS y ON y.oid = enumtypid
       JOIN merge_columns AS c ON c.type::oid IN (y.oid, typarray)
      WHERE is_same_system() AND label <> enumlabel::text;
    FOR m IN
        SELECT staged, c.name, label, enumlabel::text AS here, c.type = typarray AS is_array
          FROM merge_labels JOIN pg_enum AS e ON e.oid = at_fork JOIN pg_type AS y ON y.oid = enumtypid
          JOIN merge_columns AS c ON c.type::oid IN (y.oid, typarray)
         WHERE is_same_system() AND label NOT IN (SELECT o.enumlabel FROM pg_enum AS o WHERE o.enumtypid = y.oid)
    LOOP
        EXECUTE format(CASE WHEN m.is_array
                            THEN 'UPDATE %I SET %2$I = array_replace(%2$I::text[], $1, $2) WHERE %2$I LIKE ''{%%}'''
                            ELSE 'UPDATE %I SET %2$I = $2 WHERE %2$I = $1' END, m.staged, m.name) USING m.label, m.here;
    END LOOP;
END $$;

-- The tables that a lost transaction has made hypertables. It may have truncated them for that (Hypertables.sql).
CREATE TEMP TABLE merge_new_hypertables (id int8, number int, schema text, name text);

-- The changes that must not be repeated. An older export shows that only if all changes of definitions are skipped.
CREATE TEMP VIEW merge_unwanted_changes AS
SELECT change FROM merge_unapplied
 WHERE is_managed OR transaction IN (TABLE merge_skipped)
    OR action = 'truncated'
       AND (transaction, table_name) IN (SELECT id, schema || '.' || name FROM merge_new_hypertables)
    OR transaction IS NULL AND object IN ('table', 'column', 'default value', 'constraint', 'index', 'sequence', 'view')
       AND (SELECT bool_and(id IN (TABLE merge_skipped)) FROM merge_transactions WHERE changes_definitions);

CREATE TEMP VIEW merge_unapplied_report AS
SELECT change FROM merge_unapplied WHERE change NOT IN (TABLE merge_unwanted_changes);

-- Later rows have no value for a dropped column, and have values of the new type in a converted one.
CREATE PROCEDURE hold_waiting() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT g, CASE WHEN l.id IS NOT NULL AND kind = 'rows'
                   THEN format('wrote values that the export lacks, because transaction %s has removed their '
                               'table or column; get them from a restore to just before that', cause)
                   WHEN l.id IS NOT NULL THEN format('needs the definitions of transaction %s, which is skipped', cause)
                   ELSE 'needs a lost change of definitions; repeat that, then use --definitions-applied'
              END, 'definitions'
      FROM merge_options, merge_waiting AS w JOIN merge_transactions AS m ON m.id = w.transaction
      LEFT JOIN merge_skipped AS l ON l.id = cause
     WHERE CASE WHEN l.id IS NULL THEN NOT definitions_applied
                -- Conversions.sql holds only the changes that need the converted columns.
                WHEN kind = 'type' THEN cause NOT IN (SELECT unnest(converted_by) FROM merge_layouts)
                ELSE kind = 'rows' END
     ORDER BY l.id ON CONFLICT DO NOTHING;
    SELECT hold(format('SELECT "#group" FROM %I WHERE "#transaction" IN '
                       '(SELECT transaction FROM merge_waiting WHERE cause = %L)', staged, changed_by),
                format('has no value for the dropped column %s.%I; drop it here, too', root, name), 'definitions', root)
      FROM merge_redefined JOIN merge_columns USING (staged, name)
     WHERE change = 'dropped' AND changed_by NOT IN (TABLE merge_skipped);
    -- If old rows were given values in an added column, the repeated migration may do that to later rows as well.
    SELECT hold(format('SELECT "#group" FROM %1$I WHERE EXISTS (SELECT FROM %1$I AS b WHERE "#change" = ''u'' '
                       'AND %2$s) AND "#transaction" IN (SELECT id FROM merge_transactions WHERE committed >= %3$L)',
                       t.staged, touches(t, ARRAY[r.name]), m.committed),
                format('the column %s.%I does not exist', t.name, r.name), 'no-column', t.root)
      FROM merge_redefined AS r JOIN merge_tables AS t USING (staged) JOIN merge_transactions AS m ON m.id = changed_by
     WHERE change = 'added' AND (r.staged, r.name) NOT IN (SELECT c.staged, c.name FROM merge_columns AS c);
$$;

-- Returns numbers for a column that follow those of both servers; null if there are no such numbers. A dry run
-- only computes them. Unlike setval, nextval cannot move the sequence back while clients use it.
CREATE FUNCTION draw_numbers(c merge_columns, s pg_sequence, amount int) RETURNS int8[] LANGUAGE plpgsql AS $$
DECLARE
    passed_max CONSTANT int := 1000000;
    last numeric := coalesce(pg_sequence_last_value(s.seqrelid), s.seqstart::numeric - s.seqincrement);
    lost int8[] := ARRAY(SELECT value FROM merge_sequences WHERE seq = s.seqrelid);
    passed numeric;
BEGIN
    -- The loser has dropped the sequence with its column, so only the rows may show how far it had come.
    IF c.form = 'integer' THEN
        EXECUTE format('SELECT $1 || ARRAY[min("#1"), max("#1")]::int8[] FROM %s AS i',
                       changes(c.root, ARRAY[c.name], '{i}')) INTO lost USING lost;
    ELSIF lost = '{}' AND has_rows(format('SELECT FROM %I WHERE "#change" = ''i'' AND %I IS NOT NULL',
                                          c.staged, c.name)) THEN
        RETURN NULL;
    END IF;
    passed := (SELECT greatest(0, max(ceil((value - last) / s.seqincrement))) FROM unnest(lost) AS value);
    IF passed > passed_max OR last + (passed + amount) * s.seqincrement NOT BETWEEN s.seqmin AND s.seqmax THEN
        RETURN NULL;
    END IF;
    UPDATE merge_options SET has_undrawn_numbers = dry_run;
    RETURN ARRAY(SELECT CASE WHEN dry_run THEN (last + i * s.seqincrement)::int8 ELSE nextval(s.seqrelid) END
                   FROM merge_options, generate_series(1, passed + amount) AS i OFFSET passed);
END $$;

-- Gives some inserts the default of a column.
CREATE PROCEDURE set_defaults(t merge_tables, c merge_columns, condition text) LANGUAGE plpgsql AS $$
DECLARE
    inserts text := format('FROM %I WHERE "#change" = ''i'' AND %s', t.staged, condition);
    draw CONSTANT text := 'nextval(%L::regclass)';
    expression text := (
        SELECT CASE WHEN attidentity = '' THEN coalesce(pg_get_expr(adbin, adrelid), pg_get_expr(typdefaultbin, 0))
                    ELSE format(draw, pg_get_serial_sequence(t.root::text, c.name)::regclass) END
          FROM pg_attribute JOIN pg_type AS y ON y.oid = atttypid
          LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) WHERE attrelid = t.rel AND attname = c.name);
    source pg_sequence;
    rows int[];
    numbers int8[];
BEGIN
    EXECUTE 'SELECT array_agg("#row" ORDER BY "#row") ' || inserts INTO rows;
    -- A default can name any sequence, also one that the table's owner may not use.
    SELECT s.* INTO source FROM pg_sequence AS s JOIN pg_class ON oid = t.root
     WHERE strpos(expression, format(draw, seqrelid::regclass)) > 0
       AND has_sequence_privilege(relowner, seqrelid, 'USAGE, UPDATE');
    IF FOUND AND rows IS NOT NULL THEN
        numbers := draw_numbers(c, source, cardinality(rows));
    END IF;
    IF numbers IS NOT NULL THEN
        expression := replace(expression, format(draw, source.seqrelid::regclass), 'drawn.number');
    END IF;
    IF expression !~ 'nextval' THEN
        PERFORM run_as_owner(t.rel, format(
            'UPDATE %I SET %I = %s FROM unnest(%L::int[], %L::int8[]) AS drawn (r, number) WHERE "#row" = drawn.r',
            t.staged, c.name, untyped(c, format('(%s)::%s', expression, c.declared_type)), rows, numbers));
    ELSE
        PERFORM hold('SELECT "#group" ' || inserts, format('the column %s.%I needs a value', t.name, c.name),
                     'no-value', t.root);
    END IF;
END $$;

-- After a skipped DROP COLUMN, inserts get the column's default, and updates leave it alone. An update has also erased
-- the value that an earlier transaction of its group may have written.
CREATE PROCEDURE follow_skipped_column_drops() LANGUAGE plpgsql AS $$
DECLARE
    m record;
BEGIN
    FOR m IN
        SELECT t, c, changed_by, committed,
               format('"#transaction" IN (SELECT unnest(%L::int8[]))',
                      ARRAY(SELECT transaction FROM merge_waiting WHERE cause = changed_by)) AS is_later,
               (SELECT ' AND NOT ' || is_after(added_by) FROM merge_replaced_columns AS r
                 WHERE (r.staged, r.place) = (c.staged, c.number)) AS until_replaced
          FROM merge_redefined JOIN merge_columns AS c USING (staged, name) JOIN merge_writable ON (t).staged = c.staged
          JOIN merge_transactions ON id = changed_by
         WHERE change = 'dropped' AND changed_by IN (TABLE merge_skipped) AND c.number > 0 AND NOT is_generated
    LOOP
        PERFORM hold(format('SELECT "#group" FROM %I WHERE %s AND "#change" IN (''i'', ''u'') '
                            'AND "#group" IN (SELECT g FROM merge_transactions WHERE committed < %L)',
                            (m.t).staged, m.is_later, m.committed),
                     format('may have written a value of %s.%I that was erased after transaction %s; enter its rows '
                            'by hand', (m.t).name, (m.c).name, m.changed_by), 'definitions', (m.t).root);
        m.is_later := concat(m.is_later, m.until_replaced);
        EXECUTE format('UPDATE %1$I SET "#columns" = array_remove("#columns", %2$s) WHERE %3$s; '
                       'DELETE FROM %1$I WHERE "#columns" = ''{}''', (m.t).staged, (m.c).number, m.is_later);
        IF (m.c).has_default THEN
            CALL set_defaults(m.t, m.c, m.is_later);
        END IF;
    END LOOP;
END $$;

-- A row from before a skipped TRUNCATE does not mean the later row that has got the key of its parent.
CREATE PROCEDURE hold_references_across_truncations() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT child_group, 'refers to a key that was used again after a TRUNCATE', 'definitions'
      FROM merge_generations AS former JOIN merge_transactions AS truncation ON truncation.id = former.ended_by
      JOIN merge_generations AS later ON later.staged = former.staged AND later.number > former.number
      JOIN merge_links ON parent BETWEEN later.first_row AND later.last_row
      JOIN merge_transactions AS writer ON writer.g = child_group AND writer.committed < truncation.committed
     WHERE former.ended_by IN (TABLE merge_skipped) ON CONFLICT DO NOTHING
$$;

-- The TRUNCATEs and DROPs that are not skipped. Another file shows that this server may have repeated a TRUNCATE.
CREATE TEMP VIEW merge_removals AS
SELECT staged, number, ended_by, CASE WHEN g.file IS NULL THEN 'DROP' ELSE 'TRUNCATE' END AS command,
       NOT EXISTS (SELECT FROM pg_class WHERE oid = at_fork AND relfilenode = coalesce(g.file, relfilenode)) AS is_seen
  FROM merge_generations AS g WHERE ended_by IS NOT NULL AND ended_by NOT IN (TABLE merge_skipped);

CREATE TEMP TABLE merge_doubted_truncations (staged text, number int);

-- A rewrite gives a table another file, too. But it keeps the rows of the fork and of merges, or writes them itself.
-- There is no doubt once a merge has applied the TRUNCATE or later rows, which another one would destroy.
CREATE PROCEDURE doubt_truncations() LANGUAGE plpgsql AS $$
DECLARE
    one merge_tables;
    numbers int[];
BEGIN
    FOR one IN SELECT * FROM merge_tables WHERE rel IS NOT NULL AND staged IN (SELECT staged FROM merge_removals) LOOP
        EXECUTE format($query$
            WITH earlier AS (SELECT g, id FROM merge_transactions JOIN merge_held USING (g) WHERE state = 'earlier')
            SELECT array_agg(number) FROM merge_removals WHERE staged = $1 AND is_seen AND number >= ALL (
                SELECT number + 1 FROM merge_generations WHERE staged = $1 AND ended_by IN (SELECT id FROM earlier)
                UNION SELECT number FROM merge_generations WHERE staged = $1 AND EXISTS (
                          SELECT FROM (SELECT "#row", "#group" FROM %I) AS b JOIN earlier ON g = "#group"
                           WHERE "#row" BETWEEN first_row AND last_row))
            $query$, one.staged) INTO numbers USING one.staged;
        CONTINUE WHEN numbers IS NULL;
        IF one.staged IN (SELECT (t).staged FROM merge_writable) THEN
            CONTINUE WHEN NOT EXISTS (SELECT FROM ask_owner(one.rel, format(
                'SELECT 1 FROM (SELECT xmin::text::int8 FROM ONLY %s) AS a ("#transaction") '
                'WHERE (%s) IS NOT TRUE LIMIT 1', one.rel, is_written_since_fork(one))));
        END IF;
        INSERT INTO merge_doubted_truncations SELECT one.staged, unnest(numbers);
    END LOOP;
END $$;

-- Rows before a removal are applied until it is repeated, and are left out then. Rows after it wait for it.
-- They may live on in a copy, so they count as back only with the removal, and a DROP only with the earlier inserts
-- into new tables.
CREATE PROCEDURE follow_removals() LANGUAGE plpgsql AS $$
DECLARE
    is_applied bool := (SELECT definitions_applied FROM merge_options);
    x record;
BEGIN
    INSERT INTO merge_held
    SELECT m.g, format(CASE WHEN is_seen THEN 'its %s of %s was not repeated, or a rewrite hides that'
                            ELSE 'its %s of %s was not repeated' END, r.command, t.name), 'definitions', t.root
      FROM merge_removals AS r JOIN merge_tables AS t USING (staged) JOIN merge_transactions AS m ON m.id = ended_by
     WHERE NOT is_seen OR (staged, number) IN (TABLE merge_doubted_truncations) ON CONFLICT DO NOTHING;
    FOR x IN
        SELECT DISTINCT ON (staged, g.number) t.name, t.root, r.command, r.ended_by, is_removed,
               format('FROM %I WHERE "#row" BETWEEN %s AND %s', staged, first_row, last_row) AS rows
          FROM merge_generations AS g JOIN merge_removals AS r USING (staged) JOIN merge_tables AS t USING (staged),
               LATERAL (SELECT is_seen AND is_applied
                           AND (staged, r.number) NOT IN (TABLE merge_doubted_truncations)) AS s (is_removed)
         WHERE CASE WHEN g.number <= r.number THEN is_seen ELSE NOT is_removed END
         ORDER BY staged, g.number, is_removed DESC, r.number
    LOOP
        IF x.is_removed THEN
            EXECUTE format('WITH removed AS (DELETE %s RETURNING "#group") INSERT INTO merge_prerequisites '
                           'SELECT DISTINCT g, "#group" FROM removed, merge_transactions WHERE id = $1', x.rows)
              USING x.ended_by;
        ELSE
            PERFORM hold('SELECT "#group" ' || x.rows,
                         format('depends on the lost %s of %s; repeat that and use --definitions-applied, or skip it '
                                'with --skip=%s', x.command, x.name, x.ended_by), 'definitions', x.root);
        END IF;
    END LOOP;
    FOR x IN SELECT staged FROM merge_new_tables WHERE EXISTS (TABLE merge_prerequisites) LOOP
        EXECUTE format($query$
            INSERT INTO merge_prerequisites
            SELECT DISTINCT copier.g, dropper.g FROM merge_transactions AS copier, merge_transactions AS dropper
             WHERE copier.g IN (SELECT "#group" FROM %I WHERE "#change" = 'i') AND copier.committed < dropper.committed
               AND dropper.id IN (SELECT ended_by FROM merge_removals WHERE command = 'DROP')
            $query$, x.staged);
    END LOOP;
END $$;

-- The sequences that a lost TRUNCATE may have restarted.
CREATE TEMP VIEW merge_restartable AS
SELECT staged, c.name AS col, seqrelid::regclass AS seq, sign(seqincrement::numeric) AS direction
  FROM merge_tables JOIN merge_columns AS c USING (staged)
  JOIN pg_attribute ON attrelid = ANY (ancestors) AND attname = c.name
  JOIN pg_depend ON (refclassid, refobjid, refobjsubid) = ('pg_class'::regclass, attrelid, attnum)
  JOIN pg_sequence ON (classid, objid) = ('pg_class'::regclass, seqrelid)
 WHERE form = 'integer' AND staged IN (SELECT staged FROM merge_generations);

-- The export has their last values, but they must also pass the earlier rows that come back. A number beyond all that
-- the loser has logged was chosen by a client.
CREATE PROCEDURE pass_keys_before_restarts() LANGUAGE plpgsql AS $$
DECLARE
    s merge_restartable;
    furthest int8;
BEGIN
    FOR s IN TABLE merge_restartable LOOP
        EXECUTE format('SELECT max(%2$I * $1) * $1 FROM %1$I WHERE "#change" = ''i'' '
                       'AND "#group" NOT IN (SELECT g FROM merge_held) '
                       'AND %2$I * $1 <= (SELECT max(greatest(low * $1, high * $1)) FROM merge_draws)',
                       s.staged, s.col) INTO furthest USING s.direction;
        CONTINUE WHEN furthest IS NULL;
        UPDATE merge_sequences SET value = greatest(value * s.direction, furthest * s.direction) * s.direction
         WHERE seq = s.seq;
        UPDATE merge_serials SET is_drawn = true WHERE (staged, col) = (s.staged, s.col);
    END LOOP;
END $$;
