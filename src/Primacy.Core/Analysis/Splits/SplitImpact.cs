using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>Calculates the impact of a split on each side.</summary>
internal static class SplitImpact
{
    public static SplitSide Of(Member candidate, EquatableArray<Divergence> pairs)
    {
        var state = candidate.State!;
        var sides = pairs.Select(pair => Side.Of(pair, candidate.Id)).OfType<Side>().ToArray();
        // The earliest of several forks shows the largest amount of data that exists only on this branch.
        var worst = sides.Where(side => side.Fork is not null).MinBy(side => side.Fork);
        return new SplitSide
        {
            Instance = candidate.Id,
            Timeline = state.Timeline,
            Lsn = state.Lsn,
            Fork = worst?.Fork,
            IsExact = worst is { IsExact: true },
            Bytes = worst?.Bytes,
            Commits = worst?.Wrote?.Commits,
            ClientCommits = worst?.Wrote?.ClientCommits,
            LastCommitAt = worst?.Wrote?.LastCommitAt,
            Clients = state.Clients,
            IsFenced = state.IsFenced,
            PromotedAt = candidate.LastKnown is { RoleChanged: true } seen ? seen.RoleSince : null,
            NothingLost = sides.Length > 0 && sides.All(side => side.IsNothing),
        };
    }

    /// <summary>
    /// Limits a side to what one other primary lacks. Among three, its earliest fork may be from a third one.
    /// </summary>
    public static SplitSide Against(SplitSide side, InstanceId? other, EquatableArray<Divergence> pairs) =>
        pairs
            .Where(pair => pair.Older == other || pair.Newer == other)
            .Select(pair => Side.Of(pair, side.Instance))
            .FirstOrDefault(one => one is not null)
            is { } own
        && pairs.Count > 1
            ? side with
            {
                Fork = own.Fork,
                IsExact = own.IsExact,
                Bytes = own.Fork is null ? null : own.Bytes,
                Commits = own.Wrote?.Commits,
                ClientCommits = own.Wrote?.ClientCommits,
                LastCommitAt = own.Wrote?.LastCommitAt,
                NothingLost = own.IsNothing,
            }
            : side;

    /// <summary>Returns the second-earliest time at which one of the running servers became a primary.</summary>
    public static DateTimeOffset Since(ClusterView view, IReadOnlyList<Member> candidates) =>
        candidates.Select(m => Since(view, m)).Order().ElementAt(1);

    static DateTimeOffset Since(ClusterView view, Member candidate)
    {
        var started = candidate.State!.StartedAt;
        var seen = candidate.LastKnown?.RoleSince ?? view.At;
        // If the server's clock is ahead, the start time may be in the future.
        return started > seen && started < view.At ? started : seen;
    }

    sealed record Side(Lsn? Fork, bool IsExact, ulong Bytes, TransactionCounts? Wrote, bool IsNothing)
    {
        public static Side? Of(Divergence pair, InstanceId candidate) =>
            candidate == pair.Older
                ? new(pair.Fork, pair.IsExact, pair.OlderBytes, pair.OlderWrote, pair.NothingLostWithOlder)
            : candidate == pair.Newer
                ? new(pair.Fork, pair.IsExact, pair.NewerBytes, pair.NewerWrote, pair.NothingLostWithNewer)
            : null;
    }
}
