-- Asks whether a step can be applied without another one of its row.
--
--   overwrites  It has replaced a value of a transaction that stays out, and may have computed its own from that.
--   taken-back  A held transaction has set its value back, or has deleted its row. A revoked right would return.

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
    -- A value that the loser had again in the end is not an earlier state.
    WITH cells AS MATERIALIZED (
        SELECT *, first_value(new) OVER (PARTITION BY net, number ORDER BY r DESC) AS final FROM merge_cells
         WHERE kind <> 'sum' AND NOT is_touch AND g NOT IN (SELECT unwanted_groups())),
    returns AS (
        SELECT c.*, is_old, min(ARRAY[r, g]) FILTER (WHERE NOT is_old)
                                OVER (PARTITION BY net, number, value ORDER BY r DESC) AS reset
          FROM cells AS c, LATERAL (VALUES (true, old), (false, new)) AS v (is_old, value)),
    trips AS (SELECT *, max(reset) OVER (PARTITION BY net, number ORDER BY r) AS outer_reset FROM returns WHERE is_old)
    INSERT INTO merge_overwrites
    SELECT DISTINCT step[2], g, 'taken-back', staged, col, r
      FROM trips, LATERAL (VALUES (reset), (outer_reset)) AS v (step)
     WHERE new <> final AND step[1] > r AND step[2] <> g
    UNION ALL
    SELECT d.g, s.g, 'taken-back', d.staged, NULL, s.r FROM merge_steps AS d
      JOIN (SELECT net, r, g FROM cells UNION SELECT net, r, g FROM merge_steps WHERE change = 'i') AS s USING (net)
     WHERE d.change = 'd' AND d.g <> s.g AND d.g NOT IN (SELECT unwanted_groups());
    DELETE FROM merge_overwrites AS o USING merge_tables AS t JOIN merge_decisions AS d USING (root)
     WHERE o.staged = t.staged AND o.col IS NOT DISTINCT FROM d.col
       AND verb = CASE code WHEN 'overwrites' THEN 'overwrite' ELSE 'interim' END;
    ANALYZE merge_overwrites;
$$;

CREATE FUNCTION overwrite_reason(code text, root regclass, col name, cause text) RETURNS text STABLE LANGUAGE sql AS $$
    SELECT CASE WHEN code = 'overwrites' THEN format('its value of %s.%I may build on %s', root, col, cause)
                WHEN col IS NULL THEN format('its row of %s was deleted by %s', root, cause)
                ELSE format('its change of %s.%I was taken back by %s', root, col, cause) END
$$;

CREATE PROCEDURE doubt_overwrites() LANGUAGE sql AS $$
    WITH asked AS MATERIALIZED (
        SELECT o.code, t.root, col, array_agg(DISTINCT o.g) AS groups, min(r) AS r,
               (array_agg(staged ORDER BY r))[1] AS staged
          FROM merge_overwrites AS o JOIN merge_tables AS t USING (staged)
          JOIN merge_held AS own ON (own.g, own.code) = (o.g, o.code)
          JOIN merge_held AS other ON other.g = parent_group AND other.state = 'held' GROUP BY 1, 2, 3)
    INSERT INTO merge_doubts (subject, question, example, groups, is_cause, labels, lines)
    SELECT decision,
           format(CASE WHEN code = 'overwrites'
                       THEN 'Lost transactions changed %s after a skipped one did. '
                            'Did they build on its value, as in SET stock = stock - 1?'
                       WHEN col IS NULL
                       THEN 'A transaction that is held back has deleted rows of %s which earlier lost ones wrote. '
                            'A finished job would run again. May these rows come back?'
                       ELSE 'A transaction that is held back has taken back a lost change of %s. '
                            'A revoked privilege would return. May that change come back?' END, subject),
           example_of(a.staged, r, coalesce(col, '')), groups, false,
           ARRAY[CASE WHEN is_addable THEN 'Yes, it is a sum: add only their own changes' END,
                 CASE code WHEN 'overwrites' THEN 'No, apply their values as they are'
                           ELSE 'Yes, apply the earlier transactions' END],
           ARRAY['add ' || subject, CASE code WHEN 'overwrites' THEN decision ELSE for_this_loss(decision) END]
      FROM asked AS a LEFT JOIN merge_columns AS c ON (c.staged, c.name) = (a.staged, col),
           name_of(a.root, col) AS subject,
           concat(CASE code WHEN 'overwrites' THEN 'overwrite ' ELSE 'interim ' END, subject) AS decision,
           LATERAL (SELECT CASE WHEN is_number(c.type) AND answer_of(c) IS NULL THEN may_be_added(c) END
                   ) AS choices (is_addable)
     WHERE answer_of(c) IS DISTINCT FROM 'add'
$$;
