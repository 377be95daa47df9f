--
-- Run it with psql as a superuser. It is one transaction, and writers of its tables wait while it is applied.
--
--   -v dry_run=1              print the result and draft a file of decisions; change nothing and block no writer
--   -v decisions=FILE         use these decisions about references, conflicts and tables
--   -v add=TABLE.COLUMN,...   like a line of that file; so are greatest, kept, loser, plain and omit
--   -v skip=ID,...            hold back these transactions
--   -v definitions_applied=1  carry transactions that changed definitions, after you have repeated those changes
--   -v trust_functions=1      run the functions of constraints and indexes with your rights, not the table owner's
--   -v other_branch=1         run although this server seems to have the transactions already
--
-- Transactions that changed the same row form a group, which is carried or held back as a whole. The schema
-- primacy_merge records what was carried, so that neither this script nor a later export carries it again.
\set ON_ERROR_STOP on
\set QUIET on
\set SHOW_CONTEXT never
\encoding UTF8
\if :{?dry_run} \else \set dry_run 0 \endif
\if :{?add} \else \set add '' \endif
\if :{?greatest} \else \set greatest '' \endif
\if :{?kept} \else \set kept '' \endif
\if :{?loser} \else \set loser '' \endif
\if :{?plain} \else \set plain '' \endif
\if :{?omit} \else \set omit '' \endif
\if :{?skip} \else \set skip '' \endif
\if :{?definitions_applied} \else \set definitions_applied 0 \endif
\if :{?trust_functions} \else \set trust_functions 0 \endif
\if :{?other_branch} \else \set other_branch 0 \endif
-- The last character shows whether the file was read.
\if :{?decisions}
\set decided `cat -- :'decisions' && echo + || echo -`
\set decisions_file :decisions
\else
\set decided +
\set decisions_file ''
\endif
DISCARD TEMP;
SET search_path = pg_catalog, pg_temp;
DO $$ BEGIN
    IF pg_is_in_recovery() THEN RAISE 'This server is a standby. Run the script on the kept primary.'; END IF;
END $$;
SET statement_timeout = 0;
DO $$
DECLARE
    key int8 := hashtext('primacy_merge');
BEGIN
    IF NOT pg_try_advisory_lock(key) THEN
        RAISE WARNING 'waiting for process %, which has the lock of merges',
                      (SELECT min(pid) FROM pg_locks JOIN pg_database ON oid = database
                        WHERE locktype = 'advisory' AND granted AND datname = current_database()
                          AND objsubid = 1 AND classid::int8 << 32 | objid::int8 = key)
              USING HINT = 'If it does not run a merge, end it with pg_terminate_backend.';
        PERFORM pg_advisory_lock(key);
    END IF;
END $$;
\if :dry_run
BEGIN ISOLATION LEVEL REPEATABLE READ;
\else
BEGIN ISOLATION LEVEL READ COMMITTED;
\endif
-- The rows already have the effects of triggers, rules and cascades. Foreign keys are checked by the script.
SET LOCAL session_replication_role = replica;
SET LOCAL standard_conforming_strings = on;
SET LOCAL datestyle = 'ISO, YMD';
SET LOCAL intervalstyle = 'postgres';
SET LOCAL timezone = 'UTC';
SET LOCAL bytea_output = hex;
SET LOCAL extra_float_digits = 1;
SET LOCAL xmloption = content;
SET LOCAL array_nulls = on;
SET LOCAL row_security = off;
SET LOCAL client_min_messages = warning;
SET LOCAL default_statistics_target = 10;
SET LOCAL work_mem = '64MB';
SET LOCAL jit = off;
SET LOCAL check_function_bodies = off;
-- The script's functions, until the commit. In pg_temp, the code of any role could overload them.
CREATE SCHEMA primacy_merge_run;
SET LOCAL search_path = primacy_merge_run, pg_temp;

CREATE TEMP TABLE merge_options AS
SELECT :'dry_run'::bool AS dry_run, :'definitions_applied'::bool AS definitions_applied,
       :'trust_functions'::bool AS trust_functions, :'other_branch'::bool AS other_branch,
       string_to_array(:'skip', ',')::int8[] AS skipped, :'decisions_file'::text AS file,
       replace(left(:'decided', -1), E'\r', '') AS decided, right(:'decided', 1) = '+' AS is_file_read,
       jsonb_build_object('add', :'add', 'greatest', :'greatest', 'kept', :'kept', 'loser', :'loser',
                          'plain', :'plain', 'omit', :'omit') AS decisions;
