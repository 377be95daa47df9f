-- Prints the result and writes the lists. That precedes the commit, so that no merge lacks its list of new keys.
SELECT carried, held, earlier, omitted, nullif(merge_summary.skipped, 0) AS left_out,
       held > 0 AS has_held, EXISTS (SELECT FROM merge_table_report) AS has_rows,
       EXISTS (SELECT FROM merge_rule_report) AS has_rules, keys, keys > 0 AND NOT dry_run AS has_keys,
       contested, contested > 0 AS has_overlaps, EXISTS (TABLE merge_unapplied_report) AS has_unapplied,
       EXISTS (SELECT FROM merge_inferences) AS has_inferences, EXISTS (TABLE merge_caveat_report) AS has_caveats,
       EXISTS (SELECT FROM merge_questions) AS has_questions, keys > 0 AS renumbers,
       (SELECT ceil(date_part('epoch', expected)) FROM merge_wait WHERE dry_run AND expected > '1s') AS wait
  FROM merge_summary, merge_options, (SELECT count(*) FROM merge_key_report) AS k (keys),
       (SELECT count(*) FROM merge_overlaps) AS o (contested) \gset
\pset pager off
\pset footer off
\if :has_rows
TABLE merge_table_report ORDER BY 1;
\endif
\if :has_inferences
SELECT line AS "decided by the data", reason FROM merge_inferences ORDER BY 1;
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
\if :has_caveats
SELECT cardinality(transactions) AS "to check", caveat, array_to_string(transactions[1:3], ', ')
           || CASE WHEN cardinality(transactions) > 3 THEN ', ...' ELSE '' END AS transactions FROM merge_caveat_report;
\endif
\if :has_unapplied
SELECT change AS "not applied, repeat by hand" FROM merge_unapplied_report;
\endif
\if :{?left_out}
\echo Transactions skipped by an earlier choice: :left_out
\endif
\if :renumbers
\echo Rows with a new key get the highest keys of their table, so they look newer than all rows since the fork.
\endif
\if :{?omitted}
\echo Omitted: :omitted
\endif
-- The lists have data of clients. Their names consist of characters that are safe in a shell. A list that cannot be
-- written, as in the directory of a container, is printed.
\set private '|umask 077; write() { { rm -f "$1" && command exec >"$1"; } 2>/dev/null || echo "$1:"; cat; }; write '
\if :has_keys
\set output :private :files.keys.csv
TABLE merge_key_report ORDER BY 1, 2, 3 \g (format=csv tuples_only=off expanded=off) :output
\set is_cut_off `test -w . && test -f :files.keys.csv && test $(wc -l <:files.keys.csv) -le :keys && echo 1 || echo 0`
\if :is_cut_off
DO $$ BEGIN RAISE 'the list of new keys could not be written' USING HINT = 'Repeat in another directory.'; END $$;
\endif
\endif
\if :has_held
\set output :private :files.held.csv
TABLE merge_held_report ORDER BY 2 \g (format=csv tuples_only=off expanded=off) :output
\endif
\if :has_overlaps
\set output :private :files.both.csv
TABLE merge_overlap_report ORDER BY 1, 2 \g (format=csv tuples_only=off expanded=off) :output
\endif
\if :has_questions
\set output :private :files.draft.txt
SELECT line FROM merge_draft ORDER BY number \g (format=unaligned tuples_only=on expanded=off) :output
\endif
