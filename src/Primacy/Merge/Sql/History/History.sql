-- Reads and writes the schema primacy_merge. Its tables "transactions" and "keys" repeat a part of the journals, for
-- people, for dumps and for the scripts of earlier releases. So their columns stay. KeyList.sql protects "keys".

-- The transactions of the export that earlier runs have carried. "journal" is null if it cannot be continued.
CREATE TEMP TABLE merge_carried (id int8 PRIMARY KEY, journal regclass);

-- The group that these transactions get.
CREATE FUNCTION carried_group() RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT -1 $$;

-- Another role can create the schema at any time, also by a function that the merge calls, or unseen by the snapshot
-- of a rehearsal. Its tables could run that role's code.
CREATE PROCEDURE check_history_owner() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_namespace
                    WHERE nspname = 'primacy_merge' AND pg_has_role(nspowner, current_user, 'USAGE')) THEN
        RAISE 'the schema primacy_merge belongs to another role'
              USING HINT = 'Only a merge should create it. Review it, and rename it before you repeat this.';
    END IF;
END $$;

CREATE FUNCTION read_carried(journal regclass, is_pruned bool) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        WITH carried AS (
            SELECT j.g, m.id, bool_and(m.id IS NOT NULL) OVER () AS is_covered FROM %1$s AS j
              LEFT JOIN merge_transactions AS m ON (m.id, m.committed) = (j.transaction, j.committed)
             WHERE entry = 'transaction'),
        proposals AS (
            INSERT INTO merge_stored_lines SELECT 'accepted', name FROM %2$s AS j
             WHERE entry = 'proposal' AND EXISTS (SELECT FROM carried WHERE id IS NOT NULL)),
        keys AS (
            INSERT INTO merge_keys SELECT rel, col, before::int8, after::int8 FROM %1$s
             WHERE entry = 'key' AND g IN (SELECT g FROM carried WHERE id IS NOT NULL))
        INSERT INTO merge_carried SELECT id, CASE WHEN is_covered THEN $1 END FROM carried WHERE id IS NOT NULL
            ON CONFLICT DO NOTHING
        $query$, journal, open_journal(journal)) USING CASE WHEN NOT is_pruned THEN journal END;
END $$;

CREATE PROCEDURE read_earlier_runs() LANGUAGE plpgsql AS $$
BEGIN
    IF to_regnamespace('primacy_merge') IS NULL THEN
        RETURN;
    END IF;
    CALL check_history_owner();
    ANALYZE merge_transactions;
    -- A new journal has no statistics, and would be taken for a few rows.
    SET LOCAL enable_nestloop = off;
    PERFORM read_carried(journal, is_pruned) FROM merge_journals WHERE is_readable;
    -- After a dump without data, the view of the keys cannot be read, and has none.
    IF NOT EXISTS (SELECT FROM pg_class
                    WHERE oid = to_regclass('primacy_merge.earlier_keys') AND NOT relispopulated) THEN
        INSERT INTO merge_keys
        SELECT to_regclass(table_name), column_name, old, new
          FROM primacy_merge.keys JOIN merge_transactions AS m USING (id, committed)
         WHERE NOT EXISTS (SELECT FROM merge_carried WHERE id = m.id);
    END IF;
    CALL read_indirect_runs();
    INSERT INTO merge_carried
    SELECT id FROM primacy_merge.transactions JOIN merge_transactions USING (id, committed) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        CALL hold_for_missing_keys();
    END IF;
    CALL continue_groups();
    SET LOCAL enable_nestloop = on;
END $$;

-- A publication FOR ALL TABLES leaves out unlogged tables. A crash empties them, but not the journals.
CREATE PROCEDURE create_history() LANGUAGE plpgsql AS $$
BEGIN
    IF to_regnamespace('primacy_merge') IS NULL THEN
        CREATE SCHEMA primacy_merge;
        EXECUTE format($tables$
            CREATE %1$s TABLE primacy_merge.transactions (id int8, committed timestamptz);
            CREATE %1$s TABLE primacy_merge.keys (
                id int8, committed timestamptz, table_name text, column_name name, old int8, new int8)
            $tables$, CASE WHEN EXISTS (SELECT FROM pg_publication WHERE puballtables) THEN 'UNLOGGED' END);
    END IF;
    CALL check_history_owner();
END $$;

-- pg_dump fails if its role cannot read a table, so roles that read the application's tables may read these two. A
-- grant to a login would prevent its DROP ROLE. So the grants go to groups, to pg_database_owner, or else to all.
CREATE TEMP VIEW merge_history_readers AS
SELECT DISTINCT CASE WHEN NOT rolcanlogin THEN r.oid::regrole::text
                     WHEN r.oid = (SELECT datdba FROM pg_database WHERE datname = current_database())
                     THEN coalesce(to_regrole('pg_database_owner')::text, 'PUBLIC') ELSE 'PUBLIC' END AS reader
  FROM (SELECT DISTINCT relowner, relacl::text FROM catalog_tables JOIN pg_class ON oid = rel
         WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = rel AND deptype = 'e')
       ) AS t CROSS JOIN aclexplode(coalesce(relacl::aclitem[], acldefault('r', relowner)))
  LEFT JOIN pg_roles AS r ON r.oid = grantee
 WHERE privilege_type = 'SELECT' AND rolsuper IS NOT TRUE;

-- Releases 0.3 and 0.4 made grants to logins. These are revoked where a group now gives the same.
CREATE PROCEDURE grant_to_readers(list regclass) LANGUAGE plpgsql AS $$
DECLARE
    reader text;
    login oid;
BEGIN
    FOR reader IN TABLE merge_history_readers LOOP
        EXECUTE format('GRANT SELECT ON %s TO %s', list, reader);
    END LOOP;
    FOR login IN SELECT r.oid FROM pg_class AS c, aclexplode(relacl) JOIN pg_roles AS r ON r.oid = grantee
                  WHERE c.oid = list AND privilege_type = 'SELECT' AND rolcanlogin
                    AND grantee <> relowner AND NOT is_grantable
    LOOP
        EXECUTE format('REVOKE SELECT ON %s FROM %s', list, login::regrole);
        IF NOT has_table_privilege(login, list, 'SELECT') THEN
            EXECUTE format('GRANT SELECT ON %s TO %s', list, login::regrole);
        END IF;
    END LOOP;
END $$;

CREATE PROCEDURE protect_history() LANGUAGE plpgsql AS $$
BEGIN
    CALL define_pruning();
    CALL revoke_defaults(to_regnamespace('primacy_merge'));
    CALL protect_keys();
    CALL grant_to_readers('primacy_merge.transactions');
    GRANT USAGE ON SCHEMA primacy_merge TO PUBLIC;
    GRANT EXECUTE ON FUNCTION primacy_merge.prune TO pg_monitor;
END $$;

-- Adds a line to the schema's comment, from which the service learns of the merge. Reading it needs no grant, and runs
-- no code. The OID distinguishes the database from its copies.
CREATE FUNCTION publish_result(carried int8, held int8, exported int8, lsn text, undo text DEFAULT NULL)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('COMMENT ON SCHEMA primacy_merge IS %L', concat_ws(E'\n',
        obj_description(to_regnamespace('primacy_merge'), 'pg_namespace'),
        format('%s time=%s carried=%s held=%s exported=%s%s%s%s', describe_branch(),
               floor(date_part('epoch', clock_timestamp()))::int8, carried, held, exported, ' end=' || lsn,
               ' listed=' || (TABLE merge_listed_commits)::text, undo)));
END $$;

CREATE FUNCTION describe_branch() RETURNS text LANGUAGE sql AS $$
    SELECT format('database=%s fork=%s timeline=%s', oid, fork, timeline)
      FROM merge_branch, merge_source JOIN pg_database ON datname = database
$$;

CREATE PROCEDURE record_run() LANGUAGE plpgsql AS $$
BEGIN
    CALL create_history();
    CALL save_journal();
    CALL protect_history();
    PERFORM publish_result(carried + earlier, held, commits, (TABLE merge_branch_end)) FROM merge_summary, merge_branch;
    INSERT INTO primacy_merge.transactions
    SELECT id, committed FROM (SELECT g, id, committed FROM merge_transactions UNION ALL TABLE merge_inherited) AS m
     WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = m.g);
    IF NOT has_key_view() THEN
        INSERT INTO primacy_merge.keys
        SELECT id, committed, root::text, col, old, new FROM merge_keys AS k
          JOIN (SELECT DISTINCT ON (g) * FROM merge_transactions WHERE g IN (SELECT g FROM merge_keys)
                 ORDER BY g, committed) AS first USING (g)
         WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g);
    END IF;
END $$;
