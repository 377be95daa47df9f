-- A merge fires no trigger, because the lost rows already have the effects of the old primary's. That is not enough for
-- a constraint trigger, which would have to see the rows of both servers, or for a trigger that only this server has.

-- The bits of tgtype are 4 for INSERT, 8 for DELETE, and 16 for UPDATE. A merge switches a trigger off and on, so its
-- dependency shows when it was created. TimescaleDB gives each hypertable its own triggers.
CREATE FUNCTION list_unfired_triggers() RETURNS TABLE (root regclass, name name, is_constraint bool, g int)
LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT DISTINCT w.root, tgname, tgconstraint <> 0, g
          FROM (SELECT xmin::text::int8 AS "#transaction", * FROM pg_trigger
                 WHERE NOT tgisinternal AND tgparentid = 0 AND tgenabled IN ('O', 'A')) AS x
          JOIN (SELECT staged, unnest(ancestors)::oid AS tgrelid, is_hypertable(t) FROM merge_tables AS t) AS t
         USING (tgrelid) JOIN merge_writes AS w USING (staged)
         WHERE tgtype & CASE change WHEN 'i' THEN 4 WHEN 'u' THEN 16 ELSE 8 END <> 0
           AND NOT (is_hypertable AND tgname ~ '^ts_')
           AND w.root NOT IN (SELECT root FROM merge_decisions
                               WHERE verb = 'verbatim' AND col IS NULL AND NOT is_pattern)
           AND (tgconstraint <> 0 OR %s OR EXISTS (
                    SELECT FROM (SELECT xmin::text::int8 AS "#transaction" FROM pg_depend
                                  WHERE (classid, objid) = ('pg_trigger'::regclass, x.oid)) AS d WHERE %s))
        $query$, is_written_since_fork(NULL), is_newer_than_fork());
END $$;

CREATE PROCEDURE hold_unfired_triggers() LANGUAGE sql AS $$
    WITH triggers AS MATERIALIZED (
        SELECT *, format(CASE WHEN is_constraint
                              THEN 'the constraint trigger %I of %s has not checked it with newer rows'
                              ELSE 'the new trigger %I of %s has not fired for it' END, name, root) AS reason
          FROM list_unfired_triggers()),
    held AS (INSERT INTO merge_held SELECT g, reason, 'trigger', root FROM triggers ON CONFLICT DO NOTHING)
    INSERT INTO merge_doubts
    SELECT line, format('A merge fires no trigger, so the lost rows of %s would miss the checks and effects of %s. '
                        'Can they be written without these?', root, string_agg(DISTINCT quote_ident(name), ', ')),
           '', array_agg(DISTINCT g), true, ARRAY['Yes, I will check these rows myself'], ARRAY[for_this_loss(line)]
      FROM triggers, concat('verbatim ', name_of(root, NULL)) AS line GROUP BY root, line
$$;
