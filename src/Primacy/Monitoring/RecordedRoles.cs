using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>The recorded roles of a cluster's members over a period.</summary>
/// <param name="Observations">The recorded observations, oldest first.</param>
/// <param name="IsTruncated">Whether the beginning is missing, because there are too many.</param>
internal sealed record RecordedRoles(IReadOnlyList<ClusterRoles> Observations, bool IsTruncated)
{
    /// <summary>Enough for a day without many changes; otherwise, the latest changes.</summary>
    public const int ObservationsMax = 4000;
}

/// <summary>The roles of all members in one observation.</summary>
/// <param name="Members">The declared members.</param>
internal sealed record ClusterRoles(DateTimeOffset At, EquatableArray<InstanceRole> Members)
{
    public static ClusterRoles FromView(ClusterView view) =>
        new(
            view.At,
            [
                .. view.Members.Select(member => new InstanceRole(
                    member.Id,
                    RoleOf(view, member),
                    member.State is { } state ? state.Timeline : member.LastKnown?.Timeline
                )),
            ]
        );

    static ObservedRole RoleOf(ClusterView view, Member member) =>
        member.State switch
        {
            null when view.IsDown(member) => ObservedRole.Down,
            null when view.WasPrimary(member) => ObservedRole.UnreachablePrimary,
            null => ObservedRole.Unreachable,
            var state when view.System is { } own && state.System != own => ObservedRole.Foreign,
            { Role: ServerRole.Primary } => ObservedRole.Primary,
            { Upstream.IsStreaming: true }
            or { HasArchive: true, HasPrimaryConninfo: false }
            or { IsReplicationHidden: true } => ObservedRole.Standby,
            _ => ObservedRole.NotStreaming,
        };
}

internal readonly record struct InstanceRole(InstanceId Instance, ObservedRole Role, TimelineId? Timeline);

/// <summary>The role of a member, as displayed.</summary>
internal enum ObservedRole
{
    Primary,

    /// <summary>A standby that streams, as far as can be determined.</summary>
    Standby,

    /// <summary>A standby that does not receive WAL.</summary>
    NotStreaming,

    /// <summary>The server belongs to another database system.</summary>
    Foreign,

    /// <summary>No server accepts connections.</summary>
    Down,

    /// <summary>There is no response, and the role is unknown.</summary>
    Unreachable,

    /// <summary>There is no response, and the member was a primary before, so it may still be one.</summary>
    UnreachablePrimary,

    /// <summary>The cluster was not monitored at that time.</summary>
    NotObserved,
}
