using System.Globalization;
using Primacy.Postgres;

namespace Primacy.Repair.Sequences;

/// <summary>Reads the sequences of a database, and the limits that their columns set.</summary>
internal static class SequenceCatalog
{
    /// <summary>
    /// A sequence fills the column that owns it, those whose default calls it, and those with a foreign key to them.
    /// A client may draw the primary key of the table that a sequence is named after. Checks could run a user's code,
    /// so they are not evaluated: only their comparisons with numbers are read.
    /// Each column of a partition key, also in an expression, has an internal dependency on its table.
    /// </summary>
    const string Sql = $$"""
        WITH RECURSIVE filled (seqrelid, attrelid, attnum) AS (
            SELECT objid, refobjid, refobjsubid FROM pg_depend JOIN pg_sequence ON seqrelid = objid
             WHERE classid = 'pg_class'::regclass AND refclassid = classid
            UNION SELECT refobjid, adrelid, adnum FROM pg_depend JOIN pg_attrdef ON oid = objid
             WHERE classid = 'pg_attrdef'::regclass AND refobjid <> adrelid
            UNION SELECT s.oid, indrelid, indkey[0] FROM pg_class AS s JOIN pg_class AS t USING (relnamespace)
              JOIN pg_index ON indrelid = t.oid AND indisprimary AND indnkeyatts = 1
             WHERE s.relkind = 'S' AND t.relname = substring(s.relname, '^(.*?)(?:_id)?_seq$')
               AND s.oid NOT IN (SELECT objid FROM pg_depend WHERE refobjsubid > 0)
            UNION SELECT seqrelid, conrelid, conkey[array_position(confkey, attnum::int2)]
              FROM filled JOIN pg_constraint ON confrelid = attrelid AND attnum = ANY (confkey)
        ), partition_keys AS (
            SELECT pg_partition_root(partrelid)::oid, attname FROM pg_partitioned_table
              JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = partrelid AND deptype = 'i'
              JOIN pg_attribute ON attrelid = objid AND attnum = objsubid WHERE partstrat <> 'h'
        ), checks AS (
            SELECT attrelid, attnum, m[1] IS DISTINCT FROM quote_ident(attname) AS is_complex,
                   CASE m[2] WHEN '<' THEN m[3]::numeric - 1 WHEN '<=' THEN m[3]::numeric END AS high,
                   CASE m[2] WHEN '>' THEN m[3]::numeric + 1 WHEN '>=' THEN m[3]::numeric END AS low
              FROM filled JOIN pg_attribute USING (attrelid, attnum)
              JOIN pg_constraint ON contype = 'c' AND conrelid = attrelid AND attnum = ANY (conkey),
                   unnest(string_to_array(translate(pg_get_expr(conbin, conrelid), '()''', ''), ' AND ')) AS term,
                   regexp_match(term, '^(.*) ([<>]=?) (-?[0-9]+)(?:::integer|::bigint)?$') AS m
        ), limits AS (
            SELECT seqrelid, min(CASE attlen WHEN 2 THEN 32767 WHEN 4 THEN 2147483647 END) AS largest,
                   min(high) AS high, max(low) AS low,
                   bool_or((attrelid, attname) IN (TABLE partition_keys)) AS is_partition_key,
                   bool_or(atttypid <> ALL ('{int2,int4,int8}'::regtype[]) OR is_complex) AS is_unknown
              FROM filled JOIN pg_attribute USING (attrelid, attnum) LEFT JOIN checks USING (attrelid, attnum)
             GROUP BY 1
        )
        SELECT seqrelid, seqrelid::regclass, seqincrement,
               CASE WHEN seqincrement > 0 THEN least(seqmax, largest, high) ELSE greatest(seqmin, -largest, low) END,
               has_sequence_privilege(seqrelid, 'SELECT, USAGE'), has_sequence_privilege(seqrelid, 'USAGE, UPDATE'),
               seqcycle, is_partition_key, is_unknown, seqstart, (SELECT {{SequenceJump.MethodSql}})
          FROM pg_sequence JOIN pg_class ON oid = seqrelid LEFT JOIN limits USING (seqrelid)
         WHERE relpersistence = 'p' AND oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e')
         ORDER BY 1
        """;

    /// <summary>Reading a sequence locks it until the transaction ends, and a server has room for few locks.</summary>
    const int SequencesPerTransaction = 200;

    /// <summary>Returns the sequences of applications, the most used first.</summary>
    public static async Task<IReadOnlyList<SequenceState>> ReadAsync(PostgresConnection session)
    {
        SequenceState[] sequences =
        [
            .. from row in (await session.QueryAsync($"SET LOCAL jit = off; {Sql}")).Rows
            select new SequenceState(Parse(row[0]), row[1] ?? "", Parse(row[2]), Parse(row[3]))
            {
                IsReadable = row[4] is "t",
                IsUsable = row[5] is "t",
                Cycles = row[6] is "t",
                IsPartitionKey = row[7] is "t",
                HasUnknownRange = row[8] is "t",
                Start = Parse(row[9]),
                Method = Enum.Parse<JumpMethod>(row[10] ?? ""),
            },
        ];
        Dictionary<long, long?> values = [];
        foreach (var some in sequences.Where(one => one.IsReadable).Chunk(SequencesPerTransaction))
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
    /// </summary>
    public static async Task<long> DrawAsync(PostgresConnection session, SequenceState sequence, long count)
    {
        try
        {
            var row = await session.QueryRowAsync($"BEGIN; {SequenceJump.SqlFor(sequence, count)}; ROLLBACK");
            return Parse(row[0]);
        }
        catch (ServerErrorException)
        {
            await session.QueryAsync("ROLLBACK");
            throw;
        }
    }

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

    public bool Cycles { get; init; }

    /// <summary>True if it selects a partition by range or list, which may not exist for a later value.</summary>
    public bool IsPartitionKey { get; init; }

    /// <summary>True if one of its columns has a check that is not a range, or is not a plain integer.</summary>
    public bool HasUnknownRange { get; init; }

    /// <summary>Counts the numbers that it gives out after one value, up to and including another one.</summary>
    public long CountBetween(long from, long to) => long.CreateSaturating(((Int128)to - from) / Increment);
}
