-- Shows a role no key of a table that it cannot read.
--
-- pg_dump fails at a table that its role cannot read, and at row security. So the table primacy_merge.keys must be open
-- to all readers of the application's tables, and it lasts only while they may all read its keys. Then a view takes
-- its place, which selects from the journals what the role may see. Dumps do not have the rows of that view.

CREATE FUNCTION has_key_view() RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('primacy_merge.keys') AND relkind = 'v')
$$;

-- Returns whether a reader of the table would see a key, of this run or an earlier one, that it cannot read otherwise.
-- Nothing is known about the readers of a table that was renamed or dropped since.
CREATE FUNCTION exposes_keys() RETURNS bool LANGUAGE sql AS $$
    WITH readers AS MATERIALIZED (
        SELECT coalesce(r.rolname, 'public') AS reader, r.oid AS id
          FROM pg_class AS c CROSS JOIN aclexplode(relacl) JOIN pg_database ON datname = current_database()
          LEFT JOIN pg_roles AS r ON r.oid = CASE grantee WHEN to_regrole('pg_database_owner') THEN datdba
                                                          ELSE grantee END
         WHERE c.oid = 'primacy_merge.keys'::regclass AND privilege_type = 'SELECT' AND grantee <> relowner),
    listed (root, col) AS (
        SELECT to_regclass(table_name), column_name FROM primacy_merge.keys
        UNION SELECT root, col FROM merge_keys AS k WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g))
    SELECT EXISTS (
        SELECT FROM readers, listed LEFT JOIN pg_class AS c ON c.oid = root
          LEFT JOIN pg_attribute ON (attrelid, attname) = (c.oid, col)
         WHERE attnum IS NULL
            OR NOT has_column_privilege(reader, c.oid, attnum, 'SELECT')
            OR NOT has_schema_privilege(reader, relnamespace, 'USAGE')
            OR relrowsecurity AND (relforcerowsecurity OR pg_has_role(id, relowner, 'USAGE') IS NOT TRUE))
$$;

-- The keys of a table that is gone, or has row security, are for the roles that can read the journals anyway.
CREATE PROCEDURE define_key_view(without regclass = NULL) LANGUAGE plpgsql AS $$
BEGIN
    CALL drop_repeated_keys();
    EXECUTE format($view$
        CREATE OR REPLACE VIEW primacy_merge.keys WITH (security_barrier) AS
        SELECT id, committed, coalesce(quote_ident(nspname) || '.' || quote_ident(relname), k.name, rel::text)
                              COLLATE "default" AS table_name,
               col AS column_name, before::int8 AS old, after::int8 AS new
          FROM (%s) AS k LEFT JOIN pg_class AS c ON c.oid = rel LEFT JOIN pg_namespace AS n ON n.oid = relnamespace
          LEFT JOIN pg_attribute ON (attrelid, attname) = (rel, col)
         WHERE has_table_privilege('primacy_merge.earlier_keys'::regclass, 'SELECT')
            OR has_column_privilege(c.oid, attnum, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE')
               AND NOT row_security_active(c.oid)
        $view$, concat_ws(' UNION ALL ',
        'SELECT transaction AS id, committed, rel, name, col, before, after FROM primacy_merge.earlier_keys',
        (SELECT string_agg(format($keys$
                    SELECT first.transaction, first.committed, rel, name, col, before, after FROM %1$s
                      JOIN (SELECT DISTINCT ON (g) g, transaction, committed FROM %1$s WHERE entry = 'transaction'
                             ORDER BY g, committed) AS first USING (g) WHERE entry = 'key'
                    $keys$, journal), ' UNION ALL ' ORDER BY number)
           FROM merge_journals WHERE is_readable AND journal IS DISTINCT FROM without)));
END $$;

-- Keys without a journal, from a script of 0.3 or from a dump, move to one of their own.
CREATE PROCEDURE drop_key_table() LANGUAGE plpgsql AS $$
DECLARE
    source text := concat('primacy_merge.keys AS k WHERE true', (
        SELECT string_agg(format(' AND NOT EXISTS (SELECT FROM %s AS j WHERE entry = ''transaction'' '
                                 'AND (j.transaction, j.committed) = (k.id, k.committed))', journal), '')
          FROM merge_journals WHERE is_readable));
BEGIN
    CALL create_journal('earlier_keys', entries('key', source,
        'transaction', 'id', 'committed', 'committed', 'rel', 'to_regclass(table_name)', 'name', 'table_name',
        'col', 'column_name', 'before', 'old', 'after', 'new'), 'The keys of merges that have left no journal.');
    DROP TABLE primacy_merge.keys;
EXCEPTION WHEN dependent_objects_still_exist OR lock_not_available THEN
    RAISE 'primacy_merge.keys must become a view, so that each role sees only keys of its own tables: %', SQLERRM
          USING HINT = 'Wait for the end of a running dump, or drop your own views of that table, and repeat.';
END $$;

-- Releases 0.6 to 0.8 have copied the keys of a later merge by 0.4 to earlier_keys, although that merge has also left a
-- journal. Once the view reads that journal, only it lists those keys, and an undo ends them.
CREATE PROCEDURE drop_repeated_keys() LANGUAGE plpgsql AS $$
DECLARE
    earlier CONSTANT text := 'SELECT * FROM primacy_merge.earlier_keys AS k WHERE ';
    has_journal CONSTANT text := (
        SELECT format('EXISTS (SELECT FROM (%s) AS j '
                      'WHERE (j.transaction, j.committed) = (k.transaction, k.committed))',
                      string_agg(format('SELECT transaction, committed FROM %s', journal), ' UNION ALL '))
          FROM merge_journals WHERE is_readable HAVING count(*) > 0);
BEGIN
    IF has_journal IS NULL OR to_regproc('primacy_merge.set_earlier_keys') IS NULL
       OR NOT (SELECT relispopulated FROM pg_class WHERE oid = 'primacy_merge.earlier_keys'::regclass) THEN
        RETURN;
    END IF;
    IF has_rows(earlier || has_journal) THEN
        PERFORM primacy_merge.set_earlier_keys(earlier || 'NOT ' || has_journal);
    END IF;
END $$;

CREATE PROCEDURE protect_keys() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT has_key_view() THEN
        CALL grant_to_readers('primacy_merge.keys');
        IF NOT exposes_keys() THEN
            RETURN;
        END IF;
        CALL drop_key_table();
    END IF;
    CALL define_key_view();
    CALL revoke_defaults(to_regnamespace('primacy_merge'));
    GRANT SELECT ON primacy_merge.keys TO PUBLIC;
END $$;

CREATE PROCEDURE drop_journal(journal regclass) LANGUAGE plpgsql AS $$
BEGIN
    IF has_key_view() THEN
        CALL define_key_view(journal);
    END IF;
    EXECUTE format('DROP MATERIALIZED VIEW %1$s; DROP FUNCTION %1$s()', journal);
END $$;

-- In a database from a dump, the journals are empty. The rest of an export may refer to rows whose new keys they had.
CREATE PROCEDURE hold_for_missing_keys() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT DISTINCT g, 'an earlier run has carried a part of this copy, and a dump has not kept its new keys',
           'not-continued' FROM merge_transactions
     WHERE has_key_view() AND EXISTS (
               SELECT FROM merge_journals
                WHERE CASE WHEN is_readable THEN NOT has_rows('TABLE ' || journal) ELSE true END)
        ON CONFLICT DO NOTHING
$$;
