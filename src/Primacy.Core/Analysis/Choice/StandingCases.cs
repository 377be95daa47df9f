using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Choice;

/// <summary>
/// The cases of <see cref="PrimaryChoice"/> that rest on the earlier recommendation. Each compares it with "now", the
/// recommendation from the present view alone.
/// </summary>
internal sealed class StandingCases(Contenders split, SplitHistory history)
{
    /// <summary>
    /// The earlier recommendation, if it was final and about the same primaries, without a promotion since. One that
    /// rests on fences ends with them, so <see cref="FenceCases"/> derives it again in each poll.
    /// </summary>
    readonly PrimaryRecommendation? _standing =
        history.Earlier is { Recommendation: var earlier, Primaries: var primaries, At: var at }
        && earlier.Basis > RecommendationBasis.Pending
        && earlier.Basis is not (RecommendationBasis.Remaining or RecommendationBasis.Chosen)
        && primaries.SequenceEqual(split.Primaries.Select(one => one.Id))
        && !split.Primaries.Any(one => one.LastKnown?.RoleSince > at)
            ? earlier
            : null;

    ClusterView View => split.View;

    /// <summary>
    /// A commit can reach a primary between its last count and its fence. To recommend that primary then would leave
    /// the cluster between two repairs. An HA manager can still overrule this.
    /// </summary>
    public PrimaryRecommendation.Keep? FencedLate(PrimaryRecommendation now)
    {
        if (
            _standing is not PrimaryRecommendation.Keep { Instance: var kept }
            || !(_standing.LosesNothing || _standing.Basis is RecommendationBasis.Fenced)
            || !HasCountedLoss(kept)
            || !split.Primaries.All(one => one.State!.IsFenced == (one.Id != kept))
            || now.Basis >= RecommendationBasis.OnlyManaged
            || (now.Basis is RecommendationBasis.Returned && KeptBy(now) == kept)
        )
            return null;
        var reason =
            split.Primaries.Count > 2
                ? "every other primary is fenced"
                : "the other side is fenced, and had no client work until a moment before that";
        return new(kept, reason, RecommendationBasis.Fenced);
    }

    /// <summary>
    /// Keeps clients away from the blocked primaries that they have left, also when the waits there have ended or the
    /// other primary lacks its standby for a moment.
    /// </summary>
    public PrimaryRecommendation.Undecidable? ClientsMoved(PrimaryRecommendation now)
    {
        var inUse = _standing switch
        {
            { Basis: RecommendationBasis.Acknowledging } => _standing.Favourite,
            PrimaryRecommendation.Undecidable { Basis: RecommendationBasis.Blocked } open => open.InUse,
            _ => null,
        };
        if (
            now is not { IsPending: false, Basis: < RecommendationBasis.OnlyManaged }
            || View.Primaries.Any(one => one.State!.IsFenced)
            || View.Primaries.FirstOrDefault(one => one.Id == inUse) is not { } used
            || now.Favourite == used.Id
        )
            return null;
        Member[] blocked = [.. View.Primaries.Where(one => one.Id != used.Id)];
        if (!blocked.All(one => BlockedPrimary.IsBlocked(View, one) || BlockedPrimary.LacksStandbys(View, one)))
            return null;
        var commits = blocked.Max(one => (BranchCommits?)BranchWaits.Of(View, one, used.Id, split.Pairs));
        return commits is BranchCommits.PassedEarlier or BranchCommits.MayBePassing
            ? BlockedCases.SendClientsTo(used, blocked)
            : null;
    }

    /// <summary>The reason gets the note "as last observed" unless the present view still supports it.</summary>
    public PrimaryRecommendation? Held(PrimaryRecommendation now)
    {
        if (_standing is null || IsReplaced(_standing, now))
            return null;
        if (_standing is not PrimaryRecommendation.Keep { IsHeld: false } keep || now.IsPending)
            return _standing;
        var isSupported = now switch
        {
            PrimaryRecommendation.Undecidable open => open.TentativeChoice == keep.Instance,
            _ => now.Basis is RecommendationBasis.Returned && KeptBy(now) == keep.Instance && keep.LosesNothing,
        };
        return isSupported ? keep : keep with { Reason = $"{keep.Reason}, as last observed", IsHeld = true };
    }

    /// <summary>Checks whether the present view has new evidence, and not merely less of it.</summary>
    bool IsReplaced(PrimaryRecommendation standing, PrimaryRecommendation now)
    {
        var kept = KeptBy(standing);
        // Pending evidence cannot undo a client transaction on another side.
        if (now.IsPending)
            return standing.LosesNothing && HasCountedLoss(kept);
        // An address that is unknown for a moment has not returned to the majority.
        if (
            (standing.Basis, now.Basis) is (RecommendationBasis.ClientsElsewhere, RecommendationBasis.Majority)
            && !Incumbent.HaveAddressesSettled(View)
        )
            return false;
        // Clients stay moved only while ClientsMoved applies.
        if (standing.Basis is RecommendationBasis.Blocked || Outranks(standing, now))
            return true;
        var isSame = kept == KeptBy(now);
        // The same rule has newer numbers. But of two primaries without client work, the first one chosen stays.
        if (now.Basis == standing.Basis && (isSame || standing.Basis is not RecommendationBasis.NothingLost))
            return true;
        // That rule only applies while the others do not choose the same primary.
        if (isSame && standing.Basis is RecommendationBasis.OnlyManaged)
            return true;
        return kept is { } instance && IsRefuted(standing.Basis, instance);
    }

    /// <summary>Checks for a stronger rule, or that the commits of the earlier choice only wait.</summary>
    bool Outranks(PrimaryRecommendation standing, PrimaryRecommendation now) =>
        now.Basis is RecommendationBasis.Acknowledging or RecommendationBasis.Blocked
        && (now.Favourite ?? FindOnlyAcknowledging()) != standing.Favourite
            ? standing.Basis < RecommendationBasis.OnlyManaged
            : now.Basis > standing.Basis && !RestsOnWaitingCommits(standing, now);

    /// <summary>A blocked primary is not recommended again because the kept one lacks a standby for a moment.</summary>
    bool RestsOnWaitingCommits(PrimaryRecommendation standing, PrimaryRecommendation now) =>
        standing is PrimaryRecommendation.Keep { Basis: RecommendationBasis.Acknowledging, Instance: var kept }
        && now.Basis < RecommendationBasis.OnlyManaged
        && now.Favourite != kept
        && FindOnlyAcknowledging() != now.Favourite
        && !IsRefuted(standing.Basis, kept);

    /// <summary>Checks for client transactions on another side.</summary>
    bool HasCountedLoss(InstanceId? kept) =>
        split.Pairs.Any(pair =>
            (pair.Newer == kept && pair.OlderWrote is { ClientCommits: > 0 })
            || (pair.Older == kept && pair.NewerWrote is { ClientCommits: > 0 })
        );

    /// <summary>
    /// Checks whether clients have since done work on another side that the rule does not allow for, their address or
    /// the majority has gone back, or a manager that named this primary with a quorum answers and no longer does.
    /// </summary>
    bool IsRefuted(RecommendationBasis basis, InstanceId kept) =>
        basis switch
        {
            RecommendationBasis.NothingLost or RecommendationBasis.IdleIncumbent => split.Pairs.Any(pair =>
                (pair.Newer == kept && !pair.IsNothingLostSoFar(pair.Older))
                || (pair.Older == kept && !pair.IsNothingLostSoFar(pair.Newer))
            ),
            RecommendationBasis.Acknowledging => split.Primaries.Any(other =>
                other.Id != kept && BlockedPrimary.HasAcknowledged(View, other, kept, split.Pairs)
            ),
            RecommendationBasis.Majority => ClientWork.FindBusierRival(
                View,
                Contenders.PairsOf(View, split.Pairs).Where(pair => pair.IsCounted),
                kept
            )
                is not null
                || Incumbent.FindSuccessorAtAddress(View, split.Pairs, kept) is not null,
            RecommendationBasis.LeftBehind => split.Primaries.Any(other =>
                other.Id != kept
                && (
                    AddressStatus.OfAll(View).Any(one => one.State is AddressState.Works && one.Member!.Id == other.Id)
                    || VoteCounting.HasMajority(View, split.Votes, other.Id)
                )
            ),
            RecommendationBasis.Quorum => ManagerCases.CanAskQuorum(View),
            _ => false,
        };

    InstanceId? FindOnlyAcknowledging() => BlockedPrimary.FindOnlyAcknowledging(View, View.Primaries)?.Id;

    static InstanceId? KeptBy(PrimaryRecommendation advice) => (advice as PrimaryRecommendation.Keep)?.Instance;
}
