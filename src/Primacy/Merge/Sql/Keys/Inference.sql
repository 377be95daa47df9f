-- Decides the slots for which the evidence leaves no doubt. All others remain questions.

-- What the data has decided, with the line of a decision where one says the same.
CREATE TEMP TABLE merge_inferences (line text, reason text);

CREATE TEMP VIEW merge_possible AS SELECT * FROM merge_candidates WHERE impossible = '{}';

-- A name and the data agree: no other table is named as well, and the values follow the table's new keys, or cannot be
-- those of any other. A name that is not that of a key needs three such values.
CREATE FUNCTION is_confirmed_by_name(s merge_slots, c merge_candidates) RETURNS bool LANGUAGE sql AS $$
    WITH rivals AS (
        SELECT * FROM merge_possible WHERE slot = c.slot AND (parent, parent_col) <> (c.parent, c.parent_col))
    SELECT c.score > 0
       AND NOT EXISTS (SELECT FROM rivals WHERE score > c.score OR score = c.score AND (fits OR matches > 0))
       AND CASE WHEN NOT s.is_named_as_key THEN c.recent >= 3
                WHEN c.matches > 0 THEN c.recent > 0
                ELSE c.score > 1 AND NOT EXISTS (SELECT FROM rivals WHERE matches > 0) END
$$;

-- Without a name: each mention is a key that the same transaction has created, in this table and no other. A unique
-- column is left out, as it may be a second counter, such as the number of an invoice.
CREATE FUNCTION is_confirmed_by_transactions(s merge_slots, c merge_candidates) RETURNS bool LANGUAGE sql AS $$
    SELECT c.close >= 3 AND c.parent <> s.root AND c.recent >= cardinality(c.mentioned) + 3
       AND c.close = (SELECT count(*) FROM merge_mentions WHERE slot = c.slot)
       AND NOT EXISTS (SELECT FROM merge_possible WHERE slot = c.slot AND (score > 0 OR close = c.close)
                          AND (parent, parent_col) <> (c.parent, c.parent_col))
       AND NOT EXISTS (SELECT FROM merge_key_columns AS k WHERE ((k.c).root, (k.c).name) = (s.root, s.col))
$$;

-- Returns whether a decision about a slot would change nothing outside of it. Without a prefix it is about all numbers
-- of a value, and the prefix order= is also the end of work_order=.
CREATE FUNCTION is_separable(s merge_slots) RETURNS bool LANGUAGE sql AS $$
    SELECT NOT EXISTS (SELECT FROM merge_decisions AS d
                        WHERE (d.root, d.col) = (s.root, s.col)
                          AND (d.kind <> s.kind OR right(d.prefix, length(s.prefix)) = s.prefix))
       AND NOT bool_or(form = 'bytes' OR form = 'text' AND has_rows(format(
               'SELECT FROM %I AS b WHERE %s AND %s IS NOT DISTINCT FROM %L AND b.%I::text ~ %L',
               staged, sets(c), value_of_kind(c), s.kind_value, name,
               CASE WHEN s.prefix = '' THEN '[^][{}, 0-9]' ELSE '[A-Za-z_."]' || quote_pattern(s.prefix) END)))
      FROM merge_columns AS c WHERE (root, name) = (s.root, s.col)
$$;

-- A name such as owner_id may stand for several tables, among which another column selects.
CREATE FUNCTION may_have_several_parents(s merge_slots) RETURNS bool LANGUAGE sql AS $$
    SELECT is_generic(s.stem) AND NOT is_selected_by_kind(s)
       AND EXISTS (SELECT FROM merge_candidates WHERE slot = s.slot AND is_mixed)
$$;

-- Only values that consist of keys are decided. A number in other text may be part of a name outside of the database,
-- such as that of a file, which a merge does not change.
CREATE PROCEDURE infer_references() LANGUAGE sql AS $$
    WITH fitting AS MATERIALIZED (
        SELECT s, c FROM merge_slots AS s JOIN merge_candidates AS c USING (slot)
         WHERE fits AND prefix = '' AND NOT EXISTS (SELECT FROM merge_incomplete WHERE root = parent)),
    confirmed AS (
        SELECT (s).*, (c).parent, (c).parent_col, reference_line(s, c) AS line, (c).score FROM fitting
         WHERE (is_confirmed_by_name(s, c) OR is_confirmed_by_transactions(s, c))
           AND NOT may_have_several_parents(s) AND is_separable(s)),
    decided AS (
        INSERT INTO merge_decisions (place, verb, root, col, is_pattern, kind, kind_value, prefix, parent, parent_col)
        SELECT 'the data', 'reference', root, col, false, kind, kind_value, NULL, parent, parent_col
          FROM confirmed),
    settled AS (DELETE FROM merge_mentions WHERE slot IN (SELECT slot FROM confirmed))
    INSERT INTO merge_inferences
    SELECT line, format('%s and %s existing values agree',
                        CASE WHEN score > 0 THEN 'its name' ELSE 'the lost transactions' END, rows) FROM confirmed;
    SELECT link_reference(c, d) FROM merge_references WHERE (d).place = 'the data';
    -- A unique column that turns out to be a reference has no keys of its own, not even those of twins.
    DELETE FROM merge_keys
     WHERE g IN (TABLE merge_done) AND (root, col) NOT IN (SELECT (c).root, (c).name FROM merge_key_columns);
    DELETE FROM merge_new_keys
     WHERE (state = 'new' OR (root, col) IN (SELECT root, col FROM merge_twin_keys))
       AND (root, col) NOT IN (SELECT (c).root, (c).name FROM merge_key_columns);
    DELETE FROM merge_candidates WHERE score = 0 AND (parent, parent_col) NOT IN (SELECT root, col FROM merge_new_keys);
$$;

CREATE FUNCTION is_secret(s merge_slots) RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM merge_columns WHERE (root, name, hint) = (s.root, s.col, 'secret'))
$$;

-- The prefix of a slot is a part of its values. So for a secret, nothing prints it, and answers are about the column.
CREATE PROCEDURE mask_prefixes() LANGUAGE sql AS $$
    UPDATE merge_slots AS s SET prefix = NULL WHERE prefix <> '' AND is_secret(s)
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
        CALL collect_evidence();
        CALL infer_references();
        CALL rule_out_later_keys();
        CALL rule_out_known_numbers();
    END IF;
END $$;

CREATE PROCEDURE judge_mentions_of_changed_keys() LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO merge_new_keys SELECT root, col, old::text, 'renumbered' FROM merge_keys;
    IF EXISTS (SELECT FROM merge_new_keys) THEN
        CALL judge_mentions();
    END IF;
END $$;
