-- Converts the staged texts to the built-in types of this server's columns. A value that its type rejects holds back
-- only its own group. Definitions.sql checks the values of other types.

-- A cast to a type with a length would cut a text off. An assignment raises an error instead.
CREATE FUNCTION is_assignable(value text, type regtype) RETURNS bool STRICT LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('EXPLAIN INSERT INTO merge_probe VALUES (%L::%s)', value, format_type(type, -1));
    RETURN true;
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation OR invalid_schema_name THEN
    RETURN false;
END $$;

CREATE FUNCTION remove_invalid_values(c merge_columns) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TEMP TABLE merge_probe (value %s)', c.staged_type);
    EXECUTE format('WITH invalid AS (UPDATE %1$I AS b SET %2$I = NULL WHERE NOT is_assignable(%2$I, $1) '
                   'RETURNING "#group", %3$s AS is_needed) '
                   'INSERT INTO merge_held SELECT "#group", $2, $3, $4 FROM invalid WHERE is_needed '
                   'ON CONFLICT DO NOTHING', c.staged, c.name, needs(c))
      USING c.type, format('a value of %s.%I is not valid for the type %s', c.root, c.name, c.staged_type),
            'invalid-value'::text, c.root;
    DROP TABLE merge_probe;
END $$;

-- The name of a staged table's texts after the conversion. The journal saves the loser's own values from there.
CREATE FUNCTION original_of(t merge_tables) RETURNS text LANGUAGE sql AS $$ SELECT t.staged || '_original' $$;

CREATE FUNCTION copy_converted(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    definitions text;
    converted text;
BEGIN
    SELECT string_agg(format('%I %s %s', attname, coalesce(staged_type, format_type(atttypid, -1)),
                             CASE attname WHEN '#is_held' THEN 'DEFAULT false' END), ', ' ORDER BY attnum),
           string_agg(concat(quote_ident(attname), '::' || format_type(type, -1)), ', ' ORDER BY attnum)
      INTO definitions, converted
      FROM pg_attribute LEFT JOIN columns_of(t) ON name = attname AND NOT is_opaque
     WHERE attrelid = t.staged::regclass AND attnum > 0 AND NOT attisdropped;
    EXECUTE format('ALTER TABLE %1$I RENAME TO %2$I; CREATE TEMP TABLE %1$I (%3$s); '
                   'INSERT INTO %1$I SELECT %4$s FROM %2$I',
                   t.staged, original_of(t), definitions, converted);
    EXECUTE format($query$
        UPDATE merge_tables SET (modifications, has_steps) = (
            SELECT coalesce(array_agg(DISTINCT "#change") FILTER (WHERE "#change" <> 'i'), '{}'), count("#net") > 0
              FROM %I WHERE "#change" <> 'i' OR "#net" IS NOT NULL)
         WHERE staged = $1
        $query$, t.staged)
      USING t.staged;
END $$;

CREATE FUNCTION convert_values(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    BEGIN
        PERFORM copy_converted(t);
    EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation OR invalid_schema_name THEN
        PERFORM remove_invalid_values(c) FROM columns_of(t) AS c WHERE staged_type <> 'text';
        PERFORM copy_converted(t);
    END;
EXCEPTION WHEN program_limit_exceeded THEN
    EXECUTE format('INSERT INTO merge_wide_rows SELECT %1$L, "#row", "#group", "#transaction" FROM %1$I', t.staged);
    PERFORM hold_wide_rows(t);
    PERFORM copy_converted(t);
END $$;

CREATE PROCEDURE convert_all_values() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM hold_wide_rows(t) FROM merge_tables AS t WHERE staged IN (SELECT staged FROM merge_wide_rows);
    PERFORM convert_values(t) FROM merge_tables AS t;
    EXECUTE concat('ANALYZE merge_transactions', (
        SELECT string_agg(format(', %I, %I ("#row", "#change")', staged, original_of(t)), '')
          FROM merge_tables AS t));
END $$;
