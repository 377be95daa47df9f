-- Recognises the tables in which migrations are recorded. A tool often commits its record apart from the definitions,
-- and a record that came back alone would keep the migration from being run again.

CREATE TEMP TABLE merge_recorders (staged text, is_likely bool);

-- Rates a table by its name. It is "known" by a decision, or as the table of a tool whose columns Reruns.sql knows. It
-- is "likely" as that of another tool, and "possible" by a word that an application may use, too. The plain name
-- "migrations" is such a word, unless the table has the columns of Laravel, TypeORM or db-migrate.
CREATE FUNCTION recording_of(name text, rel regclass) RETURNS text LANGUAGE sql AS $$
    SELECT CASE
        WHEN $1 ~* ('[.]"?_*((schema|diesel_schema|django|knex|prisma|sqlx|drizzle)_migrations|schema_version'
                    '|flyway_schema_history|alembic_version|goose_db_version|databasechangelog|sequelizemeta'
                    '|efmigrationshistory|doctrine_migration_versions)"?$')
             OR $1 ~* '[.]"?_*migrations"?$' AND '{id,migration,batch,timestamp,name,run_on}' @> ARRAY(
                    SELECT attname FROM pg_attribute WHERE attrelid = $2 AND attnum > 0 AND NOT attisdropped)
             OR $2 IN (SELECT root FROM merge_decisions WHERE verb = 'migrations') THEN 'known'
        WHEN $1 ~* '[.]"?(pgmigrations|atlas_schema_revisions|(mikro_orm|kysely|seaql|typeorm|gorp)_migrations?)"?$'
        THEN 'likely'
        WHEN $1 ~* ('(?<![._"]im|[._"]e)migrat|schema_?(version|history|info|revision)|(db|database|alembic)_?version'
                    '|databasechangelog|(?<!r)evolutions|sequelizemeta|sqitch|[.]"?(version|updatelog|changelog)"?$')
        THEN 'possible'
        ELSE 'none' END
$$;

-- Each migration sets another version, unlike the messages of an outbox that all have schema_version = 1.
CREATE FUNCTION has_version_of_schema(t merge_tables) RETURNS bool LANGUAGE sql AS $$
    SELECT bool_or(has_rows(format(
               'SELECT FROM %1$I HAVING bool_or("#change" = ''u'' AND %3$s = ANY ("#columns")) '
               'OR 2 * count(DISTINCT %2$I) FILTER (WHERE "#change" = ''i'') '
               '> count(DISTINCT "#transaction") FILTER (WHERE "#change" = ''i'')', t.staged, name, number)))
      FROM unnest(t.columns) WITH ORDINALITY AS c (name, number) WHERE name ~* 'migration|(schema|db)_?version'
$$;

-- Checks that most of its writers, and at least three, change no definition and insert into another table.
CREATE FUNCTION is_written_by_ordinary_work(t merge_tables) RETURNS bool LANGUAGE sql AS $$
    SELECT has_rows(format(
               'SELECT FROM merge_transactions WHERE id IN (SELECT "#transaction" FROM %I) '
               'HAVING count(*) FILTER (WHERE NOT changes_definitions AND id IN (%s)) > greatest(2, count(*) / 2)',
               t.staged, coalesce(list('SELECT "#transaction" FROM %I WHERE "#change" = ''i''', ARRAY(
                   SELECT staged FROM merge_tables WHERE staged <> t.staged), ' UNION '), 'NULL')))
$$;

-- Checks that at least half of its writers change definitions, or are its first writer after such a change.
CREATE FUNCTION follows_definitions(t merge_tables) RETURNS bool LANGUAGE sql AS $$
    SELECT has_rows(format($query$
        SELECT FROM (SELECT changes_definitions OR lag(changes_definitions) OVER (ORDER BY committed, id), writes
                       FROM merge_transactions, LATERAL (SELECT id IN (SELECT "#transaction" FROM %I)) AS w (writes)
                      WHERE writes OR changes_definitions) AS m (follows, writes)
         WHERE writes HAVING 2 * count(*) FILTER (WHERE follows) >= count(*)
        $query$, t.staged))
$$;

-- Any other name than a tool's own counts only if the lost rows fit it. Without lost definitions, no record is held.
CREATE PROCEDURE find_recorders() LANGUAGE sql AS $$
    INSERT INTO merge_recorders
    SELECT staged, rating IN ('known', 'likely') OR name ~* '_(migrations?|schema_revisions)"?$'
      FROM merge_tables AS t, recording_of(name, root) AS rating
     WHERE CASE WHEN rating = 'known' THEN true
                WHEN rating = 'none' AND has_version_of_schema(t) IS NOT TRUE THEN false
                WHEN rating = 'likely' OR follows_definitions(t)
                     OR name ~* '(migration|version|revision|info)s?"?$'
                        AND NOT EXISTS (SELECT FROM merge_transactions WHERE changes_definitions)
                THEN NOT is_written_by_ordinary_work(t) END
$$;
