DO $$ BEGIN PERFORM pg_temp.merge(); END $$;

CREATE TEMP VIEW merge_held_report AS
SELECT id AS transaction, committed, reason FROM merge_transactions JOIN merge_held USING (g) WHERE reason IS NOT NULL;
CREATE TEMP VIEW merge_key_report AS
SELECT table_name AS table, column_name AS column, old, new
  FROM primacy_merge.keys JOIN merge_transactions USING (id, committed);
SELECT count(*) FILTER (WHERE h.g IS NULL) AS carried, count(reason) AS held, count(h.g) - count(reason) AS earlier,
       count(reason) > 0 AS has_held, EXISTS (SELECT FROM merge_key_report) AS has_keys,
       EXISTS (SELECT FROM merge_tables WHERE inserted + updated + deleted > 0) AS has_rows
  FROM merge_transactions LEFT JOIN merge_held AS h USING (g) \gset
\pset pager off
\pset footer off
\if :has_rows
SELECT name AS table, inserted, updated, deleted, renumbered, merged FROM merge_tables
 WHERE inserted + updated + deleted > 0 ORDER BY 1;
\endif
\if :has_held
SELECT count(*) AS "held back", reason, min(committed) AS "first commit", max(committed) AS "last commit",
       array_to_string((array_agg(transaction ORDER BY committed))[1:3], ', ')
           || CASE WHEN count(*) > 3 THEN ', ...' ELSE '' END AS transactions
  FROM merge_held_report GROUP BY reason ORDER BY 3;
\endif
\echo Transactions: :carried carried, :held held back, :earlier carried by an earlier run.
\if :dry_run
ROLLBACK;
\echo Dry run: nothing was changed.
\else
COMMIT;
\echo Committed.
-- The merge has succeeded, even if the current directory is not writable.
\set ON_ERROR_STOP off
\if :has_keys
\echo Old and new keys: :keys_file
COPY (TABLE pg_temp.merge_key_report ORDER BY 1, 2, 3) TO STDOUT (FORMAT csv, HEADER) \g :keys_file
\endif
\if :has_held
\echo Held back: :held_file
COPY (TABLE pg_temp.merge_held_report ORDER BY 2) TO STDOUT (FORMAT csv, HEADER) \g :held_file
\endif
\endif
