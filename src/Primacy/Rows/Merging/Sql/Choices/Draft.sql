-- Writes lines of decisions, and drafts their file from the open questions.

CREATE TEMP TABLE merge_draft (number serial, line text);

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

CREATE FUNCTION as_comment(words text) RETURNS text LANGUAGE sql AS $$
    SELECT '# ' || printable(left(words, 2000))
$$;

-- Returns the words that limit a decision to a slot.
CREATE FUNCTION clauses_of(s merge_slots) RETURNS text LANGUAGE sql AS $$
    SELECT concat(' when ' || quote_word(s.kind) || ' = ' || quote_word(s.kind_value),
                  ' after ' || quote_word(nullif(s.prefix, '')))
$$;

CREATE FUNCTION reference_line(s merge_slots, c merge_candidates) RETURNS text LANGUAGE sql AS $$
    SELECT format('reference %s %s%s', name_of(s.root, s.col), name_of(c.parent, c.parent_col), clauses_of(s))
$$;

-- The draft begins with the given file, so that it can replace that.
CREATE PROCEDURE draft_decisions() LANGUAGE sql AS $$
    INSERT INTO merge_draft (line)
    SELECT coalesce(nullif(rtrim(decided, E'\n'), ''), concat_ws(E'\n',
        '# Decisions for a merge. Copy this file, check and edit the copy, and pass it with -v decisions=FILE.',
        '# All lines below are guesses. One that begins with # is not in effect. A name may contain *.',
        '# If all references in this database have foreign keys, one line answers for all columns: plain *.*',
        '#', (SELECT string_agg('#   ' || verb || ' ' || usage, E'\n') FROM merge_verbs))) FROM merge_options;
    INSERT INTO merge_draft (line)
    SELECT array_to_string(ARRAY['', as_comment(q.question), as_comment('Example: ' || example)]
                           || ARRAY(SELECT as_comment(unnest(work))) || lines, E'\n')
      FROM merge_questions AS q, merge_options, LATERAL (
           SELECT coalesce(
               (SELECT array_agg(line ORDER BY id, i)
                  FROM merge_items,
                       unnest(ARRAY[as_comment(content), '#' || same, '#' || other]) WITH ORDINALITY AS l (line, i)
                 WHERE subject = q.subject),
               (SELECT array_agg(CASE WHEN is_proposed THEN line ELSE '#' || line END ORDER BY number)
                  FROM merge_choices WHERE question = q.number)) AS lines) AS c
     WHERE NOT lines <@ string_to_array(decided, E'\n') ORDER BY q.number;
$$;
