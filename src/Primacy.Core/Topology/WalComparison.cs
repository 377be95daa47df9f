namespace Primacy.Topology;

/// <summary>
/// The result of comparing the WAL of two instances: whether and where they diverged, and what each one has written
/// since. It is valid only for the two postmasters that were running at the time.
/// </summary>
internal sealed record WalComparison
{
    public required InstanceId One { get; init; }

    public required InstanceId Other { get; init; }

    /// <summary>End of the comparison.</summary>
    public required DateTimeOffset At { get; init; }

    public required DateTimeOffset OneStartedAt { get; init; }

    public required DateTimeOffset OtherStartedAt { get; init; }

    public required WalRelation Relation { get; init; }

    /// <summary>
    /// End of the last common record for <see cref="WalRelation.Forked"/>; an upper bound for <see
    /// cref="WalRelation.Apart"/>.
    /// </summary>
    public Lsn? Fork { get; init; }

    /// <summary>
    /// True if one server descends from the other, and one of them has removed its WAL at the promotion. A fork is then
    /// that of the timeline history. If that server is the newer one, it has no count; if it is the older one, its
    /// count begins after the fork.
    /// </summary>
    public bool IsForkRecycled { get; init; }

    /// <summary>
    /// The number of transaction IDs that the older server has used since the fork, if its count begins later. That is
    /// about the most commits that it can have. Null if it is unknown.
    /// </summary>
    public long? OlderTransactionIds { get; init; }

    public Lsn? From { get; init; }

    public Lsn? To { get; init; }

    /// <summary>
    /// Transactions of the first instance after the fork or, for <see cref="WalRelation.Same"/>, after the end of the
    /// second instance's WAL; null if not counted.
    /// </summary>
    public TransactionCounts? OneWrote { get; init; }

    /// <summary>
    /// Transactions of the second instance after the fork or, for <see cref="WalRelation.Same"/>, after the end of the
    /// first instance's WAL; null if not counted.
    /// </summary>
    public TransactionCounts? OtherWrote { get; init; }

    /// <summary>The reason for an incomplete result, as a sentence without a full stop; otherwise null.</summary>
    public string? UnknownReason { get; init; }

    public EquatableArray<MissingPrivilege> MissingPrivileges { get; init; }

    public WalComparison Swapped() =>
        this with
        {
            One = Other,
            Other = One,
            OneStartedAt = OtherStartedAt,
            OtherStartedAt = OneStartedAt,
            OneWrote = OtherWrote,
            OtherWrote = OneWrote,
        };
}

/// <summary>Transactions on one branch, counted from its WAL.</summary>
/// <param name="From">Start of the count, usually the fork.</param>
/// <param name="Commits">All committed transactions.</param>
/// <param name="ClientCommits">Commits that changed more than bookkeeping. These would be lost with the branch.</param>
/// <param name="FirstCommitAt">Time of the first client commit, by the server's clock.</param>
/// <param name="LastCommitAt">Time of the last client commit, by the server's clock.</param>
internal sealed record TransactionCounts(
    Lsn From,
    Lsn To,
    long Commits,
    long ClientCommits,
    DateTimeOffset? FirstCommitAt,
    DateTimeOffset? LastCommitAt
)
{
    /// <summary>WAL in the counted range, including background activity.</summary>
    public ulong Bytes => To.BytesSince(From);

    /// <summary>The longest time between two client commits.</summary>
    public TimeSpan LongestPause { get; init; }

    /// <summary>Time of the client commit that ended the longest pause, by the server's clock.</summary>
    public DateTimeOffset? ResumedAt { get; init; }

    /// <summary>The end of the last client commit; null if it is unknown.</summary>
    public Lsn? LastCommit { get; init; }

    /// <summary>The last client commits, oldest first; empty if they are unknown. They are not stored.</summary>
    public EquatableArray<ClientCommit> Newest { get; init; }

    /// <summary>Checks that no client has committed between two times of the server's clock.</summary>
    public bool HasPaused(DateTimeOffset from, DateTimeOffset until) =>
        LastCommitAt.MayBeAtMost(from)
        || FirstCommitAt.MayBeAtLeast(until)
        || (ResumedAt >= until && ResumedAt - LongestPause <= from)
        // A quiet application may have paused for longer at another time.
        || Newest.Zip(Newest.Skip(1)).Any(pair => pair.First.At <= from && pair.Second.At >= until);
}

/// <summary>
/// The work of clients on a branch, for finding out whether it has changed. The number alone does not show that: it
/// includes prepared transactions, so it stays when one is committed, and falls when one is rolled back.
/// </summary>
internal sealed record WorkCount(long Commits, DateTimeOffset? LastCommitAt);

/// <summary>A commit as its session shows it while it waits for standbys.</summary>
/// <param name="Transaction">Its ID; 0 for COMMIT PREPARED, whose session has none.</param>
/// <param name="At">Its time by the server's clock; null if its record has none.</param>
internal readonly record struct ClientCommit(uint Transaction, DateTimeOffset? At);

/// <summary>The relation between the WAL of two instances.</summary>
internal enum WalRelation
{
    /// <summary>The WAL could not be read.</summary>
    Unknown,

    /// <summary>All common records are identical, as far as read.</summary>
    Same,

    /// <summary>They diverged within the compared range: the fork is exact.</summary>
    Forked,

    /// <summary>They differ, and may have diverged before the compared range.</summary>
    Apart,
}
