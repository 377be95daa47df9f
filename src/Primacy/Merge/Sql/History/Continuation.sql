-- Continues a group of which earlier runs have carried the first transactions, as after a recording that was cut off.
-- This is for the rows of which the export has only the net change. Bases.sql continues those with steps.
--
-- The export leads from the fork to the loser's last values, and a journal from the fork to those that were carried.
-- Subtracting each journal in turn leaves the changes that are still missing:
--
--   journal   export    still missing
--   insert    insert    an update of the carried row, if they differ
--   insert    nothing   its deletion
--   update    update    an update from the carried values
--   update    nothing   an update back to the values of the fork
--   update    delete    the deletion of the carried values
--   delete    delete    nothing

CREATE TEMP TABLE merge_continued (g int PRIMARY KEY);
-- Their transactions that earlier runs have carried.
CREATE TEMP TABLE merge_bases (id int8, committed timestamptz);
-- The staged changes of these groups in one table.
CREATE TEMP TABLE merge_exported (LIKE merge_changes);
-- Each row of a journal, with the same row of the export if that has it.
CREATE TEMP TABLE merge_pairs (g int, target text, saved merge_saved_rows, exported merge_exported);
-- Numbers the rows that are not in the export.
CREATE TEMP SEQUENCE merge_extra_rows AS int INCREMENT -1;

-- A value from WAL may be written differently than its type writes it, as "-50 hours" for "-50:00:00".
CREATE PROCEDURE normalize_values(t merge_tables, source oid) LANGUAGE plpgsql AS $$
DECLARE
    c merge_columns;
    place record;
BEGIN
    FOR c IN SELECT * FROM columns_of(t)
              WHERE NOT is_opaque AND type <> ALL ('{int2,int4,int8,text,varchar,bpchar}'::regtype[]) LOOP
        FOR place IN SELECT * FROM (VALUES ('merge_exported', 'old', 'true'), ('merge_exported', 'new', 'true'),
                                           ('merge_saved_rows', 'loser', 'source = $2')) AS p (rows, field, condition)
        LOOP
            EXECUTE format('UPDATE %1$I SET %2$I = %2$I || jsonb_build_object($1, concat((%2$I ->> $1)::%3$s)) '
                           'WHERE CASE WHEN %4$s THEN %2$I ->> $1 <> concat((%2$I ->> $1)::%3$s) END',
                           place.rows, place.field, format_type(c.type, -1), place.condition)
              USING c.name::text, source;
        END LOOP;
    END LOOP;
EXCEPTION WHEN data_exception THEN
    INSERT INTO merge_held
    SELECT DISTINCT g, format('continues an earlier run, and a value of %s is not valid for its type', t.name),
           'invalid-value', t.root
      FROM merge_exported ON CONFLICT DO NOTHING;
END $$;

-- Two changes of one row mean that its versions in a journal and in the export were not recognised as the same.
CREATE PROCEDURE hold_unpaired_rows() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT unnest(array_agg(g)), 'changes a row that an earlier run has carried', 'not-continued'
      FROM merge_places AS p
     WHERE EXISTS (SELECT FROM merge_continued)
       AND NOT EXISTS (SELECT FROM merge_held WHERE g = p.g AND state = 'earlier')
     GROUP BY rel, place HAVING count(*) > 1 ON CONFLICT DO NOTHING
$$;

-- Rows are paired by their key. Without one, equal rows are paired in the order of their transactions.
CREATE PROCEDURE pair_with_export(saved merge_saved_tables) LANGUAGE plpgsql AS $$
DECLARE
    source_table text := stage_saved(saved.rel, saved.name, saved.columns, saved.matched);
    t merge_tables := (SELECT m FROM merge_tables AS m WHERE staged = source_table);
BEGIN
    TRUNCATE merge_exported;
    EXECUTE format($query$
        INSERT INTO merge_exported
        SELECT $1, b."#row", b."#group", b."#transaction", b."#change", names_at($2, b."#columns"),
               names_at($2, o."#unknown"), CASE WHEN b."#change" <> 'i' THEN pick(to_jsonb(o.*), $2) END,
               CASE WHEN b."#change" IN ('i', 'u') THEN pick(to_jsonb(b.*), $2) END
          FROM %1$I AS b LEFT JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" IN ('o', 'd', 'm')
         WHERE b."#change" <> 'o' AND b."#net" IS NULL AND b."#group" IN (TABLE merge_continued)
        $query$, t.staged) USING t.staged, t.columns;
    CALL normalize_values(t, saved.rel);
    WITH carried AS (
        SELECT s, m.g, s.change = 'i' AS is_new, key,
               row_number() OVER (PARTITION BY m.g, s.change = 'i', key ORDER BY transaction) AS n
          FROM merge_saved_rows AS s JOIN merge_transactions AS m ON id = transaction,
               pick(coalesce(fork, loser), t.matched) AS key
         WHERE source = saved.rel AND m.g IN (TABLE merge_continued)),
    exported AS (
        SELECT e, g, change = 'i' AS is_new, key,
               row_number() OVER (PARTITION BY g, change = 'i', key
                                  ORDER BY change = 'u' AND changed = '{}', transaction) AS n
          FROM merge_exported AS e, pick(coalesce(old, new), t.matched) AS key)
    INSERT INTO merge_pairs
    SELECT g, CASE (s).target WHEN saved.rel THEN t.staged
                              ELSE stage_saved((s).target, t.name, t.columns, t.matched) END, s, e
      FROM carried LEFT JOIN exported USING (g, is_new, key, n);
    INSERT INTO merge_held
    SELECT g, format('continues an earlier run, whose export had other columns of %s', t.name), 'not-continued', t.root
      FROM merge_pairs AS p WHERE (p.saved).source = saved.rel AND t.columns <> saved.columns ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION subtract_insert(s merge_saved_rows, e merge_exported) RETURNS merge_changes LANGUAGE plpgsql AS $$
DECLARE
    missing merge_changes;
BEGIN
    missing.r := nextval('merge_extra_rows');
    missing.change := CASE WHEN e.r IS NULL THEN 'd' ELSE 'u' END;
    missing.changed := differences(s.loser, e.new);
    missing.old := s.after;
    missing.new := e.new;
    RETURN missing;
END $$;

-- The old values are the loser's with the new keys. So where a rule has chosen a value, it applies again.
CREATE FUNCTION subtract_update(s merge_saved_rows, e merge_exported) RETURNS merge_changes LANGUAGE plpgsql AS $$
DECLARE
    fork jsonb := coalesce(e.old, s.fork) || pick(s.fork, s.changed);
    missing merge_changes;
BEGIN
    missing.r := coalesce(e.r, nextval('merge_extra_rows'));
    missing.change := coalesce(e.change, 'u');
    missing.unknown := ARRAY(SELECT unnest(e.unknown) EXCEPT SELECT unnest(s.changed));
    missing.old := fork || pick(s.after, s.changed) || pick(s.loser, s.ruled);
    IF missing.change = 'u' THEN
        missing.new := fork || jsonb_strip_nulls(coalesce(e.new, '{}')) || pick(e.new, e.changed);
        missing.changed := differences(pick(s.loser, s.changed), missing.new)
                           || ARRAY(SELECT unnest(e.changed) EXCEPT SELECT unnest(s.changed));
    END IF;
    RETURN missing;
END $$;

-- A deleted row cannot return. And a value that the loser has set back must be known: where a rule has applied, null
-- may stand for an unknown value.
CREATE PROCEDURE hold_unclear_pairs() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT g, 'changes a row that an earlier run has carried', 'not-continued' FROM merge_pairs
     WHERE (saved).change = 'd' AND coalesce((exported).change, 'u') = 'u'
    UNION ALL
    SELECT g, 'sets back a value that an earlier run has carried', 'not-continued'
      FROM merge_pairs, unnest((saved).changed) AS reset
     WHERE coalesce((exported).change, 'u') = 'u' AND (reset = ANY ((exported).changed)) IS NOT TRUE
       AND reset = ANY ((saved).ruled) AND (saved).fork ->> reset IS NULL
        ON CONFLICT DO NOTHING
$$;

-- An insert that was carried stays in the export, in the group of earlier runs: other rows get its new key from there.
CREATE PROCEDURE subtract_journal(journal regclass) LANGUAGE plpgsql AS $$
DECLARE
    one merge_saved_tables;
    t merge_tables;
BEGIN
    CALL load_journal(journal);
    PERFORM follow_journal(m, s) FROM merge_tables AS m JOIN merge_saved_tables AS s ON s.rel = m.rel
      WHERE m.staged IN (SELECT staged FROM merge_resumed);
    IF NOT EXISTS (TABLE merge_continued) THEN
        RETURN;
    END IF;
    TRUNCATE merge_pairs;
    FOR one IN SELECT * FROM merge_saved_tables WHERE rel IN (SELECT source FROM merge_saved_rows) LOOP
        CALL pair_with_export(one);
    END LOOP;
    CALL hold_unclear_pairs();
    INSERT INTO merge_changes
    SELECT target, m.r, p.g, coalesce((exported).transaction, (saved).transaction), change, changed, unknown, old, new
      FROM merge_pairs AS p, LATERAL (
           SELECT * FROM subtract_insert(saved, exported) WHERE (saved).change = 'i' UNION ALL
           SELECT * FROM subtract_update(saved, exported) WHERE (saved).change = 'u') AS m;
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format($query$
            WITH paired AS (SELECT (exported).r FROM merge_pairs WHERE (exported).staged = $1),
            replaced AS (DELETE FROM %1$I WHERE "#row" IN (TABLE paired) AND "#change" <> 'i')
            UPDATE %1$I SET "#group" = carried_group() WHERE "#row" IN (TABLE paired) AND "#change" = 'i'
            $query$, t.staged) USING t.staged;
    END LOOP;
    CALL stage_changes();
END $$;

-- A group cannot be continued after a script of 0.3, which left no journal, or after an export that reached further.
CREATE PROCEDURE continue_groups() LANGUAGE plpgsql AS $$
DECLARE
    earlier regclass;
    t merge_tables;
BEGIN
    WITH groups AS (
        SELECT g, count(c.id) = count(*) AS is_complete, count(c.id) = count(journal) AS has_journals
          FROM merge_transactions LEFT JOIN merge_carried AS c USING (id) GROUP BY g HAVING count(c.id) > 0),
    continued AS (INSERT INTO merge_continued SELECT g FROM groups WHERE has_journals AND NOT is_complete)
    INSERT INTO merge_held
    SELECT g, CASE WHEN NOT is_complete THEN 'changes a row that an earlier run has carried' END,
           CASE WHEN is_complete THEN 'carried' ELSE 'not-continued' END FROM groups
     WHERE is_complete OR NOT has_journals ON CONFLICT (g) DO UPDATE SET reason = excluded.reason, code = excluded.code;
    PERFORM find_resumed_rows(m) FROM merge_tables AS m WHERE EXISTS (TABLE merge_carried);
    INSERT INTO merge_bases
    SELECT id, committed FROM merge_carried JOIN merge_transactions USING (id)
     WHERE g IN (TABLE merge_continued) OR id IN (SELECT transaction FROM merge_resumed);
    FOR earlier IN
        SELECT journal FROM merge_journals WHERE journal IN (
            SELECT journal FROM merge_carried JOIN merge_bases USING (id))
         ORDER BY number
    LOOP
        CALL subtract_journal(earlier);
    END LOOP;
    -- Updates without a change were kept for the next journal, which may need the loser's own values from them.
    FOR t IN SELECT * FROM merge_tables WHERE EXISTS (TABLE merge_continued) LOOP
        EXECUTE format($query$
            DELETE FROM %1$I WHERE "#columns" = '{}' AND "#net" IS NULL;
            UPDATE %1$I SET "#group" = carried_group() WHERE "#row" IN (SELECT r FROM merge_resumed)
            $query$, t.staged);
    END LOOP;
    UPDATE merge_transactions SET g = carried_group() WHERE id IN (SELECT id FROM merge_carried);
    IF FOUND THEN
        INSERT INTO merge_held VALUES (carried_group(), NULL, 'carried');
    END IF;
END $$;
