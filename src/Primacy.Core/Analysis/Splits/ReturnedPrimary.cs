using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a former primary that was down while its successor was promoted. Being unreachable or restarted is not
/// enough: it may have served clients in the meantime.
/// </summary>
/// <remarks>
/// A primary that neither answered nor had a client commit during the promotion counts as down, unless the majority
/// still follows it. One that was seen beside its successor, and is restarted without a fence after that incident, has
/// not returned. No WAL at the fork is needed: the end of the former primary's branch shows its commits during the
/// promotion. If even that cannot be read, its branch has to be the shorter one.
/// </remarks>
internal static class ReturnedPrimary
{
    /// <summary>More WAL than an idle server writes.</summary>
    const ulong UsedBytesMin = 1 << 20;

    /// <summary>WAL that may take long to count.</summary>
    const ulong BusyBytesMin = 64 << 20;

    /// <summary>Checks whether the older primary of a pair has returned.</summary>
    public static bool HasReturned(ClusterView view, Divergence pair)
    {
        if (!pair.IsNested || Takeover.Of(view, pair) is not { } takeover)
            return false;
        // Clients have gone back to it while its successor was down, as after 'plan --reopen'.
        if (takeover.AbsenceOfNewer is { } later && HasPaused(view, pair, later) is false)
            return false;
        // Without probes, a pause in its commits may be a quiet time, unless the cluster has moved on.
        if ((HasMovedOn(view, pair) ? takeover.ShortestAbsence : takeover.Absence) is not { } absence)
            return false;
        // If most members have stayed with a silent primary, only Primacy has lost sight of it.
        if (!absence.WasRestarted && HasMajority(view, view[pair.Older]!))
            return false;
        return HasPaused(view, pair, absence) ?? IsOlderShorter(pair);
    }

    /// <summary>Returns the primary to keep if all others have returned and it has served clients since.</summary>
    public static PrimaryRecommendation.Keep? Recommend(ClusterView view, EquatableArray<Divergence> pairs)
    {
        var successor = pairs[0].Newer;
        Divergence[] own = [.. pairs.Where(pair => pair.Newer == successor)];
        if (!own.All(pair => HasReturned(view, pair) && HasServedClients(view, pair) && !IsOutdated(pair)))
            return null;
        var former = HumanReadable.List(own.Select(pair => pair.Older));
        return new(
            successor,
            $"it was promoted while {former} {(own.Length == 1 ? "was" : "were")} down, and has served clients since",
            RecommendationBasis.Returned
        );
    }

    /// <summary>Checks whether a successor lacks much of its predecessor's work, and has little of its own.</summary>
    public static bool IsOutdated(Divergence pair) => pair.IsNested && ClientWork.LacksMuch(pair, pair.Newer);

    /// <summary>Checks the newer primary. Without a count, its sessions and the size of its WAL have to do.</summary>
    public static bool HasServedClients(ClusterView view, Divergence pair)
    {
        if (pair.NewerWrote is { } wrote)
            return wrote.ClientCommits > 0;
        var (older, newer) = (view[pair.Older]!, view[pair.Newer]!);
        return view.WalComparisonOf(older, newer) is { IsForkRecycled: true }
            ? pair.NewerBytes >= UsedBytesMin || newer.State?.Clients > 0
            : pair.NewerBytes >= BusyBytesMin && newer.State?.Clients > 0;
    }

    /// <summary>Checks that no client committed on the older primary for a time; null if that WAL is gone.</summary>
    static bool? HasPaused(ClusterView view, Divergence pair, Absence absence)
    {
        var older = view[pair.Older]!;
        var (from, until) = (absence.From + older.State!.ClockOffset, absence.Until + older.State.ClockOffset);
        if (pair.OlderWrote is { } whole)
            return whole.HasPaused(from, until);
        if (view.WalComparisonOf(older, view[pair.Newer]!) is not { IsForkRecycled: true, OneWrote: { } end })
            return null;
        if (!end.HasPaused(from, until))
            return false;
        // The removed WAL is from before that time if the rest begins with an earlier commit, or with an earlier probe.
        var wasProbed =
            older.LastKnown?.PreviousPostmasterSeenAt <= absence.From
            && older.LastKnown.PreviousPostmasterLsn >= end.From;
        return wasProbed || end.FirstCommitAt <= from ? true : null;
    }

    /// <summary>Transactions are the better measure, because each switch of a segment adds up to 16 MiB.</summary>
    static bool IsOlderShorter(Divergence pair) =>
        pair is { OlderTransactionIds: { } older, NewerWrote.ClientCommits: var newer }
            ? older < newer
            : pair.OlderBytes < pair.NewerBytes;

    static bool HasMovedOn(ClusterView view, Divergence pair) =>
        (view[pair.Newer] is { } newer && HasMajority(view, newer)) || Incumbent.IsLeftByRouters(view, pair.Older);

    static bool HasMajority(ClusterView view, Member primary) =>
        (view.FollowersOf(primary).Count() + 1) * 2 > view.Members.Count;
}
