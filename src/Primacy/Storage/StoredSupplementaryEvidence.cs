using System.Text.Json.Serialization;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>Stored form of the evidence beyond probes.</summary>
internal sealed record StoredSupplementaryEvidence(
    IReadOnlyList<StoredTimelineHistory> Lineages,
    IReadOnlyList<StoredWalComparison> Comparisons,
    IReadOnlyList<StoredManagerReport> Claims
)
{
    public static StoredSupplementaryEvidence Of(SupplementaryEvidence evidence) =>
        new(
            [.. evidence.TimelineHistories.Select(StoredTimelineHistory.Of)],
            [.. evidence.WalComparisons.Select(StoredWalComparison.Of)],
            [.. evidence.ManagerReports.Select(StoredManagerReport.Of)]
        );

    public SupplementaryEvidence ToEvidence() =>
        new()
        {
            TimelineHistories = Lineages.Select(history => history.ToHistory()).ToEquatableArray(),
            WalComparisons = Comparisons.Select(comparison => comparison.ToComparison()).ToEquatableArray(),
            ManagerReports = Claims.Select(report => report.ToReport()).ToEquatableArray(),
        };
}

/// <summary>Stored form of an HA manager's report.</summary>
internal sealed record StoredManagerReport
{
    public required string Manager { get; init; }

    public required string Source { get; init; }

    public required DateTimeOffset At { get; init; }

    public required bool HasQuorum { get; init; }

    /// <summary>False in rows that were written before the property existed.</summary>
    public bool MayDecide { get; init; }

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

    public string? Fault { get; init; }

    public static StoredManagerReport Of(ManagerReport report) =>
        new()
        {
            Manager = report.Manager,
            Source = report.Source,
            At = report.At,
            HasQuorum = report.HasQuorum,
            MayDecide = report.CanHaveQuorum,
            IsPaused = report.IsPaused,
            IsPartial = report.IsPartial,
            IsStandbyCluster = report.IsStandbyCluster,
            IsRouter = report.IsRouter,
            CanBeMoved = report.CanBeMoved,
            Members = [.. report.Members.Select(StoredReportedMember.Of)],
            Fault = report.Error,
        };

    public ManagerReport ToReport() =>
        new()
        {
            Manager = Manager,
            Source = Source,
            At = At,
            HasQuorum = HasQuorum,
            CanHaveQuorum = MayDecide,
            IsPaused = IsPaused,
            IsPartial = IsPartial,
            IsStandbyCluster = IsStandbyCluster,
            IsRouter = IsRouter,
            CanBeMoved = CanBeMoved,
            Members = Members.Select(member => member.ToMember()).ToEquatableArray(),
            Error = Fault,
        };
}

/// <summary>Stored form of a server in an HA manager's report.</summary>
internal sealed record StoredReportedMember(
    string Name,
    string State,
    string? Host = null,
    int? Port = null,
    ServerRole? Role = null
)
{
    public static StoredReportedMember Of(ReportedMember member) =>
        new(member.Name, member.State, member.Host, member.Port, member.Role);

    public ReportedMember ToMember() => new(Name, Host, Port, Role, State);
}

/// <summary>Stored form of a comparison of two instances' WAL.</summary>
internal sealed record StoredWalComparison
{
    public required string One { get; init; }

    public required string Other { get; init; }

    public required DateTimeOffset At { get; init; }

    public required DateTimeOffset OneStartedAt { get; init; }

    public required DateTimeOffset OtherStartedAt { get; init; }

    public required WalRelation Kinship { get; init; }

    public string? Fork { get; init; }

    public string? From { get; init; }

    public string? To { get; init; }

    public StoredTransactionCounts? OneWrote { get; init; }

    public StoredTransactionCounts? OtherWrote { get; init; }

    public string? Why { get; init; }

    public IReadOnlyList<StoredMissingPrivilege>? Missing { get; init; }

    public static StoredWalComparison Of(WalComparison pair) =>
        new()
        {
            One = pair.One.Name,
            Other = pair.Other.Name,
            At = pair.At,
            OneStartedAt = pair.OneStartedAt,
            OtherStartedAt = pair.OtherStartedAt,
            Kinship = pair.Relation,
            Fork = pair.Fork?.ToString(),
            From = pair.From?.ToString(),
            To = pair.To?.ToString(),
            OneWrote = StoredTransactionCounts.Of(pair.OneWrote),
            OtherWrote = StoredTransactionCounts.Of(pair.OtherWrote),
            Why = pair.UnknownReason,
            Missing = StoredMissingPrivilege.Of(pair.MissingPrivileges),
        };

    public WalComparison ToComparison() =>
        new()
        {
            One = new InstanceId(One),
            Other = new InstanceId(Other),
            At = At,
            OneStartedAt = OneStartedAt,
            OtherStartedAt = OtherStartedAt,
            Relation = Kinship,
            Fork = StoredLsn.Read(Fork),
            From = StoredLsn.Read(From),
            To = StoredLsn.Read(To),
            OneWrote = OneWrote?.ToCounts(),
            OtherWrote = OtherWrote?.ToCounts(),
            UnknownReason = Why,
            MissingPrivileges = StoredMissingPrivilege.Read(Missing),
        };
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

    public IReadOnlyList<StoredMissingPrivilege>? Missing { get; init; }

    public StoredWalDirectoryState? WalFiles { get; init; }

    public static StoredTimelineHistory Of(TimelineHistory history) =>
        new()
        {
            Instance = history.Instance.Name,
            At = history.At,
            StartedAt = history.StartedAt,
            Timeline = history.Timeline?.Value,
            Switches = history.Switches is { } switches ? [.. switches.Select(StoredTimelineSwitch.Of)] : null,
            HistoryWrittenAt = history.HistoryWrittenAt,
            WalFiles = StoredWalDirectoryState.Of(history.WalFiles),
            Missing = StoredMissingPrivilege.Of(history.MissingPrivileges),
        };

    public TimelineHistory ToHistory() =>
        new()
        {
            Instance = new InstanceId(Instance),
            At = At,
            StartedAt = StartedAt,
            Timeline = Timeline is { } timeline ? new TimelineId(timeline) : null,
            Switches = Switches?.Select(left => left.ToSwitch()).ToEquatableArray(),
            HistoryWrittenAt = HistoryWrittenAt,
            WalFiles = WalFiles?.ToFiles(),
            MissingPrivileges = StoredMissingPrivilege.Read(Missing),
        };
}

/// <summary>Stored form of a timeline switch.</summary>
internal sealed record StoredTimelineSwitch(uint Parent, string At, string Reason)
{
    public static StoredTimelineSwitch Of(TimelineSwitch left) =>
        new(left.Parent.Value, left.At.ToString(), left.Reason);

    public TimelineSwitch ToSwitch() => new(new TimelineId(Parent), Lsn.Parse(At), Reason);
}

/// <summary>Stored form of the state of an instance's pg_wal directory.</summary>
internal sealed record StoredWalDirectoryState(DateTimeOffset ReadAt, DateTimeOffset OldestAt, string Begin)
{
    public static StoredWalDirectoryState? Of(WalDirectoryState? files) =>
        files is null ? null : new(files.ReadAt, files.OldestFileAt, files.FirstLsn.ToString());

    public WalDirectoryState ToFiles() => new(ReadAt, OldestAt, Lsn.Parse(Begin));
}
