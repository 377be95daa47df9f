using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Evidence items about single members, shared by all detectors.</summary>
internal static class MemberEvidence
{
    /// <summary>Describes a primary: timeline, position, clients and followers.</summary>
    public static EvidenceItem Primary(ClusterView view, Member member)
    {
        var state = member.State!;
        var followers = view.FollowersOf(member).Select(m => m.Id).ToArray();
        var followed =
            followers.Length > 0 ? $"followed by {HumanReadable.List(followers)}"
            : state.IsReplicationHidden ? "the monitoring role may not see its standbys"
            : "no standby follows it";
        var readOnly = DescribeRestriction(state);
        return new(
            member.Id,
            $"{member.Id} is a primary on {HumanReadable.Timeline(state.Timeline)} at {state.Lsn}{readOnly}; "
                + $"{HumanReadable.Clients(state.Clients)}; {followed}."
        );
    }

    /// <summary>Describes what keeps clients from writing, with a leading comma; empty if nothing does.</summary>
    public static string DescribeRestriction(ServerState state) =>
        state.IsFenced ? $", and {FenceDescription.Of(state)}"
        : state.IsReadOnly ? ", read-only by default (which a session can override)"
        : "";

    /// <summary>Describes a member without an answer: the reason and its last known state.</summary>
    public static EvidenceItem Unanswered(Member member) =>
        new(member.Id, $"{member.Id} {member.NoAnswerReason}{DescribeLastKnown(member)}.");

    public static EvidenceItem Replication(Member member, ReplicationStatus status) =>
        new(member.Id, $"{member.Id} {status.Reason}.");

    /// <summary>Lists the privileges that the monitoring role lacks, once each.</summary>
    public static IEnumerable<EvidenceItem> MissingPrivileges(ClusterView view) =>
        Describe(view.Members.SelectMany(m => m.State?.MissingPrivileges ?? []));

    static IEnumerable<EvidenceItem> Describe(IEnumerable<MissingPrivilege> missing) =>
        from right in missing.Distinct()
        select new EvidenceItem(
            null,
            $"The monitoring role may not see {right.Description}. {MissingPrivilege.GrantPrefix}{right.Grant}"
        );

    /// <summary>Lists the privileges needed to read the timeline histories and WAL of these members.</summary>
    public static IEnumerable<EvidenceItem> UnreadableWal(ClusterView view, IEnumerable<Member> members)
    {
        var names = members.Select(m => m.Id).ToHashSet();
        var histories = view
            .Evidence.TimelineHistories.Where(l => names.Contains(l.Instance))
            .SelectMany(l => l.MissingPrivileges);
        var comparisons = view
            .Evidence.WalComparisons.Where(c => names.Contains(c.One) || names.Contains(c.Other))
            .SelectMany(c => c.MissingPrivileges);
        return Describe(histories.Concat(comparisons));
    }

    /// <summary>Lists HA managers that did not respond.</summary>
    public static IEnumerable<EvidenceItem> UnavailableManagers(ClusterView view) =>
        view
            .Evidence.ManagerReports.Where(c => c.Error is { })
            .Select(c => new EvidenceItem(null, $"{c.DisplayName} {c.Error}."));

    static string DescribeLastKnown(Member member) =>
        member switch
        {
            { LastKnown: { } known } => $"; it was a {(known.Role is ServerRole.Primary ? "primary" : "standby")} on "
                + $"{HumanReadable.Timeline(known.Timeline)} at {known.Lsn} when last reachable at {known.SeenAt:HH:mm:ss} UTC",
            { Newest: null } => "",
            _ => "; it has not responded yet",
        };
}
