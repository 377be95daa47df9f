using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a primary that cannot acknowledge commits, because it has lost its synchronous standbys. A commit is in
/// the WAL before it waits, so the count of a branch alone would take such a server for the one in use.
/// </summary>
internal static class BlockedPrimary
{
    static Member? FindOnlyUnblocked(ClusterView view, IReadOnlyList<Member> primaries) =>
        primaries.Where(one => !IsBlocked(view, one)).ToArray() is [var only] ? only : null;

    /// <summary>Returns the primary that can acknowledge commits if all others are blocked; otherwise null.</summary>
    public static Member? FindOnlyAcknowledging(ClusterView view, IReadOnlyList<Member> primaries) =>
        FindOnlyUnblocked(view, primaries) is { State: { Usage: not null, IsFenced: false, IsReadOnly: false } } only
        && !LacksStandbys(view, only)
            ? only
            : null;

    /// <summary>Checks for acknowledged commits that the primary to keep lacks.</summary>
    public static bool HasAcknowledged(
        ClusterView view,
        Member primary,
        InstanceId kept,
        EquatableArray<Divergence> pairs
    ) =>
        !primary.State!.IsFenced
        && BranchWaits.Of(view, primary, kept, pairs) is >= BranchCommits.PassedEarlier and not BranchCommits.Uncounted;

    /// <summary>Returns the clients of a primary, without those that wait on a blocked one; null if unknown.</summary>
    public static int? CountServedClients(ClusterView view, Member primary) =>
        primary.State!.Clients - (IsBlocked(view, primary) ? primary.State.Usage!.WaitingForStandbys : 0);

    /// <summary>A restarting standby blocks commits for a moment, which must not move any client.</summary>
    public static bool IsBlocked(ClusterView view, Member primary)
    {
        if (primary.State is not { Usage: { } usage } state)
            return false;
        var required = CountRequired(state);
        var hasLostStandbys =
            LacksStandbys(view, primary)
            && view.Members.Count(one => one.Id != primary.Id && !HasLeft(view, one, primary)) < required;
        return hasLostStandbys || usage.LongestWaitSeconds >= WaitingCommits.WaitSecondsMax;
    }

    public static bool LacksStandbys(ClusterView view, Member primary) =>
        CountResponding(view, primary) < CountRequired(primary.State!);

    static int CountRequired(ServerState state) =>
        state.CommitsWaitForStandbys || state.Usage?.WaitingForStandbys > 0
            ? SynchronousStandbys.Parse(state.SynchronousStandbyNames).Required
            : 0;

    /// <summary>A primary that was cut off lists its former standbys until wal_sender_timeout.</summary>
    static int CountResponding(ClusterView view, Member primary) =>
        primary.State!.Standbys.Count(link =>
            link is { SyncState: "sync" or "quorum", HasRecentReply: true }
            && !(view.Replication.MemberOf(link) is { } standby && HasLeft(view, standby, primary))
        );

    static bool HasLeft(ClusterView view, Member member, Member primary) =>
        member.State is { Role: ServerRole.Primary }
        || (member.State?.Timeline ?? member.LastKnown?.Timeline) > primary.State!.Timeline
        || (view.Replication.RootOf(member) is { } root && root.Id != primary.Id);
}
