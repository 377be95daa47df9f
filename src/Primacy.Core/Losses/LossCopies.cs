using Primacy.Export.RowComparison;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>The places that have the commits of an abandoned branch, and the state of their saving.</summary>
internal sealed record LossCopies
{
    /// <summary>The members that had the branch, and were not seen to be rewound or rebuilt since.</summary>
    public EquatableArray<InstanceId> Holders { get; init; }

    /// <summary>The position after which no holder has anything; null if unknown.</summary>
    public Lsn? HeldTo { get; init; }

    /// <summary>True if one of the holders answers, so that its rows can be exported over the network.</summary>
    public bool IsReadable { get; init; }

    /// <summary>True if the former primary has the rewind hook, and its WAL is still to be fetched.</summary>
    public bool AwaitsHook { get; init; }

    /// <summary>The reason why WAL that was found on a member is not saved, in sentences; null if none is.</summary>
    public string? FetchObstacle { get; init; }

    /// <summary>True if a member may have kept its WAL, but Primacy's role may not read that.</summary>
    public bool IsFetchRefused { get; init; }

    /// <summary>
    /// True if the former primary's hook may have saved more than was fetched, in a place that Primacy cannot see. It
    /// is not stored.
    /// </summary>
    public bool MayHaveHiddenCopy { get; init; }

    /// <summary>True if the former primary was removed from the cluster.</summary>
    public bool IsWriterGone { get; init; }

    /// <summary>
    /// The start of a reading that may still add to it: a fetch, a decoding, or the first questions to the servers.
    /// Null if none is running. It is not stored.
    /// </summary>
    public DateTimeOffset? ReadingSince { get; init; }

    /// <summary>
    /// The first answer of a holder while only a position indicates the loss; otherwise null. It is not stored.
    /// </summary>
    public DateTimeOffset? CountableSince { get; init; }

    /// <summary>The best export on each host.</summary>
    public EquatableArray<LossExport> Exports { get; init; }

    /// <summary>The saved WAL that reaches furthest; null if none has a commit of the branch.</summary>
    public LossRecording? Recording { get; init; }

    /// <summary>
    /// The replica of Primacy that was the leader, and so the one to record, when the branch was last seen. Null if it
    /// was this one, or has since reported what it has.
    /// </summary>
    public string? SilentReplica { get; init; }

    /// <summary>The reason why a rescue has failed, as a sentence; null if none has.</summary>
    public string? Failure { get; init; }
}

/// <summary>A directory with the export of a loss.</summary>
/// <param name="Host">The host of a rescue, or another replica of Primacy; null if this service has it.</param>
/// <param name="Gaps">The parts that it lacks, one sentence each.</param>
internal sealed record LossExport(string? Host, string Path, long Commits, EquatableArray<string> Gaps)
{
    /// <summary>The name in the files of the lost side, merge.NAME.data; null if unknown.</summary>
    public string? Side { get; init; }

    /// <summary>True if its only gap, if any, is what was committed after the end of its recording.</summary>
    public bool HasAllRows { get; init; }

    public bool IsOnReplica { get; init; }

    /// <summary>Null if it lacks none, or is on another host. It is not stored, but read from the export.</summary>
    public OversizedRows? Oversized { get; init; }
}

/// <summary>A directory with WAL of a loss.</summary>
/// <param name="Replica">The replica of Primacy that has it; null for this one.</param>
/// <param name="Obstacle">The reason why it has yielded no export, as a sentence; null if none is known.</param>
internal sealed record LossRecording(string? Replica, string Path, string? Obstacle)
{
    /// <summary>True if the saved WAL begins after the fork, or may end before an observed position.</summary>
    public bool IsPartial { get; init; }

    /// <summary>True if the saved WAL begins after the fork, so that no machine can derive an export from it.</summary>
    public bool LacksFork { get; init; }

    /// <summary>True if it was decoded, and its rows can be read but not merged.</summary>
    public bool HasNoScript { get; init; }
}
