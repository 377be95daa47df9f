using Primacy.CatchUp;
using Primacy.Configuration;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Losses.Copies;
using Primacy.Losses.Downloads;
using Primacy.Losses.Exporting;
using Primacy.Losses.Fetching;
using Primacy.Losses.Recording;
using Primacy.Monitoring;
using Primacy.Recovery;
using Primacy.Repair;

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
            return new SplitStore(state, options.Splits, provider.GetRequiredService<TimeProvider>())
            {
                FindLosses = () => losses.All.Select(one => one.Loss).OfType<Loss>(),
            };
        });
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<CopyCatalog>(provider, AllSites(provider)));
        services.AddSingleton<FindSavingPolicy>(provider =>
        {
            var lookup = provider.GetRequiredService<IServerLookup>();
            return cluster => options.Splits.PolicyOf(lookup.FindCluster(cluster));
        });
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<ServerExports>(provider, state));
        services.AddSingleton<UnreplicatedWalTracker>();
        services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<EndedRecordings>(provider, AllSites(provider))
        );
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<SavedData>(provider, state));
        services.AddSingleton(new DecisionStore(state));
        services.AddSingleton(CreateRecorder);
        services.AddSingleton(provider =>
        {
            var policy = provider.GetRequiredService<RepairPolicy>();
            return ActivatorUtilities.CreateInstance<WalRetainer>(provider, () => policy.IsLeader);
        });
        services.AddSingleton<FindEarlierWal>(provider =>
            (manifest, directory) => new MemberWal(manifest, directory, provider.GetRequiredService<IServerLookup>())
        );
        services.AddSingleton<LossEvidenceReader>();
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<WalFetcher>(provider, AllSites(provider)));
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<LossWorker>(provider, AllSites(provider)));
        services.AddLoop<LossWorker>((worker, stop) => worker.RunAsync(stop));
        services.AddSingleton<ArchiveWatch>();
        services.AddSingleton<CatchUpService>();
        services.AddSingleton<CatchUpListenerState>();
        services.AddSingleton<CatchUpListener>();
        services.AddLoop<CatchUpListener>((listener, stop) => listener.RunAsync(stop));
    }

    /// <summary>A primary may lack the commits of another site.</summary>
    static SnapshotFeed AllSites(IServiceProvider provider) => provider.GetRequiredService<SnapshotFeed>().AcrossSites;

    static SplitRecorder CreateRecorder(IServiceProvider provider)
    {
        var policy = provider.GetRequiredService<RepairPolicy>();
        var notifier = provider.GetRequiredService<RepairNotifier>();
        return ActivatorUtilities.CreateInstance<SplitRecorder>(
            provider,
            AllSites(provider),
            () => policy.IsLeader,
            (Incident incident, RepairProgress progress) => notifier.Notify(incident.Cluster, incident.Key, progress)
        );
    }
}
