using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications.Pipeline;

namespace Primacy.Kubernetes.Leadership;

/// <summary>
/// Coordinates notifications with the other replicas through the Lease. While the Lease is unavailable, notifications
/// are still sent: by the last leader at once, by the others only for critical incidents and one after another, with
/// the same incident key.
/// </summary>
internal sealed class LeaseReplicaCoordinator(
    string identity,
    TimeSpan delay,
    LeaderElector elector,
    NotificationLogCache notifications,
    TimeProvider time
) : IReplicaCoordinator
{
    /// <summary>
    /// How long the leader waits for the API server before it notifies anyway: no other replica can become the leader
    /// so soon.
    /// </summary>
    static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long other replicas wait, because another one may have notified. A former leader that was suspended asks
    /// first and has to reconnect for that.
    /// </summary>
    static readonly TimeSpan FollowerTimeout = TimeSpan.FromSeconds(4);

    /// <summary>The suffix of the common incident key that replicas use while they cannot agree on one.</summary>
    public const string WithoutLease = "without-lease";

    readonly ReplicaNotificationPolicy _policy = new(identity, delay);
    readonly ResolvedIncidentTracker _resolved = new();

    public event Action? Changed
    {
        add => elector.Changed += value;
        remove => elector.Changed -= value;
    }

    public bool MayRepeat(string receiver, Incident incident) =>
        _policy.MayRepeat(FindEntry(receiver, incident), elector.Status, incident);

    public Mute? FindDeferral(string receiver, Incident incident, DateTimeOffset now) =>
        FindDeferral(receiver, incident, elector.Status, now);

    public string? FindNotifier(string receiver, IncidentEvent news)
    {
        var entry = FindEntry(receiver, news.Incident);
        if (news.Kind is IncidentEventKind.Resolved)
            _resolved.Record(NotificationSubject.Of(receiver, news.Incident), news.Incident, entry);
        var notifier = _policy.FindNotifier(entry, news);
        // The leader takes over what another replica has notified first, as soon as it sees the incident itself.
        if (notifier is not null && elector.IsLeader && ReplicaNotificationPolicy.IsFiringKnown(entry, news.Incident))
            Record(entry! with { By = identity, At = time.GetUtcNow() });
        return notifier;
    }

    public bool WasNotified(string receiver, Incident incident) =>
        ReplicaNotificationPolicy.MayBeKnown(FindEntry(receiver, incident), incident);

    public async Task<bool> ClaimAsync(string receiver, IncidentEvent news)
    {
        var incident = news.Incident;
        var request = new DeliveryClaim(receiver, news);
        var limit = elector.IsLeader ? LeaderTimeout : FollowerTimeout;
        elector.Submit(request);
        try
        {
            return await request.Result.WaitAsync(limit, time);
        }
        catch (TimeoutException)
        {
            if (!request.Complete(false))
                return await request.Result;
            var alone = elector.Status with { IsLeaseCurrent = false };
            if (FindDeferral(receiver, incident, alone, time.GetUtcNow()) is not null)
                return false;
            var key = $"{incident.Cluster}/{incident.Code.Slug}/{WithoutLease}";
            if (!ReplicaNotificationPolicy.IsFiringKnown(FindEntry(receiver, incident), incident))
                notifications.Record(CreateEntry(receiver, incident) with { Key = key });
            return true;
        }
    }

    public void MarkDelivered(string receiver, Incident incident)
    {
        // The resolution of a former incident must not replace the entry of a newer one.
        if (
            _resolved.KeyOf(NotificationSubject.Of(receiver, incident), incident, FindEntry(receiver, incident)) is null
        )
            Record(CreateEntry(receiver, incident).AsDelivered());
        // Without a fingerprint, so that the finished claim does not supersede a later one for the same content.
        if (FindUpdateClaim(receiver, incident) is { State: NotificationState.Sending } claim && claim.By == identity)
            Record(claim.AsDelivered() with { Fingerprint = null });
    }

    public void MarkMuted(string receiver, Incident incident, DateTimeOffset until)
    {
        var known = FindEntry(receiver, incident);
        if (
            elector.Status.Role is not LeadershipRole.Leader
            || known?.State is NotificationState.Delivered
            || known?.MutedUntil == until
        )
            return;
        Record(CreateEntry(receiver, incident).AsMuted(until));
    }

    public string KeyOf(string receiver, Incident incident)
    {
        var entry = FindEntry(receiver, incident);
        return _resolved.KeyOf(NotificationSubject.Of(receiver, incident), incident, entry)
            ?? ReplicaNotificationPolicy.KeyOf(entry, incident);
    }

    /// <summary>Decides on a request right after the Lease was read, and records it if granted.</summary>
    public bool Grant(DeliveryClaim request, ReplicaStatus status)
    {
        var (receiver, incident) = (request.Receiver, request.Event.Incident);
        var entry = FindEntry(receiver, incident);
        if (_policy.FindNotifier(entry, request.Event) is not null)
            return false;
        if (FindDeferral(receiver, incident, status, time.GetUtcNow()) is not null)
            return false;
        notifications.Propose(
            ReplicaNotificationPolicy.IsFiringKnown(entry, incident)
                ? CreateUpdateClaim(receiver, incident)
                : CreateEntry(receiver, incident)
        );
        return true;
    }

    Mute? FindDeferral(string receiver, Incident incident, ReplicaStatus status, DateTimeOffset now) =>
        _policy.FindDeferral(
            FindEntry(receiver, incident),
            status with
            {
                IsLeaderLate = elector.IsLeaderLate(incident.Cluster),
            },
            incident,
            now
        ) ?? _policy.FindAttemptInProgress(FindUpdateClaim(receiver, incident), incident, now);

    NotificationLogEntry? FindUpdateClaim(string receiver, Incident incident) =>
        notifications.Find(NotificationSubject.OfUpdate(receiver, incident));

    NotificationLogEntry CreateUpdateClaim(string receiver, Incident incident) =>
        CreateEntry(receiver, incident) with
        {
            Verdict = NotificationSubject.OfUpdate(receiver, incident).Verdict,
            Kind = NotificationKind.UpdateClaim,
        };

    NotificationLogEntry? FindEntry(string receiver, Incident incident)
    {
        var subject = NotificationSubject.Of(receiver, incident);
        return _resolved.Match(subject, incident, notifications.Find(subject));
    }

    NotificationLogEntry CreateEntry(string receiver, Incident incident) =>
        new(
            receiver,
            incident.Cluster,
            incident.Topic,
            KeyOf(receiver, incident),
            NotificationFingerprint.Of(incident),
            ReplicaNotificationPolicy.KindOf(incident),
            identity,
            time.GetUtcNow()
        );

    void Record(NotificationLogEntry entry)
    {
        notifications.Record(entry);
        elector.Wake();
    }
}

/// <summary>
/// Remembers which incidents this replica has seen resolve. A notification that was sent before such a resolution does
/// not apply to an incident that began after it, even if the resolution itself was never notified. Otherwise a second
/// split-brain within a minute would be taken for the first one and stay silent.
/// </summary>
internal sealed class ResolvedIncidentTracker
{
    readonly ConcurrentDictionary<NotificationSubject, Resolution> _resolutions = new();

    /// <summary>Records a resolved incident together with its last notification.</summary>
    public void Record(NotificationSubject subject, Incident resolved, NotificationLogEntry? entry)
    {
        var at = resolved.ResolvedAt ?? resolved.LastSeen;
        if (!_resolutions.TryGetValue(subject, out var known) || known.At < at)
            _resolutions[subject] = new Resolution(resolved.Key, at, ReplicaNotificationPolicy.KeyOf(entry, resolved));
    }

    /// <summary>Returns the notification if it applies to the incident; null if it was about an earlier one.</summary>
    public NotificationLogEntry? Match(NotificationSubject subject, Incident incident, NotificationLogEntry? entry) =>
        entry is { Kind: NotificationKind.Firing }
        && _resolutions.TryGetValue(subject, out var resolution)
        && entry.At < resolution.At
        && incident.Since >= resolution.At
            ? null
            : entry;

    /// <summary>
    /// Returns the key under which a resolved incident was notified if the latest notification is about a newer one,
    /// otherwise null.
    /// </summary>
    public string? KeyOf(NotificationSubject subject, Incident incident, NotificationLogEntry? entry) =>
        entry is { Kind: NotificationKind.Firing }
        && _resolutions.TryGetValue(subject, out var resolution)
        && resolution.Incident == incident.Key
        && entry.At >= resolution.At
            ? resolution.Key
            : null;

    sealed record Resolution(string Incident, DateTimeOffset At, string Key);
}
