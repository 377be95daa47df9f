-- Resolves the names in the operator's decisions (ParsedLines.sql) in the catalog.

-- The lines about this loss, with their names as the catalog spells them.
CREATE TEMP TABLE merge_lines (LIKE merge_name_lines);
-- The names by which a decision can mean a table, or a column.
CREATE TEMP TABLE merge_names (name text, schema name, root regclass, col name, type oid);
CREATE INDEX ON merge_names (name);
-- "prefix" also takes the fork of a decision, unless that is one of value_rules. Undo logs store these rows.
-- The line "sequence COLUMN default" names no sequence, and has the verb "renumber" here.
CREATE TEMP TABLE merge_decisions (
    place text, verb text, root regclass, col name, type oid, is_pattern bool, kind name, kind_value text, prefix text,
    parent regclass, parent_col name);

-- The decisions about a value that both sides have changed. A column can have only one of them.
CREATE FUNCTION value_rules() RETURNS text[] IMMUTABLE LANGUAGE sql AS $$
    SELECT '{add,greatest,kept,loser}'::text[]
$$;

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
                        HINT = 'Write: sequence TABLE.COLUMN SCHEMA.SEQUENCE. For the sequence, default and none '
                               'are possible, too.';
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
    wanted text := CASE WHEN l.verb IN ('add', 'sum') THEN 'numeric column'
                        WHEN l.verb = 'greatest' THEN 'column of numbers, times or texts'
                        WHEN l.verb = 'reference' THEN 'non-binary column'
                        WHEN NOT l.takes_tables THEN 'column'
                        WHEN l.takes_columns THEN 'table or column' ELSE 'table' END;
BEGIN
    INSERT INTO merge_decisions
    SELECT DISTINCT l.place, l.verb, n.root, n.col, n.type, l.name LIKE '%*%', l.kind, l.kind_value,
           CASE WHEN l.verb = 'plain' THEN l.prefix
                WHEN l.verb <> ALL (value_rules()) THEN coalesce(nullif(l.prefix, ''), l.fork) END,
           p.root, p.col
      FROM find_names(l.name) AS n LEFT JOIN pg_type AS y ON y.oid = n.type, find_parent(l, n.schema) AS p
     WHERE CASE WHEN n.col IS NULL THEN l.takes_tables ELSE l.takes_columns END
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
                    HINT = format('Write [SCHEMA.]TABLE%s.', CASE WHEN l.takes_columns THEN '.COLUMN' END);
    END IF;
    PERFORM read_sum(l) WHERE l.verb = 'sum';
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

CREATE PROCEDURE read_decisions() LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO merge_lines TABLE merge_own_name_lines;
    INSERT INTO merge_lines (origin, place, verb, takes_tables, takes_columns, name)
    SELECT 'file', '--add', 'add', false, true, unnest(added) FROM merge_source;
    IF NOT EXISTS (TABLE merge_lines) THEN
        RETURN;
    END IF;
    INSERT INTO merge_names
    SELECT concat_ws('.', qualifier, t.name, c.name), schema, root_of(rel), c.name, c.type
      FROM catalog_tables AS t, unnest(ARRAY[schema, NULL]) AS qualifier, LATERAL (
           SELECT attname, CASE typtype WHEN 'd' THEN (base_type(oid, -1)).type ELSE oid END
             FROM pg_attribute JOIN pg_type ON oid = atttypid WHERE attrelid = rel AND attnum > 0
           UNION ALL SELECT NULL, NULL) AS c (name, type);
    UPDATE merge_lines SET verb = 'renumber', parent = NULL WHERE verb = 'sequence' AND lower(parent) = 'default';
    UPDATE merge_lines SET name = spelling_of(name), parent = spelling_of(parent);
    PERFORM resolve_line(l) FROM merge_lines AS l WHERE takes_tables OR takes_columns;
    -- A refusal also ends a sum that --auto has accepted in an earlier merge, but not a person's own answer.
    DELETE FROM merge_decisions
     WHERE verb = 'sum' AND (root, col) IN (SELECT root, col FROM merge_decisions WHERE verb = 'decline')
       AND place IN (SELECT place FROM merge_lines WHERE origin IN ('proposal', 'accepted'));
    -- An answer about a whole column takes precedence over one that checks each row.
    DELETE FROM merge_decisions WHERE verb IN ('sum', 'later') AND (root, col) IN (
        SELECT root, col FROM merge_decisions
         WHERE verb = ANY (value_rules()) AND NOT is_pattern AND kind_value IS NULL);
    -- An answer about the rows that such a check has left open must not count for all rows without it.
    DELETE FROM merge_decisions WHERE verb = ANY (value_rules()) AND kind_value = 'otherwise'
       AND (root, col) NOT IN (SELECT root, col FROM merge_decisions WHERE verb IN ('sum', 'later'));
    CREATE INDEX ON merge_decisions (root, col);
    CALL check_contradictions();
    WITH omitted AS (
        DELETE FROM merge_tables WHERE root IN (SELECT root FROM merge_decisions WHERE verb = 'omit') RETURNING root)
    INSERT INTO merge_incomplete (name, why, is_omitted) SELECT DISTINCT root::text, 'is omitted', true FROM omitted;
    DELETE FROM merge_columns WHERE staged NOT IN (SELECT staged FROM merge_tables);
END $$;

CREATE FUNCTION is_decided(c merge_columns, verb text) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM merge_decisions AS d WHERE (root, col, d.verb) = (c.root, c.name, $2));
END $$;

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
