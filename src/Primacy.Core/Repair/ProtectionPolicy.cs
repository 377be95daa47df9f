using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Decides which primary <c>repair: protect</c> fences, and how soon. A fence destroys nothing and every moment without
/// it loses commits, so it needs neither a count nor a recording.
/// </summary>
internal sealed class ProtectionPolicy(AutomationContext context, ClusterView view, Verdict split, InstanceId loser)
{
    PrimaryRecommendation.Keep Keep => (PrimaryRecommendation.Keep)split.Recommendation!;

    bool HasClientWork => split.Split!.Sides.Any(side => side.Instance == Keep.Instance && side.ClientCommits > 0);

    /// <summary>Returns the decision about a fence by SQL; null if there is nothing to fence in that way.</summary>
    public static AutomationDecision? Decide(AutomationContext context, ClusterView view, Assessment assessment)
    {
        if (assessment.Split is not { Recommendation: PrimaryRecommendation.Keep keep } split)
            return null;
        var losers =
            from name in split.Primaries
            where name != keep.Instance && view[name] is { State.IsFenced: false }
            let target = RepairCaseFinder.Target(view, view[name]!)
            where target is not null && !context.WithoutSqlFence.Contains(target)
            select new ProtectionPolicy(context, view, split, name).Decide(assessment, target);
        return losers.MaxBy(decision => decision.Fence is { } fence ? (fence.IsUrgent ? 2 : 1) : 0);
    }

    /// <summary>Returns why the evidence does not allow a fence yet, or not at all.</summary>
    public IEnumerable<Objection> CheckEvidence()
    {
        if (Keep.Basis is RecommendationBasis.Fenced || IsUrgent() || IsStalled())
            yield break;
        if (!Keep.LosesNothing)
            yield return AutomationPolicy.Inconclusive(loser);
        else if (!HasClientWork)
            yield return AwaitClients();
        // A pgpool in a pod that has gone to a fenced loser stays there until the repair ends.
        else if (
            !context.HasRouterStayed
            && IsNew(view, Keep.Instance, loser)
            && !(context.Managers.InPods && view[loser]!.State!.IsFenced)
        )
            yield return AwaitRouter(context, Keep.Instance, loser);
    }

    /// <summary>Checks that the loser is not the predecessor of the primary to keep.</summary>
    public static bool IsNew(ClusterView view, InstanceId keep, InstanceId loser) =>
        !(view[loser]!.State!.Timeline < view[keep]!.State!.Timeline);

    public static Objection AwaitRouter(AutomationContext context, InstanceId keep, InstanceId loser) =>
        Objection.Waiting(
            ObjectionCodes.NewPrimary,
            $"{loser} is a new primary without client work. It is fenced if clients still commit on {keep} "
                + $"{HumanReadable.Elapsed(context.Options.RouterTime)} after its promotion."
        );

    AutomationDecision Decide(Assessment assessment, RepairTarget target)
    {
        var isUrgent = IsUrgent();
        var failedRun = context.LastRun is { HasFailed: true } ? context.LastRun : null;
        EquatableArray<Objection> objections =
        [
            // An urgent fence is not announced in advance, so a silence does not hold it back.
            .. (isUrgent ? context with { IsMuted = false } : context).Objections,
            .. AutomationPolicy.CheckHistory(failedRun, null, view.At),
            .. new AutomationPolicy(context, view, assessment).CheckManagers(),
            .. CheckEvidence(),
            .. CheckKept(view[Keep.Instance]!),
        ];
        var inPods = context.Managers.InPods;
        EquatableArray<Objection> routers = [.. CheckRouters()];
        if (objections.Count > 0)
            return new(null, inPods ? objections : [.. objections, .. routers]);
        // The next commit through pgpool may make the loser the primary to keep.
        if (inPods && routers.Count > 0 && !HasClientWork && !IsStalled())
            return new(null, [AwaitClients()]);
        if (routers.Count > 0)
            return new(null, routers);
        var kept = RepairCaseFinder.Target(view, view[Keep.Instance]!)!;
        return new(null, []) { Fence = new(target, kept, SplitDescription.Recommendation(Keep), isUrgent) };
    }

    /// <summary>
    /// Checks for a split in which no client has committed, and none can, as no pgpool in a pod answers.
    /// </summary>
    bool IsStalled() =>
        context.Managers.InPods
        && Keep.LosesNothing
        && !HasClientWork
        && view.Evidence.ManagerReports.Where(report => report.IsRouter).ToArray() is [_, ..] routers
        && routers.All(report => report.Error is not null);

    /// <summary>
    /// A pgpool in a pod gets little time while clients commit, but may need the usual time to fail over.
    /// </summary>
    Objection AwaitClients() =>
        new(
            ObjectionCodes.NoClientWork,
            "No client has committed on either side, so waiting loses nothing.",
            IsTransient: !RouterWait.IsOver(
                view,
                split,
                context.Managers.InPods ? RepairOptions.Default : context.Options
            )
        );

    /// <summary>Checks for a primary that a quorum has passed over, or one that has returned and loses.</summary>
    bool IsUrgent() =>
        AutomationPolicy.HasQuorum(split, Keep.Instance)
        || Keep.Basis is RecommendationBasis.Returned
        || (
            Keep.LosesNothing
            && split.Divergences.Any(pair =>
                (pair.Newer, pair.Older) == (Keep.Instance, loser) && ReturnedPrimary.HasReturned(view, pair)
            )
        );

    IEnumerable<Objection> CheckKept(Member kept)
    {
        var reason = $"{kept.Id} does not accept writes, so {loser} may be the last primary.";
        if (kept.State!.Timeline is not { } timeline || !PlanValidator.IsWritablePrimary(view, kept.Id, timeline))
            yield return Objection.Of(new(RefusalCode.LastPrimary, reason, ""));
    }

    /// <summary>
    /// A fence on the side that clients are sent to is an outage, unless the router is moved. Services and operators
    /// follow a quorum by themselves. The copies of repmgr's table route nothing.
    /// </summary>
    IEnumerable<Objection> CheckRouters()
    {
        var remedy = context.Managers.InPods
            ? "It is only moved by a plan that replaces that pod."
            : "To let Primacy move it, set 'pcp' under 'managers'.";
        foreach (
            var report in view.Evidence.ManagerReports.Where(one => !one.CanBeMoved && view[new(one.Source)] is null)
        )
        {
            var usesLoser = report.IsFresh(view.At) && view.IsNamedPrimary(report, loser);
            if (report.IsRouter && (usesLoser || !report.IsFresh(view.At)))
                yield return new(
                    ObjectionCodes.Router,
                    $"{report.DisplayName} {(usesLoser ? "sends" : "may send")} clients to {loser}. {remedy}"
                );
            else if (usesLoser && !AutomationPolicy.HasQuorum(split, Keep.Instance))
                yield return new(ObjectionCodes.Router, $"{report.DisplayName} names {loser} as the primary.");
        }
    }
}

/// <summary>A decision to fence a primary by SQL, without a plan.</summary>
/// <param name="Reason">The reason for keeping the other one, as a sentence.</param>
/// <param name="IsUrgent">True if it is carried out at once; otherwise after the veto time.</param>
internal sealed record FenceOrder(RepairTarget Loser, RepairTarget Keep, string Reason, bool IsUrgent);
