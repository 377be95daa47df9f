-- Finds the keys that come from a sequence, by a default or because the client draws them.

-- Integer keys that could get a new number. The rest of such a key may only be a foreign key or a partition key: with a
-- column such as a version, several rows have the same number on purpose.
CREATE TEMP VIEW merge_integer_keys AS
SELECT t.staged, t.rel, t.root, c.name AS col, rest, is_primary AND rest = '{}' AND NOT has_default AS is_from_client
  FROM merge_tables AS t JOIN merge_indexes AS i USING (rel)
  JOIN merge_columns AS c ON c.staged = t.staged AND c.name = ANY (keys), LATERAL (
       SELECT ARRAY(SELECT unnest(names(conrelid, conkey)) FROM pg_constraint
                     WHERE conrelid = rel AND contype = 'f') AS referring,
              ARRAY(SELECT unnest(keys) EXCEPT SELECT c.name EXCEPT
                    SELECT unnest(partition_keys(ancestors))) AS rest) AS s
 WHERE is_unique AND c.name <> ALL (referring) AND rest <@ referring AND cardinality(keys) = cardinality(expressions)
   AND c.type = ANY ('{int2,int4,int8,numeric}'::regtype[]);

-- Sequences that the loser has used, and that no default or identity calls. Clients may draw one for any table,
-- whatever column owns it. "reach" is the end of the block of its last value.
CREATE TEMP VIEW catalog_free_sequences AS
SELECT seq, relname AS name, relnamespace AS schema, seqincrement AS step, value::numeric + seqincrement - 1 AS reach
  FROM merge_sequences JOIN pg_sequence ON seqrelid = seq JOIN pg_class ON oid = seq
 WHERE value IS NOT NULL AND seqincrement > 0 AND NOT seqcycle
   AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid) = ('pg_class'::regclass, seq) AND deptype = 'i')
   AND NOT EXISTS (SELECT FROM pg_depend WHERE (refclassid, refobjid) = ('pg_class'::regclass, seq)
                      AND classid = 'pg_attrdef'::regclass);

CREATE TEMP TABLE merge_free_sequences (LIKE catalog_free_sequences);
CREATE INDEX ON merge_free_sequences (schema);

-- Keys that the client may draw from one of these sequences. Only a person knows whether it does.
CREATE TEMP TABLE merge_supposed_serials (
    staged text, root regclass, col name, seq regclass, step int8, reach numeric, groups int[]);

-- A default may name its sequence as text, and then has no dependency on it. That name is looked for beside the table.
CREATE FUNCTION sequence_of_default(d pg_attrdef) RETURNS SETOF oid LANGUAGE sql AS $$
    SELECT seqrelid FROM pg_depend JOIN pg_sequence ON seqrelid = refobjid AND refclassid = 'pg_class'::regclass
     WHERE classid = 'pg_attrdef'::regclass AND objid = d.oid
       AND pg_get_expr(d.adbin, d.adrelid) ~ '^nextval[(].*::regclass[)]$'
    UNION ALL
    SELECT seqrelid FROM pg_class, pg_sequence, regexp_match(
               pg_get_expr(d.adbin, d.adrelid),
               '^nextval[(][(]''((?:\w+|"\w+")[.])?(\w+|"\w+")''::text[)]::regclass[)]$') AS name
     WHERE oid = d.adrelid AND seqrelid = to_regclass(coalesce(name[1], relnamespace::regnamespace || '.') || name[2])
$$;

-- Returns the sequence of a key: the decided one, that of its default, the one that it owns, or one named after it.
CREATE FUNCTION sequence_of(k merge_integer_keys) RETURNS regclass LANGUAGE sql AS $$
    WITH definitions AS (SELECT attrelid, attnum, atthasdef FROM pg_attribute
                          WHERE attrelid IN (k.rel, k.root) AND attname = k.col)
    SELECT seq FROM (
        SELECT 1, parent FROM merge_decisions WHERE (verb, root, col) = ('sequence', k.root, k.col)
        UNION ALL
        SELECT 2, sequence_of_default(d) FROM definitions JOIN pg_attrdef AS d ON (adrelid, adnum) = (attrelid, attnum)
        UNION ALL
        SELECT 3, seq::regclass FROM definitions, pg_get_serial_sequence(attrelid::regclass::text, k.col) AS seq
         WHERE NOT atthasdef AND seq IS NOT NULL
        UNION ALL
        SELECT 4, seq FROM pg_class JOIN merge_free_sequences ON schema = relnamespace
         WHERE oid = k.root AND k.is_from_client
           AND lower(name) IN (lower(relname || '_seq'), lower(relname || '_' || k.col || '_seq'),
                               lower('seq_' || relname))
    ) AS s (precedence, seq) ORDER BY precedence LIMIT 1
$$;

-- Returns whether the loser has inserted keys, and none below a number.
CREATE FUNCTION are_all_keys_from(s merge_serials, low numeric) RETURNS bool STRICT LANGUAGE sql AS $$
    SELECT NOT has_rows(format('%s < %L::numeric', inserted, low)) AND has_rows(inserted || ' IS NOT NULL')
      FROM format('SELECT FROM %I WHERE "#change" = ''i'' AND %I', s.staged, s.col) AS inserted
$$;

-- A default can name any sequence, also one that the table's owner may not use.
-- A schema with a namesake of the table is that of another tenant, whose sequences its clients do not use.
CREATE PROCEDURE find_serials() LANGUAGE sql AS $$
    INSERT INTO merge_free_sequences TABLE catalog_free_sequences;
    ANALYZE merge_free_sequences;
    WITH found AS MATERIALIZED (SELECT k.*, sequence_of(k) AS seq FROM merge_integer_keys AS k)
    INSERT INTO merge_serials
    SELECT DISTINCT ON (staged, col) staged, root, col, seq, rest FROM found JOIN pg_class ON oid IN (rel, root)
     WHERE has_sequence_privilege(relowner, seq, 'USAGE, UPDATE') ORDER BY staged, col, cardinality(rest);
    UPDATE merge_serials AS s SET is_drawn = false FROM pg_sequence LEFT JOIN merge_sequences AS l ON l.seq = seqrelid
     WHERE seqrelid = s.seq AND coalesce(l.value, pg_sequence_last_value(s.seq)) IS NULL;
    UPDATE merge_serials AS s SET is_drawn = false FROM pg_sequence JOIN merge_sequences AS l ON l.seq = seqrelid
     WHERE seqrelid = s.seq AND seqincrement > 0 AND are_all_keys_from(s, l.value::numeric + seqincrement);
    INSERT INTO merge_supposed_serials
    SELECT staged, root, col, seq, step, reach
      FROM merge_integer_keys JOIN pg_class AS t ON t.oid = root, merge_free_sequences
     WHERE NOT EXISTS (SELECT FROM pg_class WHERE (relname, relnamespace) = (t.relname, schema) AND oid <> t.oid)
       AND is_from_client AND (staged, col) NOT IN (SELECT staged, col FROM merge_serials)
       AND (root, col) NOT IN (SELECT root, col FROM merge_decisions WHERE verb IN ('sequence', 'reference'));
$$;

-- Returns a condition for the inserted rows (as "n") whose key a client of this server may have reserved. A client can
-- take a whole increment for each value that it draws, and a session caches values. Such a block is in use here if it
-- is the last one, or if a row has one of its earlier keys.
CREATE FUNCTION is_reserved(root regclass, col name, seq regclass) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN size <= 1 THEN 'false' ELSE format(
               '(n.%1$I > %4$L::numeric - %3$s AND n.%1$I < %4$L::numeric + %5$s OR EXISTS (SELECT FROM %2$s AS a '
               'WHERE a.%1$I <= n.%1$I AND a.%1$I > n.%1$I::int8 - %3$s '
               'AND a.%1$I >= (SELECT min("#1") FROM %6$s AS i)))',
               col, whole(root), size, pg_sequence_last_value(seq), seqincrement, changes(root, ARRAY[col], '{i}')) END
      FROM pg_sequence, LATERAL (SELECT seqincrement::numeric * seqcache) AS block (size) WHERE seqrelid = seq
$$;

-- Finds the groups that would get new keys if the sequence were known. Keys that are only reserved violate no
-- constraint, so they are held back here.
CREATE PROCEDURE hold_reserved_keys() LANGUAGE sql AS $$
    UPDATE merge_supposed_serials AS s SET groups = ARRAY(SELECT ask_owner(s.root, format(
               'SELECT DISTINCT "#group" FROM %2$s AS n WHERE n.%1$I <= %3$s '
               'AND (EXISTS (SELECT FROM %4$s AS a WHERE a.%1$I = n.%1$I) OR %5$s) '
               'AND NOT EXISTS (SELECT FROM %6$s AS o WHERE o."#1" = n.%1$I)',
               col, typed(t, '{i}'), reach, whole(s.root), is_reserved(s.root, col, seq),
               net_changes(s.root, ARRAY[col], '{o,d,m}')))::int)
      FROM merge_tables AS t WHERE t.staged = s.staged;
    INSERT INTO merge_held
    SELECT unnest(groups), format('a client may have reserved the key %s.%I from %s', root, col, seq),
           'key-reserved', root
      FROM merge_supposed_serials WHERE step > 1 ON CONFLICT DO NOTHING;
$$;

-- A number that the application counts itself, such as that of an issue within its project, is never renumbered.
CREATE PROCEDURE warn_of_unused_sequences() LANGUAGE plpgsql AS $$
DECLARE
    unused record;
BEGIN
    FOR unused IN SELECT DISTINCT place, root, col FROM merge_decisions JOIN merge_tables USING (root)
                   WHERE verb = 'sequence' AND parent IS NOT NULL AND NOT is_pattern
                     AND root NOT IN (SELECT root FROM merge_troubles)
                     AND (root, col) NOT IN (SELECT root, col FROM merge_serials) LOOP
        RAISE WARNING '%: this line has no effect, because % cannot get new keys from that sequence',
              unused.place, name_of(unused.root, unused.col)
              USING HINT = 'The column must be unique, by itself or with foreign keys, and the owner of its table '
                           'must be allowed to use the sequence.';
    END LOOP;
END $$;
