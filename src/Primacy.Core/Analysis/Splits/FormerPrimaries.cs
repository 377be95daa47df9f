using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Remembers that a standby used to be a primary until it streams from another timeline. If it follows another primary
/// with the same timeline number, PostgreSQL permits it although the histories differ, and the two servers may never
/// have been primaries at the same time. A former primary is stored as a member that diverged from itself, and is not
/// part of the view.
/// </summary>
internal static class FormerPrimaries
{
    /// <summary>Returns the former primaries to remember, and those that have turned out to be diverged.</summary>
    public static (List<DivergedMember> Remembered, List<DivergedMember> Diverged) Update(
        ClusterView view,
        LastKnownCluster lastKnown
    )
    {
        List<DivergedMember> next = [];
        foreach (var known in lastKnown.DivergedMembers)
        {
            if (known.IsFormerPrimary && Update(view, known) is { } updated)
                next.Add(updated);
        }
        foreach (var previous in lastKnown.Instances)
        {
            var isDemoted =
                previous.Role is ServerRole.Primary && view[previous.Instance]?.State?.Role is ServerRole.Standby;
            if (isDemoted && previous.Timeline is not null && Update(view, Of(view, previous)) is { } added)
                next.Add(added);
        }
        return (next.FindAll(one => one.IsFormerPrimary), next.FindAll(one => !one.IsFormerPrimary));
    }

    static DivergedMember Of(ClusterView view, LastKnownState previous) =>
        new()
        {
            Instance = previous.Instance,
            BranchPrimary = previous.Instance,
            OtherPrimary = previous.Instance,
            Timeline = previous.Timeline,
            OtherTimeline = previous.Timeline,
            ReachedLsn = previous.Lsn,
            At = previous.SeenAt,
            StartedAt = previous.StartedAt,
            HistoryWrittenAt = HistoryOf(view, previous),
            // A rebuild may be proven before the member streams, which removes the record that has these.
            Postmasters = view
                .DivergedMembers.FirstOrDefault(one =>
                    one.Instance == previous.Instance && one.Postmasters?.StartedAt == previous.StartedAt
                )
                ?.Postmasters,
        };

    /// <summary>Returns the value read from the postmaster that wrote the WAL.</summary>
    static DateTimeOffset? HistoryOf(ClusterView view, LastKnownState previous) =>
        view
            .Evidence.TimelineHistories.FirstOrDefault(one =>
                (one.Instance, one.Timeline) == (previous.Instance, previous.Timeline)
                && one.StartedAt == previous.StartedAt
            )
            ?.HistoryWrittenAt;

    /// <summary>
    /// Returns the updated record, the primary from which the member diverged, or null if it no longer matters.
    /// </summary>
    static DivergedMember? Update(ClusterView view, DivergedMember formerPrimary)
    {
        if (view[formerPrimary.Instance] is not { } member)
            return null;
        if (member.State is not { } state)
            return formerPrimary;
        if (state.Role is ServerRole.Primary || (view.System is { } own && state.System != own))
            return null;
        if (state is not { Upstream.IsStreaming: true, Timeline: { } now })
            return FreshCopyDetection.TrackPostmasters(view, formerPrimary);
        if (now != formerPrimary.Timeline)
            return null;
        if (view.Replication.RootOf(member) is { State.Role: ServerRole.Primary } head && head.State.Timeline == now)
            return formerPrimary with { OtherPrimary = head.Id };
        return FreshCopyDetection.TrackPostmasters(view, formerPrimary);
    }
}
