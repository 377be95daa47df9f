-- Holds back rows that are too wide to be staged. A row has to fit into a page, and PostgreSQL stores no short value
-- elsewhere. As text, 450 numbers can be too long although their table has room for them.

CREATE TEMP TABLE merge_wide_rows (staged text, "#row" int, "#group" int, "#transaction" int8);

-- An error of COPY itself would end the whole merge, so the trigger inserts the row.
CREATE FUNCTION stage_row() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('INSERT INTO %I SELECT ($1).*', TG_TABLE_NAME) USING NEW;
    RETURN NULL;
EXCEPTION WHEN program_limit_exceeded THEN
    INSERT INTO merge_wide_rows VALUES (TG_TABLE_NAME, NEW."#row", NEW."#group", NEW."#transaction");
    RETURN NULL;
END $$;

-- A value takes less than 32 bytes of its row, so a table with fewer columns needs no trigger.
CREATE PROCEDURE catch_wide_rows(staged text) LANGUAGE plpgsql AS $$
BEGIN
    IF 32 * (SELECT relnatts FROM pg_class WHERE oid = staged::regclass) > current_setting('block_size')::int THEN
        EXECUTE format('CREATE TRIGGER wide BEFORE INSERT ON %1$I FOR EACH ROW WHEN (pg_trigger_depth() = 0) '
                       'EXECUTE FUNCTION stage_row(); ALTER TABLE %1$I ENABLE ALWAYS TRIGGER wide', staged);
    END IF;
END $$;

-- The other steps of the table may build on a missing one.
CREATE FUNCTION hold_wide_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM hold(format('SELECT "#group" FROM merge_wide_rows WHERE staged = %1$L '
                        'UNION SELECT "#group" FROM %1$I WHERE "#net" IS NOT NULL', t.staged),
                 format('a row of %s is too wide for a merge; the file of that table in the export has it', t.name),
                 'trouble', t.root);
    EXECUTE format('DELETE FROM %I WHERE "#row" IN (SELECT "#row" FROM merge_wide_rows)', t.staged);
    INSERT INTO merge_incomplete (name, why) VALUES (t.name, 'has rows that are too wide');
END $$;
