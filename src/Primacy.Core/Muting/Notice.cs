using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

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
        Earlier? earlier = null;
        foreach (var one in sent)
        {
            notices.Add(new(one, ReasonOf(one, earlier)));
            earlier = new(
                one,
                [.. (earlier?.Subjects ?? []).Union(one.Verdict.Subjects)],
                IsCompared(one.Verdict) ? one.Verdict : earlier?.LastCompared
            );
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

    static NoticeReason ReasonOf(Incident now, Earlier? earlier)
    {
        if (earlier is not { Last: var told } || now.Verdict.Severity > told.Verdict.Severity)
            return NoticeReason.Alert;
        if (NeedsPerson(told, now))
            return NoticeReason.ActionNeeded;
        if (IsWorse(earlier, now))
            return NoticeReason.Worse;
        if (now.Repair is { Phase: RepairPhase.Announced })
            return NoticeReason.Veto;
        return HasNewAdvice(told.Verdict, now.Verdict) ? NoticeReason.Advice : NoticeReason.Progress;
    }

    static bool NeedsPerson(Incident told, Incident now) =>
        (now.Repair?.NeedsPerson() is true && now.Repair != told.Repair)
        || (now.Loss is { Copies.Failure: not null } && told.Loss is { Copies.Failure: null });

    static bool IsWorse(Earlier earlier, Incident now)
    {
        var told = earlier.Last;
        if (now.Loss is { } loss)
            return loss.MissingBeyondMerges > 0 && told.Loss is { MissingBeyondMerges: 0 };
        // A member that leaves and returns is not a further one.
        var known = told.Verdict with
        {
            Subjects = earlier.Subjects,
        };
        // Writes already fail, whichever members come and go meanwhile.
        return !now.Verdict.IsOutage
            && (
                SplitNews.HasChangedSides(known, now.Verdict)
                || CurrentAdvice.IsWithdrawn(told.Verdict, now.Verdict)
                || IsOpenAgain(told, now)
                || HasMoreToLose(earlier.LastCompared, now.Verdict)
            );
    }

    /// <summary>
    /// Compares with the last finished comparison. The first result for an unknown risk is not worse.
    /// </summary>
    static bool HasMoreToLose(Verdict? known, Verdict now) =>
        IsCompared(now)
        && known is not null
        && (
            known.Recommendation is { LosesNothing: true }
            || known.Divergences.All(pair => pair.State is not DivergenceState.Unknown)
        )
        && VerdictEscalation.HasMoreToLose(known, now);

    static bool IsCompared(Verdict verdict) => verdict is { Split: not null, Recommendation.IsPending: false };

    /// <summary>The verdict in the report of a lifted fence is from the poll before, and still shows it.</summary>
    static bool IsOpenAgain(Incident told, Incident now) =>
        now is { IsFiringSplit: true, Repair.Phase: RepairPhase.Lifted }
        || (
            now.Verdict.Split is not null && IncidentStatus.Of(told).IsContained && !IncidentStatus.Of(now).IsContained
        );

    static bool HasNewAdvice(Verdict told, Verdict now) =>
        now.Recommendation is { IsPending: false } advice
            ? told.Recommendation is null or { IsPending: true }
                || (advice is PrimaryRecommendation.Keep && told.Recommendation is not PrimaryRecommendation.Keep)
            : now.IsSplitAtAddress != told.IsSplitAtAddress
                || (now.Has(CauseCode.SilentPrimaryReplaced) && !told.Has(CauseCode.SilentPrimaryReplaced));

    /// <summary>The notifications that a receiver has had so far.</summary>
    /// <param name="Subjects">The members that any of them was about.</param>
    /// <param name="LastCompared">The last split among them whose comparison had finished; null if none.</param>
    sealed record Earlier(Incident Last, EquatableArray<InstanceId> Subjects, Verdict? LastCompared);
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
