using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Terminates the sessions of databases that no longer accept connections, and checks that none can be opened.
/// </summary>
internal sealed class SessionTerminator(DatabaseAccess access, TimeProvider time)
{
    /// <summary>Longer than it takes from the permission check of a new connection until it is visible.</summary>
    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(300);

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Consecutive checks without sessions: one that was admitted just before a check is visible in the next.
    /// </summary>
    const int ChecksRequired = 2;

    /// <summary>The process IDs of sessions that stay, to read the rows.</summary>
    public IReadOnlyList<int> Spared { get; init; } = [];

    IEnumerable<DatabaseInfo> Closed => access.Databases.Except(access.Unclosable);

    string SessionsSql =>
        $"""
            FROM pg_stat_activity
            WHERE datid IN ({string.Join(", ", Closed.Select(database => database.Oid).Append(0u))})
              AND backend_type IS DISTINCT FROM 'autovacuum worker' AND backend_type IS DISTINCT FROM 'walsender'
              AND {SessionQueries.IsPrimacy} IS NOT TRUE AND pid <> ALL ('{"{"}{string.Join(',', Spared)}{"}"}'::int4[])
            """;

    /// <summary>Terminates the sessions until none is left; otherwise returns which are left, as a sentence.</summary>
    public async Task<string?> TerminateAsync(
        PostgresConnection session,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var startTimestamp = time.GetTimestamp();
        var empty = 0;
        while (true)
        {
            var left = await session.QueryRowAsync(
                $"SELECT count(*)::text, min(usename::text), min(pid)::text {SessionsSql}"
            );
            empty = left[0] == "0" ? empty + 1 : 0;
            if (empty == ChecksRequired)
                return null;
            if (time.GetElapsedTime(startTimestamp) > Timeout)
                return $"{left[0]} sessions are still open, one of them by {left[1]} (pid {left[2]}).";
            if (empty == 0 && objection() is { } now)
                return $"The sessions were not terminated: {now}";
            if (empty == 0)
                await session.QueryAsync($"SELECT count({access.TerminateCall}) {SessionsSql}");
            await Task.Delay(Pause, time, cancellation);
        }
    }

    /// <summary>
    /// Tries to connect to each database; returns where that is still possible, as a sentence, and null otherwise.
    /// </summary>
    public async Task<string?> VerifyClosedAsync(CancellationToken cancellation)
    {
        foreach (var database in Closed)
        {
            try
            {
                var own = access.Login with { Database = database.Name };
                await using var session = await FencingSession.OpenAsync(own, Timeout, cancellation);
                return $"The database {database.Quoted} still accepts connections.";
            }
            catch (ServerErrorException refused) when (IsConnectionRefused(refused)) { }
        }
        return null;
    }

    /// <summary>
    /// Returns whether a database accepts no connections. If the login fails before that, the catalog is the evidence.
    /// </summary>
    static bool IsConnectionRefused(ServerErrorException refused) =>
        refused.SqlState
            is SqlStates.ObjectNotInPrerequisiteState
                or SqlStates.InvalidAuthorizationSpecification
                or SqlStates.CannotConnectNow
                or SqlStates.TooManyConnections;
}
