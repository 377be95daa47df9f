-- Builds parts of queries. Those that name a table of the application or a type are for run_as_owner.
--
-- Functions that run for each table or column are in PL/pgSQL, here and elsewhere, because that keeps their plans.

-- The row of this server that an update or delete applies to, unless it is held back.
CREATE TEMP TABLE merge_places (r int, g int, rel oid, place tid);

-- Formats each item, with its number as the second argument.
CREATE FUNCTION list(pattern text, items text[], separator text = ', ') RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN string_agg(format(pattern, item, i), separator ORDER BY i) FROM unnest(items) WITH ORDINALITY AS n (item, i);
END $$;

-- Compares the columns #1, #2, ... of "a" and "b" with exactly the operators of an index or foreign key.
CREATE FUNCTION matches(operators oid[], collations oid[], has_equal_nulls bool = false) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    RETURN string_agg(format('(a."#%1$s"%2$s OPERATOR(%3$s.%4$s) b."#%1$s"%5$s%6$s%7$s)', i,
               CASE WHEN l.typtype <> 'p' THEN '::' || format_type(l.oid, -1) END, oprnamespace::regnamespace, oprname,
               CASE WHEN r.typtype <> 'p' THEN '::' || format_type(r.oid, -1) END,
               ' COLLATE ' || nullif(collations[i], 0)::regcollation::text,
               CASE WHEN has_equal_nulls THEN format(' OR a."#%1$s" IS NULL AND b."#%1$s" IS NULL', i) END), ' AND ')
      FROM generate_subscripts(operators, 1) AS i JOIN pg_operator AS o ON o.oid = operators[i]
      JOIN pg_type AS l ON l.oid = oprleft JOIN pg_type AS r ON r.oid = oprright;
END $$;

-- Returns a condition for the changes (as "b") that set or remove one of these columns.
CREATE FUNCTION touches(t merge_tables, columns name[]) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN format('coalesce(b."#columns" && %L, true)',
                  ARRAY(SELECT i FROM generate_subscripts(t.columns, 1) AS i WHERE t.columns[i] = ANY ($2)));
END $$;

-- Names a table with its partitions, but without tables that inherit from it.
CREATE FUNCTION whole(rel regclass) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || rel FROM pg_class WHERE oid = rel;
END $$;

-- Returns a query of the rows that the merge leaves as they are.
CREATE FUNCTION kept(rel regclass, selected text, condition text = 'true') RETURNS text LANGUAGE sql AS $$
    SELECT format('(SELECT %s FROM %s AS t WHERE (%s) AND NOT EXISTS (SELECT FROM merge_places AS p '
                  'WHERE p.rel = t.tableoid AND p.place = t.ctid))', selected, whole(rel), condition)
$$;

-- Returns a condition for the staged rows (as "b") that are the transactions' own changes, or else for the net changes.
-- The only change of a row is both.
CREATE FUNCTION is_in_view(is_net bool) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT CASE WHEN is_net THEN 'b."#net" IS NULL' ELSE 'b."#group" >= ' || carried_group()::text END
$$;

-- Returns a query of the changes of a table that are not held back, with the types of its columns.
CREATE FUNCTION typed(t merge_tables, kinds text, is_net bool = false) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN format('(SELECT "#row", "#group", "#change", "#columns" %s FROM %I AS b '
                  'WHERE "#change" = ANY (%L) AND NOT "#is_held" AND %s)',
                  string_agg(format(', %s AS %I', typed, name), ''), t.staged, kinds, is_in_view(is_net))
      FROM columns_of(t);
END $$;

CREATE FUNCTION net_rows(t merge_tables, kinds text) RETURNS text LANGUAGE sql AS $$ SELECT typed(t, kinds, true) $$;

-- Returns the expression that turns a value of a column into its staged form.
CREATE FUNCTION untyped(c merge_columns, value text) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN c.is_opaque THEN format('CASE WHEN num_nulls(%1$s) = 0 THEN concat(%1$s) END', value)
                ELSE value END
$$;

-- Returns a query of the changes of a table and its partitions, with these columns as #1, #2, ...; null without any.
CREATE FUNCTION changes(rel regclass, columns name[], kinds text, touching bool = true, is_net bool = false)
RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN '(' || string_agg(format(
               'SELECT "#row" AS r, "#group" AS g, %s FROM %I AS b WHERE "#change" = ANY (%L) AND NOT "#is_held" '
               'AND %s AND %s', list('%s AS "#%s"', ARRAY(
                   SELECT typed FROM unnest($2) WITH ORDINALITY AS n (name, i) JOIN merge_columns AS c USING (name)
                    WHERE c.staged = t.staged ORDER BY i)),
               staged, kinds, is_in_view(is_net),
               CASE WHEN touching THEN touches(t, $2) ELSE 'true' END), ' UNION ALL ') || ')'
      FROM merge_tables AS t WHERE root = root_of($1) AND $1 = ANY (ancestors);
END $$;

CREATE FUNCTION net_changes(rel regclass, columns name[], kinds text, touching bool = true) RETURNS text
LANGUAGE sql AS $$ SELECT changes(rel, columns, kinds, touching, true) $$;

-- Returns a condition for the staged rows (as "b") in which the loser has set a column.
CREATE FUNCTION sets(c merge_columns, is_net bool = false) RETURNS text LANGUAGE sql AS $$
    SELECT format('((b."#change" = ''i'' OR b."#change" = ''u'' AND %s = ANY (b."#columns")) AND %s)',
                  coalesce(c.number, 0), is_in_view(is_net))
$$;

-- Returns a condition for the staged rows (as "b") that cannot be carried without their value of a column.
CREATE FUNCTION needs(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN c.name = ANY (matched) THEN 'true' ELSE touches(t, ARRAY[c.name]) END
      FROM merge_tables AS t WHERE staged = c.staged
$$;

CREATE FUNCTION has_rows(query text) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
    result bool;
BEGIN
    EXECUTE format('SELECT EXISTS (%s)', query) INTO result;
    RETURN result;
END $$;
