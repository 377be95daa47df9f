-- Keeps a column that is added up from tying its transactions together.
--
-- Forty orders that count down one stock are one group in the export. If the stock is decided with "add", its row gets
-- a group of its own, and each order has a share in it. The share of an order that is held back is taken out of the
-- sum. If the row itself is held back, so are all orders.

-- "g" is the group of the transaction. A time of change has no difference. The table is filled from merge_sums when
-- the first group is held back.
CREATE TEMP TABLE merge_shares (
    staged text, col name, r int, row_group int, g int, difference numeric, is_withdrawn bool DEFAULT false);

-- The increments, and whether each can be carried without the others of its row. A time such as paid_at cannot.
CREATE TEMP VIEW merge_judged_increments AS
WITH rules AS MATERIALIZED (
    SELECT staged, number, name, rule_of(c) AS rule, is_version(c) FROM merge_columns AS c
     WHERE root IN (SELECT root FROM merge_decisions WHERE verb = 'add'))
SELECT i.*, name, rule, CASE rule WHEN 'add' THEN differences IS NOT NULL WHEN 'greatest' THEN true
                                  ELSE (is_stamp AND NOT is_named_as_event(name) OR is_version) IS TRUE
                        END AS is_separable
  FROM merge_increments AS i LEFT JOIN rules USING (staged, number);

-- The rows with shares, and their groups, which are below that of earlier runs.
CREATE TEMP TABLE merge_shared_rows (r int, g int);

CREATE TEMP VIEW merge_sums AS
SELECT staged, name AS col, r, g AS row_group, transactions, CASE rule WHEN 'add' THEN differences END AS differences
  FROM merge_judged_increments JOIN merge_shared_rows USING (r);

CREATE FUNCTION find_shared_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('ANALYZE %I ("#row", "#change")', t.staged);
    EXECUTE format($query$
        INSERT INTO merge_shared_rows
        SELECT i.r, carried_group() - i.r
          FROM (SELECT r, array_agg(DISTINCT number) FILTER (WHERE rule = 'add') AS added FROM merge_judged_increments
                 WHERE staged = $1 GROUP BY r HAVING bool_and(is_separable)) AS i
          JOIN %I AS b ON b."#row" = i.r AND b."#change" = 'u' AND b."#columns" @> i.added
         WHERE NOT EXISTS (SELECT FROM merge_held AS h WHERE h.g = b."#group")
        $query$, t.staged) USING t.staged;
END $$;

-- Joins the subgroups that have changed one of the other rows, by union-find. Each points to a lower one, or to itself.
CREATE PROCEDURE join_subgroups() LANGUAGE plpgsql AS $$
DECLARE
    lower int[] := '{}';
    one int;
    other int;
BEGIN
    FOR g IN 0..(SELECT max(s.g) FROM merge_subgroups AS s) LOOP
        lower[g] := g;
    END LOOP;
    FOR one, other IN
        SELECT g, min(g) OVER (PARTITION BY r) FROM merge_increments AS i, unnest(transactions) AS u (transaction)
          JOIN merge_subgroups USING (transaction)
         WHERE NOT EXISTS (SELECT FROM merge_shared_rows WHERE r = i.r)
    LOOP
        WHILE lower[one] <> one OR lower[other] <> other LOOP
            lower[one] := lower[lower[one]];
            lower[other] := lower[lower[other]];
            one := lower[one];
            other := lower[other];
        END LOOP;
        lower[greatest(one, other)] := least(one, other);
    END LOOP;
    FOR g IN 0..array_upper(lower, 1) LOOP
        lower[g] := lower[lower[g]];
    END LOOP;
    UPDATE merge_subgroups SET g = lower[g] WHERE g <> lower[g];
END $$;

CREATE TEMP TABLE merge_unsplit (g int);

-- Replaces the groups of the export, except those that are held back already. The staged rows get their new groups
-- from "regrouped", when Values.sql copies them.
CREATE PROCEDURE split_groups() LANGUAGE plpgsql AS $$
BEGIN
    ANALYZE merge_increments (staged, r, number), merge_subgroups, merge_transactions, merge_held;
    PERFORM find_shared_rows(t) FROM merge_tables AS t
      WHERE root IN (SELECT root FROM merge_decisions WHERE verb = 'add')
        AND staged IN (SELECT staged FROM merge_increments);
    IF NOT EXISTS (SELECT FROM merge_shared_rows) THEN
        RETURN;
    END IF;
    ANALYZE merge_shared_rows;
    CALL join_subgroups();
    INSERT INTO merge_unsplit SELECT g FROM merge_held;
    UPDATE merge_transactions AS m SET g = s.g FROM merge_subgroups AS s
     WHERE s.transaction = id AND s.g <> m.g AND m.g NOT IN (TABLE merge_unsplit);
END $$;

-- Returns a query of a staged table with the further column #new_group.
CREATE FUNCTION regrouped(staged text) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE WHEN EXISTS (SELECT FROM merge_shared_rows) THEN $query$
               (SELECT b.*, CASE WHEN b."#group" IN (TABLE merge_unsplit) THEN b."#group"
                                 ELSE coalesce(shared.g, s.g, b."#group") END AS "#new_group"
                  FROM %I AS b LEFT JOIN merge_shared_rows AS shared ON shared.r = b."#row"
                  LEFT JOIN merge_subgroups AS s ON s.transaction = b."#transaction") $query$
           ELSE '(SELECT *, "#group" AS "#new_group" FROM %I)' END, staged)
$$;

CREATE FUNCTION withdraw_shares(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM set_current_table(c.root);
    EXECUTE format($query$
        WITH withdrawn AS (
            UPDATE merge_shares SET is_withdrawn = true
             WHERE (staged, col) = ($1, $2) AND NOT is_withdrawn AND g IN (SELECT g FROM merge_held) RETURNING *)
        UPDATE %1$I AS b SET %2$I = b.%2$I - w.sum FROM (SELECT r, sum(difference) FROM withdrawn GROUP BY r) AS w
         WHERE w.r = b."#row" AND b."#change" = 'u' AND NOT b."#is_held"
        $query$, c.staged, c.name) USING c.staged, c.name;
    PERFORM set_current_table(NULL);
END $$;

-- Like spread_holds. It also holds back the shares of held rows, and rows without shares, and corrects the other sums.
CREATE PROCEDURE spread_holds_over_sums() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM merge_held) THEN
        RETURN;
    END IF;
    INSERT INTO merge_shares
    SELECT staged, col, r, row_group, g, difference
      FROM merge_sums, unnest(transactions, differences) AS u (id, difference) JOIN merge_transactions USING (id)
     WHERE g <> carried_group() AND NOT EXISTS (SELECT FROM merge_shares);
    LOOP
        CALL spread_holds();
        INSERT INTO merge_held
        SELECT s.g, reason, code, root FROM merge_shares AS s JOIN merge_held AS h ON h.g = row_group
        UNION ALL
        SELECT row_group, min(reason), 'no-share', NULL FROM merge_shares LEFT JOIN merge_held USING (g)
         GROUP BY row_group HAVING count(*) FILTER (WHERE state = 'held') = count(*)
            ON CONFLICT DO NOTHING;
        EXIT WHEN NOT FOUND;
    END LOOP;
    PERFORM withdraw_shares(c) FROM merge_columns AS c
      WHERE is_number(type) AND (staged, name) IN (SELECT staged, col FROM merge_shares WHERE difference IS NOT NULL);
END $$;
