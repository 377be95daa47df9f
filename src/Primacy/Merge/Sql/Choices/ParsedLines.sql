-- The tables that take the operator's decisions. The client parses each line (DecisionParser.cs), and fills them
-- (DecisionStatements.cs). "place" names a line in messages, and identifies it. The "origin" of a line is one of:
--   file      the file of this run
--   kept      the kept answers
--   answer    the dialogue of this run
--   proposal  a pair that the dry run has found, or a sum that --auto accepts
--   accepted  such a line, or a choice from a report, of an earlier merge of this loss

-- One row for each name in a decision about tables, columns or slots. These lines fill the further columns:
--   reference NAME... parent when kind = kind_value after prefix
--   kept NAME... at fork
--   later NAME by seconds
--   sum NAME sign amount where link = key       "amount" is null if the rows are counted
-- A rule that ends with "otherwise" has that word as its "kind_value", and no "kind". Undo logs store it in that form.
CREATE TEMP TABLE merge_name_lines (
    origin text, place text, verb text, takes_tables bool, takes_columns bool, name text, parent text, kind name,
    kind_value text, prefix text, fork text, seconds float8, sign int, amount text, link text, key text);

-- One row for each ID in "VERB ID... at anchor 'twins'". The anchor is the time of a commit.
CREATE TEMP TABLE merge_transaction_lines (origin text, place text, verb text, id int8, anchor text, twins text);

-- The choices from a report (Reviews.sql). "is_given" is false for a line that an earlier run has stored. A line is
-- "settled" once none of its transactions waits. One with a "problem" is not applied.
-- The decision within an "answer" is also in one of the tables above, with the same place.
CREATE TEMP TABLE merge_reviews (
    place text, line text, choice text, ids int8[], anchor text, facts jsonb, is_given bool, leaves_out bool,
    is_settled bool DEFAULT false, problem text);

-- The texts for undo logs: each "proposal" that this run will store, and what earlier runs have "accepted". The client
-- reads the latter, and sends them back as rows of the tables above.
CREATE TEMP TABLE merge_stored_lines (origin text, line text);

-- The kept answers also have the lines of other losses, and branches use the same IDs. The following views tell them
-- apart. A line that is mistyped looks the same, so the client has compared the lines with the copy (DecisionCheck.cs).
CREATE TEMP VIEW merge_foreign_reviews AS
SELECT place FROM merge_reviews
 WHERE ((ids[1], anchor) IN (SELECT id, exact_time(committed) FROM merge_transactions)) IS NOT TRUE;

CREATE TEMP VIEW merge_own_name_lines AS
SELECT * FROM merge_name_lines
 WHERE (fork IS NULL OR fork = (SELECT b.fork FROM merge_branch AS b)) AND place NOT IN (TABLE merge_foreign_reviews);

-- A line applies if one of its transactions was committed at its time.
CREATE TEMP VIEW merge_own_transaction_lines AS
SELECT origin, place, verb, anchor, twins, array_agg(id ORDER BY id) AS ids
  FROM merge_transaction_lines JOIN merge_transactions USING (id) WHERE place NOT IN (TABLE merge_foreign_reviews)
 GROUP BY origin, place, verb, anchor, twins HAVING bool_or(exact_time(committed) = anchor);
