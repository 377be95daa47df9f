using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Sites;

/// <summary>
/// Follows the branches of all sites of a database. Each site tracks all of them, and a loss belongs to the site whose
/// primary lacks the commits: that one has the recording, and is still monitored when the other one is given up.
/// </summary>
internal static class SiteBranches
{
    /// <summary>Returns the only primary of all sites, if no other one has a claim; otherwise null.</summary>
    /// <param name="own">The same for this site alone.</param>
    public static InstanceId? FindUndisputed(ClusterStep step, InstanceId? own)
    {
        if (step.Sites is not { } sites)
            return own;
        if (sites is not { Doubt: null, IsOutdated: false, View.Primaries: [var only] } || FindConflict(step) is { })
            return null;
        var claims = sites.Sites.Related.Select(site =>
            site.Undisputed is { } id ? RemoteMembers.NameOf(site.Name, id) : (InstanceId?)null
        );
        return claims.Append(own).Contains(only.Id) ? only.Id : null;
    }

    /// <summary>Steps the tracker, and returns the abandoned branches that the primary of this site lacks.</summary>
    /// <param name="before">The last known state of this site before the step.</param>
    /// <param name="viewBefore">The members of all sites before the step; null if unknown.</param>
    public static (BranchTracker Next, EquatableArray<Loss> Abandoned) After(
        BranchTracker tracker,
        LastKnownCluster before,
        ClusterView? viewBefore,
        ClusterStep step,
        InstanceId? undisputed
    )
    {
        if (step.Sites is not { View: var view } sites)
            return tracker.After(before, step, undisputed);
        var remote = view
            .Members.Concat(viewBefore?.Members ?? [])
            .Where(one => view.IsRemote(one.Id))
            .Select(one => one.LastKnown)
            .OfType<LastKnownState>();
        var joint = step with { View = view, State = step.State with { Incidents = [.. WithSplit(step, view)] } };
        var (next, abandoned) = WithoutSeparate(tracker, sites.Sites.Separate)
            .After(before with { Instances = [.. before.Instances, .. remote] }, joint, undisputed);
        return (next, [.. abandoned.Where(loss => !view.IsRemote(loss.Kept) && !IsInOtherLedger(loss, tracker, view))]);
    }

    /// <summary>Returns the record of this site's promotion, if that has left the branch behind.</summary>
    public static IncidentEvent? FindPromotion(ClusterStep step, Loss loss) =>
        step.Sites is { View: var view }
        && view.IsRemote(loss.Instance)
        && view[loss.Kept] is { } kept
        && kept.KnownTimeline > loss.Timeline
            ? new(IncidentEventKind.Resolved, view.At, FailoverRecord.OfSite(view, kept, loss))
            : null;

    /// <summary>
    /// Checks for a timeline that was abandoned when another site took over. The history of a member that is promoted
    /// after the return of this site shows it once more.
    /// </summary>
    static bool IsInOtherLedger(Loss loss, BranchTracker before, ClusterView view) =>
        loss.Branch is { Reached: null, Lineage: { } abandoned }
        && before.Branches.All(one => one.Lineage != abandoned)
        && before.Branches.Any(one =>
            view.IsRemote(one.Instance)
            && one.Lineage is { } lineage
            && lineage.Switches.Any(left => left.At <= loss.Fork && lineage.Before(left) == abandoned)
        );

    static Incident? FindConflict(ClusterStep step) =>
        step.State.Incidents.FirstOrDefault(one => UnexpectedPrimary.IsBetweenSites(one.Verdict));

    /// <summary>To the tracker, a conflict of sites is a split, within whose sides it still finds failovers.</summary>
    static IEnumerable<Incident> WithSplit(ClusterStep step, ClusterView view)
    {
        if (FindConflict(step) is not { } conflict)
            return step.State.Incidents;
        var split = conflict.Verdict with
        {
            Code = VerdictCode.MultiplePrimaries,
            Subjects = [.. view.Primaries.Select(one => one.Id)],
        };
        return step.State.Incidents.Append(conflict with { Verdict = split });
    }

    /// <summary>The fork from a separate database is one from before the first observation, and so no loss.</summary>
    static BranchTracker WithoutSeparate(BranchTracker tracker, EquatableArray<string> separate)
    {
        var kept = tracker
            .Branches.Where(one => RemoteMembers.Split(one.Instance) is not var (site, _) || !separate.Contains(site))
            .ToEquatableArray();
        return kept.Count == tracker.Branches.Count
            ? tracker
            : tracker with
            {
                Branches = kept,
                FirstTimeline = kept.Min(one => one.Timeline),
            };
    }
}
