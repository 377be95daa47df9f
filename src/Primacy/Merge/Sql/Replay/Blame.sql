-- Finds the steps that are the cause if a net change is held back. The row is then folded again without them.
--
-- A stock is 10 at the fork. Two lost transactions take 3 and 4, and this server has 5 left. Their net change of -7
-- violates stock >= 0. So the second one is blamed, and the row is folded again, to 2.

CREATE TEMP TABLE merge_blamed (net int, g int);

-- Blames the last step that has set one of some columns, or has inserted or removed the row. A row that fails again
-- loses twice as many steps each time, so that an overdrawn sum takes few rounds. Steps against the direction of a
-- sum are spared. Null blames every change of the row.
CREATE FUNCTION blame_steps(columns name[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM merge_held WHERE is_net_group(g)) THEN
        RETURN;
    END IF;
    WITH failed AS (DELETE FROM merge_held WHERE is_net_group(g) RETURNING net_of_group(g) AS net, reason, code, root),
    suspects AS (
        SELECT net, r, g, col = ANY (columns) AND (difference * sum(difference) OVER same_column < 0) IS NOT TRUE
                          AS is_likely
          FROM merge_applied_cells JOIN failed USING (net) WINDOW same_column AS (PARTITION BY net, col)
        UNION SELECT net, r, g, true FROM merge_applied_steps JOIN failed USING (net) WHERE change <> 'u'),
    ranked AS (
        SELECT *, bool_or(is_likely) OVER (PARTITION BY net) AS has_likely,
               row_number() OVER (PARTITION BY net, is_likely ORDER BY r DESC) AS place FROM suspects),
    former AS (SELECT net, count(DISTINCT g) FROM merge_blamed JOIN merge_withdrawn USING (g) GROUP BY net),
    blamed AS (
        INSERT INTO merge_blamed
        SELECT net, g FROM ranked LEFT JOIN former USING (net)
         WHERE columns IS NULL OR NOT has_likely OR is_likely AND place <= 1 + coalesce(count, 0) RETURNING *)
    INSERT INTO merge_held SELECT g, reason, code, root FROM blamed JOIN failed USING (net) ON CONFLICT DO NOTHING;
END $$;

-- Without some steps, a lost row may keep a key that the loser has later given to another. The later one has to wait.
CREATE FUNCTION check_freed_keys(t merge_tables, i merge_indexes) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    rows text := format('(SELECT "#row" AS r, CASE WHEN %s THEN "#group" END AS writer, %s '
                        'FROM %s AS b WHERE %s)', touches(t, i.columns), list('%s AS "#%s"', i.expressions),
                        net_rows(t, '{i,u}'), i.condition);
    partial int[] := ARRAY(
        SELECT net FROM merge_steps JOIN merge_withdrawn USING (g) WHERE staged = t.staged AND change IN ('d', 'm')
        UNION SELECT net FROM merge_cells
               WHERE staged = t.staged AND col = ANY (i.columns) AND (is_dropped OR g IN (TABLE merge_withdrawn)));
    clashes text[];
BEGIN
    IF partial = '{}' THEN
        RETURN;
    END IF;
    clashes := ARRAY(SELECT ask_owner(t.rel, format(
        'SELECT ARRAY[a.writer, b.writer] FROM %1$s AS a JOIN %1$s AS b ON %2$s '
        'WHERE a.r <> b.r AND b.r IN (SELECT unnest(%3$L::int[]))',
        rows, matches(i.operators, i.collations, i.has_equal_nulls), partial)));
    WITH setters AS (
        SELECT net_group(net) AS writer, max(g) AS g
          FROM (SELECT net, g FROM merge_applied_cells WHERE col = ANY (i.columns) AND NOT is_dropped
                UNION ALL SELECT net, g FROM merge_applied_steps WHERE change = 'i') AS s GROUP BY net)
    INSERT INTO merge_held
    SELECT max(coalesce(g, writer)),
           format('a key of %s belongs to another row, unless an earlier transaction frees it', i.name),
           'key-taken', t.root
      FROM unnest(clashes) AS clash, unnest(clash::int[]) AS w (writer) LEFT JOIN setters USING (writer)
     WHERE writer IS NOT NULL GROUP BY clash ON CONFLICT DO NOTHING;
END $$;
