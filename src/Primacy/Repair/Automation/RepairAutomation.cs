using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Repair.Branches;

namespace Primacy.Repair.Automation;

/// <summary>Returns true if a notification of an incident that was created since a time has reached people.</summary>
internal delegate bool DeliveryCheck(string incident, DateTimeOffset since);

/// <summary>Announces and starts the repairs that <see cref="AutomationPolicy"/> allows.</summary>
internal sealed class RepairAutomation(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairCoordinator repairs,
    AvailableActionsProvider actions,
    AutomationContextReader contexts,
    RepairLog log,
    DeliveryCheck isDelivered,
    DirectFence fence,
    TimeProvider time
)
{
    readonly ConcurrentDictionary<string, FollowedSplit> _splits = new();

    /// <summary>Evaluates the newest observations. Returns true while there is a split to follow.</summary>
    public bool Evaluate(CancellationToken stop)
    {
        List<string> followed = [];
        foreach (var cluster in lookup.Clusters.Where(one => one.Repair >= RepairMode.Fence))
        {
            if (
                feed.Newest.GetValueOrDefault(cluster.Name) is not { } snapshot
                || snapshot.FindSplit() is not { } incident
            )
                continue;
            followed.Add(cluster.Name);
            var isShadow = cluster.RepairOptions.IsShadow;
            // The end of shadow mode starts over, because its announcements were not sent.
            if (
                !_splits.TryGetValue(cluster.Name, out var split)
                || (split.Incident, split.IsShadow) != (incident.Key, isShadow)
            )
                _splits[cluster.Name] = split = new FollowedSplit(incident.Key, isShadow);
            if (snapshot.View.At != split.Countdown.At)
                Evaluate(snapshot, incident, split, stop);
        }
        foreach (var ended in _splits.Keys.Except(followed))
            _splits.TryRemove(ended, out _);
        return followed.Count > 0;
    }

    /// <summary>Starts over with the current incident, after an operator has re-armed automation.</summary>
    public void Reset(string cluster) => _splits.TryRemove(cluster, out _);

    /// <summary>Returns the state of automation for a cluster; null if it is not configured.</summary>
    public AutomationStatus? GetStatus(ClusterOptions cluster)
    {
        try
        {
            return cluster.Repair < RepairMode.Fence ? null : ReadStatus(cluster);
        }
        catch (JournalException fault)
        {
            return new(AutomationState.Disarmed, $"Automation is off while the journal fails: {fault.Message}");
        }
    }

    AutomationStatus ReadStatus(ClusterOptions cluster)
    {
        var options = cluster.RepairOptions;
        if (options.IsShadow)
            return new(AutomationState.Shadow, "Automation only records what it would do.");
        if (repairs.GetLatestRun(cluster.Name) is { IsAutomatic: true, State: RepairRunState.Running })
            return new(AutomationState.Running, "An automatic repair is in progress.");
        var last = contexts.FindLastRun(cluster.Name);
        var countdown = _splits.GetValueOrDefault(cluster.Name)?.Countdown;
        var block = AutomationPolicy.CheckHistory(last, null, time.GetUtcNow()).FirstOrDefault();
        if (block is not null && (last!.HasFailed || countdown?.Decision?.Fence is null))
        {
            var fences = cluster.Repair is RepairMode.Protect && !last.HasFailed;
            var summary = fences ? $"{block.Reason} Until then it fences, but does not rejoin." : block.Reason;
            return new(last.HasFailed ? AutomationState.Disarmed : AutomationState.Blocked, summary, [block]);
        }
        return countdown?.Decision switch
        {
            null => DescribeArmed(cluster),
            { Fence.IsUrgent: true } urgent => new(AutomationState.Running, $"Primacy will {Describe(urgent)} now."),
            { Objections.Count: 0 } decision => new(
                AutomationState.Pending,
                $"Primacy will {Describe(decision)} {DescribeWait(countdown, options)}."
            ),
            { IsWaiting: true } decision => new(AutomationState.Waiting, Reasons(decision), decision.Objections),
            var decision => new(
                AutomationState.Declined,
                DescribeDecline(decision, feed.Newest.GetValueOrDefault(cluster.Name)?.Assessment.Split),
                decision.Objections
            ),
        };
    }

    /// <summary>A manager that is not configured is reported before it keeps a split from being repaired.</summary>
    AutomationStatus DescribeArmed(ClusterOptions cluster) =>
        feed.Newest.GetValueOrDefault(cluster.Name) is { } snapshot
        && lookup.ManagersOf(cluster.Name).Check(snapshot.View, cluster.Repair) is { } objection
            ? new(AutomationState.Declined, $"Automation is off. {objection.Reason}", [objection])
            : new(AutomationState.Armed, "A split is repaired automatically if the evidence is conclusive.");

    void Evaluate(ClusterSnapshot snapshot, Incident incident, FollowedSplit split, CancellationToken stop)
    {
        var isProhibited = repairs.Policy.FindObjection(snapshot.Cluster) is not null;
        split.WasProhibited |= isProhibited;
        var context = ReadContext(snapshot, incident, split, isProhibited);
        var decision = AutomationPolicy.Decide(
            context,
            snapshot.View,
            snapshot.Assessment,
            snapshot.Incidents,
            actions.GetCached
        );
        var hasArrived =
            split.Countdown is { Announced.Objections.Count: 0, NotifiedFor: null }
            && (split.IsShadow || isDelivered(incident.Key, split.AnnouncedAt));
        split.Countdown = split.Countdown.Next(decision, snapshot.View.At, hasArrived);
        if (isProhibited || split.IsClosed || repairs.Running.Any(run => run.Cluster == snapshot.Cluster))
            return;
        if (split.Countdown.NeedsAnnouncement && decision.Fence is not { IsUrgent: true })
        {
            split.AnnouncedAt = time.GetUtcNow();
            // The incident stays open for some seconds after the split has ended. That is not announced.
            if (snapshot.View.Primaries.Count > 1)
                log.Write(snapshot, Announcement(snapshot, decision, context.Options));
            split.Countdown = split.Countdown.AfterAnnouncement();
        }
        var order = split.Countdown.FindDueFence(context.Options.VetoTime);
        var plan = split.Countdown.FindDue(context.Options.VetoTime);
        if (order is null && plan is null)
            return;
        if (split.IsShadow)
        {
            log.Write(snapshot, new("repair.shadow", $"Primacy would now {Describe(decision)}. {ReasonOf(decision)}"));
            split.IsClosed = true;
        }
        else if (order is not null)
            fence.Start(snapshot, CreateRequest(order, incident), stop);
        else if (!fence.IsBusy(snapshot.Cluster))
            split.IsClosed = Start(plan!, incident);
    }

    AutomationContext ReadContext(ClusterSnapshot snapshot, Incident incident, FollowedSplit split, bool isProhibited)
    {
        var context = contexts.Read(incident);
        if (snapshot.Assessment.Split is { } verdict)
            split.Router = split.Router.Next(snapshot.View, verdict, context.Options);
        var saves = context.Mode is RepairMode.Protect && !isProhibited && !split.IsShadow;
        return context with
        {
            // Vetoes and runs are in the journal of the replica that was allowed to act at that time.
            Prohibition =
                split.WasProhibited && !isProhibited
                    ? "This replica was not allowed to act during a part of the incident."
                    : context.Prohibition,
            HasRouterStayed = split.Router.HasStayed,
            WithoutSqlFence = fence.FindUnavailable(snapshot.Cluster),
            MissingRows = saves ? SaveRows(snapshot, split) : null,
        };
    }

    /// <summary>
    /// Exports the rows of a fenced primary at once, since its manager may rewind it at any moment. Returns why they
    /// are not all saved; null if they are, or if there are none.
    /// </summary>
    Objection? SaveRows(ClusterSnapshot snapshot, FollowedSplit split)
    {
        var (view, sides) = (snapshot.View, snapshot.Assessment.Split?.Split?.Sides ?? []);
        if (
            actions.Tools.Rows is not { } rows
            || sides.FirstOrDefault(side => side is { IsFenced: true, ClientCommits: not 0, NothingLost: false })
                is not { } fenced
            || sides.FirstOrDefault(side => !side.IsFenced) is not { } open
            || RepairCaseFinder.Target(view, view[fenced.Instance]!) is not { } loser
            || RepairCaseFinder.Target(view, view[open.Instance]!) is not { } keep
        )
            return null;
        var export = rows.SaveAsync(loser, keep, fenced.ClientCommits);
        if (export is not { IsCompletedSuccessfully: true, Result: var saved })
            return Objection.Waiting(ObjectionCodes.RowsNotSaved, $"The rows of {loser.Instance} are being exported.");
        log.Write(snapshot, loser.Instance, saved);
        split.Rows = saved;
        return saved.IsComplete ? null : new(ObjectionCodes.RowsNotSaved, saved.Summary);
    }

    DirectFenceRequest CreateRequest(FenceOrder order, Incident incident)
    {
        const string Action = "repair.fence";
        var loser = order.Loser.Instance;
        return new(order.Loser, order.Keep, new(Action, $"Fencing {loser}. {order.Reason}"), FindObjection, Report);

        string? FindObjection() =>
            contexts.Read(incident) is { Mode: RepairMode.Protect, Options.IsShadow: false } context
                ? (context with { IsMuted = false }).Objections.FirstOrDefault()?.Reason
                : "The configuration no longer allows it.";

        void Report(ClusterSnapshot snapshot, StepResult result)
        {
            var plan = $"primacy plan {incident.Cluster}";
            if (result.IsDone)
            {
                var text = $"Primacy has fenced {loser}. {order.Reason} {result.Outcome}";
                RepairLogEntry entry = new(Action, text, $"See what remains: {plan}", RepairPhase.Fenced, loser.Name);
                // This fence was announced, and the decision about the rejoin follows.
                log.Write(snapshot, entry with { IsDelayed = !order.IsUrgent });
                return;
            }
            var failure = $"Fencing {loser} failed: {result.Outcome}";
            log.Write(snapshot, new(Action, failure, $"Review the plan: {plan}", RepairPhase.Failed, "Fence failed."));
        }
    }

    bool Start(RepairPlan plan, Incident incident)
    {
        var hash = RepairStatus.HashOf(plan);
        var approval = new PlanApproval(incident.Cluster, hash, null, plan.Case.Decision, RepairRun.Automation)
        {
            Veto = () => FindVeto(plan, incident),
        };
        return repairs.Start(plan, approval) is Notifications.Muting.OperationResult<RepairRun>.Succeeded;
    }

    /// <summary>
    /// Returns why a run must not take its next step. Acknowledging its notifications does not stop it.
    /// </summary>
    string? FindVeto(RepairPlan plan, Incident incident)
    {
        var context = contexts.Read(incident) with { IsMuted = false };
        var (options, view) = (context.Options, feed.Newest.GetValueOrDefault(incident.Cluster)?.View);
        if (options.IsShadow || (context.Mode is RepairMode.Fence && plan.Rejoins))
            return "The configuration no longer allows it.";
        var lost = view is null ? null : PlanValidator.CountLoss(plan.Case, view, plan.Case.Fork);
        return lost > options.MaxLostTransactions && !options.FencesOverLimit && context.Mode is not RepairMode.Protect
            ? $"Clients have committed more than 'maxLostTransactions' on {plan.Case.Loser.Instance} in the meantime."
            : context.Objections.FirstOrDefault()?.Reason;
    }

    RepairLogEntry Announcement(ClusterSnapshot snapshot, AutomationDecision decision, RepairOptions options)
    {
        var (cluster, saved) = (snapshot.Cluster, _splits.GetValueOrDefault(snapshot.Cluster)?.Rows);
        var rowsNote = saved is { IsComplete: true } ? $" {saved.Summary}" : "";
        var entry =
            decision.Objections.Count == 0
                ? new RepairLogEntry(
                    "repair.announce",
                    $"Primacy will {Describe(decision)} in {options.VetoTime.TotalSeconds:F0} s. {ReasonOf(decision)}{rowsNote}",
                    $"To prevent it, use the cluster's page or run: primacy plan {cluster} --veto --reason TEXT"
                )
                : new RepairLogEntry(
                    "repair.decline",
                    DescribeDecline(decision, snapshot.Assessment.Split) + rowsNote,
                    $"Review the plan: primacy plan {cluster}"
                );
        return options.IsShadow ? new("repair.shadow", $"In shadow mode, this was not sent: {entry.Text}") : entry;
    }

    static string Describe(AutomationDecision decision) =>
        decision.Plan switch
        {
            null => $"fence {decision.Fence!.Loser.Instance}",
            { Rejoins: true, Case: var found } =>
                $"{(found.LoserSide.IsFenced ? "" : "fence and ")}rejoin {found.Loser.Instance}",
            var plan => $"fence {plan.Case.Loser.Instance}",
        };

    static string ReasonOf(AutomationDecision decision) => decision.Plan?.Case.Decision ?? decision.Fence!.Reason;

    static string Reasons(AutomationDecision decision) =>
        string.Join(" ", decision.Objections.Select(one => one.Reason));

    static string DescribeDecline(AutomationDecision decision, Verdict? split) =>
        split?.Split?.Sides.FirstOrDefault(side => side.IsFenced) is { } fenced
            ? $"{fenced.Instance} stays fenced, and Primacy does not rejoin it by itself. {Reasons(decision)}"
            : $"Primacy does not repair this split by itself. {Reasons(decision)}";

    static string DescribeWait(AutomationCountdown countdown, RepairOptions options) =>
        countdown.NotifiedFor is { } passed
            ? $"in {Math.Max(0, (options.VetoTime - passed).TotalSeconds):F0} s"
            : $"when a receiver has had the announcement for {options.VetoTime.TotalSeconds:F0} s";

    sealed class FollowedSplit(string incident, bool isShadow)
    {
        public string Incident => incident;

        public bool IsShadow => isShadow;

        public AutomationCountdown Countdown { get; set; } = new();

        public DateTimeOffset AnnouncedAt { get; set; }

        public bool WasProhibited { get; set; }

        public RouterWait Router { get; set; }

        /// <summary>The export that was recorded last; null if there is none.</summary>
        public SavedRows? Rows { get; set; }

        /// <summary>True once the repair was started, or would have been.</summary>
        public bool IsClosed { get; set; }
    }
}

/// <summary>The state of automation for a cluster, with an explanation.</summary>
internal sealed record AutomationStatus(
    AutomationState State,
    string Summary,
    EquatableArray<Objection> Objections = default
);

internal enum AutomationState
{
    Armed,
    Shadow,

    /// <summary>Evidence is still being collected, or a router gets its time.</summary>
    Waiting,

    /// <summary>A repair will start unless it is vetoed.</summary>
    Pending,
    Running,

    /// <summary>The current split is left to an operator.</summary>
    Declined,

    /// <summary>The last automatic repair was less than an hour ago.</summary>
    Blocked,

    /// <summary>The last automatic repair has failed.</summary>
    Disarmed,
}
