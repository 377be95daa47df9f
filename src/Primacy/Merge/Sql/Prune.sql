-- Removes the saved rows from old journals, since they may have data that the application has deleted. The lists of
-- transactions and keys stay, so that no copy is merged twice. Such a merge can no longer be undone or continued.

-- "open_forks" are those of the open losses. If it is null, a loss counts as open while transactions are held back.
CREATE FUNCTION prune_journals(age interval, open_forks text[]) RETURNS SETOF timestamptz LANGUAGE plpgsql AS $$
DECLARE
    old record;
BEGIN
    FOR old IN
        SELECT journal, number, to_timestamp(field[3]::int8) AS merged
          FROM merge_journals, regexp_match(obj_description(journal, 'pg_class'),
                                            '^(fork=(\S*) timeline=\S*) time=([0-9]+)') AS field
         WHERE is_readable AND NOT is_pruned AND to_timestamp(field[3]::int8) <= now() - age
           AND coalesce(field[2] <> ALL (open_forks), (
                   SELECT counts[1] = '0'
                     FROM regexp_matches(obj_description(to_regnamespace('primacy_merge'), 'pg_namespace'),
                                         quote_pattern(field[1]) || ' time=\d+ carried=\d+ held=(\d+) exported=(\d+)',
                                         'g') WITH ORDINALITY AS line (counts, place)
                    ORDER BY counts[2]::int8 DESC, place DESC LIMIT 1))
         ORDER BY number
    LOOP
        CALL check_history_owner();
        TRUNCATE merge_journal;
        EXECUTE format('INSERT INTO merge_journal SELECT * FROM %s WHERE entry NOT IN (''row'', ''sum'', ''proposal'')',
                       old.journal);
        CALL drop_journal(old.journal);
        CALL create_journal('pruned_' || to_char(old.number, 'FM000000'), 'TABLE merge_journal',
                            'The transactions and keys of a merge, without its rows.');
        CALL protect_history();
        RETURN NEXT old.merged;
    END LOOP;
END $$;
