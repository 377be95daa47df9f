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
            { Upstream.IsStreaming: true } state => Streaming(view, primary, member, state),
            { HasArchive: true } state => FromArchive(view, primary, member, state),
            { } state => WithoutSource(state),
        };

    /// <summary>Describes a standby that neither streams nor replays an archive.</summary>
    public static ReplicationStatus WithoutSource(ServerState state)
    {
        if (state.Upstream is { } upstream)
            return new(false, $"does not stream: its WAL receiver is {upstream.Status}");
        return state.IsReplicationHidden
            ? new(false, "is a standby; the monitoring role may not see whether it streams", IsHidden: true)
            : new(
                false,
                "is a standby without a source of WAL: no WAL receiver is running and restore_command is not set"
            );
    }

    /// <summary>Returns the status of a member that does not answer.</summary>
    internal static ReplicationStatus Unanswered(ClusterView view, Member member) =>
        view.Replication.SenderTo(member) is { } sender && !view.IsDown(member)
            ? new(true, $"{member.NoAnswerReason}, but {sender.Id} reports it as streaming")
            : new(false, member.NoAnswerReason);

    static ReplicationStatus Streaming(ClusterView view, Member primary, Member member, ServerState state)
    {
        var status = FromUpstream(view, primary, member, state);
        return status.IsFollowing && DescribeLag(view, primary, member, state) is { } lag ? new(false, lag) : status;
    }

    /// <summary>
    /// Describes an unintended lag: replay has stopped although WAL has arrived, or the standby is far behind. Delays
    /// by recovery_min_apply_delay and max_standby_streaming_delay are intended.
    /// </summary>
    static string? DescribeLag(ClusterView view, Member primary, Member member, ServerState state)
    {
        if (state.ReplayDelaySeconds < 0 && !state.IsReplayPaused)
            return null;
        var tolerance = Tolerance(state);
        if (view.At - member.LastKnown?.ReplayPendingSince is { } stalled && stalled > tolerance)
            return $"receives WAL but has replayed none for {stalled.TotalMinutes:F0} minutes: "
                + (
                    state.IsReplayPaused
                        ? "replay is paused; resume it with SELECT pg_wal_replay_resume()"
                        : "a long query on it may conflict with replay"
                );
        var lag = primary.State!.Lsn.BytesSince(state.Lsn);
        return lag > LagBytesMax && state.LagSeconds > tolerance.TotalSeconds
            ? $"streams, but is {lag / LagBytesMax} GiB behind; its last replayed commit is {state.LagSeconds / 60:F0} minutes old"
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
            _ => new(true, $"streams from {state.Upstream!.Host ?? "a socket"}"),
        };
    }

    static ReplicationStatus FromArchive(ClusterView view, Member primary, Member member, ServerState state)
    {
        var lag = primary.State!.Lsn.BytesSince(state.Lsn);
        var stalled = view.At - (member.LastKnown?.LsnAdvancedAt ?? view.At);
        return lag > ArchiveLagBytesMax && stalled > Tolerance(state)
            ? new(false, $"replays from an archive and has not advanced for {stalled.TotalMinutes:F0} minutes")
            : new(true, "replays from an archive");
    }
}
