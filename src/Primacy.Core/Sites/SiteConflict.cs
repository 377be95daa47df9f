using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Sites;

/// <summary>
/// Detects primaries at two sites. It is an unexpected-primary and no split, so that no plan and no fence follow from
/// it: the promotion of a site may be a drill.
/// </summary>
internal static class SiteConflict
{
    /// <param name="view">The members of all sites.</param>
    /// <param name="open">The incident about this conflict; null if there is none.</param>
    public static Verdict? Find(ClusterView view, Incident? open)
    {
        var own = view.Primaries.Where(one => !view.IsRemote(one.Id)).ToList();
        var rivals = view.Primaries.Where(one => view.IsRemote(one.Id) && own.Exists(mine => Overlap(mine, one)));
        if (rivals.ToList() is [_, ..] others)
            return Describe(view, own, others);
        return open is not null && FindRemainder(view, open.Verdict) is { } remainder
            ? open.Verdict with
            {
                Summary = $"Two sites have accepted writes, and may still do so: {remainder}",
                Evidence = [.. EvidenceOf(view)],
            }
            : null;
    }

    /// <summary>
    /// The sites are polled independently, so the last answer of one may be from before a planned switch. Each has to
    /// have answered as a primary after the other one first did.
    /// </summary>
    static bool Overlap(Member one, Member other) => one.Newest!.At > Since(other) && other.Newest!.At > Since(one);

    static DateTimeOffset? Since(Member primary) =>
        new[] { primary.LastKnown?.RoleSince, primary.LastKnown?.ReachableSince }.Max();

    /// <summary>Returns why the conflict is not over although one primary is gone, as sentences; else null.</summary>
    static string? FindRemainder(ClusterView view, Verdict conflict)
    {
        var former = view.Members.Where(one => conflict.Subjects.Contains(one.Id)).ToList();
        var active = view.Primaries.Select(one => view.SiteOf(one.Id)).ToHashSet();
        if (active.Count > 1)
            return "both have a primary.";
        var silent = former.FindAll(view.PossiblyWritablePrimaries.Contains);
        if (active.Union(silent.Select(one => view.SiteOf(one.Id))).Count() > 1)
            return $"{HumanReadable.List(silent.Select(one => one.Id))} cannot be checked. "
                + "Remove a server that is gone for good from the configuration.";
        // A failover at the site of a drill, or at the one in service, must not count as the choice of the other site.
        var successors =
            from stopped in former
            where stopped is { State: null, LastKnown: { } known } && view.At - known.SeenAt < Delays.Settling
            where active.Count > 0 && !active.Contains(view.SiteOf(stopped.Id))
            from standby in view.Standbys
            where view.SiteOf(standby.Id) == view.SiteOf(stopped.Id) && !IsFollowing(view, standby)
            select standby.Id;
        return successors.Distinct().ToList() is [_, ..] names
            ? $"one primary is down, but its site may promote {HumanReadable.List(names)}."
            : null;
    }

    static bool IsFollowing(ClusterView view, Member standby) =>
        view.Replication.RootOf(standby) is { State.Role: ServerRole.Primary };

    static Verdict Describe(ClusterView view, List<Member> own, List<Member> others)
    {
        var (names, rivals) = (own.ConvertAll(one => one.Id), others.ConvertAll(one => one.Id));
        var sites = others.Select(one => view.SiteOf(one.Id)).Distinct();
        return new()
        {
            Code = VerdictCode.UnexpectedPrimary,
            Summary =
                $"{HumanReadable.List([.. names, .. rivals])} are primaries at different sites of one database, "
                + $"{view.Cluster} and {string.Join(" and ", sites)}. Each lacks the new commits of the other.",
            Primaries = [.. names],
            Subjects = [.. names, .. rivals],
            LazyEvidence = () => [.. EvidenceOf(view)],
        };
    }

    static IEnumerable<EvidenceItem> EvidenceOf(ClusterView view)
    {
        foreach (var primary in view.Primaries)
        {
            yield return MemberEvidence.Primary(view, primary);
            if (primary.LastKnown is { RoleChanged: true } known)
                yield return new(primary.Id, $"{primary.Id} was a standby until {HumanReadable.Utc(known.RoleSince)}.");
            if (primary.LastKnown is { PreviouslyReachableUntil: { } left, ReachableSince: { } back })
                yield return new(
                    primary.Id,
                    $"{primary.Id} did not respond from {HumanReadable.Utc(left)} until {HumanReadable.Utc(back)}."
                );
        }
        foreach (var silent in view.Members.Where(one => one.State is null))
            yield return MemberEvidence.Unanswered(silent);
        yield return new(null, "Primacy fences no server of another site, because this may be a drill.");
        yield return new(null, "If the sites are separate databases now, list them under 'separateSites'.");
    }
}
