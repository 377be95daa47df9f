using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Simulation.Checks;

/// <summary>Compares what a page says with the present view. What the view does not show refutes nothing.</summary>
static class PageClaims
{
    public static IEnumerable<string> ListRefuted(Verdict page, ClusterStep step) =>
        page.Code switch
        {
            VerdictCode.MultiplePrimaries => OfSplit(page, step),
            VerdictCode.NoPrimary => OfOutage(page, step.View),
            VerdictCode.WritesBlocked => OfBlockage(page, step),
            VerdictCode.IsolatedPrimarySuspected => OfPrimaries(page.Subjects.Union(page.Primaries), step.View),
            _ => [],
        };

    static IEnumerable<string> OfSplit(Verdict page, ClusterStep step)
    {
        // A fenced primary that has become a standby has only done what the page has announced.
        foreach (var claim in OfPrimaries(page.Primaries.Except(page.Split?.Fenced ?? []), step.View))
            yield return claim;
        if (page.Recommendation is not PrimaryRecommendation.Keep { Instance: var kept } advice)
            yield break;
        if (step.View[kept] is { } member && step.View.IsDown(member))
            yield return $"to keep {kept}, which is down";
        if (step.Assessment.Split is not { Recommendation: PrimaryRecommendation.Keep present } split)
            yield break;
        // The operator's own plan reports a choice.
        if (present.Instance != kept && present.Basis is not RecommendationBasis.Chosen)
            yield return $"to keep {kept}";
        else if (
            advice.LosesNothing
            && !present.LosesNothing
            && split.Split!.Sides.Any(one => one.Instance != kept && one.ClientCommits > 0)
        )
            yield return "that nothing would be lost";
    }

    static IEnumerable<string> OfOutage(Verdict page, ClusterView view)
    {
        var rivals = page.Find(CauseCode.SilentPrimaryReplaced)?.Subjects ?? [];
        foreach (var claim in OfPrimaries(page.Primaries.Union(rivals), view))
            yield return claim;
        var isWritable = view.Primaries.Any(one => one.State is { IsFenced: false, IsReadOnly: false });
        var isServed = isWritable && AddressStatus.OfAll(view).All(one => one.State is AddressState.Works);
        if (isServed && rivals is [])
            yield return "that clients cannot write";
        else if (isWritable && page.Primaries is [])
            yield return "that no member accepts writes";
        else if (view.Primaries is [] && view.Unreachable is [] && page.Primaries is [_, ..])
            yield return "that there is a primary";
    }

    static IEnumerable<string> OfBlockage(Verdict page, ClusterStep step)
    {
        if (!page.IsBlockedAtAddress || step.View.Primaries is [])
            yield break;
        if (
            AddressStatus
                .OfAll(step.View)
                .All(one => one is { State: AddressState.Works, Report.IsIntermittent: false })
        )
            yield return "that the address fails";
        else if (
            page.Summary.StartsWith("Clients cannot write", StringComparison.Ordinal)
            && step.View.At - step.State.Writes?.WrittenAfter < TimeSpan.FromSeconds(2)
        )
            yield return "that clients cannot write";
    }

    static IEnumerable<string> OfPrimaries(IEnumerable<InstanceId> named, ClusterView view) =>
        named.Where(one => view[one] is { State.Role: ServerRole.Standby }).Select(one => $"that {one} is a primary");
}
