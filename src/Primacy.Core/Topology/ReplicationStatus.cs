namespace Primacy.Topology;

/// <summary>The replication status of a member relative to the only primary.</summary>
/// <param name="IsFollowing">True if it streams from the primary or replays from an archive.</param>
/// <param name="Reason">The status, as the end of a sentence that starts with the member.</param>
/// <param name="IsHidden">True if the role may not see whether the member is following.</param>
internal sealed record ReplicationStatus(bool IsFollowing, string Reason, bool IsHidden = false)
{
    /// <summary>
    /// An archive delivers complete WAL segments, so a standby can lag by the current segment and the one being
    /// transferred. Beyond that, it has to advance.
    /// </summary>
    const ulong ArchiveLagBytesMax = 2 * 16 * 1024 * 1024;

    /// <summary>Time without progress that needs attention, in addition to delays by design.</summary>
    static readonly TimeSpan StallMax = TimeSpan.FromMinutes(5);

    /// <summary>A stream that delivers none of the outstanding WAL for this time is broken.</summary>
    public static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(5);

    /// <summary>The time that a standby may need for one file while it catches up from an archive.</summary>
    static readonly TimeSpan RestoreMax = TimeSpan.FromSeconds(30);

    /// <summary>
    /// A standby that lags by less is not reported. The time of the last replayed commit alone proves no lag, because a
    /// bulk load runs for hours without one.
    /// </summary>
    const ulong LagBytesMax = 1UL << 30;

    /// <summary>Returns the status of all other members of a view with a single primary.</summary>
    internal static (Member Member, ReplicationStatus Status)[] OfAll(ClusterView view) =>
        view.GetOrCompute(static view =>
        {
            var primary = view.Primaries[0];
            return view.Members.Where(m => m.Id != primary.Id).Select(m => (m, Of(view, primary, m))).ToArray();
        });

    public static ReplicationStatus Of(ClusterView view, Member primary, Member member) =>
        member.State switch
        {
            null => Unanswered(view, member),
            { Role: ServerRole.Primary } => new(false, "is a primary"),
            var state when state.System != primary.State!.System => new(
                false,
                $"belongs to another database system ({state.System})"
            ),
            var state when DescribeStop(state, primary.State) is { } stop => new(false, stop),
            // The probes of one check are not simultaneous, so a position has to be older than the primary's answer.
            var state
                when state.Lsn > primary.State.Lsn
                    && primary.Newest!.At - member.LastKnown?.LsnAdvancedAt >= SilenceMax => new(
                false,
                $"has replayed WAL that {primary.Id} does not have"
            ),
            { Upstream.IsStreaming: true } state => Streaming(view, primary, member, state),
            var state => WithoutStream(view, member, primary.State.Lsn.BytesSince(state.Lsn)),
        };

    /// <summary>
    /// Describes a standby whose replay has stopped or will stop; otherwise null. Resuming is only safe after a pause
    /// on request: at a recovery target it promotes the server, and with too low a limit it shuts it down.
    /// </summary>
    public static string? DescribeStop(ServerState state, ServerState? primary) =>
        state switch
        {
            { RecoveryTarget: { } setting } => $"has {setting} set, and stops following at that target: remove the "
                + "setting, make sure that standby.signal exists, and restart it. Resuming replay would promote it",
            { IsReplayPaused: false } => null,
            _ when state.Setup?.FindLowLimits(primary?.Setup) is [_, ..] low => "has paused its replay, and has lower "
                + $"limits than the primary: set {string.Join(", ", low)}, and restart it. "
                + "Resuming replay may shut it down",
            { IsPausedByLimit: true } => "has paused its replay, because a limit such as max_connections is lower than "
                + "the primary's was: raise the one that its log names, and restart it. "
                + "Resuming replay would shut it down",
            // Without standby.signal, a server never streams and becomes a primary at the end of its archive.
            { IsPausedByLimit: false, WasStreaming: true } =>
                "has paused its replay on request: resume it with SELECT pg_wal_replay_resume()",
            _ => "has paused its replay: read the reason in its log, and make sure that standby.signal exists before "
                + "you resume",
        };

    /// <summary>Returns the status of a standby that does not stream.</summary>
    /// <param name="lag">The bytes that it has not replayed; null if its source is not a member.</param>
    public static ReplicationStatus WithoutStream(ClusterView view, Member member, ulong? lag) =>
        member.State! switch
        {
            // After a restart, it only connects when it has replayed the WAL that it already has.
            { ReplayWait: ReplayWait.Delay } => new(true, "waits for recovery_min_apply_delay"),
            { HasArchive: true, IsReplicationHidden: false } state => FromArchive(view, member, state, lag),
            var state => WithoutSource(state),
        };

    /// <summary>Checks for a standby that only follows if it advances, and was not yet seen to.</summary>
    public static bool AwaitsRestore(Member primary, Member member) =>
        member.State is { HasArchive: true, Upstream: not { IsStreaming: true }, ReplayWait: ReplayWait.None } state
        && primary.State!.Lsn.BytesSince(state.Lsn) > ArchiveLagBytesMax
        && !HasAdvanced(member);

    /// <summary>Checks for a standby that seems to be ahead of the primary, and was not yet seen to advance.</summary>
    public static bool MayBeAhead(Member primary, Member member) =>
        member.State?.Lsn > primary.State!.Lsn && !HasAdvanced(member);

    static bool HasAdvanced(Member member) => member.LastKnown?.LsnAdvancedAt > member.LastKnown?.StartObservedAt;

    static ReplicationStatus WithoutSource(ServerState state)
    {
        if (state.Upstream is { } upstream)
            return new(false, $"does not stream: its WAL receiver is {upstream.Status}");
        if (state is { HasPrimaryConninfo: true, IsReplicationHidden: false })
            return new(
                false,
                "is a standby without a source of WAL: streaming fails, and its log names the cause, "
                    + "such as a missing slot, removed WAL or another timeline"
            );
        return state.IsReplicationHidden
            ? new(false, "is a standby; the monitoring role may not see whether it streams", IsHidden: true)
            : new(
                false,
                "is a standby without a source of WAL: no WAL receiver is running and restore_command is not set"
            );
    }

    internal static ReplicationStatus Unanswered(ClusterView view, Member member) =>
        (view.Replication.SenderTo(member), member.Newest?.Failure) switch
        {
            ({ } sender, var failure) when !view.IsDown(member) || failure is ProbeFailure.HotStandbyOff => new(
                true,
                $"{member.NoAnswerReason}, but {sender.Id} reports it as streaming"
            ),
            (_, ProbeFailure.HotStandbyOff) => new(
                false,
                $"{member.NoAnswerReason}, and no member lists a standby with the application_name {member.Id}"
            ),
            _ => new(false, member.NoAnswerReason),
        };

    static ReplicationStatus Streaming(ClusterView view, Member primary, Member member, ServerState state)
    {
        var status = FromUpstream(view, primary, member, state);
        var fault = DescribeSilence(view, primary, member) ?? DescribeLag(view, primary, member, state);
        return status.IsFollowing && fault is { } ? new(false, fault) : status;
    }

    /// <summary>
    /// A WAL receiver reports that it streams if it is frozen or cut off, and during each attempt to fetch WAL that was
    /// removed.
    /// </summary>
    public static string? DescribeSilence(ClusterView view, Member primary, Member member) =>
        member.LastKnown?.Awaits is { } awaited
        && member.Newest!.At - awaited.Since >= SilenceMax
        && (view.Replication.UpstreamOf(member) ?? primary).State?.WalEnd > awaited.After
            ? $"is connected, but receives none of the WAL after {awaited.After}"
            : null;

    /// <summary>
    /// Describes an unintended lag: replay has stopped although WAL has arrived, or the standby is far behind. Delays
    /// by recovery_min_apply_delay and max_standby_streaming_delay are intended.
    /// </summary>
    static string? DescribeLag(ClusterView view, Member primary, Member member, ServerState state)
    {
        if (state.ReplayDelaySeconds < 0)
            return null;
        var tolerance = Tolerance(state);
        if (view.At - member.LastKnown?.ReplayPendingSince is { } stalled && stalled > tolerance)
            return $"receives WAL but has replayed none for {stalled.TotalMinutes:F0} minutes: "
                + "a long query on it may conflict with replay";
        var (bytes, seconds) = ReplicationLag.Between(primary.State!, state);
        return bytes > LagBytesMax && seconds > tolerance.TotalSeconds
            ? $"streams, but is {bytes / LagBytesMax} GiB behind; "
                + $"its last replayed commit is {seconds / 60:F0} minutes old"
            : null;
    }

    static TimeSpan Tolerance(ServerState state) =>
        StallMax + TimeSpan.FromSeconds(Math.Max(0, state.ReplayDelaySeconds));

    static ReplicationStatus FromUpstream(ClusterView view, Member primary, Member member, ServerState state)
    {
        if (state.Timeline is { } timeline && primary.State!.Timeline is { } current && timeline != current)
            return new(false, $"streams timeline {timeline}, while {primary.Id} writes timeline {current}");
        return view.Replication.RootOf(member) switch
        {
            { } head when head.Id == primary.Id => new(true, $"streams from {view.Replication.UpstreamOf(member)!.Id}"),
            { State.Role: ServerRole.Primary } head => new(false, $"streams from {head.Id}"),
            // A chain without an end is a circle of standbys.
            { State: { } } head when view.Replication.UpstreamOf(head) is { } next => new(
                false,
                $"streams in a circle with {next.Id}, without a primary"
            ),
            null
                when view.Replication.UpstreamOf(member)
                    is { State: { ReplayWait: ReplayWait.Delay, Upstream: null } } source => new(
                false,
                $"streams from {source.Id}, which receives no WAL until its recovery_min_apply_delay has passed"
            ),
            _ => new(true, $"streams from {state.Upstream!.Host ?? "a socket"}"),
        };
    }

    /// <summary>A restore_command proves nothing: a standby tries it whenever its stream fails.</summary>
    static ReplicationStatus FromArchive(ClusterView view, Member member, ServerState state, ulong? lag)
    {
        var stalled = view.At - (member.LastKnown?.LsnAdvancedAt ?? view.At);
        if (state.HasPrimaryConninfo)
            return lag is not <= ArchiveLagBytesMax && HasAdvanced(member) && stalled <= RestoreMax
                ? new(true, "catches up from an archive")
                : new(false, "has primary_conninfo set, but does not stream; its log has the reason");
        if (lag is not > ArchiveLagBytesMax || (HasAdvanced(member) && stalled <= Tolerance(state)))
            return new(true, "replays from an archive");
        return HasAdvanced(member)
            ? new(false, $"replays from an archive and has not advanced for {stalled.TotalMinutes:F0} minutes")
            : new(false, "lacks more than two WAL segments, and was not seen to replay any from its archive");
    }
}

/// <summary>The WAL of a primary that a standby has not replayed.</summary>
/// <param name="Seconds">An upper bound of its age: that of the last replayed commit. Null if unknown.</param>
internal readonly record struct ReplicationLag(ulong Bytes, double? Seconds)
{
    /// <summary>Returns the lag behind its own primary, or else the only one; null if there is neither.</summary>
    public static ReplicationLag? Of(ClusterView view, Member member) =>
        member.State is { Role: ServerRole.Standby } standby
        && (view.Replication.RootOf(member) ?? (view.Primaries is [var only] ? only : null))?.State is { } primary
        && primary.System == standby.System
            ? Between(primary, standby)
            : null;

    /// <summary>The time of a commit is from the primary's clock, so its age is taken by that clock too.</summary>
    public static ReplicationLag Between(ServerState primary, ServerState standby)
    {
        var bytes = primary.Lsn.BytesSince(standby.Lsn);
        var seconds = standby.LagSeconds + (primary.ClockOffset - standby.ClockOffset).TotalSeconds;
        return new(
            bytes,
            bytes == 0 ? 0
                : seconds is < 0 ? 0
                : seconds
        );
    }
}
