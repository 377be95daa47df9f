using Primacy.Analysis;

namespace Primacy.Incidents;

/// <summary>A notification of a firing incident, with the reason why a receiver gets it.</summary>
/// <param name="IsPage">True if it is critical.</param>
internal sealed record Notice(Incident Incident, NoticeReason Reason, bool IsPage = false)
{
    /// <summary>True if it belongs to a critical alert, but is not critical itself.</summary>
    public bool IsUpdate => Incident.Verdict.Severity is Severity.Critical && !IsPage;

    /// <summary>True if it follows an alert, and a person must see it in time.</summary>
    public bool IsUrgent => Reason is not (NoticeReason.Alert or NoticeReason.Progress);

    /// <summary>Classifies the notifications of one incident to one receiver.</summary>
    /// <param name="sent">The incident in each of them, oldest first.</param>
    public static EquatableArray<Notice> Classify(IEnumerable<Incident> sent)
    {
        List<Notice> notices = [];
        Told? told = null;
        foreach (var one in sent)
        {
            notices.Add(PagingPolicy.Decide(told, one) ?? new(one, NoticeReason.Progress));
            told = Told.After(told, notices[^1]);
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

/// <summary>The reasons for a notification. Those of urgent ones are part of the names of alerts.</summary>
internal enum NoticeReason
{
    /// <summary>The receiver has not had this incident yet, or only as a warning.</summary>
    Alert,

    /// <summary>Primacy takes no further step by itself.</summary>
    ActionNeeded,

    /// <summary>More servers or more data are at risk, or earlier advice no longer holds.</summary>
    Worse,

    /// <summary>An automatic repair is about to start.</summary>
    Veto,

    /// <summary>The primary to keep or to stop is known or has changed, or a person has to choose it.</summary>
    Advice,
    Progress,
}
