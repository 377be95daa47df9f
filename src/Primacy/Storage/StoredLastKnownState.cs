using System.Text.Json.Serialization;
using Primacy.Topology;

namespace Primacy.Storage;

internal sealed record StoredLastKnownState
{
    public required ServerRole Role { get; init; }

    public required string System { get; init; }

    public int? Major { get; init; }

    public uint? Timeline { get; init; }

    public required string Lsn { get; init; }

    public required DateTimeOffset LsnAdvancedAt { get; init; }

    public DateTimeOffset? ReplayPendingSince { get; init; }

    public string? AwaitsAfter { get; init; }

    public DateTimeOffset? AwaitsSince { get; init; }

    public required DateTimeOffset RoleSince { get; init; }

    public required bool RoleChanged { get; init; }

    public uint? StandbyTimeline { get; init; }

    [JsonPropertyName("answers_since")]
    public DateTimeOffset? ReachableSince { get; init; }

    [JsonPropertyName("answered_until")]
    public DateTimeOffset? PreviouslyReachableUntil { get; init; }

    public DateTimeOffset? UnwatchedSince { get; init; }

    public DateTimeOffset? ClockSetBackAt { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStreaming { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasRefused { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasRejectedLogin { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOutdated { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool WasFenced { get; init; }

    public DateTimeOffset? FenceChosenAfter { get; init; }

    public DateTimeOffset? StartedAt { get; init; }

    [JsonPropertyName("start_seen_at")]
    public DateTimeOffset? StartObservedAt { get; init; }

    [JsonPropertyName("former_seen_at")]
    public DateTimeOffset? PreviousPostmasterSeenAt { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? PreviousPostmasterLsn { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public StoredDowntime? EarlierDowntime { get; init; }

    public DateTimeOffset? OtherRoleSeenAt { get; init; }

    [JsonPropertyName("followed")]
    public string? FollowedPrimary { get; init; }

    public string? Source { get; init; }

    public DateTimeOffset? SideChangedAt { get; init; }

    public required DateTimeOffset SeenAt { get; init; }

    public string? Address { get; init; }

    [JsonPropertyName("replicates_as")]
    public string? ApplicationName { get; init; }
}

internal sealed record StoredDivergedMember
{
    public required string Instance { get; init; }

    [JsonPropertyName("head")]
    public required string BranchPrimary { get; init; }

    [JsonPropertyName("against")]
    public required string OtherPrimary { get; init; }

    public uint? Timeline { get; init; }

    [JsonPropertyName("against_timeline")]
    public uint? OtherTimeline { get; init; }

    public string? Fork { get; init; }

    [JsonPropertyName("reached")]
    public required string ReachedLsn { get; init; }

    public required DateTimeOffset At { get; init; }

    public DateTimeOffset? StartedAt { get; init; }

    public DateTimeOffset? HistoryWrittenAt { get; init; }

    [JsonPropertyName("trail")]
    public StoredPostmasterHistory? Postmasters { get; init; }
}

internal sealed record StoredPostmasterHistory(
    DateTimeOffset StartedAt,
    DateTimeOffset? SeenAt = null,
    [property: JsonPropertyName("former_seen_at")] DateTimeOffset? PreviousSeenAt = null
);

internal sealed record StoredDowntime(DateTimeOffset SeenAt, DateTimeOffset StartedAt);
