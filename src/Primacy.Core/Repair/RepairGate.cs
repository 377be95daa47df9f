using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Decides whether an action is allowed. Decisions, the worker directly before each change, and the check of readiness
/// all ask here. <see cref="LoserEvidence"/> decides which server an action is for.
/// </summary>
internal static class RepairGate
{
    /// <summary>The most splits that are repaired within <see cref="BlockTime"/>, even if no commit is lost.</summary>
    public const int RepairsMax = 3;

    /// <summary>Repeated splits have a cause that repairs do not remove.</summary>
    static readonly TimeSpan BlockTime = TimeSpan.FromHours(1);

    /// <summary>Returns why an action may not begin, whatever server it is for.</summary>
    /// <param name="isLossless">True if it discards no commit of a client.</param>
    public static IEnumerable<Objection> Check(
        RepairAction action,
        RepairAuthority authority,
        RepairContext context,
        ClusterView view,
        bool isLossless = false
    )
    {
        var objections = CheckAlways(action, authority, context, view);
        return authority is RepairAuthority.Automation && IsDecision(action)
            ? objections.Concat(CheckBeginning(action, context, view, isLossless)).Concat(CheckManagers(context, view))
            : objections;
    }

    /// <summary>Returns why an effect may not begin.</summary>
    public static IEnumerable<Objection> Check(RepairEffect effect, RepairContext context, ClusterView view) =>
        Check(effect.Action, effect.Authority, context, view, effect.Plan?.Case.LoserSide.ClientCommits == 0)
            .Concat(CheckServers(effect, context, view));

    /// <summary>Returns why an effect that has begun may not make its next change; null if it may.</summary>
    public static Objection? Recheck(RepairEffect effect, RepairContext context, ClusterView view) =>
        CheckAlways(effect.Action, effect.Authority, context, view)
            .Concat(CheckServers(effect, context, view))
            .FirstOrDefault();

    /// <summary>Returns why this replica may do nothing at all, not even with an approval; null if it may.</summary>
    public static Objection? CheckPermission(string cluster, RepairContext context)
    {
        var reason = context switch
        {
            { IsDisabled: true } => "Repairs are disabled: 'repair: off' is set at the top of the configuration.",
            { Mode: RepairMode.Observe } =>
                $"'repair: observe' is set for {cluster}: plans are shown but not carried out. To allow it, set "
                    + "'repair: propose' in the configuration.",
            { IsFollower: true } => "This replica is not the leader, and only the leader carries out repairs.",
            _ => null,
        };
        return reason is null ? null : new(ObjectionCodes.NotAllowed, reason);
    }

    /// <summary>Returns why an earlier automatic repair prevents another one; null if none does.</summary>
    public static Objection? CheckHistory(RepairContext context, DateTimeOffset now, bool isLossless = false) =>
        context.LastRun switch
        {
            _ when PlanRetry.FindTime(context) is { } retryAt => now >= retryAt
                ? null
                : Objection.Waiting(
                    ObjectionCodes.Retry,
                    $"The last repair has not ended the split. Primacy tries again from {retryAt:HH:mm:ss} UTC."
                ),
            { HasFailed: true } => new(
                ObjectionCodes.Disarmed,
                "A step of the last automatic repair failed or has an unknown result: no plan starts until automation is re-armed."
            ),
            { } last when last.Incident == context.Incident => new(
                ObjectionCodes.RecentRepair,
                "An automatic repair was already started for this incident."
            ),
            { } last when isLossless && !IsLoop(last, now) => null,
            { } last when now - last.StartedAt < BlockTime => new(
                ObjectionCodes.RecentRepair,
                $"After its last repair, automation is blocked until {last.StartedAt + BlockTime:HH:mm:ss} UTC, unless it is re-armed."
            ),
            _ => null,
        };

    static bool IsLoop(AutomaticRun last, DateTimeOffset now) =>
        last.EarlierRepairs.Append(last.StartedAt).Count(start => now - start < BlockTime) >= RepairsMax;

    /// <summary>
    /// Returns why a primary must not be fenced in favour of another one at the moment; null if it may.
    /// </summary>
    public static Objection? CheckPair(
        ClusterView view,
        InstanceId keep,
        TimelineId timeline,
        InstanceId? loser,
        RepairAuthority authority
    )
    {
        if (!PlanValidator.IsWritablePrimary(view, keep, timeline))
            return Objection.Of(
                new(
                    RefusalCode.LastPrimary,
                    $"{keep} does not accept writes, so {loser?.Name ?? "another server"} may be the last primary.",
                    ""
                )
            );
        return
            authority is not RepairAuthority.Approval
            && loser is { } id
            && PlanValidator.FindQuorumFor(view, id) is { } named
            ? Objection.Waiting(ObjectionCodes.Inconclusive, named)
            : null;
    }

    /// <summary>
    /// Checks for an action that chooses a loser. The others only follow from a fence or a promotion.
    /// </summary>
    static bool IsDecision(RepairAction action) =>
        action is RepairAction.UrgentFence or RepairAction.Fence or RepairAction.Stop or RepairAction.Rejoin;

    /// <summary>
    /// Checks for an action that cannot be undone. An earlier repair or a split of another cluster prevents only
    /// these, and never a fence by SQL.
    /// </summary>
    static bool HasBrakes(RepairAction action) => action is RepairAction.Stop or RepairAction.Rejoin;

    static IEnumerable<Objection> CheckAlways(
        RepairAction action,
        RepairAuthority authority,
        RepairContext context,
        ClusterView view
    )
    {
        if (CheckPermission(view.Cluster, context) is { } forbidden)
            yield return forbidden;
        // A fence can always be lifted, and its server is identified on the connection that does it.
        if (context.IsViewOutdated && (action, authority) != (RepairAction.Lift, RepairAuthority.Approval))
            yield return Objection.Waiting(ObjectionCodes.Checking, $"{view.Cluster} was not checked recently.");
        if (authority is not RepairAuthority.Automation)
            yield break;
        if (context.Options.IsShadow)
            yield return new(ObjectionCodes.Shadow, "Automation only records what it would do.");
        // An export changes no server, and a manager may rewind the loser whatever Primacy is allowed to do.
        if (action is RepairAction.Export)
            yield break;
        if (context.VetoedBy is { } user)
            yield return new(ObjectionCodes.Vetoed, $"{user} vetoed it.");
        if (context.IsInMaintenance)
            yield return new(ObjectionCodes.Maintenance, "A maintenance window is active.");
        if (!IsDecision(action))
            yield break;
        if (!context.IsAutomatic)
            yield return new(ObjectionCodes.NotConfigured, "Automatic repair is not configured.");
        if (
            context.Approved is { } approved
            && !(action is RepairAction.UrgentFence && approved.IsBeforeAnotherPrimary(view))
        )
            yield return new(ObjectionCodes.NotAllowed, $"{approved.By} has approved a repair of this incident.");
        if (context.OtherCluster is { } other && HasBrakes(action))
            yield return new(
                ObjectionCodes.OtherCluster,
                $"{other} is split or being repaired too, so the network may be at fault."
            );
    }

    /// <summary>A repair that is under way is not stopped by an acknowledgement, or by its own record.</summary>
    static IEnumerable<Objection> CheckBeginning(
        RepairAction action,
        RepairContext context,
        ClusterView view,
        bool isLossless
    )
    {
        var isUrgent = action is RepairAction.UrgentFence;
        // An urgent fence is not announced in advance, so a silence does not hold it back.
        if (context.IsMuted && !isUrgent)
            yield return new(ObjectionCodes.Muted, "The incident is acknowledged or silenced.");
        // Vetoes and runs are in the journal of the former leader. A fence that was lifted is the sign of a veto.
        if (context.Memory is { HasJoinedLate: true } memory && (!isUrgent || memory.WasReopened))
            yield return new(
                ObjectionCodes.NotAllowed,
                "This replica was not allowed to act during a part of the incident."
            );
        if (HasBrakes(action) && CheckHistory(context, view.At, isLossless) is { } history)
            yield return history;
    }

    static IEnumerable<Objection> CheckManagers(RepairContext context, ClusterView view)
    {
        if (context.Managers.Check(view, context.Mode) is { } unknown)
            yield return unknown;
        // Patroni's REST API and its leader key in Kubernetes are two ways to the same answer.
        var hasQuorum = view.Evidence.ManagerReports.Any(report => report.HasQuorum && report.IsFresh(view.At));
        foreach (var report in view.Evidence.ManagerReports)
        {
            if (report.IsPaused)
                yield return new(ObjectionCodes.ManagerPaused, $"{report.DisplayName} is paused.");
            else if (report.CanHaveQuorum && !report.IsFresh(view.At) && !hasQuorum)
                yield return new(
                    ObjectionCodes.ManagerSilent,
                    $"{report.DisplayName} does not respond, and may support the other primary."
                );
        }
        // After a start of Primacy, the first report may still be on its way.
        if (view.Evidence.ManagerReports.Count < context.Managers.Reports)
            yield return Objection.Waiting(ObjectionCodes.Checking, "The HA managers are being asked.");
    }

    static IEnumerable<Objection> CheckServers(RepairEffect effect, RepairContext context, ClusterView view)
    {
        var server = effect.Server.Instance;
        if (effect.Authority is RepairAuthority.StandingOrder && context.Order?.Loser != server)
            yield return new(ObjectionCodes.NotAllowed, "The order was withdrawn.");
        // PlanValidator checks the servers of a plan before each of its steps.
        if (effect.Plan is null && CheckFence(effect, context, view) is { } found)
            yield return found;
    }

    static bool HasRecoveredRouter(RepairEffect effect, RepairContext context, ClusterView view) =>
        context.Pods.Routers.Any(pod => effect.Pods.Contains(pod.Name) && !RouterReplacement.IsSuspect(view, pod));

    static bool IsStillAwaited(RepairEffect effect, RepairContext context, ClusterView view) =>
        context is { IsAutomatic: true, Incident: null, Running: null }
        && view[effect.Server.Instance] is { } standby
        && SilentStandby.FindWaitingPgpools(view, standby).Intersect(effect.Pgpools).Any();

    static Objection? CheckFence(RepairEffect effect, RepairContext context, ClusterView view)
    {
        var (server, action) = (effect.Server.Instance, effect.Action);
        if (action is RepairAction.Lift)
            return effect.IsRequested || FenceRelease.FindReason(view, server, context) is not null
                ? null
                : Objection.Waiting(ObjectionCodes.Checking, "The reason for lifting it has ended.");
        if (action is RepairAction.AwaitPromotion && !SequenceGaps.MayTakeOver(view, server))
            return Objection.Waiting(ObjectionCodes.Checking, $"No promotion of {server} is expected any more.");
        if (effect.IsAboutRouters)
            return CheckRouters(effect, context, view);
        if (!effect.IsChangeOfFence)
            return null;
        if (!IsDecision(action) && view[server]?.State is not { IsFenced: true })
            return Objection.Waiting(ObjectionCodes.Checking, "Its fence was lifted.");
        return effect.Keep is { } keep ? CheckPair(view, keep.Instance, keep.Timeline, server, effect.Authority) : null;
    }

    static Objection? CheckRouters(RepairEffect effect, RepairContext context, ClusterView view)
    {
        var (server, action) = (effect.Server.Instance, effect.Action);
        // On hosts, pgpool leaves a fenced server also while two others accept writes.
        var toleratesOthers = !context.Managers.InPods && action is RepairAction.MoveRouter && !effect.FollowsFailover;
        if (
            view.Primaries.Any(one =>
                !one.State!.IsFenced && one.Id != effect.Keep?.Instance && (!toleratesOthers || one.Id == server)
            )
        )
            return Objection.Waiting(ObjectionCodes.Checking, "Another primary accepts writes.");
        if (
            action is RepairAction.AttachStandby
            && !(view[server] is { } standby && DetachedStandby.IsFit(view, standby))
        )
            return Objection.Waiting(ObjectionCodes.Checking, $"{server} no longer streams from the only primary.");
        if (action is RepairAction.DetachStandby && !IsStillAwaited(effect, context, view))
            return Objection.Waiting(ObjectionCodes.Checking, $"The reason for detaching {server} has ended.");
        if (action is RepairAction.ReplaceRouter && HasRecoveredRouter(effect, context, view))
            return Objection.Waiting(ObjectionCodes.Checking, "pgpool serves clients again.");
        if (effect.Keep is not { } keep)
            return null;
        // After an ordinary failover, a quorum may name the new primary, but no other member.
        var rival = effect.FollowsFailover
            ? view
                .Members.FirstOrDefault(one =>
                    one.Id != server && PlanValidator.FindQuorumFor(view, one.Id) is not null
                )
                ?.Id
            : server;
        return CheckPair(view, keep.Instance, keep.Timeline, rival, effect.Authority);
    }
}
