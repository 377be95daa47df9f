using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Makes a server read-only by default, and lets the commits of clients that override that wait for a standby that does
/// not exist. This is not replicated, covers every database, and leaves managers and readers connected.
/// </summary>
internal sealed class SettingsFence(PostgresConnection session, TimeProvider time, CancellationToken cancellation)
{
    /// <summary>
    /// The session has its own default_transaction_read_only, so that is set back for a moment to see the file's.
    /// </summary>
    const string FormerSql = """
        SET LOCAL default_transaction_read_only TO DEFAULT;
        SELECT max(setting) FILTER (WHERE name = 'default_transaction_read_only' AND is_automatic),
               max(setting) FILTER (WHERE name = 'synchronous_standby_names' AND is_automatic),
               current_setting('synchronous_standby_names')
        FROM (SELECT name, setting, source = 'configuration file' AND sourcefile LIKE '%/postgresql.auto.conf' AS is_automatic
              FROM pg_settings WHERE name IN ('default_transaction_read_only', 'synchronous_standby_names')) AS s
        """;

    /// <summary>Writes the mark of <see cref="MarkAsync"/> if the fence is already in effect.</summary>
    public static string MarkIfSetSql =>
        $"{FenceMessage.ToSql(isSet: true)} "
        + $"AND starts_with(current_setting('synchronous_standby_names'), '{FenceSettings.Mark}')";

    /// <summary>Returns the values that a fence replaces, or that a present fence or hold has replaced.</summary>
    public static async Task<FenceSettings> ReadFormerAsync(PostgresConnection session)
    {
        var row = await session.QueryRowAsync(FormerSql);
        var standbyNames = HoldSettings.Parse(row[2]!) is { } hold ? hold.StandbyNames : row[1];
        return FenceSettings.Parse(row[2]!) ?? new(row[0] is { } text ? text == "on" : null, standbyNames);
    }

    /// <summary>Sets the fence unless it is there. Returns false if it has no effect.</summary>
    /// <param name="reload">A query that ends sessions before it reloads the configuration; null to end none.</param>
    /// <exception cref="ServerErrorException">The server rejects ALTER SYSTEM.</exception>
    public async Task<bool> SetAsync(FenceSettings former, Reload? reload = null)
    {
        try
        {
            if (await ApplyAsync(former.SetStatements, isSet: true, reload))
                return true;
        }
        // A session that cannot be ended must not prevent the fence.
        catch (ServerErrorException error) when (reload is not null && error.Severity is "ERROR")
        {
            return await SetAsync(former);
        }
        // It would otherwise take effect with a later reload.
        await ApplyAsync(former.LiftStatements, isSet: false);
        return false;
    }

    /// <summary>Lifts the fence if there is one. Returns false if it is still in effect.</summary>
    public async Task<bool> LiftAsync()
    {
        if (await ReadAsync(session) is not { } former)
            return true;
        await MarkAsync(session, isSet: false);
        return await ApplyAsync(former.LiftStatements, isSet: false);
    }

    /// <summary>
    /// Writes a <see cref="FenceMessage"/>. Both are written while the fence is in effect, so that no commit before or
    /// after the fence is between them.
    /// </summary>
    public static async Task MarkAsync(PostgresConnection session, bool isSet)
    {
        try
        {
            await session.QueryAsync(FenceMessage.ToSql(isSet));
        }
        // A site that has revoked the function is fenced nevertheless.
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InsufficientPrivilege) { }
    }

    /// <summary>Returns the fence that is in effect; null if there is none.</summary>
    public static async Task<FenceSettings?> ReadAsync(PostgresConnection session) =>
        FenceSettings.Parse(await StandbyNamesSetting.ReadAsync(session));

    Task<bool> ApplyAsync(IEnumerable<string> statements, bool isSet, Reload? reload = null) =>
        new StandbyNamesSetting(session, time, cancellation).ChangeAsync(
            statements,
            value => FenceSettings.Parse(value) is not null == isSet,
            reload
        );
}
