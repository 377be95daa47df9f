-- Drafts the file of decisions: a proposal and an example for each open question.

-- Undecided columns with a key of a renumbered or held row, by the value of their kind. "is_named" means that a name
-- points to exactly this parent.
CREATE TEMP TABLE merge_suspects (
    root regclass, col name, kind name, kind_value text, groups int[], parent regclass, parent_col name,
    is_named bool, is_likely bool, prefix text, value text, example text);
-- The tables that a name can point to.
CREATE TEMP TABLE merge_parents (root regclass, col name, schema name, singular text);
CREATE TEMP TABLE merge_draft (number serial, line text);

-- Returns a word of a decision, which stays on its line.
CREATE FUNCTION quote_word(word text) RETURNS text STRICT LANGUAGE sql AS $$
    SELECT CASE WHEN word ~ '^[\w.:/-]+$' THEN word
                ELSE '''' || regexp_replace(replace(word, '''', ''''''), '[[:cntrl:]]', '*', 'g') || '''' END
$$;

CREATE FUNCTION name_of(root regclass, col name) RETURNS text LANGUAGE sql AS $$
    SELECT quote_word(concat_ws('.', schema, name, col)) FROM catalog_tables WHERE rel = root
$$;

CREATE FUNCTION as_comment(words text) RETURNS text LANGUAGE sql AS $$
    SELECT '# ' || regexp_replace(left(words, 300), '[[:cntrl:]]', ' ', 'g')
$$;

-- Returns the beginning of a staged row, with one column first.
CREATE FUNCTION example_of(staged text, r int, first name) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    EXECUTE format('SELECT concat_ws('', '', %s) FROM %I WHERE "#row" = $1 AND "#change" IN (''i'', ''u'')',
                   list('%1$L || ''='' || left(%1$I::text, 60)', ARRAY(
                       SELECT name FROM merge_columns AS c WHERE c.staged = $1 ORDER BY name <> first, number LIMIT 9)),
                   staged) INTO result USING r;
    RETURN result;
END $$;

-- Returns how often the values of a column are new keys of each table. A match is open if that key is not carried as it
-- is, and close if the same transaction has created it.
CREATE FUNCTION count_matches(c merge_columns, kind name)
RETURNS TABLE (kind_value text, parent regclass, parent_col name, matches int8, close int8, groups int[], sample text[])
LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT %s::text, m.parent, m.parent_col, count(DISTINCT m.value),
               count(*) FILTER (WHERE m.transaction = m.parent_transaction AND m.parent <> m.root),
               array_agg(DISTINCT m.g) FILTER (WHERE o.is_open),
               min(ARRAY[m.r::text, m.value, left(b.%I::text, 2000)]) FILTER (WHERE o.is_open)
          FROM merge_matches AS m JOIN %I AS b ON b."#row" = m.r AND b."#change" IN ('i', 'u')
          LEFT JOIN merge_held AS own ON own.g = m.g LEFT JOIN merge_held AS h ON h.g = m.parent_group,
               LATERAL (SELECT own.reason <> '' AND (m.state <> 'new' OR h.reason <> '' AND h.g <> m.g)) AS o (is_open)
         WHERE (m.staged, m.col) = ($1, $2) GROUP BY 1, 2, 3
        $query$, coalesce('b.' || quote_ident(kind), 'NULL'), c.name, c.staged) USING c.staged, c.name;
END $$;

-- Returns the tables that a stem may be short for.
CREATE FUNCTION abbreviated(stem text) RETURNS SETOF regclass LANGUAGE sql AS $$
    SELECT root FROM merge_parents WHERE starts_with(singular, stem) AND singular !~ '_'
$$;

-- Returns the tables that the name of a column, or the value of its kind, fits best. The end of a table's name does not
-- count if the stem may be short for another one: repo_id means repository, not team_repo.
CREATE FUNCTION named_parents(c merge_columns, kind_value text) RETURNS SETOF merge_parents LANGUAGE sql AS $$
    SELECT p.* FROM merge_parents AS p, coalesce(singular(kind_value), stem_of(c.name)) AS stem, LATERAL (
           SELECT CASE WHEN p.root = c.root AND stem ~ '(^|_)(parent|root)$' THEN 2
                       WHEN p.singular ~ '(^|_)user$' AND stem ~ '^(author|creator|poster|assignee|assigned_to)$' THEN 1
                       ELSE name_score(stem, p.singular) END) AS s (score)
     WHERE score > 0 AND (p.root, p.col) <> (c.root, c.name) AND NOT is_named_as_sum(c.name)
       AND (is_named_as_key(c.name) OR kind_value IS NOT NULL OR c.form = 'integer' AND c.name !~ 's$' AND score > 1)
       AND (name_score(stem, p.singular) <> 1 OR NOT EXISTS (SELECT abbreviated(stem)))
     ORDER BY score DESC, p.schema = (SELECT schema FROM catalog_tables WHERE rel = c.root) DESC
     FETCH FIRST ROW WITH TIES
$$;

CREATE FUNCTION find_suspects(c merge_columns, kind name) RETURNS SETOF merge_suspects LANGUAGE sql AS $$
    WITH counted AS (SELECT * FROM count_matches(c, kind))
    SELECT c.root, c.name, kind, k.kind_value, k.groups, best.parent, best.parent_col,
           best.named = 1 AND (is_named_as_key(c.name) OR best.matches > 0)
               AND (c.form <> 'text' OR best.matches > 0 AND s[3] ~ '^[][{}, 0-9]*$'),
           best.named > 0 OR is_named_as_key(c.name) OR best.close > 1 AND 2 * best.close > best.matches,
           CASE WHEN s[2] ~ '^\d+$' AND s[3] !~ '^[][{}, 0-9.]*$'
                THEN substring(s[3], '("?[A-Za-z_]*[^0-9A-Za-z]{1,4})' || s[2] || '(?![0-9A-Za-z])') END,
           s[2], example_of(c.staged, s[1]::int, c.name)
      FROM (SELECT kind_value, array_agg(DISTINCT g) AS groups, min(sample) AS sample
              FROM counted, unnest(groups) AS g GROUP BY 1) AS k, LATERAL (
           SELECT parent, parent_col, coalesce(matches, 0) AS matches, close, sample, count(n.singular) OVER () AS named
             FROM (SELECT * FROM counted WHERE kind_value IS NOT DISTINCT FROM k.kind_value) AS m
             FULL JOIN named_parents(c, k.kind_value) AS n (parent, parent_col) USING (parent, parent_col)
            ORDER BY n.singular IS NULL, parent NOT IN (SELECT abbreviated(stem_of(c.name))),
                     close DESC NULLS LAST, matches DESC, parent = c.root, parent LIMIT 1) AS best,
           coalesce(best.sample, k.sample) AS s
$$;

-- Names the column and its likely parent in the reasons of the groups that it holds back.
CREATE PROCEDURE explain_suspects() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM merge_mentions) THEN
        RETURN;
    END IF;
    CREATE INDEX ON merge_mentions (staged, col);
    INSERT INTO merge_parents
    SELECT rel, attname, schema, singular(name) FROM catalog_tables JOIN pg_index ON indrelid = rel
      JOIN pg_attribute ON (attrelid, attnum) = (indrelid, indkey[0])
     WHERE indisprimary AND indnkeyatts = 1 AND NOT is_partition;
    INSERT INTO merge_suspects
    SELECT s.* FROM (SELECT c FROM merge_columns AS c WHERE (staged, name) IN (SELECT staged, col FROM merge_mentions)
                     OFFSET 0) AS mentioning, find_suspects(c, kind_of(c)) AS s;
    UPDATE merge_held AS h SET reason = format('%s.%I may refer to %s.%I', root, col, parent, parent_col)
      FROM (SELECT DISTINCT ON (g) g, root, col, parent, parent_col FROM merge_suspects, unnest(groups) AS g
             ORDER BY g, is_named DESC, is_likely DESC, root, col) AS s
     WHERE s.g = h.g AND reason = dependent_reason()
       AND NOT EXISTS (SELECT FROM merge_links JOIN merge_held AS p ON p.g = parent_group
                        WHERE child_group = h.g AND p.g <> h.g AND p.reason IS NOT NULL);
END $$;

CREATE TEMP VIEW merge_questions AS
SELECT 1 AS part, name, ARRAY[
           as_comment(format('%s is also a new key of the loser, in: %s', value, example)),
           CASE WHEN NOT is_likely THEN '#plain ' || name || condition END,
           concat(CASE WHEN NOT is_named THEN '#' END, 'reference ', name, ' ', name_of(parent, parent_col), condition,
                  ' after ' || quote_word(prefix)),
           CASE WHEN is_likely AND NOT is_named THEN '#plain ' || name || condition END] AS lines
  FROM (SELECT DISTINCT ON (root, col, kind_value) * FROM merge_suspects
         WHERE (kind IS NULL) = (kind_value IS NULL) OR NOT is_named) AS s, name_of(root, col) AS name,
       coalesce(' when ' || quote_word(kind) || ' = ' || quote_word(kind_value), '') AS condition
UNION ALL
SELECT 2, name, ARRAY[
           as_comment(format('Both sides changed it: %L at the fork, %L on the loser, %L here, in: %s',
                             CASE WHEN is_known THEN left(fork, 40) ELSE '?' END, left(loser, 40), left(kept, 40),
                             example_of(staged, r, ''))),
           format('#%s %s', propose_rule(c), name)]
  FROM (SELECT DISTINCT ON (root, col) x.*, c FROM merge_conflicts AS x
          JOIN merge_columns AS c ON (c.staged, c.name) = (x.staged, x.col) WHERE rule IS NULL) AS x,
       name_of((c).root, col) AS name
UNION ALL
SELECT DISTINCT 3, name_of(root, NULL),
       ARRAY['# By its name, this table may be a cache.', '#omit ' || name_of(root, NULL)]
  FROM merge_tables WHERE root::text ~* 'cache|session' AND has_rows(format('SELECT FROM %I WHERE "#is_held"', staged));

-- The draft begins with the given file, so that it can replace that.
CREATE PROCEDURE draft_decisions() LANGUAGE sql AS $$
    INSERT INTO merge_draft (line)
    SELECT coalesce(nullif(rtrim(decided, E'\n'), ''), concat_ws(E'\n',
        '# Decisions for a merge. Copy this file, check and edit the copy, and pass it with -v decisions=FILE.',
        '# All lines below are guesses. One that begins with # is not in effect. A name may contain *.',
        '# If all references in this database have foreign keys, one line answers for all columns: plain *.*',
        '#',
        '#   reference TABLE.COLUMN... TABLE.KEY [when COLUMN = VALUE] [after PREFIX]   follows new keys',
        '#   plain TABLE.COLUMN... [when COLUMN = VALUE]   is not a reference',
        '#   add|greatest|kept|loser TABLE.COLUMN...       the result if both sides changed it',
        '#   omit TABLE...                                 is not merged',
        '#   migrations TABLE...                           records migrations')) FROM merge_options;
    INSERT INTO merge_draft (line)
    SELECT E'\n' || array_to_string(lines, E'\n') FROM merge_questions, merge_options
     WHERE NOT array_remove(lines[2:], NULL) <@ string_to_array(decided, E'\n') ORDER BY part, name, lines[2:];
$$;
