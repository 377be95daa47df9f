using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a primary whose Patroni has stopped. Patroni promotes another member when the leader key expires, and
/// rewinds this one as soon as it runs there again, whatever clients have committed.
/// </summary>
internal static class UnmanagedPrimary
{
    /// <summary>
    /// Recommends the only primary on which Patroni runs, unless Patroni's own report is available or the other rules
    /// agree. A running Patroni demotes its server unless it holds the leader key.
    /// </summary>
    public static PrimaryRecommendation Overrule(
        PrimaryRecommendation other,
        ClusterView view,
        IReadOnlyList<Member> candidates
    )
    {
        if (view.Evidence.ManagerReports.Any(report => report.CanHaveQuorum && report.IsFresh(view.At)))
            return other;
        if (candidates.Where(HasPatroni).ToArray() is not [var managed])
            return other;
        if (
            other is PrimaryRecommendation.Keep { Basis: not RecommendationBasis.IdleIncumbent } keep
            && keep.Instance == managed.Id
        )
            return other;
        var others = HumanReadable.List(candidates.Where(one => one.Id != managed.Id).Select(one => one.Id));
        var reason = $"Patroni runs only there, and will rewind {others}";
        return new PrimaryRecommendation.Keep(managed.Id, reason, RecommendationBasis.OnlyManaged);
    }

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

    static bool HasPatroni(Member member) => member.State?.Managers.HasFlag(HaManagers.Patroni) is true;
}
