-- Writes the lines of decisions that questions offer. They come back through the parser (ParsedLines.sql).

-- Returns a word of a decision, which stays on its line.
CREATE FUNCTION quote_word(word text) RETURNS text STRICT LANGUAGE sql AS $$
    SELECT CASE WHEN word ~ '^[\w.:/-]+$' THEN word
                ELSE '''' || printable(replace(word, '''', ''''''), '*') || '''' END
$$;

CREATE FUNCTION name_of(root regclass, col name) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN quote_word(concat_ws('.', schema, name, col)) FROM catalog_tables WHERE rel = root;
END $$;

CREATE FUNCTION for_this_loss(line text) RETURNS text LANGUAGE sql AS $$
    SELECT concat(line, ' at ' || (SELECT fork FROM merge_branch))
$$;

CREATE FUNCTION for_transactions(verb text, ids int8[]) RETURNS text LANGUAGE sql AS $$
    SELECT format('%s %s at %s', verb, array_to_string(ids, ' '), exact_time(committed)) FROM merge_transactions
     WHERE id = ids[1]
$$;
