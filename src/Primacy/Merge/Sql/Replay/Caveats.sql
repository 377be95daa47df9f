-- Lists what a person should check if only some steps of a row are applied.
--
--   tainted     Applied transactions have written a row after a skipped one, and may have read its mistake.
--               Or they may have erased a value that a skipped migration had erased already (Replacements.sql).
--   doubled     A repeated migration may have inserted the rows of an earlier run again (Migrations.sql).
--   unmigrated  This server has run a migration without these rows (Conversions.sql).

CREATE TEMP TABLE merge_doubled (root regclass, transaction int8);
-- With "is_record", the table is that of the migration's record, and not that of the rows.
CREATE TEMP TABLE merge_unmigrated (LIKE merge_doubled, is_record bool DEFAULT false);

CREATE TEMP VIEW merge_caveat_report AS
SELECT 'tainted' AS code, root::text AS table, array_agg(DISTINCT transaction) AS transactions,
       printable(format('wrote rows of %s after a skipped transaction, and may have read its values; '
                        'where they set the same value again, the WAL shows no change, so that is not back', root))
           AS caveat
  FROM merge_applied_steps JOIN merge_tables USING (staged)
  JOIN (SELECT net, min(r) FROM merge_steps WHERE g IN (SELECT unwanted_groups()) GROUP BY net) AS skipped USING (net)
 WHERE r > skipped.min GROUP BY root
UNION ALL
SELECT 'tainted', root::text, array_agg(DISTINCT transaction),
       printable(format('updated rows of %s after a skipped migration had replaced the column %I; where they set it to '
                        'NULL or its default, the WAL shows no change, so the former value is back', root, col))
  FROM merge_possible_erasures JOIN merge_transactions ON id = transaction
 WHERE g NOT IN (SELECT g FROM merge_held WHERE state <> 'earlier') GROUP BY root, col
UNION ALL
SELECT 'unmigrated', root::text, array_agg(DISTINCT transaction),
       printable(format(CASE WHEN is_record THEN 'wrote rows that a new migration in %s may have missed'
                             ELSE 'wrote rows of %s that a migration on the current primary may have missed' END
                        || '; if that has changed values, do the same to these rows', root))
  FROM merge_unmigrated JOIN merge_transactions ON id = transaction
 WHERE g NOT IN (SELECT g FROM merge_held WHERE state <> 'earlier') GROUP BY root, is_record
UNION ALL
SELECT 'doubled', root::text, array_agg(DISTINCT transaction),
       printable(format('merged earlier, and %s has got equal rows since; compare them, because the migration may '
                        'have inserted them again', root))
  FROM merge_doubled GROUP BY root ORDER BY 1, 2;
