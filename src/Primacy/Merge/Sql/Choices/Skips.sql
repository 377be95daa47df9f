-- Keeps out what a person has left out on purpose: skipped transactions, and the branch that a restore has left.

-- The choice of this run, if one was stated. "replaces" forgets the earlier choices for this export.
CREATE TEMP TABLE merge_choice (skipped int8[], replaces bool);
-- The transactions that stay out for good. They do not count as held back.
CREATE TEMP TABLE merge_skipped (id int8 PRIMARY KEY);
-- The answers about single transactions (Twins.sql): a pair is the "same" or "distinct", and a step that both servers
-- took was "redone" or is "unrelated". These are two questions: another person may have paid the same invoice.
CREATE TEMP TABLE merge_pair_answers (id int8, verb text);
CREATE TEMP VIEW merge_confirmed AS
SELECT id, max(verb) AS verb FROM merge_pair_answers WHERE verb IN ('same', 'redone') GROUP BY id;
-- One row if a restore has left the branch, with the place at which its recovery stopped.
CREATE TEMP TABLE merge_restore (stopped text, needs_choice bool);

-- A failover can lose the merge that has recorded a choice. So "recover" also keeps it among its answers, as the line
-- "skip ID... at TIME".
CREATE TEMP VIEW merge_kept_skips AS
SELECT unnest(ids) AS id, anchor FROM merge_own_transaction_lines WHERE verb = 'skip';

-- The transactions for which such a line comes too late.
CREATE TEMP VIEW merge_applied_skips AS
SELECT DISTINCT id FROM merge_kept_skips JOIN merge_transactions USING (id) JOIN merge_held USING (g)
 WHERE state = 'earlier';

CREATE TEMP VIEW merge_skip_line AS
SELECT 'skip ' || string_agg(id::text, ' ' ORDER BY id) || ' at ' || exact_time(min(committed)) AS line
  FROM merge_skipped JOIN merge_transactions USING (id) WHERE id NOT IN (SELECT id FROM merge_confirmed);

-- Each skipped transaction has a line in the schema's comment, where the service counts them. This is how it ends.
CREATE FUNCTION skip_mark(id int8, committed timestamptz) RETURNS text LANGUAGE sql AS $$
    SELECT format('skipped=%s committed=%s', id, exact_time(committed))
$$;

-- The lines of that comment, and the transaction of the export that each one skips. Repeated work begins with its
-- "verb", so that a later run does not take it for a mistake.
CREATE TEMP VIEW merge_comment_lines AS
SELECT line, number, id, substring(line FROM '^(same|redone) ') AS verb, substring(line FROM '(by=\S+) ') AS decider
  FROM unnest(string_to_array(obj_description(to_regnamespace('primacy_merge'), 'pg_namespace'), E'\n'))
       WITH ORDINALITY AS n (line, number)
  LEFT JOIN merge_transactions ON skip_mark(id, committed) = substring(line FROM 'skipped=.*');

-- The skips that are stated so far. The choices from a report add theirs only after the export is aligned.
CREATE TEMP VIEW merge_stated_skips (id) AS
SELECT unnest(skipped) FROM merge_choice
UNION SELECT id FROM (SELECT id FROM merge_comment_lines WHERE verb IS NULL
                      UNION SELECT id FROM merge_kept_skips) AS earlier
       WHERE (SELECT replaces FROM merge_choice) IS NOT TRUE;

-- Returns the reason in this server's history file, if a recovery target has ended the common history. PostgreSQL does
-- not translate these reasons.
CREATE FUNCTION find_restore() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    fork pg_lsn := (SELECT b.fork FROM merge_branch AS b);
BEGIN
    RETURN (SELECT reason FROM read_switches(), merge_source
             WHERE is_same_system() AND reason ~ '^(before|after|at|reached) '
               AND (lsn = fork OR parent = timeline AND (lsn > fork) IS NOT TRUE)
             LIMIT 1);
EXCEPTION WHEN insufficient_privilege THEN
    RAISE WARNING 'this role cannot read the history file, so it cannot check whether a restore left these rows out';
    RETURN NULL;
END $$;

CREATE PROCEDURE hold_skipped() LANGUAGE plpgsql AS $$
DECLARE
    applied text;
BEGIN
    INSERT INTO merge_skipped SELECT id FROM merge_stated_skips WHERE id IN (SELECT id FROM merge_transactions);
    WITH earlier AS (
        DELETE FROM merge_skipped
         WHERE id IN (SELECT id FROM merge_transactions JOIN merge_held USING (g) WHERE state = 'earlier') RETURNING id)
    SELECT string_agg(id::text, ', ') INTO applied FROM earlier, merge_choice WHERE id = ANY (skipped);
    IF applied IS NOT NULL THEN
        RAISE 'skip: an earlier merge has applied transaction %', applied USING HINT = 'Undo that merge first.';
    END IF;
    SELECT string_agg(id::text, ', ' ORDER BY id) INTO applied FROM merge_applied_skips;
    IF applied IS NOT NULL AND (SELECT replaces FROM merge_choice) IS NOT TRUE THEN
        -- This is no error, because a file of decisions is often passed again for its other lines.
        RAISE WARNING 'an earlier merge has applied transaction %, so a line "skip" has no effect on it. To leave it '
                      'out, undo that merge first.', applied;
    END IF;
    -- A group of several transactions has a row without versions, so the others cannot be applied alone.
    INSERT INTO merge_held
    SELECT g, format('changed the same rows as transaction %s, which is skipped', min(id)), 'skipped'
      FROM merge_transactions JOIN merge_skipped USING (id) GROUP BY g ON CONFLICT DO NOTHING;

    INSERT INTO merge_restore
    SELECT stopped, NOT (EXISTS (TABLE merge_choice) OR EXISTS (TABLE merge_skipped))
      FROM find_restore() AS stopped WHERE stopped IS NOT NULL;
    INSERT INTO merge_held
    SELECT DISTINCT g, 'left out by a restore; name the unwanted transactions with --skip=ID,... or --skip=none',
           'restore'
      FROM merge_transactions, merge_restore WHERE needs_choice ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION has_choice() RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (TABLE merge_choice) OR EXISTS (TABLE merge_skipped)
        OR EXISTS (TABLE merge_pair_answers) AND NOT EXISTS (SELECT FROM merge_restore WHERE needs_choice)
$$;

-- True if this run adds a transaction to the stored choice, or removes one.
CREATE FUNCTION changes_choice() RETURNS bool LANGUAGE sql AS $$
    SELECT has_choice()
       AND ARRAY(SELECT id FROM merge_skipped ORDER BY 1)
           <> ARRAY(SELECT DISTINCT id FROM merge_comment_lines WHERE id IS NOT NULL ORDER BY 1)
$$;

-- Names the user who has first left each transaction out. Release 0.8 has added ",proposal" if that only confirmed one.
CREATE FUNCTION list_deciders() RETURNS TABLE (id int8, decider text) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY
    SELECT DISTINCT ON (s.id) s.id, CASE WHEN l.id IS NOT NULL THEN l.decider ELSE concat(
               'by=', regexp_replace(coalesce(nullif(o.decider, ''), session_user), '[^\w@.-]', '_', 'g')) END
      FROM merge_options AS o, merge_skipped AS s LEFT JOIN merge_comment_lines AS l ON l.id = s.id;
END $$;

CREATE PROCEDURE record_skipped() LANGUAGE plpgsql AS $$
BEGIN
    IF has_choice() THEN
        EXECUTE format('COMMENT ON SCHEMA primacy_merge IS %L', concat_ws(E'\n',
            (SELECT string_agg(concat_ws(' ', verb, decider, (SELECT describe_branch()), skip_mark(id, committed)),
                               E'\n' ORDER BY id)
               FROM list_deciders() JOIN merge_transactions USING (id) LEFT JOIN merge_confirmed USING (id)),
            (SELECT string_agg(line, E'\n' ORDER BY number) FROM merge_comment_lines WHERE id IS NULL)));
    END IF;
END $$;
