-- The rule of the merge: a lost transaction waits if this server has touched what it touches. A transaction touches the
-- rows that it changes or deletes, and those that they refer to (Relations.sql).
--
-- A value is "ordinary" unless it is a time that follows its commits, or an answer has settled it.
--
--   kind    the lost change              waits if this server has
--   row     updates a row                changed an ordinary value of that row
--   row     sets an ordinary value       written that row, even with the old values: a right was granted and revoked.
--                                        A change of a settled value explains the write
--   parent  is ordinary, in a child      changed an ordinary value of the parent, or deleted it. If the values of the
--                                        fork are not known, any write counts
--   child   is ordinary, in a parent     written a row that refers to it
--
-- Conflicts.sql has the values that both sides have changed, and the rows that the loser has removed.
-- EqualInserts.sql has the rows that both have inserted.

-- The changes that are still missing, without those of rows that the loss has inserted and deleted again. "columns" are
-- the ordinary ones that an update sets.
CREATE TEMP TABLE merge_writes (
    staged text, root regclass, r int, net int, g int, transaction int8, change "char", columns name[],
    is_ordinary bool GENERATED ALWAYS AS (change <> 'u' OR columns <> '{}') STORED);
-- The keys that these changes refer to. "net" and "fork" are known if the loser has changed that parent, too.
CREATE TEMP TABLE merge_parent_keys (relation int, key jsonb, rows int[], staged text, net int, fork jsonb);
-- This server's rows until they are judged, with the lost changes that touch them.
-- "present" is null for a deleted one.
CREATE TEMP TABLE merge_versions (
    kind text, root regclass, rows int[], staged text, net int, fork jsonb, present jsonb, is_written bool,
    relation int);
-- "root" and "col" name what has changed: on this server, or on the loser if this server shows no value. The column is
-- null if it is not known.
CREATE TEMP TABLE merge_touches (
    kind text, r int, g int, transaction int8, root regclass, col name, is_lost_column bool, net int, other regclass,
    fork jsonb, present jsonb, relation int);

-- The rows that the loss has inserted and deleted again. Their insert waits with their deletion (Overwrites.sql).
CREATE TEMP VIEW merge_transient_rows AS
SELECT net FROM merge_steps JOIN merge_nets USING (staged, net) JOIN merge_tables USING (staged)
 WHERE first IS NOT NULL AND change = 'd' AND g NOT IN (SELECT unwanted_groups())
   AND root NOT IN (SELECT root FROM merge_decisions WHERE verb = 'interim' AND col IS NULL);

CREATE FUNCTION list_writes(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_writes
        SELECT $1, $2, "#row", coalesce("#net", "#row"), "#group", "#transaction", "#change",
               CASE "#change" WHEN 'u' THEN array_remove(ARRAY[%s]::name[], NULL) END
          FROM %I AS b WHERE "#change" IN ('i', 'u', 'd', 'm') AND "#group" >= 0
        $query$, (SELECT string_agg(format('CASE WHEN %s = ANY ("#columns") AND %s THEN %L END', number,
                                           CASE WHEN renewal IS NULL THEN 'true' ELSE lacks_renewal(c) END, name), ', ')
                    FROM columns_of(t) AS c
                   WHERE t.modifications <> '{}' AND role <> 'derived' AND NOT is_touched AND NOT is_settled), t.staged)
      USING t.staged, t.root;
END $$;

CREATE PROCEDURE list_all_writes() LANGUAGE sql AS $$
    SELECT list_writes(t) FROM merge_writable;
    DELETE FROM merge_writes
     WHERE g IN (SELECT g FROM merge_held WHERE state <> 'held') OR transaction IN (TABLE merge_skipped)
        OR net IN (TABLE merge_transient_rows);
    CREATE INDEX ON merge_writes (staged);
    ANALYZE merge_writes (staged, r, net, g);
$$;

-- "nets" limits the rows; null stands for all.
CREATE FUNCTION list_changed_rows(t merge_tables, nets int[] = NULL) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_versions
        SELECT 'row', $2, w.rows, $1, w.net, %s, %s, w.net IN (SELECT r FROM merge_disputed WHERE is_written)
          FROM %s JOIN (SELECT net, array_agg(r) AS rows FROM merge_writes
                         WHERE staged = $1 AND change = 'u' AND (net = ANY ($3)) IS NOT FALSE GROUP BY net) AS w
            ON w.net = o."#row" AND o."#change" IN ('o', 'd', 'm')
        $query$, as_object(t, 'o'), as_object(t, 'k'), disputed_pairs(t)) USING t.staged, t.root, nets;
END $$;

-- Returns an expression for some columns of a staged row (as "b"), as a key for look_up.
CREATE FUNCTION as_key(columns name[]) RETURNS text LANGUAGE sql AS $$
    SELECT format('jsonb_build_array(%s)', list('b.%I::text', columns))
$$;

-- A changed row refers to the parents that it sets, and to those that it has on this server. A parent that the loss
-- has inserted is another row than this server's with that key, unless an earlier run has applied it. The values
-- that such a run has set say nothing about this server's work, but the others of that row still do.
-- Only the values that a step sets have followed the new keys. Its other values still have the keys of the loss.
-- The new key that an earlier run has given may equal the key that the loss has given to another row. If the loss has
-- replaced a row by another with its key, this server still has the first, so that one is looked up.
-- A twin is newer than the fork, so it has no values to compare, and only its deletion counts.
CREATE FUNCTION list_parent_keys(x merge_relations) RETURNS void SET enable_nestloop = off LANGUAGE plpgsql AS $$
DECLARE
    children text := (
        SELECT string_agg(format($query$
                   SELECT %1$s AS key, w.r, b."#net" IS NOT NULL AND b."#change" <> 'i'
                                            AND (b."#columns" && %5$L) IS NOT TRUE AS has_lost_key
                     FROM merge_writes AS w,
                          LATERAL (VALUES (w.r, true), (w.net, false)) AS v (number, is_own), %2$I AS b
                    WHERE w.staged = %2$L AND w.is_ordinary AND b."#row" = v.number
                      AND b."#change" = CASE WHEN v.is_own THEN w.change ELSE 'k' END AND num_nulls(%3$s) = 0 %4$s
                   $query$, CASE WHEN x.key_pattern IS NULL THEN as_key(x.child_columns)
                                 ELSE format('to_jsonb(regexp_matches(b.%I::text, %L, ''g''))',
                                             x.child_columns[1], x.key_pattern) END,
                   staged, list('b.%I', x.child_columns),
                   CASE WHEN x.kind IS NOT NULL THEN format('AND concat(b.%I) ~ %L', x.kind, x.kind_pattern) END,
                   numbers_of(columns, x.child_columns || x.kind)), ' UNION ALL ')
          FROM merge_tables WHERE x.child = ANY (ancestors));
    parents text := (
        SELECT string_agg(format($query$
                   SELECT %1$s, %2$L, "#row", "#change", "#group", CASE WHEN "#change" <> 'i' THEN %4$s END,
                          ARRAY(SELECT (%5$L::text[])[i] FROM unnest("#columns") AS i), false
                     FROM %2$I AS b WHERE "#change" = 'i' OR "#change" IN ('o', 'd', 'm') AND "#net" IS NULL
                   UNION ALL SELECT %1$s, %2$L, "#row", "#change", "#group", NULL, NULL, true FROM %3$I AS b
                              WHERE "#change" = 'i'
                   $query$, as_key(x.parent_columns), staged, original_of(t), as_object(t, 'b'), t.columns),
                   ' UNION ALL ')
          FROM merge_tables AS t WHERE x.parent = ANY (ancestors));
BEGIN
    IF children IS NULL THEN
        RETURN;
    END IF;
    EXECUTE format($query$
        WITH parents AS MATERIALIZED (
            SELECT *, g IN (SELECT g FROM merge_held WHERE state = 'earlier') AS is_earlier,
                   change = 'i' AND NOT is_original AND net IN (SELECT r FROM merge_twins) AS is_twin
              FROM (%2$s) AS p (key, staged, net, change, g, fork, changed, is_original)),
        renumbered AS MATERIALIZED (
            SELECT DISTINCT lost.key AS lost_key, p.key FROM parents AS p JOIN parents AS lost USING (net, change)
             WHERE p.is_earlier AND NOT p.is_original AND lost.is_original AND lost.key <> p.key),
        children AS (
            SELECT coalesce(n.key, c.key) AS key, array_agg(DISTINCT r) AS rows,
                   n.key IS NOT NULL OR NOT has_lost_key AND c.key IN (SELECT key FROM renumbered) AS has_new_key
              FROM (%1$s) AS c LEFT JOIN renumbered AS n ON has_lost_key AND lost_key = c.key GROUP BY 1, 3)
        INSERT INTO merge_parent_keys
        SELECT DISTINCT ON (c.key, has_new_key) $1, c.key, rows, p.staged, p.net,
               CASE WHEN is_earlier THEN fork - changed WHEN is_twin THEN '{}' ELSE fork END
          FROM children AS c LEFT JOIN parents AS p
            ON p.key = c.key AND (NOT is_earlier OR change = 'o')
           AND has_new_key = (change <> 'i' AND p.key IN (SELECT key FROM renumbered))
         WHERE $2 OR c.key ->> 0 !~ '^(0$|-)' ORDER BY c.key, has_new_key, NOT is_twin, p.fork IS NULL
        $query$, children, coalesce(parents, 'SELECT NULL::jsonb, NULL, 0, NULL, 0, NULL::jsonb, NULL::text[], false'))
      USING x.id, x.operators IS NOT NULL;
END $$;

-- Holds back the changes whose neighbours cannot be read.
CREATE FUNCTION hold_unchecked(rel regclass, rows int[]) RETURNS void LANGUAGE sql AS $$
    INSERT INTO merge_held SELECT g, reason, 'trouble', u.root FROM merge_unreadable AS u, merge_writes
     WHERE u.root = root_of(rel) AND r = ANY (rows) ON CONFLICT DO NOTHING
$$;

CREATE FUNCTION list_changed_parents(x merge_relations, keys merge_parent_keys[]) RETURNS void LANGUAGE sql AS $$
    SELECT hold_unchecked(x.parent, rows) FROM unnest(keys) WHERE EXISTS (TABLE merge_unreadable);
    INSERT INTO merge_versions
    SELECT 'parent', root_of(x.parent), rows, staged, net, CASE WHEN content IS NOT NULL THEN fork END, content,
           is_written AND (net IN (TABLE merge_rebased)) IS NOT TRUE
                      AND (content IS NOT NULL AND net IN (SELECT r FROM merge_twins)) IS NOT TRUE, x.id
      FROM look_up(x, true, (SELECT jsonb_agg(key) FROM unnest(keys)))
      JOIN unnest(keys) WITH ORDINALITY AS k ON ordinality = n;
$$;

CREATE PROCEDURE list_all_changed_parents() LANGUAGE sql AS $$
    SELECT list_changed_parents(x, keys) FROM merge_relations AS x JOIN (
           SELECT relation AS id, array_agg(k) AS keys FROM merge_parent_keys AS k GROUP BY 1) AS used USING (id)
$$;

-- The constraints find the children of a deleted row, if their foreign key is enforced. Keys within a longer value are
-- not searched for, because no index finds them.
CREATE FUNCTION list_newer_children(x merge_relations, t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    keys merge_parent_keys[];
BEGIN
    EXECUTE format($query$
        SELECT array_agg((NULL, key, rows, NULL, NULL, NULL)::merge_parent_keys) FROM (
            SELECT %s AS key, array_agg(w.r) AS rows
              FROM merge_writes AS w JOIN %I AS b ON b."#row" = w.net AND b."#change" = 'k'
             WHERE w.staged = $1 AND w.is_ordinary AND (w.change = 'u' OR $2) GROUP BY 1) AS changed
        $query$, as_key(x.parent_columns), t.staged) INTO keys USING t.staged, x.is_enforced IS NOT TRUE;
    IF keys IS NOT NULL THEN
        PERFORM hold_unchecked(x.child, rows) FROM unnest(keys) WHERE EXISTS (TABLE merge_unreadable);
        INSERT INTO merge_versions (kind, root, rows, present, is_written)
        SELECT 'child', root_of(x.child), rows, content, true
          FROM look_up(x, false, (SELECT jsonb_agg(key) FROM unnest(keys)))
          JOIN unnest(keys) WITH ORDINALITY AS k ON ordinality = n;
    END IF;
END $$;

-- The conflicts that an answer has settled. Equal values, and the times of an event, need one about repeated work.
CREATE TEMP VIEW merge_settled_values AS
WITH signs AS MATERIALIZED (SELECT r, unnest(columns) AS col FROM merge_repeats),
open AS MATERIALIZED (SELECT r, unnest(columns) AS col FROM merge_judged_repeats WHERE verb IS NULL),
answered AS MATERIALIZED (SELECT (c).staged, (c).name FROM merge_contested WHERE answer_of(c) IS NOT NULL)
SELECT coalesce(net, r) AS net, col FROM merge_conflicts GROUP BY 1, 2
HAVING bool_and(rule IS NOT NULL AND (r, col) NOT IN (TABLE open)
                AND (verdict IS NOT NULL OR (staged, col) IN (TABLE answered) OR (r, col) IN (TABLE signs)
                     OR NOT is_time AND fork IS DISTINCT FROM loser));

-- An export has null in place of a value that an update has left alone, if that is long or of a type that the decoder
-- lacks.
CREATE FUNCTION is_always_exported(value text, type regtype) RETURNS bool STABLE LANGUAGE sql AS $$
    SELECT length(value) <= 200
       AND (typcategory IN ('B', 'D', 'E', 'N', 'S', 'T') OR typname IN ('uuid', 'json', 'jsonb'))
      FROM pg_type WHERE oid = type
$$;

-- In a row that repeated work has written, each server has its own keys, times and secrets.
CREATE TEMP VIEW merge_changed_values AS
SELECT v.ctid AS version, c.name AS col,
       CASE WHEN c.is_settled THEN 'settled'
            WHEN v.net IN (TABLE merge_rebased) AND (role IN ('key', 'clock') OR hint = 'secret' OR is_touched)
            THEN 'settled'
            WHEN (is_touched OR renewal IS NOT NULL) AND has_moved_on(
                     c, fork ->> key, value, (SELECT date_part('epoch', min(committed)) FROM merge_transactions))
            THEN 'time'
            WHEN (v.net, c.name) IN (TABLE merge_settled_values) THEN 'settled' ELSE 'ordinary' END AS weight
  FROM merge_versions AS v, jsonb_each_text(present), merge_columns AS c
 WHERE (c.staged, c.name) = (v.staged, key::name) AND fork ? key
   AND fork ->> key IS DISTINCT FROM value
   AND (fork ->> key IS NOT NULL OR is_written OR is_always_exported(value, c.type));

-- The second run of a migration is compared with the first by its own rules (Reruns.sql). A person who has decided a
-- conflict in a report has seen the whole row.
CREATE PROCEDURE judge_versions() LANGUAGE sql AS $$
    WITH changes AS MATERIALIZED (
        SELECT *, bool_and(weight = 'time') OVER (PARTITION BY version) AS has_only_times FROM merge_changed_values),
    causes AS (
        SELECT v.*, col, weight FROM merge_versions AS v LEFT JOIN changes ON version = v.ctid
         WHERE weight = 'ordinary' OR has_only_times AND kind = 'row' OR version IS NULL AND is_written)
    INSERT INTO merge_touches
    SELECT kind, w.r, w.g, w.transaction, CASE WHEN is_lost THEN w.root ELSE v.root END,
           CASE WHEN is_lost THEN lost.col ELSE v.col END, is_lost, v.net, v.root, fork, present, relation
      FROM causes AS v CROSS JOIN unnest(rows) AS u (r) JOIN merge_writes AS w USING (r)
     CROSS JOIN LATERAL (SELECT kind = 'child' OR kind = 'row' AND v.col IS NULL) AS l (is_lost)
      LEFT JOIN unnest(CASE WHEN is_lost THEN w.columns END) AS lost (col) ON true
     WHERE (weight = 'ordinary' OR w.is_ordinary) AND w.transaction NOT IN (TABLE merge_untied_reruns)
       AND ((w.transaction, v.net) IN (
                SELECT transaction, a.r FROM merge_conflicts AS x
                  JOIN merge_row_answers AS a ON (a.r, a.col) = (coalesce(x.net, x.r), x.col))) IS NOT TRUE;
    DELETE FROM merge_versions;
$$;

-- Identifies what the reader of a report has seen of a touch. A time may move on, but not appear, as deleted_at does.
CREATE FUNCTION hash_of(x merge_touches) RETURNS text LANGUAGE sql AS $$
    SELECT left(md5(concat((SELECT system FROM merge_source), x.kind, x.root, x.col, x.other, jsonb_object_agg(
                               key, CASE WHEN value ~ '^\d{4}-\d\d-\d\d \d\d:\d\d' THEN 'time' ELSE value END))), 12)
      FROM jsonb_each_text(x.present) WHERE x.col IS NULL OR x.is_lost_column OR key = x.col
$$;

-- Checks whether the export may lack the former value of the column that seems to have changed.
CREATE FUNCTION may_lack_fork(x merge_touches) RETURNS bool STABLE LANGUAGE sql AS $$
    SELECT x.fork ->> x.col IS NULL AND NOT is_always_exported(x.present ->> x.col, atttypid)
      FROM pg_attribute WHERE (attrelid, attname) = (x.root, x.col) AND NOT x.is_lost_column
$$;

CREATE FUNCTION describe_touch(x merge_touches) RETURNS text STABLE LANGUAGE sql AS $$
    SELECT format(CASE WHEN x.kind = 'child' THEN 'changes a row of %1$s that newer work in %3$s refers to'
                       WHEN x.kind = 'row' AND x.is_lost_column
                       THEN 'changes a row in which the primary may have set %s.%I back'
                       WHEN x.kind = 'row' THEN 'changes a row in which the primary %4$s changed %1$s.%2$I'
                       WHEN x.present IS NULL THEN 'refers to a row of %s that the primary lacks'
                       WHEN x.col IS NULL THEN 'refers to a row of %s that the primary has written'
                       ELSE 'refers to a row in which the primary %4$s changed %1$s.%2$I' END,
                  x.root, x.col, x.other, CASE WHEN may_lack_fork(x) THEN 'may have' ELSE 'has' END)
$$;

CREATE PROCEDURE hold_touches() LANGUAGE sql AS $$
    CALL judge_versions();
    DELETE FROM merge_touches AS x USING merge_reviews, unnest(ids) AS u (id)
     WHERE choice = 'ignore' AND problem IS NULL AND id = transaction AND facts -> 'touches' ? hash_of(x);
    INSERT INTO merge_held
    SELECT g, describe_touch(x), 'touched', root FROM merge_touches AS x ORDER BY kind DESC, root, col
        ON CONFLICT DO NOTHING;
$$;

CREATE PROCEDURE hold_touched_work() LANGUAGE sql AS $$
    SELECT list_changed_rows(t) FROM merge_modified
     WHERE (t).staged IN (SELECT staged FROM merge_writes WHERE net IN (SELECT r FROM merge_disputed));
    SELECT list_parent_keys(x) FROM merge_relations AS x;
    DELETE FROM merge_parent_keys WHERE fork IS NULL AND staged IS NOT NULL;
    CALL list_all_changed_parents();
    SELECT list_newer_children(x, t) FROM merge_modified, unnest((t).ancestors) AS a (parent)
      JOIN merge_relations AS x USING (parent) WHERE key_pattern IS NULL;
    CALL hold_touches();
$$;

-- Under the locks, only rows and parents are read again, which their keys find at once.
CREATE PROCEDURE hold_late_touches() LANGUAGE sql AS $$
    DELETE FROM merge_writes WHERE g IN (SELECT g FROM merge_held);
    -- This is one join, because a subquery for each key would read all writes each time.
    DELETE FROM merge_parent_keys WHERE ctid = ANY (ARRAY(
        SELECT k.ctid FROM merge_parent_keys AS k CROSS JOIN unnest(rows) AS u (r)
          LEFT JOIN merge_writes AS w USING (r) GROUP BY 1 HAVING count(w.r) = 0));
    SELECT list_changed_rows(t, ARRAY(SELECT r FROM merge_former_places)) FROM merge_modified
     WHERE (t).rel::oid IN (SELECT rel FROM merge_former_places);
    CALL list_all_changed_parents();
    CALL hold_touches();
$$;
