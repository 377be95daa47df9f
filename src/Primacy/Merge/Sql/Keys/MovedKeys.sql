-- Follows the keys that clients have drawn between the decisions and the locks.
--
-- A sequence was at 100, so a lost row was to get 101. Clients have since drawn up to 103, so it gets 104. They may
-- also have taken the own key of another lost row, which then needs a new one, too.

-- Returns the rows that seem to clash with a client's row, but may get another key under the locks. They have a number
-- of a sequence that clients are using, in a key or a reference among these columns:
--   one that was drawn since the sequence was read, or
--   a lost key, which a client may have drawn before that, and committed only since.
CREATE FUNCTION find_overtaken_rows(t merge_tables, index_columns name[]) RETURNS SETOF int LANGUAGE sql AS $$
    WITH moved AS (
        SELECT seq, before + step AS first, present FROM merge_counters, read_last_value(seq, step) AS present
         WHERE present <> before),
    ranges (first, last) AS (
        SELECT first, present FROM moved
        UNION ALL
        SELECT min(value::numeric), max(value::numeric) FROM merge_new_keys JOIN merge_serials USING (root, col)
         WHERE state = 'new' AND seq IN (SELECT seq FROM moved) GROUP BY seq)
    SELECT ask_owner(t.rel, format(
               'SELECT "#row" FROM %s AS b, regexp_matches(concat_ws('' '', %s), ''[0-9]+'', ''g'') '
               'AS "#number" WHERE %s', net_rows(t, '{i,u}'), columns, condition))::int
      FROM (SELECT string_agg(format('b.%I::text COLLATE "C"', name), ', ') FROM columns_of(t) AS c
             WHERE name = ANY (index_columns)
               AND (role IN ('key', 'reference') AND is_number(type) OR is_decided(c, 'reference'))) AS k (columns),
           (SELECT string_agg(format('"#number"[1]::numeric BETWEEN SYMMETRIC %s AND %s', abs(first), abs(last)),
                              ' OR ') FROM ranges) AS r (condition)
     WHERE num_nulls(columns, condition) = 0
$$;

-- Lets the staged rows follow only these changes of keys, because they have followed all others already.
CREATE PROCEDURE follow_only(moves merge_keys[]) LANGUAGE plpgsql AS $$
DECLARE
    all_keys merge_keys[] := ARRAY(SELECT k FROM merge_keys AS k);
BEGIN
    DELETE FROM merge_keys;
    INSERT INTO merge_keys SELECT * FROM unnest(moves);
    CALL follow_keys();
    DELETE FROM merge_keys;
    INSERT INTO merge_keys SELECT * FROM unnest(all_keys);
END $$;

-- Moves the new keys past the present values of their sequences. Returns whether any has moved.
CREATE FUNCTION shift_keys() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
    moves merge_keys[];
BEGIN
    WITH given AS MATERIALIZED (
        SELECT k.*, seq FROM merge_given_keys AS k
          JOIN (SELECT DISTINCT root, col, seq FROM merge_serials) AS s USING (root, col)),
    shifts AS MATERIALIZED (
        SELECT seq, present, CASE WHEN (present - base) * step > 0 THEN present - base ELSE 0 END AS shift
          FROM merge_counters AS c, read_last_value(seq, step) AS present, LATERAL (
               SELECT coalesce(CASE WHEN step > 0 THEN min(new) ELSE max(new) END - step::numeric, after)
                 FROM given WHERE given.seq = c.seq) AS b (base)),
    counters AS (
        UPDATE merge_counters AS c SET before = present, after = after + shift FROM shifts WHERE shifts.seq = c.seq),
    keys AS (
        UPDATE merge_keys AS k SET new = k.new + shift FROM given JOIN shifts USING (seq)
         WHERE (k.root, k.col, k.old, k.g) = (given.root, given.col, given.old, given.g) AND shift <> 0)
    SELECT array_agg((root, col, new, new + shift, g)::merge_keys) INTO moves
      FROM given JOIN shifts USING (seq) WHERE shift <> 0;
    IF moves IS NOT NULL THEN
        CALL follow_only(moves);
    END IF;
    RETURN moves IS NOT NULL;
END $$;

-- Returns whether a client has taken the key of a row that was to keep it.
CREATE FUNCTION renumber_again() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
    former merge_keys[] := ARRAY(SELECT k FROM merge_keys AS k);
    fresh merge_keys[];
BEGIN
    PERFORM renumber(s) FROM merge_serials AS s WHERE root NOT IN (SELECT root FROM merge_troubles);
    CALL hold_reserved_keys();
    fresh := ARRAY(SELECT k FROM merge_keys AS k EXCEPT SELECT one FROM unnest(former) AS one);
    IF fresh = '{}' THEN
        RETURN false;
    END IF;
    INSERT INTO merge_new_keys (root, col, value, state, scope)
    SELECT root, col, old::text, 'renumbered', scope FROM unnest(fresh) JOIN merge_scopes USING (root);
    CALL judge_mentions();
    CALL follow_only(fresh);
    CALL hold_new_keys();
    CALL hold_mentions_of_changed_keys();
    CALL list_passing_mentions();
    RETURN true;
END $$;

CREATE PROCEDURE follow_sequences() LANGUAGE plpgsql AS $$
DECLARE
    is_shifted bool := shift_keys();
BEGIN
    IF renumber_again() OR is_shifted THEN
        CALL check_all_rows();
    END IF;
END $$;
