-- Holds groups back, with all that depend on them.

CREATE TEMP TABLE merge_dependents (g int, dependents int[]);
-- Groups that depend on another one without referring to its rows.
CREATE TEMP TABLE merge_prerequisites (parent_group int, g int);

-- Takes a query of staged values that returns groups. A group keeps its first reason.
CREATE FUNCTION hold(groups text, reason text, code text, root regclass = NULL) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF groups IS NOT NULL AND reason IS NOT NULL THEN
        EXECUTE format('INSERT INTO merge_held SELECT DISTINCT g, $1, $2, $3 FROM (%s) AS q (g) ON CONFLICT DO NOTHING',
                       groups) USING reason, code, root;
    END IF;
END $$;

CREATE FUNCTION hold_as_owner(rel regclass, groups text, reason text, code text) RETURNS void STRICT LANGUAGE sql AS $$
    INSERT INTO merge_held SELECT g::int, reason, code, root_of(rel)
      FROM ask_owner(rel, format('SELECT DISTINCT g FROM (%s) AS q (g)', groups)) AS g ON CONFLICT DO NOTHING
$$;

CREATE PROCEDURE hold_transactions() LANGUAGE plpgsql AS $$
BEGIN
    -- A transaction that was prepared before the fork exists on both sides.
    INSERT INTO merge_held
    SELECT g, format('transaction %s %s', id, CASE status_of(id) WHEN 'committed' THEN 'was committed on both sides'
                                                   WHEN 'in progress' THEN 'is still prepared on this server'
                                                   ELSE 'may have been committed on both sides' END), 'prepared'
      FROM merge_transactions WHERE began_before_fork AND coalesce(status_of(id), '') NOT IN ('aborted', 'unused')
        ON CONFLICT DO NOTHING;
END $$;

-- The reason of a dependent group, until doubt_references finds a more exact one.
CREATE FUNCTION dependent_reason(cause text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT 'depends on ' || cause
$$;

-- Lists the groups that refer, or may refer, to rows of each group. That is done once, when the first is held back.
CREATE PROCEDURE find_dependents() LANGUAGE plpgsql AS $$
BEGIN
    IF to_regclass('merge_dependents_pkey') IS NOT NULL THEN
        RETURN;
    END IF;
    ANALYZE merge_held;
    CALL judge_mentions();
    CALL find_mentions_of_compound_keys();
    CALL find_needed_steps();
    IF EXISTS (TABLE merge_nets) THEN
        CALL find_overwrites();
        CALL list_passing_mentions();
    END IF;
    INSERT INTO merge_dependents
    SELECT parent_group, array_agg(g)
      FROM (SELECT parent_group, g FROM merge_dated_matches WHERE replacer IS NULL
            UNION SELECT parent_group, child_group FROM merge_links UNION TABLE merge_prerequisites) AS e
     WHERE parent_group <> g AND NOT EXISTS (SELECT FROM merge_held AS h WHERE h.g = e.g) GROUP BY 1;
    ALTER TABLE merge_dependents ADD PRIMARY KEY (g);
END $$;

-- Returns the groups that follow the held ones, each with the first group of its chain, and with the row of
-- merge_overwrites that has led to it. Those rows are followed last, so that they cause no needless question.
CREATE FUNCTION follow_holds() RETURNS TABLE (follower int, cause int, overwrite int) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    queue int[] := ARRAY(SELECT g FROM merge_held WHERE state = 'held' ORDER BY g);
    causes int[] := '{}';
    next_certain int := 1;
    next_doubtful int := 1;
    is_certain bool;
    parent int;
    is_taken_back bool;
BEGIN
    FOR parent IN SELECT g FROM merge_held ORDER BY g LOOP
        causes[parent] := parent;
    END LOOP;
    WHILE next_doubtful <= cardinality(queue) LOOP
        is_certain := next_certain <= cardinality(queue);
        IF is_certain THEN
            parent := queue[next_certain];
            next_certain := next_certain + 1;
        ELSE
            parent := queue[next_doubtful];
            next_doubtful := next_doubtful + 1;
        END IF;
        FOR follower, overwrite, is_taken_back IN
            SELECT unnest(dependents), NULL, false FROM merge_dependents WHERE g = parent AND is_certain
            UNION ALL
            SELECT g, id, code = 'taken-back' FROM merge_overwrites WHERE parent_group = parent AND NOT is_certain
        LOOP
            CONTINUE WHEN causes[follower] IS NOT NULL;
            cause := CASE WHEN is_taken_back THEN parent ELSE causes[parent] END;
            causes[follower] := CASE WHEN is_taken_back THEN follower ELSE cause END;
            queue := array_append(queue, follower);
            RETURN NEXT;
        END LOOP;
    END LOOP;
END $$;

-- A repeated merge counts as carried in the end, so its followers get its reason instead of its name.
CREATE PROCEDURE hold_dependents() LANGUAGE sql AS $$
    WITH followers AS MATERIALIZED (SELECT * FROM follow_holds()),
    causes AS (
        SELECT g AS cause, format(CASE WHEN bool_or(id IN (TABLE merge_skipped)) THEN 'transaction %s, which is skipped'
                                       ELSE 'transaction %s, which is held back' END, min(id)) AS words
          FROM merge_transactions WHERE g IN (SELECT cause FROM followers) GROUP BY g)
    INSERT INTO merge_held
    SELECT follower, coalesce(merge.reason, CASE WHEN o.code IS NULL THEN dependent_reason(words)
                                                 ELSE overwrite_reason(o.code, t.root, col, words) END),
           coalesce(merge.code, o.code, 'dependent'), t.root
      FROM followers LEFT JOIN causes USING (cause) LEFT JOIN merge_overwrites AS o ON id = overwrite
      LEFT JOIN merge_tables AS t USING (staged)
      LEFT JOIN merge_held AS merge ON merge.g = cause AND merge.code = 'repeated-merge'
$$;

-- Takes the changes of held groups and their dependents out of the merge.
CREATE PROCEDURE spread_holds() LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    PERFORM blame_steps(NULL);
    IF NOT EXISTS (SELECT FROM merge_held) THEN
        RETURN;
    END IF;
    IF EXISTS (SELECT FROM merge_held WHERE state = 'held') THEN
        CALL find_dependents();
        LOOP
            CALL hold_dependents();
            EXIT WHEN NOT hold_lasting_mentions();
        END LOOP;
    END IF;
    ANALYZE merge_held;
    DELETE FROM merge_places WHERE g IN (SELECT g FROM merge_held);
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('UPDATE %I SET "#is_held" = true WHERE NOT "#is_held" AND "#group" IN '
                       '(SELECT g FROM merge_held)', t.staged);
    END LOOP;
END $$;
