using CliWrap.Buffered;
using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Servers;

namespace Primacy.Tests.Promises;

/// <summary>Conditions from reports of incidents. Each is brought about on one standby, or on the primary.</summary>
internal static class Faults
{
    public static IReadOnlyDictionary<string, Func<PromiseCluster, int, Task>> OfStandby { get; } =
        new SortedDictionary<string, Func<PromiseCluster, int, Task>>(StringComparer.Ordinal)
        {
            ["paused"] = (cluster, standby) => cluster.RunAsync(standby, "SELECT pg_wal_replay_pause()"),
            ["target-reached"] = TargetReachedAsync,
            ["target-ahead"] = (cluster, standby) => RestartWithAsync(cluster, standby, "recovery_target_lsn", "F/0"),
            ["stopped"] = (cluster, standby) => cluster.Lab.StopAsync(standby),
            ["frozen-receiver"] = FreezeReceiverAsync,
            ["wal-removed"] = RemoveWalAsync,
            ["login-refused"] = (cluster, standby) =>
                CutStreamAsync(cluster, standby, $"host=127.0.0.1 port={cluster.Servers.Settings(1).Port} user=gone"),
            ["archive-only"] = ArchiveOnlyAsync,
            ["archive-empty"] = ArchiveEmptyAsync,
            ["delayed"] = DelayAsync,
            ["delayed-restarted"] = DelayAndRestartAsync,
            ["replay-blocked"] = BlockReplayAsync,
            ["read-only"] = (cluster, standby) => cluster.SetAsync(standby, "default_transaction_read_only", "on"),
            ["warm"] = WarmAsync,
        };

    public static IReadOnlyDictionary<string, Func<PromiseCluster, Task>> OfCluster { get; } =
        new SortedDictionary<string, Func<PromiseCluster, Task>>(StringComparer.Ordinal)
        {
            ["limit-raised"] = RaiseLimitAsync,
            ["archive-failing"] = FailArchivingAsync,
            ["primary-read-only"] = cluster => cluster.SetAsync(cluster.Primary, "default_transaction_read_only", "on"),
            ["database-read-only"] = cluster =>
                cluster.RunAsync(cluster.Primary, "ALTER DATABASE postgres SET default_transaction_read_only = on"),
        };

    /// <summary>Node 2 takes over without the last rows, as after a restore, and node 3 keeps them.</summary>
    /// <param name="isSnapshot">It starts like a volume snapshot, without a new timeline.</param>
    public static async Task RestoreAsync(PromiseCluster cluster, bool isSnapshot)
    {
        await cluster.SetAsync(3, "restore_command", "false");
        await CutStreamAsync(cluster, 2, "");
        await cluster.RunAsync(1, "INSERT INTO reports SELECT generate_series(1, 5000)");
        await cluster.ReplayedAsync(3);
        await cluster.Lab.KillAsync(1);
        if (isSnapshot)
            File.Delete(Path.Combine(cluster.Lab.Instances[1].DataDirectory, "standby.signal"));
        await (isSnapshot ? cluster.Servers.CrashAsync(2) : cluster.Lab.PromoteAsync(2));
        // A standby that has fetched the new timeline's history would not start again.
        var replayed = await cluster.Servers.QueryAsync(3, "SELECT pg_last_wal_replay_lsn()::text");
        await cluster.Lab.StopAsync(3);
        await cluster.Lab.FollowAsync(3, 2);
        await cluster.Lab.StartAsync(3);
        await cluster.UntilAsync(3, $"pg_last_wal_replay_lsn() >= '{replayed}'");
        cluster.Primary = 2;
        cluster.Members.Remove(1);
    }

    /// <summary>
    /// Node 3 streams the old timeline to its end, and restores the first segment of the new one. The archive does not
    /// answer the request for the second until the returned file exists.
    /// </summary>
    public static async Task<string> SwitchThroughArchiveAsync(PromiseCluster cluster)
    {
        var data = cluster.Lab.Instances[1].DataDirectory;
        await cluster.SetAsync(
            3,
            "restore_command",
            $"case %f in 00000002*01) cp {data}/pg_wal/%f %p;; "
                + $"00000002*02) while test -d {data} -a ! -e {data}/go; do sleep 0.1; done; false;; *) false;; esac"
        );
        await cluster.SetAsync(3, "recovery_prefetch", "off");
        await cluster.Lab.StopAsync(3);
        await cluster.RunAsync(1, "INSERT INTO reports VALUES (1)");
        await cluster.ReplayedAsync(2);
        await cluster.Lab.KillAsync(1);
        await cluster.Lab.PromoteAsync(2);
        cluster.Primary = 2;
        cluster.Members.Remove(1);
        await cluster.RunAsync(2, "INSERT INTO reports VALUES (2)");
        await cluster.RunAsync(2, "INSERT INTO reports VALUES (3); SELECT pg_switch_wal()");
        await cluster.Lab.FollowAsync(3, 2);
        await cluster.Lab.StartAsync(3);
        await cluster.UntilAsync(3, "2 IN (SELECT id FROM reports)");
        return $"{data}/go";
    }

    /// <summary>Node 3 is not declared, and has the name of node 2.</summary>
    public static async Task ImpersonateAsync(PromiseCluster cluster)
    {
        await RestartWithAsync(cluster, 3, "cluster_name", LabInstance.NameOf(2));
        cluster.Members.Remove(3);
    }

    /// <summary>A forgotten slot holds back VACUUM until the transaction IDs are used up.</summary>
    public static async Task WrapAroundAsync(PromiseCluster cluster)
    {
        await cluster.SetAsync(1, "wal_level", "logical");
        await cluster.Servers.RestartAsync(1);
        await cluster.Servers.RunAsync(1, "SELECT pg_create_logical_replication_slot('forgotten', 'pgoutput')");
        await cluster.RunAsync(1, "COPY (SELECT) TO PROGRAM 'cat; truncate -s 256K pg_xact/07FF'");
        var oldest = await cluster.Servers.QueryAsync(1, "SELECT oldest_xid::text FROM pg_control_checkpoint()");
        await cluster.Lab.StopAsync(1);
        var program = Path.Combine(cluster.Lab.PostgresDirectory, "pg_resetwal");
        var data = cluster.Lab.Instances[0].DataDirectory;
        var result = await ServerAccount
            .Choose()
            .Command(program, ["-x", "2147000000", "-u", oldest, data], data, [])
            .ExecuteBufferedAsync();
        Xunit.Assert.True(result.IsSuccess, result.StandardError);
        await cluster.Lab.StartAsync(1);
    }

    static async Task RestartWithAsync(PromiseCluster cluster, int standby, string name, string value)
    {
        await cluster.SetAsync(standby, name, value);
        await cluster.Servers.RestartAsync(standby);
        await cluster.StreamingAsync(standby);
    }

    static async Task TargetReachedAsync(PromiseCluster cluster, int standby)
    {
        await RestartWithAsync(cluster, standby, "recovery_target_name", $"drill{standby}");
        await cluster.RunAsync(1, $"SELECT pg_create_restore_point('drill{standby}'); INSERT INTO reports VALUES (1)");
        await cluster.UntilAsync(standby, "pg_is_wal_replay_paused()");
    }

    static async Task FreezeReceiverAsync(PromiseCluster cluster, int standby)
    {
        await cluster.StreamingAsync(standby);
        var receiver = await cluster.Servers.QueryAsync(standby, "SELECT pid::text FROM pg_stat_wal_receiver");
        await cluster.RunAsync(standby, $"COPY (SELECT) TO PROGRAM 'cat; kill -STOP {receiver}'");
        await cluster.RunAsync(1, "INSERT INTO reports VALUES (1)");
    }

    static async Task CutStreamAsync(PromiseCluster cluster, int standby, string conninfo)
    {
        await cluster.SetAsync(standby, "primary_conninfo", conninfo);
        await cluster.UntilAsync(standby, "NOT EXISTS (SELECT FROM pg_stat_wal_receiver)");
    }

    static async Task WriteSegmentsAsync(PromiseCluster cluster)
    {
        for (var segment = 0; segment < 4; segment++)
            await cluster.RunAsync(1, "INSERT INTO reports VALUES (1); SELECT pg_switch_wal()");
    }

    static async Task RemoveWalAsync(PromiseCluster cluster, int standby)
    {
        await cluster.Lab.StopAsync(standby);
        await cluster.SetAsync(1, "wal_keep_size", "0");
        await WriteSegmentsAsync(cluster);
        await cluster.RunAsync(1, "CHECKPOINT");
        await cluster.SetAsync(1, "wal_keep_size", "512MB");
        await cluster.Lab.StartAsync(standby);
    }

    static async Task ArchiveOnlyAsync(PromiseCluster cluster, int standby)
    {
        var archive = Path.Combine(cluster.Lab.Instances[0].DataDirectory, "archive");
        await cluster.SetAsync(1, "archive_mode", "on");
        await cluster.SetAsync(
            1,
            "archive_command",
            $"mkdir -p {archive} && cp %p {archive}/new && mv {archive}/new {archive}/%f"
        );
        await RestartPrimaryAsync(cluster);
        await cluster.SetAsync(standby, "restore_command", $"cp {archive}/%f %p");
        await CutStreamAsync(cluster, standby, "");
    }

    static async Task ArchiveEmptyAsync(PromiseCluster cluster, int standby)
    {
        await cluster.SetAsync(standby, "restore_command", "false");
        await CutStreamAsync(cluster, standby, "");
        await WriteSegmentsAsync(cluster);
    }

    static Task DelayAsync(PromiseCluster cluster, int standby)
    {
        cluster.Unread.Add(standby);
        return cluster.SetAsync(standby, "recovery_min_apply_delay", "1h");
    }

    static async Task DelayAndRestartAsync(PromiseCluster cluster, int standby)
    {
        await DelayAsync(cluster, standby);
        await cluster.RunAsync(1, "INSERT INTO reports VALUES (1)");
        await cluster.UntilAsync(standby, $"pg_last_wal_receive_lsn() >= '{await cluster.PositionAsync()}'");
        await cluster.Servers.RestartAsync(standby);
    }

    static async Task BlockReplayAsync(PromiseCluster cluster, int standby)
    {
        cluster.Unread.Add(standby);
        await cluster.SetAsync(standby, "max_standby_streaming_delay", "-1");
        await using var report = new NpgsqlCommand("BEGIN; SELECT FROM reports", await cluster.ConnectAsync(standby));
        await report.ExecuteNonQueryAsync();
        await cluster.RunAsync(1, "TRUNCATE reports");
        await cluster.UntilAsync(standby, "EXISTS (SELECT FROM pg_locks WHERE NOT granted)");
    }

    static async Task WarmAsync(PromiseCluster cluster, int standby)
    {
        cluster.Unread.Add(standby);
        await cluster.SetAsync(standby, "hot_standby", "off");
        await cluster.Servers.RestartAsync(standby);
        var name = LabInstance.NameOf(standby);
        await cluster.UntilAsync(
            1,
            $"EXISTS (SELECT FROM pg_stat_replication WHERE (application_name, state) = ('{name}', 'streaming'))"
        );
    }

    static async Task FailArchivingAsync(PromiseCluster cluster)
    {
        await cluster.SetAsync(cluster.Primary, "archive_mode", "on");
        await cluster.SetAsync(cluster.Primary, "archive_command", "false");
        await RestartPrimaryAsync(cluster);
        await cluster.RunAsync(cluster.Primary, "INSERT INTO reports VALUES (1); SELECT pg_switch_wal()");
        await cluster.UntilAsync(cluster.Primary, "(SELECT failed_count > 0 FROM pg_stat_archiver)");
    }

    static async Task RaiseLimitAsync(PromiseCluster cluster)
    {
        await cluster.SetAsync(cluster.Primary, "max_connections", "120");
        await RestartPrimaryAsync(cluster);
    }

    /// <summary>A shutdown would wait for a frozen standby.</summary>
    static Task RestartPrimaryAsync(PromiseCluster cluster) => cluster.Servers.CrashAsync(cluster.Primary);
}
