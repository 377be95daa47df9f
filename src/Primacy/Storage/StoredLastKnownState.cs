using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>Stored form of an instance's last known state.</summary>
internal sealed record StoredLastKnownState
{
    public required ServerRole Role { get; init; }

    public required string System { get; init; }

    public uint? Timeline { get; init; }

    public required string Lsn { get; init; }

    public required DateTimeOffset LsnAdvancedAt { get; init; }

    public DateTimeOffset? ReplayPendingSince { get; init; }

    public string? AwaitsAfter { get; init; }

    public DateTimeOffset? AwaitsSince { get; init; }

    public required DateTimeOffset RoleSince { get; init; }

    public required bool RoleChanged { get; init; }

    public uint? StandbyTimeline { get; init; }

    public DateTimeOffset? AnswersSince { get; init; }

    public DateTimeOffset? AnsweredUntil { get; init; }

    public bool? IsStreaming { get; init; }

    public DateTimeOffset? StartedAt { get; init; }

    public DateTimeOffset? StartSeenAt { get; init; }

    public DateTimeOffset? FormerSeenAt { get; init; }

    public DateTimeOffset? OtherRoleSeenAt { get; init; }

    public string? Followed { get; init; }

    public string? Source { get; init; }

    public DateTimeOffset? SideChangedAt { get; init; }

    public required DateTimeOffset SeenAt { get; init; }

    public string? Address { get; init; }

    public string? ReplicatesAs { get; init; }

    public static StoredLastKnownState Of(LastKnownState remembered) =>
        new()
        {
            Role = remembered.Role,
            System = remembered.System.ToString(),
            Timeline = remembered.Timeline?.Value,
            Lsn = remembered.Lsn.ToString(),
            LsnAdvancedAt = remembered.LsnAdvancedAt,
            ReplayPendingSince = remembered.ReplayPendingSince,
            AwaitsAfter = remembered.Awaits?.After.ToString(),
            AwaitsSince = remembered.Awaits?.Since,
            RoleSince = remembered.RoleSince,
            RoleChanged = remembered.RoleChanged,
            StandbyTimeline = remembered.StandbyTimeline?.Value,
            AnswersSince = remembered.ReachableSince,
            AnsweredUntil = remembered.PreviouslyReachableUntil,
            IsStreaming = remembered.IsStreaming ? true : null,
            StartedAt = remembered.StartedAt,
            StartSeenAt = remembered.StartObservedAt,
            FormerSeenAt = remembered.PreviousPostmasterSeenAt,
            OtherRoleSeenAt = remembered.OtherRoleSeenAt,
            Followed = remembered.FollowedPrimary?.Name,
            Source = remembered.Source?.Name,
            SideChangedAt = remembered.SideChangedAt,
            SeenAt = remembered.SeenAt,
            Address = remembered.Address,
            ReplicatesAs = remembered.ApplicationName,
        };

    public LastKnownState ToState(InstanceId instance) =>
        new()
        {
            Instance = instance,
            Role = Role,
            System = new SystemIdentifier(StoredNumber.Read(System)),
            Timeline = Timeline is { } timeline ? new TimelineId(timeline) : null,
            Lsn = Primacy.Topology.Lsn.Parse(Lsn),
            LsnAdvancedAt = LsnAdvancedAt,
            ReplayPendingSince = ReplayPendingSince,
            Awaits = (StoredLsn.Read(AwaitsAfter), AwaitsSince) is ({ } after, { } since) ? new(after, since) : null,
            RoleSince = RoleSince,
            RoleChanged = RoleChanged,
            StandbyTimeline = StandbyTimeline is { } followed ? new TimelineId(followed) : null,
            ReachableSince = AnswersSince,
            PreviouslyReachableUntil = AnsweredUntil,
            IsStreaming = IsStreaming ?? false,
            StartedAt = StartedAt,
            StartObservedAt = StartSeenAt,
            PreviousPostmasterSeenAt = FormerSeenAt,
            OtherRoleSeenAt = OtherRoleSeenAt,
            FollowedPrimary = Followed is { } head ? new InstanceId(head) : null,
            Source = Source is { } source ? new InstanceId(source) : null,
            SideChangedAt = SideChangedAt,
            SeenAt = SeenAt,
            Address = Address,
            ApplicationName = ReplicatesAs,
        };
}

/// <summary>Stored form of a diverged member.</summary>
internal sealed record StoredDivergedMember
{
    public required string Instance { get; init; }

    public required string Head { get; init; }

    public required string Against { get; init; }

    public uint? Timeline { get; init; }

    public uint? AgainstTimeline { get; init; }

    public string? Fork { get; init; }

    public required string Reached { get; init; }

    public required DateTimeOffset At { get; init; }

    public DateTimeOffset? StartedAt { get; init; }

    public DateTimeOffset? HistoryWrittenAt { get; init; }

    public StoredPostmasterHistory? Trail { get; init; }

    public static StoredDivergedMember Of(DivergedMember diverged) =>
        new()
        {
            Instance = diverged.Instance.Name,
            Head = diverged.BranchPrimary.Name,
            Against = diverged.OtherPrimary.Name,
            Timeline = diverged.Timeline?.Value,
            AgainstTimeline = diverged.OtherTimeline?.Value,
            Fork = diverged.Fork?.ToString(),
            Reached = diverged.ReachedLsn.ToString(),
            At = diverged.At,
            StartedAt = diverged.StartedAt,
            HistoryWrittenAt = diverged.HistoryWrittenAt,
            Trail = StoredPostmasterHistory.Of(diverged.Postmasters),
        };

    public DivergedMember ToDivergedMember() =>
        new()
        {
            Instance = new InstanceId(Instance),
            BranchPrimary = new InstanceId(Head),
            OtherPrimary = new InstanceId(Against),
            Timeline = Timeline is { } own ? new TimelineId(own) : null,
            OtherTimeline = AgainstTimeline is { } other ? new TimelineId(other) : null,
            Fork = StoredLsn.Read(Fork),
            ReachedLsn = Lsn.Parse(Reached),
            At = At,
            StartedAt = StartedAt,
            HistoryWrittenAt = HistoryWrittenAt,
            Postmasters = Trail?.ToHistory(),
        };
}

/// <summary>Stored form of the times at which an instance's postmasters were last seen.</summary>
internal sealed record StoredPostmasterHistory(
    DateTimeOffset StartedAt,
    DateTimeOffset? SeenAt = null,
    DateTimeOffset? FormerSeenAt = null
)
{
    public static StoredPostmasterHistory? Of(PostmasterHistory? trail) =>
        trail is null ? null : new(trail.StartedAt, trail.SeenAt, trail.PreviousSeenAt);

    public PostmasterHistory ToHistory() => new(StartedAt, SeenAt, FormerSeenAt);
}
