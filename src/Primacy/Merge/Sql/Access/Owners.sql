-- Runs statements with the rights of a table's owner. Any use of a table or type may run code of an ordinary role, so
-- the superuser reads only catalogs and staged values of built-in types.
--
-- Such code could undo SET ROLE. From a SECURITY DEFINER function, it could leave settings, cursors and deferred
-- triggers behind for the superuser. ANALYZE allows none of that: it evaluates the condition of an index as the table's
-- owner, in a security-restricted operation. So each role gets a "gate": a table of one row, with an index whose
-- condition runs the statement.

CREATE TEMP TABLE merge_runners (root regclass PRIMARY KEY, role regrole, gate regclass, is_stand_in bool);
CREATE TEMP TABLE merge_answers (call uuid, value text);
CREATE INDEX ON merge_answers (call);

CREATE FUNCTION run_statement() RETURNS bool LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    EXECUTE current_setting('primacy.statement');
    RETURN false;
END $$;

CREATE FUNCTION enter_gate(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    RETURN run_statement();
END $$;

CREATE PROCEDURE pass_gate(rel regclass, statement text) LANGUAGE plpgsql AS $$
DECLARE
    receipt uuid := gen_random_uuid();
BEGIN
    PERFORM set_config('primacy.statement',
                       format('%s; INSERT INTO pg_temp.merge_answers VALUES (%L)', statement, receipt), true);
    EXECUTE 'ANALYZE ' || (SELECT gate::text FROM merge_runners WHERE root = root_of(rel));
    IF (SELECT count(*) FROM merge_answers WHERE call = receipt) <> 1 THEN
        RAISE 'a statement for % did not run exactly once', rel;
    END IF;
END $$;

-- Does nothing for an unreadable table: Troubles.sql has held back what depends on it.
CREATE FUNCTION run_as_owner(rel regclass, statement text) RETURNS void STRICT LANGUAGE plpgsql AS $$
BEGIN
    IF root_of(rel) IN (SELECT root FROM merge_unreadable) THEN
        RETURN;
    END IF;
    PERFORM set_current_table(rel);
    IF (SELECT trust_functions FROM merge_options) THEN
        EXECUTE statement;
    ELSE
        CALL pass_gate(rel, statement);
    END IF;
    PERFORM set_current_table(NULL);
END $$;

-- Returns the only column of a query, as text.
CREATE FUNCTION ask_owner(rel regclass, query text) RETURNS SETOF text STRICT LANGUAGE plpgsql AS $$
DECLARE
    id uuid := gen_random_uuid();
BEGIN
    PERFORM run_as_owner(rel, format('INSERT INTO merge_answers SELECT %L, v::text FROM (%s) AS q (v)', id, query));
    RETURN QUERY SELECT value FROM merge_answers WHERE call = id;
END $$;

-- The answers of queries that may read a whole table.
CREATE TEMP TABLE merge_remembered (query text, answers text[]);

-- Like ask_owner, for a check that is repeated, also under the locks. Its query runs only the first time.
CREATE FUNCTION ask_once(rel regclass, query text) RETURNS SETOF text STRICT LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO merge_remembered SELECT $2, ARRAY(SELECT ask_owner(rel, $2))
     WHERE NOT EXISTS (SELECT FROM merge_remembered AS m WHERE m.query = $2);
    RETURN QUERY SELECT unnest(answers) FROM merge_remembered AS m WHERE m.query = $2;
END $$;

-- Further tables that are searched: for references without a foreign key, and for records of migrations.
CREATE TEMP TABLE merge_searched (root regclass);

-- The relations that the merge uses, with the rights that it needs. A root's owner also acts for its partitions.
CREATE TEMP VIEW merge_rights AS
SELECT root, r.relowner AS owner, c.oid::regclass AS rel, c.relnamespace AS schema, rights,
       c.relrowsecurity AS has_row_security,
       c.relrowsecurity AND (c.relforcerowsecurity OR c.relowner <> r.relowner) AS has_policies
  FROM (SELECT root, unnest(ancestors), '{SELECT,INSERT,UPDATE,DELETE}'::text[] FROM merge_tables
        UNION SELECT root_of(rel), rel, '{SELECT}' FROM merge_foreign_keys, unnest(ARRAY[child, parent]) AS rel
        UNION SELECT root, root, '{SELECT}' FROM merge_searched
        UNION SELECT seq, seq, '{SELECT}' FROM merge_sequences
        UNION SELECT seq, seq, '{SELECT}' FROM merge_serials) AS used (root, rel, rights)
  JOIN pg_class AS r ON r.oid = root JOIN pg_class AS c ON c.oid = used.rel;

-- Creates a role for this transaction, in place of an owner that is a superuser or lacks a right on its own tables.
-- One that bypasses row security does not get the owner's rights, with which it could read all rows of shared tables.
CREATE FUNCTION create_stand_in(owner_id oid, is_superuser bool) RETURNS regrole LANGUAGE plpgsql AS $$
DECLARE
    role text := format('primacy_merge_%s_%s', pg_backend_pid(), owner_id);
    bypasses bool := EXISTS (SELECT FROM merge_rights
                              WHERE owner = owner_id AND (has_policies OR is_superuser AND has_row_security));
    granted text;
BEGIN
    EXECUTE format('CREATE ROLE %I %s', role,
                   CASE WHEN bypasses THEN 'BYPASSRLS'
                        WHEN NOT is_superuser THEN 'IN ROLE ' || owner_id::regrole::text END);
    FOR granted IN
        WITH used AS (SELECT * FROM merge_rights WHERE owner = owner_id)
        SELECT format('%s ON %s', array_to_string(rights, ', '), rel) FROM used
        UNION
        SELECT format('USAGE ON SCHEMA %s', schema::regnamespace)
          FROM (SELECT schema FROM used UNION
                SELECT typnamespace FROM used JOIN pg_attribute ON attrelid = rel JOIN pg_type ON oid = atttypid) AS s
         WHERE NOT has_schema_privilege(role, schema, 'USAGE')
        UNION
        -- A serial column that only this server has gets its default.
        SELECT format('USAGE ON SEQUENCE %s', seq)
          FROM used JOIN merge_columns USING (root), pg_get_serial_sequence(root::text, name) AS seq
         WHERE number IS NULL AND seq IS NOT NULL
    LOOP
        EXECUTE format('GRANT %s TO %I', granted, role);
    END LOOP;
    RETURN role::regrole;
END $$;

-- Takes back the rights that default privileges have given on the script's objects, such as that to add a trigger.
CREATE PROCEDURE revoke_defaults(schema regnamespace) LANGUAGE plpgsql AS $$
DECLARE
    roles text := concat_ws(', ', 'PUBLIC', (
        SELECT string_agg(DISTINCT grantee::regrole::text, ', ') FROM pg_default_acl, aclexplode(defaclacl)
         WHERE defaclnamespace = 0 AND grantee NOT IN (0, defaclrole)));
BEGIN
    EXECUTE format('REVOKE ALL ON ALL TABLES IN SCHEMA %s FROM %s', schema, roles);
    EXECUTE format('REVOKE ALL ON ALL ROUTINES IN SCHEMA %s FROM %s', schema, roles);
    IF schema <> pg_my_temp_schema() THEN
        EXECUTE format('REVOKE ALL ON SCHEMA %s FROM %s', schema, roles);
    END IF;
END $$;

CREATE FUNCTION refuse_other_roles() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF current_user <> TG_ARGV[0] THEN
        RAISE insufficient_privilege USING MESSAGE = format('%s may not change %s', current_user, TG_TABLE_NAME);
    END IF;
    RETURN NULL;
END $$;

-- The script's own tables have its options, and text that it runs. Privileges do not stop pg_write_all_data.
CREATE PROCEDURE guard_own_tables() LANGUAGE plpgsql AS $$
DECLARE
    tables regclass[] := ARRAY(
        SELECT oid FROM pg_class WHERE relnamespace = pg_my_temp_schema() AND relkind = 'r'
           AND relname <> 'merge_answers' AND relname NOT IN (SELECT staged FROM merge_tables));
    own regclass;
BEGIN
    FOREACH own IN ARRAY tables LOOP
        EXECUTE format('CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON %1$s '
                       'EXECUTE FUNCTION refuse_other_roles(%2$L); ALTER TABLE %1$s ENABLE ALWAYS TRIGGER guard',
                       own, current_user);
    END LOOP;
END $$;

-- A role gets the changes of its own tables, and the keys at the other end of their foreign keys.
CREATE PROCEDURE grant_staged_rows() LANGUAGE plpgsql AS $$
DECLARE
    statement text;
BEGIN
    FOR statement IN
        SELECT format('GRANT SELECT, INSERT, UPDATE ON %I TO %s', staged, role)
          FROM merge_tables JOIN merge_runners USING (root)
        UNION
        SELECT format('GRANT SELECT ("#row", "#net", "#group", "#change", "#is_held", "#columns", %s) ON %I TO %s',
                      list('%I', e.columns), staged, other.role)
          FROM merge_foreign_keys,
               LATERAL (VALUES (child, child_columns, parent), (parent, parent_columns, child)) AS e (own, columns, far)
          JOIN merge_tables ON e.own = ANY (ancestors) JOIN merge_runners AS own USING (root)
          JOIN merge_runners AS other ON other.root = root_of(far) AND other.role <> own.role
    LOOP
        EXECUTE statement;
    END LOOP;
END $$;

CREATE PROCEDURE open_gates() LANGUAGE plpgsql AS $$
DECLARE
    o record;
    role regrole;
BEGIN
    IF (SELECT trust_functions FROM merge_options) THEN
        RETURN;
    END IF;
    -- Each of the next hundreds of changes would search all cached plans.
    DISCARD PLANS;
    CALL guard_own_tables();
    PERFORM set_config('primacy.statement', 'SELECT', true);
    FOR o IN SELECT owner, rolsuper, array_agg(DISTINCT root) AS roots, 'merge_gate_' || owner AS gate,
                    rolsuper OR bool_or(has_policies OR NOT has_table_privilege(owner, rel, one)
                                        OR NOT has_schema_privilege(owner, schema, 'USAGE')) AS needs_stand_in
               FROM merge_rights JOIN pg_roles ON oid = owner, unnest(rights) AS one GROUP BY 1, 2 LOOP
        role := CASE WHEN o.needs_stand_in THEN create_stand_in(o.owner, o.rolsuper) ELSE o.owner::regrole END;
        EXECUTE format('CREATE TEMP TABLE %I AS SELECT 0 AS x', o.gate);
        EXECUTE format('CREATE INDEX ON %I (x) WHERE enter_gate(x)', o.gate);
        EXECUTE format('ALTER TABLE %I ALTER x SET STATISTICS 0, OWNER TO %s', o.gate, role);
        INSERT INTO merge_runners SELECT unnest(o.roots), role, o.gate::regclass, o.needs_stand_in;
    END LOOP;
    IF EXISTS (TABLE pg_default_acl) THEN
        CALL revoke_defaults(pg_my_temp_schema());
    END IF;
    CALL revoke_defaults('primacy_merge_run');
    GRANT USAGE ON SCHEMA primacy_merge_run TO PUBLIC;
    GRANT EXECUTE ON FUNCTION enter_gate, run_statement, fits TO PUBLIC;
    GRANT INSERT ON merge_answers TO PUBLIC;
    GRANT SELECT ON merge_places, merge_disputed TO PUBLIC;
    GRANT SELECT (g) ON merge_held TO PUBLIC;
    CALL grant_staged_rows();
END $$;

CREATE PROCEDURE drop_stand_ins() LANGUAGE plpgsql AS $$
DECLARE
    stand_in regrole;
BEGIN
    FOR stand_in IN SELECT DISTINCT role FROM merge_runners WHERE is_stand_in LOOP
        EXECUTE format('DROP OWNED BY %1$s; DROP ROLE %1$s', stand_in);
    END LOOP;
END $$;
