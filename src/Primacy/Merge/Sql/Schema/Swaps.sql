-- Asks about a table whose name has gone to another one, as in a migration that copies a table and retires the former.

-- The successor "named" is no choice if it has replaced the whole table of a partition.
CREATE TEMP TABLE merge_swaps (staged text, former regclass, named regclass, is_choice bool DEFAULT true);

CREATE FUNCTION is_chosen(candidate regclass) RETURNS bool LANGUAGE sql AS $$
    SELECT EXISTS (
        SELECT FROM merge_own_name_lines AS l, catalog_tables AS t,
                    replace(rtrim(l.name, ',;'), '"', '') AS bare
         WHERE l.verb = 'into' AND t.rel = candidate AND NOT is_partitioned
           AND ARRAY[l.name, bare, lower(bare)] && ARRAY[t.name::text, t.schema || '.' || t.name])
$$;

-- Returns the table that gets the rows: the one with the OID of the fork, or else the one with the name.
CREATE FUNCTION find_target(staged text, name text, at_fork oid) RETURNS regclass LANGUAGE plpgsql AS $$
DECLARE
    former regclass := (SELECT rel FROM catalog_tables WHERE rel = at_fork AND NOT is_partitioned AND is_same_system());
    named regclass := (SELECT rel FROM catalog_tables WHERE rel = to_regclass(find_target.name));
BEGIN
    IF former <> named THEN
        IF is_chosen(former) = is_chosen(named) THEN
            INSERT INTO merge_swaps VALUES (staged, former, named);
        ELSIF is_chosen(named) THEN
            RETURN named;
        END IF;
    END IF;
    RETURN coalesce(former, (SELECT rel FROM catalog_tables WHERE rel = named AND NOT is_partitioned));
END $$;

-- A partition keeps its name when its table is retired. But the row of a table in pg_type changes with its name, and a
-- successor was created or renamed since the fork, too, and has most of the columns. Only its creator has written
-- the system columns of a table.
CREATE PROCEDURE find_swapped_roots() LANGUAGE sql AS $$
    WITH renamed AS MATERIALIZED (
        SELECT rel, ARRAY(SELECT attname FROM pg_attribute
                           WHERE attrelid = rel AND attnum > 0 AND NOT attisdropped) AS columns,
               y.xmin <> (SELECT xmin FROM pg_attribute WHERE attrelid = rel AND attnum = -1) AS is_renamed
          FROM catalog_tables JOIN pg_type AS y ON typrelid = rel, first_after_fork() AS first
         WHERE NOT is_partition AND EXISTS (SELECT FROM merge_tables AS t WHERE t.rel <> root)
           AND without_epoch(y.xmin::text::int8 - first) < count_ids_from(first))
    INSERT INTO merge_swaps
    SELECT DISTINCT ON (staged) staged, t.rel, next.rel, false
      FROM merge_tables AS t JOIN renamed AS own ON own.rel = root JOIN renamed AS next ON next.rel <> root,
           LATERAL (SELECT count(*) FROM unnest(own.columns) AS c WHERE c = ANY (next.columns)) AS same (n)
     WHERE t.rel <> root AND own.is_renamed AND 2 * n > cardinality(own.columns)
       AND staged NOT IN (SELECT staged FROM merge_swaps) AND NOT is_chosen(t.rel)
     ORDER BY staged, n DESC, next.rel DESC
$$;

CREATE PROCEDURE hold_swapped_tables() LANGUAGE plpgsql AS $$
DECLARE
    s merge_swaps;
    groups int[];
BEGIN
    CALL find_swapped_roots();
    -- A trigger of the migration may have written each row to both tables. But a table that has become a hypertable
    -- had its earlier rows itself, and has the later ones in its chunks.
    PERFORM hold(format('SELECT "#group" FROM %I', staged), format('two lost tables would both go to %s', rel),
                 'swapped')
       FROM merge_tables
      WHERE rel IN (SELECT t.rel FROM merge_tables AS t LEFT JOIN merge_hypertables AS h USING (staged)
                     GROUP BY t.rel, h.rel HAVING count(*) > 1);
    FOR s IN SELECT * FROM merge_swaps WHERE staged IN (SELECT staged FROM merge_tables) LOOP
        EXECUTE format('SELECT array_agg(DISTINCT "#group") FROM %I WHERE "#group" NOT IN '
                       '(SELECT g FROM merge_held WHERE state = ''earlier'')', s.staged) INTO groups;
        CONTINUE WHEN groups IS NULL;
        PERFORM hold(format('SELECT unnest(%L::int[])', groups),
                     format('changed %s, which %s may have replaced', s.former, s.named), 'swapped');
        INSERT INTO merge_doubts
        SELECT 'into ' || name_of(s.former, NULL),
               format('The table of the lost rows is now %s, and %s may have replaced it. Which one gets them?',
                      s.former, s.named),
               example_of(s.staged, NULL, ''), groups, true, array_agg(rel::text ORDER BY rel = s.former),
               array_agg('into ' || quote_word(schema || '.' || name) ORDER BY rel = s.former)
          FROM catalog_tables WHERE rel = s.former OR rel = s.named AND s.is_choice AND NOT is_partitioned;
    END LOOP;
END $$;
