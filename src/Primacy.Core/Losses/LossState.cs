namespace Primacy.Losses;

/// <summary>The part of an abandoned branch that the primary still lacks, by the strongest evidence for it.</summary>
internal enum LossState
{
    /// <summary>Nothing indicates a commit after the fork.</summary>
    Possible,

    /// <summary>A position after the fork was observed, and the WAL up to it may have commits.</summary>
    UnreadWal,

    /// <summary>WAL has a commit record that no count includes. Any counted commits are merged.</summary>
    UncountedCommit,

    /// <summary>Commits of clients were counted, and not all of them are merged.</summary>
    CountedCommits,

    /// <summary>All known commits are merged, but further WAL was observed.</summary>
    WalAfterMerge,

    /// <summary>
    /// All known WAL is merged, but the end of the branch is unknown. A server acknowledges a commit before it sends
    /// it, so the recording of a crash may lack the last ones.
    /// </summary>
    UnknownEnd,

    /// <summary>Prepared transactions are missing. Any known commits are merged.</summary>
    PreparedTransactions,

    /// <summary>The branch is merged up to its end.</summary>
    Merged,
}

/// <summary>The evidence that an abandoned branch exists.</summary>
internal enum LossOrigin
{
    /// <summary>A member was observed on it.</summary>
    Observed,

    /// <summary>Only a history shows it, so it is named after its timeline.</summary>
    History,

    /// <summary>Only a rescue has shown it, so it may be named after a host.</summary>
    Rescue,

    /// <summary>Only the label of pg_rewind shows it, on a member that was last seen as a standby.</summary>
    RewindLabel,
}
