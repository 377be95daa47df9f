using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Holds back notifications that users have muted, or for which another replica is responsible. Mutes are applied when
/// a delivery is due. Held deliveries stay in the store, so that they neither delay others nor are lost in a restart.
/// </summary>
/// <param name="needsResend">
/// True if the receiver resolves incidents that are not sent again. Repeats are then sent despite mutes: they cause no
/// new notification there, while their absence would cause a false one.
/// </param>
internal sealed class MuteStage(PipelineContext context, bool needsResend)
{
    /// <summary>
    /// Returns null if a delivery may be sent now, otherwise the time until the next check. Zero means that its status
    /// has changed, so that the queue must be read again.
    /// </summary>
    public TimeSpan? Delay(QueuedDelivery queued, DateTimeOffset now)
    {
        var incident = queued.Delivery.Event.Incident;
        if (queued.Delivery.IsRepeat && !needsResend)
            return FindMute(incident, now)?.Until - now;
        if (queued.Delivery.IsRepeat)
            return context.Replicas?.MayRepeat(context.Receiver, incident) is false
                ? ReceiverWorker.IdleInterval
                : null;
        if (IsMuted(queued, now))
        {
            // Other replicas must not send what a user has muted here.
            if (context.Mutes?.FindMute(incident, now) is { } mute)
                context.Replicas?.MarkMuted(context.Receiver, incident, mute.Until);
            return TimeSpan.Zero;
        }
        return IsLeftToOtherReplica(queued, now) ? TimeSpan.Zero : null;
    }

    bool IsMuted(QueuedDelivery queued, DateTimeOffset now)
    {
        try
        {
            return ApplyDecision(queued, now);
        }
        catch (JournalException)
        {
            // Without the journal the mutes cannot be applied: a superfluous notification is better than a missing one.
            return false;
        }
    }

    /// <summary>
    /// Decides on the pending deliveries of an incident; returns true if the oldest is held or discarded.
    /// </summary>
    bool ApplyDecision(QueuedDelivery queued, DateTimeOffset now)
    {
        var (store, delivery, _) = queued;
        var pending = store.Pending(context.Receiver, queued.Incident);
        // The store has changed since the queue was read.
        if (pending.Count == 0 || pending[0].Id != delivery.Id)
            return false;
        var events = pending.Select(one => new UndeliveredEvent(one.Event, one.HeldBy is not null)).ToEquatableArray();
        var newest = pending[^1].Event.Incident;
        // A failed attempt may have arrived nevertheless, if only its response was lost.
        var wasNotified =
            pending.Any(one => one.Attempts > 0 && one.Event.Kind is not IncidentEventKind.Resolved)
            || context.Stores.Any(one => one.WasNotified(context.Receiver, queued.Incident))
            || context.Replicas?.WasNotified(context.Receiver, newest) is true;
        var mute = FindMute(newest, now);
        switch (DeliveryDecisions.Decide(events, wasNotified, mute))
        {
            case DeliveryDecision.Hold hold:
                Hold(queued, hold.At, hold.Reason, now, () => FindMute(newest, now) == mute);
                return true;
            case DeliveryDecision.Discard discard:
                foreach (var obsolete in pending.Take(discard.Count))
                    context.Status.Mute(queued with { Delivery = obsolete }, discard.Reason);
                context.Count("muted", discard.Count);
                return true;
            default:
                return false;
        }
    }

    /// <summary>
    /// Holds back a resolved event for which another replica is responsible. Users' mutes let the end of a notified
    /// incident pass, and so does the decision above.
    /// </summary>
    bool IsLeftToOtherReplica(QueuedDelivery queued, DateTimeOffset now)
    {
        var (kind, _, incident) = queued.Delivery.Event;
        if (kind is not IncidentEventKind.Resolved || FindDeferral(incident, now) is not { } deferral)
            return false;
        var reason = DeliveryDecisions.Describe(deferral);
        Hold(queued, deferral.Until, reason, now, () => FindDeferral(incident, now) == deferral);
        return true;
    }

    /// <summary>
    /// Holds a delivery back; only until now if its mute has changed in the meantime, because that change has released
    /// only what was held already.
    /// </summary>
    void Hold(QueuedDelivery queued, DateTimeOffset until, string reason, DateTimeOffset now, Func<bool> isCurrent)
    {
        context.Status.Hold(queued, until, reason);
        if (!isCurrent())
            context.Status.Hold(queued, now, reason);
    }

    Mute? FindMute(Incident incident, DateTimeOffset now) =>
        context.Mutes?.FindMute(incident, now)
        ?? context.Mutes?.FindEndingDelay(incident, now)
        ?? DeliveryDecisions.FindReminderDelay(incident, now)
        ?? FindDeferral(incident, now);

    Mute? FindDeferral(Incident incident, DateTimeOffset now) =>
        context.Replicas?.FindDeferral(context.Receiver, incident, now);
}
