-- Prints the outcome, after the transaction has ended.
\echo Transactions: :carried carried, :held held back, :earlier carried by an earlier run.
\if :dry_run
\echo Dry run: nothing was changed.
\if :{?wait}
\echo In a real run, writers of these tables will wait about :wait seconds.
\endif
\else
\echo Committed.
\endif
\if :has_keys
\echo Old and new keys: :files.keys.csv
\endif
\if :has_held
\echo Held back: :files.held.csv
\endif
\if :has_overlaps
\echo Rows that both sides changed: :contested, in :files.both.csv
\endif
\if :has_questions
\echo Open decisions: edit a copy of :files.draft.txt, and repeat with -v 'decisions=''FILE''.'
\endif
\if `test -w . && echo 0 || echo 1`
\echo No file can be written in this directory. Any lists are printed above.
\endif
