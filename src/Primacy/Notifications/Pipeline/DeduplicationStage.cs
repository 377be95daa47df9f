using Primacy.Incidents;
using Primacy.Muting;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Prevents duplicates where several replicas monitor the same clusters: drops what another replica has sent, and
/// claims a notification before it is sent. Passes everything on if there is only one replica.
/// </summary>
internal sealed class DeduplicationStage(PipelineContext context)
{
    /// <summary>Returns true if another replica has sent the notification, and records that.</summary>
    public bool IsSentElsewhere(QueuedDelivery queued, DateTimeOffset now)
    {
        var (store, delivery, _) = queued;
        if (delivery.IsRepeat || context.Replicas?.FindNotifier(context.Receiver, delivery.Event) is not { } replica)
            return false;
        context.Status.MarkDeliveredBy(queued, replica);
        context.Repeats.Schedule(store, delivery, now);
        return true;
    }

    /// <summary>Claims deliveries for this replica. Returns those that no other replica claimed first.</summary>
    public async Task<IReadOnlyList<ClaimedDelivery>> ClaimAsync(IReadOnlyList<QueuedDelivery> deliveries)
    {
        if (context.Replicas is not { } replicas)
            return [.. deliveries.Select(queued => new ClaimedDelivery(queued, queued.Delivery))];
        var claims = await Task.WhenAll(deliveries.Select(queued => ClaimAsync(queued, replicas)));
        return [.. claims.OfType<ClaimedDelivery>()];
    }

    /// <summary>Announces to the other replicas that a notification was sent.</summary>
    public void MarkSent(Delivery delivery) =>
        context.Replicas?.MarkDelivered(context.Receiver, delivery.Event.Incident);

    async Task<ClaimedDelivery?> ClaimAsync(QueuedDelivery queued, IReplicaCoordinator coordinator)
    {
        var delivery = queued.Delivery;
        if (!delivery.IsRepeat && !await coordinator.ClaimAsync(context.Receiver, delivery.Event))
            return null;
        var incident = delivery.Event.Incident;
        var shared = incident with { Key = coordinator.KeyOf(context.Receiver, incident) };
        return new ClaimedDelivery(queued, delivery with { Event = delivery.Event with { Incident = shared } });
    }
}

/// <summary>A delivery that this replica sends.</summary>
/// <param name="Message">The delivery to send, with the incident key that the receiver knows.</param>
internal sealed record ClaimedDelivery(QueuedDelivery Queued, Delivery Message);

/// <summary>
/// Coordinates notifications between replicas that monitor the same clusters. In doubt several of them may notify: a
/// duplicate is better than a missing alert.
/// </summary>
internal interface IReplicaCoordinator
{
    /// <summary>Raised when another replica may be responsible or has sent a notification.</summary>
    event Action? Changed;

    /// <summary>Returns true if this replica repeats notifications of a firing incident.</summary>
    bool MayRepeat(string receiver, Incident incident);

    /// <summary>Returns a mute while another replica is responsible for an incident; null if this one is.</summary>
    Mute? FindDeferral(string receiver, Incident incident, DateTimeOffset now);

    /// <summary>Returns the replica that has sent this event to the receiver; null if none is known.</summary>
    string? FindNotifier(string receiver, IncidentEvent incidentEvent);

    /// <summary>
    /// Returns true if any replica has notified the receiver of this incident, or may have: it announced the
    /// notification and has not recorded the result.
    /// </summary>
    bool WasNotified(string receiver, Incident incident);

    /// <summary>
    /// Announces that this replica is about to send an event; returns false if another one was first.
    /// </summary>
    Task<bool> ClaimAsync(string receiver, IncidentEvent incidentEvent);

    /// <summary>Records that this replica has notified the receiver.</summary>
    void MarkDelivered(string receiver, Incident incident);

    /// <summary>Records that a user's mute holds the notification back at this replica.</summary>
    void MarkMuted(string receiver, Incident incident, DateTimeOffset until);

    /// <summary>
    /// Returns the key under which the receiver knows the incident: that of the replica that sent it first.
    /// </summary>
    string KeyOf(string receiver, Incident incident);
}
