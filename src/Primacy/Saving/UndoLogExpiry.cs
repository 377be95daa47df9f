using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;

namespace Primacy.Saving;

/// <summary>
/// Deletes the rows in the undo logs of closed losses, by the function that a merge has left (Prune.sql). That function
/// decides which logs are old enough.
/// </summary>
internal sealed partial class UndoLogExpiry(
    SnapshotFeed feed,
    LossRegistry losses,
    IServerLookup lookup,
    TimeProvider time,
    ILogger<UndoLogExpiry> logger
)
{
    /// <summary>A merge of 0.8 has left no function, and the owner of a database could create one.</summary>
    const string FunctionSql = """
        SELECT proname FROM pg_proc JOIN pg_namespace AS n ON n.oid = pronamespace
         WHERE (nspname, proname) = ('primacy_merge', 'prune')
           AND ARRAY[nspowner, proowner] <@ ARRAY(SELECT oid FROM pg_roles WHERE rolsuper)
        """;

    static readonly TimeSpan Interval = TimeSpan.FromHours(1);
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(stop))
            await ExpireAsync(stop);
    }

    public async Task ExpireAsync(CancellationToken stop)
    {
        foreach (var cluster in losses.Clusters)
        {
            Loss[] all = [.. losses.LedgerOf(cluster).Entries.Select(one => one.Loss)];
            var byOpen = all.ToLookup(loss => loss is { Outcome: null, IsMerged: false });
            var forks = SqlText.ArrayOf(byOpen[true].Select(loss => $"{loss.Fork}"), "text");
            foreach (var database in byOpen[false].SelectMany(loss => loss.Merges).Select(m => m.Database).Distinct())
            {
                if (FindPrimary(cluster) is { } primary)
                    await PruneAsync(cluster, primary with { Database = database }, forks, stop);
            }
        }
    }

    ConnectionSettings? FindPrimary(string cluster) =>
        feed.Newest.GetValueOrDefault(cluster)?.AcrossSites().Branches.Undisputed is { } primary
            ? lookup.FindInstance(cluster, primary)?.Connection
            : null;

    async Task PruneAsync(string cluster, ConnectionSettings login, string openForks, CancellationToken stop)
    {
        try
        {
            await using var session = await PostgresConnection.OpenAsync(login, Timeout, stop);
            if ((await session.QueryAsync(FunctionSql)).Rows.Count == 0)
                return;
            // Queries of the list of keys would wait behind its lock.
            await session.QueryAsync("SET lock_timeout = '1s'");
            var pruned = await session.QueryAsync($"SELECT primacy_merge.prune({openForks})");
            if (pruned.Rows.Count > 0)
                LogExpired(cluster, pruned.Rows.Count, login.Database);
        }
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InvalidCatalogName)
        {
            // The database was dropped, with its undo logs.
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            LogNotExpired(cluster, login.Database, fault.Message);
        }
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: deleted the rows of {Count} expired undo logs in the database {Database}"
    )]
    partial void LogExpired(string cluster, int count, string database);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: checking the database {Database} for expired undo logs failed: {Reason}"
    )]
    partial void LogNotExpired(string cluster, string database, string reason);
}
