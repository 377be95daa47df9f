using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// The promotion of the newer primary of a pair, and the state of the older one at that time. It rests on the journal,
/// start times and the history file, so it needs neither WAL nor that Primacy was running. All times are converted to
/// Primacy's clock.
/// </summary>
internal sealed class Takeover
{
    /// <summary>The probes of one poll are sent together; the next poll starts later than this.</summary>
    public static readonly TimeSpan PollGap = TimeSpan.FromMilliseconds(90);

    /// <summary>The resolution of the times of files.</summary>
    static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    /// <summary>The least time after a promotion in which a suspended primary has no commits.</summary>
    static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// A shorter absence of the newer primary counts as its crash: the older one is fenced, even if it was reopened.
    /// </summary>
    static readonly TimeSpan LaterAbsenceMin = TimeSpan.FromSeconds(30);

    readonly LastKnownState _older;
    readonly LastKnownState _newer;
    readonly DateTimeOffset _olderStart;
    readonly DateTimeOffset _newerStart;
    readonly TimeSpan _olderClockOffset;

    /// <summary>The earliest possible time of the promotion; null if it is unknown.</summary>
    readonly DateTimeOffset? _earliest;

    /// <summary>The latest possible time of the promotion.</summary>
    readonly DateTimeOffset _latest;

    Takeover(ClusterView view, Divergence pair)
    {
        var (older, newer) = (view[pair.Older]!, view[pair.Newer]!);
        (_older, _newer) = (older.LastKnown!, newer.LastKnown!);
        _olderClockOffset = older.State!.ClockOffset;
        _olderStart = older.State.StartedAt - _olderClockOffset;
        _newerStart = newer.State!.StartedAt - newer.State.ClockOffset;
        _earliest = ForkDetection.IsRoleGapUnknown(_newer) ? null : _newer.OtherRoleSeenAt;
        _latest = _newer.RoleSince;
        var written = view.HistoryOf(newer)?.HistoryWrittenAt - newer.State.ClockOffset;
        // A time that contradicts the observations is from a copied file, or from before a change of the clock.
        foreach (var bound in new[] { written + Second, pair.NewerWrote?.FirstCommitAt - newer.State.ClockOffset })
        {
            if (bound < _latest && bound.MayBeAtLeast(_earliest))
                _latest = bound.Value;
        }
        if (written < _latest && written.MayBeAtLeast(_earliest))
            _earliest = written;
    }

    /// <summary>Returns null unless the newer primary is on a later timeline, and came after the older one.</summary>
    public static Takeover? Of(ClusterView view, Divergence pair) =>
        (view[pair.Older], view[pair.Newer])
            is ({ State: not null, LastKnown: { } older }, { State: not null, LastKnown: { } newer })
        && older.Timeline < newer.Timeline
        && !(older.RoleChanged && older.RoleSince > newer.RoleSince)
            ? new(view, pair)
            : null;

    /// <summary>
    /// True if the present postmaster of the older primary ran before the promotion, without an absence.
    /// </summary>
    public bool HasOlderStayed => (WasOlderSeenBefore || _olderStart < _earliest) && Absence is null;

    /// <summary>
    /// True if that postmaster has answered while the newer primary was still a standby. If the clock was set back, the
    /// standby's last answer has the time of the first poll after the outage, so the answers in that poll do not count.
    /// </summary>
    bool WasOlderSeenBefore =>
        _older.StartObservedAt
        < _newer.OtherRoleSeenAt + (ForkDetection.IsRoleGapUnknown(_newer) ? TimeSpan.Zero : PollGap);

    /// <summary>The time from the promotion on in which the older primary was not seen; null if it was.</summary>
    public Absence? Absence => FindRestart() ?? FindEarlierRestart() ?? FindSilence();

    /// <summary>
    /// Like <see cref="Absence"/>, but without the outages of Primacy: the older primary may have returned at any time
    /// during one.
    /// </summary>
    public Absence? ShortestAbsence =>
        Absence is { WasRestarted: false } silence
        && _older.UnwatchedSince is { } since
        && since < _older.ReachableSince
            ? silence with
            {
                Until = ReturnBefore(since, _latest + PauseMin),
            }
            : Absence ?? Unobserved;

    /// <summary>A later time in which the newer primary was down in its turn; null if none is known.</summary>
    public Absence? AbsenceOfNewer =>
        _newer switch
        {
            { PreviousPostmasterSeenAt: { } seen }
                when IsAfterPromotion(seen) && _newerStart - seen > LaterAbsenceMin => new(
                seen,
                _newerStart,
                WasRestarted: true
            ),
            { PreviouslyReachableUntil: { } until, ReachableSince: { } answered }
                when IsAfterPromotion(until)
                    && answered - until > LaterAbsenceMin
                    && answered - _older.ReachableSince > LaterAbsenceMin => new(until, answered, WasRestarted: false),
            _ => null,
        };

    /// <summary>The moments after a promotion during an outage of Primacy; null if it saw the promotion.</summary>
    Absence? Unobserved =>
        _newer.RoleChanged && !ForkDetection.IsRoleChangeObserved(_newer) && _latest + PauseMin < _newer.RoleSince
            ? new(_latest, _latest + PauseMin, WasRestarted: false)
            : null;

    Absence? FindRestart()
    {
        if (
            _older.StartObservedAt is not { } answered
            || answered + PollGap <= _latest
            || IsAfterPromotion(_older.PreviousPostmasterSeenAt)
        )
            return null;
        if (_olderStart > _latest)
            return new(_latest, _olderStart, WasRestarted: true);
        // A postmaster serves no client until it has recovered from a crash.
        return _older.PreviousPostmasterSeenAt is not null && WasMissedUntil(answered)
            ? new(_latest, ReturnBefore(answered, _latest), WasRestarted: true)
            : null;
    }

    Absence? FindEarlierRestart() =>
        _older.EarlierDowntime is { } down
        && !IsAfterPromotion(down.SeenAt)
        && down.StartedAt - _olderClockOffset is var start
        && start > _latest
            ? new(_latest, start, WasRestarted: true)
            : null;

    Absence? FindSilence() =>
        _older is { PreviouslyReachableUntil: { } until, ReachableSince: { } answered }
        && !IsAfterPromotion(until)
        && answered - until > ForkDetection.UnobservedMax
        && WasMissedUntil(answered)
            ? new(_latest, ReturnBefore(answered, _latest + PauseMin), WasRestarted: false)
            : null;

    /// <summary>
    /// Checks the time of an answer. If the promotion fell into an outage of Primacy in which the clock was set back,
    /// all answers from before that outage precede it, whatever their times are.
    /// </summary>
    bool IsAfterPromotion(DateTimeOffset? answered) =>
        answered >= _latest && (!ForkDetection.IsRoleGapUnknown(_newer) || answered.MayBeAbove(_older.ClockSetBackAt));

    /// <summary>After a start of Primacy, the members respond in any order, which is not an absence.</summary>
    bool WasMissedUntil(DateTimeOffset answered) =>
        answered - _newer.RoleSince
        > (ForkDetection.IsRoleChangeObserved(_newer) ? PollGap : ForkDetection.UnobservedMax);

    /// <summary>Clients can reach a server some time before a probe does.</summary>
    static DateTimeOffset ReturnBefore(DateTimeOffset answered, DateTimeOffset earliest) =>
        answered - ForkDetection.UnobservedMax > earliest ? answered - ForkDetection.UnobservedMax : earliest;
}

/// <summary>A time in which a primary was down or only unreachable, by Primacy's clock.</summary>
internal sealed record Absence(DateTimeOffset From, DateTimeOffset Until, bool WasRestarted);
