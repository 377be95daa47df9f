-- Recognises the tables in which migrations are recorded. A tool often commits its record apart from the definitions,
-- and a record that came back alone would keep the migration from being run again.

CREATE TEMP TABLE merge_recorders (staged text, is_likely bool);

-- Rates a table by its name: that of a "known" tool or of a decision, a "likely" or a "possible" one, or "none".
CREATE FUNCTION recording_of(name text, rel regclass) RETURNS text LANGUAGE sql AS $$
    SELECT CASE
        WHEN $1 ~* ('[.]"?_*(((schema|diesel_schema|django|knex|prisma|sqlx|drizzle)_)?migrations|schema_version'
                    '|flyway_schema_history|alembic_version|goose_db_version|databasechangelog|sequelizemeta'
                    '|efmigrationshistory|doctrine_migration_versions)"?$')
             OR $2 IN (SELECT root FROM merge_decisions WHERE verb = 'migrations') THEN 'known'
        WHEN $1 ~* '([._]|pg)(migrations?|schema_revisions)"?$' THEN 'likely'
        WHEN $1 ~* ('migrat|schema_?(version|history|info|revision)|(db|database|alembic)_?version|databasechangelog'
                    '|evolutions|sequelizemeta|sqitch|[.]"?(version|updatelog|changelog)"?$') THEN 'possible'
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

-- Any other name than a tool's own counts only if the lost rows fit it.
CREATE PROCEDURE find_recorders() LANGUAGE sql AS $$
    INSERT INTO merge_recorders
    SELECT staged, rating IN ('known', 'likely') FROM merge_tables AS t, recording_of(name, root) AS rating
     WHERE CASE WHEN rating = 'known' THEN true
                WHEN rating <> 'none' OR has_version_of_schema(t) THEN NOT is_written_by_ordinary_work(t) END
$$;
