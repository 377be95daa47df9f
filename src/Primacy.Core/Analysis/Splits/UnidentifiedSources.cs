using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Finds the primary of a standby that has streamed past a fork before any member listed it. That is usual in pods,
/// whose host names are not those of the members. If several servers have written its timeline, the branch counts as
/// the standby's own until then.
/// </summary>
internal static class UnidentifiedSources
{
    /// <summary>Returns the only server that is known to have written a timeline; null for none or several.</summary>
    public static InstanceId? FindOnlyWriter(ClusterView view, TimelineId timeline)
    {
        var writers = view.Members.Where(one => view.WasPrimary(one) && one.KnownTimeline == timeline);
        return
            writers.ToArray() is [{ Id: var only }]
            && view.DivergedMembers.All(one => one.Timeline != timeline || one.BranchPrimary == only)
            ? only
            : null;
    }

    /// <summary>Adds its WAL receiver to a newly found member whose branch has no known primary.</summary>
    public static DivergedMember Note(ClusterView view, DivergedMember found) =>
        found.BranchPrimary == found.Instance ? found with { UnlistedReceiver = FindReceiver(view, found) } : found;

    /// <summary>Gives each such branch to the primary that turns out to be at the other end of its stream.</summary>
    public static ClusterView Identify(ClusterView view) =>
        view.DivergedMembers.Count > 0 && view.DivergedMembers.Any(one => one.UnlistedReceiver is not null)
            ? view.With([.. view.DivergedMembers.Select(one => Identify(view, one))])
            : view;

    static DivergedMember Identify(ClusterView view, DivergedMember known)
    {
        if (known.UnlistedReceiver is null || view[known.Instance] is not { State: not null } member)
            return known;
        // The next connection may lead to another server with the same timeline number.
        if (FindReceiver(view, known) != known.UnlistedReceiver)
            return known with { UnlistedReceiver = null };
        if (member.LastKnown?.FollowedPrimary is not { } followed)
            return known;
        // A standby in between may have changed its own source.
        var hasWritten =
            view.Replication.UpstreamOf(member) is { } upstream
            && (upstream.Id, upstream.KnownTimeline) == (followed, known.Timeline)
            && followed != known.OtherPrimary;
        return known with { BranchPrimary = hasWritten ? followed : known.BranchPrimary, UnlistedReceiver = null };
    }

    /// <summary>Returns null unless the same postmaster still streams that timeline.</summary>
    static int? FindReceiver(ClusterView view, DivergedMember diverged) =>
        view[diverged.Instance]?.State is { Upstream.IsStreaming: true } state
        && (state.StartedAt, state.Timeline) == (diverged.StartedAt, diverged.Timeline)
            ? state.ReceiverProcess
            : null;
}
