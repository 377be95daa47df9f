using System.Globalization;
using Primacy.Postgres;

namespace Primacy.Repair.Sequences;

/// <summary>Reads the sequences of a database, and the limits that their columns set.</summary>
internal static class SequenceCatalog
{
    const string Column = """([a-z_][a-z0-9_]*|"[^"]*")""";

    /// <summary>A term of a check that no gap can break, as it tests columns only for NULL or for inequality.</summary>
    const string Inequality = $"{Column} (IS (NOT )?NULL|(<>|IS DISTINCT FROM) {Column})";

    /// <summary>The same if one sequence fills both columns, because a gap keeps the order of its numbers.</summary>
    const string Comparison = $"{Column} [<=>]+ {Column}";

    /// <summary>
    /// A sequence fills the column that owns it, those whose default calls it, and those with a foreign key to them.
    /// A client may draw the primary key of the table that a sequence is named after, unless that key has a default.
    /// Checks could run a user's code, so they are not evaluated: only their comparisons with numbers are read,
    /// and those between columns. Without its parentheses, the call of a function would look like a column.
    /// Each column of a partition key, also in an expression, has an internal dependency on its table.
    /// The facts are grouped instead of joined: the planner cannot estimate them, and its nested loops, like a NOT IN
    /// beyond work_mem, would take quadratic time.
    /// Reading a check locks its table, so a sequence also counts as locked if such a table is.
    /// </summary>
    static string SqlFor(bool skipsLocked) =>
        $$"""
            WITH RECURSIVE locked AS MATERIALIZED (
                SELECT DISTINCT relation FROM pg_locks JOIN pg_database AS d ON d.oid = database
                  LEFT JOIN pg_sequence ON seqrelid = relation
                 WHERE {{skipsLocked}} AND datname = current_database() AND locktype = 'relation'
                   AND (mode = 'AccessExclusiveLock'
                        OR seqrelid IS NOT NULL AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock'))
            ), defaults AS (
                SELECT seqrelid, adrelid, adnum, adbin FROM pg_sequence
                  JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = seqrelid
                  JOIN pg_attrdef ON classid = 'pg_attrdef'::regclass AND oid = objid
            ), filled (seqrelid, attrelid, attnum) AS (
                SELECT objid, refobjid, refobjsubid FROM pg_depend JOIN pg_sequence ON seqrelid = objid
                 WHERE classid = 'pg_class'::regclass AND refclassid = classid
                UNION SELECT seqrelid, adrelid, adnum FROM defaults
                UNION SELECT s.oid, attrelid, attnum FROM pg_class AS s JOIN pg_class AS t USING (relnamespace)
                  JOIN pg_index ON indrelid = t.oid AND indisprimary AND indnkeyatts = 1
                  JOIN pg_attribute ON attrelid = t.oid AND attnum = indkey[0] AND NOT atthasdef AND attidentity = ''
                 WHERE s.relkind = 'S' AND t.relname = substring(s.relname, '^(.*?)(?:_id)?_seq$')
                   AND NOT EXISTS (SELECT FROM pg_depend
                                    WHERE classid = s.tableoid AND objid = s.oid AND refobjsubid > 0)
                UNION SELECT seqrelid, conrelid, conkey[array_position(confkey, attnum::int2)]
                  FROM filled JOIN pg_constraint ON confrelid = attrelid AND attnum = ANY (confkey)
            ), partition_keys AS (
                SELECT pg_partition_root(partrelid)::oid, attname FROM pg_partitioned_table
                  JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = partrelid AND deptype = 'i'
                  JOIN pg_attribute ON attrelid = objid AND attnum = objsubid WHERE partstrat <> 'h'
            ), facts (seqrelid, high, low, is_partition_key, is_unknown, is_seen) AS (
                SELECT seqrelid, NULL::numeric, NULL::numeric, false, false, NULL::bool FROM pg_sequence
                UNION ALL
                SELECT seqrelid, largest, -largest, (attrelid, attname) IN (TABLE partition_keys),
                       atttypid <> ALL ('{int2,int4,int8}'::regtype[]), true
                  FROM filled JOIN pg_attribute USING (attrelid, attnum),
                       LATERAL (SELECT CASE attlen WHEN 2 THEN 32767 WHEN 4 THEN 2147483647 END) AS l (largest)
                UNION ALL
                SELECT seqrelid, CASE m[2] WHEN '<' THEN m[3]::numeric - 1 WHEN '<=' THEN m[3]::numeric END,
                       CASE m[2] WHEN '>' THEN m[3]::numeric + 1 WHEN '>=' THEN m[3]::numeric END,
                       false, m[1] IS DISTINCT FROM quote_ident(attname), NULL
                  FROM (SELECT *, array_agg(attnum::int2) OVER (PARTITION BY seqrelid, attrelid) AS alike FROM filled) AS f
                  JOIN pg_attribute USING (attrelid, attnum)
                  JOIN pg_constraint ON contype = 'c' AND conrelid = attrelid AND attnum = ANY (conkey),
                       pg_get_expr(conbin, CASE WHEN conrelid NOT IN (TABLE locked) THEN conrelid END) AS definition,
                       unnest(string_to_array(translate(definition, '()''', ''), ' AND ')) AS term,
                       regexp_match(term, '^(.*) ([<>]=?) (-?[0-9]+)(?:::integer|::bigint)?$') AS m
                 WHERE definition ~ '[a-z0-9_"][(]' OR EXISTS (
                     SELECT FROM unnest(string_to_array(term, ' OR ')) AS part
                      WHERE part !~ '^{{Inequality}}$' AND NOT (part ~ '^{{Comparison}}$' AND conkey <@ alike))
                UNION ALL
                SELECT seqrelid, NULL, NULL, false, false,
                       pg_get_expr(adbin, 0) ~ '^[(]?nextval[(]''([^'']|'''')*''::regclass[)]([)]::[a-z]+)?$'
                  FROM defaults
            ), limits AS (
                SELECT seqrelid, min(high) AS high, max(low) AS low, bool_or(is_partition_key) AS is_partition_key,
                       bool_or(is_unknown) AS is_unknown, bool_and(is_seen) AS is_seen
                  FROM facts GROUP BY 1
            )
            SELECT seqrelid::int8, seqrelid::regclass::text, seqincrement,
                   CASE WHEN seqincrement > 0 THEN least(seqmax, high) ELSE greatest(seqmin, low) END::text,
                   has_sequence_privilege(seqrelid, 'SELECT, USAGE'), is_usable, seqcycle, is_partition_key IS TRUE,
                   is_unknown, seqstart, (SELECT {{SequenceJump.MethodSql}}), is_seen IS NOT TRUE,
                   CASE WHEN NOT is_usable THEN ({{RevokedSql("quote_ident(current_user)::regrole")}}) END IS TRUE,
                   seqrelid IN (TABLE locked UNION SELECT f.seqrelid FROM filled AS f
                                  JOIN pg_constraint ON contype = 'c' AND conrelid = attrelid AND attnum = ANY (conkey)
                                 WHERE conrelid IN (TABLE locked))
              FROM limits JOIN pg_sequence USING (seqrelid) JOIN pg_class AS c ON oid = seqrelid,
                   LATERAL (SELECT has_sequence_privilege(seqrelid, 'USAGE, UPDATE')) AS u (is_usable)
             WHERE relpersistence = 'p'
               AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')
             ORDER BY 1
            """;

    /// <summary>Reading a sequence locks it until the transaction ends, and a server has room for few locks.</summary>
    const int SequencesPerTransaction = 200;

    /// <summary>
    /// Returns a query about a row of pg_class. A sequence with all default grants of its owner, except the USAGE of a
    /// role, has lost that one. A sequence that never got it lacks the SELECT of the role for monitoring, too.
    /// </summary>
    /// <param name="role">An expression for the OID of the role.</param>
    public static string RevokedSql(string role) =>
        $"""
            SELECT bool_or(is_use) AND bool_and(is_use OR (grantee, privilege_type) IN (
            SELECT own.grantee, own.privilege_type FROM aclexplode(relacl) AS own))
            FROM pg_default_acl, aclexplode(defaclacl),
            LATERAL (SELECT grantee = {role} AND privilege_type = 'USAGE') AS granted (is_use)
            WHERE (defaclrole, defaclnamespace, defaclobjtype) = (relowner, 0, 'S') AND grantee <> 0
            """;

    /// <summary>Returns the sequences of applications, the most used first.</summary>
    /// <param name="isTrial">True to read the values of one batch only: each costs the server a page.</param>
    /// <param name="skipsLocked">True to mark locked sequences instead of waiting for their values.</param>
    public static async Task<IReadOnlyList<SequenceState>> ReadAsync(
        PostgresConnection session,
        bool isTrial = false,
        bool skipsLocked = false
    )
    {
        await session.QueryAsync("SET jit = off; SET max_parallel_workers_per_gather = 0");
        var sequences = await new RowReader(session)
            .ReadAllAsync(SqlFor(skipsLocked))
            .Select(ReadSequence)
            .ToListAsync();
        Dictionary<long, long?> values = [];
        var batches = sequences.Where(one => one.IsReadable && !one.IsLocked).Chunk(SequencesPerTransaction);
        foreach (var some in isTrial ? batches.Take(1) : batches)
        {
            var oids = string.Join(", ", some.Select(one => one.Oid));
            var result = await session.QueryAsync(
                $"SELECT seqrelid, pg_sequence_last_value(seqrelid) FROM pg_sequence WHERE seqrelid IN ({oids})"
            );
            foreach (var row in result.Rows)
                values[Parse(row[0])] = row[1] is null ? null : Parse(row[1]);
        }
        return
        [
            .. sequences
                .Select(one => one with { Last = values.GetValueOrDefault(one.Oid) })
                .OrderByDescending(one => one.Used),
        ];
    }

    /// <summary>
    /// Takes numbers from a sequence, and returns the last one. Unlike setval, nextval cannot move a sequence back
    /// while clients use it. The rollback keeps the effect, waits for no standby, and is not a client's commit.
    /// One thread may start several draws before the first has ended.
    /// </summary>
    public static async Task<long> DrawAsync(PostgresConnection session, SequenceState sequence, long count)
    {
        // An error would skip a rollback in the same query.
        var draw = session.QueryRowAsync($"BEGIN; {SequenceJump.SqlFor(sequence, count)}");
        await QueryQueue.WhenAllAsync(draw, session.QueryAsync("ROLLBACK"));
        return Parse((await draw)[0]);
    }

    static SequenceState ReadSequence(ResultRow row) =>
        new(row.GetInt64(0), row.GetString(1), row.GetInt64(2), Parse(row.GetString(3)))
        {
            IsReadable = row.GetBoolean(4),
            IsUsable = row.GetBoolean(5),
            Cycles = row.GetBoolean(6),
            IsPartitionKey = row.GetBoolean(7),
            HasUnknownRange = row.GetBoolean(8),
            Start = row.GetInt64(9),
            Method = Enum.Parse<JumpMethod>(row.GetString(10)),
            HasUnknownUse = row.GetBoolean(11),
            IsRevoked = row.GetBoolean(12),
            IsLocked = row.GetBoolean(13),
        };

    static long Parse(string? number) => long.Parse(number ?? "", CultureInfo.InvariantCulture);
}

/// <summary>A sequence on one server.</summary>
/// <param name="Name">The name with its schema, quoted where that is necessary.</param>
/// <param name="End">The last value, in its direction, that it can give out and that fits its columns.</param>
internal sealed record SequenceState(long Oid, string Name, long Increment, long End)
{
    /// <summary>The last value that it gave out; null if it is unreadable, or unused since its start.</summary>
    public long? Last { get; init; }

    public long Start { get; init; }

    /// <summary>The distance that it has come from its start.</summary>
    public long Used => long.CreateSaturating(Int128.Abs((Int128)(Last ?? Start) - Start));

    public JumpMethod Method { get; init; }

    public bool IsReadable { get; init; }

    public bool IsUsable { get; init; }

    /// <summary>True if its value was not read, because another transaction has locked it or its table.</summary>
    public bool IsLocked { get; init; }

    /// <summary>True if an operator has revoked its use, which is the way to keep Primacy from moving it.</summary>
    public bool IsRevoked { get; init; }

    /// <summary>True if it fills no known column, or if a default computes another value from its numbers.</summary>
    public bool HasUnknownUse { get; init; }

    public bool Cycles { get; init; }

    /// <summary>True if it selects a partition by range or list, which may not exist for a later value.</summary>
    public bool IsPartitionKey { get; init; }

    /// <summary>True if one of its columns has a check that is not a range, or is not a plain integer.</summary>
    public bool HasUnknownRange { get; init; }

    /// <summary>Counts the numbers that it gives out after one value, up to and including another one.</summary>
    public long CountBetween(long from, long to) => long.CreateSaturating(((Int128)to - from) / Increment);
}
