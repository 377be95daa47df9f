-- Holds back the changes that do not fit the definitions of this server.

-- The transactions that may belong to a migration. A tool also commits each change of rows on its own, between
-- the first definitions and the last record. Of a table that only looks like its records, the next write counts.
CREATE TEMP TABLE merge_migration_parts (g int, id int8, committed timestamptz);

CREATE FUNCTION is_writer_of(tables text[]) RETURNS text LANGUAGE sql AS $$
    SELECT coalesce('id IN (' || list('SELECT "#transaction" FROM %I', tables, ' UNION ') || ')', 'false')
$$;

CREATE PROCEDURE find_migration_parts() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM merge_recorders UNION ALL SELECT FROM merge_transactions WHERE changes_definitions) THEN
        RETURN;
    END IF;
    EXECUTE format($query$
        WITH marked AS (
            SELECT *, %s AS may_record, %s AS records FROM merge_transactions
             WHERE id NOT IN (TABLE merge_skipped EXCEPT SELECT id FROM merge_confirmed)),
        bounded AS (
            SELECT *, max(committed) FILTER (WHERE changes_definitions) OVER earlier AS defined,
                   max(committed) FILTER (WHERE may_record) OVER earlier AS recorded,
                   min(committed) FILTER (WHERE may_record) OVER later AS next_possible,
                   min(committed) FILTER (WHERE records) OVER later AS next_certain
              FROM marked WINDOW earlier AS (ORDER BY committed), later AS (ORDER BY committed DESC))
        INSERT INTO merge_migration_parts
        SELECT g, id, committed FROM bounded
         WHERE changes_definitions OR may_record OR defined < next_certain
            OR defined > coalesce(recorded, '-infinity') AND next_possible IS NOT NULL
        $query$, is_writer_of(ARRAY(SELECT staged FROM merge_recorders)),
        is_writer_of(ARRAY(SELECT staged FROM merge_recorders WHERE is_likely)));
END $$;

-- A migration that has updated or deleted rows will do so again, and would then also hit the rows that followed it.
CREATE PROCEDURE hold_migration_parts() LANGUAGE sql AS $$
    SELECT hold('SELECT g FROM merge_migration_parts',
                'may be a part of a migration; repeat that, then use --definitions-applied', 'migration');
    SELECT hold(format($query$
               SELECT g FROM merge_transactions WHERE id IN (SELECT "#transaction" FROM %1$I) AND committed > (
                   SELECT min(committed) FROM merge_migration_parts JOIN merge_held USING (g)
                    WHERE state = 'held' AND id NOT IN (TABLE merge_skipped)
                      AND id IN (SELECT "#transaction" FROM %1$I WHERE "#change" <> 'i'))
               $query$, staged),
               format('follows a migration that may change rows of %s; repeat that, then use '
                      '--definitions-applied', name), 'definitions', root)
      FROM merge_tables WHERE modifications <> '{}';
$$;

CREATE PROCEDURE hold_definitions() LANGUAGE plpgsql AS $$
BEGIN
    IF (SELECT definitions_applied FROM merge_options) THEN
        RETURN;
    END IF;
    PERFORM hold('SELECT g FROM merge_transactions WHERE changes_definitions',
                 'changed definitions; repeat that, then use --definitions-applied', 'definitions');
    IF EXISTS (SELECT FROM merge_transactions JOIN merge_held USING (g)
                WHERE changes_definitions AND state = 'held') THEN
        PERFORM hold(format('SELECT "#group" FROM %I', staged),
                     format('may record a migration in %s, whose definitions are held back', name),
                     'migration', root)
           FROM merge_tables JOIN merge_recorders USING (staged);
        CALL hold_migration_parts();
    END IF;
END $$;

-- Returns whether a text is a value of a type. Only for run_as_owner.
CREATE FUNCTION fits(value text, type text) RETURNS bool LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    EXECUTE format('SELECT %L::%s', value, type);
    RETURN true;
EXCEPTION WHEN data_exception OR integrity_constraint_violation THEN
    RETURN false;
END $$;

-- Holds back values that a type rejects, such as a new label of an enum, and removes them so that no query fails.
CREATE FUNCTION check_values(c merge_columns, type text, rows text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    rejected text[] := ARRAY(SELECT ask_owner(c.root, format(
        'SELECT v FROM (SELECT DISTINCT %1$I::text FROM %2$I AS b WHERE %1$I IS NOT NULL AND %3$s) AS q (v) '
        'WHERE NOT fits(v, %4$L)', c.name, c.staged, rows, type)));
    condition text := format('%s AND %I::text = ANY (%L)', rows, c.name, rejected);
BEGIN
    IF rejected <> '{}' THEN
        PERFORM hold(format('SELECT "#group" FROM %I AS b WHERE %s AND %s', c.staged, condition, needs(c)),
                     format('a value of %s.%I is not valid for the type %s', c.root, c.name, type),
                     'invalid-value', c.root);
        EXECUTE format('UPDATE %I AS b SET %I = NULL WHERE %s', c.staged, c.name, condition);
    END IF;
END $$;

CREATE FUNCTION check_columns(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    groups text := format('SELECT "#group" FROM %I AS b', t.staged);
BEGIN
    IF t.rel IS NULL THEN
        PERFORM hold(groups, format('the table %s does not exist', t.name), 'no-table');
        RETURN;
    END IF;
    -- A row needs no added column if adding it later gives the row the same value.
    PERFORM hold(format('%s WHERE "#change" = ''i'' AND %I IS DISTINCT FROM %L OR "#change" = ''u'' AND %s '
                        'OR "#change" <> ''i'' AND %L', groups, col,
                        (SELECT r.missing FROM merge_redefined AS r WHERE (r.staged, r.name) = (t.staged, col)),
                        touches(t, ARRAY[col]), col = ANY (t.matched)),
                 format('the column %s.%I does not exist', t.name, col), 'no-column', t.root)
       FROM (SELECT unnest(t.columns) EXCEPT SELECT name FROM columns_of(t)) AS missing (col);
    -- A later step may supply the value, so Constraints.sql checks those rows.
    PERFORM hold(format('%s WHERE %I IS NULL AND %s', groups, name, sets(c, number > 0)),
                 format('the column %s.%I needs a value', t.name, name), 'no-value', t.root)
       FROM columns_of(t) AS c WHERE is_required AND NOT is_generated AND (number > 0 OR NOT has_default);
    PERFORM check_values(c, type::text, 'true') FROM columns_of(t) AS c WHERE is_opaque;
END $$;
