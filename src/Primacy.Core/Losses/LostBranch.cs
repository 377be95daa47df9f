using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>The identity of an abandoned branch, and the observations of its server.</summary>
internal sealed record LostBranch
{
    /// <summary>The database system, whose timelines these are; null if unknown.</summary>
    public SystemIdentifier? System { get; init; }

    /// <summary>The history of the branch; null unless <see cref="Loss.Fork"/> follows from it.</summary>
    public Lineage? Lineage { get; init; }

    /// <summary>The key of the split that has ended with the loss; null after a failover.</summary>
    public string? Split { get; init; }

    /// <summary>
    /// The place at which a restore has left the branch on purpose, as in the history file; null for an accident.
    /// </summary>
    public string? RecoveryTarget { get; init; }

    /// <summary>True if an older copy of the data has replaced it, with or without a target.</summary>
    public bool IsDisplacedByRestore { get; init; }

    /// <summary>Set if the primary has left it without a new timeline, so that no history shows the fork.</summary>
    public BranchRevert? Revert { get; init; }

    /// <summary>The last earlier revert of its timeline. WAL that was recorded before is of another branch.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The revert that has ended it, if a history shows its fork all the same.</summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>True if another entry has the commits between the primary's history and this fork.</summary>
    public bool IsRest { get; init; }

    /// <summary>The end of a copy after which the server has written more; null if none was found.</summary>
    public Lsn? CutOffAt { get; init; }

    /// <summary>The last observed position of the branch; null if it was never observed.</summary>
    public Lsn? Reached { get; init; }

    /// <summary>The time of the former primary's last answer; null if unknown.</summary>
    public DateTimeOffset? SeenAt { get; init; }

    /// <summary>True if it was down right after that answer, and so has not continued behind a partition.</summary>
    public bool WasSeenToStop { get; init; }

    /// <summary>True for a second primary that was probed from its promotion on, and never showed a client.</summary>
    public bool HadNoClient { get; init; }

    /// <summary>Whether the record before the fork is a shutdown checkpoint; null if it was not read.</summary>
    public bool? IsShutdownAtFork { get; init; }

    /// <summary>True if a commit after the fork cannot have been confirmed by its synchronous standbys.</summary>
    public bool WasSynchronous { get; init; }

    public CommitSetting LowestSetting { get; init; }

    /// <summary>The transactions that <see cref="Loss.Kept"/> received from Primacy before its promotion.</summary>
    public long CaughtUp { get; init; }
}

/// <summary>The return of a primary behind its last position, as from a snapshot.</summary>
/// <param name="At">The time of its first answer afterwards, by Primacy's clock.</param>
/// <param name="FormerStart">The start of the former postmaster, which a snapshot with memory keeps.</param>
internal sealed record BranchRevert(DateTimeOffset At, DateTimeOffset? FormerStart);

/// <summary>The lowest value of synchronous_commit that the server, a database or a role has.</summary>
internal enum CommitSetting
{
    Unknown,
    Off,
    Local,

    /// <summary>Commits wait for the synchronous standbys, if there are any.</summary>
    Remote,
}
