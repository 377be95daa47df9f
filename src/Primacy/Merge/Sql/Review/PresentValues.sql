-- Finds what has become of the rows that a merge has brought back. An answer may have kept or added a value, and the
-- application may have changed it since. Only the dry run for a report loads this, after Listing.sql.

-- "lost" has the values that the change has set. A table without a key has no rows here.
CREATE TEMP TABLE merge_applied_rows (staged text, root regclass, r int, lost jsonb, key jsonb);

CREATE FUNCTION list_applied_rows(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    naming name[] := naming_columns(t);
    renumbered record;
BEGIN
    EXECUTE format($query$
        INSERT INTO merge_applied_rows
        SELECT ($1).staged, ($1).root, b."#row", lost, pick(%2$s || lost, $2)
          FROM %1$I AS b LEFT JOIN %1$I AS o ON o."#row" = b."#row" AND o."#change" = 'o',
               pick(%3$s, CASE b."#change" WHEN 'i' THEN ($1).columns::text[]
                                           ELSE names_at(($1).columns, b."#columns") END) AS lost
         WHERE $2 <> '{}' AND b."#change" IN ('i', 'u')
           AND b."#transaction" IN (SELECT id FROM merge_transaction_list WHERE fate = 'applied')
        $query$, original_of(t), as_object(t, 'o', naming), as_object(t, 'b')) USING t, naming::text[];
    FOR renumbered IN SELECT name, o.* FROM unnest(naming) AS name, origin_of(t.root, name) AS o LOOP
        UPDATE merge_applied_rows SET key = key || jsonb_build_object(renumbered.name, k.new::text)
          FROM merge_listed_keys AS k
         WHERE staged = t.staged AND (k.root, k.col) = (renumbered.root, renumbered.col)
           AND k.old::text = key ->> renumbered.name;
    END LOOP;
EXCEPTION WHEN data_exception THEN
    RAISE WARNING 'the report lacks the present values of %: %', t.name, SQLERRM;
END $$;

DO $$
BEGIN
    IF EXISTS (SELECT FROM merge_transaction_list WHERE fate = 'applied') THEN
        PERFORM list_applied_rows(t) FROM merge_writable;
        PERFORM read_present(jsonb_agg(jsonb_build_array(root::text, key))) FROM merge_applied_rows;
    END IF;
END $$;

-- "differences" has the masked values that are not the lost ones. It is null if the row no longer exists.
CREATE TEMP VIEW merge_present_values AS
SELECT DISTINCT ON (staged, r) staged, r, CASE WHEN content IS NOT NULL THEN (
           SELECT coalesce(json_object_agg(col, mask(content ->> col, hint_in(staged, col::name))), '{}')
             FROM jsonb_each(lost) AS l (col, value) WHERE content -> col <> value) END AS differences
  FROM merge_applied_rows AS a LEFT JOIN merge_present AS p ON p.key = a.key AND p.name = root::text;
