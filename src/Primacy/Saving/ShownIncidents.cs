using System.Collections.Concurrent;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Saving.Copies;

namespace Primacy.Saving;

/// <summary>Updates open losses and splits for pages, so that they agree with <c>primacy status</c>.</summary>
internal sealed class ShownIncidents(
    SnapshotFeed feed,
    LossRegistry losses,
    TimeProvider time,
    CopyCatalog? catalog = null
)
{
    /// <summary>A live page is rendered several times a second, and a listing reads the disk.</summary>
    static readonly TimeSpan ListingAgeMax = TimeSpan.FromSeconds(1);

    readonly ConcurrentDictionary<string, (long At, List<SavedCopy> Copies)> _listings = new();

    public ShownLoss OfLoss(Incident incident) =>
        feed.Newest.GetValueOrDefault(incident.Cluster)?.AcrossSites() is { } snapshot
            ? ShownLoss.Of(
                incident,
                losses.LedgerOf(incident.Cluster),
                snapshot.FindSplit(),
                (snapshot.View, snapshot.Assessment.Headline, snapshot.Branches),
                () => ListCopies(incident.Cluster)
            )
            : new(incident);

    /// <summary>Returns a firing split with its newest count and its merges, and other incidents unchanged.</summary>
    public Incident OfSplit(Incident incident) =>
        incident.IsFiringSplit
        && feed.Newest.GetValueOrDefault(incident.Cluster)?.FindSplit() is { } newest
        && newest.Key == incident.Key
            ? losses.LedgerOf(incident.Cluster).WithMergesSoFar(newest)
            : incident;

    /// <summary>Returns why the stored incidents of a cluster may be outdated; null if they are current.</summary>
    public string? FindJournalFault(string cluster) => feed.Newest.GetValueOrDefault(cluster)?.JournalError;

    List<SavedCopy> ListCopies(string cluster)
    {
        if (_listings.TryGetValue(cluster, out var last) && time.GetElapsedTime(last.At) < ListingAgeMax)
            return last.Copies;
        try
        {
            return (_listings[cluster] = (time.GetTimestamp(), catalog?.List(cluster) ?? [])).Copies;
        }
        // The loop of saving reports that, and the count needs no copy.
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
