using System.Globalization;
using Primacy.Monitoring;

namespace Primacy.Tests.Web;

/// <summary>Creates large numbers of clusters.</summary>
static class ManyClusters
{
    /// <summary>Returns options of clusters, half of them labelled env=prod.</summary>
    public static IEnumerable<ClusterOptions> Clusters(int count, string name = "cluster") =>
        Enumerable
            .Range(0, count)
            .Select(i => new ClusterOptions
            {
                Name = string.Create(CultureInfo.InvariantCulture, $"{name}-{i:0000}"),
                Instances = [],
                Labels = [new ClusterLabel("env", i % 2 == 0 ? "prod" : "test")],
            });

    /// <summary>Adds healthy clusters to a server.</summary>
    public static void Fill(WebServer server, int count, string name = "cluster")
    {
        var healthy = Snapshots.Healthy(at: server.Now);
        foreach (var cluster in Clusters(count, name))
        {
            server.Watched.Add(cluster);
            server.Feed.Publish(healthy with { Cluster = cluster.Name });
        }
    }
}
