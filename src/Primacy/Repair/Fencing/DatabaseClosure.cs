using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Closes databases for all connections, and opens them again. Each gets a mark, so that every copy of the server shows
/// which ones Primacy has closed and which were closed before.
/// </summary>
internal static class DatabaseClosure
{
    const int AttemptsMax = 4;

    const string ClosedSql = $"""
        SELECT datname::text, oid IN ({DatabaseQueries.Marked}), datconnlimit = 0,
               oid IN ({DatabaseQueries.FormerlyMarked}), pg_has_role(datdba, 'USAGE')
        FROM pg_database
        WHERE NOT pg_is_in_recovery() AND ({DatabaseQueries.IsClosed} OR oid IN ({DatabaseQueries.Marked}))
        """;

    /// <summary>Closes the open databases in one transaction. Returns why nothing was changed, or null.</summary>
    /// <param name="unblock">Ends the transactions of clients, which may have locked a database's row.</param>
    public static Task<string?> CloseAsync(
        PostgresConnection session,
        DatabaseAccess access,
        IEnumerable<string> lockouts,
        ObjectionCheck objection,
        Func<Task> unblock
    )
    {
        var statements = access.Open.Select(database =>
            $"{AllowConnections(access, database.Name, "false")}; {FenceMarks.MarkClosed(database)}"
        );
        return CommitAsync(session, statements.Concat(lockouts), objection, unblock);
    }

    /// <summary>Opens the marked databases of a primary. Returns why nothing was changed, or null.</summary>
    /// <param name="opensAll">True to open all closed databases if none is marked.</param>
    public static async Task<string?> OpenAsync(
        PostgresConnection session,
        DatabaseAccess access,
        bool opensAll,
        ObjectionCheck objection
    )
    {
        var closed = (await session.QueryAsync(ClosedSql)).Rows.ToLookup(row => row[1] is "t");
        var isLocked = await ClientLockout.IsSetOnPrimaryAsync(session);
        List<string> statements = isLocked ? [ClientLockout.UnlockAll(access)] : [];
        foreach (var row in closed[closed.Contains(true) || isLocked || !opensAll])
        {
            var (name, isMarked, isOwned) = (row[0] ?? "", row[1] is "t", row[4] is "t");
            statements.Add(AllowConnections(access, name, "true"));
            // A limit that only its owner can remove must not keep the fence in place.
            if (opensAll && row[2] is "t" && (isOwned || !isMarked))
                statements.Add($"ALTER DATABASE {SqlText.QuoteIdentifier(name)} CONNECTION LIMIT -1");
            if (row[3] is "t" && isOwned)
                statements.Add($"ALTER DATABASE {SqlText.QuoteIdentifier(name)} RESET application_name");
        }
        return await CommitAsync(session, statements, objection, () => ClientSessions.EndWritersAsync(session, access));
    }

    static string AllowConnections(DatabaseAccess access, string database, string value) =>
        access.HasFunctions
            ? $"SELECT {FenceFunctions.AllowConnections}({SqlText.QuoteLiteral(database)}::name, {value})"
            : $"ALTER DATABASE {SqlText.QuoteIdentifier(database)} ALLOW_CONNECTIONS {value}";

    /// <summary>An attempt also fails if another Primacy changes the same rows at that moment.</summary>
    static async Task<string?> CommitAsync(
        PostgresConnection session,
        IEnumerable<string> statements,
        ObjectionCheck objection,
        Func<Task> unblock
    )
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await session.QueryAsync(
                    $"BEGIN; SET LOCAL lock_timeout = {200 * attempt * attempt}; {string.Join("; ", statements)}"
                );
                // The statements may have waited for locks.
                var late = objection();
                await session.QueryAsync(late is null ? "COMMIT" : "ROLLBACK");
                return late;
            }
            catch (ServerErrorException refused) when (refused.Severity is "ERROR")
            {
                await session.QueryAsync("ROLLBACK");
                if (attempt == AttemptsMax || objection() is not null)
                    return $"{refused.MessageText}.";
                if (refused.SqlState is SqlStates.LockNotAvailable)
                    await unblock();
            }
        }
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
            await session.QueryAsync($"SELECT datname::text FROM pg_database WHERE {DatabaseQueries.RefusesClients}")
        ).Rows;
        var open = access.Databases.ExceptBy(closed.Select(row => row[0]), database => database.Name);
        return string.Join(", ", open.Select(database => database.Quoted)) is { Length: > 0 } names ? names : null;
    }
}
