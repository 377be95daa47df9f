using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// The primaries among which a split is decided. While several accept writes, one that is fenced has lost an earlier
/// choice: its rows must not keep the next loser open, and its vote must not depose the current primary.
/// </summary>
internal static class Contenders
{
    public static PrimaryRecommendation Choose(
        ClusterView view,
        IReadOnlyList<Member> primaries,
        EquatableArray<Divergence> pairs,
        EquatableArray<Vote> votes
    )
    {
        var losers = FindLosers(primaries);
        if (losers.Count == 0)
            return new PrimarySelection(view, primaries, pairs, votes).Choose();
        Member[] open = [.. primaries.Where(one => !losers.Contains(one.Id))];
        // A quorum may still name a fenced primary, whose fence is then lifted.
        var counted = votes.Where(vote =>
            vote is not { Weight: VoteWeight.Member, For: { } id } || !losers.Contains(id)
        );
        var choice = new PrimarySelection(view, open, Divergences.Between(view, open), [.. counted]).Choose();
        var note = $"{HumanReadable.List(losers)} {(losers.Count == 1 ? "is" : "are")} fenced, and not considered";
        return choice.Basis is RecommendationBasis.Quorum
            ? choice
            : choice with
            {
                Reason = $"{choice.Reason} ({note})",
            };
    }

    /// <summary>Returns the pairs of a split without those of its earlier losers.</summary>
    public static EquatableArray<Divergence> PairsOf(ClusterView view, Verdict split)
    {
        var losers = FindLosers(view.Primaries);
        return [.. split.Divergences.Where(pair => !losers.Contains(pair.Older) && !losers.Contains(pair.Newer))];
    }

    static EquatableArray<InstanceId> FindLosers(IReadOnlyList<Member> primaries) =>
        primaries.Count(one => !one.State!.IsFenced) > 1
            ? [.. primaries.Where(one => one.State!.IsFenced).Select(one => one.Id)]
            : [];
}
