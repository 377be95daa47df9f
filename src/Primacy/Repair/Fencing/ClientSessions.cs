using System.Net;
using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>Finds and ends the sessions of applications. An ended session acknowledges no waiting commit.</summary>
internal static class ClientSessions
{
    const string All = $"FROM pg_stat_activity WHERE {SessionQueries.IsApplication}";

    const string Writers = $"{All} AND backend_xid IS NOT NULL";

    /// <summary>Older sessions may have begun a transaction before the reload reached them.</summary>
    const string WritersSql = $"""
        SELECT bool_or(GREATEST(backend_start, xact_start - interval '0.5 s') > pg_conf_load_time())
        {Writers} AND starts_with(current_setting('synchronous_standby_names'), '{Topology.FenceSettings.Mark}')
        """;

    /// <summary>A setting of the fence's session, with the time of its last reload.</summary>
    const string ReloadedAt = "primacy.reloaded_at";

    /// <summary>Ends open transactions and waiting commits, and makes clients look for the primary again.</summary>
    public static Task EndAllAsync(PostgresConnection session, DatabaseAccess access) =>
        session.QueryAsync($"SELECT count({access.TerminateCall}) {All}");

    /// <summary>Ends all sessions but those from some addresses whose transaction has not written.</summary>
    public static Task EndAllButReadersAsync(PostgresConnection session, DatabaseAccess access, IPAddress[] from) =>
        session.QueryAsync($"SELECT count({access.TerminateCall}) {AllButReaders(from)}");

    /// <summary>
    /// Returns a statement that ends the same sessions, and then reloads the configuration. Sessions that begin between
    /// the two would get the new settings, so there is no round trip there.
    /// </summary>
    public static string EndAllButReadersAndReload(DatabaseAccess access, IPAddress[] from) =>
        $"""
            SELECT count({access.TerminateCall}), pg_reload_conf(),
                   set_config('{ReloadedAt}', extract(epoch FROM clock_timestamp())::text, false)
            {AllButReaders(from)}
            """;

    /// <summary>
    /// Returns a statement that ends each such session as soon as it has logged in, until some time after
    /// <see cref="EndAllButReadersAndReload"/>. It does nothing if that has failed.
    /// </summary>
    /// <remarks>
    /// A session has no state during its login, or "starting" from PostgreSQL 18 on. It is not ended then, because
    /// PgBouncer would not connect again for 15 s. The count limits the loop if the server's clock is set back.
    /// </remarks>
    public static string EndNewUntil(DatabaseAccess access, IPAddress[] from, int milliseconds) =>
        $"""
            DO $$
            DECLARE deadline float8 := nullif(current_setting('{ReloadedAt}', true), '')::float8 + {milliseconds} / 1000.0;
            BEGIN
                FOR i IN 1..{milliseconds} LOOP
                    EXIT WHEN (extract(epoch FROM clock_timestamp()) < deadline) IS NOT TRUE;
                    PERFORM pg_stat_clear_snapshot();
                    PERFORM {access.TerminateCall} {AllButReaders(from)} AND state <> 'starting';
                    PERFORM pg_sleep(0.001);
                END LOOP;
            END $$
            """;

    public static Task EndFromAsync(PostgresConnection session, DatabaseAccess access, IPAddress client) =>
        session.QueryAsync(
            $"""
            SELECT count({access.TerminateCall}) FROM pg_stat_activity
             WHERE backend_type = 'client backend' AND client_addr = '{client}' AND pid <> pg_backend_pid()
            """
        );

    public static Task EndWritersAsync(PostgresConnection session, DatabaseAccess access) =>
        session.QueryAsync($"SELECT count({access.TerminateCall}) {Writers}");

    /// <summary>Checks for transactions that write, or wait in their commit, under a fence by settings.</summary>
    public static async Task<FencedWriters> FindWritersAsync(PostgresConnection session) =>
        (await session.QueryRowAsync(WritersSql))[0] switch
        {
            null => FencedWriters.None,
            "f" => FencedWriters.Earlier,
            _ => FencedWriters.Overriding,
        };

    static string AllButReaders(IPAddress[] from) =>
        $"{All} AND (backend_xid IS NULL AND client_addr = ANY ('{{{string.Join<IPAddress>(',', from)}}}')) IS NOT TRUE";
}

internal enum FencedWriters
{
    None,

    /// <summary>All have begun before the fence.</summary>
    Earlier,

    Overriding,
}
