using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Kubernetes.Leadership;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>
/// A simulated replica that performs one step per second: read, request, notify, record. It uses the real decision code
/// and can fail between any two steps.
/// </summary>
sealed class ModelReplica(string name, ModelLease lease, Incident incident, DateTimeOffset start)
{
    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(15);
    static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(1);
    static readonly TimeSpan FollowerTimeout = TimeSpan.FromSeconds(4);

    readonly NotificationLogCache _log = new();
    readonly ReplicaNotificationPolicy _policy = new(name, Duration + TimeSpan.FromSeconds(5));
    readonly IncidentEvent _fired = new(IncidentEventKind.Fired, incident.Since, incident);
    LeaseState _lease = new(name, Duration);
    Phase _phase;
    TimeSpan _since;

    enum Phase
    {
        Waiting,
        Requesting,
        Sending,
        Sent,
        Done,
    }

    public bool IsDone => _phase is Phase.Done;

    public bool IsGone { get; set; }

    public bool IsFrozen { get; set; }

    public bool IsCut { get; set; }

    /// <summary>Runs one step; returns true if the replica sends a notification.</summary>
    public bool Step(TimeSpan now, bool isFiring)
    {
        if (IsGone || IsFrozen)
            return false;
        var canAsk = !lease.IsAway && !IsCut;
        var before = _phase;
        if (canAsk)
            Synchronize(now, isFiring);
        else
            _lease = _lease.Disconnected(now);
        if (!isFiring || _phase != before)
            return false;
        return Act(now);
    }

    bool Act(TimeSpan now)
    {
        switch (_phase)
        {
            case Phase.Waiting when _policy.FindNotifier(Entry, _fired) is not null:
                _phase = Phase.Done;
                return false;
            case Phase.Waiting when IsTurn(now, _lease.GetStatus(now)):
                (_phase, _since) = (Phase.Requesting, now);
                return false;
            case Phase.Requesting when now - _since >= (_lease.IsLeader(now) ? LeaderTimeout : FollowerTimeout):
                var isTurn = IsTurn(now, _lease.GetStatus(now) with { IsLeaseCurrent = false });
                if (isTurn)
                    _log.Record(CreateEntry(now));
                _phase = isTurn ? Phase.Sending : Phase.Waiting;
                return false;
            case Phase.Sending:
                _phase = Phase.Sent;
                return true;
            case Phase.Sent:
                _log.Record(CreateEntry(now) with { State = NotificationState.Delivered });
                _phase = Phase.Done;
                return false;
            default:
                return false;
        }
    }

    /// <summary>Reads the Lease, decides and writes it as one atomic operation.</summary>
    void Synchronize(TimeSpan now, bool isFiring)
    {
        var wasCurrent = _lease.GetStatus(now).Role is not LeadershipRole.Unknown;
        var read = lease.Record;
        _lease = _lease.Reconnected(now).Read(read, now, now);
        _log.ApplyRemote(read.Notifications, start + now, wasCurrent);
        var isRenewal = _lease.ShouldRenew(now);
        var decided = _phase;
        if (_phase is Phase.Requesting && isFiring)
        {
            var status = isRenewal ? new ReplicaStatus(LeadershipRole.Leader, name, true, 0) : _lease.GetStatus(now);
            var isGranted = _policy.FindNotifier(Entry, _fired) is null && IsTurn(now, status);
            if (isGranted)
                _log.Propose(CreateEntry(now));
            decided = isGranted ? Phase.Sending : Phase.Waiting;
        }
        var wanted = _log.Merge(start + now);
        var record = read with { Notifications = wanted };
        if (_lease.IsHeartbeatDue(now))
            record = _lease.WithHeartbeat(record, now);
        if (isRenewal)
            record = record with { Holder = name, Duration = Duration, RenewedAt = (start + now).UtcDateTime };
        if (record != read && lease.IsReadOnly)
        {
            // A request that was granted is decided again.
            _lease = _lease.Disconnected(now);
            _phase = decided is Phase.Sending ? _phase : decided;
            return;
        }
        _phase = decided;
        if (record == read)
            return;
        lease.Record = record;
        _lease = _lease.Written(record, isRenewal, now, now);
        _log.MarkWritten(wanted);
    }

    NotificationLogEntry? Entry => _log.Find(NotificationSubject.Of("hook", incident));

    bool IsTurn(TimeSpan now, ReplicaStatus status) =>
        _policy.FindDeferral(Entry, status, incident, start + now) is null;

    NotificationLogEntry CreateEntry(TimeSpan now) =>
        new(
            "hook",
            incident.Cluster,
            incident.Code.Slug,
            incident.Key,
            "news",
            NotificationKind.Firing,
            name,
            start + now
        );
}

/// <summary>The Lease in the simulation.</summary>
sealed class ModelLease
{
    public LeaseRecord Record { get; set; } = new();

    public bool IsAway { get; set; }

    /// <summary>True if the Lease can be read but not written, because of a full disk or missing permissions.</summary>
    public bool IsReadOnly { get; set; }
}
