-- Asks whether a step can be applied without another one of its row.
--
--   overwrites  It has replaced a value of a transaction that stays out, and may have computed its own from that.
--   taken-back  A held transaction has later changed or deleted its row. A finished job would be queued again, and a
--               revoked right would return.

-- The group "g" is held back with "parent_group". "r" is its step, and "col" is null if its row was deleted.
CREATE TEMP TABLE merge_overwrites (
    parent_group int, g int, code text, staged text, col name, r int, id int GENERATED ALWAYS AS IDENTITY);
CREATE INDEX ON merge_overwrites (parent_group);
-- The held groups whose work was done again. This server has their values.
CREATE TEMP TABLE merge_redone (g int);

-- Returns the groups that a person has left out as a mistake. What they have taken back is meant to return.
CREATE FUNCTION unwanted_groups() RETURNS SETOF int LANGUAGE sql AS $$
    SELECT g FROM merge_transactions JOIN merge_skipped USING (id) EXCEPT TABLE merge_redone
$$;

CREATE PROCEDURE find_overwrites() LANGUAGE sql AS $$
    INSERT INTO merge_overwrites
    SELECT former, g, 'overwrites', staged, col, r
      FROM (SELECT *, lag(g) OVER (PARTITION BY net, number ORDER BY r) AS former FROM merge_cells
             WHERE (net, number) IN (SELECT net, number FROM merge_cells WHERE kind = 'value')) AS c
     WHERE kind = 'value' AND former <> g AND former NOT IN (TABLE merge_redone)
       -- Changes of a number that cancel out leave this server's value alone, but only all of them together.
       AND (NOT is_dropped OR (r, col) IN (
                SELECT r, col FROM merge_conflicts AS x JOIN merge_columns AS m ON (m.staged, name) = (x.staged, col)
                 WHERE fork = loser AND is_number(type)));
    -- Each step is tied to the next one, so a hold spreads to all earlier ones.
    WITH cells AS MATERIALIZED (
        SELECT net, r, col FROM merge_cells
         WHERE kind <> 'sum' AND NOT is_touch
           AND (staged, col) NOT IN (SELECT staged, name FROM merge_columns WHERE is_settled)),
    steps AS MATERIALIZED (
        SELECT *, lead(r) OVER same_row AS next, lead(g) OVER same_row AS next_group FROM merge_steps
         WHERE (change <> 'u' OR r IN (SELECT r FROM cells)) AND g NOT IN (SELECT unwanted_groups())
        WINDOW same_row AS (PARTITION BY net ORDER BY r))
    INSERT INTO merge_overwrites
    SELECT next_group, g, 'taken-back', staged, col, s.r FROM steps AS s JOIN cells AS c ON c.r = next
     WHERE next_group <> g
    UNION ALL
    SELECT d.g, s.g, 'taken-back', d.staged, NULL, s.r FROM steps AS d JOIN steps AS s USING (net)
     WHERE d.change IN ('d', 'm') AND d.g <> s.g;
    DELETE FROM merge_overwrites AS o USING merge_tables AS t JOIN merge_decisions AS d USING (root)
     WHERE o.staged = t.staged AND o.col IS NOT DISTINCT FROM d.col
       AND verb = CASE code WHEN 'overwrites' THEN 'overwrite' ELSE 'interim' END;
    ANALYZE merge_overwrites;
$$;

CREATE FUNCTION overwrite_reason(code text, root regclass, col name, cause text) RETURNS text STABLE LANGUAGE sql AS $$
    SELECT CASE WHEN code = 'overwrites' THEN format('its value of %s.%I may build on %s', root, col, cause)
                WHEN col IS NULL THEN format('its row of %s was deleted by %s', root, cause)
                ELSE format('its row of %s was changed later by %s', root, cause) END
$$;

CREATE PROCEDURE doubt_overwrites() LANGUAGE sql AS $$
    WITH asked AS MATERIALIZED (
        SELECT o.code, t.root, CASE o.code WHEN 'overwrites' THEN col END AS col, array_agg(DISTINCT o.g) AS groups,
               min(r) AS r, (array_agg(staged ORDER BY r))[1] AS staged
          FROM merge_overwrites AS o JOIN merge_tables AS t USING (staged)
          JOIN merge_held AS own ON (own.g, own.code) = (o.g, o.code)
          JOIN merge_held AS other ON other.g = parent_group AND other.state = 'held' GROUP BY 1, 2, 3)
    INSERT INTO merge_doubts (subject, question, example, groups, is_cause, labels, lines, guess, evidence, yes, no)
    SELECT decision,
           format(CASE WHEN code = 'overwrites'
                       THEN 'Lost transactions changed %s after one that is not applied. '
                            'Did they build on its value, as in SET stock = stock - 1?'
                       ELSE 'A transaction that is held back has changed or deleted rows of %s which earlier lost ones '
                            'wrote. A finished job would run again, and a revoked privilege would return. '
                            'May these rows come back in their earlier state?' END, subject),
           example_of(a.staged, r, coalesce(col, '')), groups, false,
           ARRAY[CASE WHEN is_addable THEN 'Yes, it is a sum: add only their own changes' END,
                 CASE code WHEN 'overwrites' THEN 'No, apply their values as they are'
                           ELSE 'Yes, apply the earlier transactions' END],
           ARRAY['add ' || subject, CASE code WHEN 'overwrites' THEN decision
                                              ELSE for_this_loss(decision || ' ' || name_of(a.root, '*')) END],
           CASE WHEN is_addable THEN sum_guess(c) END, 'several lost transactions changed it in one row',
           'add ' || subject, 'decline ' || subject
      FROM asked AS a LEFT JOIN merge_columns AS c ON (c.staged, c.name) = (a.staged, col),
           name_of(a.root, col) AS subject,
           concat(CASE code WHEN 'overwrites' THEN 'overwrite ' ELSE 'interim ' END, subject) AS decision,
           LATERAL (SELECT CASE WHEN is_number(c.type) AND answer_of(c) IS NULL THEN may_be_added(c) END
                   ) AS choices (is_addable)
     WHERE answer_of(c) IS DISTINCT FROM 'add'
$$;
