-- Compares a lost migration with its repetition on this server, so that none of its rows is written twice.

-- The transactions with which this server has changed definitions since the fork, apart from merges.
CREATE TEMP VIEW merge_own_migrations AS
SELECT id FROM (SELECT xmin::text::int8 FROM pg_class UNION SELECT xmin::text::int8 FROM pg_attribute
                UNION SELECT xmin::text::int8 FROM pg_depend UNION SELECT xmin::text::int8 FROM pg_enum
                EXCEPT SELECT xmin::text::int8 FROM pg_type WHERE typnamespace = to_regnamespace('primacy_merge')
               ) AS x (id), first_after_fork() AS first
 WHERE without_epoch(id - first) < count_ids_from(first);

-- The tables that it has created or renamed since the fork.
CREATE TEMP VIEW merge_new_tables AS
SELECT staged FROM merge_tables JOIN pg_type AS y ON typrelid = rel, first_after_fork() AS first
 WHERE without_epoch(y.xmin::text::int8 - first) < count_ids_from(first);

-- The columns in which two runs of a migration write the same. A tool's record also describes the run itself.
CREATE TEMP VIEW merge_repeatable_columns AS
SELECT c.staged, c.name, c.number, is_record,
       (role = 'key' OR c.type = ANY ('{uuid,timestamp,timestamptz}'::regtype[])) AND NOT is_record AS is_drawn
  FROM merge_tables AS t JOIN merge_columns AS c USING (staged), LATERAL (
       SELECT recording_of(t.name, t.root) = 'known'
              AND NOT EXISTS (SELECT FROM merge_foreign_keys WHERE parent = t.root)) AS r (is_record)
 WHERE role NOT IN ('derived', 'clock') AND NOT (is_record AND is_timestamp(c.type))
   AND NOT (is_record AND (c.name ~* '^(execution_time|installed_by|deployment_id|batch)$'
                           OR c.name = 'id' AND (has_default OR t.name ~ '_prisma_migrations')));

-- A migration can write a row in several transactions, as by a backfill, and its repetition shows only the result. So
-- these steps are folded into the first one, and their transactions need each other.
CREATE PROCEDURE fold_migration_steps() LANGUAGE plpgsql AS $$
DECLARE
    m record;
    c merge_columns;
    firsts int[];
    followers int[];
BEGIN
    FOR m IN
        SELECT t, (t).staged IN (SELECT staged FROM merge_repeatable_columns WHERE is_record) AS is_record
          FROM merge_replayed
         WHERE EXISTS (SELECT FROM merge_options, merge_transactions WHERE definitions_applied AND changes_definitions)
    LOOP
        EXECUTE format($query$
            WITH steps AS (
                SELECT "#net" AS net, "#row" AS r, first_value("#row") OVER w AS first,
                       "#group" NOT IN (SELECT g FROM merge_held) AS is_open,
                       "#change" = 'u'
                       AND ($1 OR "#transaction" IN (SELECT id FROM merge_transactions WHERE changes_definitions))
                       AND (first_value("#change") OVER w = 'i' OR $1 AND "#columns" <@ first_value("#columns") OVER w)
                           AS may_follow
                  FROM %I WHERE "#net" > 0 AND "#change" <> 'o' WINDOW w AS (PARTITION BY "#net" ORDER BY "#row")),
            runs AS (
                SELECT *, bool_and(is_open AND (r = first OR may_follow)) OVER (PARTITION BY net ORDER BY r) AS leads
                  FROM steps)
            SELECT array_agg(first), array_agg(r) FROM runs WHERE leads AND r <> first
            $query$, (m.t).staged) INTO firsts, followers USING m.is_record;
        CONTINUE WHEN followers IS NULL;
        FOR c IN SELECT * FROM columns_of(m.t) WHERE number > 0 LOOP
            EXECUTE format($query$
                UPDATE %1$I AS b SET %2$I = last.value FROM (
                    SELECT DISTINCT ON (u.first) u.first, s.%2$I FROM unnest($1, $2) AS u (first, r)
                      JOIN %1$I AS s ON s."#row" = u.r AND s."#change" = 'u' AND $3 = ANY (s."#columns")
                     ORDER BY u.first, u.r DESC) AS last (first, value)
                 WHERE b."#row" = last.first AND b."#change" <> 'o'
                $query$, c.staged, c.name) USING firsts, followers, c.number;
        END LOOP;
        EXECUTE format($query$
            WITH folded AS (
                DELETE FROM %1$I AS s USING unnest($1, $2) AS u (first, r), %1$I AS b
                 WHERE s."#row" = u.r AND b."#row" = u.first RETURNING b."#group" AS earlier, s."#group" AS later)
            INSERT INTO merge_prerequisites SELECT earlier, later FROM folded UNION SELECT later, earlier FROM folded
            $query$, (m.t).staged) USING firsts, followers;
    END LOOP;
END $$;

-- Returns a condition for this server's rows that its migrations have rewritten, and that may be newer than the fork.
-- Only the table's creator has written its system columns.
CREATE FUNCTION is_rewritten_and_new(t merge_tables) RETURNS text LANGUAGE sql AS $$
    SELECT concat(format('xmin::text::int8 = ANY (%L::int8[])', ARRAY(
                      SELECT id FROM pg_attribute, CAST(xmin::text AS int8) AS id, first_after_fork() AS first
                       WHERE attrelid = t.rel AND without_epoch(id - first) < count_ids_from(first)
                       GROUP BY id HAVING min(attnum) > 0 ORDER BY id)),
                  (SELECT format(' AND %I > %s', col, if_drawn) FROM merge_serials JOIN merge_fork_values USING (seq)
                    WHERE staged = t.staged AND is_drawn AND if_drawn < if_set ORDER BY if_drawn LIMIT 1))
$$;

-- Notes the inserts of earlier runs whose content this server has got more often than they explain.
CREATE PROCEDURE find_doubled_seeds() LANGUAGE sql AS $$
    INSERT INTO merge_doubled
    SELECT (t).root, id::int8 FROM merge_writable, LATERAL (
           SELECT string_agg(typed, ', '), string_agg(quote_ident(name), ', ') FROM content_of(t)
           HAVING count(*) > 0) AS content (lost, kept), ask_owner((t).rel, format($query$
           WITH merged (content, ids) AS (
               SELECT ROW(%1$s)::text COLLATE "C", array_agg("#transaction") FROM %3$I
                WHERE "#change" = 'i' AND "#group" IN (SELECT unnest(%7$L::int[])) GROUP BY 1),
           present (content, copies) AS (
               SELECT ROW(%2$s)::text COLLATE "C", count(*) FROM ONLY %4$s
                WHERE EXISTS (TABLE merged) AND (xmin::text::int8 - %5$L::int8) & 4294967295 < %6$L::int8
                  AND ROW(%2$s)::text COLLATE "C" IN (SELECT m.content FROM merged AS m) GROUP BY 1)
           SELECT unnest(ids) FROM merged JOIN present USING (content) WHERE copies > cardinality(ids)
           $query$, lost, kept, (t).staged, (t).rel, first_after_fork(), count_ids_from(first_after_fork()),
           ARRAY(SELECT g FROM merge_held WHERE state = 'earlier'))) AS id
     WHERE EXISTS (SELECT FROM merge_options, merge_transactions, merge_carried
                    WHERE definitions_applied AND changes_definitions)
$$;

-- The lost migrations whose record shows that this server has run them, too. A value that both runs have written is
-- no conflict, and what remains is their work on the lost rows.
CREATE TEMP TABLE merge_reruns (id int8);
-- Those whose changes are certainly their own. A row without versions is staged with its last writer.
CREATE TEMP VIEW merge_untied_reruns AS
SELECT id FROM merge_reruns JOIN merge_transactions USING (id)
 WHERE g NOT IN (SELECT g FROM merge_transactions WHERE id NOT IN (TABLE merge_reruns));

-- Returns the parts of migrations that insert other rows than their records.
CREATE FUNCTION find_seeding_parts() RETURNS SETOF int8 LANGUAGE plpgsql AS $$
DECLARE
    rows text;
BEGIN
    FOR rows IN SELECT staged FROM merge_tables EXCEPT SELECT staged FROM merge_repeatable_columns WHERE is_record LOOP
        RETURN QUERY EXECUTE format('SELECT id FROM merge_migration_parts '
                                    'WHERE id IN (SELECT "#transaction" FROM %I WHERE "#change" = ''i'')', rows);
    END LOOP;
END $$;

-- Inserts and shares of sums are not compared with this server's values, so they would count twice.
CREATE PROCEDURE check_reruns() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (TABLE merge_reruns) THEN
        RETURN;
    END IF;
    PERFORM hold(format('SELECT "#group" FROM %I AS b WHERE "#change" = ''u'' AND %s '
                        'AND "#transaction" IN (TABLE merge_reruns)', staged, sets(c)),
                 format('is a migration that both sides have run, and ''add %s'' would count it twice; repeat this '
                        'without that decision', name_of(root, name)), 'migration', root)
       FROM merge_columns AS c WHERE answer_of(c) = 'add';
    DELETE FROM merge_reruns WHERE id IN (SELECT find_seeding_parts());
END $$;

-- Returns the changes of a table that a lost migration has made itself. In a table that the repetition has created,
-- these are the inserts of its whole group, because a row without versions is staged with its last writer.
CREATE FUNCTION rows_written_by_migration(t merge_tables, is_record bool, is_created bool, excluded int[])
RETURNS int[] LANGUAGE plpgsql AS $$
DECLARE
    is_insert CONSTANT text := '"#change" = ''i''';
    migrations CONSTANT text := 'merge_transactions WHERE changes_definitions';
    rows int[];
BEGIN
    EXECUTE format('SELECT array_agg("#row") FROM %I WHERE "#group" NOT IN (SELECT unnest($1)) AND %s', t.staged,
                   -- Some tools keep one row with the current version.
                   CASE WHEN is_record AND 'id' <> ALL (t.columns) THEN '"#change" IN (''i'', ''u'')'
                        WHEN is_record THEN is_insert
                        WHEN is_created THEN format('%s AND "#group" IN (SELECT g FROM %s)', is_insert, migrations)
                        ELSE format('%s AND "#transaction" IN (SELECT id FROM %s)', is_insert, migrations) END)
       INTO rows USING excluded;
    RETURN rows;
END $$;

-- Returns those of some changes whose content this server's migrations ("own") have written, too.
CREATE FUNCTION find_migrated_twins(t merge_tables, candidates int[], own int8[],
                                    OUT twins int[], OUT has_other_ids bool) LANGUAGE plpgsql AS $$
DECLARE
    c record;
    numbered text;
    lost text;
    kept text;
BEGIN
    SELECT bool_or(is_record) AS is_record,
           string_agg(quote_ident(name), ', ' ORDER BY number) FILTER (WHERE is_drawn) AS ids,
           string_agg(quote_ident(name), ', ' ORDER BY number) FILTER (WHERE NOT is_drawn) AS content,
           string_agg(format('CASE WHEN %s <> ALL (b."#columns") THEN coalesce(o.%2$I, b.%2$I) ELSE b.%2$I END AS %2$I',
                             number, name), ', ') AS completed
      INTO c FROM merge_repeatable_columns WHERE staged = t.staged;
    -- Rows with equal content are paired in the order of their IDs.
    numbered := format('ROW(%1$s)::text COLLATE "C", ROW(%2$s)::text, row_number() OVER '
                       '(PARTITION BY ROW(%1$s)::text COLLATE "C" ORDER BY ROW(%2$s)::text)', c.content, c.ids);
    lost := format('SELECT %s, "#row" FROM (SELECT "#row", %s FROM %s AS b LEFT JOIN %s AS o USING ("#row")) AS q '
                   'WHERE "#row" IN (SELECT unnest(%L::int[]))',
                   numbered, c.completed, typed(t, '{i,u}'), typed(t, '{o}'), candidates);
    -- A tool may commit its record apart from the definitions.
    kept := format('SELECT %s FROM ONLY %s WHERE xmin::text::int8 = ANY (%L::int8[]) '
                   'OR %L AND (xmin::text::int8 - %L::int8) & 4294967295 < %L::int8',
                   numbered, t.rel, own, c.is_record, first_after_fork(), count_ids_from(first_after_fork()));
    SELECT coalesce(array_agg(pair[1]), '{}'), bool_or(pair[2] = 1) INTO twins, has_other_ids
      FROM ask_owner(t.rel, format('SELECT ARRAY[r, (lost.ids <> kept.ids)::int] '
                                   'FROM (%s) AS lost (content, ids, n, r) '
                                   'JOIN (%s) AS kept (content, ids, n) USING (content, n)', lost, kept)) AS answer,
           CAST(answer AS int[]) AS pair;
END $$;

-- A repeated migration has written its rows itself: its record, and rows that it inserts along with its definitions.
-- Each lost row that has such a twin is left out. A person must compare if the twin has another ID, to which lost rows
-- do not refer, or if the migration has filled a new table differently.
CREATE PROCEDURE omit_rows_of_repeated_migrations() LANGUAGE plpgsql AS $$
DECLARE
    m record;
    own int8[];
    candidates int[];
    twins int[];
    has_other_ids bool;
    seeded int8;
    may_be_chance bool;
    is_seeded_differently bool;
    is_stated bool := EXISTS (
        SELECT FROM merge_options, merge_transactions WHERE definitions_applied AND changes_definitions);
    excluded int[] := ARRAY(SELECT g FROM merge_held WHERE state = 'earlier' OR NOT is_stated);
BEGIN
    IF NOT EXISTS (TABLE merge_migration_parts) THEN
        RETURN;
    END IF;
    -- A migration without definitions shows only by its record. If it inserts more, a person has to ask for the rest.
    excluded := excluded || ARRAY(
        SELECT g FROM merge_migration_parts WHERE NOT is_stated AND id IN (
            SELECT find_seeding_parts() EXCEPT SELECT id FROM merge_pair_answers WHERE verb = 'unrelated'));
    own := ARRAY(TABLE merge_own_migrations);
    FOR m IN
        SELECT t, c.*, y.xmin::text::int8 AS creator, EXISTS (
                   SELECT FROM pg_attribute AS a
                    WHERE attrelid = typrelid AND a.xmin::text::int8 = ANY (own) AND a.xmin <> y.xmin
                      AND typrelid NOT IN (SELECT rel FROM merge_indexes)) AS is_altered_without_key
          FROM merge_writable JOIN pg_type AS y ON typrelid = (t).rel
          JOIN (SELECT DISTINCT staged, is_record FROM merge_repeatable_columns) AS c ON staged = (t).staged
         WHERE is_stated OR is_record
    LOOP
        candidates := rows_written_by_migration(m.t, m.is_record, m.creator = ANY (own), excluded);
        CONTINUE WHEN candidates IS NULL;
        SELECT pairs.* INTO twins, has_other_ids FROM find_migrated_twins(m.t, candidates, own) AS pairs;
        seeded := CASE WHEN m.creator = ANY (own) AND NOT m.is_record THEN (SELECT ask_owner((m.t).rel, format(
                      'SELECT count(*) FROM ONLY %s WHERE xmin::text = %L', (m.t).rel, m.creator)))::int8 END;
        -- A rewrite or a backfill also writes the rows that were there before, which may equal a lost one by chance.
        may_be_chance := twins <> '{}' AND m.is_altered_without_key AND NOT m.is_record;
        -- For example, the lost run has inserted three countries, and the repeated one four.
        is_seeded_differently := seeded > 0 AND cardinality(twins) < greatest(seeded, cardinality(candidates));
        IF has_other_ids OR may_be_chance OR is_seeded_differently THEN
            PERFORM hold(format('SELECT "#group" FROM %I WHERE "#row" IN (SELECT unnest(%L::int[]))',
                                (m.t).staged, candidates),
                         format('wrote rows to %s that the repeated migration may have written, too', (m.t).name),
                         'migration', (m.t).root);
        ELSE
            PERFORM rebase_inserts(m.t, twins);
            EXECUTE format('WITH omitted AS (DELETE FROM %I WHERE "#row" IN (SELECT unnest($1)) RETURNING *) '
                           'INSERT INTO merge_reruns SELECT "#transaction" FROM omitted WHERE $2', (m.t).staged)
              USING twins, m.is_record;
        END IF;
    END LOOP;
END $$;
