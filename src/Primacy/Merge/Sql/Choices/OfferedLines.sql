-- Writes the lines of decisions that questions offer. They come back through the parser (ParsedLines.sql).

-- Returns a word of a decision, which stays on its line.
CREATE FUNCTION quote_word(word text) RETURNS text STRICT LANGUAGE sql AS $$
    SELECT CASE WHEN word ~ '^[\w.:/-]+$' THEN word
                ELSE '''' || regexp_replace(replace(word, '''', ''''''), '[[:cntrl:]]', '*', 'g') || '''' END
$$;

CREATE FUNCTION name_of(root regclass, col name) RETURNS text LANGUAGE sql AS $$
    SELECT quote_word(concat_ws('.', schema, name, col)) FROM catalog_tables WHERE rel = root
$$;

CREATE FUNCTION for_this_loss(line text) RETURNS text LANGUAGE sql AS $$
    SELECT concat(line, ' at ' || (SELECT fork FROM merge_branch))
$$;

CREATE FUNCTION for_transactions(verb text, ids int8[]) RETURNS text LANGUAGE sql AS $$
    SELECT format('%s %s at %s', verb, array_to_string(ids, ' '), exact_time(committed)) FROM merge_transactions
     WHERE id = ids[1]
$$;

-- Returns the words that limit a decision to a slot.
CREATE FUNCTION clauses_of(s merge_slots) RETURNS text LANGUAGE sql AS $$
    SELECT concat(' when ' || quote_word(s.kind) || ' = ' || quote_word(s.kind_value),
                  ' after ' || quote_word(nullif(s.prefix, '')))
$$;

CREATE FUNCTION reference_line(s merge_slots, c merge_candidates) RETURNS text LANGUAGE sql AS $$
    SELECT format('reference %s %s%s', name_of(s.root, s.col), name_of(c.parent, c.parent_col), clauses_of(s))
$$;
