-- Passes the conflicts of a net change on to the steps that have set its column. The other steps do not suffer.

-- A time of change is judged by the commit that has set it.
CREATE PROCEDURE date_net_conflicts() LANGUAGE sql AS $$
    UPDATE merge_conflicts AS x SET transaction = s.transaction FROM merge_folds AS f, merge_steps AS s
     WHERE is_net_group(x.g) AND f.net = x.r AND s.r = (f.sources ->> x.col::text)::int
$$;

-- The conflict of a sum or of a time such as updated_at stays with the row, since any of its steps can be applied. If
-- both sides have deleted the row, each of its real changes may have been made on both.
CREATE PROCEDURE split_net_conflicts() LANGUAGE sql AS $$
    WITH split AS (
        DELETE FROM merge_conflicts AS x USING merge_folds AS f
         WHERE f.net = x.r AND (f.sums ->> x.col::text IS NULL OR num_nulls(fork, loser, kept) > 0)
           AND NOT (is_time AND (x.staged, x.col) IN (SELECT (c).staged, (c).name FROM merge_contested
                                                       WHERE (c).is_touched AND rule_of(c) IS NULL))
        RETURNING x.*)
    INSERT INTO merge_conflicts (staged, col, r, g, transaction, is_known, fork, loser, kept, is_time, net, verdict)
    SELECT x.staged, x.col, s.r, s.g, s.transaction, is_known, fork, loser, kept, is_time, s.net, nullif(verdict, 'add')
      FROM split AS x JOIN merge_applied_cells AS c ON (c.net, c.col) = (x.r, x.col) JOIN merge_steps AS s ON s.r = c.r;
    INSERT INTO merge_disputed
    SELECT r, true, false FROM merge_applied_steps
     WHERE net IN (SELECT net FROM merge_folds JOIN merge_disputed AS d ON d.r = net WHERE removal = 'd' AND is_missing)
       AND (change = 'd' OR r IN (SELECT r FROM merge_cells WHERE NOT is_touch));
$$;

-- Until the next fold, only the steps have values, which rules and new keys then change.
CREATE FUNCTION clear_nets(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('DELETE FROM %I WHERE is_net_group("#group") AND "#change" IN (''i'', ''u'')', t.staged);
END $$;

-- If this server has the value of a step, it may have passed through the earlier ones, too.
CREATE FUNCTION extend_agreements(c merge_columns) RETURNS void LANGUAGE sql AS $$
    UPDATE merge_conflicts AS x SET rule = 'equal'
      FROM (SELECT net, max(r) FROM merge_conflicts WHERE (staged, col, rule) = (c.staged, c.name, 'equal') GROUP BY net
           ) AS equal
     WHERE (x.net, x.col) = (equal.net, c.name) AND x.r < equal.max AND rule IS NULL
$$;

-- Notes the cells in which this server's value stays.
CREATE FUNCTION drop_overruled_cells(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        UPDATE merge_cells AS c SET is_dropped = true
          FROM merge_conflicts AS x JOIN %I AS b ON b."#row" = x.r AND b."#change" = 'u' AND b."#net" IS NOT NULL
         WHERE (c.r, c.col) = (x.r, x.col) AND (x.rule = 'equal' OR c.number <> ALL (b."#columns"))
        $query$, t.staged);
END $$;
