namespace Primacy.Repair.Sequences;

/// <summary>
/// Skips many numbers of a sequence with one nextval and one record of WAL. The sequence gets that many as its CACHE in
/// a subtransaction that is always rolled back, so no other session sees it. setval could move a sequence back while
/// clients draw from it, and ALTER SEQUENCE would lock them out.
/// </summary>
internal static class SequenceJump
{
    /// <summary>The most numbers of one jump, which PostgreSQL counts off in some milliseconds.</summary>
    public const long CountMax = 10_000_000;

    /// <summary>Selects the fastest way that this role has. Only a superuser can have written the function.</summary>
    public const string MethodSql = $"""
        CASE WHEN current_setting('is_superuser')::bool THEN '{nameof(JumpMethod.Superuser)}'
             WHEN EXISTS (
                 SELECT FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
                  WHERE nspname = '{Schema}' AND proname = 'skip' AND proargtypes = '26 20' AND prosecdef
                    AND has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE')
                    AND ARRAY[proowner, nspowner] <@ ARRAY(SELECT oid FROM pg_roles WHERE rolsuper))
             THEN '{nameof(JumpMethod.Function)}' ELSE '{nameof(JumpMethod.Nextval)}' END
        """;

    const string Schema = "primacy_sequences";

    const string Function = $"FUNCTION {Schema}.skip(oid, int8)";

    /// <summary>Returns the statements for a superuser. The function does only what its caller's nextval may.</summary>
    /// <param name="role">The role for repairs as a quoted identifier.</param>
    public static string[] Create(string role) =>
        [
            $"CREATE SCHEMA IF NOT EXISTS {Schema};",
            $"CREATE OR REPLACE {Function} RETURNS int8 LANGUAGE plpgsql STRICT SECURITY DEFINER "
                + "SET search_path = pg_catalog, pg_temp AS $$BEGIN "
                + $"IF $2 NOT BETWEEN 1 AND {CountMax} "
                + "OR has_sequence_privilege(session_user, $1, 'USAGE') IS NOT TRUE "
                + $"THEN RAISE insufficient_privilege; END IF; {Block("$1", "$2")}; "
                + "RETURN pg_sequence_last_value($1); END$$;",
            $"REVOKE ALL ON {Function} FROM PUBLIC;",
            $"GRANT USAGE ON SCHEMA {Schema} TO {role};",
            $"GRANT EXECUTE ON {Function} TO {role};",
        ];

    /// <summary>Returns the SQL that takes numbers from a sequence, and selects the last one.</summary>
    public static string SqlFor(SequenceState sequence, long count)
    {
        var oid = $"{sequence.Oid}::oid";
        return (count == 1 ? JumpMethod.Nextval : sequence.Method) switch
        {
            JumpMethod.Superuser => $"DO $${Block(oid, $"{count}")}$$; SELECT pg_sequence_last_value({oid})",
            JumpMethod.Function => $"SELECT {Schema}.skip({oid}, {count}::int8)",
            _ => $"SELECT {(sequence.Increment > 0 ? "max" : "min")}(nextval({oid})) "
                + $"FROM (SELECT generate_series(1, {count})) AS n",
        };
    }

    /// <summary>
    /// Reading the sequence locks it against ALTER and DROP. DISCARD forgets the numbers that the session has cached.
    /// </summary>
    static string Block(string sequence, string count) =>
        $"BEGIN PERFORM pg_sequence_last_value({sequence}); DISCARD SEQUENCES; "
        + $"UPDATE pg_sequence SET seqcache = {count} WHERE seqrelid = {sequence}; PERFORM nextval({sequence}); "
        + "RAISE SQLSTATE 'PRGAP'; EXCEPTION WHEN SQLSTATE 'PRGAP' THEN DISCARD SEQUENCES; END";
}

/// <summary>The ways in which a role takes many numbers from a sequence.</summary>
internal enum JumpMethod
{
    /// <summary>One call for each number, as with the grants of earlier releases.</summary>
    Nextval,
    Function,
    Superuser,
}
