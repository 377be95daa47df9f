-- The steps of a merge. A dry run leaves out the locks and the writes.
CREATE PROCEDURE merge_steps() LANGUAGE plpgsql AS $$
DECLARE
    is_real bool := (SELECT NOT dry_run FROM merge_options);
BEGIN
    CALL read_decisions();
    CALL split_groups();
    CALL convert_all_values();
    CALL read_available_catalog();
    CALL check_sums();
    CALL select_sequences();
    CALL open_gates();
    CALL hold_repeated_merges();
    CALL hold_transactions();
    CALL hold_skipped();
    CALL hold_definitions();
    CALL hold_swapped_tables();
    CALL hold_troubles();
    PERFORM check_columns(t) FROM merge_tables AS t;
    IF is_real THEN
        CALL lock_all();
    END IF;

    CALL locate_rows();
    PERFORM hold_missing_rows(t), find_overlaps(t) FROM merge_modified;
    CALL hold_unpaired_rows();
    CALL check_branch();
    CALL compare_rows();

    PERFORM find_deleted_keys(root, col, seq) FROM (SELECT DISTINCT root, col, seq FROM merge_serials) AS s;
    PERFORM link_foreign_key(f) FROM merge_foreign_keys AS f;
    PERFORM link_reference(c, d) FROM merge_references;
    ANALYZE merge_links;
    CALL hold_references_to_incomplete();
    CALL read_sequences();
    PERFORM renumber(s) FROM merge_serials AS s;
    CALL hold_reserved_keys();
    CALL judge_mentions_of_changed_keys();
    PERFORM follow_reference(c, d) FROM merge_references;
    CALL set_new_keys();
    CALL follow_foreign_keys();

    PERFORM hold_conflicts(c) FROM merge_contested;
    CALL hold_mentions_of_changed_keys();
    CALL check_constraints();
    CALL list_questions();
    CALL warn_of_unused_prefixes();
    CALL draft_decisions();
    CALL settle_repeated_merges();

    PERFORM count_changes(t) FROM merge_tables AS t;
    IF is_real THEN
        CALL write_rows();
        CALL drop_stand_ins();
        CALL record_run();
        CALL record_skipped();
    END IF;
END $$;

CALL omit_lost_history();
CALL read_earlier_runs();
CALL run_steps('merge_steps');
