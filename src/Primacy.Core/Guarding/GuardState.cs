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
    /// After a partition, a voice may return before a member or the service can report a successor. So it ends a hold
    /// only after this time, unless every member has shown that there is none.
    /// </summary>
    public static readonly TimeSpan Confirmation = 3 * Interval;

    /// <summary>A silent successor may only be restarting, so the service still reports it this long.</summary>
    public static readonly TimeSpan SuccessorMemory = TimeSpan.FromMinutes(1);

    /// <summary>A service that reports a successor for this long, and sets no fence, lets this server go on.</summary>
    static readonly TimeSpan Acceptance = TimeSpan.FromSeconds(10);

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

    /// <summary>The names with which members have streamed.</summary>
    EquatableArray<string> Reported { get; init; }

    /// <summary>The names of connected standbys that are not members.</summary>
    EquatableArray<string> Strangers { get; init; }

    TimeSpan? RepliedAt { get; init; }

    /// <summary>The service's reports of a successor.</summary>
    Voice? Notice { get; init; }

    /// <summary>The service's reports that there is none.</summary>
    Voice? Clearance { get; init; }

    /// <inheritdoc cref="GuardSituation.IsSplitAccepted"/>
    bool IsSplitAccepted { get; init; }

    /// <summary>Takes a reading, and decides by <see cref="IsolationRule"/>.</summary>
    public (GuardState State, GuardStep Step) Next(GuardReading reading)
    {
        var state = reading.Role is ServerRole.Primary ? LearnNames(reading).Receive(reading) : new();
        return (state, IsolationRule.Decide(state.Summarize(reading)));
    }

    /// <summary>
    /// A connected standby counts as a member unless the members show that it is none, because their list may be out of
    /// date. That doubt must not end a hold, whose own names a new guard takes instead.
    /// </summary>
    GuardState LearnNames(GuardReading reading)
    {
        var members = reading.Members.Where(one => !one.IsWitness).ToArray();
        EquatableArray<string> reported = [.. Reported.Union(members.Select(one => one.StreamsAs).OfType<string>())];
        var connected = reading.Standbys.Select(one => one.Name).ToArray();
        var areAllKnown = Array.TrueForAll(
            members,
            one => IsRecent(one, reading) && one.IsRoleKnown && HasPlainName(one)
        );
        EquatableArray<string> strangers = [.. (areAllKnown ? connected : Strangers.AsEnumerable()).Except(reported)];
        var assumed = reading.Restraint is Restraint.None ? connected : HoldSettings.ListStandbys(reading.StandbyNames);
        return this with
        {
            Reported = reported,
            Strangers = strangers,
            StandbyNames = [.. StandbyNames.Union(assumed).Union(reported).Except(strangers)],
        };
    }

    GuardState Receive(GuardReading reading)
    {
        var now = reading.At;
        var hasReplied =
            Last is not null
            && ListMembers(reading).ExceptBy(Last.Standbys.Select(one => one.Reply), one => one.Reply).Any();
        var state = this with
        {
            Last = reading,
            Start = Last is null ? now : Start,
            RepliedAt = hasReplied ? now : RepliedAt,
            Notice = Voice.After(Notice, reading.IsSuccessorSeenByService ? now - reading.ServiceAge : null),
            Clearance = Voice.After(Clearance, reading.IsClearedByService ? now - reading.ServiceAge : null),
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
        return state.FollowSplit(reading) with
        {
            Asks = isQuiet || hasNewStandby || reading.Restraint is Restraint.Hold or Restraint.OwnFence,
            Lock = isQuiet
                ? LockRenewals.After(Lock, now - reading.Leader?.At < Silence ? reading.Leader : null)
                : null,
        };
    }

    /// <summary>Clients may change sides during a partition, so a silent member ends the acceptance.</summary>
    GuardState FollowSplit(GuardReading reading)
    {
        var isFree = reading.Restraint is Restraint.None;
        // A service that has just started reports nothing yet.
        var isOver = isFree
            ? Service?.Length >= 2 * Silence && Service.Latest - Notice?.Latest >= Silence
            : !reading.Members.All(one => one.IsWitness || IsRecent(one, reading));
        return isOver
            ? this with
            {
                IsSplitAccepted = false,
                Notice = Notice is null ? null : new(Notice.Latest, Notice.Latest),
            }
            : this with
            {
                IsSplitAccepted = IsSplitAccepted || (isFree && Notice?.Length >= Acceptance),
            };
    }

    GuardSituation Summarize(GuardReading reading)
    {
        var now = reading.At;
        var members = reading.Members.Where(one => !one.IsWitness).ToArray();
        var recent = Array.FindAll(members, one => IsRecent(one, reading));
        var roles = MemberRoles.Reconcile(Array.ConvertAll(recent, one => (one.Role, one.Timeline)));
        (GuardCause Cause, Voice? Voice)[] voices =
        [
            (GuardCause.Standby, Standby),
            (GuardCause.Service, Service),
            (GuardCause.Witness, Witness),
        ];
        voices = Array.FindAll(voices, one => now - one.Voice?.Latest < Silence);
        // A service that has just started probes this server before it knows the other members.
        Voice?[] informed = [Standby, IsSplitAccepted ? Service : Clearance, Witness];
        var areRolesKnown = recent.Length == members.Length && recent.All(member => member.IsRoleKnown);
        return new(reading.Role, reading.Restraint)
        {
            Voice =
                now < Lock?.CountsUntil
                    ? GuardCause.Lock
                    : voices.Select(one => (GuardCause?)one.Cause).FirstOrDefault(),
            HasReply = RepliedAt == now,
            IsVoiceConfirmed = areRolesKnown
                ? voices is not []
                : informed.Any(one => now - one?.Latest < Silence && one!.Length >= Confirmation),
            // A firewall that rejects packets makes a member seem down. Its connection would have ended then.
            IsMemberSilent =
                recent.Length < members.Length || (members is not [] && ListMembers(reading).Any(one => one.IsBehind)),
            HasSuccessor = roles.Any(role => role is MemberRole.Successor or MemberRole.FollowsSuccessor),
            IsSuccessorSeenByService = now - Notice?.Latest < Silence,
            IsSplitAccepted = IsSplitAccepted,
            IsStarting = now - Start < Silence,
            IsHoldBypassed = reading.IsHoldBypassed,
            IsReleasedByPerson = reading.IsReleasedByPerson,
            HasWriters = reading.HasWriters,
        };
    }

    IEnumerable<ConnectedStandby> ListMembers(GuardReading reading) =>
        reading.Standbys.Where(one => StandbyNames.Contains(one.Name));

    /// <summary>PostgreSQL shows any other name in another form, so that member could be any standby.</summary>
    static bool HasPlainName(MemberResponse member) =>
        member.StreamsAs is not { } name || (name.Length < 64 && name.All(letter => letter is >= ' ' and <= '~'));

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
