using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Closes databases for all connections, and opens them again. Each gets a mark, so that every copy of the server shows
/// which ones Primacy has closed and which were closed before.
/// </summary>
internal static class DatabaseClosure
{
    const string ClosedSql = $"""
        SELECT quote_ident(datname), (oid IN ({DatabaseQueries.Marked}))::text, (datconnlimit = 0)::text
        FROM pg_database
        WHERE NOT pg_is_in_recovery() AND ({DatabaseQueries.IsClosed} OR oid IN ({DatabaseQueries.Marked}))
        """;

    /// <summary>Closes the open databases in one transaction. Returns why nothing was changed, or null.</summary>
    public static async Task<string?> CloseAsync(
        PostgresConnection session,
        DatabaseAccess access,
        ObjectionCheck objection
    )
    {
        await session.QueryAsync("BEGIN");
        try
        {
            foreach (var database in access.Open)
                await session.QueryAsync(
                    $"ALTER DATABASE {database.Quoted} ALLOW_CONNECTIONS false; "
                        + $"ALTER DATABASE {database.Quoted} SET application_name = '{FenceSettings.Mark}'"
                );
        }
        catch (ServerErrorException refused)
        {
            return $"{refused.MessageText}.";
        }
        // The statements may have waited for locks.
        if (objection() is { } late)
            return late;
        await session.QueryAsync("COMMIT");
        return null;
    }

    /// <summary>Opens the marked databases. On a standby it does nothing.</summary>
    /// <param name="opensAll">True to open all closed databases if none is marked.</param>
    public static async Task OpenAsync(PostgresConnection session, bool opensAll)
    {
        var closed = (await session.QueryAsync(ClosedSql)).Rows.ToLookup(row => row[1] == "true");
        string[] statements =
        [
            .. from row in closed.Contains(true) || !opensAll ? closed[true] : closed[false]
            select $"ALTER DATABASE {row[0]} ALLOW_CONNECTIONS true{(opensAll && row[2] == "true" ? " CONNECTION LIMIT -1" : "")}"
                + (row[1] == "true" ? $"; ALTER DATABASE {row[0]} RESET application_name" : ""),
        ];
        if (statements.Length > 0)
            await session.QueryAsync(string.Join("; ", statements));
    }

    public static async Task<bool> IsAnyMarkedAsync(PostgresConnection session) =>
        (await session.QueryAsync(DatabaseQueries.Marked)).Rows.Count > 0;

    /// <summary>
    /// Returns the databases to close to which clients can connect; null if there are none. With a connection limit of
    /// 0, only superusers can, for example to read the rows.
    /// </summary>
    public static async Task<string?> FindOpenAsync(PostgresConnection session, DatabaseAccess access)
    {
        var closed = (
            await session.QueryAsync($"SELECT datname::text FROM pg_database WHERE {DatabaseQueries.IsClosed}")
        ).Rows;
        var open = access.Databases.ExceptBy(closed.Select(row => row[0]), database => database.Name);
        return string.Join(", ", open.Select(database => database.Quoted)) is { Length: > 0 } names ? names : null;
    }
}
