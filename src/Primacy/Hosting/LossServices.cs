using Primacy.Configuration;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Merge.Decisions;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Saving;
using Primacy.Saving.CatchUp;
using Primacy.Saving.Copies;
using Primacy.Saving.Downloads;
using Primacy.Saving.Exporting;
using Primacy.Saving.Fetching;
using Primacy.Saving.Recording;

namespace Primacy.Hosting;

/// <summary>Registers what saves WAL and rows, and collects the evidence about losses.</summary>
internal static class LossServices
{
    public static void Add(IServiceCollection services, WatchOptions options)
    {
        var state = Path.GetFullPath(options.StateDirectory);
        services.AddSingleton(provider =>
        {
            var losses = provider.GetRequiredService<LossRegistry>();
            var (lookup, feed) = (provider.GetRequiredService<ServerLookup>(), AllSites(provider));
            return new SplitStore(state, options.Splits, provider.GetRequiredService<TimeProvider>())
            {
                FindLosses = () => losses.All.Select(one => one.Loss).OfType<Loss>(),
                FindSharers = () =>
                    from cluster in lookup.Clusters
                    where cluster.Instances.Count > 1 && options.Splits.PolicyOf(cluster).RecordsUnreplicatedWal
                    select cluster.Name,
                FindView = cluster => feed.Newest.GetValueOrDefault(cluster)?.View,
            };
        });
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<CopyCatalog>(provider, AllSites(provider)));
        services.AddSingleton<FindSavingPolicy>(provider =>
        {
            var lookup = provider.GetRequiredService<IServerLookup>();
            return cluster => options.Splits.PolicyOf(lookup.FindCluster(cluster));
        });
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<ServerExports>(provider, state));

        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<SavedData>(provider, state));
        services.AddSingleton(new DecisionStore(state));
        services.AddSingleton(CreateRecorder);
        services.AddSingleton(provider =>
        {
            var policy = provider.GetRequiredService<RepairPolicy>();
            return ActivatorUtilities.CreateInstance<SavingFactsReader>(provider, () => policy.IsLeader);
        });
        services.AddSingleton<FindEarlierWal>(provider =>
            (manifest, directory) => new MemberWal(manifest, directory, provider.GetRequiredService<IServerLookup>())
        );
        services.AddSingleton<MergeReader>();
        services.AddSingleton<LossEvidenceReader>();
        services.AddSingleton<WalRetainer>();
        services.AddSingleton<SegmentKeeper>();
        services.AddSingleton<RevertVerifier>();
        services.AddSingleton<RestartInspector>();
        services.AddSingleton<EarlierCopySearch>();
        services.AddSingleton(CreateFetchAudit);
        services.AddSingleton<WalFetcher>();
        services.AddSingleton<StandbyCopier>();
        services.AddSingleton<RecordingSteps>();
        services.AddSingleton<PlanTakeovers>();
        services.AddSingleton<StoreUpkeep>();
        services.AddSingleton<SavingRequests>();
        services.AddSingleton<SavingExecutor>();
        services.AddSingleton<SavingWorker>();
        services.AddLoop<SavingWorker>((worker, stop) => worker.RunAsync(stop));
        services.AddSingleton<UndoLogExpiry>();
        services.AddLoop<UndoLogExpiry>((expiry, stop) => expiry.RunAsync(stop));
        services.EndWithHost<ServerExports>();
        services.EndWithHost<DivergenceMonitor>();
        services.EndWithHost<RepairCoordinator>();
        services.AddSingleton<ArchiveWatch>();
        services.AddSingleton<CatchUpService>();
        services.AddSingleton<CatchUpListenerState>();
        services.AddSingleton<CatchUpListener>();
        services.AddLoop<CatchUpListener>((listener, stop) => listener.RunAsync(stop));
    }

    static AuditFetch CreateFetchAudit(IServiceProvider provider)
    {
        var (store, time) = (provider.GetRequiredService<IRepairStore>(), provider.GetRequiredService<TimeProvider>());
        return (incident, text) =>
            store.Save(
                new AuditEntry(time.GetUtcNow(), RepairRun.Automation, AuditEntry.FetchAction, incident, text),
                null
            );
    }

    /// <summary>A primary may lack the commits of another site.</summary>
    static SnapshotFeed AllSites(IServiceProvider provider) => provider.GetRequiredService<SnapshotFeed>().AcrossSites;

    static WalRecorder CreateRecorder(IServiceProvider provider)
    {
        var notifier = provider.GetRequiredService<RepairNotifier>();
        return ActivatorUtilities.CreateInstance<WalRecorder>(
            provider,
            AllSites(provider),
            (Incident incident, RepairProgress progress) => notifier.Notify(incident.Cluster, incident.Key, progress)
        );
    }
}
