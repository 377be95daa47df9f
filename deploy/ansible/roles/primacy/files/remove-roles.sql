-- Removes Primacy's schemas and privileges from one database.
-- Run it with psql on the primary, as a superuser, in every database. It can be repeated.
--   --set last=true   in the last database also drops the roles primacy and primacy_repair
--   --set purge=true  also drops the schema primacy_merge, with the undo logs and the old IDs of merged rows
\set ON_ERROR_STOP on
\if :{?last} \else \set last false \endif
\if :{?purge} \else \set purge false \endif
SET ROLE NONE; SET search_path = pg_catalog, pg_temp; SET client_min_messages = warning;
DROP SCHEMA IF EXISTS primacy_fence, primacy_wal, primacy_sequences CASCADE;
\if :purge
    DROP SCHEMA IF EXISTS primacy_merge CASCADE;
\endif
-- The roles own nothing of Primacy's. What they do own is kept, and only their privileges go.
SELECT format('REASSIGN OWNED BY %I TO CURRENT_USER', rolname), format('DROP OWNED BY %I', rolname)
  FROM pg_roles WHERE rolname IN ('primacy', 'primacy_repair') \gexec
\if :last
    DROP ROLE IF EXISTS primacy, primacy_repair;
\endif
