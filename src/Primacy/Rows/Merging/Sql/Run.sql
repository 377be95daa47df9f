-- The steps of a merge. A dry run leaves out the locks and the writes.
CREATE PROCEDURE prepare_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL read_decisions();
    CALL find_version_counters();
    CALL convert_all_values();
    CALL read_available_catalog();
    CALL check_sums();
    CALL select_sequences();
    CALL find_fork_values();
    CALL find_record_tables();
    CALL open_gates();
    CALL hold_repeated_merges();
    CALL hold_transactions();
    CALL hold_skipped();
    CALL leave_out_repeated();
    CALL find_migration_parts();
    CALL hold_definitions();
    CALL hold_waiting();
    CALL follow_skipped_column_drops();
    CALL doubt_truncations();
    CALL follow_removals();
    CALL pass_keys_before_restarts();
    CALL hold_swapped_tables();
    CALL hold_troubles();
    CALL fold_migration_steps();
    PERFORM check_columns(t) FROM merge_tables AS t;
    CALL hold_skipped_conversions();
    CALL find_rewritten_columns();
    CALL hold_own_conversions();
    CALL omit_rows_of_repeated_migrations();
    CALL check_reruns();
    CALL find_unmigrated_rows();
    CALL find_new_records();
    CALL find_doubled_seeds();
    INSERT INTO merge_recent SELECT staged, is_written_since_fork(t), is_rewritten_and_new(t) FROM merge_tables AS t;
    CALL open_nets();
    PERFORM link_foreign_key(f) FROM merge_foreign_keys AS f WHERE links_only_inserts(f);
END $$;

-- The steps that read this server's rows. A real run repeats them under its locks (Locks.sql).
CREATE PROCEDURE decide_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL hold_troubles();
    CALL locate_rows();
    PERFORM hold_missing_rows(t), find_overlaps(t) FROM merge_modified;
    CALL hold_unpaired_rows();
    IF NOT has_locks() THEN
        CALL check_branch();
    END IF;
    CALL compare_rows();

    PERFORM find_deleted_keys(root, col, seq) FROM (SELECT DISTINCT root, col, seq FROM merge_serials) AS s
      WHERE (TABLE merge_log) IS NOT TRUE;
    PERFORM link_foreign_key(f) FROM merge_foreign_keys AS f WHERE NOT links_only_inserts(f);
    PERFORM link_reference(c, d) FROM merge_references;
    ANALYZE merge_links;
    CALL hold_references_to_incomplete();
    CALL hold_references_across_truncations();
    CALL read_sequences();
    PERFORM renumber(s) FROM merge_serials AS s;
    CALL hold_reserved_keys();
    CALL judge_mentions_of_changed_keys();
    PERFORM follow_reference(c, d) FROM merge_references;
    CALL set_new_keys();
    CALL follow_foreign_keys();
    CALL add_renumbered_cells();

    PERFORM hold_conflicts(c) FROM merge_contested;
    PERFORM find_repeats(t) FROM merge_modified WHERE EXISTS (SELECT FROM merge_disputed);
    CALL find_repeated_seeds();
    CALL hold_repeats();
    CALL hold_children_without_twins();
    CALL hold_mentions_of_changed_keys();
    CALL hold_published_rows();
    CALL check_constraints();
    CALL skip_repeats();
    CALL list_questions();
    IF NOT has_locks() THEN
        CALL warn_of_unused_prefixes();
    END IF;
    CALL draft_decisions();
    CALL settle_repeated_merges();

    PERFORM count_changes(t) FROM merge_tables AS t;
END $$;

CREATE PROCEDURE record_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL record_run();
    CALL record_skipped();
END $$;

CALL tie_groups();
CALL omit_lost_history();
CALL map_tables();
CALL map_columns();
CALL map_labels();
CALL read_earlier_runs();
CALL find_prepared_locks();
CALL run_steps('prepare_steps');
CALL run_steps('decide_without_locks');
CALL run_steps('lock_all');
CALL run_steps('write_under_locks');
