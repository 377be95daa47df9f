-- Skips 100,000 numbers of each sequence, or fewer where its columns leave less room. Run it with psql in each database
-- of a new primary, as the role for repairs, and outside of a transaction. See docs/guides/sequences.md.
-- Each rollback keeps the gap, and releases the lock of its sequence.
DO $gap$
DECLARE
    one record;
BEGIN
    SET LOCAL search_path = pg_catalog;
    SET LOCAL lock_timeout = '5s';
    SET LOCAL jit = off;
    FOR one IN
        WITH RECURSIVE defaults AS (
            SELECT seqrelid, adrelid, adnum, adbin FROM pg_sequence
              JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = seqrelid
              JOIN pg_attrdef ON classid = 'pg_attrdef'::regclass AND oid = objid
        ), filled (seq, attrelid, attnum) AS (
            SELECT objid, refobjid, refobjsubid FROM pg_depend WHERE classid = 'pg_class'::regclass AND refclassid = classid
            UNION SELECT seqrelid, adrelid, adnum FROM defaults
            UNION SELECT s.oid, attrelid, attnum FROM pg_class AS s JOIN pg_class AS t USING (relnamespace)
              JOIN pg_index ON indrelid = t.oid AND indisprimary AND indnkeyatts = 1
              JOIN pg_attribute ON attrelid = t.oid AND attnum = indkey[0] AND NOT atthasdef AND attidentity = ''
             WHERE s.relkind = 'S' AND t.relname = substring(s.relname, '^(.*?)(?:_id)?_seq$')
               AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = s.tableoid AND objid = s.oid AND refobjsubid > 0)
            UNION SELECT seq, conrelid, conkey[array_position(confkey, attnum::int2)]
              FROM filled JOIN pg_constraint ON confrelid = attrelid AND attnum = ANY (confkey)
        ), checks AS (
            SELECT attrelid, attnum, m[1] IS DISTINCT FROM quote_ident(attname) AS is_complex,
                   CASE m[2] WHEN '<' THEN m[3]::numeric - 1 WHEN '<=' THEN m[3]::numeric END AS high,
                   CASE m[2] WHEN '>' THEN m[3]::numeric + 1 WHEN '>=' THEN m[3]::numeric END AS low
              FROM (SELECT *, array_agg(attnum::int2) OVER (PARTITION BY seq, attrelid) AS alike FROM filled) AS f
              JOIN pg_attribute USING (attrelid, attnum)
              JOIN pg_constraint ON contype = 'c' AND conrelid = attrelid AND attnum = ANY (conkey),
                   pg_get_expr(conbin, conrelid) AS definition,
                   unnest(string_to_array(translate(definition, '()''', ''), ' AND ')) AS term,
                   regexp_match(term, '^(.*) ([<>]=?) (-?[0-9]+)(?:::integer|::bigint)?$') AS m
             -- A gap breaks no test for NULL, no inequality, and no order between the numbers of one sequence.
             WHERE definition ~ '[a-z0-9_"][(]' OR EXISTS (
                 SELECT FROM unnest(string_to_array(term, ' OR ')) AS part
                  WHERE part !~ '^([a-z_][a-z0-9_]*|"[^"]*") (IS (NOT )?NULL|(<>|IS DISTINCT FROM) ([a-z_][a-z0-9_]*|"[^"]*"))$'
                    AND NOT (part ~ '^([a-z_][a-z0-9_]*|"[^"]*") [<=>]+ ([a-z_][a-z0-9_]*|"[^"]*")$' AND conkey <@ alike))
        ), limits AS (
            SELECT seq, min(CASE attlen WHEN 2 THEN 32767 WHEN 4 THEN 2147483647 END) AS largest, min(high) AS high, max(low) AS low,
                   bool_or(atttypid <> ALL ('{int2,int4,int8}'::regtype[]) OR is_complex
                       OR (attrelid, attname) IN (SELECT pg_partition_root(partrelid), attname FROM pg_partitioned_table
                           JOIN pg_depend ON objid = partrelid AND deptype = 'i' AND partstrat <> 'h'
                           JOIN pg_attribute ON attrelid = objid AND attnum = objsubid)) AS stays
              FROM filled JOIN pg_attribute USING (attrelid, attnum) LEFT JOIN checks USING (attrelid, attnum) GROUP BY seq
        )
        SELECT seqrelid AS seq, seqincrement AS step,
               CASE WHEN seqincrement > 0 THEN least(seqmax, largest, high) ELSE greatest(seqmin, -largest, low) END AS bound
          FROM pg_sequence JOIN pg_class AS c ON oid = seqrelid JOIN limits ON seq = seqrelid
         WHERE stays IS NOT TRUE AND NOT seqcycle AND relpersistence = 'p' AND has_sequence_privilege(seqrelid, 'USAGE')
           AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')
           AND NOT EXISTS (SELECT FROM defaults WHERE seqrelid = c.oid
                              AND pg_get_expr(adbin, 0) !~ '^[(]?nextval[(]''([^'']|'''')*''::regclass[)]([)]::[a-z]+)?$')
    LOOP
        SET LOCAL search_path = pg_catalog;
        SET LOCAL lock_timeout = '5s';
        PERFORM count(nextval(one.seq)) FROM generate_series(1, least(greatest(1, abs(100000 / one.step)), div(
            one.bound - coalesce(pg_sequence_last_value(one.seq), nextval(one.seq))::numeric, one.step * 100.0))::int);
        ROLLBACK;
    END LOOP;
END $gap$;
