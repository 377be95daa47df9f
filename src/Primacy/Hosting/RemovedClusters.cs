using Primacy.Incidents;
using Primacy.Storage;

namespace Primacy.Hosting;

/// <summary>Resolves the incidents of clusters that were removed, also while Primacy was not running.</summary>
internal sealed partial class RemovedClusters(
    SqliteJournal journal,
    DiscoveryService discovery,
    TimeProvider time,
    ILogger<RemovedClusters> logger
)
{
    /// <summary>Must not run at the same time as the start of a watcher.</summary>
    public void ResolveIncidents(IEnumerable<string> monitored)
    {
        try
        {
            foreach (
                var cluster in journal
                    .ClustersWithOpenIncidents()
                    .Except(monitored)
                    .Where(name => !discovery.MayHave(name))
            )
                Resolve(cluster);
        }
        catch (Exception fault)
        {
            // No defect of the journal may stop the watchers. They report its state, and the next call tries again.
            logger.LogIfDefect("Resolving the incidents of removed clusters", fault);
        }
    }

    void Resolve(string cluster)
    {
        var (state, now) = (journal.Load(cluster), time.GetUtcNow());
        journal.Append(cluster, state.LastKnown, [], [.. state.Incidents.Select(one => RemovedCluster.End(one, now))]);
        LogResolved(cluster);
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: its alerts are resolved, because it is no longer monitored"
    )]
    partial void LogResolved(string cluster);
}
