using Primacy.Configuration;
using Primacy.Export;
using Primacy.Export.Reading;
using Primacy.Incidents;
using Primacy.Kubernetes.Events;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Repair.Fencing;
using Primacy.Repair.Readiness;
using Primacy.Repair.Rejoiners;
using Primacy.Repair.Routers;
using Primacy.Repair.Sequences;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Saving.Recording;
using Primacy.Storage;
using Primacy.Web.Api;

namespace Primacy.Hosting;

internal static class RepairServices
{
    /// <summary>Time limit for connecting to a diverged server, and for each query.</summary>
    static readonly TimeSpan DivergenceTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The subdirectory of the state directory that contains recorded branches.</summary>
    public const string BranchesDirectory = "branches";

    public static void Add(IServiceCollection services)
    {
        AddChecks(services);
        services.AddSingleton<KeptSessions>();
        services.AddSingleton<SessionKeeper>();
        services.AddLoop<SessionKeeper>((keeper, stop) => keeper.RunAsync(stop));
        services.AddSingleton<HoldAudit>();
        services.AddLoop<HoldAudit>((audit, stop) => audit.RunAsync(stop));
        services.AddSingleton(provider => new RepairNotifier(
            provider.GetRequiredService<SnapshotFeed>(),
            key => FindIncident(provider.GetRequiredService<SqliteJournal>(), key),
            repairEvent => Send(provider, repairEvent),
            provider.GetRequiredService<TimeProvider>()
        ));
        services.AddSingleton<ApprovedPlans>();
        services.AddSingleton<RepairCoordinator>();
        services.AddSingleton<RepairLog>();
        services.AddSingleton<RepairContextReader>();
        services.AddSingleton(provider =>
            CreateDeliveryCheck(provider.GetRequiredService<DeliveryHistory>(), provider.GetRequiredService<Outbox>())
        );
        services.AddSingleton<EffectExecutor>();
        services.AddSingleton<Func<PlanActions>>(provider =>
            () => ActivatorUtilities.CreateInstance<PlanActions>(provider)
        );
        services.AddTransient<PlanWorker>();
        services.AddSingleton<Func<RepairWorker>>(provider =>
            () => ActivatorUtilities.CreateInstance<RepairWorker>(provider)
        );
        services.AddSingleton<RepairWorkers>();
        services.AddSingleton<ClusterStatusReader>();
        services.AddSingleton<RepairControls>();
        services.AddSingleton<RepairReadinessMonitor>();
        services.AddSingleton(provider => new DivergenceReader(
            provider.GetRequiredService<TimeProvider>(),
            DivergenceTimeout
        )
        {
            FindRecording = provider.GetService<SplitStore>() is { } store ? store.Find : null,
            Reserved = provider.GetRequiredService<ReservedSessions>(),
        });
        services.AddSingleton<DivergenceHistory>();
        services.AddSingleton<DivergenceMonitor>();
    }

    /// <summary>
    /// Creates the services behind <see cref="RepairReadinessCheck"/>, for use without a running service.
    /// </summary>
    public static ServiceProvider CreateForChecks(WatchOptions options, CommandUser? user, TimeProvider time)
    {
        var services = new ServiceCollection();
        services.AddLogging();
        services.AddSingleton(time);
        services.AddSingleton<WatchedClusters>(() => options.Clusters);
        services.AddSingleton<FindSavingPolicy>(name =>
            options.Splits.PolicyOf(options.Clusters.FirstOrDefault(one => one.Name == name))
        );
        if (user is not null)
            services.AddSingleton(user);
        AddChecks(services);
        AddFences(services, options);
        var provider = services.BuildServiceProvider();
        provider.GetRequiredService<RepairPolicy>().IsDisabled = options.IsRepairOff;
        return provider;
    }

    static void AddChecks(IServiceCollection services)
    {
        services.AddSingleton(new RepairTimeouts());
        services.AddSingleton<ServerLookup>();
        services.AddSingleton<IServerLookup>(provider => new SiteServerLookup(
            provider.GetRequiredService<ServerLookup>()
        ));
        services.AddSingleton<RepairPolicy>();
        services.AddSingleton<RepairTools>();
        services.AddSingleton<AvailableActionsProvider>();
        services.AddSingleton<ReservedSessions>();
        services.AddSingleton<SqlFence>();
        services.AddSingleton<PgpoolRouter>();
        services.AddSingleton<PodRouter>();
        services.AddSingleton<RepairReadinessCheck>();
    }

    /// <summary>An Event on a pod does not count, because it alerts no person.</summary>
    static DeliveryCheck CreateDeliveryCheck(DeliveryHistory history, Outbox outbox) =>
        (incident, since) =>
            history(incident, limit: 100)
                .Where(one => one.IsDelivered is true && one.CreatedAt >= since)
                .Select(one => one.Receiver)
                .Concat(outbox.FindInformed(incident, since))
                .Any(receiver => receiver is not PodEventOptions.ReceiverName);

    static Incident? FindIncident(SqliteJournal journal, string key)
    {
        try
        {
            return journal.Incident(key);
        }
        catch (JournalException)
        {
            return null;
        }
    }

    /// <summary>Sends the notification from memory if the journal cannot be written.</summary>
    static void Send(IServiceProvider provider, IncidentEvent repairEvent)
    {
        try
        {
            provider.GetRequiredService<SqliteJournal>().Append(repairEvent);
        }
        catch (JournalException)
        {
            provider.GetRequiredService<Outbox>().DeliverUnjournaled([repairEvent]);
        }
    }

    /// <summary>
    /// Registers the branch recorder, the fences and the ways to rejoin. Plans prefer them in this order: block writes
    /// first, and use what the operator has configured before what was discovered.
    /// </summary>
    public static void AddFences(IServiceCollection services, WatchOptions options)
    {
        var branches = Path.Combine(Path.GetFullPath(options.StateDirectory), BranchesDirectory);
        services.AddSingleton<IBranchRecorder>(provider => new BranchRecorder(
            provider.GetRequiredService<ServerLookup>().FindConnection,
            branches,
            provider.GetRequiredService<TimeProvider>(),
            provider.GetRequiredService<ILogger<BranchRecorder>>()
        )
        {
            Takeovers = provider.GetService<PlanTakeovers>(),
        });
        services.AddSingleton<SequenceMover>();
        services.AddSingleton<IFence>(provider => provider.GetRequiredService<SqlFence>());
        services.AddSingleton<IFence, CommandFence>();
        services.AddSingleton<IFence, PodFence>();
        services.AddSingleton<IRejoiner, CommandRejoiner>();
        services.AddSingleton<IRejoiner, PodRejoiner>();
        services.AddSingleton<IRejoiner, PatroniRejoiner>();
    }
}
