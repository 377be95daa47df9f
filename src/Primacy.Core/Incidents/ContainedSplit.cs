using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Keeps a split decided while only one of its primaries accepts writes. The data would put the fenced ones up for a
/// choice again. An operator's choice is read from the fence, so it outlasts a restart and reaches other replicas.
/// </summary>
internal static class ContainedSplit
{
    /// <summary>The time from an approval until probes show its fence.</summary>
    static readonly TimeSpan MarkDelay = TimeSpan.FromSeconds(1);

    public static Assessment Apply(Assessment assessment, EquatableArray<Incident> open, ClusterView view)
    {
        if (
            assessment.Split is not { Split.Sides: var sides, Recommendation: { } advice } split
            || sides.Where(side => !side.IsFenced).ToArray() is not [{ Instance: var only }]
            || (advice as PrimaryRecommendation.Keep)?.Instance == only
        )
            return assessment;
        var incident = open.FirstOrDefault(one => one.Code is VerdictCode.MultiplePrimaries);
        var keep = ByOperator(split, only, incident, view) ?? ByPromotion(split, only, incident, view);
        return keep is null ? assessment : assessment.With(keep);
    }

    static PrimaryRecommendation.Keep? ByOperator(Verdict split, InstanceId only, Incident? incident, ClusterView view)
    {
        InstanceId[] chosen = [.. split.Primaries.Where(id => id != only && view[id]!.State!.IsFenceChosen)];
        var wasKept =
            incident?.Verdict.Recommendation is PrimaryRecommendation.Keep { Basis: RecommendationBasis.Chosen } last
            && last.Instance == only;
        // The operator may have chosen a primary that has failed since the approval.
        var approvedAfter = chosen
            .Select(id => view[id]!.LastKnown?.FenceChosenAfter - MarkDelay)
            .Append(incident?.Since)
            .Max();
        var hasOneFailed = view.Members.Any(one =>
            one.State is null && view.WasPrimary(one) && !(one.LastKnown!.SeenAt < approvedAfter)
        );
        if (chosen is [] || (hasOneFailed && !wasKept))
            return null;
        var overruled = split.Recommendation is PrimaryRecommendation.Keep other
            ? $", against the recommendation of {other.Instance} ({other.Reason})"
            : "";
        var reason = $"an operator has approved the fence of {HumanReadable.List(chosen)}{overruled}";
        return new(only, reason, RecommendationBasis.Chosen);
    }

    /// <summary>Beside a primary that is only unreachable, the promotion may be a drill.</summary>
    static PrimaryRecommendation.Keep? ByPromotion(Verdict split, InstanceId only, Incident? incident, ClusterView view)
    {
        if (
            !(view[only]!.LastKnown is { RoleChanged: true } known && known.RoleSince > incident?.Since)
            || view.PossiblyWritablePrimaries.Count > 0
            || split.Recommendation!.Basis is RecommendationBasis.Quorum or RecommendationBasis.OnlyManaged
            || split.Divergences.Any(pair => pair.Newer == only && ReturnedPrimary.IsOutdated(pair))
        )
            return null;
        const string Reason = "it was promoted during this split, and every other primary is fenced";
        return new(only, Reason, RecommendationBasis.Remaining);
    }
}
