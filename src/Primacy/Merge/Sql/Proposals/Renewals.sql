-- Decides a time that each use renews, such as the end of a session.
--
--   later sessions.expires_at by 1209600
--
-- It covers only a lost value that lies these seconds after its commit, and extends a time that had not yet passed.

CREATE TEMP TABLE merge_renewals (root regclass, col name, seconds float8);

CREATE TEMP VIEW merge_renewed_columns AS
SELECT c, seconds FROM merge_renewals AS n JOIN merge_columns AS c ON (c.root, name) = (n.root, col)
 WHERE is_decided(c, 'later');

-- A renewal does not build on the one before it.
CREATE PROCEDURE free_renewals() LANGUAGE sql AS $$
    UPDATE merge_cells SET kind = 'free', is_touch = true FROM merge_renewed_columns
     WHERE (staged, col) = ((c).staged, (c).name) AND kind = 'value' AND is_renewed AND abs(ahead - seconds) < 10
$$;

-- A session would end at 12:00, and a lost request at 11:30 renews it to 12:30. It is now 11:50.
--   This server has 12:40, its own renewal at 11:40: the later time wins.
--   This server has 11:45, the time of a logout after the lost request: that stays.
--   This server has a time that no renewal since the loss gives, such as 15:00: a person decides.
CREATE FUNCTION judge_renewals(c merge_columns, seconds float8) RETURNS void
LANGUAGE sql SET enable_nestloop = off AS $$
    WITH times AS MATERIALIZED (
        SELECT r, transaction, as_seconds(fork, c.type) AS fork, as_seconds(loser, c.type) AS loser,
               as_seconds(kept, c.type) AS kept FROM merge_conflicts WHERE (staged, col) = (c.staged, c.name))
    UPDATE merge_conflicts AS x SET verdict = d.verdict
      FROM times AS t JOIN merge_transactions ON id = transaction,
           (SELECT date_part('epoch', min(committed)) FROM merge_transactions) AS loss (began),
           date_part('epoch', clock_timestamp()) AS now,
           LATERAL (SELECT CASE WHEN t.kept - seconds BETWEEN began AND now + 10 THEN 'greatest'
                                WHEN t.kept BETWEEN date_part('epoch', committed) AND least(now, t.fork) THEN 'kept'
                           END) AS d (verdict)
     WHERE (x.r, x.col) = (t.r, c.name) AND abs(t.loser - date_part('epoch', committed) - seconds) < 10
       AND t.fork BETWEEN began AND t.loser AND d.verdict IS NOT NULL
$$;
