-- The one rule for secrets in all that people get to see. A secret is replaced by *** and a short hash.
--
--   value                                       shown as                              because
--   9f86d081884c7d659a2feaa0c55ad015            ***5e1f03aa                           it looks random
--   https://a.org/reset/x7Kp2Qm9Zr4Tb8Wd3Yh6    https://a.org/reset/***c41d07b2       the same, within a text
--   {"api_key": "abc"}, or ?token=abc           {"api_key": "***90b2e6f1"}            its name is that of a secret
--   postgres://app:abc@db/shop                  postgres://app:***90b2e6f1@db/shop    it is the password of a URL
--   abc, in the column password                 ***90b2e6f1                           its name is that of a secret
--   ORD-2024-000017, ann84@a.org, how-to-v2     as it is                              it consists of words and numbers
--   a UUID, ULID or CUID                        as it is                              people search for such keys
--   the same, in sessions.id or session_id      ***77ac19d0                           there, it may be the login

-- Returns the hint by which a column is masked: secret, session, or none. A name can only hide more.
CREATE FUNCTION masking_hint(table_name text, col name, hint text) RETURNS text IMMUTABLE LANGUAGE sql AS $$
    SELECT CASE WHEN hint = 'secret' THEN hint
                WHEN col ~* 'session|^sid$' OR table_name ~* 'session|token' AND hint <> 'reference' THEN 'session'
                ELSE '' END
$$;

-- Returns that hint for an exported column, which this server may lack.
CREATE FUNCTION hint_in(staged text, col name) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    -- The parameters have the collation of a name, which no index of "staged" has.
    RETURN masking_hint(coalesce(t.root::text, t.name), col, coalesce(hint, hint_of(col, 'text'::regtype)))
      FROM merge_tables AS t LEFT JOIN merge_columns AS c ON (c.staged, c.name) = (t.staged, $2)
     WHERE t.staged = $1 COLLATE "default";
END $$;

-- The identifier of the cluster keeps a reader from trying out the values of a short secret.
CREATE FUNCTION hash_secret(secret text) RETURNS text LANGUAGE sql AS $$
    SELECT '***' || left(encode(sha256(textsend(system_identifier || secret)), 'hex'), 8) FROM pg_control_system()
$$;

-- Random characters often change between digits, small letters and capitals, and words do not. A code such as
-- MZ-V8P1T0BW-980-PRO does so too, but has separators and only one case. A token with separators has both cases.
CREATE FUNCTION is_token(word text, hint text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$
DECLARE
    identifier CONSTANT text := '[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}'
                                '|(?<![A-Za-z0-9])(0[0-9A-HJKMNP-TV-Z]{25}|c[a-z0-9]{24})(?![A-Za-z0-9])';
    change CONSTANT text := '[0-9](?=[A-Za-z])|[A-Za-z](?=[0-9])|[a-z](?=[A-Z](?![a-z]{2}))|[A-Z](?=[A-Z][a-z])';
    rest text := left(regexp_replace(word, identifier, '', 'g'), 400);
BEGIN
    RETURN hint = 'session' AND word ~ identifier
        OR rest ~ '[A-Za-z0-9]{32}' AND rest ~ '[0-9][A-Za-z]'
        OR length(rest) >= 20 AND (rest ~ '[A-Za-z0-9]{20}' OR rest ~ '[a-z]' AND rest ~ '[A-Z]')
           AND length(rest) - length(regexp_replace(rest, change, '', 'g')) >= greatest(4, length(rest) / 8);
END $$;

-- Masks what follows the name of a secret within a text. Each form has a group for its start, and one for its content.
CREATE FUNCTION mask_named(value text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    nested CONSTANT text := '(?:[^][{}]|[[{](?:[^][{}]|[[{][^][{}]*[]}])*[]}])+';
    named CONSTANT text := format('(?i)(%1$s"\s*(?::|=>)\s*")((?:[^"\\]|\\.)+)'  -- JSON and hstore
                                  '|(%1$s"\s*:\s*[[{])(%2$s)'                    -- a list or an object
                                  '|(%1$s\\"\s*:\s*\\")([^\\]+)'                 -- JSON within a text of JSON
                                  '|(%1$s *[=:] *["''])([^"'']+)'                -- a quoted setting
                                  '|(%1$s(?: *= *|: ))([^&#"''\s\\]+)'           -- a parameter or a setting
                                  '|(://[^:/@\s]+:)([^@/\s]+)(?=@)',             -- the password of a URL
                                  '[\w-]*' || secret_words() || '[\w-]*', nested);
BEGIN
    IF value !~ named THEN
        RETURN value;
    END IF;
    RETURN string_agg(concat(other, parts[1], CASE
               WHEN parts[1] LIKE '://%' OR hint_of(substring(parts[1] FROM '[\w-]+'), 'text'::regtype) = 'secret'
               THEN hash_secret(parts[2]) ELSE mask_named(parts[2]) END), '' ORDER BY i)
      FROM ROWS FROM (regexp_split_to_table(value, named), regexp_matches(value, named, 'g'))
           WITH ORDINALITY AS p (other, part, i), array_remove(part, NULL) AS parts;
END $$;

-- Masks by names first, and then by the form of each long word. An escape or the plain words before a token stay,
-- as in \x, sk_live_ or org/reset/.
CREATE FUNCTION mask(value text, hint text = '') RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    word CONSTANT text := '(\\.)?([A-Za-z0-9_+/-]{20,})';
    -- Binary data is compared in the format "escape", which has no long words.
    escaped_bytes CONSTANT text := '(\\[0-3][0-7]{2}.*){4}';
BEGIN
    IF hint = 'secret' AND value <> '' OR value ~ escaped_bytes THEN
        RETURN hash_secret(value);
    END IF;
    IF value ~ '[=:]' THEN
        value := mask_named(value);
    END IF;
    IF length(value) >= 20 AND value ~ word THEN
        SELECT string_agg(concat(other, part[1], CASE WHEN is_token(rest, hint) THEN plain || hash_secret(rest)
                                                      ELSE part[2] END), '' ORDER BY i)
          INTO value FROM ROWS FROM (regexp_split_to_table(value, word), regexp_matches(value, word, 'g'))
                          WITH ORDINALITY AS p (other, part, i),
                          "substring"(part[2], '^(?:[a-z]{2,}[_/]|[0-9]*/)*') AS plain,
                          substr(part[2], length(plain) + 1) AS rest;
    END IF;
    RETURN value;
END $$;
