-- Holds back what would take a checked sum (Sums.sql) past a limit that its row has kept on both sides: below zero, or
-- above another column, such as a capacity. The answers "signed" and "nolimit" each remove one of these limits.

CREATE TEMP TABLE merge_passed_limits (col name, capacity name, reason text);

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
        INSERT INTO merge_passed_limits VALUES (c.name, capacity, reason);
    END IF;
END $$;

-- Another number is a capacity if the sum stays within it in most of the changed rows, and in nearly all of a sample of
-- the table. A reference or a part of a unique key identifies something, and so is not a quantity.
CREATE FUNCTION is_capacity(t merge_tables, c merge_columns, other merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT CASE
        WHEN NOT is_number(other.type) OR other.role <> 'content' OR rule_of(other) = 'add' OR is_reference(other)
             OR other.name = ANY (t.matched) OR is_decided(other, 'nolimit')
             OR other.name IN (SELECT unnest(keys) FROM merge_indexes WHERE rel = t.rel AND is_unique) THEN false
        WHEN has_rows(format('SELECT FROM %1$I WHERE "#change" = ''k'' AND %3$I > 0 '
                             'HAVING avg((%2$I <= %3$I)::int) >= 0.5', t.staged, c.name, other.name))
        THEN (SELECT ask_once(t.rel, format(
                  'SELECT count(*) FILTER (WHERE total > capacity) <= greatest(1, count(*) / 10) '
                  'FROM (SELECT %I, %I FROM ONLY %s LIMIT 1000) AS s (total, capacity) WHERE capacity > 0',
                  c.name, other.name, t.rel)))::bool
        ELSE false END
$$;

CREATE FUNCTION check_limits(t merge_tables, c merge_columns) RETURNS void LANGUAGE sql AS $$
    SELECT check_limit(t, c, NULL) WHERE NOT is_decided(c, 'signed');
    SELECT check_limit(t, c, name) FROM columns_of(t) AS other WHERE is_capacity(t, c, other);
$$;

CREATE PROCEDURE doubt_limits() LANGUAGE sql AS $$
    INSERT INTO merge_doubts (subject, question, example, groups, is_cause, labels, lines)
    SELECT concat('limit ', name_of(root, col), ' above ' || quote_word(capacity)),
           format('The changes of %s. Is that allowed?', reason), '', array_agg(g), true,
           ARRAY[coalesce('Yes, ' || quote_ident(capacity) || ' is not a limit', 'Yes, it may be negative')],
           ARRAY[CASE WHEN capacity IS NULL THEN 'signed ' || name_of(root, col)
                      ELSE 'nolimit ' || name_of(root, capacity) END]
      FROM merge_passed_limits JOIN merge_held USING (reason) GROUP BY root, col, capacity, reason
$$;
