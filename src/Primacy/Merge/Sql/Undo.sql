-- Takes a merge back. The inverse of its journal takes the place of an export, and passes the same checks, with
-- the same privileges. Sequences stay where they are: the application may have drawn from them since.

CREATE TEMP TABLE merge_undone AS
SELECT * FROM merge_journals WHERE is_readable AND NOT is_pruned
 ORDER BY number DESC OFFSET (SELECT kept_merges FROM merge_options) LIMIT 1;

CREATE PROCEDURE load_run() LANGUAGE plpgsql AS $$
DECLARE
    journal regclass := (SELECT u.journal FROM merge_undone AS u);
    run jsonb;
BEGIN
    IF journal IS NOT NULL THEN
        CALL check_history_owner();
        CALL load_journal(journal);
    END IF;
    SELECT facts INTO run FROM merge_journal WHERE entry = 'run';
    IF NOT FOUND THEN
        RAISE 'the database % has no merge that can be taken back', current_database()
              USING ERRCODE = 'no_data_found', HINT = 'Dumps, and scripts of releases before 0.4, lack the old values.';
    END IF;
    INSERT INTO merge_source (database, side, timeline, first_transaction)
    VALUES (current_database(), run ->> 'side', run ->> 'timeline', (run ->> 'oldest')::xid);
    INSERT INTO merge_branch VALUES (run ->> 'fork');
    INSERT INTO merge_transactions SELECT g, transaction, committed FROM merge_journal WHERE entry = 'transaction';
    INSERT INTO merge_decisions
    SELECT d.* FROM merge_journal, jsonb_populate_record(NULL::merge_decisions, facts) AS d
     WHERE entry = 'decision' AND EXISTS (SELECT FROM pg_attribute WHERE (attrelid, attname) = (d.root, d.col));
    PERFORM respect_later_run(j.journal) FROM merge_journals AS j
      WHERE is_readable AND number > (SELECT number FROM merge_undone);
    -- A group that stays needs the groups that it refers to.
    INSERT INTO merge_dependents SELECT g, numbers FROM merge_journal WHERE entry = 'link';
    ALTER TABLE merge_dependents ADD PRIMARY KEY (g);
END $$;

-- A later merge that stays needs the transactions that it has continued, and may have known further references.
CREATE FUNCTION respect_later_run(journal regclass) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM hold(format($query$
        SELECT m.g FROM merge_transactions AS m JOIN %s AS j ON (j.transaction, j.before) = (m.id, m.committed::text)
         WHERE entry = 'base'
        $query$, journal), 'a later merge has continued its changes', 'continued-later');
    EXECUTE format($query$
        INSERT INTO merge_decisions
        SELECT d.* FROM %s, jsonb_populate_record(NULL::merge_decisions, facts) AS d
         WHERE entry = 'decision' AND verb = 'reference'
           AND EXISTS (SELECT FROM pg_attribute WHERE (attrelid, attname) = (d.root, d.col))
        $query$, journal);
END $$;

CREATE OR REPLACE FUNCTION dependent_reason(cause text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT 'is needed by ' || cause
$$;

-- The share of each transaction in a row with sums becomes a step.
CREATE PROCEDURE stage_inverse() LANGUAGE plpgsql AS $$
BEGIN
    WITH tables AS MATERIALIZED (
        SELECT source, target, stage_saved(target, name, saved, identity) AS staged
          FROM (SELECT DISTINCT source, target FROM merge_saved_rows) AS used JOIN merge_saved_tables ON rel = source)
    INSERT INTO merge_changes
    SELECT staged, r, g, transaction, CASE change WHEN 'i' THEN 'd' WHEN 'd' THEN 'i' ELSE 'u' END::"char",
           differences(before, after), NULL, after, before
      FROM merge_saved_rows JOIN tables USING (source, target);
    INSERT INTO merge_changes
    SELECT staged, -row_number() OVER () + (SELECT least(min(r), 0) FROM merge_changes), s.g, id, 'u', columns, NULL,
           pick(old, columns) || add_up(new, added), pick(new, columns), r
      FROM merge_changes JOIN (
           SELECT r, g, id, array_agg(col::text) AS columns,
                  jsonb_object_agg(col, difference) FILTER (WHERE difference IS NOT NULL) AS added
             FROM merge_saved_shares WHERE col IS NOT NULL GROUP BY 1, 2, 3) AS s USING (r);
    UPDATE merge_changes SET change = 'b', new = NULL WHERE is_net_group(g);
    CALL stage_changes();
    CALL convert_all_values();
END $$;

-- Returns whether the lost transactions have set a column to the time of their commit.
CREATE FUNCTION has_stamps(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT CASE WHEN is_timestamp(c.type) THEN EXISTS (
        SELECT FROM merge_saved_rows JOIN merge_transactions ON id = transaction
         WHERE target = (SELECT rel FROM merge_tables WHERE staged = c.staged) AND c.name = ANY (changed)
           AND follows_commit(as_seconds(loser ->> c.name::text, c.type) - date_part('epoch', committed), c.type)) END
$$;

-- Sums are reduced by what the merge has added. Beside them, a time of change stays if the application has set it.
CREATE PROCEDURE invert_rules() LANGUAGE sql AS $$
    UPDATE merge_decisions SET verb = 'kept' WHERE verb = 'greatest';
    INSERT INTO merge_decisions (verb, root, col)
    SELECT 'kept', root, name FROM merge_columns AS c
     WHERE root IN (SELECT root FROM merge_decisions WHERE verb = 'add')
       AND ((staged, name) IN (SELECT t.staged, col FROM merge_saved_shares JOIN merge_saved_rows USING (r)
                                 JOIN merge_tables AS t ON t.rel = target WHERE difference IS NULL)
            OR has_stamps(c));
$$;

-- Any change of a written row may build on the merge, also one of another column: a paid order was shipped. That is not
-- so for the sums of an updated row, nor for a row in which the merge has only added to sums.
CREATE FUNCTION hold_changed_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    compared name[] := ARRAY(SELECT name FROM columns_of(t) WHERE NOT is_generated);
    sums name[] := ARRAY(SELECT name FROM columns_of(t) AS c WHERE rule_of(c) = 'add');
    ruled int[] := ARRAY(SELECT number FROM columns_of(t) AS c WHERE rule_of(c) IS NOT NULL OR is_generated);
    is_changed CONSTANT text :=
        'o.%1$I::text IS DISTINCT FROM k.%1$I::text AND (o."#change" = ''d'' OR %1$L <> ALL ($2))';
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_held
        SELECT o."#group", format('the row (%%s) of %%s %%s', %2$s, $1, CASE WHEN k."#row" IS NULL
                   THEN 'was deleted or replaced after the merge' ELSE 'was changed after the merge: ' || %3$s END),
               'changed-later'
          FROM %1$I AS o LEFT JOIN %1$I AS k ON k."#row" = o."#row" AND k."#change" = 'k'
         WHERE o."#change" IN ('o', 'd') AND o."#net" IS NULL AND NOT o."#is_held"
           AND (k."#row" IS NULL OR (false %4$s) AND (o."#columns" && $3 AND o."#columns" <@ $4) IS NOT TRUE)
            ON CONFLICT DO NOTHING
        $query$, t.staged, describe_row(t.staged, 'o', t.matched), describe_row(t.staged, 'k', compared, is_changed),
        list('OR ' || is_changed, compared, ' ')) USING t.name, sums, numbers_of(t.columns, sums), ruled;
END $$;

-- A column without a foreign key counts as a reference if the merge took it for one, or if it is named after a table.
CREATE PROCEDURE find_referring_columns() LANGUAGE sql AS $$
    WITH candidates AS MATERIALIZED (
        SELECT rel, attname, stem_of(attname) AS stem FROM catalog_tables JOIN pg_attribute ON attrelid = rel
         WHERE NOT is_partition AND attnum > 0 AND atttypid < 16384 AND is_named_as_key(attname)
           AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = rel AND contype = 'f' AND attnum = ANY (conkey))
           AND (rel, attname) NOT IN (SELECT root, col FROM merge_decisions))
    INSERT INTO merge_decisions (verb, root, col, parent, parent_col)
    SELECT DISTINCT 'reference', c.rel, attname, t.root, matched[1]
      FROM merge_tables AS t JOIN catalog_tables AS p ON p.rel = t.root, singular(p.name), candidates AS c
     WHERE cardinality(matched) = 1 AND (c.rel, attname) <> (t.root, matched[1]) AND name_score(stem, singular) > 1;
    -- No check of constraints protects the parents of these foreign keys. Of several columns, the last is compared.
    INSERT INTO merge_decisions (verb, root, col, parent, parent_col)
    SELECT 'reference', root_of(child), child_columns[last], root_of(parent), parent_columns[last]
      FROM catalog_foreign_keys, LATERAL (SELECT cardinality(child_columns) - has_period::int) AS k (last)
     WHERE NOT is_enforced;
    DELETE FROM merge_decisions WHERE verb = 'reference' AND parent NOT IN (
        SELECT root FROM merge_tables
         WHERE root IS NOT NULL AND has_rows(format('SELECT FROM %I WHERE "#change" = ''d''', staged)));
    INSERT INTO merge_searched SELECT DISTINCT root FROM merge_decisions WHERE verb = 'reference';
$$;

-- Returns which of these keys are in such a column, in a row that was written since the merge and stays. A column
-- without an index is read only before the locks. They would not stop a new reference to a removed row anyway.
CREATE FUNCTION find_referred_keys(d merge_decisions, keys text[]) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
    by_index text := (
        SELECT format('t.%I = ANY (%L::%s[])', name, keys, wide)
          FROM indexed_columns(d.root), key_form(type)
         WHERE name = d.col AND wide <> 'text' AND NOT EXISTS (SELECT FROM unnest(keys) AS k WHERE k !~ pattern));
    query text := format($query$
        SELECT ARRAY[t.tableoid::text, t.ctid::text, k.key] FROM %1$s AS t, LATERAL (
               SELECT t.%2$I::text UNION SELECT (regexp_matches(t.%2$I::text, %3$L, 'g'))[1]) AS k (key)
         WHERE %4$s AND k.key IN (SELECT unnest(%5$L::text[]))
        $query$, whole(d.root), d.col, key_pattern(d.prefix), concat_ws(' AND ', by_index,
            format('age(t.xmin) <= age(%L::xid)', (SELECT first_transaction FROM merge_source)),
            CASE WHEN d.kind IS NOT NULL THEN format('t.%I::text = %L', d.kind, d.kind_value) END), keys);
BEGIN
    RETURN QUERY
    SELECT field[3] FROM (SELECT ask_owner(d.root, query) WHERE by_index IS NOT NULL UNION ALL
                          SELECT ask_once(d.root, query) WHERE by_index IS NULL) AS a (answer),
                         CAST(answer AS text[]) AS field
     WHERE NOT EXISTS (SELECT FROM merge_places WHERE (rel, place) = (field[1]::oid, field[2]::tid));
END $$;

-- Holds back the removal of the rows with such a key.
CREATE FUNCTION hold_referred_rows(d merge_decisions) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    trouble text := (SELECT reason FROM merge_unreadable WHERE root = d.root);
    parents merge_columns[] := ARRAY(SELECT c FROM merge_columns AS c WHERE (root, name) = (d.parent, d.parent_col));
    parent merge_columns;
    keys text[];
BEGIN
    IF cardinality(parents) = 0 THEN
        RETURN;
    END IF;
    EXECUTE (SELECT format('SELECT ARRAY(SELECT key FROM (%s) AS k (key) WHERE key IS NOT NULL ORDER BY 1)', string_agg(
                        format('SELECT %I::text FROM %I WHERE "#change" = ''d''', name, staged), ' UNION '))
               FROM unnest(parents)) INTO keys;
    keys := ARRAY(SELECT find_referred_keys(d, keys));
    FOREACH parent IN ARRAY parents LOOP
        PERFORM hold(format('SELECT "#group" FROM %I WHERE "#change" = ''d''', parent.staged), trouble, 'trouble');
        EXECUTE format('INSERT INTO merge_held SELECT "#group", $2 || %2$s, ''referred-to'' FROM %1$I AS b '
                       'WHERE "#change" = ''d'' AND b.%3$I::text IN (SELECT unnest($1)) ON CONFLICT DO NOTHING',
                       parent.staged, describe_row(parent.staged, 'b', ARRAY[parent.name]), parent.name)
          USING keys, format('%s.%I refers to the row of %s with ', d.root, d.col, d.parent);
    END LOOP;
END $$;

CREATE PROCEDURE check_removals() LANGUAGE plpgsql AS $$
DECLARE
    held int8;
BEGIN
    LOOP
        held := count(*) FROM merge_held;
        PERFORM hold_referred_rows(d) FROM merge_decisions AS d WHERE verb = 'reference';
        EXIT WHEN held = (SELECT count(*) FROM merge_held);
        CALL check_keys();
    END LOOP;
END $$;

-- Rows can be deleted from a published table only if it has a replica identity.
CREATE PROCEDURE forget_transactions(history regclass) LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM pg_publication) THEN
        EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', history);
    END IF;
    EXECUTE format('DELETE FROM %s AS e USING merge_journal AS j '
                   'WHERE (e.id, e.committed) = (j.transaction, j.committed) '
                   'AND NOT EXISTS (SELECT FROM merge_held WHERE g = j.g)', history);
END $$;

-- The service reads the last line of the fullest export of a branch, so that is repeated with the new counts. That
-- export may be of another branch with the same fork and timeline, so the line also names the end of the undone one.
CREATE PROCEDURE publish_undo(undone int8, reopened int8) LANGUAGE sql AS $$
    WITH last AS (
        SELECT field[1]::int8 AS carried, field[2]::int8 AS held, field[3]::int8 AS exported, field[4] AS lsn
          FROM regexp_matches(obj_description(to_regnamespace('primacy_merge'), 'pg_namespace'), describe_branch()
                              || ' time=\d+ carried=(\d+) held=(\d+) exported=(\d+)(?: end=(\S+))?', 'g')
               WITH ORDINALITY AS line (field, number)
         ORDER BY exported DESC, number DESC LIMIT 1)
    SELECT publish_result(greatest(carried - undone, 0), held + undone + reopened, exported, lsn, concat(
               ' undone=', undone, ' of=' || (SELECT facts ->> 'end' FROM merge_journal WHERE entry = 'run')))
      FROM last
$$;

-- Opens the transactions that the merge has left out by a proposal or a report, and returns their number.
CREATE FUNCTION reopen_pairs() RETURNS int8 LANGUAGE plpgsql AS $$
DECLARE
    paired int8[] := ARRAY(
        SELECT number FROM merge_comment_lines
         WHERE substring(line FROM 'skipped=.*') IN (SELECT name FROM merge_journal WHERE entry = 'paired'));
BEGIN
    EXECUTE format('COMMENT ON SCHEMA primacy_merge IS %L', (
        SELECT string_agg(line, E'\n' ORDER BY number) FROM merge_comment_lines WHERE number <> ALL (paired)));
    RETURN cardinality(paired);
END $$;

-- The journal keeps what was held back, for another undo. The undo gets a journal of its own, by which an export
-- recognises it if a failover loses it.
CREATE PROCEDURE record_steps() LANGUAGE plpgsql AS $$
DECLARE
    undone merge_undone := (SELECT u FROM merge_undone AS u);
    summary merge_summary := (SELECT s FROM merge_summary AS s);
    comment text := obj_description(undone.journal, 'pg_class');
BEGIN
    IF summary.carried = 0 THEN
        RETURN;
    END IF;
    CALL check_history_owner();
    CALL forget_transactions('primacy_merge.transactions');
    IF NOT has_key_view() THEN
        CALL forget_transactions('primacy_merge.keys');
    END IF;
    CALL drop_journal(undone.journal);
    IF summary.held > 0 THEN
        -- A choice from a report is open again if all that it has applied is taken back.
        DELETE FROM merge_journal WHERE entry = 'proposal' AND name IN (
            SELECT p.name FROM merge_journal AS p,
                   unnest(string_to_array(substring(p.name FROM '^review \w+ ([0-9 ]+) at '), ' ')) AS u (id)
              JOIN merge_journal AS t ON t.entry = 'transaction' AND t.transaction::text = u.id
             WHERE p.entry = 'proposal' GROUP BY p.name HAVING NOT bool_or(t.g IN (SELECT g FROM merge_held)));
        CALL create_journal(undone.relname, $query$
            SELECT * FROM merge_journal WHERE g IS NULL OR g IN (SELECT g FROM merge_held)
                OR entry = 'row' AND r IN (SELECT r FROM merge_saved_shares JOIN merge_held USING (g))
            $query$, comment);
    END IF;
    CALL create_journal('undo_' || replace(gen_random_uuid()::text, '-', ''), $query$
        SELECT * FROM merge_journal AS j
         WHERE entry IN ('run', 'transaction', 'dispute') AND NOT EXISTS (SELECT FROM merge_held WHERE g = j.g)
        $query$, 'The transactions that an undo has taken back.');
    CALL protect_history();
    -- A transaction that stays may have followed a pair to its twin.
    CALL publish_undo(summary.carried, CASE WHEN summary.held = 0 THEN reopen_pairs() ELSE 0 END);
END $$;

CREATE PROCEDURE prepare_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL read_available_catalog();
    DELETE FROM merge_serials;
    CALL open_gates();
    CALL hold_transactions();
    CALL hold_troubles();
    PERFORM check_columns(t) FROM merge_tables AS t;
    CALL open_nets();
END $$;

CREATE PROCEDURE hold_changed_values() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT g, format('%s.%I was changed after the merge', root, col), 'changed-later'
      FROM merge_conflicts JOIN merge_tables USING (staged)
     WHERE rule IS NULL OR (r, col) IN (SELECT r, col FROM merge_journal WHERE entry = 'value') ON CONFLICT DO NOTHING
$$;

CREATE PROCEDURE decide_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL hold_troubles();
    CALL locate_rows();
    PERFORM hold_changed_rows(t) FROM merge_modified;
    CALL compare_rows();
    CALL hold_changed_values();
    CALL check_constraints();
    CALL check_removals();
    PERFORM count_changes(t) FROM merge_tables AS t;
END $$;

CREATE PROCEDURE validate_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL follow_clients();
    PERFORM hold_changed_rows(t) FROM merge_modified WHERE (t).staged IN (SELECT staged FROM merge_late_cells);
    CALL hold_changed_values();
    CALL check_keys();
    CALL check_removals();
END $$;

CALL load_run();
CALL stage_inverse();
CALL invert_rules();
CALL find_referring_columns();
CALL find_prepared_locks();
CALL run_steps('prepare_steps');
CALL run_steps('decide_without_locks');
CALL run_steps('lock_all');
CALL run_steps('write_under_locks');
