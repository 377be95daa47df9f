using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications.Muting;

namespace Primacy.Timelines;

/// <summary>
/// Builds the timeline of an incident from the journal: observations, state changes, actions of users and
/// notifications. Builds one at a time, because a long timeline takes a second of processor time.
/// </summary>
internal sealed class TimelineBuilder(IIncidentHistory history, ActiveMutes mutes, TimeProvider time) : IDisposable
{
    /// <summary>Period before the incident to include, for the events that led to it.</summary>
    static readonly TimeSpan Before = TimeSpan.FromSeconds(30);

    /// <summary>Period after the incident to include, in which a stopped primary often returns as a standby.</summary>
    static readonly TimeSpan After = TimeSpan.FromMinutes(2);

    /// <summary>The journal stores an observation at least this often.</summary>
    static readonly TimeSpan StoredEvery = TimeSpan.FromSeconds(45);

    /// <summary>Number of incidents whose observations are cached.</summary>
    const int ReadersMax = 4;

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

    IncidentTimeline Build(IncidentRecord record, AnalysisPolicy policy)
    {
        var incident = record.Incident;
        var until = incident.ResolvedAt ?? Later(incident.LastSeen, time.GetUtcNow());
        var reader = ReaderOf(incident, policy);
        reader.ReadNew(
            history,
            incident.Since - Before,
            incident.ResolvedAt is { } end ? EndOfPeriodAfter(record, end) : until
        );
        TimelineEntry[] entries =
        [
            .. reader.All,
            // The audit log has the steps of a repair in more detail.
            .. record.Events.Where(one => one.Incident.Repair is null).Select(RecordedEntries.Of),
            .. record.AuditEntries.Select(RecordedEntries.Of),
            .. mutes
                .Between(incident, incident.Since, until)
                .SelectMany(one => RecordedEntries.Of(one.From, one.Mute, until)),
            .. record.Deliveries.Select(RecordedEntries.Of),
        ];
        return new IncidentTimeline
        {
            Incident = incident,
            Until = until,
            // The sort is stable: entries of the same time and kind keep their order.
            Entries = [.. entries.OrderBy(one => one.At).ThenBy(one => one.Kind)],
            Deliveries = record.Deliveries,
            Actions = record.AuditEntries,
            Gaps = [.. Gaps(record, reader.Range, until)],
        };
    }

    ObservedEntries ReaderOf(Incident incident, AnalysisPolicy policy)
    {
        var reader = _readers.Find(one => one.CanContinue(incident, policy)) ?? new ObservedEntries(incident, policy);
        _readers.RemoveAll(one => one.Incident == incident.Key);
        _readers.Add(reader);
        if (_readers.Count > ReadersMax)
            _readers.RemoveAt(0);
        return reader;
    }

    static IEnumerable<string> Gaps(IncidentRecord record, ObservationRange range, DateTimeOffset until)
    {
        if (range.First is null)
            yield return "No observations of the cluster are stored for this period.";
        else if (range.First > record.Incident.Since + StoredEvery)
            yield return $"Observations before {HumanReadable.Utc(range.First.Value)} are not stored.";
        if (range.Omitted > 0)
            yield return $"{range.Omitted} observations in the middle are omitted; 'primacy explain CLUSTER --at 03:12:05' shows the one at that time.";
        if (record.Incident.FiredAt is { } && record.Deliveries.Count == 0)
            yield return "No notifications are stored: there was no receiver, or they have expired.";
        if (record.Events.Count == 0 && until > record.Incident.Since)
            yield return "The state changes of the incident are no longer stored.";
    }

    /// <summary>Returns the end of the period after the incident, which the next incident cuts short.</summary>
    static DateTimeOffset EndOfPeriodAfter(IncidentRecord record, DateTimeOffset end) =>
        record.NextIncidentSince is { } next && next < end + After ? Later(end, next.AddTicks(-1)) : end + After;

    static DateTimeOffset Later(DateTimeOffset one, DateTimeOffset other) => one > other ? one : other;
}
