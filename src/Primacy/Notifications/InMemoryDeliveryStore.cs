using Primacy.Incidents;

namespace Primacy.Notifications;

/// <summary>
/// Pending deliveries of events that could not be journaled: a full disk must not suppress the alert of a split brain.
/// Their number is limited, and they are lost when the process ends.
/// </summary>
internal sealed class InMemoryDeliveryStore(TimeProvider time) : IDeliveryStore
{
    const int CountMax = 1024;

    readonly Lock _gate = new();
    readonly List<Delivery> _waiting = [];
    readonly Queue<Delivery> _delivered = new();
    long _lastId;

    public event Action? Added;

    /// <summary>
    /// Adds deliveries of the events to their receivers. Returns the number of old ones dropped for them.
    /// </summary>
    public int Add(IReadOnlyList<IncidentEvent> events, Func<IncidentEvent, IReadOnlyList<string>> receivers)
    {
        int dropped;
        lock (_gate)
        {
            var now = time.GetUtcNow();
            foreach (var incidentEvent in events.Where(incidentEvent => incidentEvent.IsNotified))
            {
                Release(one => one.Event.Incident.Key == incidentEvent.Incident.Key, now);
                foreach (var receiver in receivers(incidentEvent))
                    _waiting.Add(Delivery.Of(++_lastId, receiver, incidentEvent, now));
            }
            dropped = Math.Max(0, _waiting.Count - CountMax);
            _waiting.RemoveRange(0, dropped);
        }
        Added?.Invoke();
        return dropped;
    }

    public IReadOnlyList<Delivery> NextPerIncident(string receiver, int limit)
    {
        lock (_gate)
        {
            return
            [
                .. _waiting
                    .Where(delivery => delivery.Receiver == receiver)
                    .DistinctBy(delivery => delivery.Event.Incident.Key)
                    .OrderBy(delivery => delivery.NextAttempt)
                    .Take(limit),
            ];
        }
    }

    public DeliveryBacklog Pending(string receiver)
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            var pending = _waiting
                .Where(one => one.Receiver == receiver && (one.HeldBy is null || one.NextAttempt <= now))
                .ToArray();
            return new DeliveryBacklog(pending.Length, pending.Min(one => (DateTimeOffset?)one.CreatedAt));
        }
    }

    /// <summary>Returns nothing: only the journal restores the schedule of repeats.</summary>
    public IReadOnlyList<(Delivery, DateTimeOffset)> LastDelivered(string receiver) => [];

    public IReadOnlyList<Incident> Delivered(string receiver, string incident)
    {
        lock (_gate)
        {
            return
            [
                .. from one in _delivered
                where one.Receiver == receiver && one.Event.Incident.Key == incident
                where one.Event.Kind is not IncidentEventKind.Resolved
                select one.Event.Incident,
            ];
        }
    }

    public Delivery? Refresh(Delivery delivery) => delivery;

    public IReadOnlyList<Delivery> Pending(string receiver, string incident)
    {
        lock (_gate)
            return [.. _waiting.Where(one => one.Receiver == receiver && one.Event.Incident.Key == incident)];
    }

    public bool WasNotified(string receiver, string incident) => Delivered(receiver, incident).Count > 0;

    public void MarkDelivered(long id)
    {
        lock (_gate)
        {
            if (_delivered.Count >= CountMax)
                _delivered.Dequeue();
            if (_waiting.Find(one => one.Id == id) is { } delivered)
                _delivered.Enqueue(delivered);
            Remove(id);
        }
    }

    public void MarkDeliveredBy(long id, string by) => MarkDelivered(id);

    public void Hold(long id, DateTimeOffset until, string why) =>
        Change(id, one => IsNewest(one) ? one with { NextAttempt = until, HeldBy = why } : one);

    public void Release()
    {
        lock (_gate)
            Release(_ => true, time.GetUtcNow());
    }

    public void Mute(long id, string why) => Remove(id);

    public void Abandon(long id, string why) => Remove(id);

    public void ScheduleRetry(long id, DateTimeOffset until, string why) =>
        Change(id, one => one with { Attempts = one.Attempts + 1, NextAttempt = until });

    void Release(Predicate<Delivery> isReleased, DateTimeOffset now)
    {
        for (var i = 0; i < _waiting.Count; i++)
        {
            if (_waiting[i].HeldBy is not null && isReleased(_waiting[i]))
                _waiting[i] = _waiting[i] with { NextAttempt = now };
        }
    }

    bool IsNewest(Delivery delivery) =>
        !_waiting.Exists(one =>
            one.Id > delivery.Id
            && one.Receiver == delivery.Receiver
            && one.Event.Incident.Key == delivery.Event.Incident.Key
        );

    void Change(long id, Func<Delivery, Delivery> change)
    {
        lock (_gate)
        {
            var at = _waiting.FindIndex(delivery => delivery.Id == id);
            if (at >= 0)
                _waiting[at] = change(_waiting[at]);
        }
    }

    void Remove(long id)
    {
        lock (_gate)
            _waiting.RemoveAll(delivery => delivery.Id == id);
    }
}
