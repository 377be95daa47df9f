using Primacy.Incidents;

namespace Primacy.Muting;

/// <summary>Decides when a receiver gets a change of a split. The journal keeps every event.</summary>
internal static class SplitUpdates
{
    public static bool AppliesTo(IncidentEvent change) =>
        change is { Kind: IncidentEventKind.Changed, Incident.IsFiringSplit: true };

    /// <summary>Returns the time for which a change waits; null if the receiver does not get it.</summary>
    /// <param name="earlier">The split in the receiver's earlier notifications, oldest first.</param>
    /// <param name="sent">The newest of them that does not wait itself; null if there is none.</param>
    public static TimeSpan? FindDelay(IncidentEvent change, IEnumerable<Incident> earlier, Incident? sent)
    {
        var split = change.Incident;
        // Advice that was sent is taken back at once.
        if (split.LastSeen >= sent?.LastSeen && CurrentAdvice.IsWithdrawn(sent.Verdict, split.Verdict))
            return TimeSpan.Zero;
        var told = Told.Of(earlier);
        // A receiver that has had only the alert knows what the journal did, so that every event is news to it.
        return told is { Count: 1, LastRepair: null } || PagingPolicy.Decide(told, split) is not null
            ? change.Delay
            : null;
    }

    /// <summary>Checks whether the report of a fence continues one that waits. A repeated fence does not.</summary>
    public static bool Completes(IncidentEvent fence, Incident waiting) =>
        waiting.Repair is { } earlier
        && earlier.Subject == fence.Incident.Repair?.Subject
        && (earlier.Phase is RepairPhase.Fencing || (earlier.Phase is RepairPhase.Fenced && !fence.IsDelayed));
}
