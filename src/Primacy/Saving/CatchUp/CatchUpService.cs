using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using Primacy.Evidence;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Saving.CatchUp;

/// <summary>Finds the standby that asks for WAL, and the recordings and members that have it.</summary>
internal sealed class CatchUpService(
    SnapshotFeed feed,
    SplitStore store,
    WalRecorder recorder,
    LossRegistry losses,
    ArchiveWatch archive,
    TimeProvider time
)
{
    /// <summary>Commands that succeed for a file which the archive has with the same content.</summary>
    const string RepeatableArchiving =
        "pgbackrest.*archive-push|wal-g.*wal-push|pg_probackup.*archive-push|barman-cloud-wal-archive"
        + "|[[:<:]]cmp[[:>:]]|^((/usr)?/bin/)?true$|^(:|cd [.])$";

    /// <summary>The archive_command may contain a secret, and so stays on the server.</summary>
    const string StateSql = $"""
        SELECT pg_is_in_recovery()::text,
               CASE WHEN NOT pg_is_in_recovery() THEN NULL
                    WHEN current_setting('recovery_min_apply_delay') <> '0' THEN 'it is delayed'
                    WHEN concat(current_setting('recovery_target'), current_setting('recovery_target_lsn'),
                                current_setting('recovery_target_name'), current_setting('recovery_target_time'),
                                current_setting('recovery_target_xid')) <> '' THEN 'it has a recovery target'
                    WHEN pg_is_wal_replay_paused() THEN 'its replay is paused' END,
               current_setting('archive_mode'),
               (SELECT string_agg(name, '/') FROM pg_ls_waldir() WHERE name LIKE 'xlogtemp.%'),
               coalesce(nullif(current_setting('archive_library', true), '') = 'basic_archive',
                        current_setting('archive_command') ~ '{RepeatableArchiving}')::text,
               ((pg_last_wal_receive_lsn() - '0/0') % pg_size_bytes(current_setting('wal_segment_size')) <> 0
                OR pg_last_xact_replay_timestamp() > pg_postmaster_start_time())::text,
               pg_size_bytes(current_setting('wal_keep_size'))::text,
               pg_size_bytes(nullif(current_setting('max_slot_wal_keep_size'), '-1'))::text,
               ({WalReservation.ListSql})
        """;

    /// <summary>The newest catch-up of each member.</summary>
    readonly ConcurrentDictionary<(string, InstanceId), CatchUpSession> _sessions = [];

    readonly ConcurrentDictionary<(string, InstanceId), WalReservation> _reservations = [];

    public CatchUpSession? Find(string id) => _sessions.Values.FirstOrDefault(one => one.Offer.Id == id);

    /// <summary>Asks the members again, because a view may be seconds old.</summary>
    /// <param name="clusters">The clusters that the caller may read. Clones share their system identifier.</param>
    /// <exception cref="CatchUpException">No member has the marker.</exception>
    public async Task<CatchUpSession> BeginAsync(
        IEnumerable<ClusterOptions> clusters,
        CatchUpRequest request,
        CancellationToken cancellation
    )
    {
        var wait = TimeSpan.FromMilliseconds(request.WaitMilliseconds);
        var (started, callerWait) = (time.GetTimestamp(), CatchUpRequest.WaitsForCaller * wait);
        using var deadline = new Deadline(callerWait, time, cancellation);
        var faults = new ConcurrentQueue<string>();
        var asked =
            from cluster in clusters
            let snapshot = feed.Newest.GetValueOrDefault(cluster.Name)
            where snapshot?.View.Members.Any(one => one.LastKnown?.System.ToString() == request.System) is true
            from instance in cluster.Instances
            where
                snapshot.View[instance.Instance.Id] is { } member
                && !snapshot.View.UnreachablePrimaries.Contains(member)
            select TryAskAsync(snapshot, instance);
        var answers = (await Task.WhenAll(asked)).OfType<Answer>().ToArray();
        var caller =
            Array.Find(answers, IsCaller)
            ?? throw new CatchUpException(
                "This server was not found in a cluster that has 'repair.catchUp' and this credential."
                    + string.Concat(faults)
            );
        var others = Array.FindAll(answers, one => one != caller && one.Snapshot == caller.Snapshot);
        if (request.Restarted is true)
            caller = caller with { Holder = caller.Holder with { MayBeSetAside = false } };
        var written = recorder.WaitForStreamsAsync(caller.Snapshot.Cluster, others.Select(one => one.Holder.Id), wait);
        // A hook of version 0.4 gives up after twice the wait.
        var session = await OfferAsync(caller, others, written, wait / 2);
        return _sessions[(session.Cluster, caller.Holder.Id)] = session;

        bool IsCaller(Answer one) => one.Markers.Contains(request.Marker) && $"{one.Holder.System}" == request.System;

        async Task<Answer?> TryAskAsync(ClusterSnapshot snapshot, InstanceOptions instance)
        {
            try
            {
                var answer = await AskAsync(snapshot, instance, callerWait, deadline.Token);
                // The others get the rest of their time, and at least half: the service itself may have been slow.
                if (IsCaller(answer))
                    deadline.Restart(wait * Math.Max(0.5, 1 - (time.GetElapsedTime(started) / wait)));
                return answer;
            }
            catch (Exception fault) when (deadline.HasExpired || ReplicationErrors.IsExpected(fault))
            {
                var reason = deadline.HasExpired ? "no response in time" : ConnectionErrors.Describe(fault);
                faults.Enqueue($" {instance.Instance.Id}: {reason}.");
                return null;
            }
        }
    }

    static async Task<Answer> AskAsync(
        ClusterSnapshot snapshot,
        InstanceOptions instance,
        TimeSpan wait,
        CancellationToken cancellation
    )
    {
        await using var connection = await PostgresConnection.OpenForReplicationAsync(
            instance.Connection,
            wait,
            cancellation
        );
        var server = await WalServerInfo.IdentifyAsync(connection);
        var timeline = server.Timeline!.Value;
        var lineage = Lineage.Of(timeline, await WalServerInfo.ReadSwitchesAsync(connection, timeline));
        var row = await connection.QueryRowAsync(StateSql);
        var system = new SystemIdentifier(ulong.Parse(server.System ?? "", CultureInfo.InvariantCulture));
        var holder = new WalHolder(instance.Instance.Id, system, lineage, server.FlushedLsn, row[0] is "true")
        {
            ReplayLimit = row[1],
            // Until a WAL receiver gets data, its position is the start of a segment.
            MayBeSetAside = row[5] is not "true",
        };
        return new(
            snapshot,
            holder,
            new(instance, server),
            ArchiveMode: row[2],
            IsArchiveStrict: row[2] is "on" && row[4] is not "true",
            new(server.SegmentBytes, ParseBytes(row[6]) ?? 0, ParseBytes(row[7])),
            Markers: row[3]?.Split('/') ?? [],
            Reserved: [.. (row[8]?.Split(' ') ?? []).Select(one => Lsn.Parse(one))]
        );

        static ulong? ParseBytes(string? text) => text is null ? null : ulong.Parse(text, CultureInfo.InvariantCulture);
    }

    async Task<CatchUpSession> OfferAsync(Answer caller, Answer[] others, Task written, TimeSpan wait)
    {
        var (standby, cluster, view) = (caller.Holder, caller.Snapshot.Cluster, caller.Snapshot.View);
        var decision = CatchUpPolicy.Decide(
            standby,
            [.. others.Select(one => one.Holder)],
            view,
            [
                .. caller.Snapshot.Branches.Branches.Where(one =>
                    caller.Snapshot.Sites?.View.IsRemote(one.Instance) is not true
                ),
            ],
            losses.LedgerOf(cluster).Losses
        );
        var members = decision.Sources.Select(holder => others.First(one => one.Holder == holder).Wal);
        IWalSource[] sources = decision.Obstacle is null
            ? [.. RecordingSource.Find(store, cluster, standby, written), .. members]
            : [];
        var archivedTo = caller.ArchiveMode switch
        {
            "on" => archive.Find(cluster, standby),
            "always" => default,
            _ => new Lsn(ulong.MaxValue),
        };
        var reservation = sources is [] ? null : await ReserveAsync(caller, decision, wait);
        var retention = caller.Retention with { ReservedFrom = reservation?.From };
        CatchUpLimit?[] limits =
        [
            caller.IsArchiveStrict ? CatchUpLimit.OfArchive(standby, retention.SegmentBytes, archivedTo) : null,
            CatchUpLimit.OfFollowers(standby, retention, decision.Followers),
        ];
        var limit = limits.OfType<CatchUpLimit>().MinBy(one => one.End);
        var offer = new CatchUpOffer(
            RandomNumberGenerator.GetHexString(32, lowercase: true),
            standby.Id.Name,
            $"{standby.Lineage}",
            (long)caller.Wal.Server.SegmentBytes,
            $"{standby.End}",
            $"{decision.KnownEnd ?? standby.End}",
            $"{archivedTo}",
            decision.Obstacle,
            decision.IsOutdated,
            [.. sources.Select(one => one.Description)]
        )
        {
            Limit = limit?.End.ToString(),
            LimitReason = limit?.Reason,
            StrictArchive = caller.IsArchiveStrict,
            ReportsReplay = true,
        };
        return new(cluster, standby, offer, sources, caller.Wal.Member.Connection, reservation);
    }

    /// <summary>A repeated catch-up uses the slot of the first, which reaches further back.</summary>
    async Task<WalReservation?> ReserveAsync(Answer caller, CatchUpDecision decision, TimeSpan wait)
    {
        if (decision.Followers.Count == 0)
            return null;
        var (cluster, standby, settings) = (caller.Snapshot.Cluster, caller.Holder, caller.Wal.Member.Connection);
        if (_reservations.GetValueOrDefault((cluster, standby.Id)) is { } held && held.IsReusable(caller.Reserved))
        {
            held.Renew(isUsed: false);
            return held;
        }
        var spareSlots = caller.Snapshot.View.Members.Count;
        return await WalReservation.CreateAsync(settings, spareSlots, IsNeeded, wait, time) is { } created
            ? _reservations[(cluster, standby.Id)] = created
            : null;

        bool IsNeeded() =>
            feed.Newest.GetValueOrDefault(cluster)?.View is { } view
            && !decision.Followers.All(one => view[one.Id]?.State?.Timeline > standby.Lineage.Timeline);
    }

    /// <summary>The answer of a member, with the temporary files in its pg_wal, and its reservations.</summary>
    sealed record Answer(
        ClusterSnapshot Snapshot,
        WalHolder Holder,
        MemberSource Wal,
        string? ArchiveMode,
        bool IsArchiveStrict,
        WalRetention Retention,
        string[] Markers,
        Lsn[] Reserved
    );
}

/// <summary>An offer to a standby, with the sources in the same order.</summary>
internal sealed record CatchUpSession(
    string Cluster,
    WalHolder Standby,
    CatchUpOffer Offer,
    IReadOnlyList<IWalSource> Sources,
    ConnectionSettings Connection,
    WalReservation? Reservation
);
