using System.Text.Json.Serialization;
using Primacy.Topology;

namespace Primacy.Storage;

internal sealed record StoredSupplementaryEvidence(
    [property: JsonPropertyName("lineages")] IReadOnlyList<StoredTimelineHistory> TimelineHistories,
    [property: JsonPropertyName("comparisons")] IReadOnlyList<StoredWalComparison> WalComparisons,
    [property: JsonPropertyName("claims")] IReadOnlyList<StoredManagerReport> ManagerReports,
    StoredCommitPause? CommitPause = null,
    IReadOnlyList<StoredAddressReport>? Addresses = null
);

internal sealed record StoredAddressReport(
    string Address,
    AddressOrigin Origin,
    DateTimeOffset? At = null,
    StoredReachedServer? Server = null,
    string? Error = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsOwnLoginRejected = false,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsFailureAnswered = false,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsIntermittent = false,
    bool HasWorked = false,
    DateTimeOffset? FailingSince = null
);

internal sealed record StoredReachedServer(
    DateTimeOffset StartedAt,
    bool IsInRecovery,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsFenced = false,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsSynchronous = false
);

internal sealed record StoredCommitPause(
    string Instance,
    string Fork,
    string To,
    DateTimeOffset At,
    DateTimeOffset? LastBefore = null,
    bool WasSteady = false,
    DateTimeOffset? FirstAfter = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsUnreadable = false
);

internal sealed record StoredManagerReport
{
    public required string Manager { get; init; }

    public required string Source { get; init; }

    public required DateTimeOffset At { get; init; }

    public required bool HasQuorum { get; init; }

    /// <summary>False in rows that were written before the property existed.</summary>
    [JsonPropertyName("may_decide")]
    public bool CanHaveQuorum { get; init; }

    public required bool IsPaused { get; init; }

    /// <summary>False in rows that were written before the property existed.</summary>
    public bool IsPartial { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStandbyCluster { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsRouter { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool CanBeMoved { get; init; }

    public required IReadOnlyList<StoredReportedMember> Members { get; init; }

    public IReadOnlyList<string>? SilentMembers { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsLeaderWithoutDcs { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? DcsError { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsLockOverdue { get; init; }

    [JsonPropertyName("fault")]
    public string? Error { get; init; }
}

internal sealed record StoredReportedMember(
    string Name,
    string State,
    string? Host = null,
    int? Port = null,
    ServerRole? Role = null
);

internal sealed record StoredWalComparison
{
    public required string One { get; init; }

    public required string Other { get; init; }

    public required DateTimeOffset At { get; init; }

    public required DateTimeOffset OneStartedAt { get; init; }

    public required DateTimeOffset OtherStartedAt { get; init; }

    [JsonPropertyName("kinship")]
    public required WalRelation Relation { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsForkRecycled { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? OlderTransactionIds { get; init; }

    public string? Fork { get; init; }

    public string? From { get; init; }

    public string? To { get; init; }

    public StoredTransactionCounts? OneWrote { get; init; }

    public StoredTransactionCounts? OtherWrote { get; init; }

    [JsonPropertyName("why")]
    public string? UnknownReason { get; init; }

    [JsonPropertyName("missing")]
    public IReadOnlyList<StoredMissingPrivilege>? MissingPrivileges { get; init; }
}

/// <summary>
/// Stored form of an instance's timeline history. Null switches mean that the history could not be read.
/// </summary>
internal sealed record StoredTimelineHistory
{
    public required string Instance { get; init; }

    public required DateTimeOffset At { get; init; }

    public required DateTimeOffset StartedAt { get; init; }

    public uint? Timeline { get; init; }

    public IReadOnlyList<StoredTimelineSwitch>? Switches { get; init; }

    public DateTimeOffset? HistoryWrittenAt { get; init; }

    [JsonPropertyName("missing")]
    public IReadOnlyList<StoredMissingPrivilege>? MissingPrivileges { get; init; }

    public StoredWalDirectoryState? WalFiles { get; init; }
}

internal sealed record StoredTimelineSwitch(uint Parent, string At, string Reason);

internal sealed record StoredWalDirectoryState(
    DateTimeOffset ReadAt,
    [property: JsonPropertyName("oldest_at")] DateTimeOffset OldestFileAt,
    [property: JsonPropertyName("begin")] string FirstLsn,
    ulong? SegmentBytes = null
);
