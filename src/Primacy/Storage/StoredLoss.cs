using System.Text.Json.Serialization;
using Primacy.Losses;
using Primacy.Topology;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Primacy.Storage;

/// <summary>A loss. Its count follows from its readings, and is written only for earlier versions.</summary>
/// <param name="Readings">Null if there are none, and up to version 0.9.</param>
/// <param name="Estimate">Null after version 0.9.</param>
/// <param name="WithoutClientsTo">Null after version 0.9.</param>
/// <param name="OnlyExport">The only export of version 0.3; null since then.</param>
internal sealed record StoredLoss(
    string Instance,
    string Kept,
    uint? Timeline,
    string? Fork,
    string? Split,
    string? Reached,
    long? Commits,
    [property: JsonPropertyName("is_exact")] bool ReachesEnd,
    IReadOnlyList<string> Holders,
    bool IsReadable,
    IReadOnlyList<StoredLostTable> Tables,
    string? Failure,
    IReadOnlyList<StoredLossMerge> Merges,
    [property: JsonPropertyName("outcome")] string? OutcomeText,
    IReadOnlyList<string>? Databases = null,
    [property: JsonPropertyName("export"), JsonIgnore(Condition = WhenWritingNull)] StoredLossExport? OnlyExport = null,
    IReadOnlyList<StoredLossExport>? Exports = null,
    StoredLossRecording? Recording = null,
    LossEnding? OutcomeKind = null,
    string? System = null,
    string? Lineage = null,
    string? SeenAt = null,
    [property: JsonPropertyName("counted_to")] string? To = null,
    string? LastCommit = null,
    bool? IsShutdownAtFork = null,
    bool WasSynchronous = false,
    CommitSetting LowestSetting = default,
    [property: JsonIgnore(Condition = WhenWritingDefault)] long CaughtUp = 0,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsEscalated = false,
    // Version 0.5 has not stored it, so its losses may have grown.
    bool HasGrown = true,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsTwin = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] string? RecoveryTarget = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool WasSeenToStop = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool AwaitsHook = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] ClusterPlatform Platform = default,
    [property: JsonIgnore(Condition = WhenWritingDefault)] int UndoneDismissals = 0,
    [property: JsonIgnore(Condition = WhenWritingDefault)] string? FetchObstacle = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool HasUnsentNews = false,
    [property: JsonIgnore(Condition = WhenWritingNull)] StoredLossEstimate? Estimate = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsDisplacedByRestore = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] StoredBranchRevert? Revert = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] string? Since = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] string? Until = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsRest = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] string? CutOffAt = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] long Bookkeeping = 0,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsFetchRefused = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsWriterGone = false,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? HeldTo = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] StoredCommitPeriod? Period = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? WithoutClientsTo = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool HadNoClient = false,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? SilentReplica = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Security = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] IReadOnlyList<StoredLossReading>? Readings = null
);

internal sealed record StoredLossReading(
    ReadingSource Source,
    [property: JsonIgnore(Condition = WhenWritingNull)] long? Commits = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] CountBound Bound = default,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? From = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? To = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? LastCommit = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool ReachesEnd = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] ReadingContent Content = default,
    [property: JsonIgnore(Condition = WhenWritingDefault)] long Bookkeeping = 0,
    [property: JsonIgnore(Condition = WhenWritingNull)] StoredCommitPeriod? Period = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] IReadOnlyList<StoredLostTable>? Tables = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] IReadOnlyList<string>? Databases = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] IReadOnlyList<string>? Prepared = null
);

internal sealed record StoredCommitPeriod(string First, string Last);

internal sealed record StoredLossEstimate(string LastCommit, long Confirmed);

internal sealed record StoredLostTable(string Database, string Name, long Inserted, long Updated, long Deleted);

internal sealed record StoredLossExport(
    string? Host,
    string Path,
    long Commits,
    IReadOnlyList<string>? Gaps,
    string? Side = null,
    bool HasAllRows = false,
    bool IsOnReplica = false
);

internal sealed record StoredLossRecording(
    string? Replica,
    string Path,
    string? Obstacle,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsPartial = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool HasNoScript = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool LacksFork = false
);

internal sealed record StoredBranchRevert(string At, string? FormerStart);

internal sealed record StoredLossMerge(
    string Database,
    string At,
    long Carried,
    long Held,
    long Exported,
    string? End = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Lineage = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? CommittedBefore = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] long Skipped = 0,
    [property: JsonIgnore(Condition = WhenWritingDefault)] long Listed = 0,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? SeenAt = null
);

internal sealed record StoredBranchTracker(
    IReadOnlyList<StoredLiveBranch> Branches,
    uint? FirstTimeline,
    IReadOnlyList<string> Histories
);

internal sealed record StoredLiveBranch(
    string Instance,
    string System,
    uint? Timeline,
    string? Lineage,
    string? Reached,
    string? SeenAt,
    string? StartedAt
);

/// <summary>A loss in the Lease.</summary>
/// <param name="At">The time of its last change.</param>
internal sealed record StoredSharedLoss(string Replica, string Cluster, DateTimeOffset At, StoredLoss Loss);
