namespace Primacy.Postgres;

/// <summary>
/// Statements for Primacy's sessions, and conditions for rows of pg_stat_activity. Every client chooses its
/// application_name, so a name only counts with a role that an administrator has given privileges on the whole server.
/// </summary>
internal static class SessionQueries
{
    /// <summary>
    /// Makes the server end a session, and with it a temporary slot, if Primacy hangs or is cut off. Before PostgreSQL
    /// 14, only a session in a transaction has such a timeout.
    /// </summary>
    public const string BeginGuard =
        "SET idle_in_transaction_session_timeout = '1min'; BEGIN ISOLATION LEVEL READ COMMITTED";

    /// <summary>Releases the snapshot and the locks of such a session, without a moment outside the guard.</summary>
    public const string RenewGuard = "COMMIT AND CHAIN";

    /// <summary>The comment in the statements by which the guard of a member recognises the service.</summary>
    public const string ServiceVoice = "/* Primacy watches */";

    /// <summary>The service's statement on a primary that a guard holds, while it sees a successor.</summary>
    public const string SuccessorNotice = $"{ServiceVoice} SELECT 'another primary has replaced this one'";

    /// <summary>
    /// The comment in a statement by which the service reports that it has tried every member, and knows no successor.
    /// </summary>
    public const string Clearance = $"{ServiceVoice} /* no successor */";

    /// <summary>The beginning of the application_name of a guard's sessions.</summary>
    public const string GuardName = "primacy-guard";

    /// <summary>Superusers have the rights of every role. pg_roles is not used, because some sites revoke it.</summary>
    public const string IsPrivileged =
        "((pg_has_role(usesysid, 'pg_read_all_stats', 'USAGE') OR pg_has_role(usesysid, 'pg_signal_backend', 'USAGE')) IS TRUE)";

    public const string IsPatroni = $"(application_name LIKE 'Patroni%' AND {IsPrivileged})";

    public const string IsRepmgr = $"(application_name IN ('repmgr', 'repmgrd') AND {IsPrivileged})";

    /// <summary>
    /// The members of pg_auto_failover have neither its library nor lasting sessions, but a slot for each other member.
    /// A probe must not fail where the view pg_replication_slots is revoked.
    /// </summary>
    public const string HasPgAutoFailover =
        "EXISTS (SELECT FROM pg_get_replication_slots() WHERE slot_name LIKE 'pgautofailover_standby%')";

    public const string IsManager = $"({IsPatroni} OR {IsRepmgr})";

    public const string IsGuard = $"starts_with(application_name, '{GuardName}')";

    /// <summary>A session of this or of another Primacy, or of a guard.</summary>
    public const string IsPrimacy = $"""
        ((application_name IN ('primacy', current_setting('application_name')) OR {IsGuard})
         AND ({IsPrivileged} OR pg_get_userbyid(usesysid) = session_user))
        """;

    /// <summary>PostgreSQL 18 and later also list sessions that are logging in, without a role.</summary>
    public const string IsOtherClient =
        $"(backend_type = 'client backend' AND usesysid IS NOT NULL AND NOT {IsPrimacy})";

    public const string IsApplication = $"({IsOtherClient} AND NOT {IsManager})";
}
