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
    own CONSTANT text := '"#row", "#group", "#transaction", "#change", "#columns", "#unknown"';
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

CREATE TEMP VIEW merge_left_out AS SELECT id FROM merge_skipped UNION SELECT unnest(skipped) FROM merge_options;

-- Later rows have no value for a dropped column, and have values of the new type in a converted one.
CREATE PROCEDURE hold_waiting() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT g, CASE WHEN l.id IS NOT NULL THEN format('needs the definitions of transaction %s, which stays out', cause)
                   ELSE 'needs a lost change of definitions; repeat that, then use '
                        || spell_option('definitions_applied', '1') END, 'definitions'
      FROM merge_options, merge_waiting AS w JOIN merge_transactions AS m ON m.id = w.transaction
      LEFT JOIN merge_left_out AS l ON l.id = cause
     WHERE l.id IS NOT NULL OR NOT definitions_applied ORDER BY l.id ON CONFLICT DO NOTHING;
    SELECT hold(format('SELECT "#group" FROM %I WHERE "#transaction" IN (SELECT transaction FROM merge_waiting)',
                       staged),
                format('has no value for the dropped column %s.%I; drop it here, too', root, name), 'definitions', root)
      FROM merge_redefined JOIN merge_columns USING (staged, name) WHERE change = 'dropped';
    -- If old rows were given values in an added column, the repeated migration may do that to later rows as well.
    SELECT hold(format('SELECT "#group" FROM %1$I WHERE EXISTS (SELECT FROM %1$I AS b WHERE "#change" = ''u'' '
                       'AND %2$s) AND "#transaction" IN (SELECT id FROM merge_transactions WHERE committed >= %3$L)',
                       t.staged, touches(t, ARRAY[r.name]), m.committed),
                format('the column %s.%I does not exist', t.name, r.name), 'no-column', t.root)
      FROM merge_redefined AS r JOIN merge_tables AS t USING (staged) JOIN merge_transactions AS m ON m.id = added_by
     WHERE (r.staged, r.name) NOT IN (SELECT c.staged, c.name FROM merge_columns AS c);
$$;

-- A row from before a skipped TRUNCATE does not mean the later row that has got the key of its parent.
CREATE PROCEDURE hold_references_across_truncations() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT child_group, 'refers to a key that was used again after a TRUNCATE', 'definitions'
      FROM merge_generations AS former JOIN merge_transactions AS truncation ON truncation.id = former.ended_by
      JOIN merge_generations AS later ON later.staged = former.staged AND later.number > former.number
      JOIN merge_links ON parent BETWEEN later.first_row AND later.last_row
      JOIN merge_transactions AS writer ON writer.g = child_group AND writer.committed < truncation.committed
     WHERE former.ended_by IN (TABLE merge_left_out) ON CONFLICT DO NOTHING
$$;

-- The TRUNCATEs and DROPs that are not skipped. Another file shows that this server may have repeated a TRUNCATE.
CREATE TEMP VIEW merge_removals AS
SELECT staged, number, ended_by, CASE WHEN g.file IS NULL THEN 'DROP' ELSE 'TRUNCATE' END AS command,
       NOT EXISTS (SELECT FROM pg_class WHERE oid = at_fork AND relfilenode = coalesce(g.file, relfilenode)) AS is_seen
  FROM merge_generations AS g WHERE ended_by IS NOT NULL AND ended_by NOT IN (TABLE merge_left_out);

-- Rows before a removal are applied until it is repeated, and are left out then. Rows after it wait for it.
CREATE PROCEDURE follow_removals() LANGUAGE plpgsql AS $$
DECLARE
    is_applied bool := (SELECT definitions_applied FROM merge_options);
    x record;
BEGIN
    INSERT INTO merge_held
    SELECT m.g, format('its %s of %s was not repeated', r.command, t.name), 'definitions', t.root
      FROM merge_removals AS r JOIN merge_tables AS t USING (staged) JOIN merge_transactions AS m ON m.id = ended_by
     WHERE NOT is_seen ON CONFLICT DO NOTHING;
    FOR x IN
        SELECT DISTINCT ON (staged, g.number) t.name, t.root, r.command, r.ended_by, is_removed,
               format('FROM %I WHERE "#row" BETWEEN %s AND %s', staged, first_row, last_row) AS rows
          FROM merge_generations AS g JOIN merge_removals AS r USING (staged) JOIN merge_tables AS t USING (staged),
               LATERAL (SELECT is_seen AND is_applied) AS s (is_removed)
         WHERE CASE WHEN g.number <= r.number THEN is_seen ELSE NOT is_removed END
         ORDER BY staged, g.number, is_removed DESC, r.number
    LOOP
        IF x.is_removed THEN
            EXECUTE 'DELETE ' || x.rows;
        ELSE
            PERFORM hold('SELECT "#group" ' || x.rows,
                         format('depends on the lost %s of %s; repeat that and use %s, or leave it out with %s',
                                x.command, x.name, spell_option('definitions_applied', '1'),
                                spell_option('skip', x.ended_by::text)), 'definitions', x.root);
        END IF;
    END LOOP;
END $$;

-- The transactions with which this server has changed definitions since the fork, apart from merges.
CREATE TEMP VIEW merge_own_migrations AS
SELECT id FROM (SELECT xmin::text::int8 FROM pg_class UNION SELECT xmin::text::int8 FROM pg_attribute
                UNION SELECT xmin::text::int8 FROM pg_depend UNION SELECT xmin::text::int8 FROM pg_enum
                EXCEPT SELECT xmin::text::int8 FROM pg_type WHERE typnamespace = to_regnamespace('primacy_merge')
               ) AS x (id), first_after_fork() AS first
 WHERE without_epoch(id - first) < count_ids_from(first);

-- The columns in which two runs of a migration write the same. A tool's record also describes the run itself.
CREATE TEMP VIEW merge_repeatable_columns AS
SELECT c.staged, c.name, c.number, is_record,
       ((c.staged, c.name) IN (SELECT staged, col FROM merge_serials)
        OR c.type = ANY ('{uuid,timestamp,timestamptz}'::regtype[])) AND NOT is_record AS is_drawn
  FROM merge_tables AS t JOIN merge_columns AS c USING (staged), LATERAL (
       SELECT (t.name ~* ('[.]"?_*(((schema|diesel_schema|django|knex|prisma|sqlx|drizzle)_)?migrations|schema_version'
                          '|flyway_schema_history|alembic_version|goose_db_version|databasechangelog|sequelizemeta'
                          '|efmigrationshistory|doctrine_migration_versions)"?$')
               OR t.root IN (SELECT root FROM merge_decisions WHERE verb = 'migrations'))
              AND NOT EXISTS (SELECT FROM merge_foreign_keys WHERE parent = t.root)) AS r (is_record)
 WHERE c.number > 0 AND NOT is_generated
   AND NOT (c.type = ANY ('{timestamp,timestamptz}'::regtype[]) AND (has_default OR is_record))
   AND NOT (is_record AND (c.name ~* '^(execution_time|installed_by|deployment_id|batch)$'
                           OR c.name = 'id' AND (has_default OR t.name ~ '_prisma_migrations')));

-- A repeated migration has written its rows itself: its record, and rows that it inserts along with its definitions.
-- Each lost row that has such a twin is left out. A person must compare if the twin has another ID, to which lost rows
-- do not refer, or if the migration has filled a new table differently.
CREATE PROCEDURE omit_rows_of_repeated_migrations() LANGUAGE plpgsql AS $$
DECLARE
    m record;
    own int8[];
    candidates int[];
    twins int[];
    has_other_ids bool;
    seeded int8;
BEGIN
    IF NOT EXISTS (SELECT FROM merge_options, merge_transactions WHERE definitions_applied AND changes_definitions) THEN
        RETURN;
    END IF;
    own := ARRAY(TABLE merge_own_migrations);
    FOR m IN
        SELECT t, c.*, y.xmin::text::int8 AS creator, EXISTS (
                   SELECT FROM pg_attribute AS a
                    WHERE attrelid = typrelid AND a.xmin::text::int8 = ANY (own) AND a.xmin <> y.xmin
                      AND typrelid NOT IN (SELECT rel FROM merge_indexes)) AS is_altered_without_key
          FROM merge_writable JOIN pg_type AS y ON typrelid = (t).rel, LATERAL (
               SELECT is_record, string_agg(quote_ident(name), ', ' ORDER BY number) FILTER (WHERE is_drawn) AS ids,
                      string_agg(quote_ident(name), ', ' ORDER BY number) FILTER (WHERE NOT is_drawn) AS content,
                      string_agg(format('CASE WHEN %s <> ALL (b."#columns") THEN o.%2$I ELSE b.%2$I END AS %2$I',
                                        number, name), ', ') AS completed
                 FROM merge_repeatable_columns WHERE staged = (t).staged GROUP BY is_record) AS c
    LOOP
        EXECUTE format($query$
            SELECT array_agg("#row") FROM %I
             WHERE "#group" NOT IN (SELECT g FROM merge_held WHERE state = 'earlier')
               AND CASE WHEN $1 THEN "#change" = 'i' OR "#change" = 'u' AND $3 WHEN "#change" <> 'i' THEN false
                        WHEN $2 THEN "#group" IN (SELECT g FROM merge_transactions WHERE changes_definitions)
                        ELSE "#transaction" IN (SELECT id FROM merge_transactions WHERE changes_definitions) END
            $query$, (m.t).staged) INTO candidates USING m.is_record, m.creator = ANY (own),
                                                         'id' <> ALL ((m.t).columns);
        CONTINUE WHEN candidates IS NULL;
        SELECT coalesce(array_agg(pair[1]), '{}'), bool_or(pair[2] = 1) INTO twins, has_other_ids
          FROM ask_owner((m.t).rel, format($query$
               SELECT ARRAY[r, (lost.ids <> kept.ids)::int]
                 FROM (SELECT %1$s, "#row"
                         FROM (SELECT "#row", %2$s FROM %3$s AS b LEFT JOIN %4$s AS o USING ("#row")) AS q
                        WHERE "#row" IN (SELECT unnest(%5$L::int[]))) AS lost (content, ids, n, r)
                 JOIN (SELECT %1$s FROM ONLY %6$s
                        WHERE xmin::text::int8 = ANY (%7$L::int8[])
                           OR %8$L AND (xmin::text::int8 - %9$L::int8) & 4294967295 < %10$L::int8
                      ) AS kept (content, ids, n) USING (content, n)
               $query$,
               format('ROW(%1$s)::text COLLATE "C", ROW(%2$s)::text, row_number() OVER '
                      '(PARTITION BY ROW(%1$s)::text COLLATE "C" ORDER BY ROW(%2$s)::text)', m.content, m.ids),
               m.completed, typed(m.t, '{i,u}'), typed(m.t, '{o}'), candidates, (m.t).rel, own, m.is_record,
               first_after_fork(), count_ids_from(first_after_fork()))) AS answer, CAST(answer AS int[]) AS pair;
        seeded := CASE WHEN m.creator = ANY (own) AND NOT m.is_record THEN (SELECT ask_owner((m.t).rel, format(
                      'SELECT count(*) FROM ONLY %s WHERE xmin::text = %L', (m.t).rel, m.creator)))::int8 END;
        -- A rewrite or a backfill also writes the rows that were there before, which may equal a lost one by chance.
        IF has_other_ids OR twins <> '{}' AND m.is_altered_without_key AND NOT m.is_record
           OR seeded > 0 AND cardinality(twins) < greatest(seeded, cardinality(candidates)) THEN
            PERFORM hold(format('SELECT "#group" FROM %I WHERE "#row" IN (SELECT unnest(%L::int[]))',
                                (m.t).staged, candidates),
                         format('wrote rows to %s that the repeated migration may have written, too', (m.t).name),
                         'migration', (m.t).root);
        ELSE
            EXECUTE format('DELETE FROM %I WHERE "#row" IN (SELECT unnest($1))', (m.t).staged) USING twins;
        END IF;
    END LOOP;
END $$;
