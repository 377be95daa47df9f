using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Finds the primary of a standby that has streamed past a fork before any member listed it. That is usual in pods,
/// whose host names are not those of the members. Until then the branch counts as the standby's own, which no primary
/// has.
/// </summary>
internal static class UnidentifiedSources
{
    /// <summary>Adds its source to a newly found member whose branch has no known primary.</summary>
    public static DivergedMember Note(ClusterView view, DivergedMember found) =>
        found.BranchPrimary == found.Instance ? found with { UnidentifiedSource = FindSource(view, found) } : found;

    /// <summary>Gives each such branch to the primary that turns out to be at the other end of its stream.</summary>
    public static ClusterView Identify(ClusterView view) =>
        view.DivergedMembers.Count > 0 && view.DivergedMembers.Any(one => one.UnidentifiedSource is not null)
            ? view.With([.. view.DivergedMembers.Select(one => Identify(view, one))])
            : view;

    static DivergedMember Identify(ClusterView view, DivergedMember known)
    {
        // The next connection may lead to another server with the same timeline number.
        if (known.UnidentifiedSource is not { } source || FindSource(view, known) != source)
            return known with { UnidentifiedSource = null };
        if (view[known.Instance]?.LastKnown?.FollowedPrimary is not { } followed)
            return known;
        var hasWritten = followed != known.OtherPrimary && view[followed]?.KnownTimeline == known.Timeline;
        return known with { BranchPrimary = hasWritten ? followed : known.BranchPrimary, UnidentifiedSource = null };
    }

    /// <summary>Returns null unless the same postmaster still streams that timeline.</summary>
    static (string? Host, int? Port)? FindSource(ClusterView view, DivergedMember diverged) =>
        view[diverged.Instance]?.State is { Upstream: { IsStreaming: true } link } state
        && (state.StartedAt, state.Timeline) == (diverged.StartedAt, diverged.Timeline)
            ? (link.Host, link.Port)
            : null;
}
