using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The primary to keep, and who decided it.</summary>
internal sealed record KeepDecision(InstanceId Keep, string Reason, bool IsOperatorDecision)
{
    /// <summary>
    /// Determines the primary to keep: the operator's choice, which may be any of the primaries, or the recommendation.
    /// </summary>
    public static (KeepDecision? Decision, Refusal? Refusal) Make(ClusterView view, Verdict split, string? keep)
    {
        keep = keep is null ? null : view.Resolve(keep).Name;
        if (keep is not null && !split.Primaries.Any(primary => primary.Name == keep))
            return (null, Unknown(split, keep));
        if (split.Recommendation is PrimaryRecommendation.Undecidable undecidable)
            return keep is null
                ? (null, Undecidable(view, undecidable))
                : ByOperator($"The operator keeps {keep}; the evidence does not decide: {undecidable.Reason}.");
        var recommended = (PrimaryRecommendation.Keep)split.Recommendation!;
        var rule = SplitDescription.Recommendation(recommended);
        if (keep is null)
            return (new(recommended.Instance, rule, recommended.Basis is RecommendationBasis.Chosen), null);
        return keep == recommended.Instance.Name
            ? ByOperator($"{rule} The operator agrees.")
            : ByOperator($"The operator keeps {keep} against the recommendation. {rule}");

        (KeepDecision, Refusal?) ByOperator(string reason) => (new(new(keep), reason, IsOperatorDecision: true), null);
    }

    static Refusal Undecidable(ClusterView view, PrimaryRecommendation.Undecidable undecidable)
    {
        if (undecidable.IsPending)
        {
            var reason = SplitDescription.Recommendation(undecidable);
            return new(RefusalCode.Undecidable, reason, "Try again in a few seconds.", IsTransient: true);
        }
        var tentativeChoice = undecidable.TentativeChoice is { } one
            ? $" The transactions counted so far favour {one}."
            : "";
        return new(
            RefusalCode.Undecidable,
            $"No primary can be recommended: {undecidable.Reason}.{tentativeChoice}",
            $"Check the data that would be lost on each side and choose: primacy plan {view.Cluster} --keep NAME.",
            IsTransient: undecidable.TentativeChoice is not null
        );
    }

    static Refusal Unknown(Verdict split, string name) =>
        new(
            RefusalCode.NotAPrimary,
            $"{name} is not one of the primaries, which are {HumanReadable.List(split.Primaries)}.",
            "Choose one of them."
        );
}
