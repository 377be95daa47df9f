-- Lists what waits, and why. Only the dry run for a report loads this, after its steps. Its values are not masked yet.

-- A "follower" may be freed by the decision about another transaction.
CREATE TEMP TABLE merge_case_work AS
SELECT id, g, exact_time(committed) AS anchor, printable(reason) AS reason, code, root,
       code IN ('dependent', 'possible-reference', 'overwrites', 'taken-back') AS is_follower
  FROM merge_transactions JOIN merge_held USING (g) WHERE state = 'held' AND id NOT IN (TABLE merge_skipped);
ANALYZE merge_case_work;

-- A link is certain if "g" cannot be applied without the parent: it refers to its rows, by a key or by a fitting name.
CREATE TEMP VIEW merge_case_links AS
SELECT parent, g, bool_or(is_certain) AS is_certain FROM (
       SELECT g, unnest(dependents), false FROM merge_dependents
       UNION SELECT parent_group, g, false FROM merge_overwrites
       UNION SELECT parent_group, child_group, true FROM merge_links UNION SELECT *, true FROM merge_prerequisites
       UNION SELECT parent_group, g, true FROM merge_matches JOIN merge_candidates USING (slot, parent, parent_col)
               JOIN merge_slots USING (slot)
              WHERE score > 1 AND is_named_as_key AND state = 'new') AS e (parent, g, is_certain)
 WHERE g IN (SELECT g FROM merge_case_work) GROUP BY 1, 2;

-- Each server gives an "incidental" column its own value, and any use of a row may change a "busy" one.
CREATE TEMP VIEW merge_case_columns AS
SELECT DISTINCT ON (c.root, number) c.root, c.name,
       role IN ('key', 'clock', 'token') AS is_incidental,
       is_touched OR role = 'clock' AND hint <> 'event' OR renewal IS NOT NULL OR is_settled AS is_busy,
       role = 'reference' AS is_reference
  FROM merge_columns AS c WHERE role <> 'derived' ORDER BY c.root, number;

CREATE TEMP TABLE merge_case_conflicts AS
WITH columns AS MATERIALIZED (SELECT (c).staged, (c).name AS col, (c).root FROM merge_contested),
totals AS MATERIALIZED (SELECT (c).name, t.net AS first, total FROM merge_contested, list_totals(c) AS t)
SELECT r, col, CASE WHEN is_known THEN to_json(fork) ELSE '"(unknown)"' END AS before, to_json(loser) AS lost,
       is_known AND NOT has_added_steps(root, col, net) AS may_take, total
  FROM merge_conflicts JOIN columns USING (staged, col) LEFT JOIN totals ON (name, first) = (col, coalesce(net, r))
 WHERE rule IS NULL AND transaction IN (SELECT id FROM merge_open);

-- "name" is that of the column or table which an answer about the schema can settle.
CREATE TEMP VIEW merge_case_touches AS
SELECT (x).transaction AS id, (x).r, (x).kind = 'row' AS is_same_row, (x).col, describe_touch(x) AS reason,
       concat_ws('.', (x).root, (x).col) AS name, (x).root, show_touch(x) AS newer, hash_of(x) AS hash
  FROM merge_open_touches;

-- The questions that are not about repeated work. A conflict has a case for each row, and a touch for each transaction.
-- So their questions count only if they are about the schema.
CREATE TEMP VIEW merge_case_questions AS
SELECT subject, id FROM merge_doubts, unnest(groups) AS u (g) JOIN merge_open USING (g)
 WHERE (subject !~ '^(conflict|ignore) ' OR subject IN (SELECT subject FROM merge_questions WHERE guess IS NOT NULL))
   AND subject NOT IN (SELECT subject FROM merge_items);

CREATE TEMP VIEW merge_clashing_groups AS SELECT g FROM merge_case_work WHERE code = 'key-taken';

-- Returns the rows of this server that have a unique key of a lost row. A held row may not fit the index at all.
--
-- Work that waits for another reason is searched, too, so that the reader need not learn of its clash in the next
-- report. It has no new keys yet, so a key from a sequence, or one with a reference to a lost row, may still be free.
CREATE FUNCTION find_clashes(t merge_tables, i merge_indexes) RETURNS TABLE (r int, key jsonb) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT (answer::jsonb ->> 0)::int, answer::jsonb -> 1 FROM ask_owner(t.rel, format($query$
        SELECT jsonb_build_array(b."#row", a."#key")
          FROM (SELECT "#row", %1$s FROM (
                    SELECT "#row", %2$s FROM %3$I AS b
                     WHERE "#change" IN ('i', 'u') AND %4$s AND "#group" IN (SELECT unnest(%5$L::int[]))
                       AND ("#change" = 'i' OR "#group" IN (SELECT unnest(%11$L::int[])))
                       AND "#row" NOT IN (SELECT unnest(%10$L::int[]))) AS b
                 WHERE %6$s) AS b
          JOIN (SELECT %1$s, %7$s AS "#key" FROM %8$s AS a WHERE %6$s) AS a ON %9$s
        $query$, list('%s AS "#%s"', i.expressions),
        (SELECT string_agg(format('%s AS %I', typed, name), ', ') FROM columns_of(t)), t.staged, touches(t, i.columns),
        ARRAY(SELECT g FROM merge_case_work WHERE (code, root) = ('key-taken', t.root)
                  OR NOT EXISTS (SELECT FROM merge_serials WHERE staged = t.staged AND col = ANY (i.columns))),
        i.condition, as_object(t, 'a', naming_columns(t)), whole(t.rel),
        matches(i.operators, i.collations, i.has_equal_nulls), ARRAY(
            SELECT l.child FROM merge_links AS l LEFT JOIN merge_foreign_keys AS f ON f.oid = fk
                   WHERE child_group NOT IN (TABLE merge_clashing_groups)
                     AND coalesce(child_columns, ARRAY(SELECT col FROM merge_decisions
                                                        WHERE (root, verb) = (t.root, 'reference'))) && i.columns),
        ARRAY(TABLE merge_clashing_groups))) AS answer;
EXCEPTION WHEN data_exception THEN
    RETURN;
END $$;

CREATE TEMP TABLE merge_clashes AS
SELECT DISTINCT ON (r) c.* FROM (
       SELECT t, i FROM merge_writable JOIN merge_indexes AS i ON i.rel = (t).rel
        WHERE is_unique OR (t).root IN (SELECT root FROM merge_case_work WHERE code = 'key-taken') OFFSET 0) AS indexes,
       find_clashes(t, i) AS c;

-- Returns the first 50 changes of each transaction, all of a pair, and all that are a "cause" of its waiting.
-- "key" is that of this server's row. A step lacks some values of the base of its row.
CREATE FUNCTION list_waiting_rows(t merge_tables) RETURNS TABLE (
    id int8, r int, net int, step text, is_cause bool, before jsonb, lost jsonb, key jsonb, clashes bool)
LANGUAGE plpgsql SET enable_nestloop = off AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        WITH own AS MATERIALIZED (
            SELECT * FROM (
                SELECT *, row_number() OVER (PARTITION BY "#transaction" ORDER BY "#row") AS "#n",
                       "#row" IN (SELECT r FROM merge_case_conflicts UNION SELECT r FROM merge_repeats
                                  UNION SELECT r FROM merge_clashes) AS "#is_cause"
                  FROM %1$I WHERE "#change" NOT IN ('o', 'b') AND "#transaction" IN (SELECT id FROM merge_case_work)
                ) AS b WHERE "#n" <= 50 OR "#is_cause"
                          OR "#transaction" IN (SELECT id FROM merge_case_work WHERE code = 'unconfirmed'))
        SELECT b."#transaction", b."#row", coalesce(b."#net", b."#row"), n.name, b."#is_cause",
               CASE WHEN b."#change" <> 'i'
                    THEN %3$s || jsonb_strip_nulls(%4$s) || pick(%4$s, names_at(($1).columns, b."#columns")) END,
               CASE b."#change" WHEN 'i' THEN %5$s WHEN 'u' THEN pick(%5$s, names_at(($1).columns, b."#columns")) END,
               nullif(coalesce(c.key, CASE WHEN k."#row" IS NOT NULL THEN %6$s END), '{}'), c.r IS NOT NULL
          FROM own AS b LEFT JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" IN ('o', 'd', 'm')
          LEFT JOIN %1$I AS base ON base."#row" = b."#net" AND base."#change" = 'b'
          LEFT JOIN %2$I AS k ON k."#row" = coalesce(b."#net", b."#row") AND k."#change" = 'k'
          LEFT JOIN merge_clashes AS c ON c.r = b."#row"
          LEFT JOIN name_steps($1, ARRAY(SELECT r FROM merge_case_conflicts)) AS n ON n.r = b."#row"
        $query$, original_of(t), t.staged, as_object(t, 'base'), as_object(t, 'o'), as_object(t, 'b'),
        as_object(t, 'k', naming_columns(t))) USING t;
END $$;
