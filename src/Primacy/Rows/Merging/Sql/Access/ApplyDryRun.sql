-- Turns an open dry run into the merge, without deciding again. Only "primacy recover" loads this, after a restore,
-- when the application is usually stopped.
--
-- A dry run has one snapshot. Its decisions hold under the locks if no other transaction has committed since, and no
-- sequence has moved. After an error, the client rolls back and runs a usual merge.

UPDATE merge_options SET dry_run = false;
CALL lock_all(attempts => 1);

DO $$
DECLARE
    snapshot txid_snapshot := txid_current_snapshot();
    id int8 := txid_snapshot_xmax(snapshot);
    has_commits bool := EXISTS (SELECT FROM txid_snapshot_xip(snapshot) AS open WHERE txid_status(open) = 'committed');
BEGIN
    BEGIN
        WHILE NOT has_commits LOOP
            has_commits := txid_status(id) = 'committed';
            id := id + 1;
        END LOOP;
    EXCEPTION WHEN invalid_parameter_value THEN
        -- This ID is not given out yet.
    END;
    IF has_commits IS NOT FALSE OR (SELECT has_undrawn_numbers FROM merge_options)
       OR EXISTS (SELECT FROM merge_counters WHERE before IS DISTINCT FROM (SELECT read_last_value(seq, step))) THEN
        RAISE 'the dry run is out of date';
    END IF;
END $$;

CALL write_under_locks(decides_again => false);
