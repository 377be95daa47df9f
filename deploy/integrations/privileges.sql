-- Gives the roles primacy and, if it exists, primacy_repair what 'primacy init --repair protect' gives them.
-- Run it with psql on the primary, as a superuser, in every database. It can be repeated.
-- If Primacy does not connect to the database postgres, add --set home=DATABASE.
-- PrivilegesFileTests generates it from the code of that command.
\set ON_ERROR_STOP on
\if :{?home} \else \set home postgres \endif
SET ROLE NONE; SET search_path = pg_catalog, pg_temp;
BEGIN;
SELECT current_database() = :'home' AS is_home, to_regrole('primacy_repair') IS NOT NULL AS repairs,
       NOT has_database_privilege('public', current_database(), 'CONNECT') AS is_closed,
       to_regclass('repmgr.nodes') IS NOT NULL AS has_repmgr \gset
\if :is_home
    ALTER ROLE primacy LOGIN REPLICATION;
    GRANT pg_monitor TO primacy;
    CREATE SCHEMA IF NOT EXISTS primacy_wal;
    CREATE OR REPLACE FUNCTION primacy_wal.list(path text) RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$SELECT (SELECT string_agg(shown || ' ' || extract(epoch FROM pg_postmaster_start_time() - (pg_stat_file(current_setting('data_directory') || path || '/' || name, true)).modification)::int8, chr(10)) FROM pg_ls_dir(CASE WHEN path ~ '^(([.]rescue|/base/pgsql_tmp[.]rescue)|/base|/[.]|/[.][.]|(([.]rescue|/base/pgsql_tmp[.]rescue)/rescue-[A-Za-z0-9-]+|[.]rejoin-[0-9-]+|/base/pgsql_tmp[.]rejoin-[0-9-]+/old)?/pg_wal|([.]rescue|/base/pgsql_tmp[.]rescue)/rescue-[A-Za-z0-9-]+/rows)$' THEN current_setting('data_directory') || path END, true, false) AS name, substring(name FROM CASE WHEN path ~ '/rows$' THEN '^([A-Za-z0-9_%-][A-Za-z0-9_%.-]*)$' WHEN path = '/.' THEN '^(backup_label[.]old)$' ELSE '(^(?:[0-9A-F]{24}|[0-9A-F]{24}[.]partial|[0-9A-F]{8}[.]history|rescue-[A-Za-z0-9-]+)|[.]rejoin-[0-9-]+)$' END) AS shown WHERE shown IS NOT NULL) WHERE (SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = session_user)$$;
    CREATE OR REPLACE FUNCTION primacy_wal.read(path text, start int8, bytes int8) RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$SELECT (SELECT encode(pg_read_binary_file(CASE WHEN path ~ '^((([.]rescue|/base/pgsql_tmp[.]rescue)/rescue-[A-Za-z0-9-]+|[.]rejoin-[0-9-]+|/base/pgsql_tmp[.]rejoin-[0-9-]+/old)?/pg_wal/([0-9A-F]{24}|[0-9A-F]{24}[.]partial|[0-9A-F]{8}[.]history)|([.]rescue|/base/pgsql_tmp[.]rescue)/rescue-[A-Za-z0-9-]+/rows/(saved[.]json|not-(covered|applied)[.]txt|[A-Za-z0-9_%-][A-Za-z0-9_%.-]*/merge[.]loser[.](data|sql))|/backup_label[.]old)$' THEN current_setting('data_directory') || path END, start, bytes, true), 'base64')) WHERE (SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = session_user)$$;
    CREATE OR REPLACE FUNCTION primacy_wal.hook(path text) RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$SELECT (SELECT CASE WHEN marker IS NULL THEN 'missing' WHEN marker = '' THEN 'installed' WHEN program IS NOT NULL AND (pg_stat_file(program, true)).size IS NULL THEN 'broken' WHEN EXISTS ( SELECT FROM pg_read_binary_file(split_part(marker, chr(10), 1), 0, 1048576, true) AS file, unnest(string_to_array(encode(file, 'escape'), chr(10))) AS line, encode(textsend(split_part(marker, chr(10), 2)), 'escape') AS wanted WHERE line !~ '^[[:space:]]*#' AND strpos(line, wanted) > 0) THEN 'installed' ELSE 'broken' END FROM pg_read_file(CASE WHEN path ~ '^([.]rescue/hooks/(rewind|catch-up|watch))$' THEN current_setting('data_directory') || path END, 0, 8192, true) AS marker, nullif(split_part(marker, chr(10), 3), '') AS program) WHERE (SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = session_user)$$;
    CREATE OR REPLACE FUNCTION primacy_wal.stopping() RETURNS text LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$BEGIN RETURN (SELECT (SELECT (split_part(encode(pg_read_binary_file('postmaster.pid', 0, 8192, true), 'escape'), chr(10), 8) LIKE 'stopping%')::text) WHERE (SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = session_user)); END$$;
    CREATE OR REPLACE FUNCTION primacy_wal.check_writable() RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$BEGIN IF (SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = session_user) THEN COPY (SELECT WHERE false) TO PROGRAM 'test -w "$(pwd -P).rescue" || test ! -d "$(pwd -P).rescue"'; END IF; END$$;
    REVOKE ALL ON FUNCTION primacy_wal.list(path text), primacy_wal.read(path text, start int8, bytes int8), primacy_wal.hook(path text), primacy_wal.stopping(), primacy_wal.check_writable() FROM PUBLIC;
    GRANT USAGE ON SCHEMA primacy_wal TO primacy;
    GRANT EXECUTE ON FUNCTION primacy_wal.list(path text), primacy_wal.read(path text, start int8, bytes int8), primacy_wal.hook(path text), primacy_wal.stopping(), primacy_wal.check_writable() TO primacy;
    SELECT :SERVER_VERSION_NUM >= 140000 AS is_new \gset
    \if :is_new
        GRANT pg_read_all_data TO primacy;
    \endif
\endif
\if :is_closed
    GRANT CONNECT ON DATABASE :"DBNAME" TO primacy;
\endif
\if :has_repmgr
    GRANT USAGE ON SCHEMA repmgr TO primacy;
    GRANT SELECT ON repmgr.nodes, repmgr.events TO primacy;
\endif
\if :repairs
    \if :is_home
        ALTER ROLE primacy_repair LOGIN REPLICATION;
        GRANT pg_monitor TO primacy_repair;
        GRANT pg_signal_backend TO primacy_repair;
        CREATE SCHEMA IF NOT EXISTS primacy_fence;
        CREATE OR REPLACE FUNCTION primacy_fence.allow_connections(name, bool) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$BEGIN IF NOT pg_has_role(session_user, 'pg_signal_backend', 'USAGE') THEN RAISE insufficient_privilege; END IF; EXECUTE format('ALTER DATABASE %I ALLOW_CONNECTIONS %s', $1, $2::text); END$$;
        CREATE OR REPLACE FUNCTION primacy_fence.terminate(int4) RETURNS bool LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$BEGIN IF NOT pg_has_role(session_user, 'pg_signal_backend', 'USAGE') THEN RAISE insufficient_privilege; END IF; RETURN (SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity($1) WHERE pid = $1 AND datid IS NOT NULL); END$$;
        CREATE OR REPLACE FUNCTION primacy_fence.lock_out(target name, monitor name) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$BEGIN IF NOT pg_has_role(session_user, 'pg_signal_backend', 'USAGE') THEN RAISE insufficient_privilege; END IF; DECLARE command text; BEGIN FOR command IN SELECT format('ALTER ROLE %I IN DATABASE %I SET session_preload_libraries = primacy_fence', rolname, datname) FROM pg_roles AS r, pg_database AS d WHERE datname = target AND rolname <> monitor AND rolcanlogin AND NOT rolreplication AND NOT pg_has_role(r.oid, 'pg_read_all_stats', 'USAGE') AND NOT pg_has_role(r.oid, 'pg_signal_backend', 'USAGE') AND NOT EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) AS item WHERE setrole = r.oid AND setdatabase = d.oid AND starts_with(item, 'session_preload_libraries=')) UNION ALL SELECT format('ALTER ROLE %s IN DATABASE %I RESET session_preload_libraries', setrole::regrole, datname) FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase WHERE target IS NULL AND 'session_preload_libraries=primacy_fence' = ANY (setconfig) LOOP EXECUTE command; END LOOP; END; END$$;
        REVOKE ALL ON FUNCTION primacy_fence.allow_connections(name, bool), primacy_fence.terminate(int4), primacy_fence.lock_out(name, name) FROM PUBLIC;
        GRANT USAGE ON SCHEMA primacy_fence TO primacy_repair;
        GRANT EXECUTE ON FUNCTION primacy_fence.allow_connections(name, bool), primacy_fence.terminate(int4), primacy_fence.lock_out(name, name) TO primacy_repair;
        SELECT :SERVER_VERSION_NUM >= 150000 AS is_new \gset
        \if :is_new
            GRANT ALTER SYSTEM ON PARAMETER default_transaction_read_only, synchronous_standby_names TO primacy_repair;
            GRANT EXECUTE ON FUNCTION pg_reload_conf() TO primacy_repair;
        \endif
    \endif
    CREATE SCHEMA IF NOT EXISTS primacy_sequences;
    CREATE OR REPLACE FUNCTION primacy_sequences.skip(oid, int8) RETURNS int8 LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$BEGIN IF $2 NOT BETWEEN 1 AND 10000000 OR has_sequence_privilege(session_user, $1, 'USAGE') IS NOT TRUE THEN RAISE insufficient_privilege; END IF; BEGIN PERFORM pg_sequence_last_value($1); DISCARD SEQUENCES; UPDATE pg_sequence SET seqcache = $2 WHERE seqrelid = $1; PERFORM nextval($1); RAISE SQLSTATE 'PRGAP'; EXCEPTION WHEN SQLSTATE 'PRGAP' THEN DISCARD SEQUENCES; END; RETURN pg_sequence_last_value($1); END$$;
    REVOKE ALL ON FUNCTION primacy_sequences.skip(oid, int8) FROM PUBLIC;
    GRANT USAGE ON SCHEMA primacy_sequences TO primacy_repair;
    GRANT EXECUTE ON FUNCTION primacy_sequences.skip(oid, int8) TO primacy_repair;
\endif
COMMIT;
\if :repairs
    WITH owners AS (SELECT relowner FROM pg_class WHERE relkind = 'S' AND relpersistence = 'p'
                    UNION SELECT datdba FROM pg_database WHERE datname = current_database())
    SELECT statement || ';'
      FROM (VALUES ('USAGE', 'primacy_repair'), ('SELECT', 'primacy')) AS roles (privilege, grantee),
           unnest(ARRAY[
               (SELECT 'GRANT CONNECT ON DATABASE ' || quote_ident(current_database()) || ' TO ' || grantee
                 WHERE NOT has_database_privilege('public', current_database(), 'CONNECT')),
               'DO ' || quote_literal(format(
                   'DECLARE names text; part int8; holder oid := %2$L::regrole; BEGIN FOR part, names IN '
                   'SELECT n / 1000, string_agg(name, $$, $$) FROM (SELECT oid::regclass::text, '
                   'row_number() OVER () FROM pg_class WHERE relkind = $$S$$ AND relpersistence = $$p$$ '
                   'AND NOT EXISTS (SELECT FROM aclexplode(relacl) AS held '
                   'WHERE held.grantee = holder AND held.privilege_type = $$%1$s$$) AND (%3$s) IS NOT TRUE) '
                   'AS s (name, n) GROUP BY 1 ORDER BY 1 LOOP IF part > 0 THEN COMMIT; END IF; '
                   'EXECUTE $$GRANT %1$s ON SEQUENCE $$ || names || $$ TO $$ || %2$L; END LOOP; END',
                   privilege, grantee, 'SELECT bool_or(is_use) AND bool_and(is_use OR (grantee, privilege_type) IN ( SELECT own.grantee, own.privilege_type FROM aclexplode(relacl) AS own)) FROM pg_default_acl, aclexplode(defaclacl), LATERAL (SELECT grantee = holder AND privilege_type = ''USAGE'') AS granted (is_use) WHERE (defaclrole, defaclnamespace, defaclobjtype) = (relowner, 0, ''S'') AND grantee <> 0')),
               (SELECT 'ALTER DEFAULT PRIVILEGES FOR ROLE ' || string_agg(relowner::regrole::text, ', ')
                       || ' GRANT ' || privilege || ' ON SEQUENCES TO ' || grantee FROM owners)]) AS statement
     WHERE statement IS NOT NULL \gexec
\endif
