using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>
/// Exactly one writable primary, followed by all expected standbys. It only runs if no other detector finds a fault.
/// </summary>
internal static class Healthy
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } = VerdictDescriptor.OfState("healthy", Severity.None, Detect);

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (StandbyClusters.IsDeclared(view, policy))
            return DetectStandbyCluster(view);
        if (view.Primaries is not [{ State.IsReadOnly: false } primary] || view.ForeignMembers.Count > 0)
            return Detection.None;
        var others = ReplicationStatus.OfAll(view);
        if (!Array.TrueForAll(others, m => m.Status.IsFollowing))
            return Detection.None;
        var following = others.Length switch
        {
            0 when primary.State.IsBehindProxy =>
                "no standbys are expected. It was reached through a proxy or a translated address: other servers behind "
                    + "the same address would not be seen",
            0 => "no standbys are expected",
            1 => $"{others[0].Member.Id} follows it",
            _ => $"{HumanReadable.List(others.Select(m => m.Member.Id))} follow it",
        };
        return Describe(view, $"{primary.Id} is the only primary, and {following}.", [primary.Id], others);
    }

    /// <summary>A standby cluster is healthy if all members receive WAL, from its source or from each other.</summary>
    static Detection DetectStandbyCluster(ClusterView view)
    {
        if (view.Primaries.Count > 0 || view.ForeignMembers.Count > 0)
            return Detection.None;
        var members = StandbyClusters.StatusOf(view);
        if (!Array.TrueForAll(members, m => m.Status.IsFollowing))
            return Detection.None;
        var names = members.Select(m => m.Member.Id).ToEquatableArray();
        var following = $"{HumanReadable.List(names)} {(names.Count == 1 ? "follows" : "follow")}";
        return Describe(view, $"This is a standby cluster, and {following} its source.", names, members);
    }

    static Verdict Describe(
        ClusterView view,
        string summary,
        EquatableArray<InstanceId> subjects,
        (Member Member, ReplicationStatus Status)[] standbys
    ) =>
        new()
        {
            Code = VerdictCode.Healthy,
            Summary = summary,
            Primaries = view.Primaries is [var primary] ? [primary.Id] : [],
            Subjects = subjects,
            LazyEvidence = () =>
                [
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                    .. standbys.Select(m => MemberEvidence.Replication(m.Member, m.Status)),
                    .. MemberEvidence.MissingPrivileges(view),
                    .. MemberEvidence.UnavailableManagers(view),
                ],
        };
}
