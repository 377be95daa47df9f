-- Lists what only a person can decide. Each question has an example, and its answers as lines of decisions.

-- The first question holds back most. "subject" is the same in each run. "work" describes the transactions that a
-- choice would leave out. "overview" is the question as a heading and a small table. A question about the schema has
-- a "guess", which the line "yes" confirms, and "no" denies. Its "suggestion" is one of these two words. "holds" counts
-- its transactions with all that depend on them.
CREATE TEMP TABLE merge_questions (
    number int, subject text, question text, example text, transactions int8, is_cause bool, work text[],
    overview text[], guess text, evidence text, yes text, no text, suggestion text, holds int8);
-- The choices have a fixed order, so that habit gives no wrong answer. One that does not apply leaves its number out.
CREATE TEMP TABLE merge_choices (question int, number int, label text, line text);
-- The transactions of a question that can be answered one by one, with the lines for the same and for other work.
CREATE TEMP TABLE merge_items (
    subject text, id int8, committed timestamptz, content text, same text, other text, steps text[]);
-- Questions before they are ordered. One that is not a cause may go away with the answers to the others.
CREATE TEMP TABLE merge_doubts (
    subject text, question text, example text, groups int[], is_cause bool, labels text[], lines text[],
    shown int8[], overview text[], guess text, evidence text, yes text, no text, suggestion text);

-- The transactions that an answer could bring back. One that waits as a pair has its own question.
CREATE TEMP VIEW merge_open AS
SELECT g, id, committed FROM merge_transactions JOIN merge_held USING (g)
 WHERE state = 'held' AND code NOT IN ('repeated-merge', 'unconfirmed') AND id NOT IN (TABLE merge_skipped);

-- Describes the changes of transactions to a table, by the first row of each kind.
CREATE FUNCTION describe_changes(t merge_tables, ids int8[]) RETURNS TABLE (id int8, change "char", content text)
LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT "#transaction", "#change",
               concat(CASE "#change" WHEN 'i' THEN 'inserts ' WHEN 'u' THEN 'updates ' ELSE 'deletes ' END,
                      nullif(count(*), 1) || ' rows of ', $1, ': ', excerpt(min(%s), 1, 120))
          FROM %I AS b WHERE "#transaction" IN (SELECT unnest($2)) AND "#change" IN ('i', 'u', 'd', 'm') GROUP BY 1, 2
        $query$,
        describe_row(t.staged, 'b', t.columns, 'CASE "#change" WHEN ''u'' THEN %2$s = ANY ("#columns") '
                                               'ELSE length(b.%1$I) > 0 AND %1$L <> ALL ($3) END'),
        original_of(t))
      USING t.name, ids,
            ARRAY(SELECT name FROM columns_of(t) WHERE type = ANY ('{uuid,timestamp,timestamptz}'::regtype[]));
END $$;

CREATE FUNCTION describe_work(ids int8[]) RETURNS TABLE (id int8, content text) LANGUAGE sql AS $$
    SELECT id, printable(string_agg(content, '; ' ORDER BY change <> 'i', content))
      FROM merge_tables AS t, describe_changes(t, ids) WHERE ids <> '{}' GROUP BY id
$$;

-- The rows have their new keys by now, so may_be_sum no longer sees that a column is set to them.
CREATE FUNCTION may_be_added(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT may_be_sum(c) AND (c.hint = 'sum' OR NOT EXISTS (
               SELECT FROM merge_slots JOIN merge_candidates USING (slot)
                WHERE (root, col) = (c.root, c.name) AND 2 * close > matches))
$$;

-- Returns the guess for a column that may be added up; null if an answer has said whether it is a sum.
CREATE FUNCTION sum_guess(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT 'a count or sum' WHERE NOT has_terms(c) AND NOT is_decided(c, 'decline')
$$;

CREATE FUNCTION quote_value(value text, c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN value IS NULL THEN 'NULL' ELSE quote_literal(show_value(value, hint_in(c.staged, c.name))) END
$$;

-- Returns the value that each disputed row gets if a column is added up. The last lost value would not do: it includes
-- the changes of transactions that stay out, such as a skipped one.
CREATE FUNCTION list_totals(c merge_columns) RETURNS TABLE (net int, total numeric) LANGUAGE plpgsql AS $$
BEGIN
    IF is_number(c.type) AND may_be_added(c) AND NOT is_set_by_migration(c) THEN
        RETURN QUERY EXECUTE format($query$
            SELECT coalesce(x.net, x.r), min(%2$s) + sum(%3$s - %4$s) FROM merge_conflicts AS x
              JOIN %1$I AS b ON b."#row" = x.r AND b."#change" = 'u'
              JOIN %1$I AS o ON o."#row" = x.r AND o."#change" = 'o'
             WHERE (x.staged, x.col) = ($1, $2) AND x.rule IS NULL AND x.transaction IN (SELECT id FROM merge_open)
             GROUP BY 1 HAVING bool_and(x.is_known AND num_nulls(x.fork, x.loser, x.kept) = 0)
            $query$, c.staged, exact_number(c, 'x.kept'), exact_number(c, format('b.%I', c.name)),
            exact_number(c, format('o.%I', c.name))) USING c.staged, c.name;
    END IF;
END $$;

-- That a column is a sum holds for later losses, too. Which side wins holds only for this one.
CREATE FUNCTION rules_for(c merge_columns, x merge_conflicts, OUT labels text[], OUT lines text[]) LANGUAGE sql AS $$
    SELECT array_agg(CASE WHEN place < 3 OR NOT is_partly_added(c) THEN label END ORDER BY place),
           array_agg(CASE verb WHEN 'add' THEN line ELSE for_this_loss(line || rest) END ORDER BY place)
      FROM (VALUES
            (1, 'add', (SELECT 'Add both changes, giving ' || total FROM list_totals(c) AS t
                         WHERE t.net = coalesce(x.net, x.r))),
            (2, 'kept', format('Keep the value of the current primary, %s, and apply the rest',
                               quote_value(x.kept, c))),
            (3, 'loser', CASE WHEN x.is_known THEN 'Take the lost value, ' || quote_value(x.loser, c) END),
            (4, 'greatest', 'Take the greater value, ' || CASE
                    WHEN is_number(c.type) THEN greatest(x.kept::numeric, x.loser::numeric)::text
                    WHEN c.type = ANY ('{date,timestamp,timestamptz}'::regtype[])
                    THEN greatest(x.kept COLLATE "C", x.loser) END)) AS rules (place, verb, label),
           concat(verb, ' ', name_of(c.root, c.name)) AS line,
           concat(CASE WHEN has_terms(c) THEN ' otherwise' END) AS rest
$$;

-- A column that has an answer is not asked about again: a second one would contradict it. Only the transactions that
-- the question shows can be left out.
CREATE PROCEDURE doubt_conflicts() LANGUAGE sql AS $$
    WITH open AS MATERIALIZED (
        SELECT root, col, x, c, x.g, id, committed FROM merge_conflicts AS x
          JOIN merge_columns AS c ON (c.staged, c.name) = (x.staged, x.col) JOIN merge_open ON id = x.transaction
         WHERE rule IS NULL)
    INSERT INTO merge_doubts
    SELECT 'conflict ' || name,
           format('%s: %s before, %s in the lost row, %s now. Which value is right?', heading, before, lost, present),
           example_of((x).staged, (x).r, ''), groups, true,
           labels || format('Skip transaction %s', array_to_string(shown, ', ')),
           lines || for_transactions('skip', shown), shown,
           ARRAY[concat(heading, ' in ' || nullif(rows, 1) || ' rows', '. Which value is right?'),
                 'before  ' || before, 'lost    ' || lost, 'now     ' || present],
           CASE WHEN labels[1] IS NOT NULL THEN sum_guess(c) END,
           format('both servers changed %s: %s before, %s lost, %s now',
                  concat(rows, ' row', CASE WHEN rows > 1 THEN 's' END), before, lost, present),
           lines[1], 'decline ' || name
      FROM (SELECT DISTINCT ON (root, col) root, col, x, c FROM open
             ORDER BY root, col, num_nulls((x).fork, (x).loser, (x).kept), id, (x).r) AS first
      JOIN (SELECT root, col, array_agg(DISTINCT g) AS groups, (array_agg(DISTINCT id))[:3] AS shown,
                   count(DISTINCT coalesce((x).net, (x).r)) AS rows FROM open GROUP BY 1, 2) AS held USING (root, col),
           name_of(root, col) AS name, rules_for(c, x), LATERAL (
           SELECT format('Both servers changed %s', name),
                  CASE WHEN (x).is_known THEN quote_value((x).fork, c) ELSE 'unknown' END,
                  quote_value((x).loser, c), quote_value((x).kept, c)
           ) AS words (heading, before, lost, present)
     WHERE answer_of(c) IS NULL
$$;

-- One question lists each transaction with a sign, and all that it wrote. Its answers are about this loss only.
CREATE PROCEDURE doubt_repeats() LANGUAGE sql AS $$
    WITH signs AS MATERIALIZED (
        SELECT id, committed, min(code || ' ' || names) AS subject, array_agg(names) AS steps,
               string_agg(format('%s %s: %s', CASE code WHEN 'equal-change' THEN 'changed'
                                                        WHEN 'shared-deletion' THEN 'deleted from'
                                                        WHEN 'equal-insert' THEN 'inserted into'
                                                        ELSE 'inserted after a migration into' END, root, example),
                          '; ') AS description
          FROM (SELECT DISTINCT ON (transaction, names) * FROM merge_judged_repeats WHERE verb IS NULL
                 ORDER BY transaction, names, r) AS first JOIN merge_open ON id = transaction GROUP BY 1, 2)
    INSERT INTO merge_items
    SELECT first_value(subject) OVER (ORDER BY id), id, committed,
           printable(format('Both servers %s. The lost transaction %s', description, content)),
           format('redone %s at %s', id, exact_time(committed)),
           format('unrelated %s at %s', id, exact_time(committed)), steps
      FROM signs JOIN describe_work(ARRAY(SELECT id FROM signs)) USING (id);
    INSERT INTO merge_doubts
    SELECT subject, 'Both servers took the same step, so applying a lost transaction may double its effect. '
                    'Was the same work done twice?',
           (array_agg(content ORDER BY id))[1], array_agg(DISTINCT g), true,
           ARRAY['Yes, skip these transactions as duplicates',
                 'No, each side did its own work: apply them'],
           ARRAY[for_transactions('redone', array_agg(id ORDER BY id)),
                 for_transactions('unrelated', array_agg(id ORDER BY id))]
      FROM merge_items JOIN merge_open USING (id) GROUP BY subject;
$$;

CREATE PROCEDURE doubt_sequences() LANGUAGE sql AS $$
    INSERT INTO merge_doubts
    SELECT 'sequence ' || name,
           format('Both servers gave out the same keys for %s. Does the application draw them from a sequence?', name),
           example_of(min(staged), NULL, col), max(groups), true,
           array_agg(format('Yes, from %s: give the lost rows new keys', seq) ORDER BY reach, seq) || 'No'::text,
           array_agg(format('sequence %s %s', name, quote_word(seq::text)) ORDER BY reach, seq)
               || format('sequence %s none', name), NULL, NULL,
           'drawn from ' || (array_agg(seq::text ORDER BY reach, seq))[1], 'both servers gave out the same keys',
           format('sequence %s %s', name, quote_word((array_agg(seq::text ORDER BY reach, seq))[1])),
           format('sequence %s none', name)
      FROM (SELECT DISTINCT ON (root, col, seq) * FROM merge_supposed_serials
             WHERE EXISTS (SELECT FROM unnest(groups) AS u (g) JOIN merge_held USING (g) WHERE state = 'held')) AS s,
           name_of(root, col) AS name GROUP BY name, col
$$;

CREATE PROCEDURE doubt_new_keys() LANGUAGE sql AS $$
    INSERT INTO merge_doubts (subject, question, example, groups, is_cause, labels, lines, guess, evidence, yes)
    SELECT 'renumber ' || name,
           format('Both servers gave out the same keys for %s. May the lost rows get new ones? They would be the '
                  'highest, so an application that takes the highest key for the latest row would prefer these old '
                  'rows. Files and other systems keep the old keys.', name),
           format('%s would become %s', min(old), min(new)), array_agg(DISTINCT g), true,
           ARRAY['Yes, give them new keys, and let the references follow'], ARRAY[line], 'a key that may be renumbered',
           'the rows would get the highest keys, and so look like the latest', line
      FROM merge_unallowed_keys, name_of(root, col) AS name, format('sequence %s default', name) AS line
     GROUP BY name, line
$$;

CREATE PROCEDURE list_questions() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM merge_held WHERE state = 'held') THEN
        RETURN;
    END IF;
    CALL doubt_references();
    CALL doubt_conflicts();
    CALL doubt_limits();
    CALL doubt_repeats();
    PERFORM doubt_consumer(slot) FROM merge_consumers GROUP BY slot;
    CALL doubt_overwrites();
    CALL doubt_sequences();
    CALL doubt_new_keys();
    CALL doubt_missing_parents();
    CALL doubt_touches();
    -- Several questions may ask whether one column is a sum. The first of them stands for all.
    WITH RECURSIVE guessed AS MATERIALIZED (
        SELECT first_value(subject) OVER (PARTITION BY coalesce(yes, subject) ORDER BY is_cause DESC, subject)
                   AS subject, groups FROM merge_doubts WHERE guess IS NOT NULL),
    reached (subject, g) AS (
        SELECT subject, unnest(groups) FROM guessed
        UNION SELECT subject, d.g FROM reached JOIN merge_dependents USING (g), unnest(dependents) AS d (g)),
    held AS (SELECT subject, count(*) AS holds FROM reached JOIN merge_open USING (g) GROUP BY 1),
    counted AS (
        SELECT subject, count(DISTINCT id) AS transactions
          FROM merge_doubts, unnest(groups) AS u (g) JOIN merge_open USING (g) GROUP BY 1),
    described AS MATERIALIZED (SELECT * FROM describe_work(ARRAY(SELECT unnest(shown) FROM merge_doubts))),
    ordered AS (
        SELECT row_number() OVER (ORDER BY is_cause DESC, transactions DESC, subject) AS number, *
          FROM (SELECT DISTINCT ON (subject) * FROM merge_doubts ORDER BY subject, is_cause DESC) AS d
          JOIN counted USING (subject) LEFT JOIN held USING (subject)),
    questions AS (
        INSERT INTO merge_questions
        SELECT number, subject, printable(question), printable(coalesce(example, '')), transactions, is_cause,
               ARRAY(SELECT format('Transaction %s %s', id, content) FROM described WHERE id = ANY (shown) ORDER BY id),
               ARRAY(SELECT printable(unnest(overview))), CASE WHEN holds > 0 THEN printable(guess) END,
               printable(evidence), yes, no, suggestion, holds
          FROM ordered)
    INSERT INTO merge_choices
    SELECT number, i, printable(label), line
      FROM ordered, unnest(labels, lines) WITH ORDINALITY AS c (label, line, i) WHERE label IS NOT NULL;
END $$;
