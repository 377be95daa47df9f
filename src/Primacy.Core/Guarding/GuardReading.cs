using Primacy.Topology;

namespace Primacy.Guarding;

/// <summary>All that the guard beside a running server has observed at one moment.</summary>
/// <param name="At">The time by a clock that is never set.</param>
/// <param name="StandbyNames">The value of synchronous_standby_names.</param>
internal sealed record GuardReading(TimeSpan At, ServerRole Role, string StandbyNames)
{
    /// <summary>The age of the service's latest statement on this server; null if it has no session.</summary>
    public TimeSpan? ServiceAge { get; init; }

    /// <summary>True if that statement reports a primary on a later timeline that is not fenced.</summary>
    public bool IsSuccessorSeenByService { get; init; }

    /// <summary>True if that statement reports that the service has tried every member, and found none.</summary>
    public bool IsClearedByService { get; init; }

    /// <summary>The connected servers that replay this one's WAL: no recorder, backup or subscriber.</summary>
    public EquatableArray<ConnectedStandby> Standbys { get; init; }

    /// <summary>The latest response of each other member, and of each witness.</summary>
    public EquatableArray<MemberResponse> Members { get; init; }

    /// <summary>The latest response of the local Patroni as the leader; null without one.</summary>
    public LeaderResponse? Leader { get; init; }

    /// <summary>True if a client's transaction has written, and has not ended.</summary>
    public bool HasWriters { get; init; }

    /// <summary>True if a client's commit has ended during the hold.</summary>
    public bool IsHoldBypassed { get; init; }

    /// <summary>True from <c>primacy guard --release</c> until the guard is armed again.</summary>
    public bool IsReleasedByPerson { get; init; }

    public Restraint Restraint => Restraints.Of(StandbyNames);
}

/// <summary>The means by which a server is kept from acknowledging commits.</summary>
internal enum Restraint
{
    None,
    Hold,

    /// <summary>A fence that the guard has set without proof of a successor, and that it lifts again.</summary>
    OwnFence,
    Fence,
}

/// <summary>The reader of a <see cref="Restraint"/>.</summary>
internal static class Restraints
{
    /// <summary>Reads a value of synchronous_standby_names.</summary>
    public static Restraint Of(string standbyNames) =>
        FenceSettings.Parse(standbyNames) is { } fence ? (fence.IsOfGuard ? Restraint.OwnFence : Restraint.Fence)
        : HoldSettings.Parse(standbyNames) is null ? Restraint.None
        : Restraint.Hold;
}

/// <summary>A row of pg_stat_replication.</summary>
/// <param name="Name">Its application_name.</param>
/// <param name="Reply">The time of its last reply. That is by its own clock, so only a change counts.</param>
/// <param name="IsBehind">True if it has not confirmed all WAL that was sent to it.</param>
internal sealed record ConnectedStandby(string Name, string Reply, bool IsBehind = false);

/// <summary>The latest response of a member. A refused connection and a rejected login are responses, too.</summary>
/// <param name="At">Its time; null if there was none.</param>
internal sealed record MemberResponse(TimeSpan? At, MemberRole Role = MemberRole.Unknown, uint Timeline = 0)
{
    /// <summary>True if it has refused the connection, or is starting or stopping.</summary>
    public bool IsDown { get; init; }

    /// <summary>False if it has only rejected the login, and so may be anything.</summary>
    public bool IsRoleKnown => IsDown || Role is not MemberRole.Unknown;

    /// <summary>The application_name with which a standby streams; null if it does not.</summary>
    public string? StreamsAs { get; init; }

    /// <summary>True for a witness of repmgr, which cannot be promoted.</summary>
    public bool IsWitness { get; init; }

    /// <summary>True for a witness that names the guarded server as the primary.</summary>
    public bool NamesThisPrimary { get; init; }
}

/// <summary>A response of the local Patroni as the leader.</summary>
/// <param name="Cycle">The second in which Patroni has last read its DCS, by its own clock.</param>
internal sealed record LeaderResponse(TimeSpan At, long Cycle);
