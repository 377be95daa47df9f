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
            Restraint.Hold => DecideDuringHold(situation),
            _ => DecideDuringFence(situation),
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

    static GuardStep DecideDuringHold(GuardSituation situation) =>
        situation switch
        {
            { Role: ServerRole.Standby } => new(GuardAction.Release, GuardCause.Demotion),
            { IsReleasedByPerson: true } => new(GuardAction.Release, GuardCause.Person),
            { Voice: GuardCause.Standby or GuardCause.Lock } => new(GuardAction.Release, situation.Voice),
            // Without a partition, the service may have chosen to keep this server, and may only be restarting.
            { HasSuccessor: true, IsHoldWithoutSilence: false } => new(GuardAction.Fence, GuardCause.Successor),
            { IsVoiceConfirmed: true } => new(GuardAction.Release, situation.Voice),
            { IsHoldBypassed: true, Voice: null } => new(GuardAction.Fence, GuardCause.Bypass),
            _ => new(GuardAction.None),
        };

    static GuardStep DecideDuringFence(GuardSituation situation) =>
        situation switch
        {
            { Restraint: Restraint.OwnFence, Role: ServerRole.Standby } => new(GuardAction.Lift, GuardCause.Demotion),
            { Restraint: Restraint.OwnFence, IsReleasedByPerson: true } => new(GuardAction.Lift, GuardCause.Person),
            { Restraint: Restraint.OwnFence, DoMembersFollow: true } => new(GuardAction.Lift, GuardCause.Standby),
            { HasWriters: true, Voice: null } => new(GuardAction.MaintainFence),
            _ => new(GuardAction.None),
        };
}

/// <summary>The input of <see cref="IsolationRule"/>.</summary>
internal sealed record GuardSituation(ServerRole Role, Restraint Restraint)
{
    /// <summary>The strongest recent voice: a standby, the lock, the service or a witness; null for none.</summary>
    public GuardCause? Voice { get; init; }

    /// <inheritdoc cref="GuardState.Confirmation"/>
    public bool IsVoiceConfirmed { get; init; }

    /// <summary>True if a member neither responds nor is known to be down.</summary>
    public bool IsMemberSilent { get; init; }

    /// <summary>True if a member is a primary on a later timeline, or follows one, and that is not fenced.</summary>
    public bool HasSuccessor { get; init; }

    /// <summary>True if a standby follows this server, and every other member is a standby or is down.</summary>
    public bool DoMembersFollow { get; init; }

    /// <summary>True if the guard has not watched this primary for long enough to receive a voice.</summary>
    public bool IsStarting { get; init; }

    /// <summary>True if the hold has begun although every member responded.</summary>
    public bool IsHoldWithoutSilence { get; init; }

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
