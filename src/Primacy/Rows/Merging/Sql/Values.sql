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
                   'INSERT INTO merge_held SELECT "#group", $2 FROM invalid WHERE is_needed ON CONFLICT DO NOTHING',
                   c.staged, c.name, needs(c))
      USING c.type, format('a value of %s.%I is not valid for the type %s', c.root, c.name, c.staged_type);
    DROP TABLE merge_probe;
END $$;

CREATE FUNCTION convert_values(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    conversion text := (
        SELECT format('ALTER TABLE %I ', t.staged) || string_agg(
                   format('ALTER %1$I TYPE %2$s USING %1$I::%3$s', name, staged_type, format_type(type, -1)), ', ')
          FROM columns_of(t) WHERE staged_type <> 'text');
BEGIN
    IF conversion IS NOT NULL THEN
        EXECUTE conversion;
    END IF;
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation OR invalid_schema_name THEN
    PERFORM remove_invalid_values(c) FROM columns_of(t) AS c WHERE staged_type <> 'text';
    EXECUTE conversion;
END $$;

CREATE PROCEDURE convert_all_values() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM convert_values(t) FROM merge_tables AS t;
    EXECUTE concat('ANALYZE merge_transactions', (SELECT string_agg(format(', %I', staged), '') FROM merge_tables));
END $$;
