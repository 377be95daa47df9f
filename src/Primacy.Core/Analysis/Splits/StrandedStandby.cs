using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a standby that is left on a newer timeline than the only primary, by a promotion that was taken back
/// unobserved. It cannot stream, and no history of a primary will ever show its timeline.
/// </summary>
internal static class StrandedStandby
{
    /// <summary>Returns the position at which such a standby has left the primary; null for other members.</summary>
    public static Lsn? FindFork(ClusterView view, Member member)
    {
        if (
            member.State is not { Role: ServerRole.Standby, Upstream: not { IsStreaming: true } } state
            || view.Primaries is not [{ State: { Timeline: { } current } primary }]
            || view.HistoryOf(member) is not { Timeline: { } timeline } history
            || history.SwitchPointOf(current) is not { } fork
        )
            return null;
        // During its own promotion, a standby has the new history, but no position after the fork.
        var isAhead = state.System == primary.System && state.Lsn > fork;
        var mayHavePrimary = view.IsRemote(member.Id) || view.Members.Any(view.IsUnreachable);
        var wasObserved = view.Members.Any(one =>
            one.KnownTimeline == timeline && one.LastKnown is { Role: ServerRole.Primary } or { RoleChanged: true }
        );
        return isAhead && !mayHavePrimary && !wasObserved ? fork : null;
    }
}
