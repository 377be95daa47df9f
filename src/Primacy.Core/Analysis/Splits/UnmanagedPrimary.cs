using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a primary whose Patroni has stopped. Patroni promotes another member when the leader key expires, and
/// rewinds this one as soon as it runs there again, whatever clients have committed.
/// </summary>
internal static class UnmanagedPrimary
{
    /// <summary>
    /// Checks whether Patroni is about to replace a primary: it has no session there, no member confirms the leader
    /// key, and it runs on a standby. The session alone is also missing for a moment while Patroni reconnects.
    /// </summary>
    public static bool AwaitsFailover(ClusterView view, Member primary) =>
        !HasPatroni(primary)
        && view.Evidence.ManagerReports.Any(report =>
            report is { CanHaveQuorum: true, HasQuorum: false, IsPaused: false, IsLock: false }
            && report.IsFresh(view.At)
        )
        && view.FollowersOf(primary).Any(HasPatroni);

    /// <summary>Returns the primaries whose Patroni is silent. If all are, the way to them may be at fault.</summary>
    public static EquatableArray<InstanceId> FindSilentPatronis(ClusterView view, IReadOnlyList<Member> primaries)
    {
        var silent = primaries.Select(one => one.Id).Where(one => view.IsPatroniSilent(one)).ToEquatableArray();
        return silent.Count < primaries.Count ? silent : [];
    }

    public static bool HasPatroni(Member member) => member.State?.Managers.HasFlag(HaManagers.Patroni) is true;
}
