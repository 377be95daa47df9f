-- A client that overrides a fence still commits there, and then waits until Primacy ends its session. It gets an error,
-- and may have tried again on the current primary. But one that does not wait, or cancels the wait, sees a success. The
-- WAL does not show which, so only a person can let such work in.

-- The transactions that were committed after a fence had marked the WAL (FenceMessage), or that a guard has marked
-- as waiting (WaitMessage). Empty up to release 0.8.
CREATE TEMP TABLE merge_fenced (id int8);

-- Only the transactions that the question shows can be skipped by it.
CREATE PROCEDURE hold_fenced() LANGUAGE sql AS $$
    WITH open AS MATERIALIZED (
        SELECT g, id FROM merge_transactions JOIN merge_fenced USING (id)
         WHERE id NOT IN (SELECT id FROM merge_pair_answers WHERE verb = 'unrelated')),
    held AS (
        INSERT INTO merge_held
        SELECT DISTINCT g, 'committed after the fence or while the guard made it wait, so its client may have seen a '
                           'success or an error; apply it by answering the question about the fence, or skip it', 'fenced'
          FROM open ON CONFLICT DO NOTHING RETURNING g)
    INSERT INTO merge_doubts (subject, question, example, groups, is_cause, labels, lines, shown)
    SELECT 'fenced',
           'Clients committed on the old primary after Primacy had fenced it or made its commits wait. Primacy '
           'cannot tell whether they saw a success or an error. After an error, they may have given up, or done the '
           'same work again on the current primary. Is this work still wanted?',
           '', groups, true,
           ARRAY['Yes, and it was not done again: apply all of it',
                 format('No, skip transaction %s', array_to_string(ids[:3], ', '))],
           ARRAY[for_transactions('unrelated', ids), for_transactions('skip', ids[:3])], ids[:3]
      FROM (SELECT array_agg(DISTINCT g) AS groups, array_agg(id ORDER BY id) AS ids
              FROM open JOIN held USING (g)) AS waiting WHERE ids IS NOT NULL
$$;
