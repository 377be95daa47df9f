using Primacy.Analysis;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Losses;

/// <summary>The WAL of a primary, from its first sign until it is known to be abandoned.</summary>
/// <param name="Instance">Its primary; a name for the timeline if only a history shows that it had one.</param>
internal sealed record LiveBranch(InstanceId Instance, SystemIdentifier System, TimelineId? Timeline)
{
    /// <summary>The most WAL that is taken for the written part of an unfinished record.</summary>
    const ulong UnfinishedBytesMax = (1 << 20) - 1;

    public Lineage? Lineage { get; init; }

    /// <inheritdoc cref="LostBranch.Reached"/>
    public Lsn? Reached { get; init; }

    /// <inheritdoc cref="LostBranch.SeenAt"/>
    public DateTimeOffset? SeenAt { get; init; }

    /// <summary>The start time of its last postmaster.</summary>
    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>True if this process has observed it, so that no failover was missed since.</summary>
    public bool IsWatched { get; init; }

    /// <inheritdoc cref="LostBranch.WasSeenToStop"/>
    public bool WasSeenToStop { get; init; }

    /// <inheritdoc cref="LostBranch.HadNoClient"/>
    public bool HadNoClient { get; init; }

    public SynchronousCommits? Synchronous { get; init; }

    /// <summary>Its part in a split that is not settled yet; null if there is none.</summary>
    public BranchInSplit? Split { get; init; }

    /// <summary>The position up to which each standby was seen to replay it.</summary>
    public EquatableArray<(InstanceId Standby, Lsn Replayed)> Followers { get; init; }

    /// <summary>
    /// The time at which its own postmaster responded with an earlier position; null if it never did.
    /// </summary>
    public DateTimeOffset? WentBackAt { get; init; }

    /// <summary>The branch of the former postmaster, which it continues by its positions. It is not stored.</summary>
    public LiveBranch? BeforeRestart { get; init; }

    public static LiveBranch Of(LastKnownState primary) =>
        new LiveBranch(primary.Instance, primary.System, primary.Timeline).At(primary);

    public LiveBranch At(LastKnownState primary) =>
        this with
        {
            Instance = primary.Instance,
            Reached = primary.Lsn,
            SeenAt = primary.SeenAt,
            StartedAt = primary.StartedAt,
        };

    /// <summary>Notes a branch that it continues, if its own server has written that before a restart.</summary>
    public LiveBranch Continuing(LiveBranch former) =>
        (former.Instance, former.Timeline) == (Instance, Timeline)
        && former.StartedAt is { } start
        && start != StartedAt
            ? this with
            {
                BeforeRestart = former with { BeforeRestart = null, Split = null },
            }
            : this;

    /// <summary>Checks for the same postmaster on the same timeline.</summary>
    public bool IsWrittenBy(LastKnownState server) =>
        WentBackAt is null
        && server.Role is ServerRole.Primary
        && server.Instance == Instance
        && server.StartedAt == StartedAt
        && server.Timeline == Timeline;

    /// <summary>Checks whether a running primary has all of it, after a restart or a new name.</summary>
    public bool IsContinuedBy(ClusterView view, Member primary)
    {
        if (primary.State is not { } state || state.System != System)
            return false;
        var lineage = Lineage.Of(view, primary);
        if (Reached is not { } reached)
            return lineage == Lineage;
        if (primary.Id != Instance)
            return state.StartedAt == StartedAt && state.Timeline == Timeline && view[Instance] is null;
        // The server may have overtaken its last position before its first answer.
        if (state.Timeline == Timeline)
            return WentBackAt is null && Lineage?.FindFork(lineage) is null && !IsBeyond(FindRestart(state));
        // Patroni restarts a primary as a standby, and promotes it at the end of its own WAL.
        return IsWatched
            && Split is null
            && state is { WasStreaming: false, RecoveryEnd: { } end }
            && end >= reached
            && state.Timeline?.Value == Timeline?.Value + 1
            && view.HistoryOf(primary)?.Switches is not [.., { IsAtTarget: true }]
            && (Lineage?.FindFork(lineage) ?? end) >= reached;
    }

    /// <summary>
    /// Checks whether it has a whole record after a position. A crash cuts off an unfinished one, whose written part
    /// ends with a page.
    /// </summary>
    public bool IsBeyond(Lsn end) =>
        Reached is { } reached
        && reached.BytesSince(end) > (reached.Value % WalReader.PageBytes == 0 ? UnfinishedBytesMax : 0);

    /// <summary>Returns what another primary lacks. The server may have written more after its last answer.</summary>
    /// <param name="knownFork">The fork if the histories would show a wrong one.</param>
    public Loss AbandonFor(ClusterView view, Member primary, Lsn? knownFork = null)
    {
        var ofHistories = primary.State?.System == System ? Lineage?.FindFork(Lineage.Of(view, primary)) : null;
        var fork = knownFork ?? Split?.FindFork(primary.Id, ofHistories) ?? ofHistories ?? InferFork(view, primary);
        // A standby that was restarted for its promotion has not streamed, and its history may not be readable.
        var end = fork ?? (primary.LastKnown?.OtherRoleSeenAt >= SeenAt ? primary.State?.RecoveryEnd : null);
        var revert = ofHistories is null ? FindRevert(view, primary) : null;
        var target = view.HistoryOf(primary)
            ?.Switches?.Where(one => one.IsAtTarget && one.At >= fork)
            .Select(one => one.Reason)
            .LastOrDefault();
        var loss = new Loss(Instance, primary.Id, Timeline, fork)
        {
            Branch = new()
            {
                Lineage = fork is not null && fork == ofHistories ? Lineage : null,
                System = System,
                Reached = Reached,
                SeenAt = SeenAt,
                WasSeenToStop = WasSeenToStop,
                HadNoClient = HadNoClient,
                Revert = revert,
                RecoveryTarget = target,
                IsDisplacedByRestore = revert is not null || IsOlderCopy(view, primary, fork),
                // Without a fork, the entry cannot show that it has unread WAL.
                WasSynchronous =
                    Split is null
                    && end is { } at
                    && (fork is not null || !IsBeyond(at))
                    && Synchronous?.Covers(at, Instance, view, primary) is true,
            },
            Platform = view.Platform,
            Copies = new() { Holders = FindHolders(view, primary, revert, fork) },
        };
        return Split?.AddTo(loss) ?? loss;
    }

    /// <summary>Returns the position at which a server has continued this timeline, or an upper bound.</summary>
    Lsn FindRestart(ServerState state) =>
        state.StartedAt == StartedAt || state.WasStreaming ? state.Lsn : state.RecoveryEnd ?? state.Lsn;

    BranchRevert? FindRevert(ClusterView view, Member primary) =>
        primary.Id == Instance && primary.State is { } state && (state.System, state.Timeline) == (System, Timeline)
            ? new(WentBackAt ?? primary.LastKnown?.StartObservedAt ?? view.At, StartedAt)
            : null;

    /// <summary>
    /// Checks for a primary that was started from a backup: it has not streamed, and it either has had more of this
    /// branch itself, or has taken its server's place in the configuration.
    /// </summary>
    bool IsOlderCopy(ClusterView view, Member primary, Lsn? fork)
    {
        if (Split is not null || primary.State is not { WasStreaming: false } || fork is not { } at || !IsBeyond(at))
            return false;
        var isReplacement = !view.InPods && view[Instance] is null && primary.LastKnown?.FollowedPrimary is null;
        return primary.Id == Instance
            || isReplacement
            || Followers.Any(one => one.Standby == primary.Id && one.Replayed > at);
    }

    EquatableArray<InstanceId> FindHolders(ClusterView view, Member primary, BranchRevert? revert, Lsn? fork)
    {
        if (Reached is null)
            return [.. view.Members.Where(one => one.State is null).Select(one => one.Id)];
        if (revert is null)
            return primary.Id == Instance ? [] : [Instance];
        // A standby that was behind the fork may have passed it with the WAL of the reverted server.
        return
        [
            .. from member in view.Members
            where
                member.LastKnown is { Role: ServerRole.Standby } known
                && (known.System, known.Timeline ?? Timeline) == (System, Timeline)
                && (member.State?.WalEnd ?? known.Lsn) > fork
                && !LossObservation.FollowsAfter(revert, view, member)
            select member.Id,
        ];
    }

    /// <summary>Returns the fork without two different histories; null if it is unknown.</summary>
    Lsn? InferFork(ClusterView view, Member primary)
    {
        if (primary.State is not { } state || state.System != System || Timeline is not { } timeline)
            return null;
        if (view.HistoryOf(primary)?.SwitchPointOf(timeline) is { } left)
            return left;
        // An older copy of the data directory was started in its place.
        if (state.Timeline == timeline)
            return primary.Id == Instance ? FindRestart(state) : state.PromotionLsn;
        // There may have been further promotions while Primacy was down.
        return state.Timeline?.Value == timeline.Value + 1 ? state.PromotionLsn : null;
    }
}

/// <summary>The last analysis of a split in which a branch was a side.</summary>
/// <param name="Key">The key of its incident.</param>
/// <param name="Primaries">All of its sides.</param>
internal sealed record BranchInSplit(string Key, SplitSide Side, EquatableArray<InstanceId> Primaries)
{
    /// <summary>The end of its count, which is a little behind the server; null if there is none.</summary>
    Lsn? CountedTo { get; init; }

    /// <summary>The end of the last commit of its count; null if it is unknown.</summary>
    Lsn? LastCommit { get; init; }

    public static BranchInSplit Of(string key, SplitSide side, Verdict split)
    {
        var counts =
            from pair in split.Divergences
            where pair.Older == side.Instance || pair.Newer == side.Instance
            select pair.Older == side.Instance ? pair.OlderWrote : pair.NewerWrote;
        return new(key, side, split.Subjects)
        {
            CountedTo = counts.Min(one => one?.To),
            LastCommit = counts.Where(one => one?.ClientCommits >= side.ClientCommits).Max(one => one?.LastCommit),
        };
    }

    /// <summary>Returns the fork that was found for this primary, unless the histories show the better one.</summary>
    public Lsn? FindFork(InstanceId kept, Lsn? ofHistories) =>
        Side.IsExact
        && Primaries.Contains(kept)
        && (ofHistories is null || (Primaries.Count == 2 && Side.Fork < ofHistories))
            ? Side.Fork
            : null;

    /// <summary>Adds its count, unless that began at the fork with a third primary.</summary>
    public Loss AddTo(Loss loss)
    {
        if (!Primaries.Contains(loss.Kept))
            return loss;
        loss = loss with { Branch = loss.Branch with { Split = Key } };
        if (
            (loss.Fork is not null && loss.Fork != Side.Fork)
            || (Side.NothingLost ? 0 : Side.ClientCommits) is not { } commits
        )
            return loss;
        var isFinal = Side is { AcceptsWrites: false, IsCountBehind: false };
        // A server that has outlasted the analysis may have had clients since.
        if (commits == 0 && !isFinal && Side.Lsn < loss.Branch.Reached)
            return loss;
        return loss.WithReadings(
            new LossReading(ReadingSource.Split, commits)
            {
                Bound = LastCommit is null ? CountBound.Lower : CountBound.Upper,
                To = isFinal ? Side.Lsn : CountedTo ?? Side.Fork,
                LastCommit = LastCommit,
                ReachesEnd = isFinal && Side.Lsn >= loss.Branch.Reached,
            }
        );
    }
}
