using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Records on a server which databases Primacy has closed, and whether a person has approved the fence. The marks are
/// settings of the role for repairs in databases that refuse connections, so they have no other effect.
/// </summary>
internal static class FenceMarks
{
    public static string MarkClosed(DatabaseInfo database) => Mark(database.Quoted, FenceSettings.Mark);

    /// <summary>A repeated fence keeps an earlier choice. A new one drops what a lift by hand has left.</summary>
    public static async Task RecordChoiceAsync(PostgresConnection session, bool isChosen)
    {
        try
        {
            if (isChosen)
                await session.QueryAsync(Mark("template0", DatabaseQueries.ChoiceMark));
            else if (
                await FindResetsAsync(session, DatabaseQueries.IsChoiceMark) is { } resets
                && !await HasFenceAsync(session)
            )
                await session.QueryAsync(resets);
        }
        // A site that has dropped template0, or changed the role for repairs, is fenced nevertheless.
        catch (ServerErrorException error)
            when (error.SqlState is SqlStates.InvalidCatalogName or SqlStates.InsufficientPrivilege) { }
    }

    public static async Task<bool> HasFenceAsync(PostgresConnection session) =>
        await SettingsFence.ReadAsync(session) is not null
        || await FindResetsAsync(session, DatabaseQueries.IsClosingMark) is not null;

    public static async Task RemoveAsync(PostgresConnection session)
    {
        if (
            await FindResetsAsync(session, $"({DatabaseQueries.IsClosingMark} OR {DatabaseQueries.IsChoiceMark})") is
            { } resets
        )
            await session.QueryAsync(resets);
    }

    static string Mark(string database, string mark) =>
        $"ALTER ROLE CURRENT_USER IN DATABASE {database} SET application_name = '{mark}'";

    /// <summary>Returns the statements that remove some marks from a primary; null if it has none.</summary>
    static async Task<string?> FindResetsAsync(PostgresConnection session, string condition)
    {
        var sql = $"""
            SELECT string_agg(format('ALTER ROLE %s IN DATABASE %I RESET application_name', setrole::regrole, datname), '; ')
            FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase WHERE {condition} AND NOT pg_is_in_recovery()
            """;
        return (await session.QueryRowAsync(sql))[0];
    }
}
