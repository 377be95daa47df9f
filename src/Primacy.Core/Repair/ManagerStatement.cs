using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The HA managers of a cluster according to its configuration.</summary>
/// <param name="IsGiven">True if it lists managers, has a Kubernetes preset, or states that there are none.</param>
/// <param name="Listed">The managers that Primacy asks.</param>
/// <param name="Reports">The number of reports that their polls provide.</param>
internal readonly record struct ManagerStatement(bool IsGiven, HaManagers Listed, int Reports = 0)
{
    /// <summary>
    /// True if the members are pods that take their role from their partners when they start, behind pods of pgpool.
    /// </summary>
    public bool InPods { get; init; }

    public static HaManagers FindEvident(ClusterView view) =>
        view.Members.Aggregate(HaManagers.None, (all, member) => all | (member.State?.Managers ?? HaManagers.None));

    /// <summary>Returns an objection if a manager might decide otherwise without Primacy knowing it.</summary>
    public Objection? Check(ClusterView view, RepairMode mode)
    {
        var unlisted = FindEvident(view) & ~Listed;
        // The slots of pg_auto_failover may be left over from before a move to another manager.
        if ((Listed & (HaManagers.Patroni | HaManagers.Repmgr)) is not HaManagers.None)
            unlisted &= ~HaManagers.PgAutoFailover;
        var (name, setting) =
            unlisted.HasFlag(HaManagers.Patroni) ? ("Patroni", "patroni: [URL, …]")
            : unlisted.HasFlag(HaManagers.Repmgr) ? ("repmgr", "repmgr: true")
            : ("pg_auto_failover", "pgAutoFailover: host=MONITOR");
        if (unlisted is not HaManagers.None)
            return new(
                ObjectionCodes.ManagerUnlisted,
                $"{name} runs on the servers, but is not configured. Add '{setting}' under 'managers'."
            );
        return mode is RepairMode.Protect && !IsGiven
            ? new(
                ObjectionCodes.ManagerUnstated,
                "The HA manager is not stated. List it under 'managers', or set 'managers: none'."
            )
            : null;
    }
}
