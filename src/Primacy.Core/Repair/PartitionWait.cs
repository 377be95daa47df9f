using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// A pod that is cut off would return as a primary, so its deletion waits for the end of the partition. This decides
/// when that wait would cost more than a second deletion.
/// </summary>
internal static class PartitionWait
{
    public static bool IsHarmful(RepairCase repairCase, ClusterView view, RepairOptions options) =>
        repairCase.Others.Append(repairCase.Loser).Any(one => SendsClientsToFence(view, one.Instance))
        || (options.HasSplitProbes && HasStandby(repairCase, view));

    /// <summary>
    /// Probes that look for a split restart the primary to keep as long as DNS has the loser. Its deletion then has a
    /// lasting result even in a partition, because the next pod does not become ready. Under a manager with a lock, a
    /// new pod waits for the primary by itself.
    /// </summary>
    public static bool NeedsNetwork(ManagerStatement managers, RepairOptions options, bool isLoserReady) =>
        managers.InPods && !(options.HasSplitProbes && isLoserReady);

    /// <summary>pgpool leaves a fenced primary only when that server stops.</summary>
    static bool SendsClientsToFence(ClusterView view, InstanceId loser) =>
        view[loser] is { State.IsFenced: true } member
        && view.ReportsOn(member).Any(one => one.Report.IsRouter && one.Entry.Role is ServerRole.Primary);

    /// <summary>
    /// Probes that look for a split restart the primary to keep while a member that is cut off is ready. A standby
    /// stays ready after the loser has failed those probes, and promotes itself when they restart the loser.
    /// </summary>
    static bool HasStandby(RepairCase repairCase, ClusterView view) =>
        view.Standbys.Any(standby => repairCase.Pods?.Contains(standby.Id) is true);
}
