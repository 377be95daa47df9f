-- Follows the choices that a person has made in a report, as far as the rows are still those that it has shown.
--
--   review CHOICE ID... at TIME 'FACTS'
--
-- The facts are JSON, in which a masked key is replaced by its hash:
--   case                   the same in all choices of one case
--   seen, fingerprint      rows of this server, each as [table, key, columns], and the hash of these values
--   timeline, twins, rows  for "same", "distinct" and "wait", which is a pair that was left open: the pair (Twins.sql)
--   step, columns          for "loser", "kept" and "add": the disputed values of one row, by a name of name_steps
--   touches                for "ignore": the hashes of the newer changes that the reader accepts (Touches.sql)
--   line                   for "answer": any other decision, which is also among the parsed lines

-- The values that this server has now, by their columns.
CREATE TEMP TABLE merge_present (name text, key jsonb, content jsonb);
CREATE INDEX ON merge_present USING hash (key);
-- The rules for single values. "r" is the net change of their row.
CREATE TEMP TABLE merge_row_answers (staged text, col name, r int, verb text);

-- The lines that later runs need. That of a pair keeps it waiting if it is not applied.
CREATE TEMP VIEW merge_new_reviews AS
SELECT * FROM merge_reviews WHERE is_given AND NOT is_settled AND (problem IS NULL OR facts ? 'twins');

CREATE TEMP VIEW merge_refused_reviews AS
SELECT * FROM merge_reviews WHERE is_given AND problem IS NOT NULL AND choice <> 'wait';

-- Returns an expression for some columns of a row, or for all, as an object of texts.
CREATE FUNCTION as_object(t merge_tables, alias text, wanted name[] = NULL) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN format('jsonb_object(%L::text[], ARRAY[%s]::text[])', coalesce(array_agg(name), '{}'),
                  string_agg(comparable(c, format('%s.%I', alias, name)), ', '))
      FROM columns_of(t) AS c WHERE coalesce(name = ANY (wanted), role <> 'derived');
END $$;

-- Takes rows as [table, key].
CREATE FUNCTION read_present(wanted jsonb) RETURNS void LANGUAGE sql AS $$
    DELETE FROM merge_present;
    WITH tables AS MATERIALIZED (
        SELECT DISTINCT ON (name) name, t, keys FROM merge_writable JOIN (
               SELECT one ->> 0 AS name, jsonb_agg(DISTINCT one -> 1) AS keys FROM jsonb_array_elements(wanted) AS one
                WHERE one::text NOT LIKE '%"#secret"%' GROUP BY 1) AS w ON name = (t).root::text)
    INSERT INTO merge_present
    SELECT name, answer::jsonb -> 0, answer::jsonb -> 1 FROM tables, ask_owner((t).root, format(
        'SELECT jsonb_build_array(k.value, %s) FROM jsonb_array_elements(%L) AS k JOIN %s AS a ON ',
        as_object(t, 'a'), keys, whole((t).root)) || (
            SELECT string_agg(format(CASE WHEN is_opaque THEN 'concat(a.%1$I) = k.value ->> %1$L'
                                          ELSE 'a.%1$I = (k.value ->> %1$L)::%2$s' END, c.name, staged_type), ' AND ')
              FROM columns_of(t) AS c WHERE c.name = ANY (naming_columns(t)))) AS answer;
$$;

-- The identifier of the cluster keeps a reader of the report from trying out the values of a short secret.
CREATE FUNCTION fingerprint(seen jsonb) RETURNS text LANGUAGE sql AS $$
    SELECT left(encode(sha256(textsend(concat((SELECT system FROM merge_source), string_agg(v, '' ORDER BY i, v)))),
                       'hex'), 16)
      FROM jsonb_array_elements(seen) WITH ORDINALITY AS s (one, i), LATERAL (
           SELECT concat(i, pick(content, ARRAY(SELECT jsonb_array_elements_text(one -> 2)))) COLLATE "C"
             FROM merge_present WHERE key = one -> 1 AND name = one ->> 0 OFFSET 0) AS p (v)
$$;

-- Returns the places of the open choices whose rows have changed.
CREATE FUNCTION find_stale_reviews() RETURNS SETOF text LANGUAGE sql AS $$
    SELECT read_present(jsonb_agg(one)) FROM merge_reviews, jsonb_array_elements(facts -> 'seen') AS one
     WHERE problem IS NULL AND NOT is_settled;
    SELECT place FROM merge_reviews
     WHERE problem IS NULL AND NOT is_settled AND fingerprint(facts -> 'seen') IS DISTINCT FROM facts ->> 'fingerprint';
$$;

-- Puts masked keys in place of their hashes. That reads their whole tables, before the locks.
CREATE PROCEDURE reveal_secrets() LANGUAGE plpgsql AS $$
DECLARE
    masked CONSTANT jsonpath := '$[*] ? (@.type() == "object").keyvalue() ? (exists (@.value."#secret"))';
    secret text[];
BEGIN
    FOR secret IN
        WITH keys AS MATERIALIZED (
            SELECT one ->> 0 AS root, part ->> 'key' AS col, array_agg(part #>> '{value,#secret}') AS hashes
              FROM merge_reviews, unnest('{seen,twins,rows}'::text[]) AS list,
                   jsonb_array_elements(facts -> list) AS one, jsonb_path_query(one, masked) AS part GROUP BY 1, 2)
        SELECT ask_owner(c.root, format($query$
            SELECT ARRAY[hash, v] FROM (SELECT %1$s FROM %2$s AS a UNION SELECT %1$s FROM %3$I AS a) AS s (v),
                   encode(sha256(convert_to(%5$L || v, 'UTF8')), 'hex') AS hash
             WHERE hash IN (SELECT unnest(%4$L::text[]))
            $query$, comparable(c, format('a.%I', c.name)), whole(c.root), c.staged, hashes,
            (SELECT concat(system) FROM merge_source)))
          FROM merge_columns AS c JOIN keys AS k ON (k.root, k.col) = (c.root::text, c.name::text)
    LOOP
        UPDATE merge_reviews
           SET facts = replace(facts::text, format('{"#secret": "%s"}', secret[1]), to_json(secret[2])::text)::jsonb
         WHERE strpos(line, secret[1]) > 0;
    END LOOP;
END $$;

CREATE PROCEDURE judge_reviews() LANGUAGE plpgsql AS $$
DECLARE
    stale text[];
    refused record;
BEGIN
    UPDATE merge_reviews SET problem = 'the report is about another loss', is_settled = true
     WHERE place IN (TABLE merge_foreign_reviews);
    WITH fates AS (
        SELECT id, coalesce(verb, 'skip') AS fate FROM merge_comment_lines
         WHERE (SELECT replaces FROM merge_choice) IS NOT TRUE UNION ALL SELECT id, 'applied' FROM merge_carried),
    judged AS (
        SELECT place, bool_and(fate IS NOT NULL) AS is_settled,
               CASE WHEN leaves_out THEN bool_or(fate = 'applied' OR choice = 'same' AND fate <> choice)
                    ELSE bool_and((fate <> 'applied') IS TRUE) END AS differs
          FROM merge_reviews, unnest(ids) AS u (id) LEFT JOIN fates USING (id) GROUP BY place, leaves_out)
    UPDATE merge_reviews AS v SET is_settled = j.is_settled, problem = CASE
               WHEN differs AND choice <> 'answer' THEN 'an earlier run has decided otherwise'
               WHEN leaves_out AND NOT (is_given OR j.is_settled) THEN 'it was opened again' END
      FROM judged AS j WHERE j.place = v.place AND problem IS NULL;
    -- Such a pair waits like one whose choice is refused, whatever has become of its rows.
    UPDATE merge_reviews SET problem = 'it was left open' WHERE choice = 'wait';
    CALL reveal_secrets();
    stale := ARRAY(SELECT find_stale_reviews());
    UPDATE merge_reviews SET problem = 'a row has changed since the report was made' WHERE place = ANY (stale);
    UPDATE merge_reviews AS v SET problem = 'the same case has another choice' FROM merge_reviews AS other
     WHERE v.facts -> 'case' = other.facts -> 'case' AND other.is_given >= v.is_given
       AND (v.choice, v.facts -> 'line') IS DISTINCT FROM (other.choice, other.facts -> 'line')
       AND num_nulls(v.problem, other.problem) = 2 AND NOT v.is_settled;
    -- The line of an answer has been read already, so it cannot be left out.
    FOR refused IN SELECT * FROM merge_reviews
                    WHERE choice = 'answer' AND is_given AND problem IS NOT NULL
                      AND place NOT IN (TABLE merge_foreign_reviews) LOOP
        RAISE '%: this decision cannot be applied, because %', refused.place, refused.problem
              USING ERRCODE = 'config_file_error', HINT = 'Remove that line, or decide in a new report.';
    END LOOP;
    FOR refused IN SELECT problem, count(*), excerpt(string_agg(array_to_string(ids, ', '), ', '), 1) AS ids
                     FROM merge_refused_reviews GROUP BY 1 LOOP
        RAISE WARNING '%: % not applied, because % (transaction %)', (SELECT file FROM merge_options),
              concat(refused.count, CASE refused.count WHEN 1 THEN ' decision is' ELSE ' decisions are' END),
              refused.problem, refused.ids USING HINT = CASE refused.problem
                  WHEN 'the report is about another loss' THEN 'If that loss is open, too, its own merge uses them.'
                  ELSE 'A new report shows what still waits.' END;
    END LOOP;
    FOR refused IN SELECT count(*), excerpt(string_agg(array_to_string(ids, ', '), ', '), 1) AS ids FROM merge_reviews
                    WHERE is_given AND is_settled AND problem IS NULL AND choice <> 'answer' HAVING count(*) > 0 LOOP
        RAISE WARNING '%: % no effect, because an earlier run has already applied or skipped the work (transaction %)',
              (SELECT file FROM merge_options),
              concat(refused.count, CASE refused.count WHEN 1 THEN ' decision has' ELSE ' decisions have' END),
              refused.ids USING HINT = 'To decide otherwise, undo that merge first.';
    END LOOP;
END $$;

-- A number that was added up stays a sum for the other steps of its row.
CREATE FUNCTION find_row_answers(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format($query$
        WITH steps AS MATERIALIZED (
            SELECT "#row" AS r, coalesce("#net", "#row") AS net FROM %I
             WHERE "#change" = 'o' AND "#transaction" IN (SELECT unnest(ids) FROM merge_reviews WHERE facts ? 'step'))
        INSERT INTO merge_row_answers
        SELECT DISTINCT ON (col, net) ($1).staged, col, net, choice
          FROM steps JOIN name_steps($1, ARRAY(SELECT r FROM steps)) USING (r)
          JOIN merge_reviews ON facts ->> 'step' = name, jsonb_array_elements_text(facts -> 'columns') AS col
         WHERE problem IS NULL AND (NOT is_settled OR choice = 'add' AND NOT is_given)
           AND choice = ANY (value_rules()) AND (choice <> 'loser' OR NOT has_added_steps(($1).root, col, net))
         ORDER BY col, net, is_settled, NOT is_given
        $query$, original_of(t)) USING t;
END $$;

-- The lost value would erase the shares that an earlier run has added.
CREATE FUNCTION has_added_steps(root oid, col text, net int) RETURNS bool LANGUAGE sql AS $$
    SELECT ($1, $2::name) IN (TABLE merge_former_sums) AND EXISTS (SELECT FROM merge_resumed WHERE net = $3)
$$;

-- Turns the choices into ordinary decisions.
CREATE PROCEDURE read_reviews() LANGUAGE plpgsql AS $$
BEGIN
    UPDATE merge_reviews SET leaves_out = choice IN ('same', 'redone', 'skip');
    IF NOT FOUND THEN
        RETURN;
    END IF;
    ANALYZE merge_reviews, merge_transactions;
    CALL judge_reviews();
    INSERT INTO merge_transaction_lines (origin, place, verb, id, anchor, twins)
    SELECT 'file', place, verb, unnest(ids), anchor, pick(facts, '{timeline,twins,rows}')
      FROM merge_reviews, concat(CASE WHEN problem IS NULL THEN choice WHEN facts ? 'twins' THEN 'wait' END) AS verb
     WHERE verb = 'same' OR NOT is_settled AND verb IN ('wait', 'distinct', 'redone', 'unrelated', 'skip');
    PERFORM find_row_answers(t) FROM merge_modified;
    INSERT INTO merge_decisions (place, verb, root, col, is_pattern)
    SELECT DISTINCT 'a report', 'sum', root, col, false FROM merge_row_answers JOIN merge_columns USING (staged)
     WHERE verb = 'add' AND name = col AND is_number(type);
END $$;

-- The change of a row may have removed the reason for which its work waited.
CREATE PROCEDURE hold_refused_reviews() LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT g, 'its decision is not applied, because ' || problem, 'unconfirmed'
      FROM merge_refused_reviews, unnest(ids) AS u (id) JOIN merge_transactions USING (id)
     WHERE NOT is_settled ON CONFLICT DO NOTHING
$$;

-- A choice may have skipped work, which no hold takes back. So a change since it was read needs another run.
CREATE PROCEDURE require_unchanged_reviews() LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (TABLE merge_reviews) AND EXISTS (SELECT FROM find_stale_reviews()) THEN
        RAISE 'a client has just changed a row of the report; nothing was changed'
              USING ERRCODE = 'serialization_failure', HINT = 'Repeat this.';
    END IF;
END $$;
