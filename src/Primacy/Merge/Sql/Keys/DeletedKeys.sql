-- Guesses the keys of rows that the loser has inserted and deleted again, for an export that lacks their versions, as
-- all up to release 0.5 do. A history may still have such a key. It shows as a gap in the loser's numbers, and matters
-- if this server has written a row with the number since.
CREATE FUNCTION find_deleted_keys(root regclass, col name, seq regclass) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    inserted text := changes(root, ARRAY[col], '{i}');
    last int8 := (SELECT value FROM merge_sequences AS s WHERE s.seq = $3);
    span record;
BEGIN
    EXECUTE format('SELECT least(min("#1"), $1) AS low, greatest(max("#1"), $1) AS high, count(*) FROM %s AS n',
                   inserted) INTO span USING last;
    IF span.count > 0 AND span.high::numeric - span.low >= span.count THEN
        INSERT INTO merge_new_keys SELECT root, col, ask_owner(root, format(
            'SELECT %1$I FROM %2$s WHERE %1$I BETWEEN %3$s AND %4$s AND age(xmin) <= age(%5$L::xid) '
            'EXCEPT SELECT "#1" FROM %6$s AS n', col, whole(root), span.low, span.high,
            (SELECT first_transaction FROM merge_source),
            changes(root, ARRAY[col], '{i,o,d,m}', false))), 'deleted';
    END IF;
END $$;
