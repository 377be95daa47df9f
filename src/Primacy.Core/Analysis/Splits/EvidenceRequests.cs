using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Determines which additional evidence would help, most urgent first. Requests are repeated as long as the evidence is
/// useful; the caller decides how often to collect it.
/// </summary>
internal static class EvidenceRequests
{
    /// <summary>Missing privileges may have been granted in the meantime.</summary>
    static readonly TimeSpan RetryAfter = TimeSpan.FromMinutes(5);

    static readonly TimeSpan RereadAfter = TimeSpan.FromSeconds(5);

    public static EquatableArray<EvidenceRequest> Of(ClusterView view)
    {
        List<EvidenceRequest> requests = [];
        AddComparisons(view, requests);
        foreach (var diverged in view.DivergedMembers)
            AddComparisonOf(view, diverged, requests);
        foreach (var member in view.Members)
        {
            if (member.State is not null && !IsKnown(view, member))
                requests.Add(new EvidenceRequest.ReadHistory(member.Id));
        }
        return requests.ToEquatableArray();
    }

    /// <summary>
    /// A timeline history is valid until the server changes. If privileges were missing, it is requested again after a
    /// while.
    /// </summary>
    static bool IsKnown(ClusterView view, Member member) =>
        view.HistoryOf(member) is { } history
        && (history.MissingPrivileges.Count == 0 || (view.At - history.At).Duration() < RetryAfter)
        && !MayHaveSwitched(view, member, history);

    /// <summary>Checks for a standby that was on an old timeline, and has advanced since but does not stream.</summary>
    static bool MayHaveSwitched(ClusterView view, Member member, TimelineHistory history) =>
        member.State is { Role: ServerRole.Standby, Upstream: not { IsStreaming: true } }
        && history.At < member.LastKnown?.LsnAdvancedAt
        && view.At - history.At > RereadAfter
        && view.Primaries.Any(primary => primary.State!.Timeline > history.Timeline);

    /// <summary>Both sides keep writing, so the comparison is repeated for as long as the split lasts.</summary>
    static void AddComparisons(ClusterView view, List<EvidenceRequest> requests)
    {
        if (view.Primaries.Count < 2)
            return;
        foreach (var group in view.Primaries.GroupBy(m => m.State!.System))
        {
            foreach (var pair in Divergences.Between(view, [.. group]))
                requests.Add(new EvidenceRequest.CompareWal(pair.Older, pair.Newer, pair.Fork));
        }
    }

    /// <summary>Requests a comparison of a formerly diverged standby with its current primary.</summary>
    static void AddComparisonOf(ClusterView view, DivergedMember diverged, List<EvidenceRequest> requests)
    {
        if (view[diverged.Instance] is not { State: { Role: ServerRole.Standby } } member)
            return;
        if (
            view.Replication.RootOf(member) is not { State.Role: ServerRole.Primary } head
            || head.Id == diverged.BranchPrimary
        )
            return;
        var request = new EvidenceRequest.CompareWal(member.Id, head.Id, diverged.Fork);
        if (!requests.Contains(request))
            requests.Add(request);
    }
}
