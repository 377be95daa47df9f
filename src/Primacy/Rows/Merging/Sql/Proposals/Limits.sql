-- Holds back what would take a checked sum (Sums.sql) past a limit that its row has kept on both sides: below zero, or
-- above another column, such as a capacity.

CREATE TEMP TABLE merge_passed_limits (col name, reason text);

-- "capacity" is null for the limit zero. Each side is judged by the capacity that it had itself.
CREATE FUNCTION check_limit(t merge_tables, c merge_columns, capacity name) RETURNS void
LANGUAGE plpgsql SET enable_nestloop = off AS $$
DECLARE
    reason text := format('both sides together would take %s.%I %s', c.root, c.name,
                          coalesce('above ' || quote_ident(capacity), 'below zero'));
    groups text := format($query$
        SELECT "#group" FROM %1$I AS b WHERE %3$I %4$s AND NOT "#is_held" AND %6$s
           AND "#row" NOT IN (SELECT "#row" FROM %1$I WHERE "#change" = 'k' AND %3$I %4$s)
           AND "#row" NOT IN (
                   SELECT coalesce(l."#net", "#row") FROM %2$I AS l JOIN %2$I AS o USING ("#row")
                    WHERE l."#change" IN ('i', 'u') AND o."#change" IN ('i', 'o') AND as_number(l.%3$I) %5$s)
        $query$, t.staged, original_of(t), c.name, coalesce('> ' || quote_ident(capacity), '< 0'),
        coalesce(list('> as_number(coalesce(l.%1$I, o.%1$I))', array_remove(ARRAY[capacity], NULL)), '< 0'),
        sets(c, true));
BEGIN
    IF has_rows(groups) THEN
        PERFORM hold(groups, reason, 'limit', t.root), blame_steps(ARRAY[c.name]);
        INSERT INTO merge_passed_limits VALUES (c.name, reason);
    END IF;
END $$;

-- Another number counts as a capacity if the sum stays within it in most of the changed rows.
CREATE FUNCTION check_limits(t merge_tables, c merge_columns) RETURNS void LANGUAGE sql AS $$
    SELECT check_limit(t, c, NULL);
    SELECT check_limit(t, c, name) FROM columns_of(t) AS other
     WHERE CASE WHEN is_number(type) AND role = 'content' AND rule_of(other) IS DISTINCT FROM 'add'
                     AND name <> ALL (t.matched)
                THEN has_rows(format('SELECT FROM %1$I WHERE "#change" = ''k'' AND %3$I > 0 '
                                     'HAVING avg((%2$I <= %3$I)::int) >= 0.5', t.staged, c.name, name)) END;
$$;

CREATE PROCEDURE doubt_limits() LANGUAGE sql AS $$
    INSERT INTO merge_doubts (subject, question, example, groups, is_cause, labels, lines)
    SELECT 'limit ' || name, format('The changes of %s. Is that allowed?', min(reason)), '', array_agg(g), true,
           '{"Yes: add both changes in all rows, without any check"}', ARRAY['add ' || name]
      FROM merge_passed_limits JOIN merge_held USING (reason), name_of(root, col) AS name GROUP BY name
$$;
