-- Compares supposed references with the rows that exist. The unit is a "slot": the values of one column that have the
-- same kind, such as owner_type = Ticket, and the same prefix, such as /tickets/.

-- "words" may name the parent. "rows" counts the slot's numbers in the sample, and "numbers" has the distinct ones.
CREATE TEMP TABLE merge_slots (
    slot text PRIMARY KEY, root regclass, col name, kind name, kind_value text, prefix text, stem text,
    is_named_as_key bool, words text[], rows int8, numbers int8[]);
-- The numbers in a sample of this server's rows. "is_old" means that the row was written before the fork. "traits" are
-- the values of other columns that repeat, and so may select the parent. A number without a prefix has "places".
CREATE TEMP TABLE merge_samples (slot text, number int8, is_old bool, traits text[], places text[]);
CREATE INDEX ON merge_samples (slot);
-- The places of the loser's numbers without a prefix.
CREATE TEMP TABLE merge_lost_places (slot text, r int, value text, places text[]);
-- The traits of the loser's rows that mention a key.
CREATE TEMP TABLE merge_traits (slot text, parent regclass, parent_col name, trait text);
-- The highest key that a table can have had at the fork, and until now. "last_old" is that of its old rows.
CREATE TEMP TABLE merge_bounds (parent regclass, parent_col name, at_fork numeric, now numeric, last_old numeric);
-- The tables that a slot may refer to:
--   score       how well a name points to the table; 0 if only values do
--   matches     the loser's values that are new keys of the table, and "close" those from the same transaction
--   recent      the distinct numbers on both sides that became keys after the fork
--   impossible  the numbers in the sample that had not been given out as keys when their row was written
--   is_mixed    rows with some trait have no such number, and so may refer to the table although others do not
--   fits        the sample has enough rows, and nearly all of its numbers are keys of the table
CREATE TEMP TABLE merge_candidates (
    slot text, parent regclass, parent_col name, score int, matches int8, close int8, mentioned text[],
    recent int8 DEFAULT 0, impossible text[] DEFAULT '{}', is_mixed bool DEFAULT false, fits bool DEFAULT false);
CREATE INDEX ON merge_candidates (slot);

-- Returns a condition for the rows of this server that were written before the fork.
CREATE FUNCTION is_old() RETURNS text LANGUAGE sql AS $$
    SELECT format('(%L AND age(xmin) > age(%L::xid)) IS TRUE', is_same_system(), first_transaction) FROM merge_source
$$;

-- Like ask_once, for a table that the merge may not use otherwise. It returns nothing if the
-- table cannot be read at once by a role that acts for its owner.
CREATE FUNCTION consult(rel regclass, query text) RETURNS SETOF text LANGUAGE plpgsql
SET lock_timeout = '100ms' AS $$
DECLARE
    runner merge_runners;
BEGIN
    IF NOT (SELECT trust_functions FROM merge_options) AND rel NOT IN (SELECT root FROM merge_runners) THEN
        SELECT r.* INTO runner FROM merge_runners AS r JOIN pg_class AS used ON used.oid = r.root
          JOIN pg_class AS wanted USING (relowner) WHERE wanted.oid = rel AND NOT wanted.relrowsecurity LIMIT 1;
        IF NOT FOUND THEN
            RETURN;
        ELSIF runner.is_stand_in THEN
            EXECUTE format('GRANT SELECT ON %s TO %s', rel, runner.role);
        END IF;
        runner.root := rel;
        INSERT INTO merge_runners SELECT runner.*;
    END IF;
    RETURN QUERY SELECT ask_once(rel, query);
EXCEPTION WHEN lock_not_available OR insufficient_privilege THEN
    PERFORM set_current_table(NULL);
END $$;

-- Returns the names for the value of a kind: itself, or those in the row that its foreign key refers to.
CREATE FUNCTION names_of_kind(s merge_slots) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT s.kind_value
    UNION
    SELECT consult(parent, format('SELECT %I FROM %s WHERE %I = %L', attname, whole(parent), parent_columns[1],
                                           s.kind_value))
      FROM merge_foreign_keys JOIN pg_attribute ON attrelid = parent AND attname IN ('model', 'name', 'table_name')
     WHERE child = s.root AND child_columns = ARRAY[s.kind] AND s.kind_value ~ '^[0-9]{1,4}$'
$$;

-- Lists the slots that have mentions, with the tables that their names or values point to.
CREATE PROCEDURE find_candidates() LANGUAGE sql AS $$
    CALL list_parents();
    INSERT INTO merge_slots
    SELECT slot, root, col, kind, kind_value, prefix, short_stem(name), may_be_key(name)
      FROM (SELECT DISTINCT slot, root, col, kind, kind_value, prefix FROM merge_mentions) AS m,
           coalesce(substring(prefix, '[A-Za-z][A-Za-z_.]*[A-Za-z]'), col) AS name ON CONFLICT DO NOTHING;
    UPDATE merge_slots AS s SET words = CASE
               WHEN prefix IS NULL OR is_named_as_sum(stem) THEN '{}'
               WHEN is_selected_by_kind(s) THEN ARRAY(SELECT singular(names_of_kind(s)))
               ELSE ARRAY[stem] END
     WHERE words IS NULL;
    INSERT INTO merge_candidates
    SELECT slot, parent, parent_col, coalesce(score, 0), coalesce(matches, 0), coalesce(close, 0), mentioned
      FROM (SELECT slot, parent, parent_col, count(*) FILTER (WHERE state <> 'renumbered') AS matches,
                   count(*) FILTER (WHERE transaction = parent_transaction) AS close,
                   array_agg(DISTINCT value) AS mentioned FROM merge_matches GROUP BY 1, 2, 3) AS by_value
      FULL JOIN (SELECT slot, n.* FROM merge_slots, named_parents(root, col, words) AS n) AS by_name
     USING (slot, parent, parent_col)
     WHERE (slot, parent, parent_col) NOT IN (SELECT slot, parent, parent_col FROM merge_candidates);
$$;

CREATE FUNCTION is_selected_by_kind(s merge_slots) RETURNS bool LANGUAGE sql AS $$
    SELECT s.kind IS NOT NULL AND (s.prefix = '' OR is_generic(s.stem))
$$;

-- Returns an expression for the traits of a row (as "b").
CREATE FUNCTION traits_of(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format('ARRAY[%s]::text[]',
                  string_agg(format('concat(%L, left(b.%I::text, 60))', name || '=', name), ', ' ORDER BY name))
      FROM merge_columns AS n JOIN pg_type ON oid = n.type
     WHERE staged = c.staged AND name <> c.name AND number > 0 AND NOT is_generated
       AND (form = 'integer' OR typcategory IN ('S', 'E', 'B'))
       AND (name ~* 'type|kind|class|model|table|field|attribute|property' OR name !~* 'id$' AND name NOT IN (
                SELECT unnest(child_columns) FROM merge_foreign_keys WHERE child = c.root))
$$;

-- Returns up to 300 rows from before the fork and 300 later ones, the newest if a sequence orders them.
CREATE FUNCTION sample_rows(c merge_columns)
RETURNS TABLE (is_old bool, kind_value text, value text, traits text[]) LANGUAGE sql AS $$
    SELECT fields[1]::bool, fields[2], fields[3], fields[4:]
      FROM unnest('{true,false}'::bool[]) AS wanted, consult(c.root, format(
               'SELECT ARRAY["#is_old"::text, %s, left(%s, 2000)] || %s FROM (SELECT %s AS "#is_old", * FROM %s %s '
               'LIMIT 50000) AS b WHERE "#is_old" = %L AND %s LIMIT 300',
               value_of_kind(c), as_words(c), traits_of(c), is_old(), whole(c.root),
               (SELECT format('ORDER BY %I DESC', col) FROM merge_serials WHERE root = c.root AND rest = '{}' LIMIT 1),
               wanted, may_hold_key(c))) AS answer, CAST(answer AS text[]) AS fields
$$;

-- Returns the characters before each occurrence of a number, such as "Kit/537." for the 36 in a browser's name.
CREATE FUNCTION places_of(value text, number text) RETURNS text[] STABLE LANGUAGE sql AS $$
    SELECT ARRAY(SELECT '<' || right(part, 8) FROM unnest(parts[:cardinality(parts) - 1]) AS part)
      FROM regexp_split_to_array(without_times(value) COLLATE "C",
                                 '(?<![0-9A-Za-z])' || number || '(?![0-9A-Za-z])') AS parts
$$;

-- A column repeats if it has at most five values, or on average three rows for each one that is not empty.
CREATE FUNCTION take_sample(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    repeating int[];
    part merge_columns;
BEGIN
    WITH sample AS MATERIALIZED (SELECT * FROM sample_rows(c)),
    numbers AS MATERIALIZED (
        SELECT * FROM (SELECT DISTINCT value FROM sample) AS v, numbers_in(value) WHERE number NOT LIKE '0%'),
    saved AS (
        INSERT INTO merge_samples
        SELECT slot, number::int8, is_old, traits,
               CASE WHEN s.prefix IS NOT NULL THEN '{""}'
                    WHEN number IN (SELECT m.value FROM merge_mentions AS m WHERE (m.root, m.col) = (c.root, c.name))
                    THEN places_of(value, number) END
          FROM numbers JOIN sample USING (value)
          JOIN merge_slots AS s ON coalesce(s.prefix, chr(1)) = coalesce(numbers.prefix, chr(1))
         WHERE (root, col) = (c.root, c.name) AND s.kind_value IS NOT DISTINCT FROM sample.kind_value)
    SELECT ARRAY(SELECT i FROM sample, unnest(traits) WITH ORDINALITY AS t (trait, i)
                  GROUP BY i HAVING count(DISTINCT trait COLLATE "C")
                                    <= greatest(5, count(*) FILTER (WHERE trait NOT LIKE '%=') / 3)) INTO repeating;
    FOR part IN SELECT * FROM merge_columns WHERE (root, name) = (c.root, c.name) LOOP
        EXECUTE format('INSERT INTO merge_traits SELECT DISTINCT m.slot, m.parent, m.parent_col, (%s)[t.i] '
                       'FROM merge_matches AS m JOIN %I AS b ON b."#row" = m.r AND b."#change" IN (''i'', ''u''), '
                       'unnest($3) AS t (i) WHERE (m.staged, m.col) = ($1, $2)', traits_of(c), part.staged)
          USING part.staged, part.name, repeating;
        EXECUTE format($query$
            INSERT INTO merge_lost_places SELECT DISTINCT m.slot, m.r, m.value, places_of(%s, m.value)
              FROM merge_mentions AS m JOIN %I AS b ON b."#row" = m.r AND b."#change" IN ('i', 'u')
             WHERE (m.staged, m.col) = ($1, $2) AND m.prefix IS NULL AND m.value ~ '^[0-9]+$'
            $query$, as_words(part), part.staged) USING part.staged, part.name;
    END LOOP;
END $$;

-- Both bounds err upwards. Rows alone would not do, since a log may refer to deleted ones. So the loser's new keys
-- count as the numbers that directly followed the fork.
CREATE PROCEDURE find_bounds() LANGUAGE sql AS $$
    INSERT INTO merge_bounds
    SELECT root, col, greatest(before_lost, bounds[1]), greatest(before, bounds[2]), bounds[1]
      FROM (SELECT DISTINCT root, col, before FROM merge_serials JOIN merge_counters USING (seq)
              JOIN pg_sequence ON seqrelid = seq
             WHERE (step, seqcache, seqcycle) = (1, 1, false) AND rest = '{}' AND is_drawn
               AND (root, col) IN (SELECT parent, parent_col FROM merge_candidates WHERE matches > 0)) AS s, LATERAL (
           SELECT max(value::numeric) - count(*) FROM merge_new_keys AS k
            WHERE (k.root, k.col, state) = (s.root, s.col, 'new')) AS lost (before_lost),
           consult(root, format(
               'SELECT ARRAY[(SELECT %1$I FROM %2$s WHERE %3$s AND %1$I IS NOT NULL ORDER BY 1 DESC LIMIT 1), '
               '(SELECT max(%1$I) FROM %2$s)]', col, whole(root), is_old())) AS answer,
           CAST(answer AS numeric[]) AS bounds
$$;

CREATE TEMP VIEW merge_impossible AS
SELECT slot, parent, parent_col, number, traits, places FROM merge_samples, merge_bounds
 WHERE number > CASE WHEN is_old THEN at_fork ELSE now END;

-- The loser may have skipped keys, which raises "at_fork". So a number also counts if no old row reaches it, neither in
-- the parent nor in the slot.
CREATE FUNCTION recent_numbers(s merge_slots, b merge_bounds) RETURNS SETOF int8 LANGUAGE sql AS $$
    SELECT n FROM unnest(s.numbers) AS n
     WHERE n > b.at_fork
        OR n > b.last_old AND n > (SELECT max(number) FROM merge_samples WHERE slot = s.slot AND is_old)
$$;

CREATE FUNCTION count_keys(parent regclass, col name, numbers int8[]) RETURNS int8 LANGUAGE sql AS $$
    SELECT consult(parent, format('SELECT count(DISTINCT %1$I) FROM %2$s WHERE %1$I = ANY (%3$L::int8[])',
                                       col, whole(parent), numbers))::int8
      FROM pg_attribute WHERE (attrelid, attname) = (parent, col) AND is_number(atttypid)
$$;

CREATE PROCEDURE collect_evidence() LANGUAGE sql AS $$
    CALL find_candidates();
    SELECT take_sample(c) FROM (
        SELECT DISTINCT ON (root, name) c FROM merge_columns AS c
         WHERE (root, name) IN (SELECT root, col FROM merge_mentions
                                 WHERE value ~ '^[0-9]+$' OR prefix IS NOT NULL)) AS mentioning;
    -- A client may insert a parent and its child meanwhile, so the bounds must not be older than the sample.
    CALL find_bounds();
    ANALYZE merge_samples, merge_traits, merge_bounds, merge_slots, merge_candidates;
    UPDATE merge_slots AS s
       SET (rows, numbers) = (SELECT count(*), array_agg(DISTINCT number) FROM merge_samples WHERE slot = s.slot);
    UPDATE merge_candidates AS c
       SET recent = (SELECT count(*) FROM (SELECT unnest(mentioned) UNION
                                           SELECT recent_numbers(s, b)::text) AS both_sides),
           impossible = ARRAY(SELECT DISTINCT number::text FROM merge_impossible AS i
                               WHERE (i.slot, i.parent, i.parent_col) = (c.slot, c.parent, c.parent_col))
      FROM merge_slots AS s, merge_bounds AS b
     WHERE s.slot = c.slot AND (b.parent, b.parent_col) = (c.parent, c.parent_col);
    UPDATE merge_candidates AS c SET is_mixed = true WHERE impossible <> '{}' AND EXISTS (
        SELECT trait FROM merge_traits AS t WHERE (t.slot, t.parent, t.parent_col) = (c.slot, c.parent, c.parent_col)
        EXCEPT
        SELECT unnest(traits) FROM merge_impossible AS i
         WHERE (i.slot, i.parent, i.parent_col) = (c.slot, c.parent, c.parent_col));
    UPDATE merge_candidates AS c
       SET fits = (count_keys(parent, parent_col, numbers) >= 0.95 * cardinality(numbers)) IS TRUE
      FROM merge_slots AS s WHERE s.slot = c.slot AND rows >= 10 AND impossible = '{}';
$$;
