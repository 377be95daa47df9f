using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>An action that <see cref="RepairStateMachine"/> or an operator asks the worker of a cluster for.</summary>
/// <param name="Server">The server that it is about.</param>
/// <param name="Keep">The primary that has to accept writes meanwhile; null if the action needs none.</param>
internal sealed record RepairEffect(
    RepairAction Action,
    RepairAuthority Authority,
    RepairTarget Server,
    RepairTarget? Keep = null
)
{
    /// <summary>The reason, as a sentence.</summary>
    public string Reason { get; init; } = "";

    /// <summary>True if an operator has asked for this very action, so that it needs no reason.</summary>
    public bool IsRequested { get; init; }

    /// <summary>The plan that it starts; null if the worker acts directly.</summary>
    public RepairPlan? Plan { get; init; }

    /// <summary>The operator's approval that also covers that plan; null if automation starts it.</summary>
    public PlanApproval? Repeats { get; init; }

    /// <summary>The client transactions that an export has to contain; null if they are not counted.</summary>
    public WorkCount? Work { get; init; }

    /// <summary>The pods of pgpool that it inspects or deletes.</summary>
    public EquatableArray<string> Pods { get; init; }

    /// <summary>The addresses of the pgpools in which it detaches a standby.</summary>
    public EquatableArray<string> Pgpools { get; init; }

    /// <summary>The gap that it continues; null for a first attempt.</summary>
    public GapProgress? Gap { get; init; }

    /// <summary>True if it sets, keeps or lifts a fence directly. A server gets one such change at a time.</summary>
    public bool IsChangeOfFence =>
        Plan is null
        && !IsAboutRouters
        && Action
            is not (
                RepairAction.Export
                or RepairAction.MoveSequences
                or RepairAction.LeaveGap
                or RepairAction.AwaitPromotion
            );

    public bool IsAboutRouters =>
        Action
            is RepairAction.MoveRouter
                or RepairAction.AttachStandby
                or RepairAction.DetachStandby
                or RepairAction.InspectRouter
                or RepairAction.ReplaceRouter;

    /// <summary>True if it moves pgpool to a primary that has no rival, instead of away from a fenced one.</summary>
    public bool FollowsFailover => Action is RepairAction.MoveRouter && Server.Instance == Keep?.Instance;

    /// <summary>True if it ends with the proof that clients no longer commit.</summary>
    public bool IsVerified => IsChangeOfFence && Action is not (RepairAction.Hold or RepairAction.Lift);

    /// <summary>Returns the start of an automatic plan, as the gravest action in it.</summary>
    public static RepairEffect Of(RepairPlan plan, bool stops)
    {
        var action = stops ? RepairAction.Stop : RepairAction.Fence;
        return new(
            plan.Rejoins ? RepairAction.Rejoin : action,
            RepairAuthority.Automation,
            plan.Case.Loser,
            plan.Case.Keep
        )
        {
            Plan = plan,
            Reason = plan.Case.Decision,
        };
    }
}

/// <summary>Everything that Primacy does with a server.</summary>
internal enum RepairAction
{
    /// <summary>A fence by SQL without an announcement.</summary>
    UrgentFence,

    /// <summary>A fence after a steady decision. Unless pgpool uses the server, it waits for the veto time.</summary>
    Fence,

    /// <summary>Completing and verifying a fence that was found on a server: it may have been interrupted.</summary>
    Confirm,

    /// <summary>Making pgpool leave a fenced side or follow a failover that it has missed.</summary>
    MoveRouter,

    /// <summary>Attaching a standby in each pgpool that has detached it.</summary>
    AttachStandby,

    /// <summary>Detaching a <see cref="SilentStandby"/> in the pgpools whose new sessions hang.</summary>
    DetachStandby,

    /// <summary>Asking pgpool and the primary whether a pod of pgpool serves clients. It changes nothing.</summary>
    InspectRouter,

    /// <summary>Deleting the pods of pgpool that serve no client.</summary>
    ReplaceRouter,

    /// <summary>Ending the sessions whose commits a fence holds back.</summary>
    Hold,

    /// <summary>Closing the databases of a server whose clients override its fence.</summary>
    Tighten,
    Lift,
    Export,

    /// <summary>Moving the sequences of the kept primary beyond the loser's.</summary>
    MoveSequences,

    /// <summary>Moving the sequences of a new primary ahead.</summary>
    LeaveGap,

    /// <summary>Waiting on a standby, to begin <see cref="LeaveGap"/> at the moment of its promotion.</summary>
    AwaitPromotion,
    Stop,
    Rejoin,
}

/// <summary>The origin of the decision to act.</summary>
internal enum RepairAuthority
{
    /// <summary>A person has asked for this action, or for the fence that it keeps up.</summary>
    Approval,
    StandingOrder,
    Automation,
}

/// <summary>The end of an effect, which is an input of the next step.</summary>
/// <param name="Text">The result, in sentences; empty if there is nothing to report.</param>
internal sealed record EffectResult(RepairEffect Effect, EffectStatus Status, string Text = "")
{
    /// <summary>The findings of <see cref="RepairAction.InspectRouter"/>.</summary>
    public EquatableArray<RouterInspection> Inspections { get; init; }

    /// <summary>The progress of a gap in the sequences; null if it is unknown, or none was begun.</summary>
    public GapProgress? Gap { get; init; }
}

/// <summary>The ways in which an effect ends.</summary>
internal enum EffectStatus
{
    Done,

    /// <summary>The gate objected before it began, so it does not count as an attempt.</summary>
    Withheld,

    /// <summary>It was refused, has failed, or its effect is unknown. Another attempt may succeed.</summary>
    Failed,

    /// <summary>SQL cannot stop the clients of this server until an operator has changed something.</summary>
    Unavailable,

    /// <summary>Clients try to commit in spite of the fence.</summary>
    Overridden,
}

/// <summary>A decision about repairs.</summary>
/// <param name="Action">Its name in the audit log, such as "repair.veto".</param>
/// <param name="Text">The decision, in sentences.</param>
/// <param name="Next">The next step of the operator; null if receivers are not notified.</param>
/// <param name="Subject">See <see cref="RepairProgress.Subject"/>.</param>
internal sealed record RepairLogEntry(
    string Action,
    string Text,
    string? Next = null,
    RepairPhase Phase = default,
    string? Subject = null
)
{
    /// <summary>The text for receivers, without a recommendation, which may be withdrawn before its delivery.</summary>
    public string Report { get; init; } = Text;

    /// <inheritdoc cref="IncidentEvent.IsDelayed"/>
    public bool IsDelayed { get; init; }

    /// <summary>The key of the alert whose receivers are notified; null for the most severe incident.</summary>
    public string? Alert { get; init; }

    /// <summary>The person who has approved the plan that it is about; null for automation.</summary>
    public Actor? Actor { get; init; }

    /// <summary>The standing order that ends with this entry; null if none does.</summary>
    public StandingOrder? EndedOrder { get; init; }

    /// <summary>The promotion whose gap is complete with this entry; null if none is.</summary>
    public Promotion? CompletedGap { get; init; }
}
