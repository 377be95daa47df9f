-- Asks whether the changes that make work wait (Touches.sql) matter to it.

-- A transaction with an open conflict or sign in a row is asked about that first.
CREATE TEMP VIEW merge_open_touches AS
WITH asked AS MATERIALIZED (
    SELECT transaction, coalesce(net, r) FROM merge_conflicts
     WHERE rule IS NULL OR r IN (SELECT r FROM merge_judged_repeats WHERE verb IS NULL))
SELECT x FROM merge_touches AS x
 WHERE transaction IN (SELECT id FROM merge_open) AND ((transaction, net) IN (TABLE asked)) IS NOT TRUE;

-- Returns the changed value of this server's row, and the first of its other values.
CREATE FUNCTION show_touch(x merge_touches) RETURNS text LANGUAGE sql AS $$
    WITH shown AS (
        SELECT attnum, attname, key = x.col AND NOT x.is_lost_column AS is_changed, show_value(value, hint) AS present,
               CASE WHEN may_lack_fork(x) THEN 'unknown' ELSE show_value(x.fork ->> key, hint) END AS fork,
               value IS NULL AS is_null
          FROM jsonb_each_text(x.present) JOIN pg_attribute ON (attrelid, attname) = (x.other, key::name),
               masking_hint(x.other::text, attname, hint_of(attname, atttypid)) AS hint)
    SELECT printable(concat(x.other, ': ', coalesce(string_agg(words, ', '), 'the row is missing'))) FROM (
        SELECT format(CASE WHEN is_changed THEN '%I=%s (before: %s)' ELSE '%I=%s' END, attname, present, fork) AS words
          FROM shown WHERE is_changed OR NOT is_null ORDER BY is_changed IS NOT TRUE, attnum LIMIT 5) AS first
$$;

-- The names that only end like a table, and whose parent is missing. The value of stripe_customer_id is no key of
-- customers, but that of referring_customer_id is one, and only a person knows.
CREATE TEMP VIEW merge_doubted_relations AS
SELECT * FROM merge_relations AS x
 WHERE id IN (SELECT relation FROM merge_touches WHERE present IS NULL)
   AND operators IS NULL AND kind IS NULL AND key_pattern IS NULL
   AND short_stem(child_columns[1]) <> (SELECT singular(name) FROM catalog_tables WHERE rel = parent)
   AND (child, child_columns[1]) NOT IN (SELECT root, col FROM merge_decisions WHERE verb = 'reference');

CREATE PROCEDURE doubt_missing_parents() LANGUAGE sql AS $$
    INSERT INTO merge_doubts (subject, question, groups, is_cause, labels, lines, guess, evidence, yes, no)
    SELECT 'missing ' || name,
           format('%s has a value that is no key of %s on the primary. If the primary has deleted that row, the lost '
                  'work would refer to nothing. Does the column refer to that table?', name, parent),
           array_agg(DISTINCT (x).g), true, ARRAY['Yes, it refers to ' || key, 'No, it is no reference'],
           ARRAY[yes, no], format('a reference to %s', parent), 'the name fits, but the primary has no such row', yes, no
      FROM merge_open_touches JOIN merge_doubted_relations ON id = (x).relation,
           name_of(child, child_columns[1]) AS name, name_of(parent, parent_columns[1]) AS key,
           format('reference %s %s', name, key) AS yes, concat('plain ', name) AS no
     WHERE (x).present IS NULL GROUP BY name, parent, key, yes, no
$$;

-- A number that both sides change may be a sum. Otherwise, a changed row is asked about by its column, and a parent as
-- a whole. That a row may have been set back says nothing about the schema, so that answer is for this loss only.
-- The answer about a conflict in the same column may settle the question.
CREATE PROCEDURE doubt_touches() LANGUAGE sql AS $$
    WITH touches AS MATERIALIZED (
        SELECT x, (x).* FROM merge_open_touches
         WHERE ((x).present IS NULL AND (x).relation IN (SELECT id FROM merge_doubted_relations)) IS NOT TRUE),
    sums AS MATERIALIZED (
        SELECT DISTINCT root, name AS col, true AS is_sum FROM merge_columns AS c
         WHERE CASE WHEN (root, name) IN (SELECT root, col FROM touches)
                         AND (root, name) IN (SELECT root, unnest(columns) FROM merge_writes) AND is_number(type)
                    THEN may_be_added(c) AND sum_guess(c) IS NOT NULL AND answer_of(c) IS NULL END),
    asked AS (
        SELECT root, CASE WHEN kind = 'row' OR is_sum THEN col END AS col, is_sum IS TRUE AS is_sum,
               array_agg(DISTINCT g) AS groups, (array_agg(x ORDER BY kind DESC, r))[1] AS first,
               bool_and(kind = 'row' AND is_lost_column) AS is_set_back,
               CASE WHEN count(col) = count(*) THEN array_agg(DISTINCT col) END AS columns
          FROM touches LEFT JOIN sums USING (root, col) GROUP BY 1, 2, 3)
    INSERT INTO merge_doubts (subject, question, example, groups, is_cause, labels, lines, guess, evidence, yes, no)
    SELECT line,
           format('Lost work %s. If that was a cancellation, an erasure or a new password, for example, the lost '
                  'work may contradict it. Can such work be applied regardless?', reason),
           show_touch(first), groups, 'conflict ' || name NOT IN (SELECT subject FROM merge_doubts),
           ARRAY[CASE WHEN is_sum THEN 'Yes, it is a count or sum: add both changes' END,
                 CASE WHEN NOT is_set_back THEN format('Yes, changes of %s never matter to other work', name) END,
                 CASE WHEN col IS NULL THEN 'Yes, but only for changes of ' || list('%I', columns) END,
                 'Yes, but only in this loss'],
           ARRAY['add ' || name, line,
                 'ignore ' || (SELECT string_agg(name_of(root, one), ' ') FROM unnest(columns) AS one),
                 for_this_loss(line)],
           CASE WHEN is_sum THEN 'a count or sum' WHEN is_set_back THEN NULL
                WHEN col IS NULL THEN 'a parent whose changes do not matter'
                ELSE 'a column whose changes do not matter' END,
           'lost work ' || reason, CASE WHEN is_sum THEN 'add ' || name ELSE line END,
           CASE WHEN is_sum THEN 'decline ' || name END
      FROM asked, name_of(root, col) AS name, concat('ignore ', name) AS line, describe_touch(first) AS reason
$$;

-- A choice from a report covers only the newer changes that its reader has seen.
CREATE PROCEDURE warn_of_unseen_touches() LANGUAGE plpgsql AS $$
DECLARE
    unseen int8[] := ARRAY(
        SELECT unnest(ids) FROM merge_reviews WHERE choice = 'ignore' AND is_given AND problem IS NULL);
BEGIN
    IF unseen <> '{}' THEN
        unseen := ARRAY(SELECT unnest(unseen) INTERSECT SELECT (x).transaction FROM merge_open_touches ORDER BY 1);
    END IF;
    IF unseen <> '{}' THEN
        RAISE WARNING '%: % not applied, because the primary has changes that the report did not show (transaction %)',
              (SELECT file FROM merge_options),
              CASE cardinality(unseen) WHEN 1 THEN '1 decision is' ELSE cardinality(unseen) || ' decisions are' END,
              excerpt(array_to_string(unseen, ', '), 1) USING HINT = 'A new report shows what still waits.';
    END IF;
END $$;
