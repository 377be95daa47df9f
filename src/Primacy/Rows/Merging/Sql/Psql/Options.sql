-- Checks the variables of psql, and stores them as the options.

-- A mistyped dry_run must not commit. The variables of psql itself have capital letters.
CREATE PROCEDURE check_variables(given text) LANGUAGE plpgsql AS $$
DECLARE
    known CONSTANT text[] := ARRAY['dry_run', 'decisions', 'add', 'greatest', 'kept', 'loser', 'plain', 'omit', 'skip',
        'skip_changed', 'definitions_applied', 'trust_functions', 'other_branch', 'other_cluster'];
    of_psql CONSTANT text := '^(AUTOCOMMIT|COMP_|ECHO|FETCH_|HIDE_|HIST|IGNOREEOF|ON_ERROR_|PROMPT|QUIET|SHOW_|SINGLE'
                             '|VERBOSITY|WATCH_)';
    name text;
    has_value bool;
BEGIN
    FOR name, has_value IN
        SELECT m[1], m[2] = '=' FROM regexp_matches(given, '^ (?:--\w+[ =]|-[^v-]*v ?)([\w-]+)(=?)$', 'gn') AS m
         WHERE m[1] !~ of_psql
    LOOP
        IF name <> ALL (known) THEN
            RAISE '-v %: this script has no such option', name
                  USING HINT = format('The options are %s.', array_to_string(known, ', '));
        ELSIF NOT has_value THEN
            RAISE '-v % needs a value', name USING HINT = 'Write, for example: -v dry_run=1';
        END IF;
    END LOOP;
END $$;

CREATE FUNCTION decode_decisions(file text, digits text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    content bytea := decode(regexp_replace(left(digits, -1), '^\s*ef\s+bb\s+bf', ''), 'hex');
BEGIN
    IF right(digits, 1) <> '+' THEN
        RAISE 'decisions: the file % cannot be read', file;
    END IF;
    RETURN regexp_replace(convert_from(content, 'UTF8'), '\r\n?', E'\n', 'g');
EXCEPTION WHEN character_not_in_repertoire THEN
    RAISE 'decisions: the file % has %', file,
          CASE WHEN position('\x00' IN content) > 0 THEN 'the encoding UTF-16'
               ELSE 'another encoding than UTF-8, such as Windows-1252' END USING HINT = 'Save it as UTF-8.';
END $$;

CALL check_variables(:'given');
INSERT INTO merge_choice SELECT '{}', true WHERE :'skip' = 'none';
INSERT INTO merge_options
VALUES (:'dry_run', :'definitions_applied', :'trust_functions', :'other_branch', :'other_cluster',
        string_to_array(nullif(:'skip', 'none'), ',')::int8[],
        :'decisions_file', decode_decisions(:'decisions_file', :'decided'),
        jsonb_build_object('add', :'add', 'greatest', :'greatest', 'kept', :'kept', 'loser', :'loser',
                           'plain', :'plain', 'omit', :'omit'));
