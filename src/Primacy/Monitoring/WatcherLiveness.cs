using System.Collections.Concurrent;
using Primacy.Analysis;

namespace Primacy.Monitoring;

/// <summary>
/// Detects clusters that are no longer checked. The process may run while a monitoring loop hangs; the data it serves
/// is then worthless, and its supervisor should restart it.
/// </summary>
internal sealed class WatcherLiveness(SnapshotFeed feed, WatchedClusters watched, TimeProvider time)
{
    const int IntervalsMax = 10;
    static readonly TimeSpan Least = TimeSpan.FromSeconds(30);

    /// <summary>The longest interval at which unchanged observations are stored, with some margin.</summary>
    public static readonly TimeSpan JournalInterval = TimeSpan.FromSeconds(45);

    readonly ConcurrentDictionary<string, DateTimeOffset> _awaitedSince = new();

    /// <summary>Returns the age from which an observation no longer describes the current state.</summary>
    public static TimeSpan StaleAfter(ClusterOptions? cluster) =>
        cluster is not null && cluster.Interval * IntervalsMax > Least ? cluster.Interval * IntervalsMax : Least;

    /// <summary>Checks whether a snapshot no longer describes the current state.</summary>
    public bool IsStale(ClusterSnapshot snapshot)
    {
        var age = time.GetUtcNow() - snapshot.At;
        return age > Least && !watched().Any(cluster => cluster.Name == snapshot.Cluster && age <= StaleAfter(cluster));
    }

    /// <summary>Returns a sentence for each cluster that is no longer checked; empty if all are.</summary>
    public IReadOnlyList<string> StalledClusters()
    {
        var now = time.GetUtcNow();
        var newest = feed.Newest;
        return
        [
            .. from cluster in watched()
            let age = now - Since(cluster.Name)
            where age > StaleAfter(cluster)
            select $"{cluster.Name} has not been checked for {HumanReadable.Elapsed(age)}",
        ];

        DateTimeOffset Since(string cluster) =>
            newest.TryGetValue(cluster, out var snapshot) ? snapshot.At : _awaitedSince.GetOrAdd(cluster, now);
    }

    /// <summary>Returns the reason why the service is not really watching; null if it is.</summary>
    public string? FindLapse()
    {
        if (StalledClusters() is [var stalled, ..])
            return stalled;
        // One cluster out of reach has an alert of its own. If all are, that alert may not get out either.
        return feed.Newest.Values.Any(one => one.View.Unreachable.Count < one.View.Members.Count)
            ? null
            : "no member of any cluster can be reached";
    }

    /// <summary>Returns a sentence for each cluster with members whose first probe has not finished.</summary>
    public IReadOnlyList<string> PendingClusters()
    {
        var newest = feed.Newest;
        return
        [
            .. watched()
                .Where(cluster => newest.GetValueOrDefault(cluster.Name) is not { IsComplete: true })
                .Select(cluster => $"{cluster.Name} has members that have not been probed yet"),
        ];
    }
}
