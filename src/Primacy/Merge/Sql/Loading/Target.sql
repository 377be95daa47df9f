-- Checks that the merge runs in the right cluster and database, and not on the loser's branch.

CREATE FUNCTION is_same_system() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    RETURN system = (pg_control_system()).system_identifier::text FROM merge_source;
END $$;

CREATE FUNCTION without_epoch(id int8) RETURNS int8 IMMUTABLE LANGUAGE sql AS $$ SELECT id & 4294967295 $$;

-- Returns this server's state of a transaction ID without an epoch; null if it is too old to be known.
CREATE FUNCTION status_of(id int8) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN age < 2 ^ 31 AND age > 0 THEN txid_status(txid_current() - age) ELSE 'unused' END
      FROM (SELECT without_epoch(txid_current() - id)) AS a (age)
$$;

CREATE PROCEDURE check_target() LANGUAGE plpgsql AS $$
DECLARE
    source merge_source := (SELECT s FROM merge_source AS s);
BEGIN
    IF current_database() <> source.database THEN
        RAISE 'this export is for the database %, not for %', source.database, current_database();
    ELSIF NOT is_same_system() AND NOT (SELECT other_cluster FROM merge_options) THEN
        RAISE 'this server belongs to another cluster than %: its system identifier is %, not %',
              source.side, (pg_control_system()).system_identifier, source.system
              USING HINT = 'Check the host and port. If the cluster was restored from a dump or upgraded, '
                           'repeat with --other-cluster.';
    ELSIF pg_postmaster_start_time() = source.started THEN
        RAISE 'this server is on the branch of %, which already has these transactions', source.side
              USING ERRCODE = 'duplicate_object';
    END IF;
END $$;

-- Returns how many rows the loser has written to a table, and how many of them this server has with the same values.
CREATE FUNCTION count_present(t merge_tables, OUT written int8, OUT present int8) LANGUAGE plpgsql AS $$
DECLARE
    fields text := (SELECT format('ROW(%s)::text COLLATE "C"', string_agg(quote_ident(name), ', '))
                      FROM columns_of(t) WHERE number > 0 AND NOT is_generated);
    rows text := format('%s AS b WHERE "#group" NOT IN (SELECT g FROM merge_held) AND "#row" NOT IN '
                        '(SELECT "#row" FROM %s AS d)', net_rows(t, '{i,u}'), net_rows(t, '{d,m}'));
BEGIN
    written := ask_owner(t.rel, 'SELECT count(*) FROM ' || rows);
    present := ask_owner(t.rel, format(
        'SELECT count(*) FROM (SELECT %1$s AS v FROM %2$s) AS b WHERE v IN (SELECT %1$s FROM ONLY %3$s)',
        fields, rows, t.rel));
END $$;

CREATE FUNCTION current_timeline() RETURNS text LANGUAGE sql AS $$
    SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)
$$;

-- Returns the timelines that this server has left, with the position and the reason. A role may lack the privilege to
-- read that file, and the name of a restore point in it may have any encoding.
CREATE FUNCTION read_switches() RETURNS TABLE (parent text, lsn pg_lsn, reason text) LANGUAGE sql AS $$
    SELECT upper(lpad(to_hex(field[1]::int8), 8, '0')), field[2]::pg_lsn, field[3]
      FROM pg_read_binary_file(format('pg_wal/%s.history', current_timeline()), 0, 1000000, true) AS history,
           regexp_matches(encode(history, 'escape'), '^(\d+)\t([0-9A-F]+/[0-9A-F]+)(?:\t(.*))?', 'gn') AS field
$$;

-- Checks whether this server is on the export's timeline, or has left it only after the fork. After the failover that
-- lost the transactions, it has left that timeline at the fork itself.
CREATE FUNCTION has_timeline_of_export() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
    exported text := (SELECT timeline FROM merge_source);
BEGIN
    IF (current_timeline() <> exported) IS NOT TRUE THEN
        RETURN true;
    END IF;
    RETURN EXISTS (SELECT FROM merge_branch, read_switches() WHERE parent = exported AND lsn > fork::pg_lsn);
EXCEPTION WHEN insufficient_privilege THEN
    RETURN false;
END $$;

-- Recognises the loser after a restart, and the servers that have taken over from it. Two branches can share timeline
-- and transaction IDs, so the rows decide.
CREATE PROCEDURE check_branch() LANGUAGE plpgsql AS $$
BEGIN
    IF (SELECT other_branch FROM merge_options) OR NOT is_same_system() OR NOT has_timeline_of_export()
       OR EXISTS (SELECT FROM merge_transactions WHERE status_of(id) <> 'committed') THEN
        RETURN;
    END IF;
    IF (SELECT 2 * sum(present) > sum(written)
          FROM (SELECT t FROM merge_writable OFFSET 0) AS m, count_present(t)) THEN
        RAISE 'this server is on the branch of %, which already has these transactions', (SELECT side FROM merge_source)
              USING ERRCODE = 'duplicate_object',
                    HINT = 'If both sides wrote the same rows on equal timelines, repeat with --other-branch.';
    END IF;
END $$;
