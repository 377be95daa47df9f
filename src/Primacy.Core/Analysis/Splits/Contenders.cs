using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>The primaries among which a split is decided, with their comparisons and votes.</summary>
internal sealed record Contenders(
    ClusterView View,
    IReadOnlyList<Member> Primaries,
    EquatableArray<Divergence> Pairs,
    EquatableArray<Vote> Votes
)
{
    /// <summary>The fenced primaries that were left out.</summary>
    EquatableArray<InstanceId> Losers { get; init; }

    /// <summary>
    /// While several primaries accept writes, one that is fenced has lost an earlier choice: its rows must not keep the
    /// next loser open, and its vote must not depose the current primary.
    /// </summary>
    public Contenders WithoutLosers()
    {
        var losers = FindLosers(Primaries);
        if (losers.Count == 0)
            return this;
        Member[] open = [.. Primaries.Where(one => !losers.Contains(one.Id))];
        // A quorum may still name a fenced primary, whose fence is then lifted.
        var counted = Votes.Where(vote =>
            vote is not { Weight: VoteWeight.Member, For: { } id } || !losers.Contains(id)
        );
        return new(View, open, Divergences.Between(View, open), [.. counted]) { Losers = losers };
    }

    /// <summary>Adds the primaries that were left out to the reason. A quorum has considered all of them.</summary>
    public PrimaryRecommendation NoteLosers(PrimaryRecommendation choice)
    {
        if (Losers.Count == 0 || choice.Basis is RecommendationBasis.Quorum)
            return choice;
        var note = $"{HumanReadable.List(Losers)} {(Losers.Count == 1 ? "is" : "are")} fenced, and not considered";
        return choice with { Reason = $"{choice.Reason} ({note})" };
    }

    /// <summary>Returns the pairs of a split without those of its earlier losers.</summary>
    public static EquatableArray<Divergence> PairsOf(ClusterView view, EquatableArray<Divergence> pairs)
    {
        var losers = FindLosers(view.Primaries);
        return [.. pairs.Where(pair => !losers.Contains(pair.Older) && !losers.Contains(pair.Newer))];
    }

    static EquatableArray<InstanceId> FindLosers(IReadOnlyList<Member> primaries) =>
        primaries.Count(one => !one.State!.IsFenced) > 1
            ? [.. primaries.Where(one => one.State!.IsFenced).Select(one => one.Id)]
            : [];
}
