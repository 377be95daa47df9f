using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>Reads and changes synchronous_standby_names, which both a fence and a guard's hold use.</summary>
internal sealed class StandbyNamesSetting(PostgresConnection session, TimeProvider time, CancellationToken cancellation)
{
    static readonly TimeSpan ReloadTimeout = TimeSpan.FromSeconds(5);
    static readonly TimeSpan ReloadPause = TimeSpan.FromMilliseconds(2);

    public static async Task<string> ReadAsync(PostgresConnection session) =>
        (await session.QueryRowAsync("SHOW synchronous_standby_names"))[0] ?? "";

    /// <summary>
    /// Runs ALTER SYSTEM, and returns false if it has no effect. A reload is only a signal, and changes nothing if a
    /// configuration file has an error.
    /// </summary>
    /// <param name="isChanged">Checks a value of the setting.</param>
    /// <param name="reload">Null to reload the configuration, and do nothing else.</param>
    public async Task<bool> ChangeAsync(
        IEnumerable<string> statements,
        Func<string, bool> isChanged,
        Reload? reload = null
    )
    {
        var reloading = ReloadAsync([.. statements], reload);
        // A WAL sender gets the statements one by one, so others would overtake the reload.
        if (session.IsWalSender)
            await reloading;
        await QueryQueue.WhenAllAsync([reloading, .. (reload?.Following ?? []).Select(TryAsync)]);
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < ReloadTimeout; )
        {
            if (isChanged(await ReadAsync(session)))
                return true;
            await Task.Delay(ReloadPause + (time.GetElapsedTime(started) / 4), time, cancellation);
        }
        return false;
    }

    async Task ReloadAsync(string[] statements, Reload? reload)
    {
        await session.QueryAfterAsync(statements, reload?.Sql ?? "SELECT pg_reload_conf()");
        reload?.OnDone();
    }

    async Task TryAsync(string sql)
    {
        try
        {
            await session.QueryAsync(sql);
        }
        // A site that has revoked a function or PL/pgSQL is fenced nevertheless.
        catch (ServerErrorException error) when (error.Severity is "ERROR") { }
    }
}

/// <summary>A query that does more than reload the configuration.</summary>
/// <param name="OnDone">Called as soon as the server has run it.</param>
/// <param name="Following">Optional statements that follow it without a round trip, even if it fails.</param>
internal sealed record Reload(string Sql, Action OnDone, IReadOnlyList<string> Following);
