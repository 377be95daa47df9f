-- TimescaleDB. Each side numbers its new chunks itself, so their names mean nothing here. Their rows are written
-- through the hypertable, which creates the chunks that it needs. The extension's catalog is left to the extension.

-- The transactions that have "removed" or "compressed" chunks, or have "defined" something in that catalog.
CREATE TEMP TABLE merge_extension_work (id int8, kind text);
-- The staged tables that have the rows of new chunks.
CREATE TEMP TABLE merge_hypertables (staged text, rel regclass);

CREATE TEMP VIEW merge_chunks AS
SELECT t, staged, hypertable::int, staged IN (SELECT staged FROM merge_layouts WHERE at_fork = 0) AS is_new
  FROM merge_tables AS t, substring(name FROM '[. "]_hyper_(\d{1,9})_\d+_chunk"?$') AS hypertable
 WHERE hypertable IS NOT NULL;

-- A table that was an ordinary one at the fork may have become a hypertable here.
CREATE FUNCTION is_hypertable(t merge_tables) RETURNS bool LANGUAGE sql AS $$
    SELECT t.staged IN (SELECT staged FROM merge_hypertables)
        OR EXISTS (SELECT FROM pg_inherits JOIN pg_class ON oid = inhrelid
                    WHERE inhparent = t.rel AND relname ~ '^_hyper_\d+_\d+_chunk$')
$$;

-- The two sides may have given the number of a new hypertable to different tables. So the name that the lost side gave
-- it comes first. Only a hypertable from before the fork is looked up by its number.
CREATE FUNCTION find_hypertable(wanted int) RETURNS regclass LANGUAGE plpgsql AS $$
DECLARE
    lost merge_new_hypertables;
BEGIN
    IF NOT EXISTS (SELECT FROM pg_extension WHERE extname = 'timescaledb') THEN
        RETURN NULL;
    END IF;
    SELECT * INTO lost FROM merge_new_hypertables WHERE number = wanted;
    RETURN (SELECT rel FROM catalog_tables JOIN _timescaledb_catalog.hypertable AS h
                ON (schema, name) = (schema_name, table_name)
             WHERE CASE WHEN lost.number IS NULL THEN h.id = wanted
                        ELSE (schema::text, name::text) = (lost.schema, lost.name) END);
END $$;

CREATE PROCEDURE map_new_chunks() LANGUAGE plpgsql AS $$
DECLARE
    m record;
    chunk merge_tables;
BEGIN
    FOR m IN
        SELECT min(staged) || '_chunks' AS staged, hypertable, find_hypertable(hypertable) AS rel,
               (t).columns, (t).matched, array_agg(t) AS chunks
          FROM merge_chunks WHERE is_new GROUP BY hypertable, (t).columns, (t).matched
    LOOP
        CALL stage(m.staged, coalesce(m.rel::text, format('"(hypertable %s)"', m.hypertable)), 0, m.columns, m.matched);
        INSERT INTO merge_hypertables SELECT m.staged, m.rel WHERE m.rel IS NOT NULL;
        FOREACH chunk IN ARRAY m.chunks LOOP
            CALL move_changes(chunk, m.staged);
        END LOOP;
    END LOOP;
END $$;

-- With migrate_data, create_hypertable copies the rows of a table into chunks, and truncates the table itself. The rows
-- live on, so no row waits for that TRUNCATE, and repeating it would empty the hypertable.
CREATE PROCEDURE follow_conversions() LANGUAGE plpgsql AS $$
DECLARE
    lost text := (SELECT staged FROM merge_tables WHERE name = '_timescaledb_catalog.hypertable');
BEGIN
    IF lost IS NULL THEN
        RETURN;
    END IF;
    EXECUTE format('INSERT INTO merge_new_hypertables SELECT "#transaction", id::int, schema_name::text, '
                   'table_name::text FROM %I WHERE "#change" = ''i''', lost);
    DELETE FROM merge_generations WHERE (staged, ended_by) IN (
        SELECT staged, id FROM merge_new_hypertables JOIN catalog_tables USING (schema, name)
          JOIN merge_tables USING (rel));
END $$;

-- Jobs, and the progress of continuous aggregates, are merged like an application's rows.
CREATE PROCEDURE omit_extension_tables() LANGUAGE plpgsql AS $$
DECLARE
    m record;
BEGIN
    FOR m IN
        SELECT staged, CASE WHEN name ~ 'compress_hyper|compression_chunk' THEN 'compressed'
                            WHEN name !~ '[.](chunk|dimension_slice|metadata|telemetry)' THEN 'defined' END AS kind
          FROM merge_tables
         WHERE name ~ '^_timescaledb_catalog[.](?!bgw_job|continuous_aggs_\w*(invalidation|watermark))'
            OR name ~ '^"?_timescaledb_internal"?[.].*compress_hyper_\d+_\d+_chunk'
    LOOP
        EXECUTE format('INSERT INTO merge_extension_work SELECT DISTINCT "#transaction", $1 FROM %I', m.staged)
          USING m.kind;
        DELETE FROM merge_tables WHERE staged = m.staged;
        DELETE FROM merge_columns WHERE staged = m.staged;
    END LOOP;
    DELETE FROM merge_sequences WHERE name ~ '^"?_timescaledb_catalog"?[.](?!"?bgw_job)';
END $$;

-- A compression truncates its chunk, but the rows live on. So no row waits for the removal of a chunk.
CREATE PROCEDURE map_hypertables() LANGUAGE sql AS $$
    WITH removals AS (
        DELETE FROM merge_generations WHERE staged IN (SELECT staged FROM merge_chunks) RETURNING ended_by)
    INSERT INTO merge_extension_work
    SELECT ended_by, 'removed' FROM removals
    UNION SELECT transaction, 'removed' FROM merge_unapplied
           WHERE is_managed AND object = 'table' AND action IN ('dropped', 'truncated', 'truncated_or_rewrote');
    CALL follow_conversions();
    CALL map_new_chunks();
    CALL omit_extension_tables();
$$;

-- A definition stays held back after it was repeated. The repetition has written its rows, too, as create_hypertable
-- does with migrate_data, and no search finds their twins in a hypertable.
-- The decoder lacks some types of the extension's catalog, which is not the reason that a person needs.
CREATE PROCEDURE hold_extension_work() LANGUAGE sql AS $$
    INSERT INTO merge_held AS h
    SELECT DISTINCT ON (g) g, CASE kind
               WHEN 'compressed' THEN 'compressed chunks of TimescaleDB or changed compressed rows, which cannot be '
                                      'merged; enter any other work of it by hand'
               WHEN 'removed' THEN 'dropped or emptied chunks of TimescaleDB, which a merge does not do; enter any '
                                   'other work of it by hand'
               ELSE 'changed definitions of TimescaleDB, as create_hypertable does; repeat all of it'
           END || ', then skip it with --skip=' || id, 'extension'
      FROM merge_extension_work JOIN merge_transactions USING (id) WHERE kind IS NOT NULL
     ORDER BY g, kind = 'defined', kind
        ON CONFLICT (g) DO UPDATE SET reason = excluded.reason, code = excluded.code WHERE h.code = 'export';
    -- A chunk does not show what was done to the columns of its hypertable before it was created. The
    -- transaction that has made it a hypertable is an exception: if it is one here, that was repeated.
    SELECT hold(format('SELECT "#group" FROM %I WHERE %s', staged, is_after(transaction)),
                format('wrote to a new chunk of %s after transaction %s had changed its columns; %s', rel, transaction,
                       CASE WHEN transaction IN (TABLE merge_skipped) THEN 'enter its rows by hand'
                            ELSE 'repeat that, then use --definitions-applied' END),
                'definitions', rel)
      FROM merge_options, merge_hypertables JOIN catalog_tables USING (rel) JOIN merge_unapplied
        ON object = 'column' AND action IN ('altered', 'dropped', 'renamed') AND table_name = schema || '.' || name
     WHERE (transaction IN (TABLE merge_skipped) OR transaction IS NOT NULL AND NOT definitions_applied)
       AND (transaction, schema::text, name::text) NOT IN (SELECT id, schema, name FROM merge_new_hypertables);
    -- Nor does it show that its hypertable was emptied or replaced. Repeating that would remove the merged rows.
    SELECT hold(format('SELECT "#group" FROM %I WHERE "#transaction" = %s OR %s',
                       staged, transaction, is_after(transaction)),
                format('wrote to %s after transaction %s had emptied or replaced it; repeat that and use '
                       '--definitions-applied, or skip it with --skip=%2$s', rel, transaction),
                'definitions', rel)
      FROM merge_options, merge_hypertables JOIN catalog_tables USING (rel) JOIN merge_unapplied
        ON object = 'table' AND action IN ('truncated', 'dropped', 'renamed') AND table_name = schema || '.' || name
     WHERE transaction IS NOT NULL AND NOT definitions_applied AND change NOT IN (TABLE merge_unwanted_changes);
$$;
