using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>
/// Finds out whether a single check has to probe again. One answer does not show whether outstanding WAL is on its way,
/// or whether a waiting commit is about to end.
/// </summary>
internal static class OpenQuestions
{
    /// <summary>A standby that advances gets this long to reach the position that the primary had at first.</summary>
    static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(1);

    /// <param name="first">The view after the first probes.</param>
    /// <param name="now">The view after the latest ones.</param>
    public static bool Remain(ClusterView first, ClusterView now)
    {
        if (first.Primaries is not [var before] || now.Primaries is not [{ State: { } state } primary])
            return false;
        var elapsed = now.At - first.At;
        if (
            state.Usage is { WaitingForStandbys: > 0 } usage
            && usage.LongestWaitSeconds >= elapsed.TotalSeconds / 2
            && Detectors.WritesBlocked.FindObstacle(now) is null
        )
            return true;
        return now.Members.Any(member =>
            ReplicationStatus.AwaitsRestore(primary, member)
            || (ReplicationStatus.MayBeAhead(primary, member) && ReplicationStatus.Of(now, primary, member).IsFollowing)
            // It is about to switch, or makes another attempt that will fail.
            || (member.State is { Upstream.IsStreaming: true } standby && standby.Timeline < state.Timeline)
            || (
                StreamedTo(now, member) is { } end
                && end < before.State!.Lsn
                && ReplicationStatus.Of(now, primary, member).IsFollowing
                && (
                    elapsed < CatchUpTime
                    || first[member.Id] is not { } earlier
                    || StreamedTo(first, earlier).MayBeAtLeast(end)
                )
            )
        );
    }

    /// <summary>Returns the position of a streaming standby; that of an unreachable one is from its sender.</summary>
    static Lsn? StreamedTo(ClusterView view, Member member)
    {
        if (member.State is { } state)
            return state.Upstream is { IsStreaming: true } ? state.WalEnd : null;
        var index = new MemberIndex(view.Members);
        return view
            .Replication.SenderTo(member)
            ?.State!.Standbys.First(link => index.Of(link)?.Id == member.Id)
            .ReplayLsn;
    }
}
