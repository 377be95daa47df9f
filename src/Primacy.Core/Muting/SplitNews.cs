using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Muting;

/// <summary>
/// Decides which changes of a split a receiver gets: those of its state or advice, and not each step or finding.
/// The first alert, an announcement and the resolution are always sent. The journal keeps every event.
/// </summary>
internal static class SplitNews
{
    /// <summary>The alert and one update. With the resolution and three about a loss, a receiver gets six.</summary>
    const int FindingsMax = 2;

    public static bool AppliesTo(IncidentEvent change) =>
        change is { Kind: IncidentEventKind.Changed, Incident.IsFiringSplit: true };

    /// <summary>Checks whether a change takes back advice that was sent. It then has no delay.</summary>
    public static bool IsCorrection(Incident split, Incident told) =>
        split.LastSeen >= told.LastSeen && CurrentAdvice.IsWithdrawn(told.Verdict, split.Verdict);

    /// <summary>Checks whether the report of a fence continues one that waits. A repeated fence does not.</summary>
    public static bool Completes(IncidentEvent fence, Incident waiting) =>
        waiting.Repair is { } earlier
        && earlier.Subject == fence.Incident.Repair?.Subject
        && (earlier.Phase is RepairPhase.Fencing || (earlier.Phase is RepairPhase.Fenced && !fence.IsDelayed));

    /// <summary>Checks whether a change has to be sent.</summary>
    /// <param name="sent">The split in the receiver's earlier notifications, oldest first.</param>
    public static bool IsNews(Incident split, IReadOnlyList<Incident> sent)
    {
        if (sent.LastOrDefault(one => one.Repair is not null)?.Repair is not { } lastRepair)
            return split.Repair is not null
                || sent.Count < FindingsMax
                || HasChangedSides(sent[^1].Verdict, split.Verdict)
                || HasChangedRecommendation(sent[^1].Verdict, split.Verdict);
        var last = sent[^1];
        if (HasChangedSides(last.Verdict, split.Verdict))
            return true;
        var wasContained = IncidentStatus.Of(last).IsContained && lastRepair.Phase is not RepairPhase.Lifted;
        return split.Repair switch
        {
            null => !wasContained && HasChangedAdvice(last.Verdict, split.Verdict),
            { Phase: RepairPhase.Fencing or RepairPhase.Fenced } => !wasContained || last.Repair is null,
            { Phase: RepairPhase.Failed } failure => failure != lastRepair,
            { Phase: RepairPhase.Declined } decline => !IsFinalFailure(lastRepair) && decline != lastRepair,
            _ => true,
        };
    }

    /// <summary>Such a failure has asked for a person already.</summary>
    static bool IsFinalFailure(RepairProgress repair) => repair is { Phase: RepairPhase.Failed, IsRetried: false };

    /// <summary>Checks for a further primary, a new leak, or a primary that is no longer the one to keep.</summary>
    public static bool HasChangedSides(Verdict known, Verdict now) =>
        now.Subjects.Except(known.Subjects).Any()
        || now.Subjects.Any(primary => now.IsLeaking(primary) && !known.IsLeaking(primary))
        || (KeptBy(known) is { } before && before != now.Recommendation?.Favourite);

    static bool HasChangedAdvice(Verdict known, Verdict now) =>
        now.Recommendation is not { IsPending: true }
        && (KeptBy(known) != KeptBy(now) || VerdictEscalation.IsWorse(known, now));

    static bool HasChangedRecommendation(Verdict known, Verdict now) =>
        now.Recommendation is not { IsPending: true }
        && (
            known.Recommendation is { IsPending: true }
            || HasChangedAdvice(known, now)
            || TentativeChoiceOf(known) != TentativeChoiceOf(now)
            || known.Recommendation?.LosesNothing != now.Recommendation?.LosesNothing
        );

    static InstanceId? TentativeChoiceOf(Verdict split) =>
        (split.Recommendation as PrimaryRecommendation.Undecidable)?.TentativeChoice;

    static InstanceId? KeptBy(Verdict split) => (split.Recommendation as PrimaryRecommendation.Keep)?.Instance;
}
