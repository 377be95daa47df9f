-- Loads the export in a script of release 0.2. Its old values are those of the kept primary at the export.

-- "columns" are those of both sides, and begin with those that the loser has "assigned". The column #fork has the
-- values at the fork of numbers that both sides have changed.
CREATE PROCEDURE old_stage(staged text, name text, columns name[], matched name[], assigned name[])
LANGUAGE plpgsql AS $$
BEGIN
    CALL stage(staged, name, 0, columns, matched);
    UPDATE merge_tables AS t SET columns = assigned WHERE t.staged = $1;
    UPDATE merge_columns AS c SET number = NULL WHERE c.staged = $1 AND c.name <> ALL (assigned);
    EXECUTE format('ALTER TABLE %I ADD "#fork" jsonb', staged);
END $$;

-- The rows name only their group. The change x is a deletion of a row that the other side has changed, too.
CREATE PROCEDURE convert_old_rows() LANGUAGE plpgsql AS $$
DECLARE
    t merge_tables;
BEGIN
    UPDATE merge_source SET first_transaction = (SELECT min(id)::text::xid FROM merge_transactions);
    FOR t IN TABLE merge_tables LOOP
        EXECUTE format($query$
            UPDATE %1$I SET "#change" = 'd' WHERE "#change" = 'x';
            UPDATE %1$I SET "#transaction" = last.id
              FROM (SELECT g, max(id) AS id FROM merge_transactions GROUP BY g) AS last WHERE last.g = "#group";
            UPDATE %1$I AS o SET "#fork" = NULL %2$s FROM %1$I AS b
             WHERE o."#change" = 'o' AND b."#row" = o."#row" AND b."#fork" IS NOT NULL;
            ALTER TABLE %1$I DROP "#fork"
            $query$, t.staged, list(', %1$I = coalesce(b."#fork" ->> %1$L, o.%1$I)', t.columns, ''));
    END LOOP;
END $$;
