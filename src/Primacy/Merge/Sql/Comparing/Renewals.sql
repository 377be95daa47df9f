-- Recognises a time that each use renews, such as the end of a session. Like updated_at, it only follows its commits,
-- but at a distance. So of two such times, the later one stays.
--
-- A session would end at 12:00, and a lost request at 11:30 renews it to 12:30. It is now 11:50.
--   This server has 12:40, its own renewal at 11:40: the later time stays.
--   This server has 11:45, the time of a logout, or 15:00, which no renewal gives: that is an ordinary conflict.

-- Returns that distance in seconds: the one of the answer "later", or the one that three transactions and half of the
-- lost changes have. A renewal extends a time that has not yet passed, and not by a period, such as a paid month.
CREATE FUNCTION find_renewal(c merge_columns) RETURNS float8 LANGUAGE plpgsql AS $$
DECLARE
    seconds float8 := (SELECT min(l.seconds) FROM merge_lines AS l, find_names(l.name) AS n
                        WHERE verb = 'later' AND (n.root, n.col) = (c.root, c.name));
BEGIN
    IF answer_of(c) IS NOT NULL OR is_decided(c, 'decline') THEN
        RETURN NULL;
    ELSIF seconds IS NULL THEN
        EXECUTE format($query$
            WITH changes AS (
                SELECT m.id, new - moment AS ahead,
                       moment < old AND old < new AND round((new - old)::numeric, 3) %% 3600 <> 0 AS extends
                  FROM %1$I AS b JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" = 'o'
                  JOIN merge_transactions AS m ON m.id = b."#transaction",
                       LATERAL (SELECT %2$s, %3$s, date_part('epoch', m.committed)) AS v (old, new, moment)
                 WHERE b."#change" = 'u' AND $1 = ANY (b."#columns") AND abs(new - old) < 'infinity')
            SELECT usual FROM changes,
                   (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY ahead) FROM changes WHERE extends) AS u (usual),
                   LATERAL (SELECT extends AND abs(ahead - usual) < 10) AS f (fits)
             GROUP BY usual
            HAVING count(DISTINCT id) FILTER (WHERE fits) >= 3 AND 2 * count(*) FILTER (WHERE fits) >= count(*)
            $query$, c.staged, seconds_of(c, 'o'), seconds_of(c, 'b')) INTO seconds USING c.number;
    END IF;
    RETURN seconds;
END $$;

-- Returns a condition for the staged updates (as "b") that set such a time in another way, as a logout does.
CREATE FUNCTION lacks_renewal(c merge_columns) RETURNS text LANGUAGE sql AS $$
    SELECT format('(b."#transaction", true) NOT IN (SELECT id, abs(%s - date_part(''epoch'', committed) - %s) < 10 '
                  'IS TRUE FROM merge_transactions WHERE id = b."#transaction")', seconds_of(c, 'b'), c.renewal)
$$;

-- Checks that a write since the fork explains this server's value of a time that follows its commits. A renewal
-- before the loss "began" does not: that may be a logout after the session had ended.
CREATE FUNCTION has_moved_on(c merge_columns, fork text, present text, began float8) RETURNS bool LANGUAGE sql AS $$
    SELECT (new >= coalesce(old, new) AND new - coalesce(c.renewal, 0) <= date_part('epoch', clock_timestamp())
                + CASE WHEN c.type = 'timestamp'::regtype AND c.renewal IS NULL THEN 14 * 3600 ELSE 0 END + 60
            AND (c.renewal IS NULL OR new - c.renewal >= began - 60 AND round((new - old)::numeric, 3) % 3600 <> 0)
           ) IS TRUE
      FROM as_seconds(fork, c.type) AS old, as_seconds(nullif(present, 'infinity'), c.type) AS new
$$;

-- A renewal does not build on the one before it.
CREATE PROCEDURE free_renewals() LANGUAGE sql AS $$
    UPDATE merge_cells AS x SET kind = 'free', is_touch = true FROM merge_columns AS c
     WHERE (x.staged, col) = (c.staged, name) AND kind = 'value' AND is_renewed AND abs(ahead - renewal) < 10
$$;

CREATE PROCEDURE judge_renewals() LANGUAGE sql AS $$
    UPDATE merge_conflicts AS x SET is_time = true FROM merge_columns AS c, merge_transactions AS m,
           (SELECT date_part('epoch', min(committed)) FROM merge_transactions) AS loss (began)
     WHERE (x.staged, col, transaction) = (c.staged, name, m.id) AND renewal IS NOT NULL
       AND abs(as_seconds(loser, type) - date_part('epoch', committed) - renewal) < 10
       AND as_seconds(fork, type) BETWEEN began AND as_seconds(loser, type) AND has_moved_on(c, fork, kept, began)
$$;
