using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Checks whether a standby still contains data of its former branch. The WAL cannot prove the opposite: a WAL receiver
/// fetches complete segments, so pg_wal looks correct even if the data differs.
/// </summary>
internal static class DivergedStandbyCheck
{
    /// <summary>Checks whether the diverged data is proven to be gone.</summary>
    public static bool IsCleared(ClusterView view, Member member, DivergedMember diverged) =>
        member.State is { Role: ServerRole.Standby } state
        && (
            IsOnOtherTimeline(view, member, diverged)
            || (
                state.StartedAt != diverged.StartedAt
                && (IsHistoryRewritten(view, member, diverged) || FreshCopyDetection.IsRebuilt(view, member, diverged))
            )
        );

    /// <summary>Returns the reason to assume that a standby contains data that its primary lacks, or null.</summary>
    public static DivergedStandbyFinding? Find(ClusterView view, Member member, DivergedMember diverged)
    {
        if (member.State is not { Role: ServerRole.Standby } state || IsCleared(view, member, diverged))
            return null;
        var head = PrimaryOf(view, member);
        var isDiverged = head is null
            ? view.Primaries.Any(primary => IsOnOtherBranch(view, primary, diverged))
            : !IsOnSameBranch(view, head, diverged);
        if (!isDiverged)
            return null;
        if (head is not null && MayHaveWritten(head, member, diverged))
            return new(member, diverged, false, $"it is unknown whether that WAL came from {head.Id}");
        if (state.StartedAt == diverged.StartedAt)
            return new(member, diverged, true, "it has not been restarted since, so it still has that branch");
        if (ReplayedFence.IsOn(member) && head?.State?.ClosedDatabases is null)
            return new(member, diverged, true, "it still has the fence of that branch");
        if (diverged.HistoryWrittenAt is { } previous && HistoryOf(view, member, diverged) == previous)
            return new(
                member,
                diverged,
                true,
                "its pg_wal still contains the same history file, so it was neither rewound nor rebuilt"
            );
        // A standby that does not stream yet may be about to be rewound. Until it does, it is reported as broken
        // replication.
        return state.Upstream is { IsStreaming: true } && head is not null
            ? new(member, diverged, false, DescribeMissingProof(view, member, diverged))
            : null;
    }

    /// <summary>
    /// Checks for a diverged standby without any reachable primary: its data has not been removed, but there is nothing
    /// to compare it with.
    /// </summary>
    public static bool IsUnresolved(ClusterView view, Member member, DivergedMember diverged) =>
        member.State is { Role: ServerRole.Standby }
        && PrimaryOf(view, member) is null
        && !view.Primaries.Any()
        && !IsCleared(view, member, diverged);

    /// <summary>Checks whether a primary can be the unknown source of a standby's branch.</summary>
    static bool MayHaveWritten(Member primary, Member standby, DivergedMember diverged) =>
        diverged.BranchPrimary == standby.Id
        && standby.LastKnown is { RoleChanged: false }
        && primary.Id != diverged.OtherPrimary
        && primary.KnownTimeline == diverged.Timeline;

    /// <summary>Standbys that stream in a circle have no primary.</summary>
    static Member? PrimaryOf(ClusterView view, Member member) =>
        view.Replication.RootOf(member) is { } head && view.Replication.UpstreamOf(head) is null ? head : null;

    /// <summary>
    /// PostgreSQL refuses to follow a timeline that forked off before the server's own position. The check relies on
    /// timeline numbers, so it does not help if both branches have the same number and the followed timeline descends
    /// from it.
    /// </summary>
    static bool IsOnOtherTimeline(ClusterView view, Member member, DivergedMember diverged)
    {
        if (member.State is not { Upstream.IsStreaming: true, Timeline: { } now })
            return false;
        if (diverged.Timeline is not { } previous || now == previous)
            return false;
        if (diverged.OtherTimeline != previous)
            return true;
        var followed = view.Replication.RootOf(member) is { } head ? view.HistoryOf(head) : null;
        return followed is { Switches: { } }
            && followed.Timeline == now
            && (followed.SwitchPointOf(previous) is not { } left || left < diverged.ReachedLsn);
    }

    /// <summary>Rewinding or rebuilding a server rewrites its history file.</summary>
    static bool IsHistoryRewritten(ClusterView view, Member member, DivergedMember diverged) =>
        HistoryOf(view, member, diverged) is { } written
        && diverged.HistoryWrittenAt is { } previous
        && written != previous;

    /// <summary>Each timeline has its own history file; only files of the same timeline can be compared.</summary>
    static DateTimeOffset? HistoryOf(ClusterView view, Member member, DivergedMember diverged) =>
        view.HistoryOf(member) is { } history && history.Timeline == diverged.Timeline
            ? history.HistoryWrittenAt
            : null;

    /// <summary>
    /// Checks whether a primary is known to be on the same branch. A server that was restarted since may have been
    /// rebuilt from elsewhere, so a mere suspicion about it does not clear any other server.
    /// </summary>
    static bool IsOnSameBranch(ClusterView view, Member head, DivergedMember diverged) =>
        head.Id == diverged.BranchPrimary
        || view.DivergedMembers.Any(s =>
            s.Instance == head.Id
            && s.BranchPrimary == diverged.BranchPrimary
            && s.OtherPrimary == diverged.OtherPrimary
            && s.StartedAt == head.State?.StartedAt
        );

    static bool IsOnOtherBranch(ClusterView view, Member head, DivergedMember diverged) =>
        head.Id == diverged.OtherPrimary
        || view.DivergedMembers.Any(s => s.Instance == head.Id && s.BranchPrimary == diverged.OtherPrimary);

    static string DescribeMissingProof(ClusterView view, Member member, DivergedMember diverged) =>
        diverged.Timeline is { Value: 1 } ? "nothing proves that it was rebuilt, because timeline 1 has no history file"
        : view.HistoryOf(member) is null ? "it has not been checked yet whether it was rewound or rebuilt"
        : "it cannot be checked whether it was rewound or rebuilt";
}

/// <summary>A standby that contains, or may contain, data that its primary lacks.</summary>
/// <param name="Reason">The reason, as the end of a sentence that starts with the standby.</param>
internal sealed record DivergedStandbyFinding(Member Member, DivergedMember Divergence, bool IsProven, string Reason);

/// <summary>Describes diverged members in sentences.</summary>
internal static class DivergedMemberDescription
{
    /// <summary>Explains why a standby is on the losing branch.</summary>
    public static string Describe(ClusterView view, DivergedStandbyFinding finding)
    {
        var (diverged, member) = (finding.Divergence, finding.Member);
        var past =
            diverged.BranchPrimary != diverged.Instance
                ? $"followed {diverged.BranchPrimary} on a separate branch until {diverged.At:HH:mm:ss} UTC"
            : IsOwn(diverged, member) ? $"was a primary on a separate branch until {diverged.At:HH:mm:ss} UTC"
            : $"was on a separate branch at {diverged.At:HH:mm:ss} UTC";
        var consequence = view.Replication.RootOf(member) is { } head
            ? $"its data {(finding.IsProven ? "differs" : "may differ")} from that of {head.Id}, although it streams "
                + "without errors"
            : "its data differs from that of the cluster and is visible to readers";
        return $"{member.Id} {past} ({HumanReadable.Timeline(diverged.Timeline)} to {diverged.ReachedLsn}); {finding.Reason}: {consequence}.";
    }

    /// <summary>Lists WAL that other members had and the primary lacks.</summary>
    public static IEnumerable<EvidenceItem> MissingWal(ClusterView view, Member primary) =>
        view
            .DivergedMembers.Where(diverged => diverged.OtherPrimary == primary.Id && diverged.Bytes > 0)
            .Where(diverged => view[diverged.Instance] is not { State.Role: ServerRole.Primary })
            .Select(diverged => new EvidenceItem(
                diverged.Instance,
                $"At least {HumanReadable.Bytes(diverged.Bytes)} of WAL that {diverged.Instance} had "
                    + $"{(IsOwn(diverged, view[diverged.Instance]) ? "written" : "replayed")} by {diverged.At:HH:mm:ss} UTC is missing on "
                    + $"{primary.Id}: they diverged at or before {diverged.Fork}."
            ));

    /// <summary>
    /// Checks whether the member wrote the branch itself. For a standby without a known upstream that was never
    /// observed as a primary, the origin is unknown.
    /// </summary>
    static bool IsOwn(DivergedMember diverged, Member? member) =>
        diverged.BranchPrimary == diverged.Instance
        && member is { LastKnown: { RoleChanged: true } or { Role: ServerRole.Primary } };
}
