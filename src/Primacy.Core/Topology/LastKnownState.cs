namespace Primacy.Topology;

/// <summary>
/// The state of an instance according to its last successful probe. It is kept while the instance is unreachable: a
/// missing member stays expected, and a former primary may still be one.
/// </summary>
internal sealed record LastKnownState
{
    public required InstanceId Instance { get; init; }

    public required ServerRole Role { get; init; }

    public required SystemIdentifier System { get; init; }

    /// <summary>The major version of PostgreSQL. A restart forgets it.</summary>
    public int? Major { get; init; }

    /// <summary>The newest known timeline.</summary>
    public TimelineId? Timeline { get; init; }

    public Lsn Lsn { get; init; }

    /// <summary>Time at which the LSN was last observed to advance.</summary>
    public required DateTimeOffset LsnAdvancedAt { get; init; }

    /// <summary>
    /// On a standby, the time since which it has received WAL that waits for replay, without replaying any.
    /// </summary>
    public DateTimeOffset? ReplayPendingSince { get; init; }

    /// <summary>On a standby that has streamed and lacks WAL of a primary, the end of its WAL.</summary>
    public AwaitedWal? Awaits { get; init; }

    /// <summary>Time since which it has had its role, as far as observed.</summary>
    public required DateTimeOffset RoleSince { get; init; }

    /// <summary>
    /// True if it had another role before, so that <see cref="RoleSince"/> is the time of an observed change.
    /// </summary>
    public bool RoleChanged { get; init; }

    /// <summary>
    /// The timeline it followed when it was last a standby. A promotion always takes a higher number, so a primary on
    /// this timeline was started without being promoted.
    /// </summary>
    public TimelineId? StandbyTimeline { get; init; }

    /// <summary>Time since which all probes have succeeded; null while it is unreachable.</summary>
    public DateTimeOffset? ReachableSince { get; init; }

    /// <summary>
    /// Time of the last successful probe before <see cref="ReachableSince"/>; null if it was never unreachable.
    /// </summary>
    public DateTimeOffset? PreviouslyReachableUntil { get; init; }

    /// <summary>
    /// The last stored poll before an outage of Primacy in which it may have returned; null if a probe has failed
    /// since. A further restart forgets it.
    /// </summary>
    public DateTimeOffset? UnwatchedSince { get; init; }

    /// <summary>
    /// The first poll after an outage of Primacy in which its clock was set back; null if there was none. The length of
    /// that outage is unknown, so the times up to this one may really be earlier. A restart forgets it.
    /// </summary>
    public DateTimeOffset? ClockSetBackAt { get; init; }

    /// <summary>True if it was streaming at the last successful probe.</summary>
    public bool IsStreaming { get; init; }

    /// <summary>Start time of its postmaster, by the server's clock. Rebuilding a server changes it.</summary>
    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>Time at which the current postmaster was first reachable, by Primacy's clock.</summary>
    public DateTimeOffset? StartObservedAt { get; init; }

    /// <summary>Time at which the previous postmaster was last reachable; null if none was observed.</summary>
    public DateTimeOffset? PreviousPostmasterSeenAt { get; init; }

    /// <summary>The position of the previous postmaster at that time. A restart of Primacy forgets it.</summary>
    public Lsn? PreviousPostmasterLsn { get; init; }

    /// <summary>
    /// The time in which it was down before its previous postmaster, if that has ended within seconds. Otherwise null.
    /// A restart of Primacy forgets it.
    /// </summary>
    public Downtime? EarlierDowntime { get; init; }

    /// <summary>Time at which it last had the other role; null if never observed.</summary>
    public DateTimeOffset? OtherRoleSeenAt { get; init; }

    /// <summary>
    /// The primary it followed, directly or through others, when it was last a standby; null if unknown. Timeline
    /// numbers do not show from which server a promoted one forked; this does.
    /// </summary>
    public InstanceId? FollowedPrimary { get; init; }

    /// <summary>
    /// The server that it last streamed from, unless that is <see cref="FollowedPrimary"/>. A restart forgets it.
    /// </summary>
    public InstanceId? Source { get; init; }

    /// <summary>Time at which it began to stream from another server. A restart forgets it.</summary>
    public DateTimeOffset? SideChangedAt { get; init; }

    /// <summary>An earlier instance that leads to the same server; null if there is none.</summary>
    public InstanceId? SameServerAs { get; init; }

    public required DateTimeOffset SeenAt { get; init; }

    public string? Address { get; init; }

    /// <summary>The application name it uses, or would use, as a standby.</summary>
    public string? ApplicationName { get; init; }

    /// <summary>True for a primary whose last reply was a refused connection. A restart forgets it.</summary>
    public bool HasRefused { get; init; }

    /// <summary>
    /// True if it has rejected Primacy's login since its last answer, while a primary worked. A restart forgets it.
    /// </summary>
    public bool HasRejectedLogin { get; init; }

    /// <summary>
    /// True if it was found to be an outdated primary, or an operator has chosen another one. That ends when it follows
    /// a primary or is accepted as the only one.
    /// </summary>
    public bool IsOutdated { get; init; }

    /// <summary>True if it was fenced at its last response as a primary. A restart forgets it.</summary>
    public bool WasFenced { get; init; }

    /// <summary>Time of its last answer before a fence that a person has approved; null without such a fence.</summary>
    public DateTimeOffset? FenceChosenAfter { get; init; }

    internal LastKnownState AfterFailedProbe(ProbeFailure? failure)
    {
        var hasRefused = failure is ProbeFailure.TimedOut or ProbeFailure.Unreachable or ProbeFailure.NameNotFound
            ? HasRefused
            : failure is ProbeFailure.Refused && Role is ServerRole.Primary;
        return ReachableSince is null && UnwatchedSince is null && hasRefused == HasRefused
            ? this
            : this with
            {
                ReachableSince = null,
                UnwatchedSince = null,
                HasRefused = hasRefused,
            };
    }

    /// <summary>Moves all times that are by Primacy's clock.</summary>
    internal LastKnownState Shift(TimeSpan step) =>
        this with
        {
            LsnAdvancedAt = LsnAdvancedAt + step,
            ReplayPendingSince = ReplayPendingSince + step,
            Awaits = Awaits is null ? null : Awaits with { Since = Awaits.Since + step },
            RoleSince = RoleSince + step,
            ReachableSince = ReachableSince + step,
            PreviouslyReachableUntil = PreviouslyReachableUntil + step,
            UnwatchedSince = UnwatchedSince + step,
            ClockSetBackAt = ClockSetBackAt + step,
            StartObservedAt = StartObservedAt + step,
            PreviousPostmasterSeenAt = PreviousPostmasterSeenAt + step,
            EarlierDowntime = EarlierDowntime is null
                ? null
                : EarlierDowntime with
                {
                    SeenAt = EarlierDowntime.SeenAt + step,
                },
            OtherRoleSeenAt = OtherRoleSeenAt + step,
            SideChangedAt = SideChangedAt + step,
            SeenAt = SeenAt + step,
            FenceChosenAfter = FenceChosenAfter + step,
        };
}

/// <summary>The time between two postmasters of a server.</summary>
/// <param name="SeenAt">The last answer of the first one, by Primacy's clock.</param>
/// <param name="StartedAt">The start of the second one, by the server's clock.</param>
internal sealed record Downtime(DateTimeOffset SeenAt, DateTimeOffset StartedAt);

/// <summary>The end of a standby's WAL, and the time since which it has received no more although there is.</summary>
internal sealed record AwaitedWal(Lsn After, DateTimeOffset Since);

/// <summary>The last known state of all instances of a cluster, kept between polls and across restarts.</summary>
/// <param name="Instances">The last known state of every instance that has ever answered.</param>
internal sealed record LastKnownCluster(SystemIdentifier? System, EquatableArray<LastKnownState> Instances)
{
    public static LastKnownCluster Empty { get; } = new(null, default);

    /// <summary>Members that were on a separate branch, until each one is proven to be rewound or rebuilt.</summary>
    public EquatableArray<DivergedMember> DivergedMembers { get; init; }

    /// <summary>Checks that it has known members, and that an instance is none of them.</summary>
    public bool IsReplacedBy(InstanceId instance) =>
        Instances.Count > 0 && Instances.All(one => one.Instance != instance);

    /// <summary>Notes that members which were unreachable may have returned while Primacy was down.</summary>
    public LastKnownCluster AfterOutage()
    {
        var lastPoll = Instances.Max(one => (DateTimeOffset?)one.SeenAt);
        return this with
        {
            Instances =
            [
                .. Instances.Select(one => one.ReachableSince is null ? one with { UnwatchedSince = lastPoll } : one),
            ],
        };
    }

    /// <summary>Keeps refused connections, logins and fences across the reload that a new pod causes.</summary>
    public LastKnownCluster WithRefusalsOf(LastKnownCluster former)
    {
        var rejected = former.Instances.Where(one => one.HasRejectedLogin).Select(one => one.Instance).ToHashSet();
        var refused = former.Instances.Where(one => one.HasRefused).Select(one => one.Instance).ToHashSet();
        var fenced = former.Instances.Where(one => one.WasFenced).Select(one => one.Instance).ToHashSet();
        return this with
        {
            Instances =
            [
                .. Instances.Select(one =>
                    one with
                    {
                        HasRefused = refused.Contains(one.Instance),
                        HasRejectedLogin = rejected.Contains(one.Instance),
                        WasFenced = fenced.Contains(one.Instance),
                    }
                ),
            ],
        };
    }
}
