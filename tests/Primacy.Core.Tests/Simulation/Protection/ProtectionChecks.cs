using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Simulation.Model;
using Primacy.Topology;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// Compares what a worker does and reports with the true state of servers and clients. Each message begins with the
/// number of its invariant in docs/design/repair.md.
/// </summary>
sealed partial class ProtectionChecks(EventScheduler scheduler, SimulatedWorker worker)
{
    /// <summary>A failure that is younger than some polls cannot be known.</summary>
    const int UnseenMilliseconds = 3000;

    /// <summary>Enough for a report of the manager, two comparisons, and a second attempt to fence.</summary>
    const int ReactionMilliseconds = 12_000;

    long? _clearSince;
    long? _observedSince;
    bool _hasIntent;

    long Now => scheduler.NowMilliseconds;

    ProtectedCluster Cluster => worker.Cluster;

    Episode Episode => Cluster.Episode;

    bool IsAllowed =>
        worker.Context
            is {
                Mode: RepairMode.Protect,
                IsDisabled: false,
                IsFollower: false,
                Options.IsShadow: false,
                IsInMaintenance: false,
                VetoedBy: null
            };

    public void Restarted() => (_clearSince, _observedSince, _hasIntent) = (null, null, false);

    public void CheckPoll(ClusterStep step, PrimarySuccession succession, bool hasReliableEvidence)
    {
        var isObservable = hasReliableEvidence && Cluster.Model.Primaries.Count() > 1;
        _observedSince = isObservable ? _observedSince ?? Now : null;
        _clearSince = isObservable && IsAllowed && HasClearLoser() ? _clearSince ?? Now : null;
        Require(!(Now - _clearSince > ReactionMilliseconds), $"4: a clear loser is open since {_clearSince} ms");
        foreach (
            var change in step.Events.Where(one =>
                one is { Kind: IncidentEventKind.Resolved, Incident.Verdict.Split: { } }
            )
        )
            CheckResolution(change.Incident);
        if (step.Assessment.Split is not { } split)
            return;
        CheckRouting(ClientRouting.Of(step.View, step.State.Incidents, succession), step.View);
        var isKnownLeak =
            Now - Cluster.LeakingSince > ReactionMilliseconds && Now - _observedSince > ReactionMilliseconds;
        Require(
            !isKnownLeak || !IncidentStatus.Of(Cluster.Name, split).IsContained,
            $"7: a fence that leaks since {Cluster.LeakingSince} ms is reported as holding"
        );
        var outlook = new AutomationOutlook(worker.Context with { Approved = null }, step.View, [])
            .Describe()
            .First(one => one.Kind == "returned");
        Require(outlook.Acts == IsAllowed, $"9: readiness reports '{outlook.Detail}'");
    }

    public void CheckStep(
        RepairState state,
        EquatableArray<RepairLogEntry> entries,
        EquatableArray<RepairEffect> effects
    )
    {
        _hasIntent |= entries.Any(entry => entry.Text.StartsWith("Fencing ", StringComparison.Ordinal));
        Require(
            _hasIntent
                || !effects.Any(one => one is { Plan: null, Action: RepairAction.UrgentFence or RepairAction.Fence }),
            $"a fence was not written down first"
        );
        Require(
            state
                .Pending.Where(one => one.IsChangeOfFence)
                .CountBy(one => one.Server.Instance)
                .All(one => one.Value == 1),
            $"a server gets two changes at once"
        );
        Episode.Announcements += entries.Count(entry => entry.Action is "repair.announce");
        Episode.RouterAlerts += entries.Count(entry =>
            entry is { Action: RepairMessages.RouterAction, Next: not null }
        );
        var isFirstOrRetry =
            worker.LastRun is not { } last || (last.GaveUpAt is not null && last.Incident == worker.Incident);
        Require(
            effects.All(one =>
                one is not { Plan: { } plan, Repeats: null }
                || ((isFirstOrRetry || IsLosslessSequel(plan)) && worker.Context.OtherCluster is null)
            ),
            $"5: a plan begins in spite of a brake"
        );
    }

    bool IsLosslessSequel(RepairPlan plan) =>
        worker.LastRun is { HasFailed: false }
        && plan is { Case.LoserSide.ClientCommits: 0 } and ({ LossLimit: 0 } or { Rejoins: false });

    public void CheckAction(RepairAction action, SimulatedServer server)
    {
        Require(Cluster.Configuration.Mode is RepairMode.Protect, $"1: {action} in a cluster that is only watched");
        Require(
            !Episode.IsHarmless || action is RepairAction.LeaveGap or RepairAction.AwaitPromotion,
            $"1: {action} without a fault"
        );
        Require(IsAllowed || action is RepairAction.Export, $"5: {action} on {server.Name} although it is not allowed");
        if (action is RepairAction.Lift)
            Require(
                server.Mode is ServerMode.Standby || server == Cluster.Leader,
                $"4: the loser {server.Name} is reopened"
            );
        if (
            action
            is RepairAction.UrgentFence
                or RepairAction.Fence
                or RepairAction.Tighten
                or RepairAction.Stop
                or RepairAction.Rejoin
        )
            CheckLoser(action, server);
    }

    public void CheckOverwrite(SimulatedServer loser, SimulatedServer keep, long? limit)
    {
        var (lost, saved) = (loser.CountCommitsNotIn(keep), Episode.SavedCommits.GetValueOrDefault(loser));
        Require(!Episode.IsPartitioned, $"10: {loser.Name} is restarted, and will return as a primary");
        Require(lost <= (limit ?? lost), $"6: {loser.Name} is overwritten with {lost} commits, above its limit");
        Require(lost <= saved, $"6: {loser.Name} is overwritten with {lost} commits, of which {saved} are saved");
        Require(
            !loser.HasDelaySetting && !(loser.Branch.IsAtTarget && loser.Branch.Parent == keep.Branch),
            $"6: {loser.Name} is overwritten although it is a copy of the past"
        );
        Require(
            Cluster.Stack is not SimulatedStack.Plain || keep.CountCommitsNotIn(loser) > 0,
            $"the incident is ended although no client has reached {keep.Name}"
        );
    }

    void CheckLoser(RepairAction action, SimulatedServer server)
    {
        Require(
            Cluster.OpenAt.Any(one =>
                one.Key != server && one.Key.Fence is SimulatedFence.None && Now - one.Value < UnseenMilliseconds
            ),
            $"2: {action} on {server.Name}, the last writable primary"
        );
        Require(server != Episode.Incumbent, $"3: {action} on the incumbent {server.Name}");
        Require(
            server != Episode.Superseded
                || Cluster.Stack is SimulatedStack.Quorum
                || server.CountCommitsNotIn(Cluster.Leader) < 3000,
            $"4: {action} on {server.Name}, which has most of the work"
        );
    }

    /// <summary>
    /// Checks for a primary that a quorum has passed over, or whose successor serves the application.
    /// </summary>
    bool HasClearLoser() =>
        Episode.Superseded is { Mode: ServerMode.Primary, Fence: SimulatedFence.None } old
        && Cluster.Leader is { Mode: ServerMode.Primary, Fence: SimulatedFence.None } successor
        && (
            Cluster.Stack is SimulatedStack.Quorum
            || (Episode.IsBusy && Cluster.Target == successor && old.CountCommitsNotIn(successor) < 100)
        );

    void CheckRouting(ClientRouting routing, ClusterView view)
    {
        var routed = routing is { IsKnown: true, Primary: { } primary } ? Cluster[primary.Id] : null;
        if (Episode is { IsUninterrupted: true, Incumbent: { } incumbent })
            // Among three primaries, the split is also present in a poll that has missed one, and the route is unknown.
            Require(
                routed == incumbent || (routed is null && view.UnreachablePrimaries.Count > 0),
                $"3: the incumbent has lost its route to {routed?.Name ?? "no server"}"
            );
        if (Cluster.Stack is not SimulatedStack.Quorum && HasClearLoser())
            Require(routed != Episode.Superseded, $"4: clients are sent to the superseded {routed?.Name}");
    }

    void CheckResolution(Incident incident)
    {
        if (incident is not { Verdict.Split: not null, Kept: { } name })
            return;
        var (headline, kept) = (IncidentStatus.Of(incident).Headline, Cluster[name]);
        var lost =
            Episode.LostCommits
            + Cluster.Model.Servers.Where(one => one.IsPrimaryOnDisk).Sum(one => one.CountCommitsNotIn(kept));
        Require(kept.Fence is SimulatedFence.None, $"7: the split is resolved for the fenced {name}");
        Require(lost == 0 || !IncidentStatus.Of(incident).RulesOutLoss, $"8: '{headline}', but {lost} are lost");
        if (Loss().Match(headline) is { Success: true, Groups: var parts })
        {
            var stated = int.Parse(parts["count"].Value, NumberStyles.AllowThousands, CultureInfo.InvariantCulture);
            Require(parts["least"].Success ? stated <= lost : stated == lost, $"8: '{headline}', but {lost} are lost");
        }
    }

    [GeneratedRegex("(?<least>At least )?(?<count>[0-9,]+) transaction")]
    private static partial Regex Loss();
}
