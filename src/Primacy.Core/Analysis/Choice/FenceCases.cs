using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Choice;

/// <summary>The cases of <see cref="PrimaryChoice"/> that keep a split decided while its losers are fenced.</summary>
internal sealed class FenceCases(Contenders split, SplitHistory history)
{
    /// <summary>The time from an approval until probes show its fence.</summary>
    static readonly TimeSpan MarkDelay = TimeSpan.FromSeconds(1);

    ClusterView View => split.View;

    public PrimaryRecommendation.Keep? Chosen(PrimaryRecommendation weaker)
    {
        if (FindOnlyUnfenced(weaker) is not { Id: var only })
            return null;
        Member[] chosen = [.. split.Primaries.Where(one => one.Id != only && history.ApprovedFences.Contains(one.Id))];
        var wasKept =
            history.Earlier?.Recommendation is PrimaryRecommendation.Keep { Basis: RecommendationBasis.Chosen } last
            && last.Instance == only;
        // The operator may have chosen a primary that has failed since the approval.
        var approvedAfter = chosen
            .Select(one => one.LastKnown?.FenceChosenAfter - MarkDelay)
            .Append(history.Since)
            .Max();
        var hasOneFailed = View.Members.Any(one =>
            one.State is null && View.WasPrimary(one) && approvedAfter.MayBeAtMost(one.LastKnown!.SeenAt)
        );
        if (chosen is [] || (hasOneFailed && !wasKept))
            return null;
        var overruled = weaker is PrimaryRecommendation.Keep other
            ? $", against the recommendation of {other.Instance} ({other.Reason})"
            : "";
        var names = HumanReadable.List(chosen.Select(one => one.Id));
        return new(only, $"an operator has approved the fence of {names}{overruled}", RecommendationBasis.Chosen);
    }

    /// <summary>Beside a primary that is only unreachable, the promotion may be a drill.</summary>
    public PrimaryRecommendation.Keep? Remaining(PrimaryRecommendation weaker)
    {
        if (
            FindOnlyUnfenced(weaker) is not { LastKnown: { RoleChanged: true } known } only
            || history.Since.MayBeAtLeast(known.RoleSince)
            || View.PossiblyWritablePrimaries.Count > 0
            || weaker.Basis is RecommendationBasis.Quorum or RecommendationBasis.OnlyManaged
            || split.Pairs.Any(pair => pair.Newer == only.Id && ReturnedPrimary.IsOutdated(pair))
        )
            return null;
        const string Reason = "it was promoted during this split, and every other primary is fenced";
        return new(only.Id, Reason, RecommendationBasis.Remaining);
    }

    /// <summary>Returns the only primary without a fence, unless a weaker case keeps it anyway.</summary>
    Member? FindOnlyUnfenced(PrimaryRecommendation weaker) =>
        split.Primaries.Where(one => !one.State!.IsFenced).ToArray() is [var only]
        && (weaker as PrimaryRecommendation.Keep)?.Instance != only.Id
            ? only
            : null;
}
