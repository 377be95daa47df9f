-- Asks whether a value refers to a lost row whose key is not applied as it is (Mentions.sql).

-- Returns the words that limit a decision to a slot.
CREATE FUNCTION clauses_of(s merge_slots) RETURNS text LANGUAGE sql AS $$
    SELECT concat(' when ' || quote_word(s.kind) || ' = ' || quote_word(s.kind_value),
                  ' after ' || quote_word(nullif(s.prefix, '')))
$$;

CREATE FUNCTION reference_line(s merge_slots, c merge_candidates) RETURNS text LANGUAGE sql AS $$
    SELECT format('reference %s %s%s', name_of(s.root, s.col), name_of(c.parent, c.parent_col), clauses_of(s))
$$;

-- Returns the place of a key in a value: after its prefix if it has one, and not within a longer word or number.
CREATE FUNCTION place_of(value text, prefix text, key text) RETURNS int LANGUAGE sql AS $$
    SELECT 1 + length(regexp_replace(value, format('%s%s(?![0-9A-Za-z]).*', CASE WHEN prefix <> ''
                          THEN '(?<=' || quote_pattern(prefix) || ')' ELSE '(?<![0-9A-Za-z])' END,
                          quote_pattern(key)), ''))
$$;

-- Returns a value of a slot before and after it has followed the new keys of a parent; null if none would change.
CREATE FUNCTION preview(s merge_slots, parent regclass, parent_col name) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    m record;
    before text;
    after text;
    place int;
BEGIN
    SELECT staged, r, value, k.root, k.col INTO m
      FROM merge_mentions, origin_of(parent, parent_col) AS o JOIN merge_keys AS k USING (root, col)
     WHERE slot = s.slot AND old::text = value ORDER BY r LIMIT 1;
    IF NOT FOUND OR hint_in(m.staged, s.col) = 'secret' THEN
        RETURN NULL;
    END IF;
    EXECUTE format('SELECT %I::text FROM %I WHERE "#row" = $1 AND "#change" IN (''i'', ''u'')', s.col, m.staged)
       INTO before USING m.r;
    after := mask(replace_keys(before, key_pattern(nullif(s.prefix, '')), m.root, m.col), hint_in(m.staged, s.col));
    before := mask(before, hint_in(m.staged, s.col));
    place := place_of(before, s.prefix, m.value);
    RETURN format(': %s becomes %s', excerpt(before, place), excerpt(after, place));
END $$;

-- The matches with a key that is not carried as it is. The key of a held row matters only to a group that has no other
-- reason to be held back.
CREATE TEMP VIEW merge_suspect_matches AS
SELECT m.* FROM merge_matches AS m JOIN merge_held AS own ON own.g = m.g
  LEFT JOIN merge_held AS h ON h.g = m.parent_group
 WHERE m.g IN (SELECT g FROM merge_open)
   AND m.g NOT IN (SELECT child_group FROM merge_links JOIN merge_held AS p ON p.g = parent_group
                    WHERE p.g <> child_group AND p.code = 'skipped')
   AND (m.state <> 'new'
        OR h.state = 'held' AND h.g <> m.g AND own.code IN ('dependent', 'possible-reference')
           AND m.g NOT IN (SELECT child_group FROM merge_links JOIN merge_held AS p ON p.g = parent_group
                            WHERE p.g <> child_group AND p.state = 'held'));

CREATE TEMP VIEW merge_suspects AS
SELECT slot, array_agg(DISTINCT g) AS groups, bool_or(state <> 'new') AS is_cause,
       min(ARRAY[staged, r::text, value, parent::text]) AS example FROM merge_suspect_matches GROUP BY slot;

CREATE FUNCTION likely_parents(s merge_slots) RETURNS merge_candidates[] LANGUAGE sql AS $$
    SELECT ARRAY(SELECT c FROM merge_candidates AS c
                  WHERE slot = s.slot AND (score > 0 OR (parent, parent_col) IN (
                            SELECT parent, parent_col FROM merge_matches WHERE slot = s.slot))
                  ORDER BY (share < 0.5) IS TRUE, score > 1 DESC, (share >= 0.95) IS TRUE DESC,
                           -- Of user and issue_user, poster_id rather means the first.
                           CASE WHEN score = 1 AND share >= 0.95 THEN length(parent::text) END,
                           matches = 0, score DESC, close DESC, matches DESC, parent = s.root, parent LIMIT 5)
$$;

CREATE FUNCTION choices_for(s merge_slots, parents merge_candidates[], OUT labels text[], OUT lines text[])
LANGUAGE sql AS $$
    WITH facts AS (
        SELECT s.prefix <> '' OR count(*) > 0 AS is_partial, 'plain ' || name_of(s.root, s.col) AS plain
          FROM merge_slots WHERE (root, col) = (s.root, s.col) AND prefix <> '')
    SELECT array_agg(label ORDER BY place), array_agg(line ORDER BY place)
      FROM facts CROSS JOIN generate_series(1, 7) AS n (place) LEFT JOIN LATERAL (
        SELECT i, format(CASE WHEN s.prefix IS NULL OR s.prefix = '' AND NOT is_separable(s)
                              THEN 'Yes, every key in it refers to %s%s' ELSE 'Yes, to %s%s' END,
                         name_of(parents[i].parent, parents[i].parent_col),
                         preview(s, parents[i].parent, parents[i].parent_col)), reference_line(s, parents[i])
          FROM generate_subscripts(parents, 1) AS i
         WHERE (s.prefix <> '' OR is_partial IS NOT TRUE)
           AND NOT EXISTS (SELECT FROM merge_columns WHERE (root, name, form) = (s.root, s.col, 'bytes'))
        UNION ALL
        SELECT 6, CASE WHEN is_rest THEN 'No, but ask about numbers after a word, as in "order 41"'
                       ELSE 'No, leave the value as it is' END,
               concat(plain, clauses_of(s), CASE WHEN is_rest THEN ' after ''''' END)
          FROM (SELECT s.prefix IS NULL AND NOT is_secret(s) OR is_partial AND s.prefix = '') AS r (is_rest)
        UNION ALL
        SELECT 7, 'No, and nothing else in this column does', plain WHERE is_partial IS NOT FALSE
    ) AS choices (place, label, line) USING (place)
$$;

CREATE FUNCTION evidence_of(c merge_candidates) RETURNS text LANGUAGE sql AS $$
    SELECT coalesce(nullif(concat_ws('; ',
               round(100 * c.share) || '% of its existing values are such keys',
               CASE WHEN c.score > 0 THEN 'the name fits' END,
               CASE WHEN c.close > 0 THEN 'written with that row' END), ''), 'only an equal value')
$$;

-- A text has a slot for each word before a number, so a run asks about ten of them. On the screen about the schema,
-- those that no name explains are one question, whose answer "no" is about the whole column. It follows the others.
--
-- This also names the column and the key that it has matched in the reasons of the groups that it holds back.
CREATE PROCEDURE doubt_references() LANGUAGE sql AS $$
    CALL find_candidates();
    CALL mask_prefixes();
    SELECT collect_evidence(ARRAY(SELECT slot FROM merge_suspects ORDER BY cardinality(groups) DESC, slot LIMIT 20));
    WITH named AS MATERIALIZED (
        SELECT s, root, col, groups, is_cause, example, likely_parents(s) AS parents,
               name_of(root, col) || clauses_of(s) AS subject,
               kind IS NOT NULL OR slot IN (SELECT slot FROM merge_candidates WHERE score > 0) AS has_name
          FROM merge_suspects JOIN merge_slots AS s USING (slot)),
    suspects AS (
        SELECT *, row_number() OVER (PARTITION BY root, col
                                     ORDER BY has_name DESC, is_cause DESC, cardinality(groups) DESC, (s).slot) AS place
          FROM named)
    INSERT INTO merge_doubts
    SELECT 'reference ' || subject,
           format('%s has the value %s, which is also the key of a lost row of %s. %s', subject,
                  show_value(example[3], hint_in(example[1], col)), example[4],
                  CASE WHEN (s).prefix = '' THEN 'Does it refer to a table?'
                  ELSE 'Should it follow the key of a table? Files and other systems keep the old number.' END),
           example_of(example[1], example[2]::int, col, (s).prefix, example[3]), groups,
           -- An answer about the whole column or its sum may settle this, too.
           is_cause AND place = 1 AND (root, col) NOT IN (
               SELECT (c).root, (c).name FROM merge_contested WHERE rule_of(c) IS NULL), labels, lines, NULL, NULL,
           CASE WHEN has_name OR place = 1 THEN format('a reference to %s', parents[1].parent) END,
           evidence_of(parents[1]),
           -- An answer that would change every number in a text needs the full question, with its preview.
           CASE WHEN (s).prefix <> '' OR (s).prefix = '' AND is_separable(s) THEN lines[1] END,
           CASE WHEN has_name THEN lines[6] ELSE coalesce(lines[7], lines[6]) END,
           CASE WHEN parents[1].share >= 0.95 AND parents[1].score > 0 THEN 'yes'
                WHEN parents[1].share < 0.5 THEN 'no' END
      FROM suspects, choices_for(s, parents) WHERE place <= 10;
    UPDATE merge_held AS h
       SET reason = format('%s.%I may refer to %s.%I', s.root, col, parent, parent_col),
           code = 'possible-reference', root = s.root
      FROM (SELECT DISTINCT ON (g) g, root, col, parent, parent_col
              FROM merge_suspect_matches LEFT JOIN merge_candidates USING (slot, parent, parent_col)
             ORDER BY g, state = 'new', score DESC NULLS LAST, root, col, parent, parent_col) AS s
     WHERE s.g = h.g AND code = 'dependent'
       AND NOT EXISTS (SELECT FROM merge_links JOIN merge_held AS p ON p.g = parent_group
                        WHERE child_group = h.g AND p.g <> h.g AND p.state = 'held');
$$;
