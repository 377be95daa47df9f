-- Ends the transaction, prints the result, and writes the lists.
CREATE TEMP VIEW merge_held_report AS
SELECT id AS transaction, committed, regexp_replace(reason, '[[:cntrl:]]', ' ', 'g') AS reason
  FROM merge_transactions JOIN merge_held USING (g) WHERE reason IS NOT NULL;
-- Quoted names cannot be formulas of a spreadsheet.
CREATE TEMP VIEW merge_key_report AS
SELECT root::text AS table, quote_ident(col) AS column, old, new FROM merge_keys AS k
 WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g);
CREATE TEMP VIEW merge_rule_report AS
SELECT format('%s.%I', root, col) AS "changed on both sides", rule, count(*) AS rows
  FROM merge_conflicts AS x JOIN merge_tables USING (staged)
 WHERE rule <> 'equal' AND NOT EXISTS (SELECT FROM merge_held WHERE g = x.g) GROUP BY 1, 2;
SELECT count(*) FILTER (WHERE h.g IS NULL) AS carried, count(reason) AS held, count(h.g) - count(reason) AS earlier,
       count(reason) > 0 AS has_held, EXISTS (SELECT FROM merge_key_report) AS has_keys,
       EXISTS (SELECT FROM merge_tables WHERE inserted + updated + deleted > 0) AS has_rows,
       EXISTS (SELECT FROM merge_rule_report) AS has_rules,
       EXISTS (SELECT FROM merge_suspects) OR EXISTS (SELECT FROM merge_conflicts WHERE rule IS NULL)
           OR EXISTS (SELECT FROM merge_draft OFFSET 1) AS has_questions,
       (SELECT string_agg(name, ', ') FROM merge_incomplete WHERE why = 'is omitted') AS omitted
  FROM merge_transactions LEFT JOIN merge_held AS h USING (g) \gset
\if :dry_run
\else
DROP SCHEMA primacy_merge_run CASCADE;
COMMIT;
\endif
-- The merge has succeeded, even if the current directory is not writable.
\set ON_ERROR_STOP off
\pset pager off
\pset footer off
\if :has_rows
SELECT name AS table, inserted, updated, deleted, renumbered, merged FROM merge_tables
 WHERE inserted + updated + deleted > 0 ORDER BY 1;
\endif
\if :has_rules
TABLE merge_rule_report ORDER BY 1, 2;
\endif
\if :has_held
SELECT count(*) AS "held back", reason, min(committed) AS "first commit", max(committed) AS "last commit",
       array_to_string((array_agg(transaction ORDER BY committed))[1:3], ', ')
           || CASE WHEN count(*) > 3 THEN ', ...' ELSE '' END AS transactions
  FROM merge_held_report GROUP BY reason ORDER BY 3;
\endif
\if :{?omitted}
\echo Omitted: :omitted
\endif
\echo Transactions: :carried carried, :held held back, :earlier carried by an earlier run.
\if :dry_run
\echo Dry run: nothing was changed.
\set has_keys off
\else
\echo Committed.
\endif
-- The lists have data of clients. Their names consist of characters that are safe in a shell.
\set private '|umask 077; write() { rm -f "$1" && cat >"$1"; }; write '
\if :has_keys
\echo Old and new keys: :files.keys.csv
\set output :private :files.keys.csv
COPY (TABLE merge_key_report ORDER BY 1, 2, 3) TO STDOUT (FORMAT csv, HEADER) \g :output
\endif
\if :has_held
\echo Held back: :files.held.csv
\set output :private :files.held.csv
COPY (TABLE merge_held_report ORDER BY 2) TO STDOUT (FORMAT csv, HEADER) \g :output
\endif
\if :has_questions
\echo Open decisions: edit a copy of :files.draft.txt, and repeat with -v 'decisions=''FILE''.'
\set output :private :files.draft.txt
SELECT line FROM merge_draft ORDER BY number \g (format=unaligned tuples_only=on expanded=off) :output
\endif
\if :dry_run
ROLLBACK;
\endif
DO $$ BEGIN PERFORM pg_advisory_unlock(hashtext('primacy_merge')); END $$;
RESET search_path;
RESET statement_timeout;
