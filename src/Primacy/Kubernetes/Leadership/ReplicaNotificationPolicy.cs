using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Muting;

namespace Primacy.Kubernetes.Leadership;

/// <summary>
/// Decides which replica of Primacy sends a notification. In doubt, it is sent twice rather than not at all.
/// </summary>
/// <remarks>
/// <para>
/// Normally, the leader claims the notification in the Lease, and sends it at once. Only one replica can hold a claim,
/// and the other replicas wait for the result of its attempt.
/// </para>
/// <para>
/// The leader may be down, so any replica may claim the first notification of a critical incident after two seconds.
/// It does not wait if the leader is known to probe that cluster less often, or to miss one of its members.
/// </para>
/// <para>
/// While the Lease is unavailable, no claim is possible. The last leader and the replica that is next in rank then both
/// send. Each further replica waits ten minutes longer, which is usually enough for the Lease to return.
/// </para>
/// </remarks>
/// <param name="delay">
/// How long other replicas wait for the leader while the Lease is unavailable; longer than the election of a new one.
/// </param>
internal sealed class ReplicaNotificationPolicy(string identity, TimeSpan delay)
{
    /// <summary>
    /// The time in which the leader can claim an incident before others do. Its next probe may be due only then, and if
    /// the Lease does not respond within a second, it notifies without a claim, which the others must see in time.
    /// </summary>
    public static readonly TimeSpan LeaderHeadStart = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The interval for re-evaluating deferred notifications; changes of the Lease trigger that at once.
    /// </summary>
    static readonly TimeSpan ReevaluationInterval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Longer than the default timeout of a delivery attempt, so its result has been recorded by then, unless
    /// the replica has failed.
    /// </summary>
    static readonly TimeSpan AttemptDuration = TimeSpan.FromSeconds(12);

    /// <summary>
    /// The additional delay for each further replica while the Lease is unavailable. By then, the API server is nearly
    /// always back, and the notification log shows what was sent.
    /// </summary>
    static readonly TimeSpan DelayPerRank = TimeSpan.FromMinutes(10);

    /// <summary>
    /// How much later than another replica's notification an incident may start here and still be the same one, because
    /// probes and clocks differ.
    /// </summary>
    static readonly TimeSpan ClockTolerance = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Returns the replica that has sent this notification already; null if none has. The first notification of an
    /// incident is sent only once, even if two replicas see different details. A later change counts as sent only if it
    /// is identical.
    /// </summary>
    public string? FindNotifier(NotificationLogEntry? entry, IncidentEvent incidentEvent)
    {
        if (entry?.State is not NotificationState.Delivered || entry.By == identity)
            return null;
        var isDelivered =
            IsSameNotification(entry, incidentEvent.Incident)
            || (incidentEvent.Kind is IncidentEventKind.Fired && IsFiringKnown(entry, incidentEvent.Incident));
        return isDelivered ? entry.By : null;
    }

    /// <summary>
    /// Returns the reason and the time for which this replica defers to another one; null if it should notify now.
    /// </summary>
    public Mute? FindDeferral(NotificationLogEntry? entry, ReplicaStatus status, Incident incident, DateTimeOffset now)
    {
        if (status.NotifiesImmediately || IsResponsible(entry, incident))
            return FindAttemptInProgress(entry, incident, now);
        var at = CanStepIn(entry, incident) ? StepInAt(entry, incident, status) : now + ReevaluationInterval;
        return at <= now ? null : Defer(incident, at, status.Holder);
    }

    /// <summary>Returns a deferral while another replica is sending what it has claimed.</summary>
    public Mute? FindAttemptInProgress(NotificationLogEntry? claim, Incident incident, DateTimeOffset now) =>
        FindAttemptEnd(claim, incident) is { } end && now < end ? Defer(incident, end, claim!.By) : null;

    /// <summary>
    /// Returns true if this replica repeats the notification. A replica that has stepped in for the leader continues
    /// until another one notifies, because the leader may not see the incident or not reach the receiver, and some
    /// receivers resolve an incident that is not repeated.
    /// </summary>
    public bool MayRepeat(NotificationLogEntry? entry, ReplicaStatus status, Incident incident) =>
        status.NotifiesImmediately
        || (entry?.State is NotificationState.Delivered && entry.Kind == KindOf(incident) && entry.By == identity);

    public static NotificationKind KindOf(Incident incident) =>
        incident.Phase is IncidentPhase.Resolved ? NotificationKind.Resolved : NotificationKind.Firing;

    /// <summary>Returns the incident key of the first notification; the own key if that incident is over.</summary>
    public static string KeyOf(NotificationLogEntry? entry, Incident incident) =>
        entry is { State: not NotificationState.Muted }
        && AppliesTo(entry, incident)
        && (entry.Kind is NotificationKind.Firing || IsSameNotification(entry, incident))
            ? entry.Key
            : incident.Key;

    /// <summary>Returns true if the receiver already knows that this incident is firing.</summary>
    public static bool IsFiringKnown(NotificationLogEntry? entry, Incident incident) =>
        entry is { State: NotificationState.Delivered, Kind: NotificationKind.Firing } && AppliesTo(entry, incident);

    /// <summary>
    /// Returns true if the receiver may know this incident. A replica can fail after it has sent a notification and
    /// before it has recorded that. The next leader must then notify of the end, or the incident stays open there.
    /// </summary>
    public static bool MayBeKnown(NotificationLogEntry? entry, Incident incident) =>
        entry
            is { State: not NotificationState.Muted }
                and not { Kind: NotificationKind.Resolved, State: NotificationState.Delivered }
        && AppliesTo(entry, incident);

    /// <summary>
    /// Returns true if this replica has sent the first notification and the leader has not taken over since, probably
    /// because it cannot see the incident. This replica then also sends the changes and the resolution.
    /// </summary>
    bool IsResponsible(NotificationLogEntry? entry, Incident incident) =>
        entry?.By == identity && IsFiringKnown(entry, incident);

    /// <summary>
    /// Only the first notification of an incident is urgent. Its changes and its resolution can wait for the next
    /// leader.
    /// </summary>
    static bool CanStepIn(NotificationLogEntry? entry, Incident incident) =>
        incident.Verdict.Severity is Severity.Critical
        && incident.Phase is IncidentPhase.Firing
        && !IsFiringKnown(entry, incident);

    /// <summary>
    /// Returns the time until which another replica may be sending this notification; null if none has recorded its
    /// intent.
    /// </summary>
    DateTimeOffset? FindAttemptEnd(NotificationLogEntry? entry, Incident incident) =>
        entry?.State is NotificationState.Sending && entry.By != identity && AppliesTo(entry, incident)
            ? entry.At + AttemptDuration
            : null;

    /// <summary>
    /// A recorded intent of another replica defers this one for the duration of one attempt only. Each retry is
    /// recorded as well, so waiting for the full delay every time could last forever if that replica cannot reach the
    /// receiver. This replica's own intent never defers it, because it may not have been written.
    /// </summary>
    DateTimeOffset StepInAt(NotificationLogEntry? entry, Incident incident, ReplicaStatus status)
    {
        var wait = status switch
        {
            { IsLeaseCurrent: true, IsLeaderLate: true } => TimeSpan.Zero,
            { IsLeaseCurrent: true } or { Rank: <= 1 } => LeaderHeadStart,
            _ => delay,
        };
        var since = (incident.FiredAt ?? incident.Since) + wait;
        if (entry is { MutedUntil: { } muted } && AppliesTo(entry, incident))
            since = Later(since, muted + delay);
        else if (entry?.Kind is NotificationKind.Resolved)
            since = Later(since, entry.At + delay);
        else if (FindAttemptEnd(entry, incident) is { } end)
            since = Later(since, end);
        return since + (status.IsLeaseCurrent ? TimeSpan.Zero : (status.Rank - 1) * DelayPerRank);
    }

    static Mute Defer(Incident incident, DateTimeOffset until, string by) =>
        new(
            MuteKind.OtherReplica,
            incident.Key,
            by.Length > 0 ? by : "another replica",
            "only one replica sends each notification",
            until
        );

    static DateTimeOffset Later(DateTimeOffset one, DateTimeOffset other) => one > other ? one : other;

    static bool IsSameNotification(NotificationLogEntry entry, Incident incident) =>
        entry.Fingerprint == NotificationFingerprint.Of(incident) && AppliesTo(entry, incident);

    /// <summary>
    /// Returns true if the entry belongs to this incident and not to an earlier one that has ended, possibly unnoticed.
    /// Otherwise a new split-brain would be taken for an earlier one and stay silent.
    /// </summary>
    static bool AppliesTo(NotificationLogEntry entry, Incident incident) =>
        incident.Since <= (entry.Kind is NotificationKind.Firing ? entry.At + ClockTolerance : entry.At);
}
