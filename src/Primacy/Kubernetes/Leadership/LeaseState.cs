namespace Primacy.Kubernetes.Leadership;

/// <summary>
/// The state of the Lease as one replica knows it. All times come from the replica's own monotonic clock, which is
/// never adjusted and keeps running while the process is suspended. They are never compared with the times in the
/// Lease.
/// </summary>
/// <param name="Duration">The lease duration that this replica sets.</param>
internal sealed record LeaseState(string Identity, TimeSpan Duration)
{
    /// <summary>
    /// The share of the lease duration for which its holder acts as the leader. The rest allows for faster clocks of
    /// other replicas and for actions that are still in progress.
    /// </summary>
    const double LeaderShare = 2.0 / 3;

    const int HoldersMax = 16;

    public LeaseRecord? Lease { get; private init; }

    /// <summary>The last holders that this replica has seen, with the start of each by its own clock.</summary>
    EquatableArray<(string Holder, DateTime? Since)> Holders { get; init; }

    ReplicaRegistry Replicas { get; init; } = ReplicaRegistry.Empty;

    /// <summary>The latest time at which the current renewal can have been made.</summary>
    TimeSpan RenewalSeenAt { get; init; }

    /// <summary>The time of the last successful read request.</summary>
    TimeSpan? ReadAt { get; init; }

    /// <summary>The time of the last successful renewal request.</summary>
    TimeSpan? GrantedAt { get; init; }

    /// <summary>
    /// The time from which the Lease contains the notifications of all replicas; never, while the API server is
    /// unreachable.
    /// </summary>
    TimeSpan SettledAt { get; init; }

    /// <summary>The end of the last period in which the Lease was complete; null before the first read.</summary>
    TimeSpan? SettledUntil { get; init; }

    /// <summary>
    /// Returns true if this replica is the leader right now. Call it immediately before each action that only the
    /// leader may take.
    /// </summary>
    public bool IsLeader(TimeSpan now) => GrantedAt is { } at && now - at < Duration * LeaderShare;

    public ReplicaStatus GetStatus(TimeSpan now)
    {
        var holder = Lease?.Holder ?? "";
        var role =
            IsLeader(now) ? LeadershipRole.Leader
            : ReadAt is { } at && now - at < Duration && holder != Identity ? LeadershipRole.Follower
            : LeadershipRole.Unknown;
        var rank = HeartbeatsAsOf(now) is { } asOf ? Replicas.Rank(Identity, holder, Duration, asOf) : 1;
        return new ReplicaStatus(role, holder, holder == Identity, rank) { IsLeaseCurrent = IsSettled(now) };
    }

    /// <summary>Returns the replicas that share the clusters. They stay the same during an outage.</summary>
    public EquatableArray<string> FindEstablishedReplicas(TimeSpan now) =>
        HeartbeatsAsOf(now) is { } asOf ? Replicas.FindEstablished(Duration, asOf) : [];

    /// <summary>
    /// Returns the other replica that was the last to acquire the Lease before a time; null if none is known. This is
    /// only for advice, since it compares the clocks of two hosts.
    /// </summary>
    public string? FindOtherHolder(DateTimeOffset at) =>
        Holders.LastOrDefault(one => one.Since <= at.UtcDateTime).Holder is var holder && holder != Identity
            ? holder
            : null;

    /// <summary>Records that the API server is unreachable or rejects requests.</summary>
    public LeaseState Disconnected(TimeSpan now) =>
        this with
        {
            SettledAt = TimeSpan.MaxValue,
            SettledUntil = HeartbeatsAsOf(now),
        };

    /// <summary>
    /// Records that the API server responds again. After an outage, all replicas reconnect within a short time, and
    /// some have sent notifications in the meantime. The first one to return must neither lead nor notify until the
    /// others have recorded theirs. It waits for as long as the outage lasted, but at most for one lease duration, in
    /// which each of the others can retry three times.
    /// </summary>
    public LeaseState Reconnected(TimeSpan now)
    {
        if (SettledAt != TimeSpan.MaxValue)
            return this;
        var outage = SettledUntil is { } at ? now - at : Duration;
        return this with { SettledAt = now + (outage < Duration ? outage : Duration) };
    }

    /// <param name="requestedAt">
    /// The time of the request. What was read counts from then, so it never seems newer than it is.
    /// </param>
    /// <param name="receivedAt">
    /// The time of the response. A renewal by another replica counts from then, so its lease never seems to expire
    /// early.
    /// </param>
    public LeaseState Read(LeaseRecord record, TimeSpan requestedAt, TimeSpan receivedAt) =>
        this with
        {
            Lease = record,
            Holders = record.Holder is ""
                ? Holders
                : [.. Holders.Union([(record.Holder, record.AcquiredAt)]).TakeLast(HoldersMax)],
            Replicas = Replicas.Update(record.Replicas, receivedAt),
            RenewalSeenAt = Lease?.IsSameRenewal(record) is true ? RenewalSeenAt : receivedAt,
            ReadAt = requestedAt,
            GrantedAt = record.Holder == Identity ? GrantedAt : null,
        };

    /// <summary>Records that this replica has updated the Lease.</summary>
    public LeaseState Written(LeaseRecord record, bool isRenewal, TimeSpan requestedAt, TimeSpan receivedAt) =>
        Read(record, requestedAt, receivedAt) with
        {
            GrantedAt =
                record.Holder != Identity ? null
                : isRenewal ? requestedAt
                : GrantedAt,
        };

    /// <summary>Gives up leadership, whatever happens to the Lease.</summary>
    public LeaseState Resigned() => this with { GrantedAt = null };

    /// <summary>Returns true if it is time to renew the own lease or to acquire an expired one.</summary>
    public bool ShouldRenew(TimeSpan now) =>
        MayAcquire(now) && IsRenewalDue(now) && (Lease?.Holder == Identity || IsSettled(now));

    /// <summary>Returns true if no other replica can still hold the Lease.</summary>
    public bool MayAcquire(TimeSpan now) =>
        Lease is { } seen && (seen.Holder.Length == 0 || seen.Holder == Identity || now >= ExpiresAt);

    /// <summary>The time at which the current lease expires unless it is renewed.</summary>
    public TimeSpan ExpiresAt => Lease is { } seen ? RenewalSeenAt + seen.Duration : TimeSpan.MaxValue;

    public bool IsHeartbeatDue(TimeSpan now) => Replicas.IsHeartbeatDue(Identity, Duration, now);

    public LeaseRecord WithHeartbeat(LeaseRecord record, TimeSpan now) =>
        record with
        {
            Replicas = Replicas.CountHeartbeat(Identity, Duration, HeartbeatsAsOf(now) ?? now),
        };

    bool IsRenewalDue(TimeSpan now) => GrantedAt is not { } at || now - at >= Duration / 8;

    bool IsSettled(TimeSpan now) => now >= SettledAt;

    /// <summary>
    /// Returns the time up to which heartbeats are meaningful. Replicas cannot send heartbeats during an outage, so the
    /// first one to reconnect must not consider the others gone and notify in their place.
    /// </summary>
    TimeSpan? HeartbeatsAsOf(TimeSpan now) => IsSettled(now) ? ReadAt : SettledUntil ?? ReadAt;
}

/// <summary>The leadership role of a replica, as far as it can be sure of it.</summary>
internal enum LeadershipRole
{
    /// <summary>The Lease could not be read for a whole lease duration.</summary>
    Unknown,

    /// <summary>Another replica is the leader, or is about to become it.</summary>
    Follower,

    /// <summary>This replica holds the Lease, and no other can have acquired it.</summary>
    Leader,
}

/// <summary>The status of a replica in relation to the others.</summary>
/// <param name="Holder">The last known holder of the Lease; empty if there is none.</param>
/// <param name="WasLeader">True if this replica was the last known holder.</param>
/// <param name="Rank">
/// The number of replicas that notify before this one while the Lease is unavailable: first the holder, then the others
/// by name.
/// </param>
internal readonly record struct ReplicaStatus(LeadershipRole Role, string Holder, bool WasLeader, int Rank = 1)
{
    /// <summary>
    /// True if this replica notifies without delay: the leader, or the last leader while it cannot learn of a new one.
    /// </summary>
    public bool NotifiesImmediately => Role is LeadershipRole.Leader || (Role is LeadershipRole.Unknown && WasLeader);

    /// <summary>True if the Lease can be read and contains the notifications of all replicas.</summary>
    public bool IsLeaseCurrent { get; init; } = true;

    /// <summary>True if the leader would notice an incident of the cluster in question late or never.</summary>
    public bool IsLeaderLate { get; init; }
}
