using Primacy.Topology;

namespace Primacy.Guarding;

/// <summary>
/// The rule of the guard beside a running server: a primary that receives no voice, while a member may have replaced
/// it, acknowledges no commit. See docs/design/isolation.md.
/// </summary>
internal static class IsolationRule
{
    /// <summary>The first case that matches decides.</summary>
    public static GuardStep Decide(GuardSituation situation) =>
        situation.Restraint switch
        {
            Restraint.None => DecideWithoutRestraint(situation),
            Restraint.Hold => DecideWhileRestrained(situation, GuardAction.Release),
            Restraint.OwnFence => DecideWhileRestrained(situation, GuardAction.Lift),
            _ => MaintainFence(situation),
        };

    static GuardStep DecideWithoutRestraint(GuardSituation situation) =>
        situation switch
        {
            { Role: ServerRole.Standby } or { Voice: not null } => new(
                situation.IsReleasedByPerson ? GuardAction.Arm : GuardAction.None
            ),
            { IsReleasedByPerson: true } or { IsStarting: true } => new(GuardAction.None),
            { IsMemberSilent: true } => new(GuardAction.Hold, GuardCause.Silence),
            { HasSuccessor: true } => new(GuardAction.Hold, GuardCause.Successor),
            _ => new(GuardAction.None),
        };

    /// <param name="end">The action that ends the hold, or the guard's own fence.</param>
    static GuardStep DecideWhileRestrained(GuardSituation situation, GuardAction end) =>
        situation switch
        {
            { Role: ServerRole.Standby } => new(end, GuardCause.Demotion),
            // PostgreSQL has released the waiting commits already.
            { Restraint: Restraint.Hold, HasReply: true } => new(end, GuardCause.Standby),
            { Voice: GuardCause.Lock } => new(end, GuardCause.Lock),
            // The service may only have restarted, and must find the split as it has left it.
            { IsSplitAccepted: true, IsVoiceConfirmed: true } => new(end, situation.Voice),
            // A standby that still follows this server may not have changed sides yet, or the promotion is a mistake.
            { HasSuccessor: true, IsSplitAccepted: false, Voice: not GuardCause.Standby } => new(
                GuardAction.Fence,
                GuardCause.Successor
            ),
            { IsReleasedByPerson: true } => new(end, GuardCause.Person),
            { IsVoiceConfirmed: true, HasSuccessor: false, IsSuccessorSeenByService: false } => new(
                end,
                situation.Voice
            ),
            { Restraint: Restraint.OwnFence } => MaintainFence(situation),
            { IsHoldBypassed: true, Voice: null } => new(GuardAction.Fence, GuardCause.Bypass),
            _ => new(GuardAction.None),
        };

    static GuardStep MaintainFence(GuardSituation situation) =>
        new(situation is { HasWriters: true, Voice: null } ? GuardAction.MaintainFence : GuardAction.None);
}

/// <summary>The input of <see cref="IsolationRule"/>.</summary>
internal sealed record GuardSituation(ServerRole Role, Restraint Restraint)
{
    /// <summary>The strongest recent voice: the lock, a standby, the service or a witness; null for none.</summary>
    public GuardCause? Voice { get; init; }

    /// <summary>True if a standby has just replied on its replication connection.</summary>
    public bool HasReply { get; init; }

    /// <inheritdoc cref="GuardState.Confirmation"/>
    public bool IsVoiceConfirmed { get; init; }

    /// <summary>True if a member neither responds nor is known to be down.</summary>
    public bool IsMemberSilent { get; init; }

    /// <summary>True if a member is a primary on a later timeline, or follows one, and that is not fenced.</summary>
    public bool HasSuccessor { get; init; }

    /// <summary>True if the service has just reported a primary on a later timeline that is not fenced.</summary>
    public bool IsSuccessorSeenByService { get; init; }

    /// <summary>True if the service has let this server go on beside a successor, with no partition since.</summary>
    public bool IsSplitAccepted { get; init; }

    /// <summary>True if the guard has not watched this primary for long enough to receive a voice.</summary>
    public bool IsStarting { get; init; }

    /// <inheritdoc cref="GuardReading.IsHoldBypassed"/>
    public bool IsHoldBypassed { get; init; }

    /// <inheritdoc cref="GuardReading.IsReleasedByPerson"/>
    public bool IsReleasedByPerson { get; init; }

    /// <inheritdoc cref="GuardReading.HasWriters"/>
    public bool HasWriters { get; init; }
}

/// <summary>A decision of <see cref="IsolationRule"/>.</summary>
internal sealed record GuardStep(GuardAction Action, GuardCause? Cause = null);

/// <summary>The actions of the guard beside a running server.</summary>
internal enum GuardAction
{
    None,

    /// <summary>Makes commits wait for a standby.</summary>
    Hold,

    /// <summary>Ends the hold, and so acknowledges the waiting commits.</summary>
    Release,

    /// <summary>Replaces the hold by a fence, which ends the waiting sessions.</summary>
    Fence,

    /// <summary>Ends the sessions that override a fence, as the service would.</summary>
    MaintainFence,

    /// <summary>Lifts the guard's own fence.</summary>
    Lift,

    /// <summary>Ends the effect of a person's release.</summary>
    Arm,
}
