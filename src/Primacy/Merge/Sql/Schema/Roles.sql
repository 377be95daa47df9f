-- Classifies each column once. Other files read the result in merge_columns, and do not judge a column again.
--
-- The "role" follows from its type, its constraints and the lost rows:
--   derived    the server computes it, or the loser lacks it
--   reference  it has a foreign key
--   key        a number from a sequence, or a UUID of the row itself
--   clock      the time at which the row was written
--   token      a secret that is drawn at random
--   content    everything else
-- "is_touched" is true for a time that updates only move on to their commit, as updated_at. "renewal" is set for
-- one that they move on to a fixed time after it (Renewals.sql). "is_settled" means that, by an answer, its changes do
-- not concern other work (Touches.sql).
--
-- The "hint" follows from its name. It is no evidence, so it can only mask a value or lead to a question:
--   secret     a password or a token
--   status     a state, which both sides may have moved on
--   event      the time of an event, such as paid_at, which both sides may have caused
--   key        the row's own ID, which the application may draw
--   reference  the ID of another row
--   sum        a total, for which a person may choose "add" although its values equal new keys

CREATE FUNCTION is_timestamp(type oid) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT type = ANY ('{timestamp,timestamptz}'::regtype[])
$$;

CREATE FUNCTION secret_words() RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT '(?:pass(?:word|wd|phrase)?|pwd|salt|secret|nonce|random|credential|otp|(?:api|access|auth|refresh)?token'
           '|(?:session|api|access|private|signing|encryption)[_-]?key)'
$$;

-- Numbers and times are never secrets: "tokens" may be an amount.
CREATE FUNCTION hint_of(name text, type oid) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
    RETURN CASE
        WHEN name ~ '((^|_)(status|state)|Status|State)(_id|Id)?$' THEN 'status'
        WHEN NOT (is_number(type) OR is_timestamp(type) OR type = ANY ('{bool,date}'::regtype[]))
             AND singular(name) ~ ('(^|_)' || secret_words() || '(_|$)') THEN 'secret'
        WHEN is_number(type) AND is_named_as_sum(name) THEN 'sum'
        WHEN name = 'id' THEN 'key'
        WHEN is_named_as_key(name) AND name !~* '^_|^uuid$|request|trace|correlation|event' THEN 'reference'
        WHEN name ~* '(ed|paid|sent|run)_?(at|on|date|time)?$'
             AND name !~* ('updat|modif|(?<!ex)change|(?<!cr|exp)edit|touch|log(ged)?_?in|accessed|sync'
                           '|last_?(activ|use|visit|view|read|sign|request)') THEN 'event'
        ELSE '' END;
END $$;

-- A local time differs from its commit by the offset of a time zone.
CREATE FUNCTION follows_commit(ahead float8, type regtype) RETURNS bool IMMUTABLE LANGUAGE sql AS $$
    SELECT abs(ahead) <= 60
        OR type = 'timestamp'::regtype AND abs(ahead) <= 14 * 3600 + 10 AND abs(ahead - 900 * round(ahead / 900)) < 10
$$;

-- Returns an expression for the seconds since 1970 in a column of a staged row.
CREATE FUNCTION seconds_of(c merge_columns, alias text) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE WHEN is_timestamp(c.type) THEN 'date_part(''epoch'', %s.%I)'
                       ELSE 'as_seconds(%s.%I::text, ''int8'')' END, alias, c.name)
$$;

-- Compares the lost values of a time with their commits. A column is only touched if it has had a time before: a
-- first value alone may be that of an event.
CREATE FUNCTION read_clock(c merge_columns, OUT is_clock bool, OUT is_touched bool) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        SELECT avg(follows::int) FILTER (WHERE is_insert) > 0.5,
               bool_and((follows AND coalesce(old, new) <= new + 60) IS TRUE) FILTER (WHERE NOT is_insert)
                   AND bool_or(old IS NOT NULL OR is_insert AND follows)
          FROM (SELECT b."#change" = 'i', %2$s, %3$s, follows_commit(%3$s - date_part('epoch', m.committed), $1)
                  FROM ((SELECT * FROM %1$I WHERE "#change" = 'i' LIMIT 1000)
                        UNION ALL SELECT * FROM %1$I WHERE "#change" = 'u' AND $2 = ANY ("#columns")) AS b
                  JOIN merge_transactions AS m ON m.id = b."#transaction"
                  LEFT JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" = 'o') AS v (is_insert, old, new, follows)
        $query$, c.staged, seconds_of(c, 'o'), seconds_of(c, 'b'))
       INTO is_clock, is_touched USING c.type, c.number;
END $$;

-- Checks that each lost value is long, and mixes digits with letters.
CREATE FUNCTION is_random(c merge_columns) RETURNS bool LANGUAGE sql AS $$
    SELECT NOT has_rows(format($query$
               SELECT FROM %1$I
                WHERE "#change" = 'i' AND %2$I::text <> ''
                  AND (length(%2$I::text) < 16 OR %2$I::text !~ '\d[A-Za-z]|[a-z][A-Z]')
               $query$, c.staged, c.name))
$$;

CREATE FUNCTION classify_column(t merge_tables, c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    is_clock bool;
BEGIN
    c.role := CASE
        WHEN c.number IS NULL OR c.is_generated THEN 'derived'
        WHEN (c.staged, c.name) IN (SELECT staged, col FROM merge_serials) THEN 'key'
        WHEN has_foreign_key(c) THEN 'reference'
        WHEN c.type = 'uuid'::regtype
             AND (c.has_default OR c.name IN (SELECT unnest(keys) FROM merge_indexes WHERE rel = t.rel)) THEN 'key'
        WHEN c.hint = 'secret' AND c.form = 'text' AND is_random(c) THEN 'token'
        ELSE 'content' END;
    -- A number can count the seconds since 1970.
    IF c.role = 'content' AND (is_timestamp(c.type) OR is_number(c.type) AND t.modifications <> '{}' AND has_rows(
           format('SELECT FROM %I WHERE "#change" = ''u'' AND %I > 1000000000', c.staged, c.name))) THEN
        SELECT r.is_clock, r.is_touched IS TRUE AND c.hint <> 'event' INTO is_clock, c.is_touched
          FROM read_clock(c) AS r;
        IF NOT c.is_touched AND 'u' = ANY (t.modifications) THEN
            c.renewal := find_renewal(c);
        END IF;
        IF is_timestamp(c.type) AND (c.has_default OR is_clock OR c.is_touched) THEN
            c.role := 'clock';
        END IF;
    END IF;
    UPDATE merge_columns SET role = c.role, is_touched = c.is_touched, renewal = c.renewal
     WHERE (staged, name) = (c.staged, c.name);
END $$;

CREATE PROCEDURE classify_columns() LANGUAGE sql AS $$
    SELECT classify_column(t, c) FROM merge_tables AS t JOIN merge_columns AS c USING (staged);
    UPDATE merge_columns AS c SET is_settled = true
     WHERE (root, name) IN (SELECT root, col FROM merge_decisions)
       AND (is_decided(c, 'ignore') OR has_terms(c) OR answer_of(c) IN ('add', 'greatest'));
$$;

-- The content of a row: the columns in which a repetition has the same values. It has its own keys, tokens and times,
-- and refers to its own new rows.
CREATE FUNCTION content_of(t merge_tables) RETURNS SETOF merge_columns LANGUAGE sql AS $$
    SELECT * FROM columns_of(t)
     WHERE role IN ('content', 'reference')
       AND name NOT IN (SELECT unnest(child_columns) FROM merge_foreign_keys WHERE child = ANY (t.ancestors)
                           AND oid IN (SELECT fk FROM merge_links WHERE child_group = parent_group))
$$;
