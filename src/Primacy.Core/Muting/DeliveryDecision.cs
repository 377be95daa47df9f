using Primacy.Incidents;

namespace Primacy.Muting;

/// <summary>The decision about the oldest undelivered event of an incident.</summary>
internal abstract record DeliveryDecision
{
    private protected DeliveryDecision() { }

    /// <summary>Send the event.</summary>
    public sealed record Send : DeliveryDecision;

    /// <summary>Hold the event and decide again at that time, or when the mutes change.</summary>
    public sealed record Hold(DateTimeOffset At, string Reason) : DeliveryDecision;

    /// <summary>Discard the oldest events.</summary>
    /// <param name="Count">Number of events to discard, oldest first.</param>
    /// <param name="Reason">The reason, as shown in the delivery records.</param>
    public sealed record Discard(int Count, string Reason) : DeliveryDecision;
}

/// <summary>
/// Decides which events a receiver gets. Of the events that were held, only the newest is sent, and only if the
/// incident is still firing when the mute ends. A resolved event is sent even while muted if the receiver was notified
/// of the incident, so that nothing stays open there; otherwise it is discarded. An incident that ended before a
/// receiver could be reached is sent as resolved only: announcing it as firing would be a false alarm.
/// </summary>
internal static class DeliveryDecisions
{
    static readonly TimeSpan EndingCheckInterval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Continues an expired mute for an incident whose condition has been absent since before that mute ended. Such an
    /// incident only waits for its resolution, and its notification would be a false alarm.
    /// </summary>
    /// <param name="current">The incident as of the last poll.</param>
    public static Mute? FindEndingDelay(Incident current, DateTimeOffset muteEnd, DateTimeOffset now) =>
        current.Phase is IncidentPhase.Firing && current.ObservedFor > TimeSpan.Zero && current.LastSeen <= muteEnd
            ? new(MuteKind.Ending, current.Key, By: "", Reason: "", now + EndingCheckInterval)
            : null;

    /// <summary>Returns the mute that makes the warning after a merge a reminder; null for other incidents.</summary>
    public static Mute? FindReminderDelay(Incident incident, DateTimeOffset now) =>
        incident is { Loss.IsReminder: true, Verdict.IsUnconfirmed: true }
        && (now - incident.Since).Duration() < Delays.Reminder
            ? new(MuteKind.Merge, incident.Key, By: "", Reason: "", incident.Since + Delays.Reminder)
            : null;

    /// <summary>Decides about the oldest undelivered event.</summary>
    /// <param name="undelivered">Undelivered events of one incident for one receiver, oldest first.</param>
    /// <param name="wasNotified">True if the receiver was notified that the incident is firing.</param>
    /// <param name="mute">The mute of the incident in its newest state; null if it is not muted.</param>
    public static DeliveryDecision Decide(EquatableArray<UndeliveredEvent> undelivered, bool wasNotified, Mute? mute)
    {
        var isResolved = undelivered[^1].Event.Kind is IncidentEventKind.Resolved;
        var older = undelivered.Count - 1;
        if (isResolved)
        {
            var wasMuted = mute is not null || undelivered.Any(one => one.IsHeld);
            return DiscardOrSend(
                wasMuted && !wasNotified ? undelivered.Count : older,
                "it was resolved before it could be sent"
            );
        }
        if (mute is not null && older == 0)
            return new DeliveryDecision.Hold(mute.Until, Describe(mute));
        var replaced = mute is null
            ? undelivered.Take(older).TakeWhile(one => one.IsHeld || IsOvertaken(one.Event, undelivered)).Count()
            : older;
        return DiscardOrSend(replaced, "it was replaced by a newer event");
    }

    static bool IsOvertaken(IncidentEvent change, EquatableArray<UndeliveredEvent> undelivered) =>
        undelivered.Any(later =>
            later.Event.At - change.At >= CurrentAdvice.LateAfter
            && Refutes(later.Event.Incident.Repair?.Phase, change.Incident.Repair?.Phase)
        );

    /// <summary>Checks whether a report makes an earlier one about what Primacy will or will not do false.</summary>
    static bool Refutes(RepairPhase? later, RepairPhase? earlier) =>
        earlier switch
        {
            RepairPhase.Announced or RepairPhase.Fencing => later
                is RepairPhase.Announced
                    or RepairPhase.Declined
                    or RepairPhase.Failed,
            RepairPhase.Suspended => later is not null,
            _ => false,
        };

    static DeliveryDecision DiscardOrSend(int count, string reason) =>
        count > 0 ? new DeliveryDecision.Discard(count, reason) : new DeliveryDecision.Send();

    /// <summary>Describes why an event is held.</summary>
    public static string Describe(Mute mute) =>
        mute.Kind switch
        {
            MuteKind.Silence => $"silenced by {mute.By} ({mute.Id})",
            MuteKind.OtherReplica => $"left to {mute.By}",
            MuteKind.Merge => "told by the end of the alert before it",
            MuteKind.Ending => "its cause ended while it was muted",
            MuteKind.Acknowledgement => $"acknowledged by {mute.By}",
            _ => $"maintenance, planned by {mute.By} ({mute.Id})",
        };
}

/// <summary>An event that was not delivered to a receiver yet.</summary>
/// <param name="IsHeld">True if the event was due and held back.</param>
internal sealed record UndeliveredEvent(IncidentEvent Event, bool IsHeld);
