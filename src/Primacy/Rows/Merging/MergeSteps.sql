-- Returns a condition for the changes (as "b") that set or remove one of these columns.
CREATE FUNCTION pg_temp.touches(t merge_tables, columns name[]) RETURNS text LANGUAGE sql AS $$
    SELECT format('coalesce(b."#columns" && %L, true)',
                  ARRAY(SELECT i FROM generate_subscripts(t.columns, 1) AS i WHERE t.columns[i] = ANY ($2)))
$$;

-- Returns a query of the changes of a table and its partitions, with these columns as #1, #2, ...; null without any.
CREATE FUNCTION pg_temp.changes(rel regclass, columns name[], kinds text, touching bool = true) RETURNS text
LANGUAGE sql AS $$
    SELECT '(' || string_agg(format(
               'SELECT "#row" AS r, "#group" AS g, %s FROM %I AS b WHERE "#change" = ANY (%L) AND %s',
               pg_temp.list('%I AS "#%s"', $2), staged, kinds,
               CASE WHEN touching THEN pg_temp.touches(t, $2) ELSE 'true' END), ' UNION ALL ') || ')'
      FROM merge_tables AS t WHERE $1 = ANY (ancestors)
$$;

-- Names a table with its partitions, but without tables that inherit from it.
CREATE FUNCTION pg_temp.whole(rel regclass) RETURNS text LANGUAGE sql AS $$
    SELECT CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || rel FROM pg_class WHERE oid = rel
$$;

-- Returns a query of the rows that the merge leaves as they are.
CREATE FUNCTION pg_temp.kept(rel regclass, selected text, condition text = 'true') RETURNS text LANGUAGE sql AS $$
    SELECT format('(SELECT %s FROM %s AS t WHERE (%s) AND NOT EXISTS (SELECT FROM merge_places AS p '
                  'WHERE p.rel = t.tableoid AND p.place = t.ctid))', selected, pg_temp.whole(rel), condition)
$$;

-- Returns a condition: after the merge, the parent table of a foreign key has no row (as "a") that matches.
CREATE FUNCTION pg_temp.lacks_parent(f merge_foreign_keys, operators oid[]) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(format('NOT EXISTS (SELECT FROM %s AS a WHERE %s)', query,
                             pg_temp.matches(operators, f.collations)), ' AND ')
      FROM unnest(ARRAY[pg_temp.kept(f.parent, pg_temp.list('%I AS "#%s"', f.parent_columns)),
                        pg_temp.changes(f.parent, f.parent_columns, '{i,u}', false)]) AS query WHERE query IS NOT NULL
$$;

CREATE FUNCTION pg_temp.hold(groups text, reason text) RETURNS void STRICT LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('INSERT INTO merge_held SELECT DISTINCT g, $1 FROM (%s) AS q (g) ON CONFLICT DO NOTHING', groups)
      USING reason;
END $$;

-- Keys that come from a sequence. The rest of such a key may only be a foreign key or a partition key: with a column
-- such as a version, several rows have the same number on purpose.
CREATE TEMP VIEW merge_serials AS
SELECT DISTINCT ON (staged, attname) staged, root, attname AS col, seq, rest
  FROM merge_tables AS t JOIN merge_indexes AS i USING (rel)
  JOIN pg_attribute ON attrelid IN (rel, root) AND attname = ANY (keys) JOIN pg_type AS y ON y.oid = atttypid, LATERAL (
       SELECT ARRAY(SELECT unnest(pg_temp.names(conrelid, conkey)) FROM pg_constraint
                     WHERE conrelid = rel AND contype = 'f') AS referring,
              ARRAY(SELECT unnest(keys) EXCEPT SELECT attname EXCEPT
                    SELECT unnest(pg_temp.names(partrelid, partattrs::int2[])) FROM pg_partitioned_table
                     WHERE partrelid = ANY (ancestors)) AS rest,
              CASE WHEN attidentity <> '' THEN pg_get_serial_sequence(attrelid::regclass::text, attname)::regclass
              ELSE (SELECT seqrelid::regclass FROM pg_attrdef AS d
                      JOIN pg_depend ON classid = d.tableoid AND objid = d.oid
                      JOIN pg_sequence ON seqrelid = refobjid AND refclassid = 'pg_class'::regclass
                     WHERE (adrelid, adnum) = (attrelid, attnum)
                       AND pg_get_expr(adbin, adrelid) ~ '^nextval[(].*::regclass[)]$' LIMIT 1) END AS seq) AS s
 WHERE is_unique AND seq IS NOT NULL AND attname <> ALL (referring) AND rest <@ referring
   AND cardinality(keys) = cardinality(expressions)
   AND coalesce(nullif(typbasetype, 0), y.oid) = ANY ('{int2,int4,int8,numeric}'::regtype[])
 ORDER BY staged, attname, cardinality(rest);

-- Returns whether a sequence could still give out this value.
CREATE FUNCTION pg_temp.is_behind(seq regclass, value int8) RETURNS bool STRICT LANGUAGE plpgsql AS $$
DECLARE
    result bool;
BEGIN
    EXECUTE format('SELECT $2 BETWEEN seqmin AND seqmax AND CASE WHEN $2 = last_value THEN NOT is_called '
                   'ELSE ($2 > last_value) = (seqincrement > 0) END FROM %s, pg_sequence WHERE seqrelid = $1', seq)
       INTO result USING seq, value;
    RETURN result;
END $$;

-- Gives way before a deadlock is detected, and then begins with what it had to wait for. ALTER SEQUENCE changes no
-- setting, but blocks other users of the sequence, and lets a rollback undo setval and nextval.
CREATE FUNCTION pg_temp.lock_all() RETURNS void LANGUAGE plpgsql SET lock_timeout = '500ms' AS $$
DECLARE
    locks text[] := ARRAY(
        SELECT format('LOCK %s IN EXCLUSIVE MODE', pg_temp.whole(root)) FROM merge_tables WHERE root IS NOT NULL UNION
        SELECT format('ALTER SEQUENCE %s INCREMENT %s', seqrelid::regclass, seqincrement) FROM pg_sequence
         WHERE seqrelid IN (SELECT seq FROM merge_serials UNION SELECT seq FROM merge_sequences) ORDER BY 1 DESC);
    lock text;
BEGIN
    FOR attempt IN 1..60 LOOP
        BEGIN
            FOREACH lock IN ARRAY locks LOOP
                EXECUTE lock;
            END LOOP;
            RETURN;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            locks := lock || array_remove(locks, lock);
        END;
    END LOOP;
    RAISE 'no lock was granted for: %', lock USING HINT = 'End the transactions that write to it, and repeat.';
END $$;

CREATE FUNCTION pg_temp.read_earlier_runs() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('primacy_merge'));
    IF to_regnamespace('primacy_merge') IS NULL THEN
        CREATE SCHEMA primacy_merge;
        CREATE TABLE primacy_merge.transactions (id int8, committed timestamptz);
        CREATE TABLE primacy_merge.keys (
            id int8, committed timestamptz, table_name text, column_name name, old int8, new int8);
        -- pg_dump fails if its role cannot read a table.
        GRANT USAGE ON SCHEMA primacy_merge TO PUBLIC;
        GRANT SELECT ON ALL TABLES IN SCHEMA primacy_merge TO PUBLIC;
        IF EXISTS (SELECT FROM pg_publication WHERE puballtables) THEN
            RAISE WARNING 'a publication includes the new tables of primacy_merge'
                  USING HINT = 'Create them on its subscribers, too.';
        END IF;
    ELSIF NOT (SELECT pg_has_role(nspowner, current_user, 'USAGE') FROM pg_namespace WHERE nspname = 'primacy_merge')
    THEN
        RAISE 'the schema primacy_merge belongs to another role' USING HINT = 'Run the script as that role.';
    END IF;
    INSERT INTO merge_held
    SELECT g, CASE WHEN count(e.id) < count(*) THEN 'changes a row that an earlier run has carried' END
      FROM merge_transactions LEFT JOIN primacy_merge.transactions AS e USING (id, committed)
     WHERE EXISTS (SELECT FROM primacy_merge.transactions) GROUP BY g HAVING count(e.id) > 0
        ON CONFLICT (g) DO UPDATE SET reason = excluded.reason;
    INSERT INTO merge_keys
    SELECT to_regclass(table_name), column_name, old, new
      FROM primacy_merge.keys JOIN merge_transactions USING (id, committed);
END $$;

-- Holds back the changes that this side has no table or column for, and numbers that both sides have changed.
CREATE FUNCTION pg_temp.check_columns(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    groups text := format('SELECT "#group" FROM %I', t.staged);
    col name;
BEGIN
    IF t.rel IS NULL THEN
        PERFORM pg_temp.hold(groups, format('the table %s does not exist', t.name));
        RETURN;
    END IF;
    FOR col IN SELECT unnest(t.columns) EXCEPT SELECT name FROM merge_columns WHERE rel = t.rel LOOP
        PERFORM pg_temp.hold(format('%s WHERE "#change" IN (''i'', ''u'') AND %I IS NOT NULL', groups, col),
                             format('the column %s.%I does not exist', t.name, col));
    END LOOP;
    IF (SELECT added <> '{}' FROM merge_options) THEN
        t.added := ARRAY(SELECT DISTINCT name FROM merge_sums WHERE rel = ANY (t.ancestors) AND name = ANY (t.columns));
        UPDATE merge_tables SET added = t.added WHERE staged = t.staged;
    END IF;
    FOR col IN EXECUTE format('SELECT DISTINCT jsonb_object_keys("#fork") FROM %I WHERE "#fork" <> ''{}''', t.staged)
    LOOP
        PERFORM pg_temp.hold(format('%s WHERE "#fork" ? %L', groups, col),
                             format('both sides changed %s.%s; if it is a sum, use -v add', t.root, col))
          WHERE col <> ALL (t.added);
    END LOOP;
END $$;

-- Finds the rows to update and delete, if they still have the old values, and completes the new values of updates.
CREATE FUNCTION pg_temp.locate(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    key record;
    guards text;
    merged text;
    matched name[] := ARRAY(SELECT name FROM merge_columns WHERE rel = t.rel AND name = ANY (t.matched));
    olds text := format('%I WHERE "#change" IN (''o'', ''d'')', t.staged);
    pairs text;
    has_rows bool;
BEGIN
    EXECUTE format('SELECT EXISTS (SELECT FROM %s)', olds) INTO has_rows;
    IF NOT has_rows THEN
        RETURN;
    END IF;
    SELECT string_agg(format(' AND (NOT %s OR ROW(a.%2$I)::text = ROW(b.%2$I)::text%s)',
               pg_temp.touches(t, ARRAY[name]), name,
               CASE WHEN name = ANY (t.added) THEN format(' OR num_nulls(a.%1$I, b.%1$I, n.%1$I) = 0', name) END), '')
               FILTER (WHERE name = ANY (t.columns) AND NOT is_generated),
           string_agg(format('%1$I = CASE WHEN %2$s = ANY (n."#columns") THEN %3$s ELSE a.%1$I END', name,
               coalesce(array_position(t.columns, name), 0),
               format(CASE WHEN name = ANY (t.added)
                           THEN 'coalesce(a.%1$I + (n.%1$I - coalesce((n."#fork" ->> %1$L)::numeric, b.%1$I)), n.%1$I)'
                           ELSE 'n.%I' END, name)), ', ')
      INTO guards, merged FROM merge_columns WHERE rel = t.rel;
    SELECT * INTO key FROM merge_indexes WHERE rel = t.rel AND is_primary AND keys <@ matched;
    IF FOUND THEN
        pairs := format('(SELECT ctid AS "#place", *, %1$s FROM ONLY %2$s) AS a JOIN (SELECT *, %1$s FROM %3$s) AS b '
                        'ON %4$s', pg_temp.list('%I AS "#%s"', key.keys), t.rel, olds,
                        pg_temp.matches(key.operators, key.collations));
    ELSE
        -- Of several equal rows, each change gets another one.
        pairs := format('(SELECT ctid AS "#place", *, %1$s AS "#text", row_number() OVER (PARTITION BY %1$s) AS "#n" '
                        'FROM ONLY %2$s WHERE %1$s IN (SELECT %1$s FROM %3$s)) AS a JOIN (SELECT *, %1$s AS "#text", '
                        'row_number() OVER (PARTITION BY %1$s ORDER BY "#group" IN (SELECT g FROM merge_held)) AS "#n" '
                        'FROM %3$s) AS b USING ("#text", "#n")',
                        format('ROW(%s)::text COLLATE "C"', pg_temp.list('%I', matched)), t.rel, olds);
    END IF;
    EXECUTE format('INSERT INTO merge_places SELECT b."#row", b."#group", $1, a."#place" FROM %s %s WHERE true %s',
                   pairs, CASE WHEN t.added <> '{}' THEN format(
                       'LEFT JOIN %I AS n ON n."#row" = b."#row" AND n."#change" = ''u''', t.staged) END, guards)
      USING t.rel::oid;
    PERFORM pg_temp.hold(format('SELECT "#group" FROM %s AND NOT EXISTS (SELECT FROM merge_places WHERE r = "#row")',
                                olds), format('a row of %s was changed since the export', t.name));
    IF merged IS NOT NULL THEN
        EXECUTE format('UPDATE %1$I AS n SET %2$s FROM merge_places AS p, ONLY %3$s AS a %4$s WHERE p.r = n."#row" '
                       'AND n."#change" = ''u'' AND p.rel = $1 AND a.ctid = p.place %5$s', t.staged, merged, t.rel,
                       CASE WHEN t.added <> '{}' THEN format(', %I AS b', t.staged) END,
                       CASE WHEN t.added <> '{}' THEN 'AND b."#row" = p.r AND b."#change" = ''o''' END)
          USING t.rel::oid;
    END IF;
END $$;

-- Gives inserted rows a new key if theirs is taken, unless the other side has chosen it: beyond the value of its
-- sequence, or as that of a row which it has removed.
CREATE FUNCTION pg_temp.renumber(s merge_serials) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    is_rising bool := (SELECT seqincrement > 0 FROM pg_sequence WHERE seqrelid = s.seq);
    last int8;
BEGIN
    SELECT value INTO last FROM merge_sequences WHERE seq = s.seq;
    -- The export could not read the sequence.
    IF NOT FOUND THEN
        EXECUTE format('SELECT %s("#1") FROM %s AS n', CASE WHEN is_rising THEN 'max' ELSE 'min' END,
                       pg_temp.changes(s.root, ARRAY[s.col], '{i}')) INTO last;
        PERFORM setval(s.seq, last) WHERE pg_temp.is_behind(s.seq, last);
    END IF;
    EXECUTE format('INSERT INTO merge_keys SELECT $1, $2, old, nextval($3), g FROM (SELECT n.%1$I AS old, '
                   'min("#group") AS g FROM %2$I AS n WHERE "#change" = ''i'' AND n.%1$I %6$s $4 '
                   'AND NOT EXISTS (SELECT FROM merge_held WHERE g = n."#group") '
                   'AND EXISTS (SELECT FROM %3$s AS a WHERE a.%1$I = n.%1$I %4$s) '
                   'AND NOT EXISTS (SELECT FROM %5$s AS o WHERE o."#1" = n.%1$I) '
                   'AND NOT EXISTS (SELECT FROM merge_keys AS k WHERE (k.root, k.col, k.old) = ($1, $2, n.%1$I)) '
                   'GROUP BY 1 ORDER BY 1) AS taken', s.col, s.staged, pg_temp.whole(s.root),
                   pg_temp.list('AND ROW(a.%1$I)::text = ROW(n.%1$I)::text', s.rest, ' '),
                   pg_temp.changes(s.root, ARRAY[s.col], '{o,d,x}'), CASE WHEN is_rising THEN '<=' ELSE '>=' END)
      USING s.root, s.col, s.seq, last;
    ANALYZE merge_keys;
END $$;

-- Sets the new keys, and copies them to the rows that refer to them. Those may be keys themselves.
CREATE FUNCTION pg_temp.follow_keys() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    f record;
    changed int8;
    parents regclass[];
    next regclass[] := ARRAY(SELECT unnest(ancestors) FROM merge_tables WHERE root IN (SELECT root FROM merge_keys));
BEGIN
    FOR f IN SELECT DISTINCT staged, root, col FROM merge_tables JOIN merge_keys USING (root) LOOP
        EXECUTE format('WITH changed AS (UPDATE %1$I AS n SET %2$I = k.new FROM merge_keys AS k '
                       'WHERE n."#change" = ''i'' AND (k.root, k.col, k.old) = ($1, $2, n.%2$I) RETURNING n."#row") '
                       'INSERT INTO merge_renumbered TABLE changed ON CONFLICT DO NOTHING', f.staged, f.col)
          USING f.root, f.col;
    END LOOP;
    WHILE next <> '{}' LOOP
        parents := next;
        next := '{}';
        ANALYZE merge_renumbered;
        FOR f IN SELECT k.*, staged, ancestors FROM merge_foreign_keys AS k JOIN merge_tables ON child = ANY (ancestors)
                  WHERE parent = ANY (parents) LOOP
            EXECUTE format('WITH changed AS (UPDATE %I AS n SET %s FROM merge_links AS l JOIN merge_renumbered AS m '
                           'ON m.r = l.parent JOIN %s AS a ON a.r = l.parent WHERE l.fk = $1 AND l.child = n."#row" '
                           'AND n."#change" IN (''i'', ''u'') AND NOT (SELECT %s FROM (SELECT %s) AS b) '
                           'RETURNING n."#row"), '
                           'noted AS (INSERT INTO merge_renumbered TABLE changed ON CONFLICT DO NOTHING) '
                           'SELECT count(*) FROM changed', f.staged, pg_temp.list('%I = a."#%s"', f.child_columns),
                           pg_temp.changes(f.parent, f.parent_columns, '{i,u}'),
                           pg_temp.matches(f.conpfeqop, f.collations), pg_temp.list('n.%I AS "#%s"', f.child_columns))
               INTO changed USING f.oid;
            IF changed > 0 THEN
                next := next || f.ancestors;
            END IF;
        END LOOP;
    END LOOP;
END $$;

-- Removes the changes of held groups, and of those that refer to their rows.
CREATE FUNCTION pg_temp.discard_held() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    IF NOT EXISTS (SELECT FROM merge_held) THEN
        RETURN;
    END IF;
    CREATE INDEX IF NOT EXISTS merge_links_parent ON merge_links (parent_group);
    WITH RECURSIVE held (g) AS (
        SELECT g FROM merge_held WHERE reason IS NOT NULL
        UNION SELECT child_group FROM held JOIN merge_links ON parent_group = g)
    INSERT INTO merge_held SELECT g, 'refers to a row of a transaction that is held back' FROM held
        ON CONFLICT DO NOTHING;
    ANALYZE merge_held;
    DELETE FROM merge_places WHERE g IN (SELECT g FROM merge_held);
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('DELETE FROM %I WHERE "#group" IN (SELECT g FROM merge_held)', t.staged);
    END LOOP;
END $$;

-- Holds back the groups that would violate a constraint, given the others.
CREATE FUNCTION pg_temp.check_constraints() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    c record;
    f merge_foreign_keys;
    children text;
BEGIN
    FOR c IN SELECT i.*, t.staged, pg_temp.touches(t, i.columns) AS touches,
                    pg_temp.list('%s AS "#%s"', expressions) AS selected
               FROM merge_tables AS t JOIN merge_indexes AS i USING (rel) LOOP
        PERFORM pg_temp.hold(
            format('SELECT g FROM (SELECT "#group" AS g, %s FROM %I AS b WHERE "#change" IN (''i'', ''u'') AND %s '
                   'AND (%s)) AS b WHERE EXISTS (SELECT FROM %s AS a WHERE %s)', c.selected, c.staged, c.touches,
                   c.condition, pg_temp.kept(c.rel, c.selected, c.condition),
                   pg_temp.matches(c.operators, c.collations, c.has_equal_nulls)),
            format('a key of %s belongs to another row', c.name));
    END LOOP;
    FOR c IN SELECT conname, name, staged, pg_get_expr(conbin, conrelid) AS expression
               FROM merge_tables JOIN pg_constraint ON conrelid = rel WHERE contype = 'c' LOOP
        PERFORM pg_temp.hold(
            format('SELECT "#group" FROM %I WHERE CASE WHEN "#change" IN (''i'', ''u'') THEN NOT (%s) END',
                   c.staged, c.expression), format('a row of %s would violate %I', c.name, c.conname));
    END LOOP;
    FOR f IN TABLE merge_foreign_keys LOOP
        PERFORM pg_temp.hold(
            'SELECT g FROM ' || pg_temp.changes(f.child, f.child_columns, '{i,u}') || ' AS b WHERE num_nulls('
                || pg_temp.list('b."#%2$s"', f.child_columns) || ') = 0 AND ' || pg_temp.lacks_parent(f, f.conpfeqop),
            format('refers to a row of %s that does not exist (%I)', f.parent, f.name));
        FOREACH children IN ARRAY ARRAY[pg_temp.kept(f.child, pg_temp.list('%I AS "#%s"', f.child_columns)),
                                        pg_temp.changes(f.child, f.child_columns, '{u}', false)] LOOP
            PERFORM pg_temp.hold(
                format('SELECT g FROM (SELECT g, %s FROM (SELECT p.g, %s FROM %s AS t JOIN merge_places AS p ON '
                       'p.rel = t.tableoid AND p.place = t.ctid WHERE p.r IN (SELECT r FROM ',
                       pg_temp.list('"#%2$s"', f.parent_columns), pg_temp.list('t.%I AS "#%s"', f.parent_columns),
                       pg_temp.whole(f.parent))
                    || pg_temp.changes(f.parent, f.parent_columns, '{o,d}') || ' AS o)) AS b WHERE '
                    || pg_temp.lacks_parent(f, f.conppeqop) || ') AS a WHERE EXISTS (SELECT FROM ' || children
                    || ' AS b WHERE ' || pg_temp.matches(f.conpfeqop, f.collations) || ')',
                format('removes a row of %s that %s refers to (%I)', f.parent, f.child, f.name));
        END LOOP;
    END LOOP;
END $$;

-- Triggers and rules that fire on replicas, too.
CREATE TEMP VIEW merge_triggers AS
SELECT format('ALTER TABLE ONLY %s DISABLE %s %I', rel::regclass, kind, name) AS disable,
       format('ALTER TABLE ONLY %s ENABLE %s %s %I', rel::regclass,
              CASE state WHEN 'A' THEN 'ALWAYS' ELSE 'REPLICA' END, kind, name) AS enable
  FROM (SELECT tgrelid, 'TRIGGER', tgname, tgenabled FROM pg_trigger UNION ALL
        SELECT ev_class, 'RULE', rulename, ev_enabled FROM pg_rewrite) AS t (rel, kind, name, state)
 WHERE state IN ('A', 'R') AND coalesce(pg_partition_root(rel), rel) IN (SELECT root FROM merge_tables);

-- An update of a key is a delete and an insert, so that rows can exchange their keys.
CREATE FUNCTION pg_temp.write_rows() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    t record;
    step int;
    statement text;
    triggers merge_triggers[] := ARRAY(SELECT one FROM merge_triggers AS one);
    joined CONSTANT text := 'merge_places AS p JOIN %I AS b ON b."#row" = p.r WHERE p.rel = $1 AND a.ctid = p.place';
BEGIN
    FOR statement IN SELECT disable FROM unnest(triggers) LOOP
        EXECUTE statement;
    END LOOP;
    FOR step IN 1..2 LOOP
        FOR t IN SELECT m.*, c.*, format('("#change" = ''u'' AND %s)', pg_temp.touches(m, c.fixed || ARRAY(
                            SELECT unnest(columns) FROM merge_indexes WHERE rel = m.rel))) AS is_replaced
                   FROM merge_tables AS m, LATERAL (
                        SELECT array_agg(name) FILTER (WHERE NOT is_generated) AS stored,
                               array_agg(name) FILTER (WHERE NOT is_generated AND name = ANY (assigned)) AS given,
                               array_agg(name) FILTER (WHERE NOT is_generated AND NOT is_identity) AS assignable,
                               array_agg(name) FILTER (WHERE is_identity) AS fixed
                          FROM merge_columns WHERE rel = m.rel) AS c
                  WHERE m.rel IS NOT NULL AND inserted + updated + deleted > 0 LOOP
            IF step = 1 THEN
                CONTINUE WHEN t.updated + t.deleted = 0;
                EXECUTE format('DELETE FROM ONLY %s AS a USING ' || joined || ' AND ("#change" = ''d'' OR %s)',
                               t.rel, t.staged, t.is_replaced) USING t.rel::oid;
                CONTINUE WHEN t.assignable IS NULL;
                EXECUTE format('UPDATE ONLY %s AS a SET %s FROM ' || joined || ' AND "#change" = ''u'' AND NOT %s',
                               t.rel, pg_temp.list('%1$I = b.%1$I', t.assignable), t.staged, t.is_replaced)
                  USING t.rel::oid;
                CONTINUE;
            END IF;
            FOR statement IN
                SELECT format('INSERT INTO %s %s OVERRIDING SYSTEM VALUE SELECT %s FROM %I AS b WHERE %s', t.root,
                              '(' || pg_temp.list('%I', columns) || ')', pg_temp.list('%I', columns), t.staged, rows)
                  FROM (VALUES (t.stored, t.is_replaced, t.updated), (t.given, '("#change" = ''i'')', t.inserted))
                       AS v (columns, rows, count) WHERE count > 0 LOOP
                EXECUTE statement;
            END LOOP;
        END LOOP;
    END LOOP;
    FOR statement IN SELECT enable FROM unnest(triggers) LOOP
        EXECUTE statement;
    END LOOP;
END $$;

CREATE FUNCTION pg_temp.merge() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
    f merge_foreign_keys;
    options merge_options := (SELECT o FROM merge_options AS o);
    held int8;
    changed text;
BEGIN
    SELECT string_agg(id::text, ', ') INTO changed
      FROM unnest(options.skipped) AS s (id) WHERE NOT EXISTS (SELECT FROM merge_transactions WHERE id = s.id);
    IF changed IS NOT NULL THEN
        RAISE 'skip: this script has no transaction %', changed;
    END IF;
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('ANALYZE %I', t.staged);
    END LOOP;
    ANALYZE merge_tables, merge_transactions;
    PERFORM pg_temp.check_functions(rel, NULL) FROM (
        SELECT unnest(ARRAY[child, parent]) FROM merge_foreign_keys EXCEPT SELECT rel FROM merge_tables) AS n (rel);
    UPDATE merge_sequences SET seq = to_regclass(name);
    DELETE FROM merge_sequences WHERE pg_temp.is_behind(seq, value) IS NOT TRUE
       AND (seq IN (SELECT s.seq FROM merge_serials AS s)) IS NOT TRUE;
    PERFORM pg_temp.lock_all();

    PERFORM pg_temp.read_earlier_runs();
    INSERT INTO merge_held
    SELECT g, CASE WHEN id = ANY (options.skipped) THEN 'named in -v skip'
                   ELSE 'changed definitions; repeat that, then use -v definitions_applied=1' END
      FROM merge_transactions
     WHERE id = ANY (options.skipped) OR changes_definitions AND NOT options.definitions_applied
        ON CONFLICT DO NOTHING;
    PERFORM pg_temp.check_columns(m) FROM merge_tables AS m;
    held := count(*) FROM merge_held;
    PERFORM pg_temp.locate(m) FROM merge_tables AS m WHERE rel IS NOT NULL;
    IF held < (SELECT count(*) FROM merge_held) AND NOT options.skip_changed THEN
        RAISE '%', (SELECT min(reason) FROM merge_held WHERE reason LIKE '% since the export')
              USING HINT = 'Nothing was applied. Export again, or hold such transactions back with -v skip_changed=1.';
    END IF;
    CREATE INDEX ON merge_places (place);
    ANALYZE merge_places, merge_held;

    FOR f IN TABLE merge_foreign_keys LOOP
        changed := 'INSERT INTO merge_links SELECT $1, b.r, b.g, a.r, a.g FROM '
            || pg_temp.changes(f.parent, f.parent_columns, '{i,u}') || ' AS a JOIN '
            || pg_temp.changes(f.child, f.child_columns, '{i,u}') || ' AS b ON '
            || pg_temp.matches(f.conpfeqop, f.collations);
        CONTINUE WHEN changed IS NULL;
        EXECUTE changed USING f.oid;
    END LOOP;
    ANALYZE merge_links;
    -- The other side may have given such a key to another row than this side.
    PERFORM pg_temp.hold(
        'SELECT g FROM ' || pg_temp.changes(child, child_columns, '{i,u}') || ' AS b WHERE num_nulls('
            || pg_temp.list('b."#%2$s"', child_columns) || ') = 0',
        format('refers to %s, which was not exported', parent))
       FROM merge_foreign_keys, merge_incomplete AS i
      WHERE parent IN (SELECT to_regclass(i.name) UNION SELECT relid FROM pg_partition_ancestors(to_regclass(i.name)));
    PERFORM setval(seq, value) FROM merge_sequences WHERE pg_temp.is_behind(seq, value);
    PERFORM pg_temp.renumber(s) FROM merge_serials AS s;
    PERFORM pg_temp.follow_keys();

    LOOP
        PERFORM pg_temp.discard_held();
        held := count(*) FROM merge_held;
        PERFORM pg_temp.check_constraints();
        EXIT WHEN held = (SELECT count(*) FROM merge_held);
    END LOOP;

    FOR t IN TABLE merge_tables LOOP
        EXECUTE format('UPDATE merge_tables SET (inserted, updated, deleted, merged, renumbered) = (SELECT %s, '
                       'count("#fork"), count(m.r) FILTER (WHERE "#change" <> ''o'') FROM %I '
                       'LEFT JOIN merge_renumbered AS m ON m.r = "#row") WHERE staged = $1',
                       pg_temp.list('count(*) FILTER (WHERE "#change" = %L)', '{i,u,d}'), t.staged) USING t.staged;
    END LOOP;
    PERFORM pg_temp.write_rows();
    INSERT INTO primacy_merge.transactions
    SELECT id, committed FROM merge_transactions AS m WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = m.g);
    INSERT INTO primacy_merge.keys
    SELECT id, committed, root::text, col, old, new FROM merge_keys AS k
      JOIN (SELECT DISTINCT ON (g) * FROM merge_transactions WHERE EXISTS (SELECT FROM merge_keys)
             ORDER BY g, committed) AS first USING (g)
     WHERE NOT EXISTS (SELECT FROM merge_held WHERE g = k.g);
END $$;
