-- Reads the operator's decisions from the file and the options.

-- One row for each name in a decision. "kind" and "kind_value" are its condition. After "at", "prefix" is the fork.
-- A rule that ends with "otherwise" has that word as its "kind_value", and no "kind". Undo logs store it in that form.
-- "arguments" are the further words of "sum" and "later". The "origin" of a line is one of:
--   file      a file or an option of this run
--   kept      the kept answers
--   answer    the dialogue of this run
--   proposal  a proposal that this run accepts
--   accepted  a proposal, or a choice from a report, that an earlier merge of this loss has accepted
CREATE TEMP TABLE merge_lines (
    place text, verb text, name text, parent text, kind name, kind_value text, prefix text, arguments text[],
    origin text DEFAULT 'file');
-- The lines beside the file.
CREATE TEMP TABLE merge_further_lines (origin text, line text);
-- The names by which a decision can mean a table, or a column.
CREATE TEMP TABLE merge_names (name text, schema name, root regclass, col name, type oid);
CREATE INDEX ON merge_names (name);
CREATE TEMP TABLE merge_decisions (
    place text, verb text, root regclass, col name, type oid, is_pattern bool, kind name, kind_value text, prefix text,
    parent regclass, parent_col name);
-- The columns and tables whose proposals a person has declined, named as in a proposal.
CREATE TEMP TABLE merge_refusals (root regclass, col name, name text);

CREATE FUNCTION parse_line(origin text, place text, line text) RETURNS SETOF merge_lines LANGUAGE plpgsql AS $$
DECLARE
    words text[] := ARRAY(
        SELECT coalesce(replace(m[1], '''''', ''''), m[2])
          FROM regexp_matches(line, '''((?:[^'']|'''')*)''|([^\s#]\S*)|#.*', 'g') AS m WHERE num_nulls(m[1], m[2]) < 2);
    last int := cardinality(words);
    result merge_lines;
    known merge_verbs;
BEGIN
    IF last = 0 THEN
        RETURN;
    END IF;
    result.origin := origin;
    result.place := place;
    result.verb := lower(words[1]);
    SELECT * INTO known FROM merge_verbs WHERE verb = result.verb;
    IF NOT FOUND THEN
        RAISE '%: % is not a decision', place, words[1]
              USING ERRCODE = 'config_file_error', HINT = (
                  SELECT format('Begin a line with one of: %s.', string_agg(verb, ', ')) FROM merge_verbs);
    END IF;
    IF result.verb = 'review' THEN
        RETURN QUERY SELECT * FROM parse_review(result, line, words);
        RETURN;
    ELSIF result.verb IN ('sum', 'later') THEN
        result.arguments := words[3:];
        last := least(last, 2);
    END IF;
    LOOP
        IF result.verb IN ('reference', 'plain') AND lower(words[last - 1]) = 'after' AND result.prefix IS NULL THEN
            result.prefix := words[last];
            last := last - 2;
        ELSIF result.verb IN ('reference', 'plain') AND (lower(words[last - 3]), words[last - 1]) = ('when', '=')
              AND result.kind IS NULL THEN
            result.kind := words[last - 2];
            result.kind_value := words[last];
            last := last - 4;
        ELSE
            EXIT;
        END IF;
    END LOOP;
    IF result.verb IN ('reference', 'sequence')
       OR result.verb IN ('same', 'wait') AND lower(words[last - 2]) = 'at' THEN
        result.parent := words[last];
        last := last - 1;
    END IF;
    IF known.anchor IS NOT NULL AND lower(words[last - 1]) = 'at' AND last > 3 THEN
        result.prefix := upper(words[last]);
        last := last - 2;
    END IF;
    IF result.verb = ANY (value_rules()) AND lower(words[last]) = 'otherwise' THEN
        result.kind_value := 'otherwise';
        last := last - 1;
    END IF;
    -- A line that matches no transaction belongs to another loss. So a mistyped skip would let its transaction apply.
    IF result.verb = 'skip'
       AND (result.prefix ~ '^\d{14}\.\d{6}$' AND true = ALL (SELECT unnest(words[2:last]) ~ '^[1-9]\d*$'))
           IS NOT TRUE THEN
        RAISE '%: skip needs IDs and a commit time, as in: skip 740 745 at 20260301030002.500000', place
              USING ERRCODE = 'config_file_error',
                    HINT = format('Remove the line, and use %s instead. If it is among the kept answers, save the '
                                  'output of --answers, correct it, and store it with --answers --decisions FILE.',
                                  spell_option('skip', 'ID,...'));
    ELSIF known.anchor = 'time' AND result.prefix IS NULL THEN
        RAISE '%: % lacks the time of its transaction', place, result.verb
              USING ERRCODE = 'config_file_error', HINT = 'Copy the whole line, with its quotes, from a dry run.';
    END IF;
    IF last < 2 THEN
        RAISE '%: % lacks a name', place, result.verb
              USING ERRCODE = 'config_file_error',
                    HINT = 'Write, for example: reference notes.ticket_id tickets.id';
    END IF;
    FOREACH result.name IN ARRAY words[2:last] LOOP
        RETURN NEXT result;
    END LOOP;
END $$;

CREATE TEMP VIEW merge_given_lines AS
SELECT l.* FROM merge_options, unnest(string_to_array(decided, E'\n')) WITH ORDINALITY AS n (line, i),
                parse_line(file_origin, format('%s, line %s', file, i), line) AS l
UNION ALL
SELECT l.* FROM (SELECT *, row_number() OVER (PARTITION BY origin) AS i FROM merge_further_lines) AS n,
                parse_line(n.origin, format('%s %s', n.origin, i), line) AS l;

-- Returns a name as the catalog spells it. People type other capitals, the quotes of SQL, and commas between names.
CREATE FUNCTION spelling_of(typed text) RETURNS text STRICT LANGUAGE sql AS $$
    SELECT coalesce((SELECT min(name) FROM merge_names WHERE name = typed),
                    (SELECT min(name) FROM merge_names WHERE name = bare),
                    (SELECT min(name) FROM merge_names WHERE lower(name) = lower(bare) AND bare NOT LIKE '%*%'
                     HAVING count(DISTINCT name) = 1),
                    CASE WHEN lower(bare) = 'none' THEN 'none' ELSE rtrim(typed, ',;') END)
      FROM replace(rtrim(typed, ',;'), '"', '') AS bare
$$;

CREATE FUNCTION find_names(wanted text) RETURNS SETOF merge_names LANGUAGE sql AS $$
    SELECT * FROM merge_names WHERE name = wanted
    UNION
    SELECT * FROM merge_names
     WHERE wanted LIKE '%*%' AND name LIKE replace(regexp_replace(wanted, '[%_\\]', '\\\&', 'g'), '*', '%')
$$;

-- A parent without a schema is looked for beside its child first.
CREATE FUNCTION find_parent(l merge_lines, child_schema name) RETURNS merge_names LANGUAGE plpgsql AS $$
DECLARE
    parent merge_names;
BEGIN
    IF l.verb = 'sequence' THEN
        SELECT oid INTO parent.root FROM pg_class WHERE relkind = 'S' AND l.parent <> 'none'
           AND (oid::regclass::text = l.parent OR oid = to_regclass(format('%I.%I', child_schema, l.parent)));
        IF NOT FOUND AND l.parent <> 'none' THEN
            RAISE '%: % is not a sequence of this database', l.place, l.parent
                  USING ERRCODE = 'config_file_error',
                        HINT = 'Write: sequence TABLE.COLUMN SCHEMA.SEQUENCE, or none for the sequence.';
        END IF;
    ELSIF l.parent IS NOT NULL THEN
        SELECT * INTO STRICT parent FROM merge_names WHERE name = l.parent AND col IS NOT NULL
         ORDER BY schema <> child_schema FETCH FIRST ROW WITH TIES;
    END IF;
    RETURN parent;
EXCEPTION WHEN no_data_found OR too_many_rows THEN
    RAISE '%: % is not exactly one column of this database', l.place, l.parent
          USING ERRCODE = 'config_file_error',
                HINT = 'Write: reference TABLE.COLUMN SCHEMA.TABLE.KEY [when COLUMN = VALUE] [after PREFIX]';
END $$;

CREATE FUNCTION resolve_line(l merge_lines) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    wanted text := (SELECT subject FROM merge_verbs WHERE verb = l.verb);
BEGIN
    INSERT INTO merge_decisions
    SELECT DISTINCT l.place, l.verb, n.root, n.col, n.type, l.name LIKE '%*%', l.kind, l.kind_value,
           CASE WHEN l.verb = 'plain' THEN l.prefix WHEN l.verb <> ALL (value_rules()) THEN nullif(l.prefix, '') END,
           p.root, p.col
      FROM find_names(l.name) AS n LEFT JOIN pg_type AS y ON y.oid = n.type, find_parent(l, n.schema) AS p
     WHERE ((n.col IS NULL) = (wanted = 'table') OR wanted = 'table or column')
       AND (l.kind IS NULL OR EXISTS (SELECT FROM pg_attribute WHERE (attrelid, attname) = (n.root, l.kind)))
       AND CASE l.verb WHEN 'add' THEN is_number(n.type) WHEN 'sum' THEN is_number(n.type)
                       WHEN 'greatest' THEN y.oid < 16384 AND typcategory IN ('N', 'D', 'T', 'S', 'B')
                       WHEN 'reference' THEN n.type <> 'bytea'::regtype ELSE true END;
    IF NOT FOUND AND l.place = '--add' THEN
        -- A column that the export names may belong to another database.
        RAISE WARNING '--add: % is not a numeric column of this database', l.name;
    ELSIF NOT FOUND THEN
        RAISE '%: % is not a % of %', l.place, l.name, wanted,
              coalesce('a table with the column ' || l.kind, 'this database')
              USING ERRCODE = 'config_file_error',
                    HINT = format('Write [SCHEMA.]TABLE%s.', CASE WHEN wanted <> 'table' THEN '.COLUMN' END);
    END IF;
    PERFORM read_sum(l) WHERE l.verb = 'sum';
    PERFORM read_renewal(l) WHERE l.verb = 'later';
EXCEPTION WHEN config_file_error THEN
    -- The schema may have changed since a line was stored.
    IF l.origin IN ('file', 'answer') THEN
        RAISE;
    END IF;
    RAISE WARNING '%, so that line is not used', SQLERRM;
END $$;

CREATE PROCEDURE check_contradictions() LANGUAGE plpgsql AS $$
DECLARE
    pair record;
BEGIN
    -- A repeated reference would give a row a new key twice.
    DELETE FROM merge_decisions AS a USING merge_decisions AS b
     WHERE (a.root, a.col, a.parent, a.parent_col) = (b.root, b.col, b.parent, b.parent_col) AND a.ctid > b.ctid
       AND (a.kind, a.kind_value, a.prefix) IS NOT DISTINCT FROM (b.kind, b.kind_value, b.prefix);
    SELECT b.place, a.place AS other, concat_ws('.', a.root, a.col) AS name INTO pair
      FROM merge_decisions AS a
      JOIN merge_decisions AS b ON (a.root, coalesce(a.col, '')) = (b.root, coalesce(b.col, ''))
     WHERE a.ctid < b.ctid
       AND ((ARRAY[a.verb, b.verb] <@ value_rules()
             OR ARRAY[a.verb, b.verb] <@ '{repeated,independent}' AND num_nulls(a.prefix, b.prefix) = 2)
               AND a.verb <> b.verb AND a.is_pattern = b.is_pattern
            OR a.verb = 'sequence' AND b.verb = 'sequence' AND a.parent IS DISTINCT FROM b.parent
            OR a.verb = 'reference' AND b.verb = 'reference'
               AND (a.kind = b.kind AND a.kind_value <> b.kind_value) IS NOT TRUE
               AND (right(a.prefix, length(b.prefix)) <> right(b.prefix, length(a.prefix))) IS NOT TRUE);
    IF FOUND THEN
        RAISE '%: % is decided differently by %', pair.place, pair.name, pair.other
              USING ERRCODE = 'config_file_error';
    END IF;
END $$;

-- A refusal also ends a proposal that an earlier merge has accepted, but not a person's own answer.
CREATE PROCEDURE read_refusals() LANGUAGE plpgsql AS $$
BEGIN
    WITH declined AS (DELETE FROM merge_decisions WHERE verb = 'decline' RETURNING root, col)
    INSERT INTO merge_refusals
    SELECT root, col, CASE WHEN col IS NULL THEN root::text ELSE name_of(root, col) END FROM declined;
    DELETE FROM merge_decisions
     WHERE verb IN ('sum', 'later') AND (root, col) IN (SELECT root, col FROM merge_refusals)
       AND place IN (SELECT place FROM merge_lines WHERE origin IN ('proposal', 'accepted'));
END $$;

CREATE PROCEDURE read_decisions() LANGUAGE plpgsql AS $$
DECLARE
    options merge_options := (SELECT o FROM merge_options AS o);
BEGIN
    INSERT INTO merge_lines TABLE merge_given_lines;
    INSERT INTO merge_lines (place, verb, name)
    SELECT key, key, unnest(string_to_array(value, ',')) FROM jsonb_each_text(options.decisions)
    UNION ALL SELECT '--add', 'add', unnest(added) FROM merge_source;
    DELETE FROM merge_lines WHERE verb IN (SELECT verb FROM merge_verbs WHERE anchor = 'fork')
       AND prefix IS NOT NULL AND prefix IS DISTINCT FROM (SELECT fork FROM merge_branch);
    PERFORM parse_twins(place, parent) FROM merge_lines WHERE verb = 'same';
    IF NOT EXISTS (SELECT FROM merge_lines WHERE verb NOT IN (TABLE merge_transaction_verbs)) THEN
        RETURN;
    END IF;
    INSERT INTO merge_names
    SELECT concat_ws('.', qualifier, t.name, c.name), schema, root_of(rel), c.name, c.type
      FROM catalog_tables AS t, unnest(ARRAY[schema, NULL]) AS qualifier, LATERAL (
           SELECT attname, CASE typtype WHEN 'd' THEN (base_type(oid, -1)).type ELSE oid END
             FROM pg_attribute JOIN pg_type ON oid = atttypid WHERE attrelid = rel AND attnum > 0
           UNION ALL SELECT NULL, NULL) AS c (name, type);
    UPDATE merge_lines SET name = spelling_of(name), parent = spelling_of(parent)
     WHERE verb NOT IN (TABLE merge_transaction_verbs);
    PERFORM resolve_line(l) FROM merge_lines AS l
      WHERE verb <> 'consumer' AND verb NOT IN (TABLE merge_transaction_verbs);
    CALL read_refusals();
    -- An answer about a whole column takes precedence over its proposal.
    DELETE FROM merge_decisions WHERE verb IN ('sum', 'later') AND (root, col) IN (
        SELECT root, col FROM merge_decisions
         WHERE verb = ANY (value_rules()) AND NOT is_pattern AND kind_value IS NULL);
    -- An answer about the rows that a proposal has left open must not count for all rows without it.
    DELETE FROM merge_decisions WHERE verb = ANY (value_rules()) AND kind_value = 'otherwise'
       AND (root, col) NOT IN (SELECT root, col FROM merge_decisions WHERE verb IN ('sum', 'later'));
    CREATE INDEX ON merge_decisions (root, col);
    CALL check_contradictions();
    WITH omitted AS (
        DELETE FROM merge_tables WHERE root IN (SELECT root FROM merge_decisions WHERE verb = 'omit') RETURNING root)
    INSERT INTO merge_incomplete (name, why, is_omitted) SELECT DISTINCT root::text, 'is omitted', true FROM omitted;
    DELETE FROM merge_columns WHERE staged NOT IN (SELECT staged FROM merge_tables);
END $$;

CREATE FUNCTION is_decided(c merge_columns, verb text) RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM merge_decisions AS d WHERE (root, col, d.verb) = (c.root, c.name, $2))
$$;

-- Returns the answer for a column that both sides have changed. A name takes precedence over a pattern.
CREATE FUNCTION answer_of(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT verb FROM merge_decisions
     WHERE (root, col) = (c.root, c.name) AND verb = ANY (value_rules()) ORDER BY is_pattern LIMIT 1
$$;

-- Beside "sum", the answer applies only to the rows that their children do not explain (Sums.sql).
CREATE FUNCTION rule_of(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT CASE verb WHEN 'sum' THEN 'add' ELSE verb END FROM merge_decisions
     WHERE (root, col) = (c.root, c.name) AND (verb = 'sum' OR verb = ANY (value_rules()))
     ORDER BY verb <> 'sum', is_pattern LIMIT 1
$$;

-- Returns a condition for the staged rows (as "b") that a decision is about.
CREATE FUNCTION condition_of(d merge_decisions) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN d.kind IS NULL THEN 'true'
                ELSE format('coalesce(b.%I::text, '''') = %L', d.kind, d.kind_value) END
$$;
