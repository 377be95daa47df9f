-- Holds back the pairs that a person has yet to decide. "wait" has the words of "same" (Twins.sql), so that a pair can
-- still be confirmed when its twin has changed, and the search no longer finds it. Its further list "rows" has the
-- twins that only a report needs.

CREATE TEMP TABLE merge_waits (ids int8[], twins text);

-- The repetition explains why this server has changed or deleted the same rows.
CREATE PROCEDURE hold_unconfirmed() LANGUAGE sql AS $$
    INSERT INTO merge_held AS h
    SELECT DISTINCT g, 'may have been entered again', 'unconfirmed' FROM merge_transactions
     WHERE id IN (SELECT unnest(ids) FROM merge_waits)
        ON CONFLICT (g) DO UPDATE SET reason = excluded.reason, code = excluded.code, root = NULL
     WHERE h.code IN ('row-changed', 'row-missing', 'row-moved')
$$;

-- The transactions of pairs that no earlier reason holds back.
CREATE TEMP VIEW merge_open_pairs AS
SELECT id FROM merge_transactions JOIN merge_held USING (g)
 WHERE code = 'unconfirmed' AND id IN (SELECT unnest(ids) FROM merge_waits);

-- Lists them without those that the search has found again, with the words for the lines of their decisions.
CREATE FUNCTION list_waits(found int8[])
RETURNS TABLE (ids text, committed timestamptz, content text, anchor text, twins text, is_current bool)
LANGUAGE sql AS $$
    WITH waits AS MATERIALIZED (
        SELECT * FROM merge_waits WHERE NOT ids && found AND ids && ARRAY(TABLE merge_open_pairs))
    SELECT array_to_string(ids, ' '), min(committed), string_agg(content, '; ' ORDER BY id),
           exact_time(min(committed) FILTER (WHERE id = ids[1])), twins,
           twins::jsonb ->> 'timeline' = current_timeline()
      FROM waits, unnest(ids) AS w (id) JOIN merge_transactions USING (id)
      LEFT JOIN describe_work(ARRAY(SELECT unnest(ids) FROM waits)) USING (id) GROUP BY ids, twins ORDER BY 2
$$;
