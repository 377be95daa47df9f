-- The phases of a merge. A dry run leaves out the locks and the writes.
--
-- A transaction keeps the first reason for which it is held back. So the phases go from what is certain, such as a
-- person's choice, to what is only suspected.

-- Reads only the export and the catalog, so no code of the application can run yet.
CREATE PROCEDURE read_input() LANGUAGE plpgsql AS $$
BEGIN
    CALL read_decisions();
    CALL find_recorders();
    CALL convert_all_values();
    CALL read_available_catalog();
    CALL find_scopes();
    CALL classify_columns();
    CALL check_sums();
    CALL select_sequences();
    CALL find_fork_values();
    CALL find_record_tables();
    CALL find_relations();
END $$;

-- Sets aside what this server has already, and what a person has left out.
CREATE PROCEDURE apply_choices() LANGUAGE plpgsql AS $$
BEGIN
    CALL read_reviews();
    CALL read_pair_answers();
    CALL hold_repeated_merges();
    CALL hold_transactions();
    CALL hold_skipped();
    CALL leave_out_repeated();
END $$;

-- A skipped change of definitions is not waited for, so this follows the choices.
CREATE PROCEDURE wait_for_definitions() LANGUAGE plpgsql AS $$
BEGIN
    CALL hold_extension_work();
    CALL find_migration_parts();
    CALL hold_definitions();
    CALL hold_waiting();
END $$;

-- Rewrites or removes the changes that a lost DROP or TRUNCATE concerns, and checks the rest against this server.
CREATE PROCEDURE fit_to_schema() LANGUAGE plpgsql AS $$
BEGIN
    CALL follow_skipped_column_drops();
    CALL doubt_truncations();
    CALL follow_removals();
    CALL pass_keys_before_restarts();
    CALL hold_swapped_tables();
    CALL hold_troubles();
    CALL fold_migration_steps();
    PERFORM check_columns(t) FROM merge_tables AS t;
    CALL hold_replacements();
    CALL hold_skipped_conversions();
    CALL find_rewritten_columns();
    CALL hold_own_conversions();
END $$;

-- Compares with the rows that this server's migrations have written, which needs values that fit their types.
CREATE PROCEDURE compare_migrations() LANGUAGE plpgsql AS $$
BEGIN
    CALL omit_rows_of_repeated_migrations();
    CALL check_reruns();
    CALL find_unmigrated_rows();
    CALL find_new_records();
    CALL find_doubled_seeds();
END $$;

-- The phases that precede the comparison of rows.
CREATE PROCEDURE prepare_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL read_input();
    -- From here on, code of the application may run, and so only as its owner.
    CALL open_gates();
    CALL apply_choices();
    CALL wait_for_definitions();
    CALL fit_to_schema();
    CALL compare_migrations();
    INSERT INTO merge_recent SELECT staged, is_written_since_fork(t), is_rewritten_and_new(t) FROM merge_tables AS t;
    -- The phases above rewrite and delete steps, so they precede their folding.
    CALL open_nets();
END $$;

-- Finds this server's version of each changed row, and the values that both sides have changed.
CREATE PROCEDURE compare_with_primary() LANGUAGE plpgsql AS $$
BEGIN
    CALL hold_troubles();
    CALL locate_rows();
    PERFORM hold_missing_rows(t), find_overlaps(t) FROM merge_modified;
    CALL hold_unpaired_rows();
    CALL check_branch();
    CALL compare_rows();
END $$;

-- Finds which lost rows refer to which. That needs their own keys, so it precedes the new ones.
CREATE PROCEDURE link_rows() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM find_deleted_keys(root, col, seq) FROM (SELECT DISTINCT root, col, seq FROM merge_serials) AS s
      WHERE (TABLE merge_log) IS NOT TRUE;
    PERFORM link_foreign_key(f) FROM merge_foreign_keys AS f;
    PERFORM link_reference(c, d) FROM merge_references;
    ANALYZE merge_links;
    CALL hold_references_to_deleted();
    CALL hold_references_to_incomplete();
    CALL hold_references_across_truncations();
END $$;

CREATE PROCEDURE give_new_keys() LANGUAGE plpgsql AS $$
BEGIN
    CALL read_sequences();
    PERFORM renumber(s) FROM merge_serials AS s;
    CALL hold_reserved_keys();
    CALL hold_inherited_keys();
    CALL judge_mentions_of_changed_keys();
    CALL follow_keys();
END $$;

-- Only with the new keys do two equal references mean the same row.
CREATE PROCEDURE hold_doubtful_work() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM hold_conflicts(c) FROM merge_contested;
    PERFORM find_repeats(t) FROM merge_modified WHERE EXISTS (SELECT FROM merge_disputed);
    CALL find_repeated_seeds();
    CALL find_all_equal_inserts();
    CALL hold_repeats();
    CALL hold_children_without_twins();
    CALL hold_touched_work();
    CALL hold_unfired_triggers();
    CALL hold_new_keys();
    CALL hold_mentions_of_changed_keys();
    CALL hold_published_rows();
    CALL hold_refused_reviews();
END $$;

-- Holds nothing further back. Work that stays out for good is not asked about, so it is settled first.
CREATE PROCEDURE describe_result() LANGUAGE plpgsql AS $$
BEGIN
    CALL skip_repeats();
    CALL list_questions();
    CALL warn_of_unseen_touches();
    CALL warn_of_unused_prefixes();
    CALL warn_of_unused_sequences();
    CALL settle_repeated_merges();
    PERFORM count_changes(t) FROM merge_tables AS t;
END $$;

-- This phase and the next read this server's rows, while its clients go on writing.
CREATE PROCEDURE compare_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL compare_with_primary();
    CALL link_rows();
END $$;

CREATE PROCEDURE decide_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL hold_late_troubles();
    CALL hold_unconfirmed();
    CALL hold_fenced();
    CALL list_all_writes();
    CALL give_new_keys();
    CALL hold_doubtful_work();
    -- Each hold changes the rows that are written, so their constraints are checked last.
    CALL check_constraints();
    CALL describe_result();
END $$;

-- Runs under the locks, so it decides nothing again (Locks.sql).
CREATE PROCEDURE validate_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL require_unchanged_reviews();
    -- A value of a client must not follow a key, so the keys come first.
    CALL follow_sequences();
    CALL follow_clients();
    CALL hold_late_touches();
    CALL check_keys();
END $$;

CREATE PROCEDURE record_steps() LANGUAGE plpgsql AS $$
BEGIN
    CALL record_run();
    CALL record_skipped();
END $$;

-- Gives the export the names that this server has now, by which the journals of earlier runs are then subtracted.
CREATE PROCEDURE align_export() LANGUAGE plpgsql AS $$
BEGIN
    CALL tie_groups();
    CALL omit_lost_history();
    CALL map_hypertables();
    CALL map_replaced_tables();
    CALL map_tables();
    CALL map_replaced_columns();
    CALL map_columns();
    CALL map_labels();
    CALL read_earlier_runs();
END $$;

CALL begin_at_fork();
CALL align_export();
-- Here the client loads the decisions that read_earlier_runs has found in undo logs (ParsedLines.sql).
CALL find_prepared_locks();
-- After an error in one table, run_steps repeats a phase without that table.
CALL run_steps('prepare_steps');
CALL run_steps('compare_steps');
-- Here a dry run searches for pairs, and adds them to merge_waits (Waits.sql).
CALL run_steps('decide_without_locks');
CALL run_steps('lock_all');
CALL run_steps('write_under_locks');
