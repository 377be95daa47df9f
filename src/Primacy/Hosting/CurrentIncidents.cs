using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Timelines;

namespace Primacy.Hosting;

/// <summary>The incidents of the journal, and the open ones that it could not store, as on a full disk.</summary>
internal sealed class CurrentIncidents(SqliteJournal journal, SnapshotFeed feed)
{
    /// <summary>The number of stored incidents that can be paged through while the journal lacks others.</summary>
    const int MergedMax = 10_000;

    /// <inheritdoc cref="Web.Api.IncidentHistory"/>
    public IReadOnlyList<Incident> List(IncidentFilter filter, int limit, string? after)
    {
        if (filter.State is IncidentState.Resolved || FindUnwritten(filter.Cluster) is not [_, ..] unwritten)
            return journal.Incidents(filter, limit, after);
        var all = unwritten
            .Concat(journal.Incidents(filter, MergedMax))
            .DistinctBy(one => one.Key)
            .Where(one =>
                filter.State switch
                {
                    IncidentState.Pending => one.Phase is IncidentPhase.Pending,
                    IncidentState.Firing => one.Phase is IncidentPhase.Firing,
                    _ => true,
                }
            )
            .OrderByDescending(one => one.Since)
            .ThenBy(one => one.Key, StringComparer.Ordinal);
        return [.. (after is null ? all : all.SkipWhile(one => one.Key != after).Skip(1)).Take(limit)];
    }

    public Incident? Find(string key) => journal.Incident(key) ?? FindUnwritten(null).Find(one => one.Key == key);

    /// <summary>
    /// A journal that works is ahead of the snapshots. Losses are written apart from the state of their cluster, so
    /// they can be missing without its error.
    /// </summary>
    List<Incident> FindUnwritten(string? cluster) =>
        [
            .. from snapshot in feed.Newest.Values
            where cluster is null || snapshot.Cluster == cluster
            from open in snapshot.Incidents.Concat(snapshot.Losses)
            where snapshot.JournalError is not null || IsAheadOfJournal(open)
            select open,
        ];

    bool IsAheadOfJournal(Incident open) =>
        journal.Incident(open.Key) is not { } stored
        || stored.Key != open.Key
        || (stored.Phase, open.Phase) is (IncidentPhase.Pending, IncidentPhase.Firing);
}
