using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>The details of a split: cause, sides and votes.</summary>
internal sealed record SplitDetails
{
    /// <summary>True if the sub-kind is proven; otherwise it is the most likely one.</summary>
    public required bool IsProven { get; init; }

    /// <summary>Explanation of the sub-kind, as a sentence.</summary>
    public required string Reason { get; init; }

    /// <summary>Time since which there have been two primaries, as far as observed.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>The conflicting primaries, in the order of the verdict's subjects.</summary>
    public EquatableArray<SplitSide> Sides { get; init; }

    /// <summary>The votes of all declared members, followed by those of the HA managers.</summary>
    public EquatableArray<Vote> Votes { get; init; }

    /// <summary>The standbys that have replayed a fence, as a list for people; null if there are none.</summary>
    public string? ClosedStandbys { get; init; }

    /// <summary>True if a primary that may have had client work was a side earlier in this incident.</summary>
    public bool HasFormerSides { get; init; }

    /// <summary>True if clients keep failing on a fenced side, and none commits on the open one.</summary>
    public bool AreClientsCutOff { get; init; }

    /// <summary>The only side that accepts writes; null if there are several, or none.</summary>
    internal SplitSide? OnlyWriter => Sides.Where(side => side.AcceptsWrites).ToArray() is [var only] ? only : null;

    /// <summary>The primaries whose fence holds.</summary>
    internal IEnumerable<InstanceId> Fenced => Sides.Where(side => !side.AcceptsWrites).Select(side => side.Instance);
}

/// <summary>One of the conflicting primaries, with the data that exists only there.</summary>
internal sealed record SplitSide
{
    public required InstanceId Instance { get; init; }

    public TimelineId? Timeline { get; init; }

    public required Lsn Lsn { get; init; }

    /// <summary>
    /// Start of its branch: the last position it has in common with any other conflicting primary; null if unknown.
    /// </summary>
    public Lsn? Fork { get; init; }

    /// <summary>True if <see cref="Fork"/> is the exact position; otherwise it is an upper bound.</summary>
    public bool IsExact { get; init; }

    /// <summary>WAL after the fork; a lower bound unless exact, null if the fork is unknown.</summary>
    public ulong? Bytes { get; init; }

    /// <summary>Transactions committed after the fork; null if not counted.</summary>
    public long? Commits { get; init; }

    /// <summary>Client transactions committed after the fork; null if not counted.</summary>
    public long? ClientCommits { get; init; }

    /// <summary>Time of the last client commit, by the server's clock.</summary>
    public DateTimeOffset? LastCommitAt { get; init; }

    /// <summary>Connected clients; null if the role may not count them.</summary>
    public int? Clients { get; init; }

    /// <summary>Time at which the promotion was observed; null if it was not.</summary>
    public DateTimeOffset? PromotedAt { get; init; }

    /// <summary>True if it has a fence.</summary>
    public bool IsFenced { get; init; }

    /// <summary>True if clients commit there in spite of its fence.</summary>
    public bool IsLeaking { get; init; }

    /// <summary>True if it has a fence, and its count lacks the last moments before that.</summary>
    public bool IsCountBehind { get; init; }

    /// <summary>True if its Patroni does not respond, while that of another side does.</summary>
    public bool IsPatroniSilent { get; init; }

    public bool AcceptsWrites => !IsFenced || IsLeaking;

    /// <summary>A count is final only behind a fence: otherwise clients may have committed after it.</summary>
    public bool IsCountFinal => !AcceptsWrites && !IsCountBehind && ClientCommits is not null;

    public bool HasNoCommits => NothingLost || ClientCommits == 0;

    /// <summary>True if discarding this side is proven to lose no client transactions.</summary>
    public bool NothingLost { get; init; }
}

/// <summary>The vote of a declared member or HA manager for the primary to keep.</summary>
/// <param name="Voter">The member's name, or the manager and its address.</param>
/// <param name="For">The primary that it supports; null if it supports none or is unreachable.</param>
/// <param name="Reason">The reason, as the end of a sentence that starts with the voter.</param>
internal sealed record Vote(string Voter, InstanceId? For, string Reason, VoteWeight Weight);

/// <summary>Weight of a vote.</summary>
internal enum VoteWeight
{
    /// <summary>A manager's report without a quorum: displayed, but not counted.</summary>
    Hint,

    /// <summary>A declared member: one vote towards a majority.</summary>
    Member,

    /// <summary>A manager's report backed by a quorum: decisive.</summary>
    Quorum,
}
