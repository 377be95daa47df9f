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
DECLARE
    skipped int8[] := (SELECT o.skipped FROM merge_options AS o);
    unknown text;
BEGIN
    SELECT string_agg(id::text, ', ') INTO unknown
      FROM unnest(skipped) AS s (id) WHERE NOT EXISTS (SELECT FROM merge_transactions WHERE id = s.id);
    IF unknown IS NOT NULL THEN
        RAISE 'skip: this script has no transaction %', unknown;
    END IF;
    INSERT INTO merge_held
    SELECT g, 'named in ' || spell_option('skip'), 'skipped'
      FROM merge_transactions WHERE id = ANY (skipped) ON CONFLICT DO NOTHING;
    -- A transaction that was prepared before the fork exists on both sides.
    INSERT INTO merge_held
    SELECT g, format('transaction %s %s', id, CASE status_of(id) WHEN 'committed' THEN 'was committed on both sides'
                                                   WHEN 'in progress' THEN 'is still prepared on this server'
                                                   ELSE 'may have been committed on both sides' END), 'prepared'
      FROM merge_transactions WHERE began_before_fork AND coalesce(status_of(id), '') NOT IN ('aborted', 'unused')
        ON CONFLICT DO NOTHING;
END $$;

-- The reason of a dependent group, until doubt_references finds a more exact one.
CREATE FUNCTION dependent_reason() RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT 'refers to a row of a transaction that is held back'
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
    INSERT INTO merge_dependents
    SELECT parent_group, array_agg(g)
      FROM (SELECT parent_group, g FROM merge_matches UNION SELECT parent_group, child_group FROM merge_links
            UNION TABLE merge_prerequisites) AS e
     WHERE parent_group <> g AND NOT EXISTS (SELECT FROM merge_held AS h WHERE h.g = e.g) GROUP BY 1;
    ALTER TABLE merge_dependents ADD PRIMARY KEY (g);
END $$;

-- The subquery keeps each step to one use of the index, however long a chain is.
CREATE PROCEDURE hold_dependents() LANGUAGE sql AS $$
    WITH RECURSIVE held (g) AS (
        SELECT g FROM merge_held WHERE state = 'held'
        UNION SELECT unnest((SELECT dependents FROM merge_dependents AS d WHERE d.g = held.g)) FROM held)
    INSERT INTO merge_held SELECT g, dependent_reason(), 'dependent' FROM held ON CONFLICT DO NOTHING
$$;

-- Takes the changes of held groups and their dependents out of the merge.
CREATE PROCEDURE spread_holds() LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    IF NOT EXISTS (SELECT FROM merge_held) THEN
        RETURN;
    END IF;
    IF EXISTS (SELECT FROM merge_held WHERE state = 'held') THEN
        CALL find_dependents();
        CALL hold_dependents();
    END IF;
    ANALYZE merge_held;
    DELETE FROM merge_places WHERE g IN (SELECT g FROM merge_held);
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('UPDATE %I SET "#is_held" = true WHERE NOT "#is_held" AND "#group" IN '
                       '(SELECT g FROM merge_held)', t.staged);
    END LOOP;
END $$;
