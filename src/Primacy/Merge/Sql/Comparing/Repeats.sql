-- Holds back work that both sides may have done. After a loss, people and jobs do the lost thing again: an invoice that
-- is open again is paid once more. The two changes of the invoice agree, but the lost payment would be a second one.
-- Unlike a pair (Twins.sql), a sign is about one row: another person may have paid.

-- The signs of it, by their code:
--   equal-change     both sides have set "columns" of a row to the same values, or have moved its status on
--   shared-deletion  both have deleted a row; "columns" is {NULL}, as for the next
--   equal-insert     both have inserted a row with the same content, however often it has occurred before
--   migration        both have inserted a row with the same content in "columns", after changing definitions
CREATE TEMP TABLE merge_repeats (
    code text, staged text, root regclass, columns name[], r int, g int, transaction int8, example text);

-- "verb" is the decision. A line that names its fork decides only the sign with exactly its columns.
-- By other lines, work is independent only if each column is decided so. A name precedes a pattern. No answer about
-- a whole table skips an insert.
CREATE TEMP VIEW merge_judged_repeats AS
WITH answers AS MATERIALIZED (
    SELECT root, array_agg(col ORDER BY col) AS columns, verb FROM merge_decisions
     WHERE verb IN ('repeated', 'independent') AND prefix IS NOT NULL AND NOT is_pattern GROUP BY place, root, verb),
subjects AS MATERIALIZED (
    SELECT root, columns, list('%s', array_agg(name_of(root, col) ORDER BY col), ' ') AS names,
           coalesce((SELECT max(a.verb) FROM answers AS a WHERE (a.root, a.columns) = (s.root, s.columns)),
                    CASE WHEN bool_or(verb = 'repeated') THEN 'repeated'
                         WHEN count(verb) = count(*) THEN 'independent' END) AS verb
      FROM (SELECT DISTINCT root, columns FROM merge_repeats) AS s CROSS JOIN unnest(columns) AS c (col)
      LEFT JOIN LATERAL (
           SELECT verb FROM merge_decisions AS d
            WHERE d.root = s.root AND d.col IS NOT DISTINCT FROM c.col AND verb IN ('repeated', 'independent')
              AND (prefix IS NULL OR is_pattern) ORDER BY is_pattern LIMIT 1) AS d ON true
     GROUP BY 1, 2)
SELECT x.*, names, CASE WHEN code <> 'equal-insert' OR verb = 'independent' THEN verb END AS verb
  FROM merge_repeats AS x JOIN subjects USING (root, columns)
 WHERE transaction NOT IN (SELECT id FROM merge_pair_answers WHERE verb = 'unrelated')
   AND (code <> 'equal-insert' OR transaction NOT IN (SELECT id FROM merge_pair_answers WHERE verb = 'distinct'));

-- Returns the work that the answer "repeated" is about. A batch that took that step for further rows is still needed.
CREATE FUNCTION list_repeated_work() RETURNS TABLE (transaction int8, g int) LANGUAGE sql AS $$
    SELECT transaction, g FROM merge_judged_repeats AS x WHERE verb = 'repeated' AND NOT EXISTS (
               SELECT FROM merge_writes AS w
                WHERE (w.transaction, w.staged) = (x.transaction, x.staged) AND w.r NOT IN (SELECT r FROM merge_repeats)
                  AND CASE code WHEN 'shared-deletion' THEN change = 'd' ELSE w.columns @> x.columns END)
$$;

-- The conflicts in which both sides may have taken the same step. "is_sign" excludes times of change and unknown
-- values.
-- If one side has paid an order, and the other has paid and shipped it, only its status shows the common step.
CREATE TEMP VIEW merge_agreements AS
SELECT x.*, root, hint,
       is_known AND fork IS DISTINCT FROM loser
                  AND (coalesce(net, r), col) NOT IN (SELECT r, col FROM merge_row_answers)
                  AND (transaction IN (TABLE merge_untied_reruns)) IS NOT TRUE
                  AND (NOT is_time OR hint = 'event' OR fork IS NULL AND NOT is_touched) AS is_sign
  FROM merge_conflicts AS x JOIN merge_columns AS c ON (c.staged, c.name) = (x.staged, x.col)
 WHERE rule = 'equal' OR is_time OR rule <> 'add' AND loser IS NOT DISTINCT FROM kept
    OR rule <> 'add' AND hint = 'status' AND kept IS DISTINCT FROM fork;

CREATE FUNCTION find_repeats(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_repeats
        SELECT CASE WHEN a.r IS NULL THEN 'shared-deletion' ELSE 'equal-change' END, $1, $2,
               coalesce(a.columns, '{NULL}'), "#row", "#group", "#transaction", concat_ws(', ', %2$s, a.changes)
          FROM %1$I AS o LEFT JOIN (
               SELECT r, array_agg(col ORDER BY col) AS columns,
                      string_agg(format('%%I=%%s', col, show_value(kept, hint_in($1, col))), ', ' ORDER BY col)
                          AS changes
                 FROM merge_agreements WHERE staged = $1 AND is_sign GROUP BY r) AS a ON a.r = "#row"
         WHERE "#change" = 'o' AND a.r IS NOT NULL
            OR ("#change" = 'd' OR "#change" = 'o' AND "#net" IS NOT NULL) AND "#group" >= carried_group()
               AND "#row" IN (SELECT r FROM merge_disputed WHERE is_missing) AND $3
        $query$, t.staged, describe_row(t.staged, 'o', t.matched))
      USING t.staged, t.root, (identity_of(t)).rel IS NOT NULL;
END $$;

-- The conditions for the rows that this server has written since the fork.
CREATE TEMP TABLE merge_recent (staged text, condition text, rewritten text);

-- Returns the inserts of some transactions that equal a row which this server has written since the fork.
-- "also" selects further rows, and "keys" are further columns that must be equal.
CREATE FUNCTION find_equal_rows(t merge_tables, transactions int8[], also text = 'false', keys name[] = '{}')
RETURNS SETOF int LANGUAGE plpgsql AS $$
DECLARE
    inserts text := format('FROM %I WHERE "#change" = ''i'' AND "#transaction" IN (SELECT unnest(%L::int8[]))',
                           t.staged, transactions);
    query text := (
        SELECT format('SELECT "#row" %s AND ROW(%s)::text COLLATE "C" IN (SELECT content FROM (SELECT ROW(%s)::text, '
                      'xmin::text::int8, %s FROM %s) AS a (content, "#transaction", also) WHERE also OR %s)', inserts,
                      string_agg(typed, ', '), string_agg(quote_ident(name), ', '), also, whole(t.root),
                      (SELECT condition FROM merge_recent AS n WHERE n.staged = t.staged))
          FROM columns_of(t) WHERE name IN (SELECT name FROM content_of(t) UNION ALL SELECT unnest(keys)));
BEGIN
    IF has_rows('SELECT ' || inserts) THEN
        RETURN QUERY SELECT ask_owner(t.root, query)::int;
    END IF;
END $$;

-- A migration may insert its rows in transactions of their own, which only a person can tell from other work.
-- It may begin with them, shortly before its first definition.
CREATE PROCEDURE find_repeated_seeds() LANGUAGE plpgsql AS $$
DECLARE
    defined timestamptz := (SELECT min(committed) FROM merge_transactions WHERE changes_definitions);
    later int8[] := ARRAY(
        SELECT id FROM merge_transactions
         WHERE NOT changes_definitions AND g NOT IN (SELECT g FROM merge_held WHERE state = 'earlier')
           AND committed > defined - interval '1 minute' ORDER BY id);
    -- Later definitions may have rewritten the rows of these.
    enclosed int8[] := ARRAY(
        SELECT id FROM merge_transactions JOIN unnest(later) AS l (id) USING (id)
         WHERE committed < (SELECT max(committed) FROM merge_transactions WHERE changes_definitions) ORDER BY id);
    -- Without a serial key, a rewritten row may be of any age. That sign is too weak for work before the migration.
    inside int8[] := ARRAY(
        SELECT id FROM merge_transactions JOIN unnest(enclosed) AS l (id) USING (id) WHERE committed > defined
         ORDER BY id);
    m record;
BEGIN
    IF later = '{}' THEN
        RETURN;
    END IF;
    FOR m IN
        SELECT t, ARRAY(SELECT name FROM content_of(t) ORDER BY 1) AS columns,
               CASE WHEN (t).staged IN (SELECT staged FROM merge_serials) THEN enclosed ELSE inside END AS rewritable
          FROM merge_writable, merge_options
         WHERE definitions_applied OR (t).staged IN (TABLE merge_new_tables)
    LOOP
        CONTINUE WHEN m.columns = '{}';
        EXECUTE format('INSERT INTO merge_repeats SELECT ''migration'', $1, $2, $3, "#row", "#group", "#transaction", '
                       '%s FROM %I AS b WHERE "#row" IN (SELECT unnest($4)) '
                       'AND "#group" NOT IN (SELECT g FROM merge_held)',
                       describe_row((m.t).staged, 'b', m.columns), (m.t).staged)
          USING (m.t).staged, (m.t).root, m.columns, ARRAY(
              SELECT find_equal_rows(m.t, later)
              UNION SELECT find_equal_rows(m.t, m.rewritable, rewritten) FROM merge_recent
                     WHERE staged = (m.t).staged AND m.rewritable <> '{}');
    END LOOP;
END $$;

CREATE FUNCTION equal_change(columns name[]) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN bool_or(hint = 'status' AND loser IS DISTINCT FROM kept) THEN 'changed'
                ELSE 'made the same change to' END
      FROM merge_conflicts AS x JOIN merge_columns AS c ON (c.staged, c.name) = (x.staged, x.col)
     WHERE col = ANY (columns) AND rule IS NOT NULL
$$;

CREATE PROCEDURE hold_repeats() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (TABLE merge_repeats) THEN
        RETURN;
    END IF;
    ANALYZE merge_repeats;
    INSERT INTO merge_redone SELECT DISTINCT g FROM list_repeated_work();
    INSERT INTO merge_held
    SELECT g, format('may repeat work: both sides %s', CASE code
                         WHEN 'migration' THEN format('inserted an equal row into %s after a migration', root)
                         WHEN 'equal-insert' THEN format('inserted an equal row into %s', root)
                         WHEN 'equal-change' THEN format('%s %s (%s)', equal_change(columns), root, list('%I', columns))
                         ELSE format('deleted the same row of %s', root) END), code, root
      FROM merge_judged_repeats WHERE verb IS DISTINCT FROM 'independent' ORDER BY r
        ON CONFLICT DO NOTHING;
END $$;

-- A sign belongs to the last transaction of its row. So a group stays out for good only if each transaction has one.
-- It is recorded like the answer "redone", so that a later run does not take it for a mistake.
CREATE PROCEDURE skip_repeats() LANGUAGE plpgsql AS $$
BEGIN
    -- A stored skip would count as the choice that a restore needs from a person.
    IF EXISTS (SELECT FROM merge_restore WHERE needs_choice)
       OR NOT EXISTS (SELECT FROM merge_decisions WHERE verb = 'repeated') THEN
        RETURN;
    END IF;
    WITH repeated AS MATERIALIZED (
        SELECT transaction FROM list_repeated_work() UNION SELECT find_retries()),
    skipped AS (
        INSERT INTO merge_skipped
        SELECT unnest(array_agg(id)) FROM merge_transactions JOIN merge_held USING (g) WHERE state = 'held' GROUP BY g
        HAVING bool_and(id IN (TABLE repeated)) ON CONFLICT DO NOTHING RETURNING id),
    redone AS (INSERT INTO merge_redone SELECT g FROM merge_transactions JOIN skipped USING (id))
    INSERT INTO merge_pair_answers SELECT id, 'redone' FROM skipped;
END $$;
