-- Finds the rows that refer to a removed row by a foreign key. That may read a whole table, so it precedes the locks.
--
-- A client that adds a reference afterwards has to lock the parent, which overwrites the parent's xmax. So before the
-- search, the merge locks the parents for a moment, and notes the xmax that this leaves. If a parent still has it under
-- the locks, the result of the search still holds.

-- The places at which the search has seen rows that clients have updated since (ChangedRows.sql).
CREATE TEMP TABLE merge_former_places (r int, rel oid, place tid);

-- Returns the places of the rows of a table whose key is removed, if a foreign key may refer to that.
CREATE FUNCTION removed_parents(t merge_tables) RETURNS tid[] LANGUAGE plpgsql AS $$
DECLARE
    keys name[] := ARRAY(SELECT unnest(parent_columns) FROM merge_foreign_keys
                          WHERE parent = ANY (t.ancestors) AND is_enforced);
    places tid[];
BEGIN
    EXECUTE format('SELECT array_agg("#place") FROM %I AS b WHERE "#change" = ''k'' AND NOT "#is_held" AND %s AND $1',
                   t.staged, touches(t, keys)) INTO places USING keys <> '{}';
    RETURN places;
END $$;

-- Returns the place and the xmax of these rows.
CREATE FUNCTION read_marks(t merge_tables, places tid[]) RETURNS SETOF text STRICT LANGUAGE sql AS $$
    SELECT ask_owner(t.rel, format('SELECT concat(ctid, '' '', xmax) FROM ONLY %s WHERE ctid = ANY (%L::tid[])',
                                   t.rel, places))
$$;

-- A row that a client has locked gets no mark. The rollback releases the locks, but leaves the marks.
-- A dry run with one snapshot never becomes a merge, and needs none.
CREATE FUNCTION mark_parents(t merge_tables) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    places tid[] := removed_parents(t);
    marks text[];
BEGIN
    IF places IS NULL OR has_locks() OR current_setting('transaction_isolation') <> 'read committed'
       OR EXISTS (SELECT FROM merge_remembered WHERE query = t.staged) THEN
        RETURN;
    END IF;
    BEGIN
        marks := ARRAY(SELECT read_marks(t, ARRAY(SELECT ask_owner(t.rel, format(
            'SELECT ctid FROM ONLY %s WHERE ctid = ANY (%L::tid[]) FOR UPDATE SKIP LOCKED', t.rel, places))::tid)));
        RAISE SQLSTATE 'PM002';
    EXCEPTION WHEN SQLSTATE 'PM002' THEN
        INSERT INTO merge_remembered VALUES (t.staged, marks);
    END;
END $$;

-- Returns the removed rows of a parent to which rows refer that the merge leaves as they are, with their periods.
CREATE FUNCTION find_referred_rows(f merge_foreign_keys) RETURNS TABLE (r int, period text) LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM merge_modified
                    WHERE f.parent = ANY ((t).ancestors) AND removed_parents(t) IS NOT NULL) THEN
        RETURN;
    END IF;
    RETURN QUERY
    SELECT DISTINCT field[1]::int, field[4] FROM ask_once(f.child,
               concat('SELECT ARRAY[a.r::text, b.rel::text, b.place::text',
                      CASE WHEN f.has_period THEN format(', b."#%s"::text', cardinality(f.child_columns)) END)
               || '] FROM ' || net_changes(f.parent, f.parent_columns, '{k}')
               || format(' AS a JOIN (SELECT t.tableoid AS rel, t.ctid AS place, %s FROM %s AS t) AS b ON %s',
                         list('%I AS "#%s"', f.child_columns), whole(f.child), matches(f.conpfeqop, f.collations))
           ) AS answer, CAST(answer AS text[]) AS field
     WHERE NOT EXISTS (SELECT FROM merge_places WHERE (rel, place) = (field[2]::oid, field[3]::tid))
       AND NOT EXISTS (SELECT FROM merge_former_places AS p JOIN merge_places AS now ON now.r = p.r
                        WHERE (p.rel, p.place) = (field[2]::oid, field[3]::tid));
END $$;

CREATE FUNCTION hold_used_parents(t merge_tables) RETURNS void LANGUAGE sql AS $$
    INSERT INTO merge_held
    SELECT g, format('removes a row of %s that a client was using during this run; repeat it', t.name),
           'referred-to', t.root
      FROM (SELECT read_marks(t, removed_parents(t)) WHERE has_locks()
            EXCEPT SELECT unnest(answers) FROM merge_remembered WHERE query = t.staged) AS used (mark)
      JOIN merge_places ON (rel, place) = (t.rel, split_part(mark, ' ', 1)::tid) ON CONFLICT DO NOTHING
$$;
