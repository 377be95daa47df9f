using System.Collections.Concurrent;
using Primacy.Incidents;
using Primacy.Monitoring;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Schedules repeated notifications for one receiver, one per incident. The schedule is kept in memory and restored
/// from the journal after a restart, so that it does not depend on a writable disk.
/// </summary>
/// <param name="intervalOf">Returns the repeat interval of an incident; null for never.</param>
/// <param name="needsResend">True if the receiver would end an alert that is not repeated.</param>
internal sealed class RepeatScheduler(Func<Incident, TimeSpan?> intervalOf, bool needsResend)
{
    /// <summary>
    /// Period in which the end of an incident is sent again to receivers that need resends. Alertmanager asks its
    /// clients for 5 minutes at least, and Prometheus takes 15. See
    /// https://prometheus.io/docs/alerting/latest/alerts_api/.
    /// </summary>
    public static readonly TimeSpan ResolvedFor = TimeSpan.FromMinutes(15);

    readonly ConcurrentDictionary<string, QueuedDelivery> _repeats = new();

    public IEnumerable<QueuedDelivery> All => _repeats.Values;

    /// <summary>Restores the schedule after a restart or a reload of the configuration.</summary>
    public void Load(string receiver, IReadOnlyList<IDeliveryStore> stores)
    {
        foreach (var store in stores)
        {
            foreach (var (delivery, deliveredAt) in store.LastDelivered(receiver))
                Schedule(store, delivery, deliveredAt);
        }
    }

    /// <summary>Schedules the next repeat after a delivery, or none if the receiver needs no more.</summary>
    /// <param name="isIncomplete">True if a part of the receiver was not reached and is tried again soon.</param>
    public void Schedule(IDeliveryStore store, Delivery delivery, DateTimeOffset deliveredAt, bool isIncomplete = false)
    {
        var incident = delivery.Event.Incident;
        DateTimeOffset? until =
            incident.Phase is IncidentPhase.Resolved ? delivery.RepeatUntil ?? deliveredAt + ResolvedFor : null;
        if (intervalOf(incident) is not { } interval || deliveredAt + interval > until || IsFollowed(incident))
        {
            _repeats.TryRemove(incident.Key, out _);
            return;
        }
        var attempts = isIncomplete ? delivery.Attempts + 1 : 0;
        var retry = RetryPolicy.DelayAfter(new DeliveryOutcome.Failed(""), attempts, 1);
        var repeat = delivery with { IsRepeat = true, Attempts = attempts, RepeatUntil = until };
        var delay = isIncomplete && retry < interval ? retry : interval;
        _repeats[incident.Key] = new QueuedDelivery(store, repeat, deliveredAt + delay);
        // Receivers that need resends identify an incident by cluster and verdict: the end of an earlier one would
        // resolve this one.
        foreach (var (key, other) in _repeats)
            if (IsEarlierEnd(other.Delivery.Event.Incident, incident))
                _repeats.TryRemove(key, out _);
    }

    /// <summary>Returns a repeat with the current state of its incident; removes it if that no longer fires.</summary>
    public QueuedDelivery? Refresh(QueuedDelivery repeat)
    {
        if (repeat.Delivery.Event.Incident.Phase is IncidentPhase.Resolved)
            return repeat;
        var current = repeat.Refresh();
        if (current is null)
            _repeats.TryRemove(repeat.Incident, out _);
        if (needsResend || current?.Delivery.Event.Incident is not { Loss: { } loss } incident)
            return current;
        if (!loss.AwaitsDecisions() || intervalOf(incident) is not { } interval)
            return current;
        // A merge has reported these transactions. Reminders resume if it is undone.
        _repeats[repeat.Incident] = repeat with
        {
            DueAt = repeat.DueAt + interval,
        };
        return null;
    }

    public void ScheduleRetry(QueuedDelivery repeat, DateTimeOffset at) =>
        _repeats[repeat.Incident] = repeat with
        {
            Delivery = repeat.Delivery with { Attempts = repeat.Delivery.Attempts + 1 },
            DueAt = at,
        };

    /// <summary>
    /// Returns true if the incident is over and a newer one of the same cluster and verdict is repeated.
    /// </summary>
    bool IsFollowed(Incident incident) =>
        _repeats.Values.Any(one => IsEarlierEnd(incident, one.Delivery.Event.Incident));

    static bool IsEarlierEnd(Incident ended, Incident newer) =>
        ended.Phase is IncidentPhase.Resolved
        && ended.Cluster == newer.Cluster
        && ended.Topic == newer.Topic
        && ended.Since < newer.Since;
}
