using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Muting;

/// <summary>
/// A notification of a firing incident, with the reason why a receiver gets it. An incident pages once, and again only
/// if it gets worse or needs a person. Any other change is an update, which is delivered, but is not critical.
/// </summary>
internal sealed record Notice(Incident Incident, NoticeReason Reason)
{
    /// <summary>True if it belongs to a critical alert, but is not critical itself.</summary>
    public bool IsUpdate =>
        Incident.Verdict.Severity is Severity.Critical
        && (Reason is NoticeReason.Veto or NoticeReason.Advice or NoticeReason.Progress || AwaitsOnlyRejoin);

    /// <summary>The fence has ended the danger, and the split's own page has already called a person.</summary>
    bool AwaitsOnlyRejoin =>
        Reason is NoticeReason.ActionNeeded
        && Incident.Repair is { Phase: RepairPhase.Declined }
        && IncidentStatus.Of(Incident).IsContained;

    /// <summary>True if it follows an alert, and a person must see it in time.</summary>
    public bool IsUrgent => Reason is not (NoticeReason.Alert or NoticeReason.Progress);

    /// <summary>Classifies the notifications of one incident to one receiver.</summary>
    /// <param name="sent">The incident in each of them, oldest first.</param>
    public static EquatableArray<Notice> Classify(IReadOnlyList<Incident> sent)
    {
        List<Notice> notices = [];
        Told? told = null;
        foreach (var one in sent)
        {
            notices.Add(new(one, Paging.Decide(told, new(one)) ?? NoticeReason.Progress));
            told = told?.And(new(one)) ?? Told.Of(one);
        }
        return [.. notices];
    }

    /// <summary>
    /// Returns the time since which its announcement no longer applies; null if it does, or if it is none. A fence or a
    /// retry does not end it, because a rejoin may follow. The start of a rejoin shows only as a primary that has gone.
    /// </summary>
    /// <param name="later">The notices after it.</param>
    /// <param name="now">The present state of the incident.</param>
    public DateTimeOffset? FindEndOfVeto(IEnumerable<Notice> later, Incident now)
    {
        if (Reason is not NoticeReason.Veto)
            return null;
        return later.FirstOrDefault(one => Replaces(one.Incident.Repair))?.Incident.LastSeen
            ?? (now.Verdict.Primaries.Count < Incident.Verdict.Primaries.Count ? now.LastSeen : null);

        static bool Replaces(RepairProgress? report) =>
            report is { Phase: RepairPhase.Announced or RepairPhase.Lifted } || report?.NeedsPerson() is true;
    }
}
