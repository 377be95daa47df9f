using System.Collections.Concurrent;
using Primacy.Monitoring;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Writes the status of deliveries to their store. While the journal cannot be written the status is kept in memory, so
/// that a successful delivery is not repeated and a failed one still waits for its retry.
/// </summary>
internal sealed class DeliveryStatusWriter
{
    readonly ConcurrentDictionary<(IDeliveryStore Store, long Id), (DateTimeOffset DueAt, Action Write)> _pending =
        new();

    /// <summary>The last delivered report about a repair, by cluster.</summary>
    readonly ConcurrentDictionary<string, (string Incident, DateTimeOffset CreatedAt)> _lastReports = new();

    /// <summary>
    /// Returns the time of the next attempt; <see cref="DateTimeOffset.MaxValue"/> if there will be none. Times in
    /// memory need no check against a changed clock, and those of held deliveries may be far ahead.
    /// </summary>
    public DateTimeOffset DueAt(IDeliveryStore store, Delivery delivery, DateTimeOffset now) =>
        _pending.TryGetValue((store, delivery.Id), out var known) ? known.DueAt
        : delivery.HeldBy is null ? RetryPolicy.DueAt(delivery.NextAttempt, now)
        : delivery.NextAttempt;

    /// <summary>Checks whether a report about a repair that was created since a time has been delivered.</summary>
    public bool HasReported(string incident, DateTimeOffset since) =>
        _lastReports.Any(one => one.Value.Incident == incident && one.Value.CreatedAt >= since);

    public void MarkDelivered(QueuedDelivery queued)
    {
        if (queued.Delivery.Event.Incident is { Repair: not null } incident)
            _lastReports[incident.Cluster] = (incident.Key, queued.Delivery.CreatedAt);
        Write(queued, DateTimeOffset.MaxValue, (store, id) => store.MarkDelivered(id));
    }

    public void MarkDeliveredBy(QueuedDelivery queued, string replica) =>
        Write(queued, DateTimeOffset.MaxValue, (store, id) => store.MarkDeliveredBy(id, replica));

    public void ScheduleRetry(QueuedDelivery queued, DateTimeOffset at, string reason) =>
        Write(queued, at, (store, id) => store.ScheduleRetry(id, at, reason));

    public void Abandon(QueuedDelivery queued, string reason) =>
        Write(queued, DateTimeOffset.MaxValue, (store, id) => store.Abandon(id, reason));

    public void Hold(QueuedDelivery queued, DateTimeOffset until, string reason) =>
        Write(queued, until, (store, id) => store.Hold(id, until, reason));

    /// <summary>Drops a delivery that became obsolete while it was muted.</summary>
    public void Mute(QueuedDelivery queued, string reason) =>
        Write(queued, DateTimeOffset.MaxValue, (store, id) => store.Mute(id, reason));

    /// <summary>Writes what could not be written before; returns false if that still fails.</summary>
    public bool TryWritePending()
    {
        foreach (var (key, (_, write)) in _pending)
        {
            try
            {
                write();
                _pending.TryRemove(key, out _);
            }
            catch (JournalException)
            {
                return false;
            }
        }
        return true;
    }

    void Write(QueuedDelivery queued, DateTimeOffset dueAt, Action<IDeliveryStore, long> write)
    {
        var (store, delivery, _) = queued;
        try
        {
            write(store, delivery.Id);
            _pending.TryRemove((store, delivery.Id), out _);
        }
        catch (JournalException)
        {
            _pending[(store, delivery.Id)] = (dueAt, () => write(store, delivery.Id));
        }
    }
}
