-- Compares each changed value in three ways: at the fork, on the loser, and on this server now.

-- Values that both sides have changed, or whose value at the fork is unknown. Those without a rule are held back.
-- "is_time" is the result of is_stamp. That of a step has the values of its "net" change (StepConflicts.sql).
-- "verdict" is the rule for this one row, by its evidence (Sums.sql) or from a report (Reviews.sql).
CREATE TEMP TABLE merge_conflicts (
    staged text, col name, r int, g int, transaction int8, is_known bool, fork text, loser text, kept text, rule text,
    is_time bool DEFAULT false, net int, verdict text);

-- Returns a value as seconds since 1970, if it can be a time. A number may count seconds or thousandths of them.
CREATE FUNCTION as_seconds(value text, type regtype) RETURNS float8 STABLE LANGUAGE sql AS $$
    SELECT CASE WHEN is_timestamp(type) THEN date_part('epoch', value::timestamptz)
                WHEN is_number(type) AND value ~ '^\d{10}(\d{3}){0,3}([.]\d+)?$'
                THEN value::float8 / 10 ^ (length(split_part(value, '.', 1)) - 10) END
$$;

-- Returns whether both values are times of changes, as in a column updated_at: the loser's is that of a commit, and
-- this server's lies between the value at the fork and now. A local time differs by the offset of a time zone.
CREATE FUNCTION is_stamp(x merge_conflicts, type regtype) RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (
        SELECT FROM as_seconds(x.loser, type) AS loser, as_seconds(x.kept, type) AS kept, LATERAL (
               SELECT committed, true FROM merge_transactions WHERE id = x.transaction
               UNION ALL SELECT max(committed), false FROM merge_transactions
                          WHERE g = x.g AND committed <= to_timestamp(loser)
               UNION ALL SELECT min(committed), false FROM merge_transactions
                          WHERE g = x.g AND committed > to_timestamp(loser)) AS m (committed, is_own),
               LATERAL (SELECT loser - date_part('epoch', committed)) AS a (ahead),
               LATERAL (SELECT 900 * round(ahead / 900)) AS z (zone)
         WHERE follows_commit(ahead, type) AND (zone = 0 OR is_own AND x.loser !~ '[05]:00$')
           AND kept BETWEEN coalesce(as_seconds(x.fork, type), loser - 86400)
                        AND date_part('epoch', clock_timestamp()) + zone + 60)
$$;

-- Returns a join of the disputed rows at the fork (as "o") with this server's versions (as "k").
CREATE FUNCTION disputed_pairs(t merge_tables) RETURNS text LANGUAGE sql AS $$
    SELECT format('%1$I AS o JOIN %1$I AS k ON k."#row" = o."#row" AND k."#change" = ''k'' '
                  'AND o."#row" IN (SELECT r FROM merge_disputed)', t.staged)
$$;

-- Adds the values (as "v") that the loser has updated in these rows, if this server has changed them, too.
CREATE FUNCTION add_conflicts(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    versions text := (
        SELECT string_agg(format('SELECT %1$L, %2$s, o.%1$I::text, b.%1$I::text, k.%1$I::text WHERE %3$s',
                                 name, number, sets(c, true)), ' UNION ALL ')
          FROM columns_of(t) AS c WHERE number > 0 AND NOT is_generated);
BEGIN
    IF versions IS NULL THEN
        RETURN;
    END IF;
    EXECUTE format('INSERT INTO merge_conflicts SELECT %1$L, v.col, b."#row", b."#group", b."#transaction", '
                   '(v.number = ANY (o."#unknown")) IS NOT TRUE, v.fork, v.loser, v.kept FROM %2$s '
                   'JOIN %1$I AS b ON b."#row" = o."#row" AND b."#change" = ''u'', '
                   'LATERAL (%3$s) AS v (col, number, fork, loser, kept) '
                   'WHERE o."#change" IN (''o'', ''d'', ''m'') AND (v.fork IS DISTINCT FROM v.kept '
                   'OR v.number = ANY (o."#unknown") OR (o."#row", v.col::name) IN (TABLE merge_reopened)) '
                   'AND NOT EXISTS (SELECT FROM merge_held AS h WHERE h.g = b."#group" AND h.state <> ''held'')',
                   t.staged, disputed_pairs(t), versions);
    IF t.has_steps THEN
        CALL date_net_conflicts();
    END IF;
    UPDATE merge_conflicts AS x SET is_time = is_stamp(x, c.type) FROM merge_columns AS c
     WHERE c.staged = t.staged AND (x.staged, x.col) = (c.staged, c.name) AND NOT is_time
       AND as_seconds(loser, c.type) IS NOT NULL AND rule_of(c) IS DISTINCT FROM 'add';
END $$;

-- A removal would discard whatever this server has written to its row, even the old values again. Touches.sql judges
-- the updates of such a row whose own values are not disputed.
CREATE FUNCTION find_conflicts(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    differs CONSTANT text := 'o.%1$I::text IS DISTINCT FROM k.%1$I::text';
    is_changed text;
BEGIN
    SELECT format('%s OR o."#row" IN (SELECT r FROM merge_disputed WHERE is_written) AND NOT (%s)',
                  coalesce(string_agg(format(differs, name), ' OR ') FILTER (WHERE NOT yields), 'false'),
                  coalesce(string_agg(format(differs, name), ' OR ') FILTER (WHERE yields), 'false'))
      INTO is_changed FROM columns_of(t) AS c,
           LATERAL (SELECT rule_of(c) IS NOT DISTINCT FROM 'loser' OR is_decided(c, 'ignore')) AS y (yields)
     WHERE number > 0 AND NOT is_generated AND t.modifications && '{d,m}';
    PERFORM hold(format('SELECT o."#group" FROM %s WHERE o."#change" = %L AND (%s)', disputed_pairs(t), change,
                        condition), format('%s a row of %s %s', verb, t.name, why), 'row-changed', t.root)
       FROM (VALUES ('d', 'deleted'), ('m', 'moved')) AS v (change, verb),
            (VALUES ('o."#unknown" IS NOT NULL', 'whose values at the fork are unknown'),
                    (is_changed, 'that this server has updated')) AS w (condition, why)
      WHERE change::"char" = ANY (t.modifications);
    PERFORM blame_steps('{}');
    PERFORM add_conflicts(t);
END $$;

CREATE TEMP VIEW merge_contested AS
SELECT c FROM merge_columns AS c WHERE (staged, name) IN (SELECT staged, col FROM merge_conflicts);

-- Gives each conflict of a column its rule, and the staged row the resulting value.
CREATE FUNCTION apply_rules(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    decided text := CASE WHEN answer_of(c) IN ('add', 'kept') OR NOT is_partly_added(c) THEN answer_of(c) END;
    change record;
BEGIN
    PERFORM set_current_table(c.root);
    UPDATE merge_conflicts AS x SET rule = CASE
               WHEN is_known AND fork IS NOT DISTINCT FROM loser AND ((net, col) IN (
                        SELECT net, col FROM merge_cells JOIN merge_passed_cells USING (r, col))) IS NOT TRUE
               THEN 'kept'
               -- Repeated work has moved a state on, as when it has completed a job that this step claims.
               WHEN (NOT is_number(c.type) OR c.role = 'reference')
                    AND (r, col, hashtextextended(kept COLLATE "C", 0)) IN (TABLE merge_passed_cells) THEN 'kept'
               WHEN verdict IS NOT NULL THEN verdict
               WHEN decided = 'add' AND (num_nulls(fork, loser, kept) > 0 OR net IS NOT NULL) THEN NULL
               WHEN decided = 'loser' AND NOT is_known THEN NULL
               WHEN decided IS NOT NULL THEN decided
               WHEN is_time THEN 'greatest' END
     WHERE (staged, col) = (c.staged, c.name);
    -- A value of this server is not a change, and must not follow the loser's keys.
    FOR change IN VALUES
        ('add', '%1$I = x.kept::%2$s + (x.loser::numeric - x.fork::numeric)', 'true'),
        ('kept', '%1$I = x.kept::%2$s, "#columns" = array_remove("#columns", %3$s)', 'true'),
        ('greatest', '%1$I = x.kept::%2$s, "#columns" = array_remove("#columns", %3$s)',
         'b.%1$I IS NULL OR x.kept::%2$s > b.%1$I')
    LOOP
        CONTINUE WHEN NOT EXISTS (
            SELECT FROM merge_conflicts WHERE (staged, col, rule) = (c.staged, c.name, change.column1));
        EXECUTE format('WITH x AS MATERIALIZED (SELECT * FROM merge_conflicts WHERE (staged, col, rule) = '
                       '(%4$L, %1$L, $1)) UPDATE %4$I AS b SET ' || change.column2 || ' FROM x WHERE x.r = b."#row" '
                       'AND b."#change" = ''u'' AND (' || change.column3 || ')',
                       c.name, c.staged_type, c.number, c.staged) USING change.column1;
    END LOOP;
    PERFORM set_current_table(NULL);
END $$;

CREATE PROCEDURE compare_rows() LANGUAGE plpgsql AS $$
BEGIN
    -- is_stamp and lacks_renewal look up the commit of each row.
    CREATE INDEX ON merge_transactions (g, committed);
    CREATE INDEX ON merge_transactions (id);
    PERFORM blame_steps(NULL);
    IF EXISTS (SELECT FROM merge_disputed) THEN
        PERFORM find_conflicts(t) FROM merge_tables AS t
          WHERE rel::oid IN (SELECT rel FROM merge_places JOIN merge_disputed USING (r));
        ANALYZE merge_conflicts;
        UPDATE merge_conflicts AS x SET verdict = verb FROM merge_row_answers AS a
         WHERE (a.r, a.col) = (x.r, x.col) AND (verb <> 'add' OR num_nulls(fork, loser, kept) = 0);
        PERFORM explain_conflicts(t, c, key) FROM merge_checked_sums;
        CALL judge_renewals();
        CALL split_net_conflicts();
        ANALYZE merge_conflicts;
    END IF;
    PERFORM clear_nets(t) FROM merge_replayed;
    PERFORM apply_rules(c) FROM merge_contested;
END $$;

-- Runs when the rows have their new keys, since the same number may have meant different rows. Equal numbers are a
-- conflict, unless they are references or come from the same migration: each side may have taken 5 from a balance.
CREATE FUNCTION hold_conflicts(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    is_amount bool := is_number(c.type) AND is_reference(c) IS NOT TRUE;
BEGIN
    IF NOT is_amount OR EXISTS (TABLE merge_reruns) THEN
        EXECUTE format('UPDATE merge_conflicts AS x SET rule = ''equal'' FROM %1$I AS b WHERE x.rule IS NULL '
                       'AND (x.staged, x.col, x.r, b."#change") = (%1$L, %2$L, b."#row", ''u'') '
                       'AND x.kept IS NOT DISTINCT FROM b.%2$I::text '
                       'AND (NOT $1 OR x.transaction IN (TABLE merge_untied_reruns))', c.staged, c.name)
          USING is_amount;
        PERFORM extend_agreements(c) WHERE NOT is_amount;
    END IF;
    INSERT INTO merge_held
    SELECT p.g, format('may be a step of the repeated migration; repeat this without the decision ''add %s''',
                       name_of(c.root, c.name)), 'migration', c.root
      FROM merge_options, merge_conflicts AS x JOIN merge_migration_parts AS p ON p.id = x.transaction
     WHERE definitions_applied AND (staged, col, rule) = (c.staged, c.name, 'add')
       -- After clients have changed the row, too, only its form shows such a step: unlike an order, it inserts nothing.
       AND (loser = kept OR EXISTS (TABLE merge_reruns) AND p.id NOT IN (SELECT find_seeding_parts()))
        ON CONFLICT DO NOTHING;
    INSERT INTO merge_held
    SELECT g, CASE WHEN is_known THEN format('both sides changed %s.%I', c.root, c.name)
                   ELSE format('the value of %s.%I at the fork is unknown', c.root, c.name) END, 'conflict', c.root
      FROM merge_conflicts WHERE (staged, col) = (c.staged, c.name) AND rule IS NULL ON CONFLICT DO NOTHING;
END $$;

CREATE PROCEDURE check_sums() LANGUAGE plpgsql AS $$
DECLARE
    d record;
    problem text;
BEGIN
    FOR d IN SELECT place, c FROM merge_decisions AS m JOIN merge_columns AS c ON (c.root, c.name) = (m.root, m.col)
              WHERE verb = 'add' LOOP
        CONTINUE WHEN (rule_of(d.c) = 'add' AND NOT may_be_sum(d.c)) IS NOT TRUE;
        problem := format('%s: %s is a key or a reference, or looks like one', d.place,
                          name_of((d.c).root, (d.c).name));
        IF NOT EXISTS (SELECT FROM merge_lines WHERE (place, origin) = (d.place, 'kept')) THEN
            RAISE '%', problem USING ERRCODE = 'config_file_error',
                                     HINT = 'If it is a sum, also name it in plain. Otherwise use kept or loser.';
        END IF;
        RAISE WARNING '%, so it is not added up', problem;
        DELETE FROM merge_decisions WHERE (root, col, verb) = ((d.c).root, (d.c).name, 'add');
    END LOOP;
END $$;
