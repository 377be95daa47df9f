-- Prints lost rows for people. Every such text is built here, so that none has a secret or a control character.

-- Returns a part of a value, around a place.
CREATE FUNCTION excerpt(value text, place int, size int = 60) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT CASE WHEN length(value) <= size THEN value ELSE cut_out(value, place, size) END
$$;

CREATE FUNCTION cut_out(value text, place int, size int) RETURNS text IMMUTABLE STRICT LANGUAGE sql AS $$
    SELECT CASE WHEN start > 1 THEN '...' ELSE '' END || substr(value, start, size)
           || CASE WHEN length(value) >= start + size THEN '...' ELSE '' END
      FROM greatest(1, least(place - size / 2, length(value) - size + 1)) AS start
$$;

-- A token is masked before the cut, which could leave a part that does not look like one.
CREATE FUNCTION show_value(value text, hint text) RETURNS text LANGUAGE sql AS $$
    SELECT coalesce(excerpt(mask(CASE hint WHEN 'secret' THEN value ELSE left(value, 4000) END, hint), 1), 'NULL')
$$;

-- Returns an expression that shows values of a staged row on one line, as in: id=7, name=Ann. The condition selects
-- the columns, and is formatted with the name and the number of each.
CREATE FUNCTION describe_row(staged text, alias text, columns name[], condition text = 'true') RETURNS text
LANGUAGE sql AS $$
    SELECT format($text$printable(array_to_string(ARRAY[%s]::text[], ', '))$text$, string_agg(
               format('CASE WHEN %s THEN %L || show_value(%s.%I::text, %L) END', format(condition, col, i),
                      quote_ident(col) || '=', alias, col, hint_in(staged, col)), ', ' ORDER BY i))
      FROM unnest(columns) WITH ORDINALITY AS c (col, i)
$$;

-- Replaces the control characters. The class "cntrl" has the codes 80 to 9F in every encoding, but in SQL_ASCII these
-- are parts of characters in UTF-8, and in the encodings of Windows and KOI8 they are signs and letters.
CREATE FUNCTION printable(words text, replacement text = ' ') RETURNS text STABLE LANGUAGE sql AS $$
    SELECT regexp_replace(words, CASE WHEN getdatabaseencoding() = 'SQL_ASCII' THEN '[\x01-\x1F\x7F]|\xC2[\x80-\x9F]'
                                      WHEN getdatabaseencoding() ~ '^(WIN|KOI8)' THEN '[\x01-\x1F\x7F]'
                                      ELSE '[[:cntrl:]]' END, replacement, 'g')
$$;

-- Returns the beginning of a staged row, with one column first. Of that column, it shows the part with a key.
CREATE FUNCTION example_of(staged text, r int, first name, prefix text = NULL, key text = NULL) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    is_around_key bool := key IS NOT NULL AND hint_in(staged, first) <> 'secret';
    others name[] := ARRAY(SELECT name FROM merge_columns AS c
                            WHERE c.staged = $1 AND (name <> first OR NOT is_around_key)
                            ORDER BY name <> first, number LIMIT 9);
    result text;
BEGIN
    EXECUTE format('SELECT concat_ws('', '', %s, nullif(%s, '''')) FROM %I AS b '
                   'WHERE ("#row" = $1) IS NOT FALSE AND "#change" IN (''i'', ''u'')',
                   CASE WHEN is_around_key
                        THEN format('(SELECT %1$L || ''='' || excerpt(v, place_of(v, $2, $3)) '
                                    'FROM mask(b.%1$I::text, %2$L) AS v)', first, hint_in(staged, first))
                        ELSE 'NULL' END,
                   describe_row(staged, 'b', others, 'b.%1$I IS NOT NULL'), staged) INTO result USING r, prefix, key;
    RETURN result;
END $$;
