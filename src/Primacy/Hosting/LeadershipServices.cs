using System.Diagnostics.Metrics;
using Primacy.Configuration;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Leadership;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Notifications.Pipeline;
using Primacy.Postgres;
using Primacy.Storage;
using Primacy.Web;

namespace Primacy.Hosting;

/// <summary>Registers leader election and the coordination of notifications among replicas, if configured.</summary>
internal static class LeadershipServices
{
    /// <summary>Time that a new leader has to send a notification before other replicas send it.</summary>
    static readonly TimeSpan Grace = TimeSpan.FromSeconds(5);

    static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Must be called before the notification services are registered. Services stop in reverse order, so pending
    /// deliveries finish and are recorded before the Lease is released.
    /// </summary>
    /// <exception cref="KubernetesAccessException">No API server is configured.</exception>
    public static void Add(IServiceCollection services, WatchOptions options)
    {
        if (options.Leadership is not { } leadership)
        {
            services.AddSingleton(new ServiceMark(Environment.MachineName, lease: null));
            return;
        }
        // A separate connection, so that discovery never delays a renewal.
        var connection = KubernetesConnection.Open(options.Kubernetes ?? new KubernetesOptions());
        var identity = GetIdentity();
        services.AddSingleton(
            new ServiceMark(identity, $"{leadership.Namespace ?? connection.Namespace}/{leadership.Lease}")
        );
        services.AddSingleton(provider => CreateElector(provider, connection, identity, leadership));
        services.AddSingleton<NotificationLogCache>();
        services.AddSingleton<SharedMutes>();
        services.AddSingleton(provider => new LeaseReplicaCoordinator(
            identity,
            leadership.Duration + Grace,
            provider.GetRequiredService<LeaderElector>(),
            provider.GetRequiredService<NotificationLogCache>(),
            provider.GetRequiredService<TimeProvider>()
        ));
        services.AddSingleton<IReplicaCoordinator>(provider => provider.GetRequiredService<LeaseReplicaCoordinator>());
        services.AddSingleton<LeadershipState>(provider =>
            () => Report(identity, provider.GetRequiredService<LeaderElector>())
        );
        services.AddSingleton(provider =>
            ShareProbes(provider.GetRequiredService<LeaderElector>(), leadership.BackupInterval)
        );
        services.AddLoop<LeaderElector>(ElectAsync);
    }

    static LeaderElector CreateElector(
        IServiceProvider provider,
        KubernetesConnection connection,
        string identity,
        LeadershipOptions options
    )
    {
        var feed = provider.GetRequiredService<SnapshotFeed>();
        var elector = new LeaderElector(
            new LeaseStore(connection, options.Lease, options.Namespace ?? connection.Namespace, options.Duration / 5),
            new LeaseState(identity, options.Duration),
            provider.GetRequiredService<NotificationLogCache>(),
            provider.GetRequiredService<TimeProvider>(),
            provider.GetRequiredService<ILogger<LeaderElector>>()
        )
        {
            Losses = ActivatorUtilities.CreateInstance<SharedLosses>(provider, identity),
            ReplicasPerCluster = options.ReplicasPerCluster,
            FindUnreachableClusters = () => feed.Newest.Values.Where(HasUnreachableMember).Select(one => one.Cluster),
        };
        elector.Grant = (request, status) =>
            provider.GetRequiredService<LeaseReplicaCoordinator>().Grant(request, status);
        // The policies depend on the elector, so they are looked up only when they are needed.
        provider.GetRequiredService<LossRegistry>().FindRecorder = (cluster, at) =>
            provider.GetRequiredService<FindSavingPolicy>()(cluster).RecordsUnreplicatedWal
                ? elector.FindOtherLeader(at)
                : null;
        elector.SharedState = provider.GetRequiredService<SharedMutes>();
        provider.GetRequiredService<ActiveMutes>().Changed += elector.Wake;
        LeadershipMetrics.Observe(provider.GetRequiredService<IMeterFactory>(), elector, () => feed.Newest.Keys);
        return elector;
    }

    /// <summary>Runs the leader election and releases the Lease on shutdown.</summary>
    static async Task ElectAsync(LeaderElector elector, CancellationToken stop)
    {
        await elector.RunAsync(stop);
        using var timeout = new CancellationTokenSource(ReleaseTimeout, TimeProvider.System);
        await elector.ReleaseAsync(timeout.Token);
    }

    static bool HasUnreachableMember(ClusterSnapshot snapshot) =>
        snapshot.View.Members.Any(member => member.Newest?.Failure is not null);

    static HealthyInterval ShareProbes(LeaderElector elector, TimeSpan backup) =>
        cluster => cluster.Interval > backup || elector.IsAssigned(cluster.Name) ? cluster.Interval : backup;

    /// <summary>Returns the pod name; outside of Kubernetes, the host name with the process ID.</summary>
    static string GetIdentity() =>
        Environment.GetEnvironmentVariable("POD_NAME") is { Length: > 0 } pod
            ? pod
            : $"{Environment.MachineName.ToLowerInvariant()}-{Environment.ProcessId}";

    static LeadershipReport Report(string identity, LeaderElector elector)
    {
        var status = elector.Status;
        var role = status.Role switch
        {
            LeadershipRole.Leader => "leading",
            LeadershipRole.Follower => "following",
            _ => "unknown",
        };
        var leader = status.Holder is { Length: > 0 } holder ? holder : null;
        return new LeadershipReport(role, identity, leader, elector.Transitions, elector.Error);
    }
}
