using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Describes the decisions and effects of <see cref="RepairStateMachine"/> for the journal and for people.
/// </summary>
internal static class RepairMessages
{
    public const string ReopenAction = "repair.reopen";
    public const string RouterAction = "repair.router";
    const string FenceAction = "repair.fence";
    const string OrderAction = "repair.order";
    const string SequencesAction = "repair.sequences";
    const string ShadowAction = "repair.shadow";

    /// <summary>
    /// Returns the entry that precedes an effect; null for a retry, and if an earlier entry covers it.
    /// </summary>
    /// <param name="last">The result of the last attempt; null if there was none.</param>
    public static RepairLogEntry? Intent(RepairEffect effect, EffectResult? last)
    {
        var server = effect.Server.Instance;
        if (effect.Action is RepairAction.ReplaceRouter)
            return new(RouterAction, $"{effect.Reason} Deleting {string.Join(", ", effect.Pods)}.");
        // A retry for one pgpool may change another one.
        if (effect.Action is RepairAction.AttachStandby)
            return new(RouterAction, $"{effect.Reason} Attaching it.");
        if (effect.Action is RepairAction.DetachStandby)
            return new(RouterAction, $"{effect.Reason} Detaching it, if pgpool cannot reach it either.");
        if (effect.Action is RepairAction.AwaitPromotion)
            return new(
                SequencesAction,
                $"No primary responds. If {server} is promoted, its sequences are moved ahead at once, unless nothing was lost."
            );
        if (effect.Plan is not null || last is { Status: not EffectStatus.Done })
            return null;
        return effect.Action switch
        {
            _ when effect.Authority is RepairAuthority.StandingOrder => new(
                OrderAction,
                $"{server} responds as a primary. Closing it {effect.Reason}"
            ),
            RepairAction.UrgentFence or RepairAction.Fence => new(FenceAction, $"Fencing {server}. {effect.Reason}"),
            RepairAction.Lift => new(ReopenAction, $"Lifting the fence of {server}. {effect.Reason}"),
            RepairAction.MoveRouter => new(RouterAction, $"{effect.Reason} Moving it to {effect.Keep?.Instance}."),
            _ when last is not null => null,
            RepairAction.Confirm => new(FenceAction, $"Verifying the fence that was found on {server}."),
            RepairAction.Tighten => new(FenceAction, $"Clients still commit on {server}. Closing its databases."),
            RepairAction.MoveSequences => new(
                SequencesAction,
                $"Moving the sequences of {effect.Keep?.Instance} that are behind those of {server}."
            ),
            RepairAction.LeaveGap => new(
                SequencesAction,
                $"{server} was promoted. Moving its sequences ahead, unless nothing was lost."
            ),
            _ => null,
        };
    }

    /// <summary>Returns the entry that follows an effect; null if it has ended as the last attempt did.</summary>
    public static RepairLogEntry? Outcome(
        EffectResult result,
        EffectResult? last,
        ClusterView view,
        StandingOrder? order
    )
    {
        var (effect, isDone) = (result.Effect, result.Status is EffectStatus.Done);
        if (result.Text == "" || (!isDone && last is { Status: not EffectStatus.Done }))
            return null;
        return effect.Action switch
        {
            _ when effect.Authority is RepairAuthority.StandingOrder => Ordered(result, order),
            RepairAction.UrgentFence or RepairAction.Fence => Fenced(result, view),
            RepairAction.Lift => Lifted(result, view),
            RepairAction.MoveRouter => Moved(result, view),
            RepairAction.AttachStandby or RepairAction.DetachStandby or RepairAction.ReplaceRouter => new(
                RouterAction,
                result.Text
            ),
            RepairAction.AwaitPromotion => new(SequencesAction, result.Text),
            _ when result.Status == last?.Status => null,
            RepairAction.Confirm => isDone ? new(FenceAction, result.Text) : Fenced(result, view),
            RepairAction.Tighten => Tightened(result),
            RepairAction.MoveSequences => new(SequencesAction, result.Text),
            RepairAction.LeaveGap => new(SequencesAction, result.Text)
            {
                CompletedGap = isDone ? SequenceGaps.FindPromotion(view, effect.Server.Instance) : null,
            },
            _ => null,
        };
    }

    /// <param name="count">The attempts so far.</param>
    /// <param name="last">The result of the last one.</param>
    public static RepairLogEntry RouterStaysDown(int count, string reason, EffectResult? last) =>
        new(
            RouterAction,
            last is { Status: not EffectStatus.Done }
                ? $"{reason} Primacy could not delete its pod: {last.Text}"
                : $"{reason} Primacy has replaced pgpool {count} times, which has not helped. It keeps trying, at growing intervals.",
            "Read pgpool's log, and the events of its pod.",
            RepairPhase.ByHand
        );

    public static RepairLogEntry OrderEnded(StandingOrder order, string reason) =>
        new(OrderAction, $"The standing order has ended: {reason}") { EndedOrder = order };

    public static RepairLogEntry Shadow(RepairEffect effect) =>
        new(ShadowAction, $"Primacy would now {Describe(effect)}. {effect.Reason}");

    /// <param name="rows">The place of the exported rows, as a sentence; null if there are none.</param>
    public static RepairLogEntry Announcement(
        string cluster,
        AutomationDecision decision,
        Verdict split,
        RepairContext context,
        string? rows
    )
    {
        var options = context.Options;
        var sequel = decision.Effect is { Action: RepairAction.Fence }
            ? " A rejoin may follow without another announcement."
            : "";
        var when = $"in {options.VetoTime.TotalSeconds:F0} s";
        if (decision.IsPrompt)
            (when, sequel) = ("now", $" A rejoin may follow {when} without another announcement.");
        else if (decision.Effect is { Action: RepairAction.Fence, Plan: null })
            sequel += " The fence comes sooner if new evidence makes it urgent.";
        var note = rows is null ? "" : $" {rows}";
        var entry = decision.Effect is { } effect
            ? Announce($"Primacy will {Describe(effect)} {when}.{sequel}", effect.Reason)
            : new("repair.decline", DescribeDecline(decision, split) + note, Review(cluster), RepairPhase.Declined);
        return options.IsShadow ? new(ShadowAction, $"In shadow mode, this was not sent: {entry.Text}") : entry;

        RepairLogEntry Announce(string intent, string reason) =>
            new(
                "repair.announce",
                $"{intent} {reason}{note}",
                $"To prevent it, use the cluster's page or run: primacy plan {cluster} --veto --reason TEXT",
                RepairPhase.Announced
            )
            {
                Report = intent + note,
            };
    }

    /// <summary>Describes a decision as a verb and its object: "fence db1".</summary>
    public static string Describe(RepairEffect effect) =>
        (effect.Action, effect.Plan?.Case.LoserSide.IsFenced) switch
        {
            (RepairAction.Rejoin, true) => "rejoin",
            (RepairAction.Rejoin, _) => "fence and rejoin",
            (RepairAction.Stop, _) => "stop",
            _ => "fence",
        } + $" {effect.Server.Instance}";

    /// <summary>A suspended Patroni continues its old cycle, in which it may overwrite the leader key.</summary>
    public static string RestartPatroni(InstanceId loser) =>
        $"{PlatformAdvice.OnceSaved(loser)} kill that Patroni with SIGKILL and start it again: it then rewinds "
        + $"{loser}. Do not let the old process continue, because it may take the leader lock back.";

    public static string Recover(string cluster, InstanceId loser) =>
        $"Get back any rows that only {loser} has: primacy recover {cluster}";

    public static string Reasons(AutomationDecision decision) =>
        string.Join(" ", decision.Objections.Select(one => one.Reason));

    public static string DescribeDecline(AutomationDecision decision, Verdict? split) =>
        split?.Split?.Sides.FirstOrDefault(side => !side.AcceptsWrites) is { } fenced
            ? $"{fenced.Instance} stays fenced, and Primacy does not rejoin it automatically. {Reasons(decision)}"
                + (
                    fenced.IsPatroniSilent
                        ? $" Patroni on {fenced.Instance} does not respond. {RestartPatroni(fenced.Instance)}"
                        : ""
                )
            : $"Primacy does not repair this split automatically. {Reasons(decision)}";

    static RepairLogEntry Fenced(EffectResult result, ClusterView view)
    {
        var (effect, cluster, loser) = (result.Effect, result.Effect.Server.Cluster, result.Effect.Server.Instance);
        if (result.Status is not EffectStatus.Done)
            return new(
                FenceAction,
                $"Fencing {loser} failed: {result.Text}",
                Review(cluster),
                RepairPhase.Failed,
                "Fence failed."
            );
        var text = $"Primacy has fenced {loser}. {effect.Reason} {result.Text}";
        return new(FenceAction, text, $"See what remains: primacy plan {cluster}", RepairPhase.Fenced, loser.Name)
        {
            Report = $"Primacy has fenced {loser}. {result.Text}",
            // The decision about the rejoin follows, and one notification reports both. A silent server gets none.
            IsDelayed = view[loser]?.State is not null,
        };
    }

    /// <summary>A person is needed if writes still go to a fenced server. Other faults have their own alerts.</summary>
    static RepairLogEntry Moved(EffectResult result, ClusterView view)
    {
        var server = result.Effect.Server.Instance;
        var isCutOff =
            result.Status is not EffectStatus.Done
            && view[server]?.State is { IsFenced: true }
            && view.Evidence.ManagerReports.Any(report => report.IsRouter && view.IsNamedPrimary(report, server));
        return isCutOff
            ? new(
                RouterAction,
                $"pgpool sends writes to the fenced {server}, where they fail. {result.Text}",
                view.InPods
                    ? $"pgpool leaves that server when it is rejoined. {Review(view.Cluster)}"
                    : "Move pgpool by hand.",
                RepairPhase.ByHand
            )
            : new(RouterAction, result.Text);
    }

    /// <summary>
    /// Returns the key of the incident whose receivers get a report; null if none is firing. Changes of a failover's
    /// own record are not notified.
    /// </summary>
    public static string? SelectIncident(IEnumerable<Incident> incidents) =>
        incidents
            .Where(one => one is { Phase: IncidentPhase.Firing, Code: not VerdictCode.Failover })
            .MinBy(one => one.Code)
            ?.Key;

    public static RepairLogEntry MissedGap(EffectResult result, bool isRetried)
    {
        var server = result.Effect.Server;
        var retry = isRetried
            ? $"Correct the cause: Primacy tries again until {SequenceGaps.RetryTime.TotalMinutes:F0} minutes after "
                + "the promotion. "
            : "";
        return new(
            SequencesAction,
            $"The gap in the sequences of {server.Instance} is incomplete, so new rows may get the IDs of lost ones. "
                + result.Text,
            $"{retry}Merge any lost rows soon: primacy recover {server.Cluster}",
            RepairPhase.ByHand
        );
    }

    static RepairLogEntry Ordered(EffectResult result, StandingOrder? order)
    {
        var (cluster, loser) = (result.Effect.Server.Cluster, result.Effect.Server.Instance);
        if (result.Status is not EffectStatus.Done)
            return new(
                OrderAction,
                $"Closing {loser} failed, will retry: {result.Text}",
                "Stop it by other means.",
                RepairPhase.ByHand
            );
        var text = $"{loser} is closed {result.Effect.Reason} {result.Text}";
        return new(OrderAction, text, $"Complete the repair: primacy plan {cluster}", RepairPhase.Fenced, loser.Name)
        {
            EndedOrder = order?.Loser == loser ? order : null,
        };
    }

    static RepairLogEntry Tightened(EffectResult result)
    {
        var server = result.Effect.Server;
        var text = $"Clients have overridden the fence of {server.Instance}. {result.Text}";
        return result.Status is EffectStatus.Done
            ? new(FenceAction, text, Review(server.Cluster))
            : new(
                FenceAction,
                text,
                "Stop these clients, or the server.",
                RepairPhase.Failed,
                "Clients still commit there."
            );
    }

    /// <summary>A standby that loses a leftover fence needs no attention.</summary>
    static RepairLogEntry Lifted(EffectResult result, ClusterView view)
    {
        var isPrimary = view.Primaries.Any(one => one.Id == result.Effect.Server.Instance);
        var next = result.Status switch
        {
            EffectStatus.Done => isPrimary ? "Check that clients can commit." : null,
            _ => "Lift it by hand.",
        };
        var phase = result.Status is EffectStatus.Done ? RepairPhase.Lifted : RepairPhase.ByHand;
        return new(
            ReopenAction,
            $"{result.Effect.Reason} {result.Text}",
            next,
            phase,
            result.Effect.Server.Instance.Name
        );
    }

    static string Review(string cluster) => $"Review the plan: primacy plan {cluster}";
}
