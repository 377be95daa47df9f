using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a former primary that was down while its successor was promoted. Being unreachable is not enough: it may
/// have served clients all the time. No clocks of different machines are compared.
/// </summary>
internal static class ReturnedPrimary
{
    /// <summary>The probes of one poll are sent together; the next poll starts later than this.</summary>
    public static readonly TimeSpan PollGap = TimeSpan.FromMilliseconds(90);

    /// <summary>Covers the commits that a standby lacked at a failover, and those before the first probe.</summary>
    static readonly TimeSpan UnseenWorkMax = TimeSpan.FromSeconds(3);

    /// <summary>More WAL than an idle server writes, which may take long to count.</summary>
    const ulong BusyBytesMin = 64 << 20;

    /// <summary>Checks whether the older primary of a pair has returned.</summary>
    public static bool HasReturned(ClusterView view, Divergence pair)
    {
        if (
            pair is not { IsNested: true, IsExact: true }
            || view[pair.Newer]?.LastKnown is not { RoleChanged: true, RoleSince: var promoted }
            || view[pair.Older]?.LastKnown is not { } older
            || older.RoleSince > promoted
        )
            return false;
        var wasRestarted = older.PreviousPostmasterSeenAt < promoted && promoted + PollGap < older.StartObservedAt;
        return wasRestarted || WasSuspended(view, older, promoted, pair);
    }

    /// <summary>Returns the primary to keep if all others have returned and it has served clients since.</summary>
    public static PrimaryRecommendation.Keep? Recommend(ClusterView view, EquatableArray<Divergence> pairs)
    {
        var successor = pairs[0].Newer;
        Divergence[] own = [.. pairs.Where(pair => pair.Newer == successor)];
        if (!own.All(pair => HasReturned(view, pair) && HasServedClients(view, pair)))
            return null;
        var former = HumanReadable.List(own.Select(pair => pair.Older));
        return new(
            successor,
            $"it was promoted while {former} {(own.Length == 1 ? "was" : "were")} down, and has served clients since",
            RecommendationBasis.Returned
        );
    }

    /// <summary>
    /// Checks that a server did not answer during the promotion, and that its clients have committed for no longer
    /// than it answers again.
    /// </summary>
    static bool WasSuspended(ClusterView view, LastKnownState older, DateTimeOffset promoted, Divergence pair)
    {
        if (older is not { PreviouslyReachableUntil: { } until, ReachableSince: { } since })
            return false;
        if (until >= promoted || promoted + PollGap >= since || since - until <= UnseenWorkMax)
            return false;
        return pair.OlderWrote switch
        {
            null => pair.OlderBytes == 0,
            { ClientCommits: 0 } => true,
            var wrote => wrote.LastCommitAt - wrote.FirstCommitAt - wrote.LongestPause
                <= view.At - since + UnseenWorkMax,
        };
    }

    static bool HasServedClients(ClusterView view, Divergence pair) =>
        pair.NewerWrote is { } wrote
            ? wrote.ClientCommits > 0
            : pair.NewerBytes >= BusyBytesMin && view[pair.Newer]!.State!.Clients > 0;
}
