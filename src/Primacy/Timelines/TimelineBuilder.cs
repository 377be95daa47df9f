using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Muting;
using Primacy.Saving;
using Primacy.Topology;

namespace Primacy.Timelines;

/// <summary>
/// Builds the timeline of an incident's event from the journal: observations, state changes, actions of users and
/// notifications. Builds one at a time, because a long timeline takes a second of processor time.
/// </summary>
internal sealed class TimelineBuilder(
    IIncidentHistory history,
    ActiveMutes mutes,
    TimeProvider time,
    ShownIncidents? shown = null
) : IDisposable
{
    /// <summary>Period before the incident to include, for the events that led to it.</summary>
    static readonly TimeSpan Before = TimeSpan.FromSeconds(30);

    /// <summary>Period after the incident to include, in which a stopped primary often returns as a standby.</summary>
    static readonly TimeSpan After = TimeSpan.FromMinutes(2);

    /// <summary>Number of incidents whose observations are cached.</summary>
    const int ReadersMax = 16;

    /// <summary>Number of an event's incidents that get entries, which only a flapping cluster exceeds.</summary>
    const int IncidentsMax = 12;

    readonly SemaphoreSlim _lock = new(1);
    readonly List<ObservedEntries> _readers = [];

    /// <summary>Builds the timeline of an incident; returns null if the incident is not stored.</summary>
    /// <param name="policyOf">Returns the policy for analyzing a cluster's observations again.</param>
    /// <param name="cancellation">Cancels waiting for other timelines.</param>
    public async Task<IncidentTimeline?> BuildAsync(
        string incident,
        Func<string, AnalysisPolicy> policyOf,
        CancellationToken cancellation
    )
    {
        await _lock.WaitAsync(cancellation);
        try
        {
            return history.FindIncident(incident) is { } record
                ? Build(record, policyOf(record.Incident.Cluster))
                : null;
        }
        finally
        {
            _lock.Release();
        }
    }

    public void Dispose() => _lock.Dispose();

    IncidentTimeline Build(IncidentRecord requested, AnalysisPolicy policy)
    {
        var (incident, now) = (requested.Incident, time.GetUtcNow());
        var group = history.FindGroup(incident);
        var current = group.Members.Select(Show).ToList();
        var losses = group.Losses.Select(loss => current.First(one => one.Incident.Key == loss.Key)).ToList();
        group = group with { Members = current.ConvertAll(one => one.Incident) };
        incident = group.Members.First(one => one.Key == incident.Key);
        var others = group.Members.Where(one => one.Key != incident.Key && HasEntries(one)).ToList();
        var records = others
            .OrderBy(one => (one.Since - incident.Since).Duration())
            .Take(IncidentsMax - 1)
            .Select(one => history.FindIncident(one.Key))
            .OfType<IncidentRecord>()
            .Append(requested)
            .OrderBy(one => (one.Incident.Since, one.Incident.Code))
            .ToList();
        var lead = records.Find(one => one.Incident.Code is VerdictCode.MultiplePrimaries) ?? records[0];
        var readers = records
            .Where(one => one == lead || !group.IsReopened(one.Incident))
            .Select(one => Observe(one, group, policy, isLead: one == lead, now))
            .ToList();
        var actions = ListActions(records, group);
        TimelineEntry[] entries =
        [
            .. readers.SelectMany(one => one.All).Distinct(),
            .. group.Losses.SelectMany(one => ListRewind(one.Loss!, readers)),
            .. records.SelectMany(one => RecordedEntries.Of(one, namesAlert: records.Count > 1)),
            .. actions.Select(RecordedEntries.Of),
            .. records
                .SelectMany(one => ListMutes(one.Incident, now))
                .DistinctBy(one => one.Key)
                .Select(one => one.Entry),
        ];
        var range = new ObservationRange(readers.Min(one => one.Range.First), readers.Max(one => one.Range.Omitted));
        var events = records.SelectMany(one => one.Events).ToList();
        var observed = readers.Aggregate(EventObservations.None, (all, one) => all.With(one.Observations));
        return new IncidentTimeline
        {
            Incident = incident,
            Group = group,
            Losses = losses,
            Incidents = records.ConvertAll(one => one.Incident),
            Events = events,
            Summary = EventSummary.Of(group, losses, events, WithLateCommits(observed, group, now), now),
            Until = EndOf(incident, now),
            // The sort is stable: entries of the same time and kind keep their order.
            Entries = RepeatedEntries.Join([.. entries.OrderBy(one => one.At).ThenBy(one => one.Kind)]),
            Deliveries = [.. records.SelectMany(one => one.Deliveries).OrderBy(one => one.Id)],
            Actions = actions,
            Gaps = [.. Gaps(records, range, others.Count + 1 - records.Count, now)],
        };
    }

    ShownLoss Show(Incident incident) => shown?.OfLoss(shown.OfSplit(incident)) ?? new(incident);

    /// <summary>The reports of hooks name only their cluster, and a loss may stay open during later events.</summary>
    static List<AuditEntry> ListActions(List<IncidentRecord> records, IncidentGroup group) =>
        [
            .. records
                .SelectMany(record =>
                    record.AuditEntries.Where(entry =>
                        !entry.IsOfHook
                        || !group.Neighbours.Any(one => one.Since > record.Incident.Since && one.Since <= entry.At)
                    )
                )
                .Distinct()
                .OrderBy(one => one.Id),
        ];

    /// <summary>A server with lost commits can follow the new timeline only after a rewind or a new clone.</summary>
    static IEnumerable<TimelineEntry> ListRewind(Loss loss, List<ObservedEntries> readers) =>
        (
            from start in readers.SelectMany(one => one.StreamStarts)
            where (loss.IsCounted || loss.HasUncountedCommit) && loss.Outcome?.Kind is not LossEnding.Restored
            where start.Standby == loss.Instance && start.Timeline != loss.Timeline && start.At > loss.Branch.SeenAt
            orderby start.At
            select new TimelineEntry(
                start.At,
                TimelineEntryKind.Observation,
                TextSanitizer.ToSingleLine(
                    $"{loss.Instance} was rewound or cloned again, and follows the new primary.",
                    ObservedEntries.TextMax
                )
            )
        ).Take(1);

    /// <summary>The first commit on a new primary may come long after the timeline. Each later view has it.</summary>
    EventObservations WithLateCommits(EventObservations observed, IncidentGroup group, DateTimeOffset now)
    {
        foreach (var failover in group.Failovers.TakeLast(IncidentsMax))
        {
            if (observed.Find(failover) is not { FirstCommit: null })
                continue;
            var at = group
                .Neighbours.Concat(group.Members)
                .Where(one => one.Code is VerdictCode.Failover && one.Since > failover.LastSeen)
                .Select(one => one.Since)
                .Concat([now, failover.LastSeen + CommitPause.SearchTime])
                .Min();
            history.ReadObservations(failover.Cluster, at, at, view => observed = observed.With(view, previous: null));
        }
        return observed;
    }

    /// <summary>A loss may be merged behind a fence before its alert fires.</summary>
    static bool HasEntries(Incident incident) =>
        !IncidentGroup.IsWithdrawn(incident) || incident.Loss is { IsCounted: true };

    IEnumerable<((string, string) Key, TimelineEntry Entry)> ListMutes(Incident incident, DateTimeOffset now) =>
        from one in mutes.Between(incident, incident.Since, EndOf(incident, now))
        from entry in RecordedEntries.Of(one.From, one.Mute, EndOf(incident, now))
        select (($"{one.Mute.Id} {one.Mute.Until:O}", entry.Text), entry);

    /// <summary>Reads the observations around an incident, without those of the events before and after it.</summary>
    ObservedEntries Observe(
        IncidentRecord record,
        IncidentGroup group,
        AnalysisPolicy policy,
        bool isLead,
        DateTimeOffset now
    )
    {
        var incident = record.Incident;
        var from = incident.Since - Before;
        if (group.Neighbours.Any(one => one.Since < incident.Since && one.ResolvedAt > from))
            from = incident.Since;
        var until = group
            .Neighbours.Where(one => one.Since > incident.Since)
            .Select(one => one.Since.AddTicks(-1))
            .Append(incident.ResolvedAt is { } end ? EndOfPeriodAfter(record, end) : EndOf(incident, now))
            .Min();
        var reader =
            _readers.Find(one => one.CanContinue(incident, policy, isLead, until)) ?? new(incident, policy, isLead);
        reader.ReadNew(history, from, until);
        _readers.RemoveAll(one => one.Incident == incident.Key);
        _readers.Add(reader);
        if (_readers.Count > ReadersMax)
            _readers.RemoveAt(0);
        return reader;
    }

    static IEnumerable<string> Gaps(
        List<IncidentRecord> records,
        ObservationRange range,
        int omitted,
        DateTimeOffset now
    )
    {
        if (omitted > 0)
            yield return $"The timeline omits {HumanReadable.Count(omitted, "further incident")} of this event.";
        if (range.First is null)
            yield return "No observations of the cluster are stored for this period.";
        else if (range.First > records[0].Incident.Since + EventObservations.StoredEvery)
            yield return $"Observations before {HumanReadable.Utc(range.First.Value)} are not stored.";
        if (range.Omitted > 0)
            yield return $"{range.Omitted} observations in the middle are omitted; 'primacy explain CLUSTER --at 03:12:05' shows the one at that time.";
        if (records.Exists(one => one.Incident.FiredAt is { }) && records.TrueForAll(one => one.Deliveries is []))
            yield return "No notifications are stored: there was no receiver, or they have expired.";
        if (records.Exists(one => one.Events is [] && EndOf(one.Incident, now) > one.Incident.Since))
            yield return "The state changes of the incident are no longer stored.";
    }

    /// <summary>Returns the end of the period after the incident, which the next incident cuts short.</summary>
    static DateTimeOffset EndOfPeriodAfter(IncidentRecord record, DateTimeOffset end) =>
        record.NextIncidentSince is { } next && next < end + After ? Later(end, next.AddTicks(-1)) : end + After;

    static DateTimeOffset EndOf(Incident incident, DateTimeOffset now) =>
        incident.ResolvedAt ?? Later(incident.LastSeen, now);

    static DateTimeOffset Later(DateTimeOffset one, DateTimeOffset other) => one > other ? one : other;
}
