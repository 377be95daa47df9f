-- Collects the evidence for the questions about references. It orders them, and suggests answers, but decides nothing.
-- The unit is a "slot": the values of one column that have the same kind, such as owner_type = Ticket, and the same
-- prefix, such as /tickets/.

-- "words" may name the parent. "numbers" are the slot's distinct ones in a sample of this server's rows.
CREATE TEMP TABLE merge_slots (
    slot text PRIMARY KEY, root regclass, col name, kind name, kind_value text, prefix text, stem text,
    is_named_as_key bool, words text[], numbers int8[]);
-- The tables that a slot may refer to:
--   score    how well a name points to the table; 0 if only values do
--   matches  the loser's values that are new keys of the table, and "close" those from the same transaction
--   share    the part of the sample's numbers that are keys of the table; null if there are too few
CREATE TEMP TABLE merge_candidates (
    slot text, parent regclass, parent_col name, score int, matches int8, close int8, share float8);
CREATE INDEX ON merge_candidates (slot);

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
    SELECT slot, parent, parent_col, coalesce(score, 0), coalesce(matches, 0), coalesce(close, 0)
      FROM (SELECT slot, parent, parent_col, count(*) FILTER (WHERE state <> 'renumbered') AS matches,
                   count(*) FILTER (WHERE transaction = parent_transaction) AS close
              FROM merge_matches GROUP BY 1, 2, 3) AS by_value
      FULL JOIN (SELECT slot, n.* FROM merge_slots, named_parents(root, col, words) AS n) AS by_name
     USING (slot, parent, parent_col)
     WHERE (slot, parent, parent_col) NOT IN (SELECT slot, parent, parent_col FROM merge_candidates);
$$;

CREATE FUNCTION is_selected_by_kind(s merge_slots) RETURNS bool LANGUAGE sql AS $$
    SELECT s.kind IS NOT NULL AND (s.prefix = '' OR is_generic(s.stem))
$$;

-- Reads up to 300 rows, the newest if a sequence orders them.
CREATE FUNCTION take_sample(c merge_columns) RETURNS void LANGUAGE sql AS $$
    WITH sample AS MATERIALIZED (
        SELECT fields[1] AS kind_value, prefix, number::int8 FROM consult(c.root, format(
                   'SELECT ARRAY[%s, left(%s, 2000)] FROM (SELECT * FROM %s %s LIMIT 5000) AS b WHERE %s LIMIT 300',
                   value_of_kind(c), as_words(c), whole(c.root),
                   (SELECT format('ORDER BY %I DESC', col) FROM merge_serials WHERE root = c.root AND rest = '{}'
                     LIMIT 1), may_hold_key(c))) AS answer, CAST(answer AS text[]) AS fields, numbers_in(fields[2])
         WHERE number NOT LIKE '0%')
    UPDATE merge_slots AS s SET numbers = ARRAY(
               SELECT DISTINCT number FROM sample
                WHERE (kind_value, prefix) IS NOT DISTINCT FROM (s.kind_value, s.prefix))
     WHERE (root, col) = (c.root, c.name)
$$;

CREATE FUNCTION count_keys(parent regclass, col name, numbers int8[]) RETURNS int8 LANGUAGE sql AS $$
    SELECT consult(parent, format('SELECT count(DISTINCT %1$I) FROM %2$s WHERE %1$I = ANY (%3$L::int8[])',
                                       col, whole(parent), numbers))::int8
      FROM pg_attribute WHERE (attrelid, attname) = (parent, col) AND is_number(atttypid)
$$;

CREATE FUNCTION collect_evidence(slots text[]) RETURNS void LANGUAGE sql AS $$
    SELECT take_sample(c) FROM (
        SELECT DISTINCT ON (root, name) c FROM merge_columns AS c
         WHERE (root, name) IN (SELECT root, col FROM merge_slots WHERE slot = ANY (slots))) AS asked;
    UPDATE merge_candidates AS c SET share = count_keys(parent, parent_col, numbers)::float8 / cardinality(numbers)
      FROM merge_slots AS s WHERE s.slot = c.slot AND s.slot = ANY (slots) AND cardinality(numbers) >= 10;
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

CREATE FUNCTION is_secret(s merge_slots) RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM merge_columns WHERE (root, name, hint) = (s.root, s.col, 'secret'))
$$;

-- The prefix of a slot is a part of its values. So for a secret, nothing prints it, and answers are about the column.
CREATE PROCEDURE mask_prefixes() LANGUAGE sql AS $$
    UPDATE merge_slots AS s SET prefix = NULL WHERE prefix <> '' AND is_secret(s)
$$;
