using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The state of automation for a cluster, with an explanation.</summary>
internal sealed record AutomationStatus(
    AutomationState State,
    string Summary,
    EquatableArray<Objection> Objections = default
)
{
    /// <summary>True if a split would not end without an operator.</summary>
    public bool NeedsPerson => State is AutomationState.Declined or AutomationState.Blocked or AutomationState.Disarmed;

    public static AutomationStatus Of(RepairState state, RepairContext context, ClusterView view, Verdict? split)
    {
        if (context.Options.IsShadow)
            return new(AutomationState.Shadow, "Automation only records what it would do.");
        if (context.Running is { IsAutomatic: true })
            return new(AutomationState.Running, "An automatic repair is in progress.");
        var countdown = state.Split?.Countdown ?? new();
        var isRetried =
            state.Split is { } followed
            && PlanRetry.FindTime(
                context with
                {
                    Incident = followed.Incident,
                    Memory = new() { Plans = followed.Plans },
                }
            )
                is not null;
        var nextSplit = context with { Incident = null };
        var allowsLossless = RepairGate.CheckHistory(nextSplit, view.At, isLossless: true) is null;
        var rejoins = allowsLossless ? "and rejoins only a server without commits of its own" : "but does not rejoin";
        if (
            !isRetried
            && countdown.Decision is not { Effect: not null, Plan: null }
            && !(allowsLossless && countdown.Decision is { } open && !open.Objections.Any(IsRecentRepair))
            && RepairGate.CheckHistory(nextSplit, view.At) is { } block
        )
            return new(
                block.Code is ObjectionCodes.Disarmed ? AutomationState.Disarmed : AutomationState.Blocked,
                $"{block.Reason} Until then it fences, {rejoins}.",
                [block]
            );
        return countdown.Decision switch
        {
            // A manager that is not configured is reported before it keeps a split from being repaired.
            null => context.Managers.Check(view, context.Mode) is { } unknown
                ? new(AutomationState.Declined, $"Automation is off. {unknown.Reason}", [unknown])
                : new(AutomationState.Armed, "A split is repaired automatically if the evidence is conclusive."),
            { Effect: { } effect, AwaitsVeto: false } => new(
                AutomationState.Running,
                $"Primacy will {RepairMessages.Describe(effect)} now."
            ),
            { Effect: { } effect } => new(
                AutomationState.Pending,
                $"Primacy will {RepairMessages.Describe(effect)} {DescribeWait(countdown, context.Options)}."
            ),
            { IsWaiting: true } waiting => new(
                AutomationState.Waiting,
                RepairMessages.Reasons(waiting),
                waiting.Objections
            ),
            var declined => new(
                AutomationState.Declined,
                RepairMessages.DescribeDecline(declined, split),
                declined.Objections
            ),
        };
    }

    static bool IsRecentRepair(Objection objection) => objection.Code is ObjectionCodes.RecentRepair;

    static string DescribeWait(AutomationCountdown countdown, RepairOptions options) =>
        countdown.NotifiedFor is { } passed
            ? $"in {Math.Max(0, (options.VetoTime - passed).TotalSeconds):F0} s"
            : $"when a receiver has had the announcement for {options.VetoTime.TotalSeconds:F0} s";
}

/// <summary>The states of automation, as the API names them.</summary>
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
