-- Removes the saved rows from old journals, since they may have data that the application has deleted. The lists of
-- transactions and keys stay, so that no copy is merged twice. Such a merge can no longer be undone or continued.
--
-- The function stays in the database, because the service calls it later, without a superuser (UndoLogExpiry.cs). So
-- it uses nothing of the run, and nothing that another owner of the schema could replace. Only a login with the
-- privileges of its owner can shorten the age.
--
-- "open_forks" are those of the open losses. If it is null, a loss counts as open while transactions are held back.
CREATE PROCEDURE define_pruning() LANGUAGE plpgsql AS $$
BEGIN
    CREATE OR REPLACE FUNCTION primacy_merge.prune(open_forks text[], age interval = NULL) RETURNS SETOF timestamptz
    SECURITY DEFINER SET search_path = pg_catalog, pg_temp LANGUAGE plpgsql AS $prune$
    DECLARE
        definition CONSTANT text := 'CREATE OR REPLACE FUNCTION primacy_merge.%I() RETURNS %s '
                                    'STABLE LANGUAGE sql AS %L';
        replication_role CONSTANT text := current_setting('session_replication_role');
        old record;
    BEGIN
        IF age IS NULL OR NOT pg_has_role(session_user, current_user, 'USAGE') THEN
            age := '30 days';
        END IF;
        PERFORM pg_advisory_xact_lock(hashtext('primacy_merge'));
        -- As in a merge, no event trigger fires.
        SET LOCAL session_replication_role = replica;
        FOR old IN
            SELECT relname AS name, replace(relname, 'run', 'pruned') AS new_name,
                   pg_get_function_result(p.oid) AS result, to_timestamp(field[3]::int8) AS merged
              FROM pg_namespace AS n JOIN pg_class AS c ON relnamespace = n.oid
              JOIN pg_proc AS p ON (pronamespace, proname, pronargs) = (n.oid, relname, 0),
                   regexp_match(obj_description(c.oid, 'pg_class'),
                                '^(fork=([0-9A-F/]*) timeline=\w*) time=([0-9]+)') AS field
             WHERE nspname = 'primacy_merge' AND pg_has_role(nspowner, current_user, 'USAGE')
               AND relkind = 'm' AND relispopulated AND relname ~ '^run_[0-9]{6}$'
               AND to_timestamp(field[3]::int8) <= now() - age
               AND coalesce(field[2] <> ALL (open_forks), (
                       SELECT counts[1] = '0'
                         FROM regexp_matches(obj_description(n.oid, 'pg_namespace'),
                                             field[1] || ' time=\d+ carried=\d+ held=(\d+) exported=(\d+)',
                                             'g') WITH ORDINALITY AS line (counts, place)
                        ORDER BY counts[2]::int8 DESC, place DESC LIMIT 1))
             ORDER BY relname
        LOOP
            -- A journal has the rows that its function returns (create_journal). Its statistics have values, too.
            EXECUTE format(definition, old.name, old.result, format(
                'SELECT * FROM primacy_merge.%I WHERE entry <> ALL (''{row,sum,proposal,sealed}'')', old.name));
            EXECUTE format($steps$
                REFRESH MATERIALIZED VIEW primacy_merge.%1$I;
                ANALYZE primacy_merge.%1$I;
                COMMENT ON MATERIALIZED VIEW primacy_merge.%1$I
                    IS 'The transactions and keys of a merge, without its rows.';
                ALTER MATERIALIZED VIEW primacy_merge.%1$I RENAME TO %2$I;
                ALTER FUNCTION primacy_merge.%1$I() RENAME TO %2$I
                $steps$, old.name, old.new_name);
            EXECUTE format(definition, old.new_name, old.result, format('TABLE primacy_merge.%I', old.new_name));
            RETURN NEXT old.merged;
        END LOOP;
        PERFORM set_config('session_replication_role', replication_role, true);
    END $prune$;
END $$;
