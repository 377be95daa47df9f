using Primacy.Analysis;
using Primacy.Monitoring;

namespace Primacy.Web;

/// <summary>Finds the cluster that a request names.</summary>
internal sealed class ClusterLookup(SnapshotFeed feed, WatchedClusters watched)
{
    public IEnumerable<string> Names => watched().Select(cluster => cluster.Name);

    /// <summary>Returns the newest snapshot; null if there is none.</summary>
    public ClusterSnapshot? Find(string name) => feed.Newest.GetValueOrDefault(name);

    /// <summary>Returns the newest snapshot, or ends the request.</summary>
    public ClusterSnapshot Get(string name) => Find(name) ?? throw NotFound(name);

    /// <summary>Returns the settings; null if the cluster is not monitored.</summary>
    public ClusterOptions? OptionsOf(string name) => watched().FirstOrDefault(cluster => cluster.Name == name);

    /// <summary>Returns the current policy: a past observation is judged by today's settings.</summary>
    public AnalysisPolicy PolicyOf(string name) => (OptionsOf(name)?.Policy ?? ClusterPolicy.Default).Analysis;

    public RequestException NotFound(string name) =>
        new(
            404,
            Names.Contains(name)
                ? $"The first check of cluster '{name}' has not finished yet."
                : $"There is no cluster '{name}'.{Spelling.Suggest(name, Names)} 'primacy status' lists the clusters."
        );
}
