using Primacy.Topology;

namespace Primacy.Guarding;

/// <summary>
/// The memory of the guard beside a running server: when it has last received each voice. A voice is a sign that the
/// server is not cut off. A new guard begins without any, so that its restart ends no hold.
/// </summary>
internal sealed record GuardState
{
    /// <summary>The time between two readings.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(0.5);

    /// <summary>A voice or a response counts for this long.</summary>
    public static readonly TimeSpan Silence = 4 * Interval;

    /// <summary>Idle standbys send nothing, so after this time the guard asks the members.</summary>
    public static readonly TimeSpan Quiet = Silence / 2;

    /// <summary>
    /// After a partition, the service may reach this server before a member can report a successor. So the service and
    /// a witness end a hold only after this time, in which the members are asked and the service can set its fence.
    /// </summary>
    public static readonly TimeSpan Confirmation = 3 * Interval;

    /// <summary>The application_name of each standby that may confirm held commits.</summary>
    public EquatableArray<string> StandbyNames { get; private init; }

    /// <summary>True if the members and the local Patroni are to be asked.</summary>
    public bool Asks { get; private init; }

    GuardReading? Last { get; init; }

    /// <summary>The first reading as a primary.</summary>
    TimeSpan Start { get; init; }

    Voice? Standby { get; init; }

    Voice? Service { get; init; }

    Voice? Witness { get; init; }

    LockRenewals? Lock { get; init; }

    /// <summary>The names of connected standbys that are not members.</summary>
    EquatableArray<string> Strangers { get; init; }

    /// <summary>True if the hold has begun although every member responded.</summary>
    bool IsHoldWithoutSilence { get; init; }

    /// <summary>Takes a reading, and decides by <see cref="IsolationRule"/>.</summary>
    public (GuardState State, GuardStep Step) Next(GuardReading reading)
    {
        var state = reading.Role is ServerRole.Primary ? Receive(reading) : new();
        var step = IsolationRule.Decide(state.Summarize(reading));
        return step.Action is GuardAction.Hold
            ? (state with { IsHoldWithoutSilence = step.Cause is GuardCause.Successor }, step)
            : (state, step);
    }

    GuardState Receive(GuardReading reading)
    {
        var now = reading.At;
        var strangers = FindStrangers(reading) ?? Strangers;
        var standbys = reading.Standbys.Where(one => !strangers.Contains(one.Name)).ToArray();
        // After a promotion, the members have not connected to this server yet.
        var reported = reading.Members.Select(one => one.StreamsAs).OfType<string>();
        var hasReplied =
            Last is not null && standbys.ExceptBy(Last.Standbys.Select(one => one.Reply), one => one.Reply).Any();
        var state = this with
        {
            Last = reading,
            Start = Last is null ? now : Start,
            Strangers = strangers,
            StandbyNames = [.. StandbyNames.Union(standbys.Select(one => one.Name)).Union(reported).Except(strangers)],
            Standby = Voice.After(
                Standby,
                hasReplied ? now : reading.Members.Where(one => Follows(one, reading)).Max(one => one.At)
            ),
            Service = Voice.After(Service, now - reading.ServiceAge),
            Witness = Voice.After(Witness, reading.Members.Where(one => one.NamesThisPrimary).Max(one => one.At)),
        };
        var isQuiet = !new[] { state.Standby, state.Service, state.Witness }.Any(one => now - one?.Latest < Quiet);
        var hasNewStandby =
            Last is null || reading.Standbys.ExceptBy(Last.Standbys.Select(one => one.Name), one => one.Name).Any();
        return state with
        {
            Asks = isQuiet || hasNewStandby || reading.Restraint is Restraint.Hold or Restraint.OwnFence,
            Lock = isQuiet
                ? LockRenewals.After(Lock, now - reading.Leader?.At < Silence ? reading.Leader : null)
                : null,
        };
    }

    /// <summary>Returns null unless every member has just reported its name, because any standby may be one.</summary>
    static EquatableArray<string>? FindStrangers(GuardReading reading)
    {
        var members = reading.Members.Where(one => !one.IsWitness).ToArray();
        return Array.TrueForAll(members, one => IsRecent(one, reading) && one.StreamsAs is not null)
            ? reading.Standbys.Select(one => one.Name).Except(members.Select(one => one.StreamsAs!)).ToEquatableArray()
            : null;
    }

    GuardSituation Summarize(GuardReading reading)
    {
        var now = reading.At;
        var members = reading.Members.Where(one => !one.IsWitness).ToArray();
        var recent = Array.FindAll(members, one => IsRecent(one, reading));
        var roles = MemberRoles.Reconcile(Array.ConvertAll(recent, one => (one.Role, one.Timeline)));
        var (voice, isVoiceConfirmed) = FindVoice(now);
        return new(reading.Role, reading.Restraint)
        {
            Voice = voice,
            IsVoiceConfirmed = isVoiceConfirmed,
            // A firewall that rejects packets makes a member seem down. Its connection would have ended then.
            IsMemberSilent =
                recent.Length < members.Length
                || (members is not [] && reading.Standbys.Any(one => one.IsBehind && !Strangers.Contains(one.Name))),
            HasSuccessor = roles.Any(role => role is MemberRole.Successor or MemberRole.FollowsSuccessor),
            DoMembersFollow =
                recent.Length == members.Length
                && roles.All(role => role is MemberRole.Standby or MemberRole.Unknown)
                && voice is GuardCause.Standby,
            IsStarting = now - Start < Silence,
            IsHoldWithoutSilence = IsHoldWithoutSilence,
            IsHoldBypassed = reading.IsHoldBypassed,
            IsReleasedByPerson = reading.IsReleasedByPerson,
            HasWriters = reading.HasWriters,
        };
    }

    /// <summary>Returns the strongest voice. A standby and a lock need no confirmation.</summary>
    (GuardCause? Voice, bool IsConfirmed) FindVoice(TimeSpan now) =>
        now - Standby?.Latest < Silence ? (GuardCause.Standby, true)
        : now < Lock?.CountsUntil ? (GuardCause.Lock, true)
        : now - Service?.Latest < Silence ? (GuardCause.Service, Service!.Length >= Confirmation)
        : now - Witness?.Latest < Silence ? (GuardCause.Witness, Witness!.Length >= Confirmation)
        : (null, false);

    static bool IsRecent(MemberResponse member, GuardReading reading) => reading.At - member.At < Silence;

    /// <summary>A standby that streams from another server does not show that the rest reaches this one.</summary>
    static bool Follows(MemberResponse member, GuardReading reading) =>
        member.Role is MemberRole.Standby && reading.Standbys.Any(one => one.Name == member.StreamsAs);

    /// <summary>A period in which a voice was received without an interruption.</summary>
    sealed record Voice(TimeSpan First, TimeSpan Latest)
    {
        public TimeSpan Length => Latest - First;

        public static Voice? After(Voice? voice, TimeSpan? received) =>
            received is not { } at || at <= voice?.Latest ? voice
            : at - voice?.Latest < Silence ? voice! with { Latest = at }
            : new(at, at);
    }
}
