using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>The client transactions of a split that the kept primary lacks.</summary>
/// <param name="Sides">The other sides, each compared with the kept primary.</param>
/// <param name="IsFinal">False if the count is a lower bound.</param>
internal sealed record SplitLoss(EquatableArray<SplitSide> Sides, long Count, bool IsFinal)
{
    /// <param name="kept">Null if no primary was left.</param>
    public static SplitLoss Of(Verdict split, InstanceId? kept)
    {
        EquatableArray<SplitSide> lost =
        [
            .. from side in split.Split?.Sides ?? []
            where side.Instance != kept
            select SplitImpact.Against(side, kept, split.Divergences),
        ];
        // Losers may share transactions. Each adds those after its latest fork from a side that is counted already.
        long?[] counts = [.. lost.Select((side, index) => CountOwn(side, lost.Take(index), split.Divergences))];
        var isFinal = lost.All(side => side.IsCountFinal) && !counts.Contains(null);
        return new(lost, counts.Sum() ?? 0, isFinal && split.Split is not { HasFormerSides: true });
    }

    /// <summary>Notes that a primary has left a split, whose transactions it no longer counts.</summary>
    public static Assessment NoteFormerSides(Assessment assessment, EquatableArray<Incident> open) =>
        assessment.Split is { Split: { } details } split
        && open.FirstOrDefault(one => one.IsFiringSplit)?.Verdict.Split is { } before
        && (
            before.HasFormerSides
            || before.Sides.Any(side => !side.HasNoCommits && !split.Primaries.Contains(side.Instance))
        )
            ? assessment.WithSplit(split with { Split = details with { HasFormerSides = true } })
            : assessment;

    static long? CountOwn(SplitSide side, IEnumerable<SplitSide> counted, EquatableArray<Divergence> pairs)
    {
        long?[] counts =
        [
            .. counted
                .Select(other => SplitImpact.Against(side, other.Instance, pairs))
                .Append(side)
                .Select(one => one.HasNoCommits ? 0 : one.ClientCommits),
        ];
        return counts.Contains(null) && !counts.Contains(0) ? null : counts.Min();
    }
}
