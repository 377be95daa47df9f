using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The effect of a fence from poll to poll. It is observed in every mode and by every replica.</summary>
/// <param name="IsClosed">True if its databases are closed, which starts the observation again.</param>
/// <param name="LeakedAt">The last time at which a client had committed behind it; null if none has.</param>
internal sealed record ObservedFence(RepairTarget Server, bool IsClosed, FenceLeak Leak, DateTimeOffset? LeakedAt)
{
    /// <summary>A fence holds again after this time without a client commit.</summary>
    static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(15);

    static readonly TimeSpan CountAgeMax = TimeSpan.FromSeconds(5);

    /// <summary>Returns the fences after a poll. That of a member which has missed a probe is kept.</summary>
    public static EquatableArray<ObservedFence> Update(EquatableArray<ObservedFence> known, ClusterView view)
    {
        if (known.Count == 0 && view.Primaries.Count < 2)
            return known;
        List<ObservedFence> next = [.. known.Where(one => view[one.Server.Instance] is { State: null })];
        foreach (var member in view.Primaries)
        {
            if (member.State is not { IsFenced: true } state)
                continue;
            var (server, isClosed) = (RepairCaseFinder.TargetOnAnyTimeline(view, member), state.ClosedDatabases is { });
            var last = known.FirstOrDefault(one => (one.Server, one.IsClosed) == (server, isClosed));
            var (leak, hasLeaked) = (last?.Leak ?? new FenceLeak(view.At)).After(view, member);
            next.Add(new(server, isClosed, leak, hasLeaked ? view.At : last?.LeakedAt));
        }
        return [.. next];
    }

    /// <summary>Adds the effects of the fences to the sides of a split.</summary>
    public static Assessment Apply(Assessment assessment, EquatableArray<ObservedFence> fences, ClusterView view)
    {
        if (fences.Count == 0 || assessment.Split is not { Split.Sides: var sides } split)
            return assessment;
        var marked = sides.Select(side =>
            fences.FirstOrDefault(one => one.Server.Instance == side.Instance)?.Mark(side, view) ?? side
        );
        return assessment.WithSplit(MultiplePrimaries.WithSides(split, [.. marked]));
    }

    /// <summary>A fenced server still writes some WAL by itself, which a recent count need not have reached.</summary>
    SplitSide Mark(SplitSide side, ClusterView view)
    {
        var isCounted =
            view[side.Instance] is { } member
            && view.Primaries.Any(other =>
                view.WalComparisonOf(member, other) is { OneWrote: { } counts } comparison
                && (counts.To >= side.Lsn || (Leak.Baseline is not null && view.At - comparison.At < CountAgeMax))
            );
        return side with { IsLeaking = (view.At - LeakedAt)?.Duration() < QuietTime, IsCountBehind = !isCounted };
    }
}
