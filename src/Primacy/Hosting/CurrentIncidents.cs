using Primacy.Analysis;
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
        if (filter.State is IncidentState.Resolved)
            return journal.Incidents(filter, limit, after);
        ClusterSnapshot[] snapshots =
        [
            .. feed.Newest.Values.Where(one => filter.Cluster is null || one.Cluster == filter.Cluster),
        ];
        var failing = snapshots.Where(one => one.JournalError is not null).ToDictionary(one => one.Cluster);
        var unwritten = FindUnwritten(snapshots, null);
        if (unwritten is [] && failing.Count == 0)
            return journal.Incidents(filter, limit, after);
        var all = unwritten
            .Concat(
                journal
                    .Incidents(filter, MergedMax)
                    .Where(one => !HasEnded(one, failing.GetValueOrDefault(one.Cluster)))
            )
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

    public Incident? Find(string key) =>
        FindUnwritten(feed.Newest.Values, key).FirstOrDefault() ?? journal.Incident(key);

    /// <summary>Checks whether the journal lacks the end of an incident. Snapshots have only firing losses.</summary>
    static bool HasEnded(Incident stored, ClusterSnapshot? failing) =>
        failing is not null
        && stored.ResolvedAt is null
        && (stored.Code != VerdictCode.LostCommits || stored.Phase is IncidentPhase.Firing)
        && !failing.Incidents.Concat(failing.Losses).Any(one => one.Key == stored.Key);

    /// <summary>
    /// A journal that works is ahead of the snapshots. Losses are written apart from the state of their cluster, so
    /// they can be missing without its error.
    /// </summary>
    List<Incident> FindUnwritten(IEnumerable<ClusterSnapshot> snapshots, string? key) =>
        [
            .. from snapshot in snapshots
            from open in snapshot.Incidents.Concat(snapshot.Losses)
            where key is null || open.Key == key
            where open.Code != VerdictCode.LostCommits || open.FiredAt is not null
            where snapshot.JournalError is not null || IsAheadOfJournal(open)
            select open,
        ];

    bool IsAheadOfJournal(Incident open) =>
        journal.Incident(open.Key) is not { } stored
        || stored.Key != open.Key
        || (stored.Phase, open.Phase) is (IncidentPhase.Pending, IncidentPhase.Firing);
}
