using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>The divergence of two conflicting primaries.</summary>
/// <param name="Older">The primary on the older timeline. On equal timelines, the one with the lower position.</param>
/// <param name="Fork">The fork point; an upper bound unless exact; null if unknown.</param>
/// <param name="IsExact">True if <paramref name="Fork"/> is the exact position.</param>
/// <param name="OlderBytes">WAL that the older primary wrote after the fork; a lower bound unless exact.</param>
/// <param name="NewerBytes">WAL that the newer primary wrote after the fork; a lower bound unless exact.</param>
internal sealed record Divergence(
    InstanceId Older,
    InstanceId Newer,
    Lsn? Fork,
    bool IsExact,
    ulong OlderBytes,
    ulong NewerBytes,
    DivergenceState State
)
{
    /// <summary>The kind of evidence for the fork point.</summary>
    public ForkProof Proof { get; init; }

    /// <summary>
    /// True if the newer history contains the older one up to the fork, as after a regular promotion. This does not
    /// hold after twin promotions or for a fork within one timeline.
    /// </summary>
    public bool IsNested { get; init; }

    /// <summary>Transactions that the older primary committed after the exact fork; null if not counted.</summary>
    public TransactionCounts? OlderWrote { get; init; }

    /// <summary>Transactions that the newer primary committed after the exact fork; null if not counted.</summary>
    public TransactionCounts? NewerWrote { get; init; }

    /// <inheritdoc cref="WalComparison.OlderTransactionIds"/>
    public long? OlderTransactionIds { get; init; }

    /// <summary>True if the transactions of both branches were counted, or there are none.</summary>
    public bool IsCounted =>
        IsExact && (OlderWrote is not null || OlderBytes == 0) && (NewerWrote is not null || NewerBytes == 0);

    /// <summary>True if discarding the older branch is proven to lose no client transactions.</summary>
    public bool NothingLostWithOlder => IsExact && HasNoClientTransactions(OlderBytes, OlderWrote);

    /// <summary>True if discarding the newer branch is proven to lose no client transactions.</summary>
    public bool NothingLostWithNewer => IsExact && HasNoClientTransactions(NewerBytes, NewerWrote);

    /// <summary>
    /// Checks that no counted client transaction is lost with one of the two. The newest WAL may not be counted yet.
    /// </summary>
    public bool IsNothingLostSoFar(InstanceId discarded)
    {
        var (bytes, wrote) = discarded == Older ? (OlderBytes, OlderWrote) : (NewerBytes, NewerWrote);
        return IsExact && (wrote is null ? bytes == 0 : wrote.ClientCommits == 0);
    }

    /// <summary>
    /// Checks that a branch is empty, or was counted completely and contains no client transactions. The count may be
    /// more recent than the position of the last probe.
    /// </summary>
    static bool HasNoClientTransactions(ulong bytes, TransactionCounts? wrote) =>
        wrote is null ? bytes == 0 : wrote.ClientCommits == 0 && wrote.Bytes >= bytes;
}

/// <summary>Compares conflicting primaries pair by pair, using the best available evidence.</summary>
internal static class Divergences
{
    /// <summary>With more primaries than this, each one is only compared with the newest.</summary>
    const int PairwiseMax = 4;

    /// <summary>Returns the divergence of every pair, pairs with the newest primary first.</summary>
    public static EquatableArray<Divergence> Between(ClusterView view, IReadOnlyList<Member> candidates)
    {
        Member[] ordered = [.. candidates];
        Array.Sort(ordered, CompareAge);
        var newest = ordered.Length > PairwiseMax ? 1 : ordered.Length;
        List<Divergence> pairs = new(newest * (ordered.Length - 1));
        for (var newer = 0; newer < newest; newer++)
        {
            for (var older = newer + 1; older < ordered.Length; older++)
                pairs.Add(view.Pairs.Of(view, ordered[older], ordered[newer], Between));
        }
        return [.. pairs];
    }

    /// <summary>Returns the divergence of one pair; the order of the arguments does not matter.</summary>
    internal static Divergence Of(ClusterView view, Member one, Member other) =>
        CompareAge(one, other) < 0
            ? view.Pairs.Of(view, other, one, Between)
            : view.Pairs.Of(view, one, other, Between);

    /// <summary>Orders by timeline, newest first, then by position.</summary>
    static int CompareAge(Member one, Member other)
    {
        var (left, right) = (one.State!, other.State!);
        var order = (right.Timeline?.Value ?? 0).CompareTo(left.Timeline?.Value ?? 0);
        order = order != 0 ? order : right.Lsn.CompareTo(left.Lsn);
        return order != 0 ? order : string.CompareOrdinal(one.Id.Name, other.Id.Name);
    }

    static Divergence Between(ClusterView view, Member older, Member newer)
    {
        var (olderState, newerState) = (older.State!, newer.State!);
        if (
            olderState.Timeline is null
            || newerState.Timeline is null
            || ForkDetection.Between(view, older, newer) is not { } fork
        )
            return new(older.Id, newer.Id, null, false, 0, 0, DivergenceState.Unknown);
        var written = olderState.Lsn.BytesSince(fork.At);
        var state =
            written > 0 ? DivergenceState.Diverged
            : fork.IsExact ? DivergenceState.Overlap
            : DivergenceState.Unknown;
        return new(older.Id, newer.Id, fork.At, fork.IsExact, written, newerState.Lsn.BytesSince(fork.At), state)
        {
            Proof = fork.Proof,
            IsNested = fork.IsNested,
            OlderWrote = Counted(fork, fork.Wal?.OneWrote),
            NewerWrote = Counted(fork, fork.Wal?.OtherWrote),
            OlderTransactionIds = fork.Wal?.OlderTransactionIds,
        };
    }

    /// <summary>Discards a count that did not start at the fork.</summary>
    static TransactionCounts? Counted(DetectedFork fork, TransactionCounts? counts) =>
        fork.IsExact && counts?.From == fork.At ? counts : null;
}

/// <summary>The relation of an older primary to the fork point of the newer timeline.</summary>
internal enum DivergenceState
{
    /// <summary>The timelines are equal, or the fork is not known exactly enough.</summary>
    Unknown,

    /// <summary>Nothing was written after the fork: no data would be lost with the older primary.</summary>
    Overlap,

    /// <summary>Both branches contain WAL that the other one lacks.</summary>
    Diverged,
}

/// <summary>The kinds of evidence for a fork point, weakest first.</summary>
internal enum ForkProof
{
    None,

    /// <summary>The position at which the recovery of a promoted server ended.</summary>
    RecoveryEnd,

    /// <summary>The timeline histories of the servers.</summary>
    History,

    /// <summary>A comparison of the servers' WAL.</summary>
    Wal,
}
