using System.Text.Json.Serialization;
using Primacy.Topology;

namespace Primacy.Web.Api;

/// <summary>An instance of a cluster: its answer, or the reason for having none and its last known state.</summary>
internal sealed record InstanceReport
{
    public required string Name { get; init; }

    public required string Host { get; init; }

    public required int Port { get; init; }

    /// <summary>The parameters of libpq that verify the server, "sslmode=verify-full …"; null for none.</summary>
    public string? Security { get; init; }

    /// <summary>primary, standby, failed, or unknown before the first probe has ended.</summary>
    public required string State { get; init; }

    /// <summary>The kind of failure, "timed-out"; null unless failed.</summary>
    public string? Failure { get; init; }

    /// <summary>The reason why there is no answer, as a sentence; null if there is one.</summary>
    public string? Detail { get; init; }

    /// <summary>
    /// The reported role: primary or standby; null without an answer. A failed probe never turns it into standby.
    /// </summary>
    public string? Role { get; init; }

    /// <summary>The role in the last answer. A failed instance that was a primary may still be one.</summary>
    public string? LastRole { get; init; }

    public DateTimeOffset? LastSeenAt { get; init; }

    public uint? Timeline { get; init; }

    public string? Lsn { get; init; }

    public bool? ReadOnly { get; init; }

    /// <summary>True if a fence or closed databases keep clients from writing; null without an answer.</summary>
    public bool? Fenced { get; init; }

    /// <summary>The guard that runs beside it; missing if none is seen.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public GuardReport? Guard { get; init; }

    /// <summary>As text, because JSON numbers hold 53 bits in most readers and this has 64.</summary>
    public string? SystemIdentifier { get; init; }

    /// <summary>PostgreSQL's version, "18.4".</summary>
    public string? Version { get; init; }

    /// <summary>The postmaster's start time, by the server's clock.</summary>
    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>Client connections, without those of Primacy.</summary>
    public int? Clients { get; init; }

    /// <summary>Seconds since the last replayed commit on a standby; 0 if it lacks no WAL, and on a primary.</summary>
    public double? LagSeconds { get; init; }

    /// <summary>The WAL of its primary that a standby has not replayed; null if no primary responds.</summary>
    public ulong? LagBytes { get; init; }

    /// <summary>The instance that it receives WAL from, or the host name if that is not a member.</summary>
    public string? Upstream { get; init; }

    public required IReadOnlyList<StandbyReport> Standbys { get; init; }

    public required IReadOnlyList<MissingReport> Missing { get; init; }

    /// <summary>The origin of its timeline; null if that was not read.</summary>
    public TimelineHistoryReport? Lineage { get; init; }

    /// <summary>The time of the newest probe.</summary>
    public DateTimeOffset? ObservedAt { get; init; }

    public double? TookMilliseconds { get; init; }

    public static InstanceReport From(ClusterView view, Member member, bool isStillOpen) =>
        new()
        {
            Name = member.Id.Name,
            Host = member.Instance.Host,
            Port = member.Instance.Port,
            Security = member.Instance.Security.Count > 0 ? string.Join(' ', member.Instance.Security) : null,
            State = member.State?.Role.Word ?? (member.Newest is null ? "unknown" : "failed"),
            Failure = member.Newest?.Failure?.Slug,
            Detail = member.State is null ? member.NoAnswerReason : null,
            Role = member.State?.Role.Word,
            LastRole = member.LastKnown?.Role.Word,
            LastSeenAt = member.LastKnown?.SeenAt,
            Timeline = member.State?.Timeline?.Value,
            Lsn = member.State?.Lsn.ToString(),
            ReadOnly = member.State?.IsReadOnly,
            Fenced = isStillOpen ? false : member.State?.IsFenced,
            Guard = member.State?.Usage?.Guard is { } guard
                ? new(guard.Holds, guard.DescribeLastHold(member.Id))
                : null,
            SystemIdentifier = member.State?.System.ToString(),
            Version = member.State?.Version.AsPostgresVersion,
            StartedAt = member.State?.StartedAt,
            Clients = member.State?.Clients,
            LagSeconds = ReplicationLag.Of(view, member) is { } lag ? lag.Seconds : member.State?.LagSeconds,
            LagBytes = ReplicationLag.Of(view, member)?.Bytes,
            Upstream = view.Replication.UpstreamOf(member)?.Id.Name ?? member.State?.Upstream?.Host,
            Standbys = [.. (member.State?.Standbys ?? []).Select(StandbyReport.From)],
            Missing =
            [
                .. (member.State?.MissingPrivileges ?? []).Select(right => new MissingReport(
                    right.Description,
                    right.Grant
                )),
            ],
            Lineage = TimelineHistoryReport.Of(view, member.Id),
            ObservedAt = member.Newest?.At,
            TookMilliseconds = member.Newest?.Took.TotalMilliseconds,
        };
}

/// <summary>A guard that makes the commits of a primary wait while it is cut off.</summary>
/// <param name="Holds">The number of times that it has done so since its start.</param>
/// <param name="LastHold">The last of them, in sentences; null if there was none.</param>
internal sealed record GuardReport(int Holds, string? LastHold);

/// <summary>The origin of an instance's timeline.</summary>
/// <param name="At">The time when it was read.</param>
/// <param name="Switches">Its ancestors, oldest first; null if the role may not read them.</param>
/// <param name="HistoryWrittenAt">The time when its history file was written, by the server's clock.</param>
/// <param name="WalFiles">The files in pg_wal; null if they may not be listed.</param>
internal sealed record TimelineHistoryReport(
    DateTimeOffset At,
    uint? Timeline,
    IReadOnlyList<SwitchReport>? Switches,
    DateTimeOffset? HistoryWrittenAt,
    WalFilesReport? WalFiles
)
{
    public static TimelineHistoryReport? Of(ClusterView view, InstanceId instance) =>
        view.Evidence.TimelineHistories.FirstOrDefault(one => one.Instance == instance) is { } found
            ? From(found)
            : null;

    static TimelineHistoryReport From(TimelineHistory history) =>
        new(
            history.At,
            history.Timeline?.Value,
            history.Switches is { } switches ? [.. switches.Select(SwitchReport.From)] : null,
            history.HistoryWrittenAt,
            WalFilesReport.From(history.WalFiles)
        );
}

/// <summary>Information that the monitoring role may not read.</summary>
/// <param name="What">The hidden information.</param>
/// <param name="Grant">The statement that grants access.</param>
internal sealed record MissingReport(string What, string Grant);

/// <summary>A WAL receiver as its upstream sees it, a row of pg_stat_replication.</summary>
internal sealed record StandbyReport(
    string ApplicationName,
    string? ClientAddress,
    string State,
    string SyncState,
    string? ReplayLsn
)
{
    public static StandbyReport From(StandbyLink link) =>
        new(link.ApplicationName, link.ClientAddress, link.State, link.SyncState, link.ReplayLsn?.ToString());
}

/// <summary>The point at which a timeline forked off its parent.</summary>
internal sealed record SwitchReport(uint Parent, string At, string Reason)
{
    public static SwitchReport From(TimelineSwitch left) => new(left.Parent.Value, left.At.ToString(), left.Reason);
}

/// <summary>The files in an instance's pg_wal, by the server's clock.</summary>
/// <param name="ReadAt">The time when they were listed.</param>
/// <param name="OldestAt">The last write to the oldest file.</param>
/// <param name="Begin">The start of the first segment.</param>
internal sealed record WalFilesReport(DateTimeOffset ReadAt, DateTimeOffset OldestAt, string Begin)
{
    public static WalFilesReport? From(WalDirectoryState? files) =>
        files is null ? null : new(files.ReadAt, files.OldestFileAt, files.FirstLsn.ToString());
}
