-- Rules out the numbers that only happen to equal a new key, such as the 8 in "utf-8". There are two proofs:
--
--   order  The number was written before the key was drawn.
--   known  Rows had the number in the same place before it was a key, or had many such numbers there.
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

-- The tables to which no name points. "is_shared" means that the name could stand for the key of any table, as do
-- object_id, value, and the i in i:41.
CREATE TEMP VIEW merge_unnamed AS
SELECT c.*, rows, numbers, prefix,
       (is_named_as_key OR is_generic(stem) OR prefix ~ '^"?\w\W+$') IS TRUE AND NOT has_name AS is_shared
  FROM merge_slots AS s JOIN merge_candidates AS c USING (slot),
       LATERAL (SELECT EXISTS (SELECT FROM merge_possible WHERE slot = s.slot AND score > 0)) AS n (has_name)
 WHERE score = 0;

CREATE PROCEDURE rule_out_later_keys() LANGUAGE sql AS $$
    INSERT INTO merge_unrelated
    SELECT slot, r, value, parent, parent_col FROM merge_matches AS m
      JOIN merge_unnamed USING (slot, parent, parent_col)
      JOIN merge_group_spans AS own ON own.g = m.g LEFT JOIN merge_group_spans AS key ON key.g = parent_group
     WHERE state = 'new' AND NOT is_shared AND value ~ '^[0-9]+$'
     GROUP BY 1, 2, 3, 4, 5 HAVING bool_and((own.last < key.first) IS TRUE);
    ANALYZE merge_unrelated;
$$;

-- In a column that refers to several tables, an old number may have meant another one. So a whole value is known only
-- among rows with the same traits, and a text says nothing if its word can stand for any table. A key from the same
-- transaction leaves the question to a person, unless that is rare among many matches.
CREATE PROCEDURE rule_out_known_numbers() LANGUAGE sql AS $$
    WITH candidates AS MATERIALIZED (
        SELECT slot, parent, parent_col,
               prefix IS NOT NULL AND rows >= 10 AND 10 * close < matches AND NOT is_mixed
                   AND cardinality(impossible) >= greatest(3, 0.05 * cardinality(numbers)) AS has_many
          FROM merge_unnamed WHERE NOT is_shared AND NOT (is_mixed AND prefix IS NOT DISTINCT FROM '')),
    known AS MATERIALIZED (
        SELECT slot, parent, parent_col, number::text AS value, array_agg(DISTINCT place) AS places
          FROM merge_impossible, unnest(places) AS place GROUP BY 1, 2, 3, 4),
    matches AS MATERIALIZED (
        SELECT slot, r, value, parent, parent_col, bool_or(transaction = parent_transaction) IS TRUE AS is_close
          FROM merge_matches JOIN candidates USING (slot, parent, parent_col) GROUP BY 1, 2, 3, 4, 5),
    unrelated AS (
        INSERT INTO merge_unrelated
        SELECT slot, r, value, parent, parent_col FROM matches JOIN candidates USING (slot, parent, parent_col)
          LEFT JOIN known USING (slot, parent, parent_col, value)
          LEFT JOIN merge_lost_places AS l USING (slot, r, value)
         WHERE has_many OR NOT is_close AND known.places @> coalesce(nullif(l.places, '{}'), '{""}') RETURNING *)
    INSERT INTO merge_inferences
    SELECT printable(left(format('# %s does not refer to %s%s', name_of(root, col) || clauses_of(s), parents,
                                 CASE WHEN NOT has_many THEN ' where it repeats an old number' END), 2000)),
           'existing rows had such numbers before they were keys'
      FROM merge_slots AS s JOIN (
           SELECT slot, has_many, string_agg(DISTINCT parent::text, ', ') AS parents
             FROM unrelated JOIN candidates USING (slot, parent, parent_col) GROUP BY 1, 2) AS u USING (slot)
     WHERE prefix = '' OR NOT is_secret(s);
    ANALYZE merge_unrelated;
$$;
