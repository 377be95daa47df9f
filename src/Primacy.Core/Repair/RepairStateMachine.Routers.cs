using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

// The decisions about pgpool: when it is moved to another primary, loses or regains a standby, or is replaced.
internal sealed partial class RepairStateMachine
{
    /// <summary>pgpool rejects a request while it handles another one.</summary>
    bool IsChangingRouters =>
        _pending.Exists(one =>
            one.Action is RepairAction.MoveRouter or RepairAction.AttachStandby or RepairAction.DetachStandby
        );

    /// <summary>Leads pgpool to the open primary. Reports from before a move do not count.</summary>
    void MoveRouters(Member member, ServerRepair server)
    {
        if (FindOpenPrimary() is not { } keep)
            return;
        var last = server.Last(RepairAction.MoveRouter) ?? server.LastFence;
        var movedAt = last is { Status: EffectStatus.Done } ? last.EndedAt : DateTimeOffset.MinValue;
        var reports = View.Evidence.ManagerReports.Where(report => report.At > movedAt);
        var isFenced =
            member.State is { Role: ServerRole.Primary, IsFenced: true } state && FenceRelease.IsOwned(state);
        var reason = Context.Managers.InPods switch
        {
            // On hosts, the move is a step of the plan.
            false when isFenced && !IsInPlan(member.Id) && IsUsedByRouter(server.Server) =>
                $"pgpool still sends clients to {member.Id}.",
            true
                when isFenced
                    && reports.Any(one => RouterCorrection.UsesFencedSide(View, one, member, keep.Instance)) =>
                $"pgpool may still send clients to the fenced {member.Id} or its standbys.",
            false when Context.Running is { IsVerifying: false } => null,
            _ when Context.IsAutomatic && reports.Any(one => RouterCorrection.HasMissedFailover(View, one, member)) =>
                "pgpool has not reported the new primary.",
            _ => null,
        };
        if (reason is not null)
            Begin(new(RepairAction.MoveRouter, RouterAuthorityOver(member), server.Server, keep) { Reason = reason });
    }

    /// <summary>A person's plan includes pgpool, also after they have vetoed the automatic one.</summary>
    RepairAuthority RouterAuthorityOver(Member member) =>
        Context.Running is { IsAutomatic: false } plan && plan.Loser == member.Id
            ? RepairAuthority.Approval
            : AuthorityOver(member);

    /// <summary>Detaches silent standbys in the pgpools that hang. The gate allows that only under protect.</summary>
    void DetachStandbys()
    {
        foreach (var member in View.Unreachable)
        {
            var pgpools = SilentStandby.FindWaitingPgpools(View, member);
            if (pgpools.Count == 0 || IsChangingRouters || FindOpenPrimary() is not { } keep)
                continue;
            var server = RepairCaseFinder.TargetOnAnyTimeline(View, member);
            if (SilentStandby.IsDue(member, Find(server).Last(RepairAction.DetachStandby), pgpools, _now))
                Begin(
                    new(RepairAction.DetachStandby, RepairAuthority.Automation, server, keep)
                    {
                        Pgpools = pgpools,
                        Reason =
                            $"New sessions hang at pgpool ({string.Join(", ", pgpools)}), and the standby {member.Id} "
                            + "does not respond.",
                    }
                );
        }
    }

    /// <summary>Attaches detached standbys under protect. After a split, the plan does that.</summary>
    void AttachStandbys()
    {
        var detached = DetachedStandby
            .FindAll(View)
            .Where(one => one.Router.CanBeMoved && Context is { IsAutomatic: true, Incident: null, Running: null })
            .Select(one => one.Member.Id)
            // Only a ready pod is sure to keep its name in DNS.
            .Where(id => !Context.Managers.InPods || Context.Pods.Members.Any(pod => pod.Id == id))
            .ToHashSet();
        for (var index = 0; index < _servers.Count; index++)
        {
            var (known, id) = (_servers[index], _servers[index].Server.Instance);
            // A missed probe does not restart the delay.
            var since =
                detached.Contains(id) ? known.DetachedSince ?? _now
                : DetachedStandby.MayStillBe(View, id) ? known.DetachedSince
                : null;
            var server = _servers[index] = known with { DetachedSince = since };
            if (
                detached.Contains(id)
                && !IsChangingRouters
                && FindOpenPrimary() is { } keep
                && DetachedStandby.IsDue(server, keep, _now)
            )
                Begin(
                    new(RepairAction.AttachStandby, RepairAuthority.Automation, server.Server, keep)
                    {
                        Reason = $"pgpool has detached {id}, which streams from {keep.Instance}.",
                    }
                );
        }
    }

    /// <summary>Replaces pods of pgpool that serve no client: under protect, and otherwise after a fence.</summary>
    void ReplaceRouters()
    {
        var primary = RouterCorrection.FindClearPrimary(View);
        var keep = primary is null ? null : RepairCaseFinder.Target(View, primary);
        _routers = _routers.Next(View, Context.Pods, keep, _now);
        var fenced = View.Primaries.FirstOrDefault(one => one.State!.IsFenced && FenceRelease.IsOwned(one.State));
        if (keep is null || _routers.IsIdle || (fenced is null && !Context.IsAutomatic))
            return;
        var authority = fenced is null ? RepairAuthority.Automation : RouterAuthorityOver(fenced);
        var server = RepairCaseFinder.TargetOnAnyTimeline(View, primary!);
        RepairEffect inspection = new(RepairAction.InspectRouter, authority, server, keep)
        {
            Pods = _routers.FindUninspected(_now),
        };
        if (_routers.FindDue(View, Context.Pods, _now).ToArray() is not [_, ..] due)
        {
            if (inspection.Pods.Count > 0)
                Begin(inspection);
            return;
        }
        var reason = string.Join(' ', due.Select(one => one.Reason));
        // Only an incident has receivers.
        if (_routers.NeedsPerson && _inputs.Incidents.Any(one => one.Phase is IncidentPhase.Firing))
        {
            var last = Find(server).Last(RepairAction.ReplaceRouter)?.Result;
            _entries.Add(RepairMessages.RouterStaysDown(_routers.Count, reason, last));
            _routers = _routers with { IsNotified = true };
        }
        Begin(
            inspection with
            {
                Action = RepairAction.ReplaceRouter,
                Pods = [.. due.Select(one => one.Pod)],
                Reason = reason,
            }
        );
    }

    /// <summary>
    /// Checks for a pgpool on a host that names a server as its primary. A report from before the last move of the
    /// router does not count.
    /// </summary>
    bool IsUsedByRouter(RepairTarget server)
    {
        if (Context.Managers.InPods)
            return false;
        Attempt?[] moves = [Find(server).LastFence, Find(server).Last(RepairAction.MoveRouter)];
        var movedAt = moves.Max(one => one is { Status: EffectStatus.Done } ? one.EndedAt : DateTimeOffset.MinValue);
        return View.Evidence.ManagerReports.Any(report =>
            report.CanBeMoved && report.At > movedAt && View.IsNamedPrimary(report, server.Instance)
        );
    }
}
