using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Muting;

/// <summary>
/// Decides which changes of a split a receiver gets once its repair has begun: those of its state, and not each step.
/// The first alert, an announcement and the resolution are always sent. The journal keeps every event.
/// </summary>
internal static class SplitNews
{
    public static bool AppliesTo(IncidentEvent change) =>
        change is { Kind: IncidentEventKind.Changed, Incident.IsFiringSplit: true };

    /// <summary>Checks whether a change has to be sent.</summary>
    /// <param name="sent">The split in the receiver's earlier notifications, oldest first.</param>
    public static bool IsNews(Incident split, IReadOnlyList<Incident> sent)
    {
        if (sent.LastOrDefault(one => one.Repair is not null)?.Repair is not { } lastRepair)
            return true;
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
    static bool IsFinalFailure(RepairProgress repair) =>
        repair is { Phase: RepairPhase.Failed, Next: not RepairProgress.AwaitRetry };

    /// <summary>Checks for a further primary, a new leak, or another primary to keep.</summary>
    static bool HasChangedSides(Verdict known, Verdict now) =>
        now.Subjects.Except(known.Subjects).Any()
        || now.Subjects.Any(primary => now.IsLeaking(primary) && !known.IsLeaking(primary))
        || (KeptBy(known) is { } before && KeptBy(now) is { } after && before != after);

    static bool HasChangedAdvice(Verdict known, Verdict now) =>
        now.Recommendation is not { IsPending: true }
        && (KeptBy(known) != KeptBy(now) || VerdictEscalation.IsWorse(known, now));

    static InstanceId? KeptBy(Verdict split) => (split.Recommendation as PrimaryRecommendation.Keep)?.Instance;
}
