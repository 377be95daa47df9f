using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Explaining;

/// <summary>
/// Explains the results of all detectors: verdicts with their evidence, undetermined and absent conditions.
/// </summary>
internal static class FindingsExplanation
{
    public static IEnumerable<ExplanationNode> Of(ClusterView view, Assessment assessment)
    {
        foreach (var finding in assessment.Findings)
        {
            if (finding.Detection is Detection.Present { Verdict: var verdict })
                yield return Present(view, verdict, verdict == assessment.Headline);
            else if (finding.Detection is Detection.Undetermined { Reason: var reason })
                yield return new($"{finding.Code.Slug} is undetermined: {reason}.", ExplanationMark.Doubtful);
        }
        var absent = assessment.Findings.Where(f => f.Detection is Detection.Absent).Select(f => f.Code.Slug).ToArray();
        if (absent.Length > 0)
            yield return new($"Ruled out: {string.Join(", ", absent)}.");
    }

    static ExplanationNode Present(ClusterView view, Verdict verdict, bool isHeadline) =>
        new(
            // The headline's summary is displayed above the tree.
            $"{verdict.Code.Slug}{KindOf(verdict)}{(isHeadline ? "" : $": {verdict.Summary}")}",
            MarkOf(verdict.Severity),
            null,
            [
                .. ExplainRecommendation(verdict.Recommendation),
                .. SplitExplanation.Of(view, verdict),
                // Missing privileges have a section of their own.
                .. verdict
                    .Evidence.Except([
                        .. MemberEvidence.MissingPrivileges(view),
                        .. SplitExplanation.ExplainedEvidence(verdict),
                    ])
                    .Select(e => new ExplanationNode(e.Text, ExplanationMark.Plain, e.Instance)),
            ]
        );

    static string KindOf(Verdict verdict) =>
        verdict switch
        {
            { SubKind: null } => "",
            { SubKind: { } kind, Split.IsProven: false } => $", perhaps {kind.Slug}",
            { SubKind: { } kind } => $", {kind.Slug}",
        };

    static IEnumerable<ExplanationNode> ExplainRecommendation(PrimaryRecommendation? recommendation)
    {
        if (recommendation is PrimaryRecommendation.Keep keep)
            yield return new(SplitDescription.Recommendation(keep), ExplanationMark.Good, keep.Instance);
        else if (recommendation is not null)
            yield return new(SplitDescription.Recommendation(recommendation), ExplanationMark.Doubtful);
    }

    static ExplanationMark MarkOf(Severity severity) =>
        severity switch
        {
            Severity.None => ExplanationMark.Good,
            Severity.Critical => ExplanationMark.Grave,
            Severity.Warning => ExplanationMark.Doubtful,
            _ => ExplanationMark.Plain,
        };
}

/// <summary>Explains a split: start time, impact on each side and all votes.</summary>
internal static class SplitExplanation
{
    public static IEnumerable<ExplanationNode> Of(ClusterView view, Verdict verdict)
    {
        if (verdict.Split is not { } split)
            yield break;
        yield return new(
            $"There have been two primaries since {ExplanationTimes.Of(split.Since, view.At)}, "
                + $"{ExplanationTimes.Length(view.At - split.Since)} before this view, as far as observed."
        );
        foreach (var side in split.Sides)
            yield return new($"{side.Instance}: {side.Harm}.", MarkOf(side), side.Instance);
        yield return new(
            $"Votes of the {view.Members.Count} declared members: {string.Join(", ", split.Sides.Select(side => Count(split, side.Instance)))}.",
            ExplanationMark.Plain,
            null,
            split.Votes.Select(vote => new ExplanationNode(vote.Sentence)).ToEquatableArray()
        );
    }

    /// <summary>Returns the evidence items that this explanation already contains.</summary>
    public static IEnumerable<EvidenceItem> ExplainedEvidence(Verdict verdict) =>
        verdict.Split is { } split
            ?
            [
                .. split.Sides.Select(SplitDescription.Transactions).OfType<EvidenceItem>(),
                .. split.Votes.Select(SplitDescription.Vote),
            ]
            : [];

    /// <summary>Counts the votes of members; those of managers are listed separately.</summary>
    static string Count(SplitDetails split, InstanceId side) =>
        $"{split.Votes.Count(v => v.Weight is VoteWeight.Member && v.For == side)} for {side}";

    static ExplanationMark MarkOf(SplitSide side) =>
        side switch
        {
            { NothingLost: true } => ExplanationMark.Good,
            { ClientCommits: > 0 } => ExplanationMark.Grave,
            _ => ExplanationMark.Plain,
        };
}
