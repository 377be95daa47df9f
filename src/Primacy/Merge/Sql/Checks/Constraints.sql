-- Holds back the groups that would violate a constraint. The server does not check foreign keys while a merge writes.

-- A later version of PostgreSQL may add a kind of constraint, or a flag that changes the meaning of one, as conperiod
-- did. Triggers.sql has the constraint triggers (t).
CREATE PROCEDURE hold_unknown_constraints() LANGUAGE sql AS $$
    SELECT hold(format('SELECT "#group" FROM %I', (t).staged),
                format('this version of Primacy cannot check the constraint %I of %s', conname, conrelid::regclass),
                'check', (t).root)
      FROM merge_writable JOIN pg_constraint AS k ON ARRAY[conrelid, confrelid]::regclass[] && (t).ancestors
     WHERE contype NOT IN ('c', 'f', 'n', 'p', 't', 'u', 'x') OR contype = 'f' AND confmatchtype NOT IN ('f', 's')
        OR EXISTS (SELECT FROM jsonb_each(to_jsonb(k))
                    WHERE value = 'true' AND key NOT IN ('condeferrable', 'condeferred', 'conenforced', 'conislocal',
                                                         'connoinherit', 'conperiod', 'convalidated'))
$$;

-- A row in the default partition prevents the creation of its proper one, so a new key must not move it there.
CREATE FUNCTION check_partition(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    bounds CONSTANT text :=
        'SELECT string_agg(coalesce(pg_get_partition_constraintdef(p), ''true''), '' OR '') FROM unnest(%L::oid[]) p';
    moved text := format('SELECT "#group" FROM %s AS b WHERE NOT (%s)', net_rows(t, '{i,u}'),
                         ask_owner(t.rel, format(bounds, ARRAY[t.rel::oid])));
    proper oid[];
    defaults text;
BEGIN
    IF NOT EXISTS (SELECT FROM ask_owner(t.rel, moved || ' LIMIT 1')) THEN
        RETURN;
    END IF;
    SELECT array_agg(relid::oid) FILTER (WHERE partdefid IS NULL), string_agg(partdefid::regclass::text, ', ')
      INTO proper, defaults
      FROM pg_partition_tree(t.root) LEFT JOIN pg_partitioned_table ON partdefid = relid WHERE isleaf;
    PERFORM hold_as_owner(t.rel, format('%s AND NOT (%s)', moved, coalesce(condition, 'false')),
                          format('a row of %s has no partition%s; create one', t.root, ' but ' || defaults),
                          'no-partition')
       FROM ask_owner(t.rel, format(bounds, proper)) AS condition;
END $$;

-- Returns a query of the groups that violate a check. It sees each row as the server would: under the name of the
-- table, with its columns in their order, and with generated values. The default of a column that the loser lacks is
-- not known before the insert, so the server itself checks that.
CREATE FUNCTION violations_of(t merge_tables, k pg_constraint) RETURNS text LANGUAGE sql AS $$
    SELECT format('SELECT "#group" FROM (SELECT *, %L::oid AS tableoid FROM %s AS b OFFSET 0) AS "#b" '
                  'WHERE NOT (SELECT %s FROM (SELECT %s) AS %I)', t.rel::oid,
                  net_rows(t, CASE WHEN bool_or(number IS NULL AND has_default AND NOT is_generated
                                                AND k.conkey && ARRAY[attnum, 0::int2])
                                   THEN '{u}' ELSE '{i,u}' END),
                  pg_get_expr(k.conbin, k.conrelid),
                  string_agg(CASE WHEN is_generated
                                  THEN format('(%s)::%s%s AS %I', pg_get_expr(adbin, adrelid), declared_type,
                                              ' COLLATE ' || nullif(attcollation, 0)::regcollation::text, name)
                                  ELSE quote_ident(name) END, ', ' ORDER BY attnum),
                  (SELECT relname FROM pg_class WHERE oid = t.rel))
      FROM columns_of(t) JOIN pg_attribute ON (attrelid, attname) = (t.rel, name)
      LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
$$;

-- Checks what depends on one row only.
CREATE FUNCTION check_rows(t merge_tables) RETURNS void LANGUAGE sql AS $$
    SELECT hold(format('SELECT "#group" FROM %I AS b WHERE %I IS NULL AND %s', t.staged, name, sets(c, true)),
                format('the column %s.%I needs a value', t.name, name), 'no-value', t.root), blame_steps(ARRAY[name])
      FROM columns_of(t) AS c WHERE t.has_steps AND is_required AND NOT is_generated AND number > 0;
    SELECT check_values(c, declared_type, sets(c, true) || ' AND NOT "#is_held"'), blame_steps(ARRAY[name])
      FROM columns_of(t) AS c WHERE is_domain;
    SELECT hold_as_owner(t.rel, violations_of(t, k), format('a row of %s would violate %I', t.name, conname), 'check'),
           blame_steps(names(conrelid, conkey))
      FROM pg_constraint AS k WHERE conrelid = t.rel AND contype = 'c' AND is_enforced(k);
    SELECT check_limits($1, c) FROM merge_checked_sums WHERE (c).staged = $1.staged;
    SELECT check_partition(t), blame_steps(partition_keys(t.ancestors)) WHERE t.rel <> t.root;
$$;

CREATE FUNCTION check_index(t merge_tables, i merge_indexes) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    selected text := list('%s AS "#%s"', i.expressions);
    -- A hypertable has its rows in its chunks, and compressed ones have no ctid.
    present text := CASE WHEN is_hypertable(t)
                         THEN format('(SELECT %s FROM %s WHERE %s)', selected, t.rel, i.condition)
                         ELSE kept(t.rel, selected, i.condition) END;
    rows int[] := ARRAY(SELECT ask_owner(t.rel, format(
        'SELECT r FROM (SELECT "#row" AS r, %s FROM %s AS b WHERE %s AND (%s)) AS b '
        'WHERE EXISTS (SELECT FROM %s AS a WHERE %s)', selected, net_rows(t, '{i,u}'), touches(t, i.columns),
        i.condition, present, matches(i.operators, i.collations, i.has_equal_nulls)))::int);
BEGIN
    -- A row that a client has updated since it was read seems to clash with itself. It is checked under the locks.
    IF rows <> '{}' AND t.modifications <> '{}' THEN
        rows := ARRAY(SELECT unnest(rows) EXCEPT SELECT find_changed_rows(t));
    END IF;
    -- So is a row whose key a client has just drawn. A dry run with a single snapshot does not see that client's row.
    IF rows <> '{}' AND NOT has_locks() AND current_setting('transaction_isolation') = 'read committed' THEN
        rows := ARRAY(SELECT unnest(rows) EXCEPT SELECT find_overtaken_rows(t, i.columns));
    END IF;
    IF rows <> '{}' THEN
        PERFORM hold(format('SELECT "#group" FROM %I WHERE "#row" IN (SELECT unnest(%L::int[]))', t.staged, rows),
                     format('a key of %s belongs to another row', i.name), 'key-taken', t.root);
        PERFORM blame_steps(i.columns);
    END IF;
END $$;

-- Returns a condition: a query (as "a") has no parent for "b". A period may need several, which together cover it.
CREATE FUNCTION lacks(query text, f merge_foreign_keys, operators oid[]) RETURNS text LANGUAGE sql AS $$
    SELECT format(CASE WHEN query IS NULL THEN 'true'
                       WHEN f.has_period
                       THEN '(b."#%3$s" <@ (SELECT range_agg(a."#%3$s") FROM %1$s AS a WHERE %2$s)) IS NOT TRUE'
                       ELSE 'NOT EXISTS (SELECT FROM %1$s AS a WHERE %2$s)' END,
                  query, matches(operators, f.collations), cardinality(operators))
$$;

-- Returns a query of the groups that write a child without a parent.
CREATE FUNCTION groups_without_parent(f merge_foreign_keys) RETURNS text LANGUAGE sql AS $$
    SELECT 'SELECT g FROM ' || net_changes(f.child, f.child_columns, '{i,u}') || ' AS b WHERE ('
           || list('b."#%2$s" IS NOT NULL', f.child_columns, CASE WHEN f.is_full_match THEN ' OR ' ELSE ' AND ' END)
           || ') AND ' || CASE WHEN f.has_period AND written IS NOT NULL
                               THEN lacks(format('(SELECT %s FROM %s AS w UNION ALL %s)',
                                                 list('"#%2$s"', f.parent_columns), written, present), f, f.conpfeqop)
                               ELSE lacks(written, f, f.conpfeqop) || ' AND ' || lacks(present, f, f.conpfeqop) END
      FROM net_changes(f.parent, f.parent_columns, '{i,u}', false) AS written,
           kept(f.parent, list('%I AS "#%s"', f.parent_columns)) AS present
$$;

-- Returns queries of the groups that take the parent from a child which stays.
CREATE FUNCTION groups_removing_parents(f merge_foreign_keys) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
    last int := cardinality(f.parent_columns);
    replaced text := net_changes(f.parent, f.parent_columns, '{k}');
    is_removed text := lacks(net_changes(f.parent, f.parent_columns, '{i,u}', false), f, f.conppeqop);
    removed text := 'SELECT g FROM (SELECT * FROM ' || replaced || ' AS b WHERE ' || is_removed || ') AS a WHERE ';
    updated_children text :=
        net_changes(f.child, f.child_columns, '{u}', false) || ' AS b WHERE ' || matches(f.conpfeqop, f.collations);
    rows int[];
    periods text[];
BEGIN
    SELECT array_agg(r), array_agg(period) INTO rows, periods FROM find_referred_rows(f);
    IF NOT f.has_period THEN
        RETURN QUERY SELECT removed || format('r IN (SELECT unnest(%L::int[]))', rows) WHERE rows IS NOT NULL;
        RETURN NEXT removed || 'EXISTS (SELECT FROM ' || updated_children || ')';
        RETURN;
    END IF;
    -- The parents of a key do not overlap. So what a replaced parent has covered of a child, the written ones must.
    RETURN QUERY
    SELECT format('SELECT g FROM (SELECT g, %1$s, a."#%2$s" * c.period AS "#%2$s" FROM %3$s AS a %4$s) AS b WHERE %5$s',
                  list('a."#%2$s"', f.parent_columns[:last - 1]), last, replaced, children, is_removed)
      FROM pg_attribute, base_type(atttypid, -1) AS base, LATERAL (VALUES
           (format('JOIN unnest(%L::int[], %L::%s[]) AS c (r, period) USING (r)', rows, periods, base.type::regtype)),
           (format(', LATERAL (SELECT b."#%s" FROM ', last) || updated_children || ') AS c (period)')) AS j (children)
     WHERE (attrelid, attname) = (f.child, f.child_columns[last]) AND num_nulls(replaced, children) = 0;
END $$;

-- Each query reads one of the two tables, since their owners may differ. It is null if nothing is to be checked.
CREATE FUNCTION check_foreign_key(f merge_foreign_keys) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM hold_as_owner(f.parent, groups_without_parent(f),
                          format('refers to a row of %s that does not exist (%I)', f.parent, f.name), 'parent-missing');
    PERFORM blame_steps(f.child_columns);
    IF EXISTS (SELECT FROM merge_places) THEN
        PERFORM hold_as_owner(f.child, groups,
                              format('removes a row of %s that %s refers to (%I)', f.parent, f.child, f.name),
                              'referred-to') FROM groups_removing_parents(f) AS groups;
    END IF;
    PERFORM blame_steps(f.parent_columns);
END $$;

-- A group that is held back can make others violate a key, so the checks repeat until they find nothing.
CREATE PROCEDURE check_keys() LANGUAGE plpgsql AS $$
DECLARE
    held int8;
    is_first bool := true;
BEGIN
    LOOP
        CALL spread_holds();
        CALL fold_nets(folds_all => false);
        held := count(*) FROM merge_held;
        PERFORM check_rows(t) FROM merge_folded_tables;
        -- In a table that only gets inserts, no hold can make a key clash.
        PERFORM check_index(t, i) FROM merge_writable JOIN merge_indexes AS i ON i.rel = (t).rel
          WHERE is_first OR (t).modifications <> '{}';
        is_first := false;
        PERFORM check_freed_keys(t, i) FROM merge_writable JOIN merge_indexes AS i ON i.rel = (t).rel
          WHERE (t).has_steps;
        PERFORM mark_parents(t) FROM merge_modified;
        PERFORM check_foreign_key(f) FROM merge_foreign_keys AS f WHERE is_enforced;
        PERFORM hold_used_parents(t), blame_steps('{}') FROM merge_modified;
        EXIT WHEN held = (SELECT count(*) FROM merge_held);
    END LOOP;
END $$;

CREATE PROCEDURE check_all_rows() LANGUAGE plpgsql AS $$
BEGIN
    CALL spread_holds();
    CALL fold_nets(folds_all => true);
    PERFORM check_rows(t) FROM merge_writable;
END $$;

CREATE PROCEDURE check_constraints() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM drop_overruled_cells(t) FROM merge_replayed
      WHERE (t).staged IN (SELECT staged FROM merge_conflicts WHERE net IS NOT NULL);
    CALL hold_unknown_constraints();
    CALL check_all_rows();
    CALL check_keys();
END $$;
