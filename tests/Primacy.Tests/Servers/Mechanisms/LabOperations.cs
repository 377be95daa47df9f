using Primacy.Lab;
using Primacy.Tests.Lab;
using Primacy.Topology;

namespace Primacy.Tests.Mechanisms;

/// <summary>Operations and faults of a lab cluster.</summary>
internal static class LabOperations
{
    /// <summary>Fails over to a standby after a crash of the primary, as HA managers do.</summary>
    public static async Task FailOverAsync(this LabCluster lab, int from, int to)
    {
        await lab.KillAsync(from, MonitoredCluster.Cancellation);
        await lab.PromoteAsync(to, MonitoredCluster.Cancellation);
        await lab.RepointOthersAsync(from, to);
    }

    /// <summary>Makes all instances except the former primary follow the new one.</summary>
    public static async Task RepointOthersAsync(this LabCluster lab, int former, int primary)
    {
        foreach (var other in lab.Instances.Where(other => other.Number != former && other.Number != primary))
            await lab.FollowAsync(other.Number, primary, MonitoredCluster.Cancellation);
    }

    /// <summary>
    /// Performs a planned switchover: stops the primary, promotes a standby and makes all others follow it.
    /// </summary>
    public static async Task SwitchOverAsync(this LabCluster lab, int from, int to)
    {
        await lab.StopAsync(from, MonitoredCluster.Cancellation);
        await lab.PromoteAsync(to, MonitoredCluster.Cancellation);
        await lab.RepointOthersAsync(from, to);
        await lab.FollowAsync(from, to, MonitoredCluster.Cancellation);
        await lab.StartAsync(from, MonitoredCluster.Cancellation);
    }

    public static async Task RestartAsync(this LabCluster lab, int number)
    {
        await lab.StopAsync(number, MonitoredCluster.Cancellation);
        await lab.StartAsync(number, MonitoredCluster.Cancellation);
    }

    /// <summary>Restarts a standby without standby.signal.</summary>
    public static async Task LoseStandbySignalAsync(this LabCluster lab, int number)
    {
        await lab.StopAsync(number, MonitoredCluster.Cancellation);
        File.Delete(Path.Combine(lab.Instances[number - 1].DataDirectory, "standby.signal"));
        await lab.StartAsync(number, MonitoredCluster.Cancellation);
    }

    /// <summary>Stops the WAL receiver of a standby, so that it falls behind.</summary>
    public static async Task StopReceivingAsync(this LabCluster lab, int number)
    {
        await lab.ExecuteAsync(number, "ALTER SYSTEM SET primary_conninfo = ''", MonitoredCluster.Cancellation);
        await lab.ReloadAsync(number);
        await LabPolling.UntilAsync(async () =>
            await lab.QueryScalarAsync<long>(
                number,
                "SELECT count(*) FROM pg_stat_wal_receiver",
                MonitoredCluster.Cancellation
            ) == 0
        );
    }

    /// <summary>Promotes two standbys at the same time.</summary>
    public static Task PromoteTwinsAsync(this LabCluster lab, int one, int other) =>
        Task.WhenAll(
            lab.PromoteAsync(one, MonitoredCluster.Cancellation),
            lab.PromoteAsync(other, MonitoredCluster.Cancellation)
        );

    /// <summary>Returns the history file of timeline 2.</summary>
    public static Task<string?> HistoryAsync(this LabCluster lab, int number) =>
        lab.QueryScalarAsync<string>(
            number,
            "SELECT pg_read_file('pg_wal/00000002.history')",
            MonitoredCluster.Cancellation
        );

    /// <summary>Returns a hash of the rows that clients can read.</summary>
    public static Task<string?> HashOrdersAsync(this LabCluster lab, int number) =>
        lab.QueryScalarAsync<string>(
            number,
            "SELECT md5(coalesce(string_agg(id || placed, ',' ORDER BY id), '')) FROM orders",
            MonitoredCluster.Cancellation
        );

    /// <summary>
    /// Writes different rows of the same size on both servers until their positions are equal. A standby can then
    /// switch between them without an error.
    /// </summary>
    public static Task WriteUntilPositionsMatchAsync(this LabCluster lab, int one, int other) =>
        LabPolling.UntilAsync(async () =>
        {
            await lab.InsertTwentyOrdersAsync(one);
            await lab.InsertTwentyOrdersAsync(other);
            var (first, second) = (await lab.PositionAsync(one), await lab.PositionAsync(other));
            if (first == second)
                return true;
            await lab.FillAsync(one, 1_000 + second.BytesSince(first));
            await lab.FillAsync(other, 1_000 + first.BytesSince(second));
            return false;
        });

    static Task InsertTwentyOrdersAsync(this LabCluster lab, int number) =>
        lab.ExecuteAsync(
            number,
            $"INSERT INTO orders (placed) SELECT 'on {number}' FROM generate_series(1, 20)",
            MonitoredCluster.Cancellation
        );

    /// <summary>Background activity may have written more on the other server; this compensates for it.</summary>
    static Task FillAsync(this LabCluster lab, int number, ulong bytes) =>
        lab.ExecuteAsync(
            number,
            $"SELECT pg_logical_emit_message(false, '', repeat('.', {bytes}))",
            MonitoredCluster.Cancellation
        );

    /// <summary>Waits until pg_stat_replication shows a single standby without lag.</summary>
    public static Task WaitUntilStreamingWithoutLagAsync(this LabCluster lab, int primary) =>
        LabPolling.UntilAsync(async () =>
            await lab.QueryScalarAsync<long>(
                primary,
                "SELECT count(*) FROM pg_stat_replication "
                    + "WHERE state = 'streaming' AND replay_lsn = pg_current_wal_lsn()",
                MonitoredCluster.Cancellation
            ) == 1
        );

    public static async Task StartReceivingAsync(this LabCluster lab, int number)
    {
        await lab.ExecuteAsync(number, "ALTER SYSTEM RESET primary_conninfo", MonitoredCluster.Cancellation);
        await lab.ReloadAsync(number);
    }

    public static Task ReloadAsync(this LabCluster lab, int number) =>
        lab.ExecuteAsync(number, "SELECT pg_reload_conf()", MonitoredCluster.Cancellation);

    /// <summary>Returns the current position of a primary.</summary>
    public static async Task<Lsn> PositionAsync(this LabCluster lab, int number)
    {
        const string Sql = "SELECT pg_current_wal_lsn()::text";
        return Lsn.Parse((await lab.QueryScalarAsync<string>(number, Sql, MonitoredCluster.Cancellation))!);
    }
}
