using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Decides whether the evidence against a primary is enough to act without a person.</summary>
internal sealed class LoserEvidence(
    RepairContext context,
    ClusterView view,
    Verdict split,
    PrimaryRecommendation.Keep keep,
    InstanceId loser
)
{
    public SplitKind Kind =>
        keep switch
        {
            _ when HasQuorum => SplitKind.PassedOver,
            { Basis: RecommendationBasis.Returned } => SplitKind.Returned,
            { LosesNothing: true } when Succession is { } pair && ReturnedPrimary.HasReturned(view, pair) =>
                SplitKind.Returned,
            _ when IsLeftBehind => SplitKind.LeftBehind,
            { LosesNothing: true } or { Basis: RecommendationBasis.Fenced } => SplitKind.UnusedPrimary,
            _ => SplitKind.WritesOnBoth,
        };

    /// <summary>True if a restart has removed its fence. Routers and people have had their time before.</summary>
    public bool HasLostFence => context.Memory.RestartedSinceFence.Contains(loser);

    /// <summary>
    /// True if pgpool reads outdated rows there, and may send writes there at any moment. In pods, every start of
    /// pgpool attaches all servers again.
    /// </summary>
    public bool IsBehindRouter =>
        view.Evidence.ManagerReports.Any(report =>
            context.Managers.InPods
                ? report.IsRouter
                : report.CanBeMoved && RouterCorrection.IsAttached(view, report, loser)
        );

    /// <summary>A recommendation stands while its manager does not respond, which is not enough to act.</summary>
    bool HasQuorum => ManagerVotes.QuorumChoice(split.Split?.Votes ?? [])?.Instance == keep.Instance;

    /// <summary>A fence needs the evidence of this poll. Behind it, one failed login does not end the repair.</summary>
    bool IsLeftBehind =>
        (IsFenced && keep.Basis is RecommendationBasis.LeftBehind)
        || (Succession is { } pair && Incumbent.IsLeftBehind(view, pair, split.Split?.Votes ?? []));

    /// <summary>The pair in which the primary to keep is the newer one; null if the loser is.</summary>
    Divergence? Succession => split.Divergences.FirstOrDefault(one => (one.Newer, one.Older) == (keep.Instance, loser));

    SplitSide? KeptSide => split.Split?.Sides.FirstOrDefault(side => side.Instance == keep.Instance);

    bool HasClientWork =>
        KeptSide?.ClientCommits > 0
        || keep.Basis is RecommendationBasis.Returned
        || (Succession is { } pair && ReturnedPrimary.HasServedClients(view, pair));

    /// <summary>True if a router sends clients to the primary to keep, or a repair makes it do so.</summary>
    bool IsRouted =>
        context.Managers.InPods
        || Incumbent.FindRouters(view).Any(router => router.CanBeMoved || view.IsNamedPrimary(router, keep.Instance));

    /// <summary>True if the loser is not the predecessor of the primary to keep.</summary>
    bool IsNew => (view[loser]?.KnownTimeline?.Value).MayBeAtLeast(view[keep.Instance]?.KnownTimeline?.Value);

    bool IsFenced => view[loser]?.State is { IsFenced: true };

    bool HasRepairBegun => view.Primaries.Any(one => one.State is { IsFenced: true });

    /// <summary>True if no client has committed, and none can, because no pgpool in a pod leads to a primary.</summary>
    bool IsStalled =>
        context.Managers.InPods
        && keep.LosesNothing
        && !HasClientWork
        && view.Evidence.ManagerReports.Where(report => report.IsRouter).ToArray() is [_, ..] routers
        && routers.All(report => report.Error is not null || view.LeadsNowhere(report));

    /// <summary>Returns why the evidence does not allow the next action yet, or not at all; null if it does.</summary>
    public Objection? Check()
    {
        if (HasQuorum || keep.Basis is RecommendationBasis.Fenced || IsStalled)
            return null;
        if (keep.Basis is RecommendationBasis.IdleIncumbent && Kind is not SplitKind.Returned)
            return HasClientWork ? AwaitDeparture() : AwaitClients();
        if (
            PlanValidator.LacksSynchronousStandbys(view[keep.Instance])
            && !IsFenced
            && !PlanValidator.LacksSynchronousStandbys(view[loser])
        )
            return Objection.Of(
                new(
                    RefusalCode.LastPrimary,
                    $"Commits on {keep.Instance} wait for synchronous standbys, so {loser} may be the last primary.",
                    ""
                )
            );
        return Kind switch
        {
            // Clients that have all stayed behind would lose their only server. Sessions justify a fence, but the
            // rejoin waits for a commit, so that the incident stays open.
            SplitKind.Returned => HasClientWork || IsRouted || (!IsFenced && KeptSide?.Clients > 0)
                ? null
                : AwaitClients(),
            SplitKind.LeftBehind => null,
            SplitKind.UnusedPrimary when !HasClientWork => AwaitClients(),
            // A pgpool in a pod that has gone to a fenced loser may stay there until the repair ends.
            SplitKind.UnusedPrimary => context.Managers.InPods && HasRepairBegun ? null : AwaitRouter(),
            _ => Inconclusive(),
        };
    }

    /// <summary>
    /// A fence on the side that clients are sent to is an outage, unless the router is moved. Services and operators
    /// follow a quorum by themselves. The copies of repmgr's table route nothing.
    /// </summary>
    public EquatableArray<Objection> CheckRouters()
    {
        EquatableArray<Objection> objections =
        [
            .. view
                .Evidence.ManagerReports.Where(one =>
                    (context.Managers.InPods || !one.CanBeMoved) && view[new(one.Source)] is null
                )
                .Select(CheckRouter)
                .OfType<Objection>(),
        ];
        if (objections.Count == 0 || !context.Managers.InPods)
            return objections;
        // A pgpool in a pod is made to leave after the fence. But until clients have committed on the primary to keep,
        // their next commit may decide for the loser.
        return HasClientWork || IsStalled ? [] : [AwaitClients()];
    }

    /// <summary>A copy of the past may have the only version of what was deleted since, which no count shows.</summary>
    public Objection? CheckCopy(Lsn fork)
    {
        if (view[loser] is not { } member)
            return null;
        var switches = view.HistoryOf(member)?.Switches;
        var isRecovered = switches?.Any(one => one.At >= fork && one.IsAtTarget) is true;
        if (isRecovered || (IsNew && member.State is { Setup.IsDelayed: true }))
            return new(
                ObjectionCodes.RecoveredCopy,
                $"{loser} was {(isRecovered ? "recovered to a target" : "a delayed standby")}, and may have the only copy of older data."
            );
        return switches is null && IsNew
            ? Objection.Waiting(ObjectionCodes.Checking, $"The timeline history of {loser} is being read.")
            : null;
    }

    Objection? CheckRouter(ManagerReport report)
    {
        var usesLoser = report.IsFresh(view.At) && view.IsNamedPrimary(report, loser);
        if (report.IsRouter && (usesLoser || !report.IsFresh(view.At)))
            return new(
                ObjectionCodes.Router,
                $"{report.DisplayName} {(usesLoser ? "sends" : "may send")} clients to {loser}. "
                    + "To let Primacy move it, set 'pcp' under 'managers'.",
                IsTransient: !usesLoser && context.Memory.HasRecentRouterAnswer
            );
        return usesLoser && !HasQuorum
            ? new(ObjectionCodes.Router, $"{report.DisplayName} names {loser} as the primary.")
            : null;
    }

    Objection Inconclusive() =>
        new(
            ObjectionCodes.Inconclusive,
            $"No HA manager with a quorum decides, and {loser} may hold client transactions."
        );

    Objection AwaitDeparture() =>
        new(
            ObjectionCodes.Incumbent,
            $"The promotion of {keep.Instance} may be a drill: no quorum, router or majority has left the old primary.",
            IsTransient: !RouterWait.IsOver(view, split, context.Options)
        );

    Objection? AwaitRouter() =>
        IsNew && !context.Memory.HasRouterStayed && !HasLostFence
            ? Objection.Waiting(
                ObjectionCodes.NewPrimary,
                $"{loser} is a new primary without client work. It is fenced if clients still commit on {keep.Instance} "
                    + $"{HumanReadable.Elapsed(context.Options.RouterTime)} after its promotion."
            )
            : null;

    /// <summary>
    /// A pgpool in a pod gets little time while clients commit, but may need the usual time to fail over.
    /// </summary>
    Objection AwaitClients() =>
        new(
            ObjectionCodes.NoClientWork,
            IsFenced
                ? $"No client has committed on {keep.Instance} yet: check that clients reach it."
                : "No client has committed on either side, so waiting loses nothing.",
            IsTransient: !RouterWait.IsOver(
                view,
                split,
                context.Managers.InPods ? RepairOptions.Default : context.Options
            )
        );
}
