-- Reads and writes the schema primacy_merge. Scripts of earlier releases use the same tables, so their columns stay.

-- Another role can create the schema at any time, also by a function that this script calls, or unseen by the snapshot
-- of a rehearsal. Its tables could run that role's code.
CREATE PROCEDURE check_history_owner() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_namespace
                    WHERE nspname = 'primacy_merge' AND pg_has_role(nspowner, current_user, 'USAGE')) THEN
        RAISE 'the schema primacy_merge belongs to another role'
              USING HINT = 'Only a merge should create it. Review it, and rename it before you repeat this.';
    END IF;
END $$;

CREATE PROCEDURE read_earlier_runs() LANGUAGE plpgsql AS $$
BEGIN
    IF to_regnamespace('primacy_merge') IS NULL THEN
        RETURN;
    END IF;
    CALL check_history_owner();
    INSERT INTO merge_held
    SELECT g, CASE WHEN count(e.id) < count(*) THEN 'changes a row that an earlier run has carried' END
      FROM merge_transactions LEFT JOIN primacy_merge.transactions AS e USING (id, committed)
     WHERE EXISTS (SELECT FROM primacy_merge.transactions) GROUP BY g HAVING count(e.id) > 0
        ON CONFLICT (g) DO UPDATE SET reason = excluded.reason;
    INSERT INTO merge_keys
    SELECT to_regclass(table_name), column_name, old, new
      FROM primacy_merge.keys JOIN merge_transactions USING (id, committed);
END $$;

CREATE PROCEDURE create_history() LANGUAGE plpgsql AS $$
DECLARE
    reader regrole;
BEGIN
    IF to_regnamespace('primacy_merge') IS NULL THEN
        CREATE SCHEMA primacy_merge;
        CREATE TABLE primacy_merge.transactions (id int8, committed timestamptz);
        CREATE TABLE primacy_merge.keys (
            id int8, committed timestamptz, table_name text, column_name name, old int8, new int8);
        IF EXISTS (SELECT FROM pg_publication WHERE puballtables) THEN
            RAISE WARNING 'a publication includes the new tables of primacy_merge'
                  USING HINT = 'Create them on its subscribers, too.';
        END IF;
    END IF;
    CALL check_history_owner();
    CALL revoke_defaults(to_regnamespace('primacy_merge'));
    GRANT USAGE ON SCHEMA primacy_merge TO PUBLIC;
    -- pg_dump fails if its role cannot read a table. A role that can read all others may read these, too.
    FOR reader IN SELECT oid FROM pg_roles
                   WHERE NOT has_table_privilege(oid, 'primacy_merge.keys', 'SELECT') AND rolname !~ '^pg_'
                     AND NOT EXISTS (SELECT FROM catalog_tables
                                      WHERE NOT has_table_privilege(oid, rel, 'SELECT') AND NOT is_of_extension(rel))
    LOOP
        EXECUTE format('GRANT SELECT ON ALL TABLES IN SCHEMA primacy_merge TO %s', reader);
    END LOOP;
END $$;

CREATE FUNCTION is_of_extension(rel oid) RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = rel AND deptype = 'e')
$$;

-- Adds a line to the schema's comment, from which the service learns of the merge. Reading it needs no grant, and runs
-- no code. The OID distinguishes the database from its copies.
CREATE PROCEDURE publish_result() LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('COMMENT ON SCHEMA primacy_merge IS %L', concat_ws(E'\n',
        obj_description(to_regnamespace('primacy_merge'), 'pg_namespace'),
        (SELECT format('database=%s fork=%s timeline=%s time=%s carried=%s held=%s exported=%s', oid, fork, timeline,
                       floor(date_part('epoch', clock_timestamp()))::int8, total - held, held, commits)
           FROM merge_branch, merge_source JOIN pg_database ON datname = database,
                (SELECT count(*), count(reason) FROM merge_transactions LEFT JOIN merge_held USING (g))
                AS counts (total, held))));
END $$;

CREATE PROCEDURE record_run() LANGUAGE plpgsql AS $$
BEGIN
    CALL create_history();
    CALL publish_result();
    INSERT INTO primacy_merge.transactions
    SELECT id, committed FROM merge_transactions AS m WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = m.g);
    INSERT INTO primacy_merge.keys
    SELECT id, committed, root::text, col, old, new FROM merge_keys AS k
      JOIN (SELECT DISTINCT ON (g) * FROM merge_transactions WHERE g IN (SELECT g FROM merge_keys)
             ORDER BY g, committed) AS first USING (g)
     WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g);
END $$;
