--
-- Apply it with "primacy recover --from DIR". It is one transaction, and writers of its tables wait meanwhile.
--
--   -v dry_run=1              print the result and draft a file of decisions; change nothing and block no writer
--   -v decisions=FILE         use these decisions about references, conflicts and tables
--   -v add=TABLE.COLUMN,...   like a line of that file; so are greatest, kept, loser, plain and omit
--   -v skip=ID,...            hold back these transactions; none also applies those that were left out
--   -v definitions_applied=1  carry transactions that changed definitions, after you have repeated those changes
--   -v trust_functions=1      run the functions of constraints and indexes with your rights, not the table owner's
--   -v other_branch=1         run although this server seems to have the transactions already
--   -v other_cluster=1        run on another cluster, such as one that was restored from a dump or upgraded
--
-- Each transaction is carried or held back as a whole, and holds back those that depend on it. The schema
-- primacy_merge records what was carried, so that neither this script nor a later export carries it again, and so
-- that "primacy recover --undo" can take it back.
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
\if :{?other_cluster} \else \set other_cluster 0 \endif
\if :dry_run \set isolation 'REPEATABLE READ' \else \set isolation 'READ COMMITTED' \endif
-- The file is read as hexadecimal digits, whatever its encoding. The last character shows whether that worked.
\if :{?decisions}
\set decided `od -An -v -tx1 -- :'decisions' && echo + || echo -`
\set decisions_file :decisions
\else
\set decided +
\set decisions_file ''
\endif
-- A script cannot list the variables of psql, so their names are taken from its command line.
\set pattern ' (-[1AabEenqtWwXx]*v ?|--(set|variable)[ =])[A-Za-z0-9_-]+=?'
\set given `{ tr '\0' ' ' </proc/$PPID/cmdline || ps -ww -o args= -p $PPID; } 2>/dev/null | grep -aoE :'pattern'`
