-- Prepares the transaction. Nothing may outlast it: behind a pooler, the next client gets the same session.
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL statement_timeout = 0;
SET LOCAL idle_in_transaction_session_timeout = '10min';
DO $$ BEGIN PERFORM set_config(name, '0', true) FROM pg_settings WHERE name = 'transaction_timeout'; END $$;
DO $$ BEGIN PERFORM pg_advisory_xact_lock(hashtext('primacy_merge')); END $$;
DISCARD TEMP;
-- The rows already have the effects of triggers, rules and cascades. Foreign keys are checked by the script.
SET LOCAL session_replication_role = replica;
SET LOCAL standard_conforming_strings = on;
-- In SQL_ASCII, the server counts bytes, so an excerpt can end within a character. It refuses to send that as UTF-8.
DO $$ BEGIN IF getdatabaseencoding() = 'SQL_ASCII' THEN SET LOCAL client_encoding = 'SQL_ASCII'; END IF; END $$;
SET LOCAL datestyle = 'ISO, YMD';
SET LOCAL intervalstyle = 'postgres';
SET LOCAL timezone = 'UTC';
SET LOCAL bytea_output = hex;
SET LOCAL extra_float_digits = 1;
SET LOCAL xmloption = content;
SET LOCAL array_nulls = on;
SET LOCAL row_security = off;
SET LOCAL client_min_messages = warning;
SET LOCAL default_statistics_target = 5;
SET LOCAL work_mem = '64MB';
-- This fails in a session that has used temporary tables, and is only for speed.
DO $$ BEGIN SET LOCAL temp_buffers = '64MB'; EXCEPTION WHEN invalid_parameter_value THEN END $$;
SET LOCAL jit = off;
SET LOCAL check_function_bodies = off;
-- The script's functions, until the commit. In pg_temp, the code of any role could overload them.
CREATE SCHEMA primacy_merge_run;
SET LOCAL search_path = primacy_merge_run, pg_temp;

-- One row. "file" is the name of the file of decisions, for messages.
-- "has_undrawn_numbers" marks a dry run that cannot become the merge (draw_numbers).
CREATE TEMP TABLE merge_options (
    dry_run bool, definitions_applied bool, trust_functions bool, other_branch bool, other_cluster bool,
    file text, kept_merges int, decider text, has_undrawn_numbers bool DEFAULT false);
