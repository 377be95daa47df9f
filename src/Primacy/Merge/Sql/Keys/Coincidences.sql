-- Rules out the numbers that only happen to equal a new key, by the one proof that there is: the number was written
-- before the key was drawn.
--
-- A name can only keep a match. An application may reserve a key, and store it in draft_id before it writes that row.

-- The part of the WAL in which a group has changed rows, if that is known.
CREATE TEMP TABLE merge_group_spans (g int PRIMARY KEY, first numeric, last numeric);

CREATE PROCEDURE find_group_spans() LANGUAGE sql AS $$
    INSERT INTO merge_group_spans
    SELECT g, min(first), max(last) FROM merge_transactions LEFT JOIN merge_spans USING (id) GROUP BY g
    HAVING count(first) = count(*);
    ANALYZE merge_group_spans;
$$;

-- A name keeps the matches with the table to which it points. If it points to none, and could stand for the key of any
-- table, it keeps all: object_id, value, and the i in i:41.
CREATE PROCEDURE rule_out_later_keys() LANGUAGE sql AS $$
    WITH unnamed AS MATERIALIZED (
        SELECT slot, parent, parent_col FROM merge_slots AS s JOIN merge_candidates USING (slot)
         WHERE score = 0 AND ((is_named_as_key OR is_generic(stem) OR prefix ~ '^"?\w\W+$') IS NOT TRUE
                              OR EXISTS (SELECT FROM merge_candidates WHERE slot = s.slot AND score > 0)))
    INSERT INTO merge_unrelated
    SELECT slot, r, value, parent, parent_col FROM merge_matches AS m JOIN unnamed USING (slot, parent, parent_col)
      JOIN merge_group_spans AS own ON own.g = m.g LEFT JOIN merge_group_spans AS key ON key.g = parent_group
     WHERE state = 'new' AND value ~ '^[0-9]+$'
     GROUP BY 1, 2, 3, 4, 5 HAVING bool_and((own.last < key.first) IS TRUE);
    ANALYZE merge_unrelated;
$$;

-- Runs once, before any value follows a new key. A merge that renumbers and holds back nothing does not need it.
CREATE PROCEDURE judge_mentions() LANGUAGE plpgsql AS $$
BEGIN
    IF to_regclass('merge_mentions_slot') IS NOT NULL THEN
        RETURN;
    END IF;
    CALL find_table_names();
    CALL find_mentions();
    CALL find_group_spans();
    CREATE INDEX merge_mentions_slot ON merge_mentions (slot);
    IF EXISTS (SELECT FROM merge_matches) THEN
        CALL find_candidates();
        CALL rule_out_later_keys();
    END IF;
END $$;

CREATE PROCEDURE judge_mentions_of_changed_keys() LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO merge_new_keys SELECT root, col, old::text, 'renumbered' FROM merge_keys;
    IF EXISTS (SELECT FROM merge_new_keys) THEN
        CALL judge_mentions();
    END IF;
END $$;
