using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>The member whose data must survive while an outdated or empty server is the primary.</summary>
internal static class BetterCopy
{
    /// <summary>Returns the member that was last known to have the most of the cluster's WAL; null if none.</summary>
    public static Member? Find(ClusterView view, IEnumerable<Member> suspects) =>
        view
            .Members.Except(suspects)
            .Where(member => member.LastKnown is { } known && known.System == view.System)
            .OrderBy(member => member.LastKnown!.IsOutdated)
            .ThenBy(member => view.DivergedMembers.Any(diverged => diverged.Instance == member.Id))
            .ThenByDescending(member => member.KnownTimeline?.Value ?? 0)
            .ThenByDescending(member => member.State?.WalEnd ?? member.LastKnown!.Lsn)
            .ThenByDescending(view.WasPrimary)
            .ThenBy(member => member.Id.Name, StringComparer.Ordinal)
            .FirstOrDefault();

    /// <summary>Returns the advice as a part of the summary, because some receivers show nothing else.</summary>
    public static string Advise(Member member) =>
        $"{member.Id} has the better copy: pause the HA manager or copy the data directory of {member.Id} now, "
        + "before it is rewound or cloned.";
}
