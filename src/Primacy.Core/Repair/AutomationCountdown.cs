namespace Primacy.Repair;

/// <summary>
/// Follows the decisions about one incident from poll to poll: a decision is announced when it is steady, and its plan
/// is due when the veto time has passed. That time runs once for a loser and the primary to keep. Only observed time
/// counts, so that neither a frozen process nor a change of the clock shortens a wait.
/// </summary>
internal sealed record AutomationCountdown
{
    public static readonly TimeSpan SteadyTime = TimeSpan.FromSeconds(3);

    /// <summary>Shorter than <see cref="SteadyTime"/>, so that at least three polls must agree.</summary>
    static readonly TimeSpan GapMax = TimeSpan.FromSeconds(2.5);

    /// <summary>The newest decision; null before the first poll.</summary>
    public AutomationDecision? Decision { get; private init; }

    /// <summary>The decision that was announced last; null if there is none.</summary>
    public AutomationDecision? Announced { get; private init; }

    /// <summary>Time since a receiver accepted the announcement; null until then.</summary>
    public TimeSpan? NotifiedFor { get; private init; }

    /// <summary>Time of the newest poll.</summary>
    public DateTimeOffset At { get; private init; }

    /// <summary>The basis of the newest decision that did not wait.</summary>
    EquatableArray<string>? Basis { get; init; }

    /// <summary>The time with that basis. A poll that waits, as for a late router, leaves it unchanged.</summary>
    TimeSpan SteadyFor { get; init; }

    public bool NeedsAnnouncement =>
        SteadyFor >= SteadyTime && !Decision!.IsWaiting && Decision.Subject != Announced?.Subject;

    /// <param name="isDelivered">True if a receiver has accepted the last announcement.</param>
    public AutomationCountdown Next(AutomationDecision decision, DateTimeOffset at, bool isDelivered)
    {
        var observed = TimeSpan.FromTicks(Math.Clamp((at - At).Ticks, 0, GapMax.Ticks));
        var next = this with
        {
            Decision = decision,
            At = at,
            NotifiedFor = NotifiedFor + observed ?? (isDelivered ? TimeSpan.Zero : null),
        };
        // A refusal has to last without a break, since its announcement ends the countdown.
        if (decision.IsWaiting)
            return Basis is [] ? next with { Basis = null } : next;
        return next with
        {
            Basis = decision.Basis,
            SteadyFor = decision.Basis == Basis ? SteadyFor + observed : TimeSpan.Zero,
        };
    }

    public AutomationCountdown AfterAnnouncement() => this with { Announced = Decision, NotifiedFor = null };

    /// <summary>Returns the fence or the plan if it is to begin now.</summary>
    public RepairEffect? FindDue(TimeSpan vetoTime) =>
        Decision is { Effect: { } effect } decision
        && (decision.IsUrgent || (decision.IsPrompt ? SteadyFor >= SteadyTime : IsDue(vetoTime)))
        // The first client transaction may be in the newest WAL, which is counted a moment later.
        && effect.Plan is null or { Case.LoserSide: { NothingLost: true } or { ClientCommits: > 0 } }
            ? effect
            : null;

    /// <summary>Without a veto time, no delivery is awaited.</summary>
    bool IsDue(TimeSpan vetoTime) =>
        SteadyFor >= SteadyTime && !NeedsAnnouncement && (vetoTime == TimeSpan.Zero || NotifiedFor >= vetoTime);
}
