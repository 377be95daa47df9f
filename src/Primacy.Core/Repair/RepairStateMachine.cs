using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Derives the next state of repairs and the effects to carry out from a poll, the instructions of operators and the
/// results of earlier effects. It is pure, carries out approved plans, and is the only origin of actions that no person
/// has just asked for.
/// </summary>
internal sealed partial class RepairStateMachine
{
    /// <summary>An export may fail for a passing reason, but each attempt is work for both servers.</summary>
    const int ExportAttemptsMax = 3;

    static readonly TimeSpan ExportPause = TimeSpan.FromSeconds(20);

    /// <summary>Longer than the age of the details of a probe, which show the effect of a change.</summary>
    static readonly TimeSpan UnseenTime = TimeSpan.FromSeconds(6);

    /// <summary>A router that is silent for longer is not just busy, and a person is asked.</summary>
    static readonly TimeSpan RouterSilenceMax = TimeSpan.FromSeconds(30);

    readonly RepairInputs _inputs;
    readonly DateTimeOffset _now;
    readonly List<ServerRepair> _servers;
    readonly List<RepairEffect> _pending;
    readonly List<RepairEffect> _effects = [];
    readonly List<RepairLogEntry> _entries = [];
    FollowedSplit? _split;
    RouterReplacement _routers;

    RepairStateMachine(RepairState state, RepairInputs inputs, DateTimeOffset now)
    {
        (_inputs, _now, _split) = (inputs, now, inputs.IsRearmed ? null : state.Split);
        (_servers, _pending) = ([.. state.Servers.Select(one => one.During(Context.Incident))], [.. state.Pending]);
        (_routers, _run) = (state.Routers, state.Run);
        _begunGaps = CollectBegunGaps(state, inputs);
    }

    ClusterView View => _inputs.View;

    RepairContext Context => _inputs.Context;

    public static RepairStep Step(RepairState state, RepairInputs inputs, DateTimeOffset now) =>
        RepairInvariants.Assert(new RepairStateMachine(state, inputs, now).Step(), inputs);

    /// <summary>
    /// Checks for a fence, a recent promotion, or a router that has missed one, may serve no client or waits for a
    /// standby. Without them, a split and an order, a step does nothing.
    /// </summary>
    public static bool HasWork(ClusterView view, RepairOptions options, PodStates pods = default) =>
        pods.Routers.Any(pod => RouterReplacement.IsSuspect(view, pod))
        || view.Unreachable.Any(one => SilentStandby.FindWaitingPgpools(view, one).Count > 0)
        || view.Members.Any(one =>
            one.State is { } state
            && (
                FenceRelease.IsOwned(state)
                || SequenceGaps.IsWanted(view, one.Id, options, last: null)
                || SequenceGaps.IsAwaited(view, one, options)
                || view.Evidence.ManagerReports.Any(report => RouterCorrection.HasMissedFailover(view, report, one))
            )
        );

    RepairStep Step()
    {
        foreach (var result in _inputs.Results)
            Apply(result);
        _servers.RemoveAll(IsReplaced);
        RepeatApproval();
        if (Context.Order is { } order)
            FollowOrder(order);
        FollowSplit();
        foreach (
            var silent in _servers.FindAll(one =>
                View[one.Server.Instance]?.State is null && FindChange(one.Server.Instance) is null
            )
        )
            Save(silent with { Phase = LoserPhase.Open });
        foreach (var member in View.Members.Where(one => one.State is not null))
        {
            var server = Find(RepairCaseFinder.TargetOnAnyTimeline(View, member));
            if (member.State is { IsFenced: false })
                server = server.WithoutSavedRows();
            Advance(member, server.Server, PhaseOf(member, server));
            if (PhaseOf(member, server) is not (LoserPhase.Fencing or LoserPhase.Lifting))
                MoveRouters(member, server);
            Save(server with { Phase = PhaseOf(member, server), WasInPlan = server.WasInPlan || IsInPlan(member.Id) });
        }
        NotifyMissingGaps();
        DetachStandbys();
        AttachStandbys();
        ReplaceRouters();
        return new(
            new(_split, [.. _servers])
            {
                Pending = [.. _pending],
                Routers = _routers,
                Run = _run,
                BegunGaps = _begunGaps,
            },
            [.. _entries],
            [.. _effects]
        );
    }

    void NotifyMissingGaps()
    {
        foreach (var server in _servers.ToArray())
        {
            var last = server.Last(RepairAction.LeaveGap);
            if (SequenceGaps.FindAlertToNotify(last, View, _inputs.Incidents, _inputs.Losses) is not { } alert)
                continue;
            var isRetried = SequenceGaps.IsWanted(View, server.Server.Instance, Context.Options, last);
            _entries.Add(RepairMessages.MissedGap(last!.Result, isRetried) with { Alert = alert });
            Save(server.After(last with { IsTolerated = false }));
        }
    }

    LoserPhase PhaseOf(Member member, ServerRepair server)
    {
        if (IsInPlan(member.Id))
            return LoserPhase.InPlan;
        if (FindChange(member.Id) is { Action: RepairAction.UrgentFence or RepairAction.Fence or RepairAction.Confirm })
            return LoserPhase.Fencing;
        if (FenceRelease.FindReason(View, member.Id, Context) is not null)
            return LoserPhase.Lifting;
        if (member.State is not { Role: ServerRole.Primary, IsFenced: true })
            return _split?.Countdown.Announced?.Effect?.Server == server.Server
                ? LoserPhase.Announced
                : LoserPhase.Open;
        if (SideOf(member.Id) is { IsLeaking: true } || IsOverridden(server))
            return LoserPhase.Leaking;
        if (FindConfirmation(member, server) is not null)
            return LoserPhase.Fencing;
        return FindMissingRows(member) is null ? LoserPhase.Saved : LoserPhase.Fenced;
    }

    /// <summary>Begins the effects of a phase. Fences and plans begin with a decision or an order instead.</summary>
    void Advance(Member member, RepairTarget server, LoserPhase phase)
    {
        var authority = AuthorityOver(member);
        switch (phase)
        {
            case LoserPhase.Open:
                LeaveGap(member, server);
                break;
            case LoserPhase.Lifting when FenceRelease.FindReason(View, member.Id, Context) is { } reason:
                Begin(new(RepairAction.Lift, authority, server) { Reason = reason });
                break;
            case LoserPhase.Fencing:
                // Sessions must not end before it is known that no pgpool uses the server.
                if (
                    View.Evidence.ManagerReports.Count >= Context.Managers.Reports
                    && FindConfirmation(member, Find(server)) is { } confirmation
                )
                    Begin(confirmation);
                SaveRows(member, server);
                break;
            case LoserPhase.Fenced or LoserPhase.Saved or LoserPhase.Leaking:
                KeepFence(member, new(RepairAction.Hold, authority, server), tightens: phase is LoserPhase.Leaking);
                SaveRows(member, server);
                break;
            case LoserPhase.InPlan:
                KeepFence(member, new(RepairAction.Hold, authority, server), tightens: IsOverridden(Find(server)));
                break;
        }
    }

    /// <summary>Keeping up a fence is part of its approval, until a person takes that back.</summary>
    RepairAuthority AuthorityOver(Member member) =>
        FenceRelease.IsChosen(member, Context) && Context.VetoedBy is null
            ? RepairAuthority.Approval
            : RepairAuthority.Automation;

    /// <summary>
    /// Returns the effect that completes a fence which was only found; null if none is needed or allowed.
    /// </summary>
    RepairEffect? FindConfirmation(Member member, ServerRepair server)
    {
        if (
            // A move on hosts follows a fence that had to leave the sessions open.
            (server.IsFenceTried && (Context.Managers.InPods || !server.IsMovedSinceFence))
            || member.State is not { } state
            || !FenceRelease.IsOwned(state)
            || IsUsedByRouter(server.Server)
            || FindOpenPrimary() is not { } keep
        )
            return null;
        RepairEffect effect = new(RepairAction.Confirm, AuthorityOver(member), server.Server, keep);
        return RepairGate.Check(effect, Context, View).Any() ? null : effect;
    }

    void KeepFence(Member member, RepairEffect hold, bool tightens)
    {
        if (member.State is not { Role: ServerRole.Primary } state || !FenceRelease.IsOwned(state))
            return;
        var keep = FindOpenPrimary();
        // pgpool takes an ended session for a failure of its primary, so it has to leave first.
        if (IsUsedByRouter(hold.Server))
            return;
        if (tightens && keep is not null)
            Begin(hold with { Action = RepairAction.Tighten, Keep = keep });
        if (state.FenceSettings is not null)
            Begin(hold);
    }

    /// <summary>Exports the rows of a fenced primary at once, since its manager may rewind it at any moment.</summary>
    void SaveRows(Member member, RepairTarget server)
    {
        if (!Context.IsAutomatic || FindSideWithRows(member) is not { } side || FindOpenPrimary() is not { } keep)
            return;
        RepairEffect export = new(RepairAction.Export, RepairAuthority.Automation, server, keep)
        {
            Work = CountWork(side),
        };
        var last = Find(server).Last(RepairAction.Export);
        var isRetryDue = last is { Failures: > 0 and < ExportAttemptsMax } && _now - last.EndedAt >= ExportPause;
        if (isRetryDue || !Covers(last, side))
            Begin(export);
        if (Context.Options.MovesSequences && !Covers(Find(server).Last(RepairAction.MoveSequences), side))
            Begin(export with { Action = RepairAction.MoveSequences });
    }

    void FollowOrder(StandingOrder order)
    {
        if (FindChange(order.Loser) is not null || _entries.Exists(entry => entry.EndedOrder == order))
            return;
        if (order.FindEnd(View) is { } end)
            _entries.Add(RepairMessages.OrderEnded(order, end));
        else if (order.FindTarget(View) is { } loser && View[order.Keep] is { } keep)
            Begin(
                new(RepairAction.UrgentFence, RepairAuthority.StandingOrder, loser, RepairCaseFinder.Target(View, keep))
                {
                    Reason = $"by order of {order.By}.",
                }
            );
    }

    void FollowSplit()
    {
        if (!Context.IsAutomatic || Context.Incident is not { } incident)
        {
            _split = null;
            return;
        }
        // The end of shadow mode starts over, because its announcements were not sent.
        if (_split is null || (_split.Incident, _split.IsShadow) != (incident, Context.Options.IsShadow))
            _split = new(incident, Context.Options.IsShadow);
        if (_split.Countdown.At == View.At)
            return;
        var isForbidden = RepairGate.CheckPermission(View.Cluster, Context) is not null;
        _split = Decide(_split, isForbidden);
        if (!isForbidden)
            _split = Act(_split);
    }

    FollowedSplit Decide(FollowedSplit split, bool isForbidden)
    {
        var isFenced = View.Primaries.ToLookup(
            one => one.State is { IsFenced: true },
            one => RepairCaseFinder.TargetOnAnyTimeline(View, one)
        );
        var reopened = isFenced[false].Where(open => split.Fenced.Any(one => one.Instance == open.Instance)).ToArray();
        split = split with
        {
            IsClosed = split.IsClosed && !HasPlanGivenUp(split),
            RoutersAnsweredAt = View.Evidence.ManagerReports.All(one => !one.IsRouter || one.IsFresh(View.At))
                ? View.At
                : split.RoutersAnsweredAt,
            WasForbidden = split.WasForbidden || isForbidden,
            Fenced = [.. split.Fenced.Union(isFenced[true])],
            Router = _inputs.Assessment.Split is { } verdict
                ? split.Router.Next(View, verdict, Context.Options)
                : split.Router,
        };
        var context = Context with
        {
            // Shadow mode shows what would be decided without it.
            Options = Context.Options with
            {
                IsShadow = false,
            },
            Memory = new()
            {
                HasRouterStayed = split.Router.HasStayed,
                HasRecentRouterAnswer = (View.At - split.RoutersAnsweredAt)?.Duration() < RouterSilenceMax,
                HasJoinedLate = split.WasForbidden && !isForbidden,
                WasReopened = reopened.Length > 0,
                RestartedSinceFence = [.. reopened.Except(split.Fenced).Select(one => one.Instance)],
                Plans = split.Plans,
                BeyondSql = [.. _servers.Where(IsBeyondSql).Select(one => one.Server)],
                MissingRows =
                    !split.IsShadow && !isForbidden
                        ? View.Primaries.Select(FindMissingRows).FirstOrDefault(one => one is not null)
                        : null,
            },
        };
        var policy = new AutomationPolicy(context, View, _inputs.Assessment, _inputs.Incidents, _inputs.FindActions);
        var isDelivered = split.AwaitsDelivery && (split.IsShadow || _inputs.IsAnnouncementDelivered);
        return split with { Countdown = split.Countdown.Next(policy.Decide(), View.At, isDelivered) };
    }

    bool HasPlanGivenUp(FollowedSplit split) =>
        !split.IsShadow
        && Context.LastRun is { GaveUpAt: not null } run
        && run.Incident == split.Incident
        && !_pending.Exists(effect => effect.Plan is not null);

    FollowedSplit Act(FollowedSplit split)
    {
        if (split.Countdown.Decision is not { } decision)
            return split;
        // A loser that comes back from its plan as a primary is fenced again.
        var isPressing = decision is { AwaitsVeto: false, Effect: { } fence } && !IsInPlan(fence.Server.Instance);
        if ((split.IsClosed || Context.Running is not null) && (split.IsShadow || !isPressing))
            return split;
        if (split.Countdown.NeedsAnnouncement && !decision.IsUrgent)
        {
            // The incident stays open for some seconds after the split has ended. That is not announced.
            if (_inputs.Assessment.Split is { } verdict)
                _entries.Add(RepairMessages.Announcement(View.Cluster, decision, verdict, Context, FindExport()));
            split = split with { AnnouncedAt = _now, Countdown = split.Countdown.AfterAnnouncement() };
        }
        if (split.Countdown.FindDue(Context.Options.VetoTime) is not { } due)
            return split;
        if (split.IsShadow)
            _entries.Add(RepairMessages.Shadow(due));
        var hasPlanBegun = Begin(due) && due.Plan is not null;
        return split with { IsClosed = split.IsClosed || split.IsShadow || hasPlanBegun };
    }

    /// <summary>
    /// Adds an effect with its intent, unless its server is busy, it was just tried, or the gate objects.
    /// </summary>
    bool Begin(RepairEffect effect)
    {
        var last = Find(effect.Server).Last(effect.Action);
        var isBusy = effect.IsChangeOfFence
            ? FindChange(effect.Server.Instance) is not null || _run?.Claims(effect.Server.Instance) is true
            : _pending.Exists(one => (one.Action, one.Server) == (effect.Action, effect.Server));
        if (
            isBusy
            || (effect.Keep is { } keep && MayBeFenced(keep))
            || (_now - last?.EndedAt)?.Duration() < PauseAfter(effect.Action, last?.Failures ?? 0)
            || RepairGate.Check(effect, Context, View).Any()
        )
            return false;
        if (RepairMessages.Intent(effect, last?.Result) is { } intent)
            _entries.Add(intent);
        _pending.Add(effect);
        _effects.Add(effect);
        return true;
    }

    /// <summary>
    /// Checks for a fence that no probe shows yet. The last commits before it can make that server the one to keep.
    /// </summary>
    bool MayBeFenced(RepairTarget server) =>
        IsInPlan(server.Instance)
        || FindChange(server.Instance) is not null
        || (_now - Find(server).LastFence?.EndedAt)?.Duration() < UnseenTime;

    static TimeSpan PauseAfter(RepairAction action, int failures) =>
        action switch
        {
            RepairAction.Hold => TimeSpan.FromMilliseconds(50),
            RepairAction.Export => TimeSpan.Zero,
            RepairAction.InspectRouter => TimeSpan.FromSeconds(1),
            RepairAction.Lift => UnseenTime,
            RepairAction.LeaveGap => SequenceGaps.PauseAfter(failures),
            RepairAction.AwaitPromotion when failures > 0 => TimeSpan.FromMinutes(1),
            _ => TimeSpan.FromSeconds(2),
        };

    void Apply(EffectResult result)
    {
        var effect = result.Effect;
        _pending.Remove(effect);
        if (effect.Plan is not null)
        {
            if (_split is not null && effect.Repeats is null)
                _split =
                    result.Status is EffectStatus.Done
                        ? _split with
                        {
                            Plans = _split.Plans + 1,
                        }
                        : _split with
                        {
                            IsClosed = false,
                        };
            return;
        }
        if (result.Status is EffectStatus.Withheld)
            return;
        if (effect.Pods.Count > 0)
            _routers = _routers.After(result, Context.Pods, _now);
        var server = Find(effect.Server);
        var last = server.Last(effect.Action);
        var isTolerated = effect.Action switch
        {
            // pgpool rejects a request while it handles another one.
            RepairAction.MoveRouter => last is null or { Status: EffectStatus.Done },
            RepairAction.LeaveGap => result.Status is not EffectStatus.Done && last?.IsTolerated is not false,
            // A manager may be stopping that server. If it still accepts writes, the next attempt is notified.
            RepairAction.UrgentFence => result.Status is EffectStatus.Failed
                && last is null or { Status: EffectStatus.Done },
            _ => last is null && IsFailedLiftOfStandby(result),
        };
        var notified = last is { IsTolerated: false } or { Action: RepairAction.LeaveGap } ? last.Result : null;
        if (RepairMessages.Outcome(result, notified, View, Context.Order) is { } entry)
            _entries.Add(isTolerated ? entry with { Next = null } : entry);
        var failures = result.Status is EffectStatus.Done ? 0 : (last?.Failures ?? 0) + 1;
        Save(server.After(new(result, _now) { IsTolerated = isTolerated, Failures = failures }));
    }

    /// <summary>Patroni runs a former primary briefly as a standby. Its rewind then ends the fence.</summary>
    bool IsFailedLiftOfStandby(EffectResult result) =>
        result is { Effect.Action: RepairAction.Lift, Status: not EffectStatus.Done }
        && View[result.Effect.Server.Instance] is { LastKnown.Role: ServerRole.Standby };

    /// <summary>A missing right may have been granted, so SQL gets another chance after a while.</summary>
    bool IsBeyondSql(ServerRepair server) =>
        server.Last(RepairAction.Tighten) is { Status: EffectStatus.Unavailable }
        || (
            server.LastFence is { Status: EffectStatus.Unavailable } last
            && (_now - last.EndedAt).Duration() < Context.Options.VetoTime + TimeSpan.FromMinutes(1)
        );

    static bool IsOverridden(ServerRepair server) =>
        server.Last(RepairAction.Hold) is { Status: EffectStatus.Overridden } hold
        && (server.Last(RepairAction.Tighten)?.EndedAt).MayBeBelow(hold.EndedAt);

    /// <summary>No export catches up with a leak, so the last one has to do for stopping that server.</summary>
    Objection? FindMissingRows(Member member)
    {
        if (FindSideWithRows(member) is not { } side)
            return null;
        var export = Find(RepairCaseFinder.TargetOnAnyTimeline(View, member)).Last(RepairAction.Export);
        if (export is null || !HasSameKeep(export.Result.Effect) || !(side.IsLeaking || Covers(export, side)))
            return Objection.Waiting(ObjectionCodes.RowsNotSaved, $"The rows of {member.Id} are being exported.");
        return export.Status is EffectStatus.Done ? null : new(ObjectionCodes.RowsNotSaved, export.Result.Text);
    }

    bool Covers(Attempt? attempt, SplitSide side) =>
        attempt?.Result.Effect is { } effect
        && (CountWork(side) is not { } work || work == effect.Work)
        && HasSameKeep(effect);

    static WorkCount? CountWork(SplitSide side) =>
        side.ClientCommits is { } commits ? new(commits, side.LastCommitAt) : null;

    /// <summary>Another primary to keep may have another fork, and thus lack other rows.</summary>
    bool HasSameKeep(RepairEffect effect) => FindOpenPrimary() is not { } keep || keep == effect.Keep;

    string? FindExport() =>
        _servers
            .Select(one => one.Last(RepairAction.Export))
            .FirstOrDefault(one => one is { Status: EffectStatus.Done })
            ?.Result.Text;

    SplitSide? FindSideWithRows(Member member) =>
        SideOf(member.Id) is { IsFenced: true, ClientCommits: not 0, NothingLost: false } side ? side : null;

    SplitSide? SideOf(InstanceId member) =>
        _inputs.Assessment.Split?.Split?.Sides.FirstOrDefault(side => side.Instance == member);

    /// <summary>Returns a primary without a fence, preferably the one to keep; null if there is none.</summary>
    RepairTarget? FindOpenPrimary()
    {
        var kept = (_inputs.Assessment.Split?.Recommendation as PrimaryRecommendation.Keep)?.Instance;
        var open = View.Primaries.Where(one => one.State is { IsFenced: false }).MaxBy(one => one.Id == kept);
        return open is null ? null : RepairCaseFinder.Target(View, open);
    }

    bool IsInPlan(InstanceId member) => Context.Running is { IsVerifying: false } plan && plan.Loser == member;

    RepairEffect? FindChange(InstanceId member) =>
        _pending.Find(one => one.IsChangeOfFence && one.Server.Instance == member);

    bool IsReplaced(ServerRepair known) =>
        View[known.Server.Instance] is not { } member
        || (member.State is not null && RepairCaseFinder.TargetOnAnyTimeline(View, member) != known.Server);

    ServerRepair Find(RepairTarget server) =>
        _servers.Find(one => one.Server == server) ?? new(server) { Incident = Context.Incident };

    void Save(ServerRepair server)
    {
        _servers.RemoveAll(one => one.Server == server.Server);
        _servers.Add(server);
    }
}
