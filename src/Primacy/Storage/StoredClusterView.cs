using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Topology;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Primacy.Storage;

/// <summary>
/// Stored form of a cluster view, which includes all inputs of the analysis, so that it can be repeated.
/// </summary>
internal sealed record StoredClusterView
{
    public string? System { get; init; }

    public required IReadOnlyList<StoredMember> Members { get; init; }

    [JsonPropertyName("testimony")]
    public StoredSupplementaryEvidence? Evidence { get; init; }

    [JsonPropertyName("strays")]
    public IReadOnlyList<StoredDivergedMember>? DivergedMembers { get; init; }

    public IReadOnlyList<StoredAlias>? Aliases { get; init; }

    [JsonIgnore(Condition = WhenWritingDefault)]
    public bool InPods { get; init; }

    public static string Write(ClusterView view) =>
        JsonSerializer.Serialize(view.ToStored(), ClusterViewJson.Default.StoredClusterView);

    public static ClusterView Read(string cluster, DateTimeOffset at, string json) =>
        JsonSerializer.Deserialize(json, ClusterViewJson.Default.StoredClusterView)?.ToView(cluster, at)
        ?? throw new FormatException("a cluster view is null");
}

internal sealed record StoredAlias(string Name, string Server);

internal sealed record StoredMember
{
    public required string Name { get; init; }

    public required string Host { get; init; }

    public required int Port { get; init; }

    public StoredObservation? Newest { get; init; }

    [JsonPropertyName("remembered")]
    public StoredLastKnownState? LastKnown { get; init; }
}

/// <summary>Stored form of an observation: the server's state, or the reason for which it is unknown.</summary>
internal sealed record StoredObservation
{
    public required DateTimeOffset At { get; init; }

    public required TimeSpan Took { get; init; }

    public ProbeFailure? Failure { get; init; }

    public string? Detail { get; init; }

    public StoredServerState? State { get; init; }
}

internal sealed record StoredMissingPrivilege([property: JsonPropertyName("what")] string Description, string Grant);

internal sealed record StoredServerState
{
    public required ServerRole Role { get; init; }

    [JsonPropertyName("read_only"), JsonIgnore(Condition = WhenWritingDefault)]
    public bool IsReadOnly { get; init; }

    public required string System { get; init; }

    public uint? Timeline { get; init; }

    public required string Lsn { get; init; }

    public string? ReceivedLsn { get; init; }

    public string? RecoveryEnd { get; init; }

    [JsonIgnore(Condition = WhenWritingDefault)]
    public bool WasStreaming { get; init; }

    public required DateTimeOffset StartedAt { get; init; }

    public required int Version { get; init; }

    public string? ClusterName { get; init; }

    public string? Address { get; init; }

    public int? Clients { get; init; }

    public double? LagSeconds { get; init; }

    [JsonIgnore(Condition = WhenWritingDefault)]
    public bool HasArchive { get; init; }

    public StoredUpstream? Upstream { get; init; }

    public StoredConnectionUsage? Usage { get; init; }

    [JsonPropertyName("logins_time_out"), JsonIgnore(Condition = WhenWritingDefault)]
    public bool AreLoginsFailing { get; init; }

    public string? LoginError { get; init; }

    public IReadOnlyList<string>? NameAddresses { get; init; }

    [JsonPropertyName("behind_proxy"), JsonIgnore(Condition = WhenWritingDefault)]
    public bool IsBehindProxy { get; init; }

    public string? SynchronousStandbyNames { get; init; }

    public string? ClosedDatabases { get; init; }

    [JsonPropertyName("marked_databases"), JsonIgnore(Condition = WhenWritingDefault)]
    public bool HasMarkedDatabases { get; init; }

    [JsonIgnore(Condition = WhenWritingDefault)]
    public int Managers { get; init; }

    [JsonIgnore(Condition = WhenWritingDefault)]
    public double ReplayDelaySeconds { get; init; }

    [JsonPropertyName("replay_paused"), JsonIgnore(Condition = WhenWritingDefault)]
    public bool IsReplayPaused { get; init; }

    [JsonPropertyName("paused_by_limit")]
    public bool? IsPausedByLimit { get; init; }

    public string? RecoveryTarget { get; init; }

    [JsonIgnore(Condition = WhenWritingDefault)]
    public int ReplayWait { get; init; }

    [JsonIgnore(Condition = WhenWritingDefault)]
    public bool HasPrimaryConninfo { get; init; }

    [JsonPropertyName("commits_wait"), JsonIgnore(Condition = WhenWritingDefault)]
    public bool CommitsWaitForStandbys { get; init; }

    [JsonPropertyName("clock_offset_ticks"), JsonIgnore(Condition = WhenWritingDefault)]
    public long ClockOffset { get; init; }

    public IReadOnlyList<StoredStandby>? Standbys { get; init; }

    [JsonPropertyName("missing")]
    public IReadOnlyList<StoredMissingPrivilege>? MissingPrivileges { get; init; }
}

internal sealed record StoredConnectionUsage(
    int Free,
    [property: JsonPropertyName("waiting")] int WaitingForStandbys,
    [property: JsonPropertyName("longest_seconds")] double LongestWaitSeconds,
    [property: JsonPropertyName("disk_full")] bool IsDiskFull = false,
    [property: JsonPropertyName("wrapped")] string? WrappedDatabase = null,
    [property: JsonPropertyName("read_only")] string? ReadOnlyDatabases = null,
    string? ClientAddresses = null,
    DateTimeOffset? CountedAt = null
);

/// <summary>Stored form of a standby in its upstream's pg_stat_replication.</summary>
internal sealed record StoredStandby(
    string ApplicationName,
    string State,
    string SyncState,
    string? ClientAddress = null,
    string? ReplayLsn = null,
    [property: JsonPropertyName("silent_seconds")] double? SecondsSinceReply = null,
    [property: JsonPropertyName("logical"), JsonIgnore(Condition = WhenWritingDefault)] bool IsLogical = false
);

/// <summary>Stored form of a standby's WAL receiver.</summary>
internal sealed record StoredUpstream(
    string Status,
    string? Host = null,
    int? Port = null,
    string? ApplicationName = null,
    string? SlotName = null,
    [property: JsonPropertyName("silent_seconds")] double? SecondsSinceMessage = null
);
