# Every usage with every type that a server may answer with.
shapes:
  query: |
    SELECT 'a' AS t, 1.5e10::float8 AS fl, 1000000::float8 AS million, 0.00001::float8 AS tiny, 0.5::float4 AS half,
           7::int8 AS il, 2.50::numeric AS nl, true AS bl, false AS fa, NULL::text AS nothing,
           '2026-01-02 03:04:05.6+02'::timestamptz AS tl, 12::oid AS ol, E'q"u\\o,t\ne' AS special, 'ÄÖ€' AS wide,
           1::int4 AS i, 9007199254740993::int8 AS big, -2.25::numeric AS n, 3.5::float4 AS f, 1e300::float8 AS huge,
           true AS b, false AS bf, NULL::int4 AS nu, '2026-01-02 03:04:05.6+02'::timestamptz AS ts,
           '1969-12-31 23:59:59.5'::timestamp AS before, '2026-01-02'::date AS da, '12.5'::text AS tx, '1e3'::name AS nm,
           'abc'::text AS bad, interval '5 minutes' AS iv, 'NaN'::float8 AS nan, '-Infinity'::float8 AS inf,
           'NaN'::numeric AS nnan, 'infinity'::timestamptz AS tsinf, '\x3132'::bytea AS by, '0/10'::pg_lsn AS lsn,
           11::int4 AS other, 'zz'::text AS othertext, '2026-01-02'::date AS otherdate, NULL AS othernull,
           '300'::text AS dur, 5 AS ignored, '77'::xid AS xi, '5'::"char" AS ch
  metrics:
    - t: { usage: "LABEL", description: "Text" }
    - fl: { usage: "LABEL", description: "A number" }
    - million: { usage: "LABEL", description: "A number" }
    - tiny: { usage: "LABEL", description: "A number" }
    - half: { usage: "LABEL", description: "A number" }
    - il: { usage: "LABEL", description: "A number" }
    - nl: { usage: "LABEL", description: "A number" }
    - bl: { usage: "LABEL", description: "True" }
    - fa: { usage: "LABEL", description: "False" }
    - nothing: { usage: "LABEL", description: "Null" }
    - tl: { usage: "LABEL", description: "A time" }
    - ol: { usage: "LABEL", description: "An object" }
    - special: { usage: "LABEL", description: "To be escaped" }
    - wide: { usage: "LABEL", description: "Beyond ASCII" }
    - i: { usage: "COUNTER", description: "An integer" }
    - big: { usage: "COUNTER", description: "More than a double holds" }
    - n: { usage: "GAUGE", description: "A decimal" }
    - f: { usage: "GAUGE", description: "A small float" }
    - huge: { usage: "GAUGE", description: "A large float" }
    - b: { usage: "GAUGE", description: "True" }
    - bf: { usage: "GAUGE", description: "False" }
    - nu: { usage: "GAUGE", description: "Null" }
    - ts: { usage: "GAUGE", description: "A time" }
    - before: { usage: "GAUGE", description: "A time before 1970" }
    - da: { usage: "COUNTER", description: "A date" }
    - tx: { usage: "GAUGE", description: "A number as text" }
    - nm: { usage: "GAUGE", description: "A number as a name" }
    - bad: { usage: "GAUGE", description: "No number" }
    - iv: { usage: "GAUGE", description: "No number" }
    - nan: { usage: "GAUGE", description: "No number, and yet" }
    - inf: { usage: "GAUGE", description: "Below all" }
    - nnan: { usage: "GAUGE", description: "No decimal" }
    - tsinf: { usage: "GAUGE", description: "Never" }
    - by: { usage: "GAUGE", description: "Bytes" }
    - lsn: { usage: "GAUGE", description: "No number" }
    - dur: { usage: "DURATION", description: "Milliseconds" }
    - ignored: { usage: "DISCARD", description: "Nothing" }
    - xi: { usage: "GAUGE", description: "A transaction" }
    - ch: { usage: "GAUGE", description: "A letter" }
shapes_histogram:
  query: |
    SELECT 'x' AS kind, ARRAY[0.1, 1, 1000000]::float8[] AS seconds, ARRAY[1, 3, 4]::int8[] AS seconds_bucket,
           12.5::float8 AS seconds_sum, 5::int8 AS seconds_count
     UNION ALL
    SELECT 'empty', '{}', '{}', 0, 0
  metrics:
    - kind: { usage: "LABEL", description: "Kind" }
    - seconds: { usage: "HISTOGRAM", description: "How \"long\" \\ it\ntook" }
shapes_histogram_uncounted:
  query: |
    SELECT ARRAY[1, 2] AS word, ARRAY[3, 4] AS word_bucket, 5 AS word_sum, 'nan'::varchar AS word_count,
           ARRAY[1, 2] AS part, ARRAY[3, 4] AS part_bucket, 5 AS part_sum, 6.0::numeric AS part_count,
           ARRAY[1, 2] AS bytes, ARRAY[3, 4] AS bytes_bucket, 5 AS bytes_sum, '6'::bytea AS bytes_count,
           ARRAY[1, 2] AS float, ARRAY[3, 4] AS float_bucket, 5 AS float_sum, 6.9::float8 AS float_count,
           ARRAY[1, 2] AS none, ARRAY[3, 4] AS none_bucket, 5 AS none_sum, NULL::int AS none_count
  metrics:
    - word: { usage: "HISTOGRAM", description: "Its count is no number" }
    - part: { usage: "HISTOGRAM", description: "Its count is written as a fraction" }
    - bytes: { usage: "HISTOGRAM", description: "Its count is written in bytes" }
    - float: { usage: "HISTOGRAM", description: "Its count is a float" }
    - none: { usage: "HISTOGRAM", description: "Its count is unknown" }
shapes_left:
  query: "SELECT 'a
  b' AS l,
3 AS v,
		4 AS w, \
 'c \"d\"' AS
m

,
'e' AS k"
  metrics:
    - l: { usage: "LABEL", description: "Less
 and less" }
    - m: { usage: "LABEL", description: "Quotes" }
    - k: { usage: "LABEL", description: "Last" }
    - v: { usage: "GAUGE", description: "Three" }
    - w: { usage: "GAUGE", description: "Four" }
shapes_merged:
  query: "SELECT 5 AS v, 6 AS w, 7 AS x"
  metrics:
    - v: &five { usage: "GAUGE", description: "Five" }
    - w: &six { usage: "COUNTER", <<: *five }
    - x: { <<: [*six, *five], description: "Seven" }
shapes_several_statements:
  query: "SET work_mem = '5MB'; SELECT 5 AS v"
  metrics: [{ v: { usage: "GAUGE", description: "Five" } }]
shapes_without_metrics:
  query: "SELECT 5 AS v, 'x' AS w"
shapes_without_rows:
  query: "SELECT 5 AS v WHERE false"
  metrics: [{ v: { usage: "GAUGE", description: "Five" } }]
shapes-dashed:
  query: "SELECT 5 AS \"the-value\", 'x' AS \"the-label\""
  metrics:
    - the-value: { usage: "GAUGE", description: "Five" }
      the-label: { usage: "LABEL", description: "x" }
shapes_without_query:
  metrics: [{ v: { usage: "GAUGE", description: "Nothing" } }]
shapes_odd:
  query: "SELECT 1 AS lower, 2 AS unsaid, 3 AS twice"
  master: yes
  cache_seconds: 30
  metrics:
    - lower: { usage: "gauge", description: "No usage, so discarded" }
    - unsaid:
    - twice: { usage: "COUNTER", description: "First" }
    - twice: { usage: "GAUGE", description: "Last" }
