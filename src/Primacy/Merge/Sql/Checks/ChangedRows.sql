-- Follows the rows that clients have changed between the decisions and the locks.
--
-- A stock was 10 when it was read, and the merge would write 7. A client has since sold one. As a sum, the stock gets
-- 6. Any other value that both have set holds its transaction back. The next run then finds an ordinary conflict, and
-- follows its rule or asks. So a busy row does not hold the same work back at every run.

-- The values that have changed. "result" is what the merge would write there; "rule" is null if it must not:
--   other   the merge leaves this column alone
--   add     it writes "total" instead
--   kept    the client's value stays
--   loser   it still writes its own
CREATE TEMP TABLE merge_late_cells (
    staged text, col name, r int, g int, is_removed bool, fork text, result text, present text, total numeric,
    rule text);

-- Returns the rows whose version on this server is no longer the one that was read.
CREATE FUNCTION find_changed_rows(t merge_tables) RETURNS SETOF int LANGUAGE sql AS $$
    SELECT ask_owner(t.rel, format(
        'SELECT "#row" FROM %I AS k WHERE "#change" = ''k'' AND NOT "#is_held" AND "#transaction" IS DISTINCT FROM '
        '(SELECT a.xmin::text::int8 FROM ONLY %s AS a WHERE a.ctid = k."#place")', t.staged, t.rel))::int
$$;

-- Returns an expression for the rule of a written value: "k" was read, "n" is present, and "b" would be written.
CREATE FUNCTION late_rule(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE
               WHEN rule = 'greatest'
               THEN 'CASE WHEN b.%1$I IS NULL OR n.%1$I > b.%1$I THEN ''kept'' ELSE ''loser'' END'
               WHEN rule IS NULL AND c.is_touched THEN 'CASE WHEN n.%1$I > b.%1$I THEN ''kept'' END'
               ELSE '%2$L' END, c.name, rule) FROM rule_of(c) AS rule
$$;

CREATE FUNCTION list_late_cells(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_late_cells
        SELECT $1, $2, k."#row", k."#group", b."#row" IS NULL, o.%2$I::text, b.%2$I::text, n.%2$I::text, %3$s,
               CASE WHEN $3 OR b."#row" IS NOT NULL AND ($4 = ANY (b."#columns")) IS NOT TRUE THEN 'other'
                    WHEN b."#row" IS NULL THEN CASE WHEN $5 = 'loser' THEN 'loser' END ELSE %4$s END
          FROM %1$I AS n JOIN %1$I AS k ON k."#row" = n."#row" AND k."#change" = 'k'
          JOIN %1$I AS o ON o."#row" = n."#row" AND o."#change" IN ('o', 'd', 'm')
          LEFT JOIN %1$I AS b ON b."#row" = n."#row" AND b."#change" = 'u'
         WHERE n."#change" = 'n' AND n.%2$I::text IS DISTINCT FROM k.%2$I::text
        $query$, c.staged, c.name,
        CASE WHEN rule_of(c) = 'add'
             THEN concat(exact_number(c, format('b.%I', c.name)), ' + ', exact_number(c, format('n.%I', c.name)),
                         ' - ', exact_number(c, format('k.%I', c.name))) ELSE 'NULL' END, late_rule(c))
      USING c.staged, c.name, c.is_generated OR c.number IS NULL, c.number, rule_of(c);
END $$;

-- Only a difference can be added. An answer about the rows that a sum does not explain still counts.
CREATE PROCEDURE judge_late_sums(t merge_tables, changed int[]) LANGUAGE plpgsql AS $$
DECLARE
    sum record;
    open int[];
BEGIN
    UPDATE merge_late_cells AS x SET rule = NULL
     WHERE staged = t.staged AND rule = 'add'
       AND (total IS NULL OR fork IS NULL
            OR EXISTS (SELECT FROM merge_folds WHERE net = x.r AND sums ->> x.col::text IS NULL));
    UPDATE merge_late_cells SET rule = 'loser'
     WHERE staged = t.staged AND rule IS DISTINCT FROM 'other' AND NOT is_removed
       AND (r, col) IN (SELECT coalesce(net, r), col FROM merge_conflicts WHERE rule = 'loser');
    FOR sum IN SELECT c, key FROM merge_checked_sums WHERE (c).staged = $1.staged LOOP
        open := ARRAY(
            SELECT r FROM merge_late_cells WHERE (staged, col, rule) = (t.staged, (sum.c).name, 'add')
            UNION SELECT r FROM merge_conflicts WHERE (col, rule) = ((sum.c).name, 'add') AND r = ANY (changed)
            EXCEPT SELECT r FROM merge_row_answers WHERE col = (sum.c).name);
        open := ARRAY(SELECT unnest(open) EXCEPT SELECT unnest(find_explained_rows(sum.c, sum.key, open)));
        DELETE FROM merge_late_cells WHERE col = (sum.c).name AND r = ANY (open);
        INSERT INTO merge_late_cells (staged, col, r, g, is_removed)
        SELECT t.staged, (sum.c).name, r, g, false FROM merge_places WHERE r = ANY (open);
    END LOOP;
END $$;

-- Of a row with steps, only those wait that set a disputed column. Touches.sql then judges the others.
CREATE PROCEDURE hold_late_rows(t merge_tables, changed int[], present int[]) LANGUAGE sql AS $$
    -- Despite a rule, the same step may be a sign of repeated work, which only the next run can judge (Repeats.sql).
    UPDATE merge_late_cells AS x SET rule = NULL FROM columns_of(t) AS c
     WHERE (x.staged, x.col) = (c.staged, c.name) AND rule IN ('kept', 'loser') AND NOT is_removed
       AND (result IS NOT DISTINCT FROM x.present OR hint IN ('status', 'event'))
       AND (r, col) NOT IN (SELECT coalesce(net, r), col FROM merge_conflicts);
    INSERT INTO merge_held
    SELECT DISTINCT g, format('a client changed its row of %s during this run; repeat it', t.name),
           'row-changed', t.root
      FROM (SELECT g FROM merge_places
             WHERE r = ANY (changed) AND r <> ALL (present)
                OR r = ANY (present) AND r IN (SELECT net FROM merge_writes WHERE change IN ('d', 'm'))
                   AND r NOT IN (SELECT r FROM merge_late_cells)
            UNION ALL
            SELECT coalesce(s.g, x.g) FROM merge_late_cells AS x
              LEFT JOIN merge_applied_cells AS s ON (s.net, s.col) = (x.r, x.col) AND NOT is_removed
             WHERE x.staged = t.staged AND rule IS NULL) AS late ON CONFLICT DO NOTHING;
    SELECT blame_steps(NULL);
$$;

-- The journal has to know the values that a rule has chosen. Those of a row with steps belong to the steps, except for
-- a sum (StepConflicts.sql).
CREATE PROCEDURE note_late_conflicts(t merge_tables) LANGUAGE sql AS $$
    INSERT INTO merge_conflicts (staged, col, r, g, is_known, fork, loser, kept, rule, net)
    SELECT x.staged, x.col, coalesce(s.r, x.r), coalesce(s.g, x.g), true, fork, result, present, rule, s.net
      FROM merge_late_cells AS x LEFT JOIN merge_applied_cells AS s ON (s.net, s.col) = (x.r, x.col) AND rule <> 'add'
     WHERE x.staged = t.staged AND rule <> 'other' AND NOT is_removed
       AND (x.r, x.col) NOT IN (SELECT coalesce(net, r), col FROM merge_conflicts);
    UPDATE merge_cells SET is_dropped = true
     WHERE (net, col) IN (SELECT r, col FROM merge_late_cells WHERE staged = t.staged AND rule = 'kept');
$$;

CREATE FUNCTION write_late_cells(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        UPDATE %1$I AS b
           SET %2$I = %3$s,
               "#columns" = CASE x.rule WHEN 'kept' THEN array_remove(b."#columns", $3) ELSE b."#columns" END
          FROM merge_late_cells AS x JOIN %1$I AS k ON k."#row" = x.r AND k."#change" = 'k'
         WHERE (x.staged, x.col, x.r, b."#change") = ($1, $2, b."#row", 'u') AND x.rule <> 'loser'
        $query$, c.staged, c.name,
        format(CASE WHEN rule_of(c) = 'add' THEN 'CASE x.rule WHEN ''add'' THEN x.total::%2$s ELSE k.%1$I END'
                    ELSE 'k.%1$I' END, c.name, c.staged_type)) USING c.staged, c.name, c.number;
END $$;

-- Returns whether any row has changed. One without a key cannot be found again.
CREATE FUNCTION follow_changed_rows(t merge_tables) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
    changed int[] := ARRAY(SELECT find_changed_rows(t));
    present int[];
    fresh int[];
BEGIN
    IF changed = '{}' THEN
        RETURN false;
    END IF;
    PERFORM stage_versions(t, 'n', format('(SELECT * FROM %s AS k WHERE "#row" IN (SELECT unnest(%L::int[])))',
                                          net_rows(t, '{k}'), changed)) WHERE (identity_of(t)).rel IS NOT NULL;
    EXECUTE format('SELECT ARRAY(SELECT "#row" FROM %I WHERE "#change" = ''n'')', t.staged) INTO present;
    PERFORM set_current_table(t.rel);
    PERFORM list_late_cells(c) FROM columns_of(t) AS c;
    INSERT INTO merge_former_places SELECT r, rel, place FROM merge_places WHERE r = ANY (present);
    EXECUTE format('DELETE FROM %I WHERE "#change" = ''k'' AND "#row" = ANY ($1)', t.staged) USING present;
    EXECUTE format($query$
        WITH moved AS (UPDATE %1$I SET "#change" = 'k', "#differs" = true WHERE "#change" = 'n' RETURNING *)
        UPDATE merge_places SET place = moved."#place" FROM moved WHERE merge_places.r = moved."#row"
        $query$, t.staged);
    CALL judge_late_sums(t, present);
    CALL hold_late_rows(t, changed, present);
    CALL note_late_conflicts(t);
    fresh := ARRAY(SELECT unnest(present) EXCEPT SELECT r FROM merge_disputed);
    UPDATE merge_disputed SET is_written = true WHERE r = ANY (present);
    INSERT INTO merge_disputed SELECT unnest(fresh), false, true;
    PERFORM find_overlaps(t, fresh), set_current_table(t.rel);
    PERFORM write_late_cells(c) FROM columns_of(t) AS c
      WHERE name IN (SELECT col FROM merge_late_cells WHERE staged = t.staged);
    PERFORM set_current_table(NULL);
    RETURN true;
END $$;

-- Checks the rows of the tables in which it has changed a value.
CREATE PROCEDURE follow_clients() LANGUAGE plpgsql AS $$
DECLARE
    one merge_tables;
BEGIN
    FOR one IN SELECT (t).* FROM merge_modified LOOP
        CONTINUE WHEN NOT follow_changed_rows(one);
        CALL spread_holds();
        CALL fold_nets(folds_all => false);
        PERFORM check_rows(t) FROM merge_writable
          WHERE (t).staged = one.staged OR (t).staged IN (SELECT staged FROM merge_folded);
    END LOOP;
END $$;
