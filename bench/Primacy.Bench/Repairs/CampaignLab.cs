using System.Diagnostics;
using Npgsql;
using Primacy.Lab;
using Primacy.Repair;

namespace Primacy.Bench.Repairs;

/// <summary>Three servers and a Primacy that are used for many runs, and the ways to split them.</summary>
internal sealed class CampaignLab(LabCluster servers, string[] rejoinCommand) : IAsyncDisposable
{
    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    int _primary = 1;

    public LabCluster Servers => servers;

    public CampaignService Service { get; } = new(servers, rejoinCommand);

    public string Branches => Path.Combine(servers.Directory, "state", "branches");

    public static async Task<CampaignLab> StartAsync(string name)
    {
        var servers = await LabCluster.StartAsync(new LabOptions { Name = name, WalSegmentMebibytes = 1 });
        await servers.CreateShopAsync(1, default);
        await CampaignClient.ExecuteAsync(servers, 1, "CREATE TABLE marks (mark text)");
        await servers.RunInitAsync([CampaignService.Executable], LabCluster.RepairRole, default);
        // Every rejoin copies the WAL, so the segments are small. Eight are half of what a server has by default.
        foreach (
            var sql in (string[])
                [
                    "ALTER SYSTEM SET wal_keep_size = '8MB'",
                    "ALTER SYSTEM SET wal_recycle = off",
                    "SELECT pg_reload_conf()",
                ]
        )
            await Task.WhenAll(servers.Instances.Select(one => servers.ExecuteAsync(one.Number, sql)));
        return new(servers, LabRejoinCommand.Create(servers, [CampaignService.Executable]));
    }

    /// <summary>Waits for a condition. Servers and Primacy may be down in the meantime.</summary>
    public static async Task UntilAsync(Func<Task<bool>> condition, string what)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < Deadline; )
        {
            try
            {
                if (await condition())
                    return;
            }
            catch (Exception fault) when (fault is HttpRequestException or NpgsqlException or IOException) { }
            await Task.Delay(TimeSpan.FromMilliseconds(400), TimeProvider.System);
        }
        throw new TimeoutException($"Timed out waiting until {what}.");
    }

    /// <summary>
    /// Deletes what the last run has kept, and waits until the cluster is healthy and automation armed.
    /// </summary>
    public async Task ResetAsync()
    {
        var directories = servers.Instances.Select(one => one.DataDirectory).ToArray();
        await UntilAsync(
            () => Task.FromResult(directories.All(one => Directory.GetFiles(one, "*.rejoin.lock") is [])),
            "no rejoin runs"
        );
        foreach (
            var path in directories
                .SelectMany(one => Directory.GetDirectories(one, "base/*.rejoin-*"))
                .Append(Branches)
                .Where(Directory.Exists)
        )
            Directory.Delete(path, recursive: true);
        await CampaignClient.ExecuteAsync(servers, _primary, "DELETE FROM marks");
        await servers.ExecuteAsync(_primary, "CHECKPOINT");
        await UntilAsync(
            async () =>
                await Service.GetClusterAsync() is { Verdict: "healthy" }
                && await Service.GetOpenIncidentsAsync() is { } open
                && open.All(incident => incident.Verdict == "lost-commits"),
            "no incident is open"
        );
        await UntilAsync(() => Service.PostAsync("repair/rearm", new { reason = "next run" }), "automation is armed");
        const string CaughtUp = "SELECT count(*) = 2 FROM pg_stat_replication WHERE replay_lsn = pg_current_wal_lsn()";
        await UntilAsync(() => servers.QueryScalarAsync<bool>(_primary, CaughtUp), "the standbys have caught up");
        // Otherwise a standby that crashes and starts as a primary returns to the timeline of an earlier run.
        await Task.WhenAll(servers.Instances.Select(one => servers.ExecuteAsync(one.Number, "CHECKPOINT")));
    }

    /// <summary>Makes two primaries. The third member follows the one to keep.</summary>
    /// <param name="mechanism">The cause of the split.</param>
    /// <param name="beforeSplit">Receives the right and the wrong primary before the last action.</param>
    public async Task SplitAsync(SplitMechanism mechanism, Action<int, int> beforeSplit)
    {
        var (old, one, other) = (_primary, _primary % 3 + 1, (_primary + 1) % 3 + 1);
        switch (mechanism)
        {
            case SplitMechanism.Returned:
                await servers.KillAsync(old);
                await FailOverAsync(one, other);
                beforeSplit(one, old);
                await servers.StartAsync(old);
                break;
            case SplitMechanism.Partition:
                await servers.PartitionAsync(old);
                await FailOverAsync(one, other);
                beforeSplit(one, old);
                await servers.HealAsync(old);
                break;
            case SplitMechanism.Twins:
                await servers.StopAsync(old);
                await PointAsync(other, "");
                await servers.FollowAsync(old, one);
                await servers.StartAsync(old);
                await FailOverAsync(one, old);
                beforeSplit(one, other);
                await servers.PromoteAsync(other);
                break;
            case SplitMechanism.Promotion:
                beforeSplit(old, one);
                await servers.PromoteAsync(one);
                break;
            case SplitMechanism.Lagging:
                await PointAsync(other, "");
                await PointAsync(one, "");
                // Primacy streams the WAL that the standbys lack.
                const string Alone = "SELECT count(*) = 0 FROM pg_stat_replication WHERE usename NOT LIKE 'primacy%'";
                await UntilAsync(() => servers.QueryScalarAsync<bool>(old, Alone), "the standbys are disconnected");
                beforeSplit(one, old);
                await UntilAsync(
                    async () =>
                        await CampaignClient.ExecuteAsync(servers, old, "SELECT count(*) > 2 FROM marks") is true,
                    "the standbys lack commits"
                );
                await servers.KillAsync(old);
                await FailOverAsync(one, other);
                await servers.StartAsync(old);
                break;
            case SplitMechanism.LostSignal or SplitMechanism.Snapshot:
                await (mechanism is SplitMechanism.Snapshot ? servers.KillAsync(one) : servers.StopAsync(one));
                File.Delete(Path.Combine(servers.Instances[one - 1].DataDirectory, "standby.signal"));
                beforeSplit(old, one);
                await servers.StartAsync(one);
                break;
        }
    }

    /// <summary>Runs <c>primacy rejoin</c> as an operator would.</summary>
    public Task<StepResult> RejoinByHandAsync(int loser, int keep) =>
        new RepairCommand([.. rejoinCommand], "orders", null, InstanceOf(loser), InstanceOf(keep)).RunAsync(
            Deadline,
            TimeProvider.System,
            default
        );

    public async ValueTask DisposeAsync()
    {
        Service.Dispose();
        await servers.DisposeAsync();
    }

    Topology.Instance InstanceOf(int number) => LabInstanceOptions.For(servers, servers.Instances[number - 1]).Instance;

    async Task FailOverAsync(int to, int follower)
    {
        await servers.PromoteAsync(_primary = to);
        var primary = InstanceOf(to);
        await PointAsync(
            follower,
            $"host={primary.Host} port={primary.Port} user=replicator password={servers.Password}"
        );
        const string Followed = "SELECT count(*) > 0 FROM pg_stat_replication WHERE state = 'streaming'";
        await UntilAsync(() => servers.QueryScalarAsync<bool>(to, Followed), "the standby follows");
    }

    /// <summary>A rejoined server has its upstream in postgresql.auto.conf, which overrides that of the lab.</summary>
    async Task PointAsync(int standby, string conninfo)
    {
        await servers.ExecuteAsync(standby, $"ALTER SYSTEM SET primary_conninfo = '{conninfo}'");
        await servers.ExecuteAsync(standby, "SELECT pg_reload_conf()");
    }
}

/// <summary>The ways to two primaries that differ in what the servers show.</summary>
internal enum SplitMechanism
{
    /// <summary>A crashed primary starts again after the failover.</summary>
    Returned,

    /// <summary>A primary is cut off during the failover and keeps running.</summary>
    Partition,

    /// <summary>Two standbys are promoted to the same timeline number.</summary>
    Twins,

    /// <summary>A standby is promoted beside a running primary.</summary>
    Promotion,

    /// <summary>A standby starts without standby.signal, on the primary's timeline.</summary>
    LostSignal,

    /// <summary>The same after a crash, as with the snapshot of a volume.</summary>
    Snapshot,

    /// <summary>A standby that lacks commits is promoted, and the crashed primary starts again.</summary>
    Lagging,
}
