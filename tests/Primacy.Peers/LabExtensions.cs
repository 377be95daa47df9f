using Primacy.Lab;
using Primacy.Lab.Kubernetes;
using Primacy.Lab.Servers;

namespace Primacy.Peers;

/// <summary>Faults and checks of labs that only tests and benchmarks use.</summary>
internal static class LabExtensions
{
    /// <summary>Makes all servers retain old WAL. That can hide faults, so the caller states its reason.</summary>
    public static async Task KeepWalAsync(this LabCluster lab)
    {
        foreach (var instance in lab.Instances)
        {
            var file = Path.Combine(instance.DataDirectory, "postgresql.conf");
            await File.AppendAllTextAsync(file, "wal_keep_size = 512MB\n");
            await lab.ExecuteAsync(instance.Number, "SELECT pg_reload_conf()");
        }
    }

    /// <summary>Starts a smart shutdown without waiting for it: existing sessions can still commit.</summary>
    public static void BeginSmartShutdown(this LabCluster lab, int number) =>
        lab.Answering(number).Processes.SendToPostmaster(UnixSignal.SmartShutdown);

    /// <summary>
    /// Suspends only the postmaster: it accepts neither connections nor a shutdown, but existing sessions continue.
    /// </summary>
    public static void FreezePostmaster(this LabCluster lab, int number) =>
        lab.Running(number).Processes.SendToPostmaster(UnixSignal.Freeze);

    /// <summary>
    /// Replaces an instance by a new, empty database cluster, like an image that has lost its volume.
    /// </summary>
    public static async Task InitializeAsync(
        this LabCluster lab,
        int number,
        CancellationToken cancellationToken = default
    )
    {
        await lab.InitializeWithoutRolesAsync(number, cancellationToken);
        await lab.ExecuteAsync(number, lab.Roles(), cancellationToken);
    }

    /// <summary>Replaces an instance by a new database cluster in which Primacy cannot log in.</summary>
    public static Task InitializeWithoutRolesAsync(
        this LabCluster lab,
        int number,
        CancellationToken cancellationToken = default
    ) =>
        lab.ReplaceAsync(
            number,
            async server =>
            {
                await server.InitializeAsync(walSegmentMebibytes: null, cancellationToken);
                ServerConfiguration.Write(server.Instance, ServerAccount.Choose());
                await server.StartAsync(cancellationToken);
            },
            cancellationToken
        );

    /// <summary>
    /// Replaces an instance by a volume snapshot of another one. Neither a backup label nor a signal file shows that it
    /// is a copy.
    /// </summary>
    public static Task SnapshotAsync(
        this LabCluster lab,
        int number,
        int source,
        CancellationToken cancellationToken = default
    )
    {
        var original = lab.Running(source);
        return lab.ReplaceAsync(
            number,
            async server =>
            {
                // The source is frozen, so that all files are from the same moment.
                original.Processes.Freeze();
                try
                {
                    new DataDirectoryCopy(ServerAccount.Choose(), isRunning: false).Copy(
                        original.Instance.DataDirectory,
                        server.Instance.DataDirectory
                    );
                }
                finally
                {
                    original.Processes.Thaw();
                }
                ServerConfiguration.Write(server.Instance, ServerAccount.Choose());
                await server.StartAsync(cancellationToken);
            },
            cancellationToken
        );
    }

    /// <summary>
    /// Performs a switchover: stops the old primary, which sends all its WAL first, promotes the new one, and restarts
    /// the old one as a standby with its existing data.
    /// </summary>
    public static async Task SwitchoverAsync(
        this LabCluster lab,
        int from,
        int to,
        CancellationToken cancellationToken = default
    )
    {
        lab.Answering(from);
        var successor = lab.Answering(to);
        await lab.StopAsync(from, cancellationToken);
        await lab.PromoteAsync(to, cancellationToken);
        var standbys = lab
            .Instances.Select(instance => lab.ServerOf(instance.Number))
            .Where(server => server != successor)
            .ToList();
        foreach (var standby in standbys)
            await lab.FollowAsync(standby.Instance.Number, to, cancellationToken);
        await lab.StartAsync(from, cancellationToken);
        await lab.StreamingAsync(successor, standbys, cancellationToken);
    }

    /// <summary>Returns the first column of the first row.</summary>
    public static Task<T?> QueryAsync<T>(
        this KubernetesLab lab,
        string pod,
        string sql,
        CancellationToken cancellation
    ) => lab.DatabaseOf(pod).QueryAsync<T>(sql, cancellation);

    /// <summary>Returns the primary; null unless there is exactly one and all other pods stream from it.</summary>
    public static async Task<string?> OnePrimaryAsync(this KubernetesLab lab, CancellationToken cancellation)
    {
        const string Streaming =
            "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn IS NOT NULL";
        return
            await lab.PrimariesAsync(cancellation) is [var primary]
            && await lab.QueryAsync<long>(primary, Streaming, cancellation) == lab.Release.Replicas - 1
            ? primary
            : null;
    }

    /// <summary>Deletes the data of an instance, and lets the caller create and start another server.</summary>
    static async Task ReplaceAsync(
        this LabCluster lab,
        int number,
        Func<PostgresServer, Task> replace,
        CancellationToken cancellationToken
    )
    {
        await lab.Network.ChangeAsync(routes => routes.Release(number), cancellationToken);
        await lab.ChangeServerAsync(
            lab.ServerOf(number),
            async server =>
            {
                await server.ClearAsync(cancellationToken);
                await replace(server);
            },
            cancellationToken
        );
    }
}
