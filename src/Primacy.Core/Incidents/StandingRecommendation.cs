using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Keeps the recommendation of an open incident until there is new evidence. A member that becomes unreachable, or WAL
/// that cannot be read for a moment, takes nothing back.
/// </summary>
internal static class StandingRecommendation
{
    public static Assessment Apply(Assessment assessment, EquatableArray<Incident> open, ClusterView view)
    {
        if (assessment.Split is not { } split || Find(open, split, view) is not { } standing)
            return assessment;
        var recommendation =
            HoldAfterFence(standing, split)
            ?? HoldWhileBlocked(standing, split, view)
            ?? Select(standing, split.Recommendation!, split, view);
        return recommendation == split.Recommendation ? assessment : assessment.With(recommendation);
    }

    /// <summary>
    /// Returns the earlier recommendation if it is about the same primaries, without a new promotion.
    /// </summary>
    static PrimaryRecommendation? Find(EquatableArray<Incident> open, Verdict split, ClusterView view)
    {
        foreach (var incident in open)
        {
            if (incident.Code is not VerdictCode.MultiplePrimaries || incident.Verdict.Primaries != split.Primaries)
                continue;
            var isPromotedSince = split.Primaries.Any(id => view[id]!.LastKnown?.RoleSince > incident.LastSeen);
            var restsOnFence =
                incident.Verdict.Recommendation?.Basis is RecommendationBasis.Remaining or RecommendationBasis.Chosen;
            return isPromotedSince || restsOnFence ? null : incident.Verdict.Recommendation;
        }
        return null;
    }

    /// <summary>
    /// A commit can reach a primary between its last count and its fence. To recommend that primary then would leave
    /// the cluster between two repairs. An HA manager can still overrule this.
    /// </summary>
    static PrimaryRecommendation.Keep? HoldAfterFence(PrimaryRecommendation standing, Verdict split)
    {
        var now = split.Recommendation!;
        if (
            standing is not PrimaryRecommendation.Keep { Instance: var kept }
            || !(standing.LosesNothing || standing.Basis is RecommendationBasis.Fenced)
            || !HasCountedLoss(split, kept)
            || !split.Split!.Sides.All(side => side.IsFenced == (side.Instance != kept))
            || now.Basis >= RecommendationBasis.OnlyManaged
            || (now.Basis is RecommendationBasis.Returned && (now as PrimaryRecommendation.Keep)?.Instance == kept)
        )
            return null;
        var reason =
            split.Primaries.Count > 2
                ? "every other primary is fenced"
                : "the other side is fenced, and had no client work until a moment before that";
        return new(kept, reason, RecommendationBasis.Fenced);
    }

    static PrimaryRecommendation? HoldWhileBlocked(PrimaryRecommendation standing, Verdict split, ClusterView view) =>
        standing switch
        {
            { Basis: RecommendationBasis.Acknowledging } => BlockedPrimary.KeepClientsAway(
                view,
                split,
                standing.Favourite
            ),
            PrimaryRecommendation.Undecidable { Basis: RecommendationBasis.Blocked, InUse: var used }
                when split.Recommendation is { IsPending: false } now => BlockedPrimary.KeepClientsAway(
                view,
                split,
                used
            ) ?? now,
            _ => null,
        };

    static PrimaryRecommendation Select(
        PrimaryRecommendation standing,
        PrimaryRecommendation now,
        Verdict split,
        ClusterView view
    )
    {
        if (standing.Basis <= RecommendationBasis.Pending || Outranks(standing, now, split, view))
            return now;
        var kept = (standing as PrimaryRecommendation.Keep)?.Instance;
        if (now.IsPending)
            return standing.LosesNothing && HasCountedLoss(split, kept) ? now : standing;
        var isSame = kept == (now as PrimaryRecommendation.Keep)?.Instance;
        if (now.Basis == standing.Basis && (isSame || standing.Basis is not RecommendationBasis.NothingLost))
            return now;
        // That rule only applies while the others do not choose the same primary.
        if (isSame && standing.Basis is RecommendationBasis.OnlyManaged)
            return now;
        if (kept is { } instance && IsRefuted(standing.Basis, split, instance, view))
            return now;
        if (isSame && now.Basis is RecommendationBasis.Returned && standing.LosesNothing)
            return standing;
        var isLeaningToKept = (now as PrimaryRecommendation.Undecidable)?.TentativeChoice == kept;
        return standing is PrimaryRecommendation.Keep { IsHeld: false } keep && !isLeaningToKept
            ? keep with
            {
                Reason = $"{keep.Reason}, as last observed",
                IsHeld = true,
            }
            : standing;
    }

    /// <summary>Checks for a stronger rule, or that the commits of the earlier choice only wait.</summary>
    static bool Outranks(PrimaryRecommendation standing, PrimaryRecommendation now, Verdict split, ClusterView view) =>
        now.Basis is RecommendationBasis.Acknowledging or RecommendationBasis.Blocked
        && (now.Favourite ?? BlockedPrimary.FindOnlyAcknowledging(view, view.Primaries)?.Id) != standing.Favourite
            ? standing.Basis < RecommendationBasis.OnlyManaged
            : now.Basis > standing.Basis && !RestsOnWaitingCommits(standing, now, split, view);

    /// <summary>A blocked primary is not recommended again because the kept one lacks a standby for a moment.</summary>
    static bool RestsOnWaitingCommits(
        PrimaryRecommendation standing,
        PrimaryRecommendation now,
        Verdict split,
        ClusterView view
    ) =>
        standing is PrimaryRecommendation.Keep { Basis: RecommendationBasis.Acknowledging, Instance: var kept }
        && now.Basis < RecommendationBasis.OnlyManaged
        && now.Favourite != kept
        && BlockedPrimary.FindOnlyAcknowledging(view, view.Primaries)?.Id != now.Favourite
        && !IsRefuted(standing.Basis, split, kept, view);

    /// <summary>Checks for client transactions on another side, which the pending evidence cannot undo.</summary>
    static bool HasCountedLoss(Verdict split, InstanceId? kept) =>
        split.Divergences.Any(pair =>
            (pair.Newer == kept && pair.OlderWrote is { ClientCommits: > 0 })
            || (pair.Older == kept && pair.NewerWrote is { ClientCommits: > 0 })
        );

    /// <summary>
    /// Checks whether clients have since done work on another side that the rule does not allow for, or a manager that
    /// named this primary with a quorum answers and no longer does.
    /// </summary>
    static bool IsRefuted(RecommendationBasis basis, Verdict split, InstanceId kept, ClusterView view) =>
        basis switch
        {
            RecommendationBasis.NothingLost or RecommendationBasis.IdleIncumbent => split.Divergences.Any(pair =>
                (pair.Newer == kept && !PrimarySelection.IsNothingLostSoFar(pair, pair.Older))
                || (pair.Older == kept && !PrimarySelection.IsNothingLostSoFar(pair, pair.Newer))
            ),
            RecommendationBasis.Acknowledging => split.Primaries.Any(other =>
                other != kept && BlockedPrimary.HasAcknowledged(view, view[other]!, kept, split.Divergences)
            ),
            RecommendationBasis.Majority => ClientWork.FindBusierRival(
                view,
                Contenders.PairsOf(view, split).Where(pair => pair.IsCounted),
                kept
            )
                is not null,
            RecommendationBasis.Quorum => view.Evidence.ManagerReports.Any(report =>
                report.CanHaveQuorum && report.IsFresh(view.At)
            ),
            _ => false,
        };
}
