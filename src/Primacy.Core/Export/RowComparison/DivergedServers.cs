using Primacy.Topology;

namespace Primacy.Export.RowComparison;

/// <summary>Finds the servers of a cluster whose data may differ permanently.</summary>
internal static class DivergedServers
{
    /// <summary>
    /// Returns all primaries. A single one is compared with members on another branch, as an old primary after a
    /// failover; while there are several, standbys contain what their primary has written. Empty if there is nothing to
    /// compare.
    /// </summary>
    public static IReadOnlyList<InstanceId> Of(ClusterView view)
    {
        var primaries = view.Primaries.Select(member => member.Id).ToArray();
        if (primaries.Length != 1)
            return primaries;
        var diverged = view
            .DivergedMembers.Where(diverged => !diverged.IsFormerPrimary && !IsOnBranchOf(view.Primaries[0], diverged))
            .Select(diverged => diverged.Instance)
            .Where(instance => view[instance] is { State: { } } && instance != primaries[0])
            .Distinct()
            .ToArray();
        return diverged.Length == 0 ? [] : [primaries[0], .. diverged];
    }

    /// <summary>Returns why servers may have diverged although they are not compared.</summary>
    public static IEnumerable<Gap> FindGaps(ClusterView view)
    {
        foreach (var member in view.Members.Where(member => member.State is null))
            yield return new(
                GapKind.UnreadServer,
                member.Id.Name,
                $"{member.Id} {member.NoAnswerReason}, and may have diverged. "
                    + "Keep its data until it can be compared."
            );
        if (view is { Primaries.Count: 0, Standbys.Count: > 1 })
            yield return new(
                GapKind.UnreadServer,
                "",
                "The standbys cannot be compared, because no primary responds. Try again when one does."
            );
    }

    /// <summary>Such a standby differs from a primary that is gone, and not from the remaining one.</summary>
    static bool IsOnBranchOf(Member primary, DivergedMember diverged) =>
        diverged.BranchPrimary == primary.Id && diverged.Timeline == primary.State?.Timeline;
}
