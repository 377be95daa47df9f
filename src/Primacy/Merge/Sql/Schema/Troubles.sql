-- Limits an error to the transactions of its table: the steps are rolled back, and repeated without writing to it.

-- Tables that the merge does not write. One that fails a second time is not read either.
CREATE TEMP TABLE merge_troubles (root regclass PRIMARY KEY, reason text, is_unreadable bool DEFAULT false);
-- The OID of the table that the running statement is about, or 0. A sequence keeps its value in a rollback.
CREATE TEMP SEQUENCE merge_current_table MINVALUE 0;

CREATE TEMP VIEW merge_writable AS
SELECT t FROM merge_tables AS t WHERE rel IS NOT NULL AND root NOT IN (SELECT root FROM merge_troubles);

CREATE TEMP VIEW merge_unreadable AS SELECT root, reason FROM merge_troubles WHERE is_unreadable;

-- The sequences that the merge locks and moves: not those that only number the rows of tables in trouble.
CREATE TEMP VIEW merge_writable_sequences AS
SELECT seq FROM merge_sequences WHERE seq NOT IN (SELECT seq FROM merge_serials)
UNION SELECT seq FROM merge_serials WHERE root NOT IN (SELECT root FROM merge_troubles);

-- Names the table that an error of the following statements belongs to; null for none.
CREATE FUNCTION set_current_table(rel regclass) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM setval('merge_current_table', coalesce((SELECT root_of(rel)::oid::int8 FROM pg_class
                                                     WHERE oid = rel AND relkind IN ('r', 'p')), 0));
END $$;

-- A transaction that has been prepared since before the last lost commit will not release its locks by itself.
CREATE PROCEDURE find_prepared_locks() LANGUAGE sql AS $$
    INSERT INTO merge_troubles
    SELECT root_of(l.relation),
           format('%s is locked by the prepared transaction %L; commit it or roll it back, and repeat',
                  root_of(l.relation), min(gid)), bool_or(l.mode = 'AccessExclusiveLock')
      FROM pg_prepared_xacts AS p JOIN pg_locks AS own ON own.transactionid = p.transaction AND own.pid IS NULL
      JOIN pg_locks AS l ON l.virtualtransaction = own.virtualtransaction AND l.mode <> 'AccessShareLock'
      JOIN catalog_tables ON rel = l.relation
     WHERE p.database = current_database() AND prepared < (SELECT max(committed) FROM merge_transactions) GROUP BY 1
$$;

-- Even the definition of an index cannot be read while its table is locked. The key of the export takes its place, so
-- that references to the table's rows are still found.
CREATE PROCEDURE read_available_catalog() LANGUAGE plpgsql AS $$
DECLARE
    hidden merge_tables[] := ARRAY(SELECT t FROM merge_tables AS t JOIN merge_unreadable USING (root));
BEGIN
    DELETE FROM merge_tables WHERE root IN (SELECT root FROM merge_unreadable);
    CALL read_catalog();
    INSERT INTO merge_tables SELECT * FROM unnest(hidden);
    INSERT INTO merge_indexes (rel, is_primary, is_unique, keys, columns)
    SELECT rel, true, true, matched, matched FROM unnest(hidden);
    DELETE FROM merge_sequences USING pg_depend JOIN merge_unreadable ON root = refobjid
     WHERE classid = 'pg_class'::regclass AND refclassid = classid AND objid = seq
       AND seq NOT IN (SELECT seq FROM merge_serials);
END $$;

-- Holds back the changes of these tables, and those whose foreign keys cannot be checked.
CREATE PROCEDURE hold_troubles() LANGUAGE sql AS $$
    SELECT hold(format('SELECT "#group" FROM %I', staged), reason, 'trouble', root)
      FROM merge_tables JOIN merge_troubles USING (root);
    SELECT hold(format('SELECT "#group" FROM %I AS b WHERE "#change" = ANY (%L) AND %s',
                       staged, kinds, touches(t, e.columns)), reason, 'trouble', u.root)
      FROM merge_foreign_keys,
           LATERAL (VALUES (child, child_columns, '{i,u}', parent),
                           (parent, parent_columns, '{u,d,m}', child)) AS e (own, columns, kinds, far)
      JOIN merge_tables AS t ON own = ANY (ancestors) JOIN merge_unreadable AS u ON u.root = root_of(far);
$$;

-- A table can fail after its rows were folded, as when its lock is not granted. Its net changes are not folded again.
CREATE PROCEDURE hold_late_troubles() LANGUAGE plpgsql AS $$
DECLARE
    failed text;
BEGIN
    FOR failed IN SELECT staged FROM merge_tables JOIN merge_troubles USING (root) LOOP
        EXECUTE format('UPDATE %I SET "#is_held" = true WHERE NOT "#is_held"', failed);
    END LOOP;
    CALL hold_troubles();
    PERFORM blame_steps(NULL);
END $$;

CREATE FUNCTION advise(state text) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN state = '42501' THEN '; review the functions of its constraints and indexes, which run with '
                                          'limited privileges, and repeat with --trust-functions'
                WHEN state IN ('42883', '42P01', '42704')
                THEN '; if a function uses names without a schema, run ALTER FUNCTION ... SET search_path, and repeat'
                WHEN state = '55P03' THEN '; end the transactions that use it, and repeat' END
$$;

-- Calls a procedure until it succeeds. An error of the server, such as a full disk, is not that of a table.
CREATE PROCEDURE run_steps(steps regproc) LANGUAGE plpgsql AS $$
DECLARE
    failed regclass;
    problem text;
BEGIN
    LOOP
        PERFORM set_current_table(NULL);
        BEGIN
            EXECUTE format('CALL %s()', steps);
            RETURN;
        EXCEPTION WHEN OTHERS THEN
            failed := nullif(currval('merge_current_table'), 0)::oid;
            IF failed IS NULL OR failed IN (SELECT root FROM merge_unreadable) OR SQLSTATE ~ '^5[378]' THEN
                RAISE;
            END IF;
            problem := concat(failed, ': ', printable(mask(SQLERRM)), advise(SQLSTATE));
            RAISE WARNING 'continuing without %', problem;
            INSERT INTO merge_troubles VALUES (failed, problem) ON CONFLICT (root) DO UPDATE SET is_unreadable = true;
        END;
    END LOOP;
END $$;
