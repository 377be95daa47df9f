using System.Collections.Immutable;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The size of a gap in a sequence, its attempts, and the promotions that need none.</summary>
internal static class SequenceGaps
{
    public const long Largest = 1_000_000;

    /// <summary>A young table can get more rows during a split than it has got before.</summary>
    const long SmallestFitted = 10_000;

    /// <summary>The time after a promotion in which a gap that has failed is tried again.</summary>
    /// <remarks>A late gap still protects the keys that clients have not reached yet, as in quiet tables.</remarks>
    public static TimeSpan RetryTime { get; } = TimeSpan.FromMinutes(10);

    /// <summary>A service that starts later than this after a promotion must expect that the gap was left.</summary>
    static readonly TimeSpan StartTime = TimeSpan.FromMinutes(1);

    /// <summary>Logins and locks often fail for some seconds around a promotion, which needs no person.</summary>
    static readonly TimeSpan ToleratedTime = TimeSpan.FromSeconds(20);

    static readonly TimeSpan PauseStep = TimeSpan.FromSeconds(2);
    static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    /// <summary>Checks whether a member needs a first or a further attempt.</summary>
    /// <param name="last">The last attempt on its postmaster; null if there was none.</param>
    public static bool IsWanted(ClusterView view, InstanceId member, RepairOptions options, Attempt? last) =>
        options.SequenceGap > 0
        && (
            last is null
                ? FindAge(view, member) < StartTime
                : CanContinue(last.Result) && FindAge(view, member) < RetryTime
        );

    /// <summary>Checks for a gap that was planned, and is not complete. A new service continues it.</summary>
    public static bool IsUnfinished(ClusterView view, InstanceId member, RepairOptions options, StoredGaps stored) =>
        options.SequenceGap > 0
        && FindAge(view, member) < RetryTime
        && FindOrigin(view, member) is { } origin
        && stored.Planned.Contains(origin)
        && FindPromotion(view, member) != stored.Completed;

    /// <summary>Returns the origin of a primary's gap; null if the member does not respond as a primary.</summary>
    public static GapOrigin? FindOrigin(ClusterView view, InstanceId member) =>
        view[member]?.State is { Role: ServerRole.Primary, RecoveryEnd: { } end } state
            ? new(member, state.StartedAt, end)
            : null;

    /// <summary>Checks for a standby whose promotion is to be awaited, so that its gap precedes the clients.</summary>
    public static bool IsAwaited(ClusterView view, Member member, RepairOptions options) =>
        options.SequenceGap > 0 && member.State is { Role: ServerRole.Standby } && MayTakeOver(view, member.Id);

    /// <summary>Checks that a primary has recently stopped responding, and no other member has replaced it.</summary>
    public static bool MayTakeOver(ClusterView view, InstanceId member) =>
        view.Primaries.All(one => one.Id == member)
        && view.Members.Any(one =>
            one is { Newest.State: null, LastKnown: { Role: ServerRole.Primary } former }
            && (view.At - former.SeenAt).Duration() < RetryTime
        );

    /// <summary>Returns the last promotion of a member; null if it is not known as a primary.</summary>
    public static Promotion? FindPromotion(ClusterView view, InstanceId member) =>
        view[member]?.LastKnown is { Role: ServerRole.Primary } known ? new(member, known.RoleSince) : null;

    public static TimeSpan PauseAfter(int failures) => new(Math.Min(failures * PauseStep.Ticks, PauseMax.Ticks));

    /// <summary>
    /// The first attempt ends in time for a notification. Later ones may be long, as each reads the catalog again.
    /// </summary>
    public static TimeSpan LimitOfAttempt(GapProgress earlier) => earlier.IsAttempted ? RetryTime : ToleratedTime;

    /// <summary>
    /// Returns the key of the alert that now reports a missing gap to its receivers; null if none is due. That is a
    /// loss which was found since the promotion, however late. While the gap can still be left, any alert will do.
    /// </summary>
    /// <param name="last">The last attempt on a postmaster; null if there was none.</param>
    /// <param name="losses">The firing losses.</param>
    public static string? FindAlertToNotify(
        Attempt? last,
        ClusterView view,
        IEnumerable<Incident> incidents,
        IEnumerable<Incident> losses
    )
    {
        if (last is not { IsTolerated: true })
            return null;
        var member = last.Result.Effect.Server.Instance;
        if (FindAge(view, member) is not { } age || (age < ToleratedTime && CanContinue(last.Result)))
            return null;
        return losses.LastOrDefault(one => one.Loss?.Kept == member && one.FiredAt >= view.At - age)?.Key
            ?? (age < RetryTime ? RepairMessages.SelectIncident(incidents) : null);
    }

    /// <summary>Without the progress of a failed attempt, another one could move a sequence twice.</summary>
    public static bool CanContinue(EffectResult result) => result is { Status: EffectStatus.Failed, Gap: not null };

    /// <summary>Returns the time since the promotion of a member; null if none was seen.</summary>
    static TimeSpan? FindAge(ClusterView view, InstanceId member) =>
        view[member]?.LastKnown is { Role: ServerRole.Primary, RoleChanged: true } known
            ? (view.At - known.RoleSince).Duration()
            : null;

    /// <param name="used">The distance that the sequence has come from its start.</param>
    public static long SizeOf(RepairOptions options, long used) =>
        options.FitsGapToUse ? Math.Min(Math.Max(used / 10, SmallestFitted), options.SequenceGap) : options.SequenceGap;

    /// <summary>
    /// Returns the fork of a new primary if a shutdown checkpoint before it would prove a clean switchover; otherwise
    /// null. A former primary that responded at the fork, or beyond it, was started again after that shutdown.
    /// </summary>
    public static Lsn? FindForkOfSwitchover(ClusterView view, InstanceId primary) =>
        view[primary]?.State?.RecoveryEnd is { } fork && MayBeSwitchover(view, primary, fork) ? fork : null;

    public static bool MayBeSwitchover(ClusterView view, InstanceId successor, Lsn fork) =>
        !view.Members.Any(one =>
            one.Id != successor && one.LastKnown is { Role: ServerRole.Primary } former && former.Lsn >= fork
        );
}

/// <summary>A promotion, which a restart of the service or of the server does not change.</summary>
/// <param name="SeenAt">The time at which the member was first observed as a primary.</param>
internal sealed record Promotion(InstanceId Instance, DateTimeOffset SeenAt);

/// <summary>
/// The state of a member for which a gap is planned. It is known before the promotion, and a standby that replays more
/// WAL needs another plan.
/// </summary>
/// <param name="StartedAt">The start of its postmaster.</param>
/// <param name="RecoveryEnd">The position at which it is promoted.</param>
internal sealed record GapOrigin(InstanceId Instance, DateTimeOffset StartedAt, Lsn RecoveryEnd);

/// <summary>The gaps of a cluster, as far as they outlast a restart of the service.</summary>
/// <param name="Completed">The last promotion whose gap is complete; null if there is none.</param>
/// <param name="Planned">The last gap of each member whose <see cref="GapProgress.Ends"/> are stored.</param>
internal readonly record struct StoredGaps(Promotion? Completed, EquatableArray<GapOrigin> Planned);

/// <summary>The work of the earlier attempts at the gap of one promotion.</summary>
/// <param name="Finished">The databases that need no further attempt.</param>
/// <param name="Ends">
/// The last number of each planned gap, by database and OID. It is noted before the draw, whose result may get lost.
/// </param>
internal sealed record GapProgress(
    EquatableArray<string> Finished,
    ImmutableDictionary<(string Database, long Sequence), long> Ends
)
{
    public GapProgress()
        : this([], ImmutableDictionary<(string, long), long>.Empty) { }

    /// <summary>False before the first attempt.</summary>
    public bool IsAttempted { get; init; }

    /// <summary>Returns the numbers to take from a sequence, so that all attempts together leave one gap.</summary>
    /// <param name="last">The last number that it has given out.</param>
    /// <param name="whole">The numbers of a whole gap.</param>
    public long CountMissing((string Database, long Oid) sequence, long last, long increment, long whole) =>
        Ends.TryGetValue(sequence, out var end)
            ? (long)Int128.Clamp(((Int128)end - last) / increment, 0, whole)
            : whole;
}
