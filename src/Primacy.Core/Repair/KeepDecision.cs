using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The primary to keep, and who decided it.</summary>
internal sealed record KeepDecision(InstanceId Keep, string Reason, bool IsOperatorDecision)
{
    /// <summary>
    /// Determines the primary to keep: the operator's choice, which may be any of the primaries, or the recommendation.
    /// </summary>
    public static (KeepDecision? Decision, Refusal? Refusal) Make(ClusterView view, Verdict split, string? keep) =>
        (keep, split.Recommendation) switch
        {
            (null, PrimaryRecommendation.Keep byRule) => (
                new(byRule.Instance, ByRule(byRule), IsOperatorDecision: false),
                null
            ),
            (null, PrimaryRecommendation.Undecidable undecidable) => (null, Undecidable(view, undecidable)),
            ({ } name, _) when !split.Primaries.Any(primary => primary.Name == name) => (null, Unknown(split, name)),
            ({ } name, PrimaryRecommendation.Keep byRule) when byRule.Instance.Name != name => (
                new(
                    new(name),
                    $"The operator keeps {name} against the recommendation. {ByRule(byRule)}",
                    IsOperatorDecision: true
                ),
                null
            ),
            ({ } name, PrimaryRecommendation.Keep byRule) => (
                new(new(name), $"{ByRule(byRule)} The operator agrees.", IsOperatorDecision: true),
                null
            ),
            ({ } name, PrimaryRecommendation.Undecidable undecidable) => (
                new(
                    new(name),
                    $"The operator keeps {name}; the evidence does not decide: {undecidable.Reason}.",
                    IsOperatorDecision: true
                ),
                null
            ),
            _ => throw new System.Diagnostics.UnreachableException(),
        };

    static string ByRule(PrimaryRecommendation.Keep keep) => $"Keep {keep.Instance}: {keep.Reason}.";

    static Refusal Undecidable(ClusterView view, PrimaryRecommendation.Undecidable undecidable)
    {
        var tentativeChoice = undecidable.TentativeChoice is { } one
            ? $" The transactions counted so far favour {one}."
            : "";
        if (undecidable.IsPending)
            return new(
                RefusalCode.Undecidable,
                SplitDescription.Recommendation(undecidable),
                "Try again in a few seconds."
            )
            {
                IsTransient = true,
            };
        return new(
            RefusalCode.Undecidable,
            $"No primary can be recommended: {undecidable.Reason}.{tentativeChoice}",
            $"Check the data that would be lost on each side and choose: primacy plan {view.Cluster} --keep NAME."
        )
        {
            IsTransient = undecidable.TentativeChoice is not null,
        };
    }

    static Refusal Unknown(Verdict split, string name) =>
        new(
            RefusalCode.NotAPrimary,
            $"{name} is not one of the primaries, which are {HumanReadable.List(split.Primaries)}.",
            "Choose one of them."
        );
}
