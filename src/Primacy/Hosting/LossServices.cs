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
        services.AddSingleton<CopyCatalog>();
        services.AddSingleton<SplitRowExport>();
        services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<LoserRowExport>(provider, Path.Combine(state, "rows"))
        );
        services.AddSingleton<UnreplicatedWalTracker>();
        services.AddSingleton<EndedRecordings>();
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<SavedData>(provider, state));
        services.AddSingleton(new DecisionStore(state));
        services.AddSingleton(CreateRecorder);
        services.AddSingleton(provider =>
        {
            var policy = provider.GetRequiredService<RepairPolicy>();
            return ActivatorUtilities.CreateInstance<WalRetainer>(provider, () => policy.IsLeader);
        });
        services.AddSingleton<LossEvidenceReader>();
        services.AddSingleton<WalFetcher>();
        services.AddSingleton<LossWorker>();
        services.AddLoop<LossWorker>((worker, stop) => worker.RunAsync(stop));
        services.AddSingleton<ArchiveWatch>();
        services.AddSingleton<CatchUpService>();
        services.AddSingleton<CatchUpListener>();
        services.AddLoop<CatchUpListener>((listener, stop) => listener.RunAsync(stop));
    }

    static SplitRecorder CreateRecorder(IServiceProvider provider)
    {
        var policy = provider.GetRequiredService<RepairPolicy>();
        var notifier = provider.GetRequiredService<RepairNotifier>();
        return ActivatorUtilities.CreateInstance<SplitRecorder>(
            provider,
            () => policy.IsLeader,
            (Incident incident, RepairProgress progress) => notifier.Notify(incident.Cluster, incident.Key, progress)
        );
    }
}
